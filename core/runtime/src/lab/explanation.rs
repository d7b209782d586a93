//! Causal explanations that a lab derives from a trace.

use super::Process;
use alloc::string::String;
use shardlab_base::NodeTable;
use shardlab_sim::Trace;

#[derive(Clone, Copy, Debug)]
pub struct TraceView<'t> {
    pub trace: &'t Trace<Process>,
    pub nodes: &'t NodeTable,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExplanationStep {
    /// Sequence number of the event.
    pub seq: u32,
    /// Displayed after the name of the event's node, as in "n1 applies the write".
    pub text: String,
}
