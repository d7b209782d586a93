//! The client shared by all key-value stores.
//!
//! `Client` generates or accepts operations and handles timeouts and retries. Each store supplies
//! its wire protocol as a `Router`. All clients emit the same events, so histories and metrics are
//! comparable across stores.

pub mod absence;
mod belief;
pub mod law;
mod machine;
pub mod measure;
mod op;
pub mod pattern;
pub mod reach;
pub mod scan;
pub mod tell;
pub mod words;
pub mod workload;

pub use belief::Belief;
pub use machine::{Client, Operation};
pub use op::{Op, TEXT_MAX};
pub use reach::{Alarm, Config, Heard, Reach, Wish};
pub use scan::{Rows, Scan};

use alloc::boxed::Box;
use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::Span;
use shardlab_base::hash::tagged;
use shardlab_storage::{Item, Key, Value};

/// A client's trace event. `op` is the client-local operation ID.
#[derive(Clone, Debug)]
pub enum Note {
    /// Boxed to keep all trace events small.
    Asked(Box<Asked>),
    Answered {
        op: u32,
        outcome: Outcome,
    },
    Redirected {
        op: u32,
    },
    Retried {
        op: u32,
    },
    /// The operation never started: the queue was full, its deadline passed in the queue, or the
    /// router failed it fast.
    NotBegun {
        verb: Verb,
        key: Key,
    },
}

tagged!(Note {
    0 Asked(a),
    1 Answered { op, outcome },
    2 Redirected { op },
    3 Retried { op },
    4 NotBegun { verb, key },
});

#[derive(Clone, Debug)]
pub struct Asked {
    /// Client-local operation ID.
    pub op: u32,
    pub verb: Verb,
    pub key: Key,
    pub value: Option<Value>,
    /// Expected value of a compare-and-swap; a tombstone if the key must be absent.
    pub expected: Option<Value>,
    pub waited: Span,
    /// Reads at a past timestamp, and so may miss newer writes. Not hashed: the request message
    /// already covers it.
    pub is_of_past: bool,
}

impl Hash for Asked {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self { op, verb, key, value, expected, waited, is_of_past: _ } = self;
        (op, verb, key, value, expected).hash(state);
        // Zero is skipped to keep existing trace hashes stable.
        if *waited > Span::ZERO {
            waited.hash(state);
        }
    }
}

/// A trace event of either the shared client or a lab.
#[derive(Clone, Debug)]
pub enum Noted<N> {
    Client(Note),
    Own(N),
}

impl<N> From<N> for Noted<N> {
    fn from(note: N) -> Self {
        Self::Own(note)
    }
}

impl<N: Hash> Hash for Noted<N> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::Client(note) => note.hash(state),
            Self::Own(note) => note.hash(state),
        }
    }
}

/// A node's reply to a scenario request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The request was received; its effects appear in the trace.
    Noted,
    Ended(Outcome),
}

tagged!(Reply {
    0 Noted,
    1 Ended(a),
});

/// The result of an operation, as observed by its client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Found(Rc<Item>),
    Absent,
    /// A write is acknowledged, as this version.
    Written(Rc<Item>),
    /// A compare-and-swap found this value and wrote nothing.
    Differs(Value),
    /// Definitely not applied.
    Refused,
    /// Timed out: a write may have taken effect, or may still do so.
    Unknown,
    /// The result of a scan.
    Rows(Rc<Rows>),
    /// Acknowledged as part of a transaction; no version is assigned yet.
    Committed,
    /// Aborted with its transaction.
    RolledBack,
}

tagged!(Outcome {
    0 Found(a),
    1 Absent,
    2 Written(a),
    3 Differs(a),
    4 Refused,
    5 Unknown,
    6 Rows(a),
    7 Committed,
    8 RolledBack,
});

impl Outcome {
    /// Whether the outcome counts against availability. A refused write does not.
    #[must_use]
    pub fn fails(&self, verb: Verb) -> bool {
        matches!(self, Self::Unknown | Self::RolledBack) || *self == Self::Refused && verb.reads()
    }

    /// Size on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Found(item) => item.bytes(),
            Self::Rows(rows) => rows.bytes(),
            Self::Differs(value) => value.bytes(),
            Self::Written(_)
            | Self::Absent
            | Self::Refused
            | Self::Unknown
            | Self::Committed
            | Self::RolledBack => 8,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Verb {
    Get,
    Put,
    Delete,
    /// Compare-and-swap.
    Cas,
    Append,
    /// Range scan with a row limit.
    Scan(u16),
}

tagged!(Verb {
    0 Get,
    1 Put,
    2 Delete,
    3 Cas,
    4 Append,
    5 Scan(a),
});

impl Verb {
    #[must_use]
    pub fn reads(self) -> bool {
        matches!(self, Self::Get | Self::Scan(_))
    }

    #[must_use]
    pub fn keys(self) -> u64 {
        if let Self::Scan(count) = self { count.into() } else { 1 }
    }

    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::Put => "put",
            Self::Delete => "delete",
            Self::Cas => "cas",
            Self::Append => "append",
            Self::Scan(_) => "scan",
        }
    }
}

#[cfg(test)]
mod tests;
