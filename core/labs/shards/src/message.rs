//! Messages, timers, external requests and trace events.

use super::app::{Happened, Shards};
use super::configuration::{Configuration, ShardId};
use super::controller::Order;
use super::copy::{Mark, Piece};
use super::data::Call;
use super::region::apart::Ground;
use super::region::balance::Step;
use super::region::plan::{Opinion, Report};
use super::store::Stepped;
use super::whereabouts::Whereabouts;
use alloc::boxed::Box;
use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::tagged;
use shardlab_base::{Form, NodeId, Span};
use shardlab_raft::host::{self, Envelope, GroupId, Label};
use shardlab_raft::{Index, Role, Term};
use shardlab_runtime::client::workload::Workload;
use shardlab_runtime::client::{Op, Outcome};
use shardlab_storage::Key;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Forward {
    pub client: NodeId,
    pub group: GroupId,
    pub call: Rc<Call>,
    /// Epoch at which `group` owns the shard.
    pub number: u32,
    /// Allows a follower to relay the request to its leader.
    pub is_first: bool,
    /// The group that forwarded or is holding the request.
    pub by: GroupId,
    /// Hop budget, if this is a copy searching for a previous owner.
    pub seeks: Option<u32>,
}

/// Omits `via`, which the trace hash covers through the causing event.
impl Hash for Forward {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.client, self.group, &self.call, self.number, self.is_first).hash(state);
        if let Some(seeks) = self.seeks {
            seeks.hash(state);
        }
    }
}

/// Migration messages identify a migration by `shard` and `epoch`; their `group` is the recipient.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[repr(u32)]
pub enum Message {
    Groups(Rc<Envelope<Shards>>),
    Call(GroupId, Rc<Call>),
    Answer {
        op: u32,
        outcome: Outcome,
    },
    NotLeader {
        op: u32,
        group: GroupId,
        leader: Option<NodeId>,
    },
    NotServed {
        op: u32,
        /// The rejecting group's epoch.
        number: u32,
        whereabouts: Rc<Whereabouts>,
    },
    Ask {
        /// Latest epoch known to the sender.
        after: u32,
        /// Return only the latest configuration.
        last: bool,
    },
    /// A controller command and its unique ID.
    Order(u64, Rc<Order>),
    Configurations(Rc<[Rc<Configuration>]>),
    Piece(Rc<Piece>),
    /// Target to source: the committed copy cursor.
    Copied {
        group: GroupId,
        shard: ShardId,
        number: u32,
        mark: Box<Mark>,
        /// The target has adopted `epoch`.
        awaited: bool,
    },
    /// Target to source: requests a key on demand.
    Fetch {
        group: GroupId,
        shard: ShardId,
        number: u32,
        key: Key,
    },
    /// Target to source: the whole shard is committed.
    Taken {
        group: GroupId,
        shard: ShardId,
        number: u32,
    },
    Doubled {
        group: GroupId,
        shard: ShardId,
        number: u32,
        version: u64,
        mark: Box<Mark>,
    },
    /// Source to target.
    Recall {
        group: GroupId,
        shard: ShardId,
        number: u32,
    },
    /// Target to source: the shard will never be accepted at this epoch.
    Forgone {
        group: GroupId,
        shard: ShardId,
        number: u32,
    },
    /// Leader hint between servers.
    Elsewhere {
        group: GroupId,
        leader: Option<NodeId>,
    },
    /// Controller to server, with the latest epoch.
    Weigh(u32),
    Weighed(Rc<Report>),
    /// Reply to `GetLoad` from a server that leads no group.
    Idle,
    Lead(GroupId, NodeId),
    /// Asks whether the sender's replica is still a member.
    Spare(GroupId),
    /// The recipient is not a member as of this commit index.
    Retire(GroupId, Index),
    Forward(Box<Forward>),
    Stepped(Rc<Stepped>),
    /// The request with this sequence number hit a lock on the key.
    Locked(u32, Key),
    /// Trace summary of a `Raft` message. Never sent.
    // Must stay last: serde counts skipped variants when it encodes, but not when it decodes.
    #[serde(skip)]
    Label(Label),
}

tagged!(Message {
    0 Groups(a),
    1 Call(a, b),
    2 Answer { op, outcome },
    3 NotLeader { op, group, leader },
    4 NotServed { op, number, whereabouts },
    5 Ask { after, last },
    6 Configurations(a),
    7 Piece(a),
    8 Taken { group, shard, number },
    9 Elsewhere { group, leader },
    10 Order(a, b),
    11 Copied { group, shard, number, mark, awaited },
    12 Fetch { group, shard, number, key },
    13 Doubled { group, shard, number, version, mark },
    14 Recall { group, shard, number },
    15 Forgone { group, shard, number },
    16 Weigh(a),
    17 Weighed(a),
    18 Idle,
    19 Lead(a, b),
    20 Spare(a),
    21 Retire(a, b),
    22 Forward(a),
    23 Stepped(a),
    24 Locked(a, b),
    25 Label(a),
});

const HEADER: u64 = 40;

