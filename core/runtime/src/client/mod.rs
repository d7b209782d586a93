//! The client shared by all key-value stores.
//!
//! [`Client`] generates or accepts operations and handles timeouts and retries. Each store supplies
//! its wire protocol as a [`Router`]. All clients emit the same events, which this file defines, so
//! histories and metrics are comparable across stores.
//!
//! # Terms
//!
//! The crate root defines the general terms, such as *lab* and *ledger*. This module adds these:
//!
//! - A *batch* is the operations of one request, which execute atomically. Most batches have a
//!   single operation.
//! - An operation is *rejected*, or *shed*, if its client drops it without ever sending it.
//! - An operation is *indeterminate* if its client gave up waiting or crashed. Such a write may
//!   have taken effect, or may still do so.
//! - A read is *stale* if it misses a write that was acknowledged before the read began.
//! - A *historical* read asks for a past timestamp, so it is allowed to miss newer writes.
//! - An *open-loop* workload issues operations at a given rate, however slowly they are answered. A
//!   *closed-loop* one waits for each answer, and then for a *think time*.
//! - `Value::Tombstone` stands for a deleted or absent key.

mod backoff;
pub mod display;
mod incarnation;
pub mod invariants;
pub mod keywords;
mod machine;
pub mod metrics;
mod op;
pub mod pacer;
pub mod pattern;
pub mod pending_deletes;
pub mod recovery;
mod retransmission;
pub mod router;
pub mod scan;
mod value_cache;
pub mod workload;

pub use backoff::Backoff;
pub use incarnation::Incarnation;
pub use machine::{Client, InFlightOp};
pub use op::{MAX_APPEND_BYTES, Op};
pub use retransmission::RetransmissionPolicy;
pub use router::{
    Booted, ClientCommand, ClientTimer, Config, OpResponse, ResponseAction, Router, Timeouts,
};
pub use scan::{ScanCursor, ScanRows};
pub use value_cache::ValueCache;

use alloc::boxed::Box;
use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::Duration;
use shardlab_base::hash::tagged;
use shardlab_storage::{Item, Key, Value};

/// A client's trace event. `op` is the client-local operation ID.
#[derive(Clone, Debug)]
pub enum ClientEvent {
    /// Boxed to keep all trace events small.
    Invoked(Box<Invocation>),
    Completed {
        op: u32,
        outcome: Outcome,
    },
    /// A node sent the client to another node.
    Redirected {
        op: u32,
    },
    /// An attempt timed out, and the client sent the operation again.
    Retried {
        op: u32,
    },
    /// The operation was never sent: the client's queue was full, its deadline passed in the queue,
    /// or the router rejected it immediately.
    Rejected {
        kind: OpKind,
        key: Key,
        origin: Box<OpOrigin>,
    },
}

// `tagged!` implements `Hash` with fixed variant tags, which keeps trace hashes stable.
tagged!(ClientEvent {
    0 Invoked(payload),
    1 Completed { op, outcome },
    2 Redirected { op },
    3 Retried { op },
    4 Rejected { kind, key, origin },
});

/// The source of an operation.
#[derive(Clone, Debug)]
pub enum OpOrigin {
    /// A workload drew the operation at random.
    Traffic {
        /// The number that follows the traffic's name in the name of its client, as 2 does in `c2`.
        client_number: u32,
    },
    /// A statement of the scenario requested the operation.
    Scripted {
        /// Identifies the read mode or consistency level, if the statement chose one. Each lab has
        /// its own type for these, so this is a label that serves only for comparison.
        mode: Option<Rc<str>>,
    },
}

/// The origin adds nothing to the trace hash, which already includes the scenario's requests.
impl Hash for OpOrigin {
    fn hash<H: Hasher>(&self, _state: &mut H) {}
}

