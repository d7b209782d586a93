//! What clients, coordinators and shards say to each other, and their trace annotations.

use super::auditors::Audit;
use super::escrow::{Peer, Tally};
use super::group::Records;
use super::moving::Place;
use super::sequencer::Ordered;
use super::snapshot::{Query, Subtotal};
use super::spec::Protocol;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::tagged;
use shardlab_base::{Form, NodeId, Span, Time};
use shardlab_raft as raft;

/// A try of a client to move money. Each client counts its own, and they only grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Txn {
    /// Which client.
    pub client: u32,
    /// Which of its tries.
    pub turn: u32,
}

impl Txn {
    /// What a note names that is about no transfer.
    pub const NONE: Self = Self { client: 0, turn: 0 };
    /// Clients that move accounts have numbers from this one on. A run has fewer events than that.
    pub const MOVERS: u32 = 1 << 20;

    /// True if it moves an account to another shard, and no money to another account.
    #[must_use]
    pub fn is_move(self) -> bool {
        self.client >= Self::MOVERS
    }
}

/// An account gets more, or less.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leg {
    /// The number of the account, from 0.
    pub account: u32,
    /// By how much.
    pub by: i64,
    /// Where the account lies.
    pub place: Place,
}

impl Leg {
    /// One of an account that lies where it did at the start.
    #[must_use]
    pub fn new(account: u32, by: i64) -> Self {
        Self { account, by, place: Place::First }
    }
}

/// The place is left out while the account lies where it did at the start.
impl Hash for Leg {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.account, self.by).hash(state);
        match self.place {
            Place::First => {}
            Place::At(shard) => (1_u8, shard).hash(state),
            Place::Leaves(from, to) => (2_u8, from, to).hash(state),
            Place::Arrives(shard) => (3_u8, shard).hash(state),
        }
    }
}

/// Money that is to be moved: what accounts get adds up to nothing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Transfer {
    /// Which try.
    pub txn: Txn,
    /// What each account gets; those that give come first.
    pub legs: Rc<[Leg]>,
}

/// The part of one shard in a transfer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Work {
    /// Which transfer.
    pub txn: Txn,
    /// What its accounts get.
    pub legs: Rc<[Leg]>,
    /// Who knows how it ended.
    pub decider: NodeId,
    /// All shards that take part.
    pub shards: Rc<[NodeId]>,
    /// The timestamp at which it began, if there are such: what was committed later is not overwritten.
    pub start: u64,
}

/// A step of a saga: its transfer, and the first of its accounts.
pub type Step = (Txn, u32);

impl Work {
    /// The step of a saga that it is.
    #[must_use]
    pub fn step(&self) -> Step {
        (self.txn, self.legs.first().map_or(0, |leg| leg.account))
    }
}

/// How a transfer ended, or why a shard will not take part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum End {
    /// The money was moved.
    Committed = 0,
    /// An account was locked, or has changed meanwhile.
    Conflict = 1,
    /// There is not enough money.
    Short = 2,
    /// A shard did not answer in time, or the transfer is too old.
    Late = 3,
    /// The client has heard nothing: it does not know.
    Silent = 4,
    /// It was sent to a coordinator that has fallen since, and had not committed it.
    Fallen = 5,
    /// Its timestamp is too far ahead to wait for.
    Ahead = 6,
    /// An account has gone to another shard.
    Moved = 7,
    /// A shard knows nothing of an account, as when its disk was lost.
    Missing = 8,
}

/// What a timestamp is for. A late copy of a transfer's first one must not pass for its second: it may be older than the locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// A transfer begins.
    Start,
    /// It commits.
    Commit,
    /// An audit reads.
    Read,
}

