//! Human-readable descriptions of trace events. Each lab describes its own events with these types,
//! so that the page can list them without knowing the protocol. See the [crate's
//! terms](crate#terms).

use alloc::string::String;

/// The category under which the page's timeline lists an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub enum TimelineLane {
    /// Crashes, partitions and other injected faults.
    Fault,
    /// Events emitted by protocol state machines, such as "became leader".
    Protocol,
    /// Client operations.
    Operation,
    /// Messages, timers and disk I/O.
    Network,
}

/// One trace event, as it is shown to the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventDescription {
    pub lane: TimelineLane,
    /// A short tag for the type of event, such as `committed`.
    pub kind: &'static str,
    /// A phrase that says what happened, such as "became leader".
    pub text: String,
    /// A shorter text for the timeline marker.
    pub marker_label: Option<String>,
    /// If the event reports a rejected admin command, that command in scenario syntax. Used to find
    /// its source line.
    pub rejected_command: Option<String>,
}

impl EventDescription {
    #[must_use]
    pub fn new(lane: TimelineLane, kind: &'static str, text: String) -> Self {
        Self { lane, kind, text, marker_label: None, rejected_command: None }
    }
}

/// Whether and how a trace event is marked on the timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimelineMarker {
    Hidden,
    /// Labelled with the `marker_label`, or else the event's `text`.
    Plain,
    /// Labelled with the node name and the event's `text`.
    LabelledWithNode,
    /// Like `LabelledWithNode`, for a rejected admin command.
    RejectedCommand,
    /// Like `LabelledWithNode`, but hidden unless the node lost its leadership in this event.
    IfLostLeadership,
}
