//! What machines, controllers and clients say to each other, and their trace annotations.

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

/// A client's call that a machine passes on.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Forward {
    /// Whose it is.
    pub client: NodeId,
    /// The group that is to do it.
    pub group: GroupId,
    /// The call.
    pub call: Rc<Call>,
    /// The configuration by which that group owns its shard.
    pub number: u32,
    /// A machine that does not lead the group may pass it on to the leader.
    pub is_first: bool,
    /// The group that passes it on, or at which it waits meanwhile.
    pub by: GroupId,
    /// Where it waits meanwhile: so many groups are asked at most whether they still serve its shard.
    pub seeks: Option<u32>,
}

/// Who passes it on, a digest has from the event that led to it.
impl Hash for Forward {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.client, self.group, &self.call, self.number, self.is_first).hash(state);
        if let Some(seeks) = self.seeks {
            seeks.hash(state);
        }
    }
}

/// What travels between nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[repr(u32)]
pub enum Message {
    /// Machine to machine: what the logs of groups agree by.
    Groups(Rc<Envelope<Shards>>),
    /// Client to machine: let that group do this.
    Call(GroupId, Rc<Call>),
    /// Machine to client: it is done.
    Answer {
        /// The client's number for it.
        op: u32,
        /// What came of it.
        outcome: Outcome,
    },
    /// Machine to client: the group is led elsewhere.
    NotLeader {
        /// The client's number for it.
        op: u32,
        /// Which group.
        group: GroupId,
        /// Where, if the machine knows.
        leader: Option<NodeId>,
    },
    /// Machine to client: the group does not serve that shard.
    NotServed {
        /// The client's number for it.
        op: u32,
        /// The configuration that the group goes by.
        number: u32,
        /// Who has the shard by that.
        whereabouts: Rc<Whereabouts>,
    },
    /// To a controller: which configurations are there behind that number? Or only the last one.
    Ask {
        /// The last number that the sender knows.
        after: u32,
        /// The last one will do.
        last: bool,
    },
    /// To a controller: this was ordered, under a number that no other order has.
    Order(u64, Rc<Order>),
    /// Configurations, in order.
    Configurations(Rc<[Rc<Configuration>]>),
    /// Old owner to new owner: this is of a shard that is, or will be, yours.
    Piece(Rc<Piece>),
    /// New owner to old owner: so far the copy of a shard has come.
    Copied {
        /// The old owner.
        group: GroupId,
        /// Which shard.
        shard: ShardId,
        /// The configuration with which it comes.
        number: u32,
        /// How far the copy is.
        mark: Box<Mark>,
        /// The new owner goes by that configuration, and waits.
        awaited: bool,
    },
    /// New owner to old owner: a client wants this key, and it has not come.
    Fetch {
        /// The old owner.
        group: GroupId,
        /// Which shard.
        shard: ShardId,
        /// The configuration with which it comes.
        number: u32,
        /// Which key.
        key: Key,
    },
    /// New owner to old owner: it is on our disks.
    Taken {
        /// The old owner.
        group: GroupId,
        /// Which shard.
        shard: ShardId,
        /// The configuration with which it came.
        number: u32,
    },
    /// New owner to old owner: that write is on our disks, too.
    Doubled {
        /// The old owner.
        group: GroupId,
        /// Which shard.
        shard: ShardId,
        /// The configuration with which it comes.
        number: u32,
        /// The version of the write.
        version: u64,
        /// How far the copy is.
        mark: Box<Mark>,
    },
    /// Old owner to new owner: the move was cancelled. Let me keep the shard.
    Recall {
        /// The new owner.
        group: GroupId,
        /// Which shard.
        shard: ShardId,
        /// The configuration with which it was to come.
        number: u32,
    },
    /// New owner to old owner: I shall never take it.
    Forgone {
        /// The old owner.
        group: GroupId,
        /// Which shard.
        shard: ShardId,
        /// The configuration with which it was to come.
        number: u32,
    },
    /// To an old owner: the new one is led elsewhere.
    Elsewhere {
        /// Which group.
        group: GroupId,
        /// Where, if the machine knows.
        leader: Option<NodeId>,
    },
    /// Controller to machine: how large and how busy are the shards of the groups that you lead? This is the last
    /// configuration.
    Weigh(u32),
    /// Machine to controller: a group that I lead says this.
    Weighed(Rc<Report>),
    /// Machine to controller: I am here, and lead nothing.
    Idle,
    /// Controller to machine: let the replica over there lead that group.
    Lead(GroupId, NodeId),
    /// To the machines of a group: no configuration wants my replica any more. Do you?
    Spare(GroupId),
    /// The answer of its leader: it is no member by what is committed up to there.
    Retire(GroupId, Index),
    /// Old owner to new owner: a client wants this.
    Forward(Box<Forward>),
    /// Machine to client, or to a leader that has asked: a step of a write of two keys came to this.
    Stepped(Rc<Stepped>),
    /// Machine to client: the call of that number has met a lock on this key.
    Locked(u32, Key),
    /// What the trace keeps of [`Self::Groups`]. Nobody sends it.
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

/// What a message takes beside what it carries.
const HEADER: u64 = 40;

impl Message {
    /// How many bytes it takes on the wire.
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