/// It follows from what came before in a trace, so a digest leaves it out.
impl Hash for Purpose {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// What travels.
#[derive(Clone, Debug)]
pub enum Message {
    /// A client wants money moved, by the coordinator that started at that time.
    Pay(Rc<Transfer>, Time),
    /// It hears how that ended, and when the coordinator started.
    Answer(Txn, End, Time),
    /// Lock your accounts, promise to do your part, and vote.
    Prepare(Rc<Work>),
    /// Yes, which is `Committed`, or why not.
    Vote(Txn, End),
    /// It was decided: commit if true, by that timestamp.
    Decide(Txn, bool, u64),
    /// The decision is carried out; false if it came too late for that.
    Done(Txn, bool),
    /// I have promised and heard nothing: how did it end?
    Doubt(Txn),
    /// Give me a timestamp.
    Stamp(Txn, Purpose),
    /// Here it is.
    Stamped(Txn, u64, Purpose),
    /// Do this step of a saga now.
    Step(Rc<Work>),
    /// Undo it, if you have done it, and never do it later.
    Undo(Rc<Work>),
    /// A step is done, or why not.
    Stepped(Step, End),
    /// A step is undone.
    Undone(Step),
    /// Have you promised your part? If not, never do: vote again.
    Recall(Txn),
    /// A vote, and the least timestamp by which the transfer may commit.
    VoteAt(Txn, End, u64),
    /// What do your accounts add up to?
    Read(Rc<Query>),
    /// To this.
    Sum(Rc<(Query, Subtotal)>),
    /// I do not keep versions that old.
    TooOld(Txn),
    /// An audit reads each shard behind the transfer of that place.
    Cut(Txn, Rc<Vec<u64>>),
    /// Run this transfer when it has its turn.
    Run(Rc<Ordered>),
    /// Whether I have the money for it.
    Covered(Txn, bool),
    /// Say that again.
    Reread(Txn),
    /// How the stock stands here, and what I know of you.
    Counters(Rc<(Tally, Peer)>),
    /// From one replica of a group to another.
    Raft(Rc<raft::Message<Records>>),
    /// I lead my group now, and this is its life.
    Leader(Time),
    /// Yes to a move: so much is in the account that leaves, and a timestamp as in a vote.
    Leaves(Txn, i64, u64),
    /// That account has gone to the shard of this index.
    Elsewhere(Txn, u32, u8),
}

tagged!(Message {
    0 Pay(a, b),
    1 Answer(a, b, c),
    2 Prepare(a),
    3 Vote(a, b),
    4 Decide(a, b, c),
    5 Done(a, b),
    6 Doubt(a),
    7 Stamp(a, b),
    8 Stamped(a, b, c),
    9 Step(a),
    10 Undo(a),
    11 Stepped(a, b),
    12 Undone(a),
    13 Recall(a),
    14 VoteAt(a, b, c),
    15 Read(a),
    16 Sum(a),
    17 TooOld(a),
    18 Cut(a, b),
    19 Run(a),
    20 Covered(a, b),
    21 Reread(a),
    22 Counters(a),
    23 Raft(a),
    24 Leader(a),
    25 Leaves(a, b, c),
    26 Elsewhere(a, b, c),
});

impl Message {
    /// A word for its kind.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Pay(..) => "pay",
            Self::Answer(..) => "answer",
            Self::Prepare(_) => "prepare",
            Self::Vote(..) | Self::VoteAt(..) | Self::Leaves(..) => "vote",
            Self::Elsewhere(..) => "elsewhere",
            Self::Decide(_, true, _) => "commit",
            Self::Decide(_, false, _) => "abort",
            Self::Done(..) => "done",
            Self::Doubt(_) => "doubt",
            Self::Stamp(..) | Self::Stamped(..) | Self::Cut(..) => "timestamp",
            Self::Step(_) => "step",
            Self::Undo(_) => "undo",
            Self::Stepped(..) => "stepped",
            Self::Undone(_) => "undone",
            Self::Recall(_) | Self::Reread(_) => "recall",
            Self::Read(_) => "read",
            Self::Sum(_) | Self::TooOld(_) => "sum",
            Self::Run(_) => "run",
            Self::Covered(..) => "covered",
            Self::Counters(_) => "counters",
            Self::Raft(message) => message.kind(),
            Self::Leader(_) => "leader",
        }
    }

    /// How it is drawn.
    #[must_use]
    pub fn form(&self) -> Form {
        match self {
            Self::Pay(..) | Self::Read(_) => Form::Ask,
            Self::Answer(..) | Self::Sum(_) | Self::Elsewhere(..) => Form::Tell,
            Self::Prepare(_) | Self::Step(_) | Self::Run(_) => Form::Data,
            Self::Vote(_, End::Committed) | Self::Stepped(_, End::Committed) => Form::Yes,
            Self::VoteAt(_, End::Committed, _) | Self::Covered(_, true) | Self::Leaves(..) => {
                Form::Yes
            }
            Self::VoteAt(..) | Self::Covered(..) | Self::TooOld(_) => Form::No,
            Self::Vote(..) | Self::Stepped(..) | Self::Undo(_) | Self::Decide(_, false, _) => {
                Form::No
            }
            Self::Decide(_, true, _) => Form::Rule,
            Self::Done(..) | Self::Undone(_) => Form::Ack,
            Self::Doubt(_) | Self::Recall(_) | Self::Stamp(..) | Self::Stamped(..) => Form::Pulse,
            Self::Cut(..) | Self::Reread(_) | Self::Counters(_) | Self::Leader(_) => Form::Pulse,
            Self::Raft(message) => message.form(),
        }
    }

    /// Whether its sender expects to hear from the receiver.
    #[must_use]
    pub fn is_question(&self, protocol: Protocol) -> bool {
        match self {
            Self::Decide(_, commit, _) => *commit && protocol != Protocol::Parallel,
            Self::Pay(..) | Self::Prepare(_) | Self::Step(_) | Self::Undo(_) | Self::Run(_) => true,
            Self::Doubt(_) | Self::Recall(_) | Self::Reread(_) => true,
            Self::Stamp(..) | Self::Read(_) | Self::Counters(_) => true,
            _ => false,
        }
    }

    /// Whether it is part of the protocol: what a client asks and hears is not.
    #[must_use]
    pub fn is_of_protocol(&self) -> bool {
        !matches!(self, Self::Pay(..) | Self::Answer(..) | Self::Elsewhere(..))
    }
}

