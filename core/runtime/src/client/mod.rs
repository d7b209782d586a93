//! The one client of all stores: what it does, how that ended, what it lets be seen, and its work.
//!
//! [`Client`] makes or takes operations, sends them, waits, tries again, gives up. How it reaches a store is
//! the store's own ([`Reach`]): whom it asks, in which words, what an answer means. What it does is told in
//! the words of this file, so that histories, latencies and expectations are the same everywhere.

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

/// Trace annotations of a client's operations.
#[derive(Clone, Debug)]
pub enum Note {
    /// A client began an operation. Boxed, as every event of a trace takes as much room as the largest.
    Asked(Box<Asked>),
    /// A client's operation ended.
    Answered {
        /// Its number for it.
        op: u32,
        /// How.
        outcome: Outcome,
    },
    /// A client was sent elsewhere.
    Redirected {
        /// Its number for the operation.
        op: u32,
    },
    /// A client tried again.
    Retried {
        /// Its number for the operation.
        op: u32,
    },
    /// A client could not begin what it was to do: too much of its work was open, or nobody answered what was asked
    /// before until the deadline of this had passed, too.
    NotBegun {
        /// What it was to do.
        verb: Verb,
        /// To which key.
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

/// What a client begins.
#[derive(Clone, Debug)]
pub struct Asked {
    /// Its number for it.
    pub op: u32,
    /// What it does.
    pub verb: Verb,
    /// To which key.
    pub key: Key,
    /// What it writes or appends.
    pub value: Option<Value>,
    /// What must stand there for it to write; gone if the key must be absent.
    pub expected: Option<Value>,
    /// How long it had to wait in the client's line before.
    pub waited: Span,
    /// It reads an earlier moment, so that newer writes are not missed. The call says so, too; here no digest counts it.
    pub is_of_past: bool,
}

impl Hash for Asked {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self { op, verb, key, value, expected, waited, is_of_past: _ } = self;
        (op, verb, key, value, expected).hash(state);
        // Where nobody waits, the digest is that of traces from before the line was told.
        if *waited > Span::ZERO {
            waited.hash(state);
        }
    }
}

/// Trace annotations of a machine whose clients are measured like all others.
#[derive(Clone, Debug)]
pub enum Noted<N> {
    /// A client's operation.
    Client(Note),
    /// Something of the tenant's own.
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

/// The answer to a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// It was understood; what follows is seen elsewhere.
    Noted,
    /// An operation has ended.
    Ended(Outcome),
}

tagged!(Reply {
    0 Noted,
    1 Ended(a),
});

/// How an operation ended, as its client believes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// A read found this.
    Found(Rc<Item>),
    /// A read found nothing.
    Absent,
    /// A write is acknowledged, as this version.
    Written(Rc<Item>),
    /// The key held something else than was expected, and nothing was written.
    Differs(Value),
    /// It was refused, and never happened.
    Refused,
    /// No answer in time: a write may have happened, or not, or may still happen.
    Unknown,
    /// A scan found these.
    Rows(Rc<Rows>),
    /// A write is acknowledged together with another one, and has no version yet.
    Committed,
    /// A write had begun together with another one. Both were rolled back, and never happened.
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
    /// True if an operation that ends so has failed: no answer came, it was rolled back, or a read was refused. A write that is refused has its answer.
    #[must_use]
    pub fn fails(&self, verb: Verb) -> bool {
        matches!(self, Self::Unknown | Self::RolledBack) || *self == Self::Refused && verb.reads()
    }

    /// How many bytes it takes on the wire.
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

/// What a client does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Verb {
    /// Read.
    Get,
    /// Write.
    Put,
    /// Write "gone".
    Delete,
    /// Write if the key holds what is expected.
    Cas,
    /// Write behind what is there.
    Append,
    /// Read so many keys from this one on.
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
    /// True if it changes nothing.
    #[must_use]
    pub fn reads(self) -> bool {
        matches!(self, Self::Get | Self::Scan(_))
    }

    /// How many keys it is about.
    #[must_use]
    pub fn keys(self) -> u64 {
        if let Self::Scan(count) = self { count.into() } else { 1 }
    }

    /// Its word.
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
