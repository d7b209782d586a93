//! Messages, timers and trace events of the commit protocols.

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

/// Identifies one attempt at a transaction. Attempt numbers increase monotonically per client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Txn {
    pub client: u32,
    pub turn: u32,
}

impl Txn {
    /// Placeholder for events that concern no transaction.
    pub const NONE: Self = Self { client: 0, turn: 0 };
    /// Ordinary client IDs stay below this, because a run has fewer events.
    pub const MOVERS: u32 = 1 << 20;

    #[must_use]
    pub fn is_move(self) -> bool {
        self.client >= Self::MOVERS
    }
}

/// A debit or credit of one account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leg {
    /// Zero-based.
    pub account: u32,
    pub by: i64,
    pub place: Place,
}

impl Leg {
    #[must_use]
    pub fn new(account: u32, by: i64) -> Self {
        Self { account, by, place: Place::First }
    }
}

/// The initial location contributes nothing to the trace hash.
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

/// A transaction whose legs sum to zero.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Transfer {
    pub txn: Txn,
    /// Debits come first.
    pub legs: Rc<[Leg]>,
}

/// One participant's part of a transfer (a transaction branch, in XA terms).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Work {
    pub txn: Txn,
    pub legs: Rc<[Leg]>,
    /// The coordinator or primary to query when in doubt.
    pub decider: NodeId,
    /// All participants.
    pub shards: Rc<[NodeId]>,
    /// If nonzero, a write committed after this timestamp is a conflict (first committer wins).
    pub start: u64,
}

/// The transfer and the step's first account.
pub type Step = (Txn, u32);

impl Work {
    #[must_use]
    pub fn step(&self) -> Step {
        (self.txn, self.legs.first().map_or(0, |leg| leg.account))
    }
}

/// The result of a transfer. Also used as a vote, where `Committed` means yes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum End {
    Committed = 0,
    /// An account was locked, or was written after the start timestamp.
    Conflict = 1,
    Short = 2,
    /// A participant timed out, or the attempt is stale.
    Late = 3,
    /// The client timed out; the transfer may have committed.
    Silent = 4,
    /// Addressed to an earlier coordinator incarnation, which had not committed it.
    Fallen = 5,
    /// The commit wait would exceed the timeout.
    Ahead = 6,
    Moved = 7,
    /// The shard has neither the account nor a forwarding address, as after a disk wipe.
    Missing = 8,
}

/// Prevents a delayed duplicate of the start timestamp, which may predate the locks, from serving
/// as the commit timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Start,
    Commit,
    Read,
}

/// Excluded from the trace hash, because earlier events determine it.
impl Hash for Purpose {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[derive(Clone, Debug)]
pub enum Message {
    /// A client request, with the coordinator incarnation that it addresses.
    Pay(Rc<Transfer>, Time),
    /// The outcome, with the coordinator's current incarnation.
    Answer(Txn, End, Time),
    Prepare(Rc<Work>),
    Vote(Txn, End),
    /// Commit (true) or abort, and the commit timestamp.
    Decide(Txn, bool, u64),
    /// The participant's final outcome: true if committed.
    Done(Txn, bool),
    Doubt(Txn),
    Stamp(Txn, Purpose),
    Stamped(Txn, u64, Purpose),
    Step(Rc<Work>),
    /// Undoes a saga step if it ran, and bars it from running later.
    Undo(Rc<Work>),
    Stepped(Step, End),
    Undone(Step),
    /// Parallel commits: requests a vote again. A participant that has not prepared must abort.
    Recall(Txn),
    /// A vote with the participant's minimum commit timestamp.
    VoteAt(Txn, End, u64),
    /// An audit's read of one shard, answered by `Sum` or `SnapshotTooOld`.
    Read(Rc<Query>),
    Sum(Rc<(Query, Subtotal)>),
    TooOld(Txn),
    /// Calvin: the sequence number at which an audit reads each shard.
    Cut(Txn, Rc<Vec<u64>>),
    /// Calvin: a transfer to run in sequence order.
    Run(Rc<Ordered>),
    /// Calvin: whether the sender has sufficient funds.
    Covered(Txn, bool),
    Reread(Txn),
    /// Gossip: the sender's summary and its counters for the recipient.
    Counters(Rc<(Tally, Peer)>),
    Raft(Rc<raft::Message<Records>>),
    /// Announces the sender as its group's leader, with the new incarnation.
    Leader(Time),
    /// The source shard's yes vote, with the account's balance and the minimum commit timestamp.
    Leaves(Txn, i64, u64),
    /// An account and the index of the shard that it moved to.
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

    /// Determines how the UI draws the message.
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

    /// Whether the message counts toward protocol cost, which excludes client traffic.
    #[must_use]
    pub fn is_of_protocol(&self) -> bool {
        !matches!(self, Self::Pay(..) | Self::Answer(..) | Self::Elsewhere(..))
    }
}

/// Input from the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Pay(Rc<[Leg]>),
    /// Heuristically commits (true) or aborts all prepared transfers on a shard.
    Resolve(bool),
    Audit,
}

tagged!(Request { 0 Pay(a), 1 Resolve(a), 2 Audit });

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Next(u32),
    Again(u32),
    Silent(u32),
    /// A reply is overdue, or the commit wait has ended.
    Waited(Txn),
    /// A prepared participant has received no decision.
    Doubt(Txn),
    /// Starts an audit or times it out.
    Audit(u32),
    Wake,
    Reconcile,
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

/// A trace event, with the protocol cost that the node incurred since its previous event.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Note {
    pub txn: Txn,
    pub what: What,
    pub sent: u32,
    pub forced: u32,
}

impl Note {
    #[must_use]
    pub fn free(txn: Txn, what: What) -> Self {
        Self { txn, what, sent: 0, forced: 0 }
    }

    #[must_use]
    pub fn is_of_transfer(&self) -> bool {
        let of_audit = matches!(
            self.what,
            What::Auditing | What::Uncertain | What::Audited(_) | What::Unaudited
        );
        !of_audit && self.txn != Txn::NONE
    }
}

/// The state that a new Raft leader inherits.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Takeover {
    /// The group's first replica.
    pub group: NodeId,
    pub term: u32,
    pub promises: Vec<Txn>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    /// A client started an attempt.
    Wanted(Rc<Transfer>),
    Prepared,
    Refused(End),
    Doubted,
    /// The final decision: true if committed.
    Decided(bool),
    /// A participant committed: net balance change and lowest resulting balance.
    Applied(i64, i64),
    /// A participant rolled back its prepared branch.
    Dropped,
    /// A saga step was undone: net balance change and lowest resulting balance.
    Undone(i64, i64),
    /// An operator forced a commit (true) or abort on one shard.
    ByHand(bool),
    /// The client's outcome, and the time since its first attempt.
    Heard(End, Span),
    Auditing,
    /// The audit found a commit within its uncertainty interval.
    Uncertain,
    Audited(Rc<Audit>),
    Unaudited,
    /// Blocked by the given lock holder.
    Waits(Txn),
    /// Durably assigned this Calvin sequence number.
    Sequenced(u64),
    Tallied(Rc<Tally>),
    Leads(Rc<Takeover>),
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