/// What comes from outside.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Somebody moves money.
    Pay(Rc<[Leg]>),
    /// An operator ends all that this shard is in doubt about: commit if true.
    Resolve(bool),
    /// Somebody adds up all accounts.
    Audit,
}

tagged!(Request { 0 Pay(a), 1 Resolve(a), 2 Audit });

/// Alarms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A client begins with a new transfer.
    Next(u32),
    /// A client tries again.
    Again(u32),
    /// A client has waited for long enough.
    Silent(u32),
    /// A coordinator has waited for long enough for an answer.
    Waited(Txn),
    /// A shard has waited for long enough for a decision.
    Doubt(Txn),
    /// An auditor begins, or has waited for long enough.
    Audit(u32),
    /// A lock was let go that somebody may wait for.
    Wake,
    /// A shard tells the others its counters.
    Reconcile,
    /// An alarm of a replica's log.
    Raft(raft::Timer),
}

tagged!(Timer {
    0 Next(a),
    1 Again(a),
    2 Silent(a),
    3 Waited(a),
    4 Doubt(a),
    5 Audit(a),
    6 Wake,
    7 Reconcile,
    8 Raft(a),
});

/// A trace annotation: what became of a transfer, and what the node has spent since it last said something.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Note {
    /// Which transfer.
    pub txn: Txn,
    /// What became of it.
    pub what: What,
    /// Messages to other nodes.
    pub sent: u32,
    /// Writes that something waited for.
    pub forced: u32,
}

impl Note {
    /// One for which nothing was spent.
    #[must_use]
    pub fn free(txn: Txn, what: What) -> Self {
        Self { txn, what, sent: 0, forced: 0 }
    }

    /// Whether it is about a transfer, and not about an audit or a node.
    #[must_use]
    pub fn is_of_transfer(&self) -> bool {
        let of_audit = matches!(
            self.what,
            What::Auditing | What::Uncertain | What::Audited(_) | What::Unaudited
        );
        !of_audit && self.txn != Txn::NONE
    }
}

/// What a new leader finds.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Takeover {
    /// The first replica of its group.
    pub group: NodeId,
    /// Its term.
    pub term: u32,
    /// The transfers that hold locks there.
    pub promises: Vec<Txn>,
}

/// What became of a transfer at a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    /// A client wants it, for the first time or again.
    Wanted(Rc<Transfer>),
    /// A shard has promised its part and locked its accounts.
    Prepared,
    /// A shard takes no part.
    Refused(End),
    /// A shard has promised, hears nothing, and asks.
    Doubted,
    /// It is decided, for good: the decision is on a disk.
    Decided(bool),
    /// A shard has done its part, which changed its accounts by so much; the least that one of them has now.
    Applied(i64, i64),
    /// A shard has given up what it had promised.
    Dropped,
    /// A shard has taken back what it had done, which changed its accounts by so much; the least that one has now.
    Undone(i64, i64),
    /// An operator has ended it at a shard.
    ByHand(bool),
    /// The client has its answer, so long after it began to want that.
    Heard(End, Span),
    /// An audit begins.
    Auditing,
    /// It has met an uncertain commit, and reads again.
    Uncertain,
    /// It has ended.
    Audited(Rc<Audit>),
    /// It has failed.
    Unaudited,
    /// The transfer waits at a shard for a lock of that one.
    Waits(Txn),
    /// It has this place in the order, for good.
    Sequenced(u64),
    /// The stock has changed at a shard, or what that knows of it.
    Tallied(Rc<Tally>),
    /// A replica leads its group.
    Leads(Rc<Takeover>),
    /// An operator has found nothing to end at a shard.
    NoDoubt,
}

tagged!(What {
    0 Wanted(a),
    1 Prepared,
    2 Refused(a),
    3 Doubted,
    4 Decided(a),
    5 Applied(a, b),
    6 Dropped,
    7 Undone(a, b),
    8 ByHand(a),
    9 Heard(a, b),
    10 Auditing,
    11 Uncertain,
    12 Audited(a),
    13 Unaudited,
    14 Waits(a),
    15 Sequenced(a),
    16 Tallied(a),
    17 Leads(a),
    18 NoDoubt,
});
