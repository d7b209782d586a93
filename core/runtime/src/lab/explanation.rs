//! Causal explanations that a lab derives from a trace. When the user selects a client's response,
//! the lab lists the earlier events that led to it; see [`super::KeyValueHooks::explain_event`].

use crate::session::TraceReader;
use alloc::string::String;
use shardlab_base::NodeTable;

/// The events of a run so far, with the names of their nodes.
#[derive(Clone, Copy, Debug)]
pub struct TraceView<'t> {
    pub trace: TraceReader<'t>,
    pub nodes: &'t NodeTable,
}

/// One event in a causal chain, with a description of its part in the chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExplanationStep {
    /// Sequence number of the event.
    pub seq: u32,
    /// Displayed after the name of the event's node, as in "n1 applies the write".
    pub text: String,
}
