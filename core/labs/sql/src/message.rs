//! Messages, timers and trace events of the SQL lab.

use super::client::ClientStatus;
use super::cost::Cost;
use super::order::Deed;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::tagged;
use shardlab_base::{Form, Span};
use shardlab_sql::shard::{Answer, Request as Wanted};
use shardlab_sql::spread::Note as Plan;
use shardlab_sql::{Problem, Reply};

#[derive(Clone, Debug)]
pub enum Message {
    Ask(Rc<Asked>),
    Tell(Rc<Told>),
    /// A shard's message to itself, which models the time spent scanning rows.
    Read(Work),
    /// Cancels a read that another replica has answered.
    Stop(Place),
}

tagged!(Message { 0 Ask(a), 1 Tell(a), 2 Read(a), 3 Stop(a) });

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Place {
    pub statement: u64,
    pub round: u32,
    /// Index of the request within its round.
    pub slot: u32,
}

#[derive(Clone, Debug)]
pub struct Asked {
    pub place: Place,
    /// Set for writes, so that shards apply each once and in order.
    pub change: Option<u64>,
    pub wanted: Rc<Wanted>,
}

impl Hash for Asked {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.place, self.change, self.wanted.rows(), self.wanted.bytes()).hash(state);
    }
}

#[derive(Clone, Debug)]
pub struct Told {
    pub place: Place,
    pub answer: Rc<Answer>,
    pub work: u64,
}

impl Hash for Told {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.place, self.work, self.answer.bytes()).hash(state);
        match &*self.answer {
            Answer::Rows(rows) => rows.hash(state),
            // The trace hash must not depend on the memory layout of rows.
            Answer::Groups(block) => {
                block.rows().len().hash(state);
                block.rows().for_each(|row| row.hash(state));
            }
            Answer::Done | Answer::Failed(_) => {}
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Work {
    pub place: Place,
    pub rows: u64,
}

impl Message {
    /// The message's label in traces.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Ask(asked) if asked.change.is_some() => "change",
            Self::Ask(_) => "question",
            Self::Tell(_) => "answer",
            Self::Read(_) => "work",
            Self::Stop(_) => "stop",
        }
    }

    /// The message's shape in diagrams.
    #[must_use]
    pub fn form(&self) -> Form {
        match self {
            Self::Ask(asked) if asked.change.is_some() => Form::Data,
            Self::Ask(_) => Form::Ask,
            Self::Tell(told) if matches!(*told.answer, Answer::Failed(_)) => Form::No,
            Self::Tell(_) => Form::Tell,
            Self::Read(_) => Form::Pulse,
            Self::Stop(_) => Form::Pulse,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// A client runs SQL, starting from the given transaction status.
    Run(Deed, ClientStatus),
}

impl Hash for Request {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // The status follows from earlier requests, which the trace hash covers already.
        let Self::Run(deed, _) = self;
        (0_u8, deed).hash(state);
    }
}

/// Gateway timers, keyed by statement ID. Shards have none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Timeout(u64),
    Again(u64),
    Hedge(u64),
}

tagged!(Timer { 0 Timeout(a), 1 Again(a), 2 Hedge(a) });

#[derive(Clone, Debug)]
pub enum Note {
    /// A non-transactional statement started: client and SQL text.
    Began(Rc<str>, Rc<str>),
    /// A statement finished or timed out.
    Ended(Rc<Outcome>),
    /// Client, SQL text, whether the transaction is implicit, and the gateway's event sequence
    /// number.
    Within(Rc<str>, Rc<str>, bool, u64),
    /// A statement waits for a lock: client, SQL text and blocking clients.
    Waits(Rc<str>, Rc<str>, Rc<[Rc<str>]>),
    /// The gateway restarted. The listed clients' transactions will commit; other open ones are
    /// lost.
    Back(Rc<[Rc<str>]>),
    /// A transaction failed because one of its statements was dropped from the queue.
    Aborted {
        person: Rc<str>,
        /// The dropped statement would have ended the block, so the session has left it.
        ends_block: bool,
        /// Sequence number among the gateway's reports.
        order: u64,
    },
}

tagged!(Note {
    0 Began(a, b), 1 Ended(a), 2 Within(a, b, c, d), 3 Waits(a, b, c), 4 Back(a),
    5 Aborted { person, ends_block, order },
});

#[derive(Clone, Debug)]
pub struct Outcome {
    pub person: Rc<str>,
    pub text: Rc<str>,
    /// Includes time spent queued.
    pub took: Span,
    pub came: Came,
    /// `None` outside a transaction, `Some(true)` in a single-statement one, `Some(false)` in a
    /// block.
    pub within: Option<bool>,
    /// The gateway's event sequence number. Events that wait for the disk can be emitted out of
    /// order.
    pub order: u64,
    /// The statement was reported as pending earlier, or resumed after a restart.
    pub late: bool,
    pub cost: Cost,
    pub hedged: Hedged,
    pub plan: Option<Rc<Plan>>,
}

impl Hash for Outcome {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.person, &self.text, self.took, self.late, &self.cost).hash(state);
        if !self.hedged.shards.is_empty() {
            self.hedged.shards.hash(state);
        }
        match &self.came {
            Came::Done(reply) => (0_u8, &reply.done, &reply.rows).hash(state),
            Came::Refused(problem) => (1_u8, &problem.message).hash(state),
            Came::Silent(shards) => (2_u8, shards).hash(state),
            Came::Open(shards) => (3_u8, shards).hash(state),
            Came::Part(reply, shards) => (4_u8, &reply.rows, shards).hash(state),
        }
    }
}

#[derive(Clone, Debug)]
pub enum Came {
    Done(Reply),
    Refused(Problem),
    /// Timed out without effect. Lists the unresponsive node indexes; empty if it only waited in
    /// the queue.
    Silent(Vec<u32>),
    /// Timed out before these nodes acknowledged a write, which will still complete.
    Open(Vec<u32>),
    /// The result lacks the rows of these unresponsive nodes.
    Part(Reply, Vec<u32>),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hedged {
    /// Replicas per shard.
    pub replicas: u32,
    /// Number of shard reads, hedged or not.
    pub questions: u32,
    /// The shard of each hedged read, and whether the hedge won.
    pub shards: Vec<(u32, bool)>,
}

impl Came {
    /// The complete or partial reply, if any.
    #[must_use]
    pub fn reply(&self) -> Option<&Reply> {
        match self {
            Self::Done(reply) | Self::Part(reply, _) => Some(reply),
            Self::Refused(_) | Self::Silent(_) | Self::Open(_) => None,
        }
    }
}

impl Outcome {
    /// Whether the statement timed out.
    #[must_use]
    pub fn is_unanswered(&self) -> bool {
        matches!(self.came, Came::Silent(_) | Came::Open(_))
    }

    /// Whether the statement ran a plan and returned a result set.
    #[must_use]
    pub fn is_query(&self) -> bool {
        self.plan.is_some() && self.came.reply().is_some_and(|reply| !reply.columns.is_empty())
    }
}