/// The start of an operation, as the trace records it.
#[derive(Clone, Debug)]
pub struct Invocation {
    /// Client-local operation ID.
    pub op: u32,
    pub kind: OpKind,
    pub key: Key,
    /// The value to write; `None` for a read.
    pub value: Option<Value>,
    /// Expected value of a compare-and-swap; a tombstone if the key must be absent.
    pub expected: Option<Value>,
    /// How long the operation waited in the client's queue before it started.
    pub queue_time: Duration,
    /// Whether this is a read at a past timestamp, which may miss newer writes. It is left out of
    /// the trace hash, which already includes the request message and its timestamp.
    pub is_historical: bool,
    pub origin: OpOrigin,
}

impl Hash for Invocation {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self { op, kind, key, value, expected, queue_time, is_historical: _, origin: _ } = self;
        (op, kind, key, value, expected).hash(state);
        // Zero is skipped to keep existing trace hashes stable.
        if *queue_time > Duration::ZERO {
            queue_time.hash(state);
        }
    }
}

/// A trace event of either the shared client or a lab, whose event type is `N`.
#[derive(Clone, Debug)]
pub enum NodeEvent<N> {
    Client(ClientEvent),
    Lab(N),
}

impl<N> From<N> for NodeEvent<N> {
    fn from(event: N) -> Self {
        Self::Lab(event)
    }
}

impl<N: Hash> Hash for NodeEvent<N> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::Client(event) => event.hash(state),
            Self::Lab(event) => event.hash(state),
        }
    }
}

/// A node's reply to a request injected by a scenario statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The request was received; its effects appear in the trace.
    Accepted,
    Completed(Outcome),
}

tagged!(Reply {
    0 Accepted,
    1 Completed(payload),
});

/// The result of an operation, as observed by its client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Found(Rc<Item>),
    Absent,
    /// An acknowledged write, with the version that the store assigned to it.
    Written(Rc<Item>),
    /// A compare-and-swap found this value and wrote nothing.
    CasMismatch(Value),
    /// Definitely not executed: for example, a write whose batch failed a precondition, or a read
    /// of an MVCC snapshot that is too old.
    Refused,
    /// Timed out: a write may have taken effect, or may still do so.
    Unknown,
    /// The result of a scan.
    Rows(Rc<ScanRows>),
}

tagged!(Outcome {
    0 Found(payload),
    1 Absent,
    2 Written(payload),
    3 CasMismatch(payload),
    4 Refused,
    5 Unknown,
    6 Rows(payload),
});

impl Outcome {
    /// Whether the outcome counts against availability. Refusal is a valid answer to a write, whose
    /// precondition may fail, but leaves a read without its data.
    #[must_use]
    pub fn is_failure(&self, kind: OpKind) -> bool {
        *self == Self::Unknown || (*self == Self::Refused && kind.is_read())
    }

    /// Simulated size on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        const STATUS_ONLY_BYTES: u64 = 8;
        match self {
            Self::Found(item) => item.bytes(),
            Self::Rows(rows) => rows.bytes(),
            Self::CasMismatch(value) => value.bytes(),
            Self::Written(_) | Self::Absent | Self::Refused | Self::Unknown => STATUS_ONLY_BYTES,
        }
    }
}

/// The kind of a key-value operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OpKind {
    Get,
    Put,
    Delete,
    /// Compare-and-swap.
    Cas,
    Append,
    /// Range scan with a row limit.
    Scan(u16),
}

tagged!(OpKind {
    0 Get,
    1 Put,
    2 Delete,
    3 Cas,
    4 Append,
    5 Scan(payload),
});

impl OpKind {
    #[must_use]
    pub fn is_read(self) -> bool {
        matches!(self, Self::Get | Self::Scan(_))
    }

    /// The maximum number of keys that the operation touches.
    #[must_use]
    pub fn key_count(self) -> u64 {
        if let Self::Scan(count) = self { count.into() } else { 1 }
    }

    #[must_use]
    pub fn keyword(self) -> &'static str {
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