impl Message {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Groups(envelope) => envelope.bytes(),
            Self::Label(_) => 0,
            Self::Call(_, call) => HEADER + 16 + call.bytes(),
            Self::Forward(it) => HEADER + 24 + it.call.bytes(),
            Self::Answer { outcome, .. } => HEADER + outcome.bytes(),
            Self::Configurations(list) => HEADER + list.iter().map(|it| it.bytes()).sum::<u64>(),
            Self::Piece(piece) => HEADER + 16 + piece.bytes(),
            Self::Copied { .. } | Self::Fetch { .. } | Self::Doubled { .. } => HEADER + 32,
            Self::NotLeader { .. }
            | Self::NotServed { .. }
            | Self::Ask { .. }
            | Self::Taken { .. }
            | Self::Recall { .. }
            | Self::Forgone { .. }
            | Self::Weigh(_)
            | Self::Idle
            | Self::Lead(..)
            | Self::Spare(_)
            | Self::Retire(..)
            | Self::Elsewhere { .. } => HEADER + 8,
            Self::Weighed(report) => HEADER + 32 * report.shards.len() as u64,
            Self::Order(..) | Self::Stepped(_) | Self::Locked(..) => HEADER + 24,
        }
    }

    /// Number of log entries or keys that incur per-item CPU cost.
    #[must_use]
    pub fn entries(&self) -> u64 {
        match self {
            Self::Groups(envelope) => envelope.entries(),
            Self::Call(_, call) => call.what.verb.keys(),
            Self::Forward(it) => it.call.what.verb.keys(),
            Self::Piece(piece) => piece.items.len() as u64,
            _ => 0,
        }
    }

    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Groups(envelope) => Label::of(envelope, 0).kind(),
            Self::Label(label) => label.kind(),
            Self::Call(_, call) if call.what.verb.reads() => "read",
            Self::Call(..) => "write",
            Self::Forward(_) => "forwarded",
            Self::Answer { .. } | Self::Stepped(_) => "answer",
            Self::Locked(..) => "locked",
            Self::NotLeader { .. } | Self::Elsewhere { .. } => "elsewhere",
            Self::NotServed { .. } => "not served",
            Self::Ask { .. } => "configuration?",
            Self::Configurations(_) => "configuration",
            Self::Piece(piece) if piece.doubled => "write for both",
            Self::Piece(_) => "shard",
            Self::Copied { .. } => "so far",
            Self::Doubled { .. } => "written too",
            Self::Fetch { .. } => "key?",
            Self::Taken { .. } => "shard taken",
            Self::Recall { .. } => "recall",
            Self::Forgone { .. } => "recalled",
            Self::Order(..) => "order",
            Self::Weigh(_) => "load?",
            Self::Weighed(_) | Self::Idle => "load",
            Self::Lead(..) => "hand over",
            Self::Spare(_) => "spare?",
            Self::Retire(..) => "spare",
        }
    }

    #[must_use]
    pub fn form(&self) -> Form {
        match self {
            Self::Groups(envelope) => envelope.form(),
            Self::Label(label) => label.form(),
            Self::Call(..) | Self::Forward(_) | Self::Fetch { .. } => Form::Ask,
            Self::Answer { .. } | Self::Stepped(_) => Form::Tell,
            Self::NotLeader { .. }
            | Self::NotServed { .. }
            | Self::Elsewhere { .. }
            | Self::Locked(..) => Form::No,
            Self::Ask { .. }
            | Self::Order(..)
            | Self::Configurations(_)
            | Self::Weigh(_)
            | Self::Weighed(_)
            | Self::Idle
            | Self::Lead(..)
            | Self::Spare(_)
            | Self::Retire(..)
            | Self::Recall { .. } => Form::Rule,
            Self::Piece(_) => Form::Block,
            Self::Taken { .. }
            | Self::Copied { .. }
            | Self::Doubled { .. }
            | Self::Forgone { .. } => Form::Ack,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Groups(host::Timer),
    /// Processes the server's work queue.
    Work,
    /// Polls for configurations and retransmits.
    Poll,
    Again,
    /// Starts the next workload operation.
    Next,
    Timeout(u32),
    /// Resumes rate-limited migrations.
    Pace,
}

tagged!(Timer {
    0 Groups(a),
    1 Work,
    2 Poll,
    3 Again,
    4 Next,
    5 Timeout(a),
    6 Pace,
});

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Do(Op),
    /// `None` stops the workload.
    Work(Option<Rc<Workload>>),
    Order(u64, Rc<Order>),
    /// Reads as of this long ago.
    Past(Op, Span),
    Pair(Box<[Op; 2]>),
}

tagged!(Request {
    0 Do(a),
    1 Work(a),
    2 Order(a, b),
    3 Past(a, b),
    4 Pair(a),
});

#[derive(Clone, Debug)]
pub enum Note {
    Became {
        group: GroupId,
        role: Role,
        term: Term,
    },
    Applied {
        group: GroupId,
        index: Index,
        what: Happened,
    },
    TurnedAway {
        group: GroupId,
        shard: ShardId,
        key: Key,
    },
    Sent(Rc<Piece>),
    Paused {
        group: GroupId,
        shard: ShardId,
        key: Key,
    },
    Held {
        group: GroupId,
        shard: ShardId,
        key: Key,
    },
    Left(Rc<[Opinion]>),
    Hands(Box<(Step<GroupId, NodeId>, Ground)>),
    Retired(GroupId),
    /// A read was rejected for being this far ahead of the leader's clock.
    Ahead(Span),
    Forwarded {
        shard: ShardId,
        key: Key,
        /// `None` if the request is held locally.
        to: Option<GroupId>,
    },
}

tagged!(Note {
    0 Became { group, role, term },
    1 Applied { group, index, what },
    2 TurnedAway { group, shard, key },
    3 Sent(a),
    4 Held { group, shard, key },
    5 Paused { group, shard, key },
    6 Left(a),
    7 Hands(a),
    8 Retired(a),
    9 Forwarded { shard, key, to },
    10 Ahead(a),
});