    /// How many entries of logs, or keys, it carries that a node must look at one by one.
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

    /// A word for its kind.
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

    /// How it is drawn.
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

/// Alarms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// What the groups of a machine wait for.
    Groups(host::Timer),
    /// A machine has something to propose to its groups.
    Work,
    /// A machine asks for configurations, and sends again what was not confirmed.
    Poll,
    /// A client sends again what was refused.
    Again,
    /// A client's next operation of its workload is due.
    Next,
    /// A client has waited long enough for an answer.
    Timeout(u32),
    /// Copies may go on that are not to take too much.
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

/// What comes from outside.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// To a client: do this.
    Do(Op),
    /// To a client: work like this from now on; nothing stops it.
    Work(Option<Rc<Workload>>),
    /// To a controller: an order, with a number that no other has.
    Order(u64, Rc<Order>),
    /// To a client: read this as it was so long ago.
    Past(Op, Span),
    /// To a client: write both keys, or neither.
    Pair(Box<[Op; 2]>),
}

tagged!(Request {
    0 Do(a),
    1 Work(a),
    2 Order(a, b),
    3 Past(a, b),
    4 Pair(a),
});

/// Trace annotations of machines.
#[derive(Clone, Debug)]
pub enum Note {
    /// A replica has another role, or leads another term.
    Became {
        /// In which group.
        group: GroupId,
        /// What it is now.
        role: Role,
        /// In which term.
        term: Term,
    },
    /// A replica has applied an entry.
    Applied {
        /// Of which group.
        group: GroupId,
        /// Where it stands.
        index: Index,
        /// What it came to.
        what: Happened,
    },
    /// A machine turns a client away, as the group does not serve the shard.
    TurnedAway {
        /// Which group.
        group: GroupId,
        /// Which shard.
        shard: ShardId,
        /// Which key the client wants.
        key: Key,
    },
    /// An old owner begins to send a shard.
    Sent(Rc<Piece>),
    /// A write waits, as the shard is about to change hands.
    Paused {
        /// Which group.
        group: GroupId,
        /// Which shard.
        shard: ShardId,
        /// Which key.
        key: Key,
    },
    /// A client waits until the key that it wants has come.
    Held {
        /// Which group.
        group: GroupId,
        /// Which shard.
        shard: ShardId,
        /// Which key.
        key: Key,
    },
    /// The controller leaves things as they are, for these reasons.
    Left(Rc<[Opinion]>),
    /// The controller wants a group to be led on another machine.
    Hands(Box<(Step<GroupId, NodeId>, Ground)>),
    /// A machine deletes a replica that has moved away.
    Retired(GroupId),
    /// A leader refuses to read a moment that is so far ahead of its clock.
    Ahead(Span),
    /// A call for a shard that moves is not refused.
    Forwarded {
        /// Which shard.
        shard: ShardId,
        /// Which key.
        key: Key,
        /// The group that it is passed on to; nothing if it waits here.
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
