//! Human-readable descriptions of trace events.

use alloc::string::String;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub enum TimelineLane {
    Fault,
    /// Trace annotations of machines.
    Protocol,
    /// Client operations.
    Operation,
    /// Messages, timers and disk I/O.
    Network,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventDescription {
    pub lane: TimelineLane,
    pub kind: &'static str,
    pub text: String,
}

impl EventDescription {
    #[must_use]
    pub fn new(lane: TimelineLane, kind: &'static str, text: String) -> Self {
        Self { lane, kind, text }
    }
}

/// Whether and how a trace event is marked on the timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimelineMarker {
    Hidden,
    /// Labelled with the description alone.
    Plain,
    /// Labelled with the node name and the description.
    WithNode,
    /// Like `WithNode`, for a rejected admin command.
    Rejected,
    /// Shown only if a leader stepped down.
    IfWasLeader,
    /// Labelled with the description up to its colon.
    PrefixOnly,
}
