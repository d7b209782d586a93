//! Messages, timers, external requests and trace events of the Raft lab.

use super::kv::{Answer, ClientId, Kv};
use super::read_mode::ReadMode;
use super::replica::Order;
use alloc::rc::Rc;
use core::hash::Hash;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::tagged;
use shardlab_base::{Form, NodeId};
use shardlab_raft::{self as raft, Index, Refusal};
use shardlab_runtime::client::Op;
use shardlab_runtime::client::workload::Workload;
pub use shardlab_runtime::client::{Outcome, Reply, Verb};
use shardlab_storage::{Item, Key, Value};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Raft(Rc<raft::Message<Kv>>),
    ClientRequest(Rc<ClientRequest>),
    ClientReply {
        /// The client's operation number.
        op: u32,
        answer: Answer,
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
    Admit {
        /// Join as a voter rather than a learner.
        voter: bool,
    },
    /// Asks the leader to remove the sender from the group.
    Release,
}

tagged!(Message {
    16 Raft(a),
    17 ClientRequest(a),
    18 ClientReply { op, answer, index },
    19 NotLeader { op, leader },
    20 Admit { voter },
    21 Release,
});

#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub struct ClientRequest {
    /// Sequence number within the session. Retries reuse it.
    pub op: u32,
    pub session: ClientId,
    /// Executed atomically.
    pub acts: Rc<[Op]>,
    /// `None` if any operation writes.
    pub reading: Option<ReadMode>,
    /// The replica must apply this index before serving the read.
    pub floor: Index,
}

const HEADER: u64 = 40;

impl Message {
    /// Simulated wire size.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        HEADER
            + match self {
                Self::Raft(message) => message.bytes(),
                Self::ClientRequest(call) => 16 + call.acts.iter().map(Op::bytes).sum::<u64>(),
                Self::ClientReply { answer, .. } => answer.iter().map(Outcome::bytes).sum(),
                Self::NotLeader { .. } | Self::Admit { .. } | Self::Release => 8,
            }
    }

    /// Number of log entries or keys that the receiver must process.
    #[must_use]
    pub fn entries(&self) -> u64 {
        match self {
            Self::Raft(message) => message.entries(),
            Self::ClientRequest(call) => call.acts.iter().map(|act| act.verb.keys()).sum(),
            Self::ClientReply { .. }
            | Self::NotLeader { .. }
            | Self::Admit { .. }
            | Self::Release => 0,
        }
    }

    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Raft(message) => message.kind(),
            Self::ClientRequest(call) if call.reading.is_some() => "read",
            Self::ClientRequest(_) => "write",
            Self::ClientReply { .. } => "answer",
            Self::NotLeader { .. } => "elsewhere",
            Self::Admit { .. } => "admit",
            Self::Release => "release",
        }
    }

    /// Determines how the UI draws the message.
    #[must_use]
    pub fn form(&self) -> Form {
        match self {
            Self::Raft(message) => message.form(),
            Self::ClientRequest(_) => Form::Ask,
            Self::ClientReply { .. } | Self::NotLeader { .. } => Form::Tell,
            Self::Admit { .. } | Self::Release => Form::Rule,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A replica repeats its join or leave request.
    Hello,
    /// A client resends an unanswered request.
    Again,
    /// The next operation of a client's workload is due.
    Next,
    /// The client's request with this number timed out.
    Timeout(u32),
    Raft(raft::Timer),
}

tagged!(Timer {
    1 Hello,
    2 Again,
    3 Next,
    4 Timeout(a),
    5 Raft(a),
});

/// Requests from the scenario to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Get(Key),
    Put(Key, Value),
    /// Replaces a client's workload; `None` stops it.
    Work(Option<Rc<Workload>>),
    /// Tells a replica to leave the group.
    Leave,
    /// Tells a client to run an atomic batch, optionally overriding its read mode.
    Call(Rc<[Op]>, Option<ReadMode>),
    /// Sent to every replica; only the leader executes it.
    Order(Order),
    /// Tells a replica to start an election.
    Campaign,
    /// Tells a replica to compact its log into a snapshot.
    Compact,
}

tagged!(Request {
    0 Get(a),
    1 Put(a, b),
    2 Work(a),
    3 Leave,
    7 Call(a, b),
    8 Order(a),
    9 Campaign,
    10 Compact,
});

#[derive(Clone, Debug)]
pub enum Note {
    Raft(raft::Note<Kv>),
    Applied {
        index: Index,
        /// The command was a retry, so the store is unchanged.
        again: bool,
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
    TooStale {
        op: u32,
    },
    Refused(Refusal),
}

tagged!(Note {
    20 Raft(a),
    21 Applied { index, again, items, digest },
    22 Restored { index, items, digest },
    23 TooStale { op },
    24 Refused(a),
});
