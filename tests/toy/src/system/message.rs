//! Messages, requests, timers and trace events of the token ring.
//!
//! `tagged!` implements `Hash` with fixed variant numbers, which keeps trace hashes stable.

use shardlab_base::hash::tagged;
use shardlab_base::{Duration, MessageClass, NodeId};

/// A message from a node to its successor.
#[derive(Clone, Debug)]
pub enum Message {
    /// Passes the token, with the sequence number of the pass.
    Token(u64),
}

tagged!(Message { 0 Token(seq) });

impl Message {
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Token(_) => "token",
        }
    }

    /// Determines how the UI draws the message.
    #[must_use]
    pub fn class(&self) -> MessageClass {
        match self {
            Self::Token(_) => MessageClass::Data,
        }
    }
}

/// Requests from the scenario to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// If the node holds the token, it keeps it for this long from now.
    Hold(Duration),
}

tagged!(Request { 0 Hold(duration) });

/// A timer that a node sets for itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Timer {
    /// The hold time has elapsed.
    Pass = 0,
}

/// An event that a node records in the trace, for the metrics and the monitor to observe.
#[derive(Clone, Debug)]
pub enum TokenEvent {
    /// The node accepted the pass with this sequence number.
    Acquired(u64),
    /// The token was sent to this node.
    Passed(NodeId),
}

tagged!(TokenEvent { 0 Acquired(seq), 1 Passed(successor) });
