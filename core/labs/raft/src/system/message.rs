//! Messages, timers, external requests and trace events of the Raft lab.
//!
//! `Message`, `Timer` and `ReplicaEvent` each wrap their counterpart in `shardlab_raft`, and add
//! this lab's own variants. The [crate documentation](crate) defines the terms.
//!
//! `tagged!` implements `Hash` with fixed variant tags, so that reordering variants does not change
//! the hash of a run's trace, which tests pin.

use super::kv::{ClientId, CommandResult, Kv};
use super::read_mode::ReadMode;
use super::replica::LeaderCommand;
use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::tagged;
use shardlab_base::{MessageClass, NodeId};
use shardlab_raft::{self as raft, Index, RaftError};
use shardlab_runtime::client::workload::Workload;
use shardlab_runtime::client::{Incarnation, Op};
pub use shardlab_runtime::client::{OpKind, Outcome, Reply};
use shardlab_storage::{Item, Key, Value};

/// Everything that clients and replicas send to each other.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Raft(Rc<raft::Message<Kv>>),
    ClientRequest(Rc<ClientRequest>),
    ClientReply {
        /// The `ClientRequest::op` of the request that this answers.
        op: u32,
        /// The session of that request. A restarted client reuses sequence numbers, and must not
        /// take a late reply to its earlier session for the answer to a new request.
        session: ClientId,
        outcomes: CommandResult,
        /// The replica's applied index when it replied.
        index: Index,
    },
    /// The replica cannot serve the request; the sender should try another node.
    NotLeader {
        op: u32,
        /// Leader hint, if known.
        leader: Option<NodeId>,
    },
    /// Asks the leader to add the sender to the group.
    JoinRequest {
        /// Join as a voter rather than a learner.
        voter: bool,
    },
    /// Asks the leader to remove the sender from the group.
    LeaveRequest,
}

// The variant tags are fixed and arbitrary, which keeps trace hashes stable. The session of a reply
// is left out, because it only echoes that of the request.
impl Hash for Message {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::Raft(message) => (16_u8, message).hash(state),
            Self::ClientRequest(request) => (17_u8, request).hash(state),
            Self::ClientReply { op, outcomes, index, .. } => {
                (18_u8, op, outcomes, index).hash(state);
            }
            Self::NotLeader { op, leader } => (19_u8, op, leader).hash(state),
            Self::JoinRequest { voter } => (20_u8, voter).hash(state),
            Self::LeaveRequest => 21_u8.hash(state),
        }
    }
}

/// A client's read or write. Every retry is identical.
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub struct ClientRequest {
    /// Sequence number within the session. Retries reuse it.
    pub op: u32,
    pub session: ClientId,
    pub incarnation: Incarnation,
    /// Executed atomically.
    pub ops: Rc<[Op]>,
    /// How a read is served, such as by ReadIndex or a lease. `None` if any operation writes.
    pub read_mode: Option<ReadMode>,
    /// The replica must have applied its log up to this index before it serves the read.
    pub min_index: Index,
}

// Simulated wire sizes.
const HEADER_BYTES: u64 = 40;
/// The fields of a client request other than its operations.
const REQUEST_OVERHEAD_BYTES: u64 = 16;
/// The body of a redirect, join request or leave request.
const CONTROL_BYTES: u64 = 8;

impl Message {
    /// Simulated wire size.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        HEADER_BYTES
            + match self {
                Self::Raft(message) => message.bytes(),
                Self::ClientRequest(request) => {
                    REQUEST_OVERHEAD_BYTES + request.ops.iter().map(Op::bytes).sum::<u64>()
                }
                Self::ClientReply { outcomes, .. } => outcomes.iter().map(Outcome::bytes).sum(),
                Self::NotLeader { .. } | Self::JoinRequest { .. } | Self::LeaveRequest => {
                    CONTROL_BYTES
                }
            }
    }

    /// Number of log entries or keys that the receiver must process.
    #[must_use]
    pub fn entry_count(&self) -> u64 {
        match self {
            Self::Raft(message) => message.entry_count(),
            Self::ClientRequest(request) => request.ops.iter().map(|op| op.kind.key_count()).sum(),
            Self::ClientReply { .. }
            | Self::NotLeader { .. }
            | Self::JoinRequest { .. }
            | Self::LeaveRequest => 0,
        }
    }

    /// The name of the message on the timeline.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Raft(message) => message.kind(),
            Self::ClientRequest(request) if request.read_mode.is_some() => "read",
            Self::ClientRequest(_) => "write",
            Self::ClientReply { .. } => "response",
            Self::NotLeader { .. } => "not leader",
            Self::JoinRequest { .. } => "join",
            Self::LeaveRequest => "leave",
        }
    }

    /// Determines how the UI draws the message.
    #[must_use]
    pub fn class(&self) -> MessageClass {
        match self {
            Self::Raft(message) => message.message_class(),
            Self::ClientRequest(_) => MessageClass::Request,
            Self::ClientReply { .. } | Self::NotLeader { .. } => MessageClass::Response,
            Self::JoinRequest { .. } | Self::LeaveRequest => MessageClass::Control,
        }
    }
}

/// The timers of replicas and clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A replica repeats its join or leave request.
    MembershipRetry,
    /// A client's backoff has ended, so it sends its request again. Unlike a resend after
    /// `Timeout`, this is not traced as a retry.
    Resend,
    /// The next operation of a client's workload is due.
    NextOperation,
    /// The client's request with this number timed out.
    Timeout {
        op: u32,
    },
    Raft(raft::Timer),
}

tagged!(Timer {
    1 MembershipRetry,
    2 Resend,
    3 NextOperation,
    4 Timeout { op },
    5 Raft(payload),
});

/// Requests from the scenario to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Get(Key),
    Put(Key, Value),
    /// Replaces a client's workload; `None` stops it.
    SetWorkload(Option<Rc<Workload>>),
    /// Tells a replica to leave the group.
    Leave,
    /// Tells a client to run an atomic batch, optionally overriding its read mode.
    Batch(Rc<[Op]>, Option<ReadMode>),
    /// A membership change or leader transfer. Sent to every replica; only the leader executes it.
    Admin(LeaderCommand),
    /// Tells a replica to start an election.
    Campaign,
    /// Tells a replica to compact its log into a snapshot.
    Compact,
}

tagged!(Request {
    0 Get(payload),
    1 Put(key, value),
    2 SetWorkload(payload),
    3 Leave,
    7 Batch(ops, read_mode),
    8 Admin(payload),
    9 Campaign,
    10 Compact,
});

/// Trace events that feed the monitor, the metrics and the page.
#[derive(Clone, Debug)]
pub enum ReplicaEvent {
    Raft(raft::RaftEvent<Kv>),
    /// The replica applied the command at `index` to its store.
    Applied {
        index: Index,
        /// The command was a retry, so the store is unchanged.
        is_duplicate: bool,
        /// The items written by the command.
        items: Rc<[Rc<Item>]>,
        /// State digest after applying the entry.
        digest: u64,
    },
    /// The store was replaced by a snapshot.
    Restored {
        /// Last log index covered by the snapshot.
        index: Index,
        items: Rc<[Item]>,
        digest: u64,
    },
    /// The replica lags too far to serve a bounded-staleness read.
    StaleReadRejected {
        op: u32,
    },
    /// The replica could not carry out a membership change, leader transfer or `Campaign`.
    CommandRejected(RaftError),
}

tagged!(ReplicaEvent {
    20 Raft(payload),
    21 Applied { index, is_duplicate, items, digest },
    22 Restored { index, items, digest },
    23 StaleReadRejected { op },
    24 CommandRejected(payload),
});
