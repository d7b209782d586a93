//! Human-readable descriptions of trace events.

use alloc::string::String;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub enum Lane {
    Fault,
    /// Trace annotations of machines.
    Note,
    /// Client operations.
    Operation,
    /// Messages, timers and disk I/O.
    Wire,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Told {
    pub lane: Lane,
    pub kind: &'static str,
    pub text: String,
}

impl Told {
    #[must_use]
    pub fn new(lane: Lane, kind: &'static str, text: String) -> Self {
        Self { lane, kind, text }
    }
}

/// Whether and how a trace event is marked on the timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    Quiet,
    /// Labelled with the description alone.
    Plain,
    /// Labelled with the node name and the description.
    Placed,
    /// Like `WithNode`, for a rejected admin command.
    Refused,
    /// Shown only if a leader stepped down.
    IfLed,
    /// Labelled with the description up to its colon.
    Head,
}
