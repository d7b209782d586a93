//! What a gateway and its shards say to each other, and their trace annotations.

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

/// What travels.
#[derive(Clone, Debug)]
pub enum Message {
    /// The gateway asks a shard.
    Ask(Rc<Asked>),
    /// A shard answers.
    Tell(Rc<Told>),
    /// A shard has to go through rows before it answers: it gives itself this work.
    Read(Work),
    /// The gateway needs no answer any more: another replica was faster.
    Stop(Place),
}

tagged!(Message { 0 Ask(a), 1 Tell(a), 2 Read(a), 3 Stop(a) });

/// Which request of a statement it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Place {
    /// The number of the statement.
    pub statement: u64,
    /// The round.
    pub round: u32,
    /// Its place among the requests of that round.
    pub slot: u32,
}

/// What a shard is asked.
#[derive(Clone, Debug)]
pub struct Asked {
    /// Which request it is.
    pub place: Place,
    /// The number of the change, if it changes anything: each is done once, in their order.
    pub change: Option<u64>,
    /// What is wanted.
    pub wanted: Rc<Wanted>,
}

impl Hash for Asked {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.place, self.change, self.wanted.rows(), self.wanted.bytes()).hash(state);
    }
}

/// What a shard answers.
#[derive(Clone, Debug)]
pub struct Told {
    /// Which request it is about.
    pub place: Place,
    /// The answer.
    pub answer: Rc<Answer>,
    /// How many rows the shard went through for it.
    pub work: u64,
}

impl Hash for Told {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.place, self.work, self.answer.bytes()).hash(state);
        match &*self.answer {
            Answer::Rows(rows) => rows.hash(state),
            // A trace does not tell how rows lie in memory.
            Answer::Groups(block) => {
                block.rows().len().hash(state);
                block.rows().for_each(|row| row.hash(state));
            }
            Answer::Done | Answer::Failed(_) => {}
        }
    }
}

/// Rows that a shard has to go through.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Work {
    /// For which request.
    pub place: Place,
    /// How many.
    pub rows: u64,
}

impl Message {
    /// A word for its kind.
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

    /// How it is drawn.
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

/// What comes from outside.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Somebody runs SQL, starting from this transaction status.
    Run(Deed, ClientStatus),
}

impl Hash for Request {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // The status follows from earlier requests, which the trace hash covers already.
        let Self::Run(deed, _) = self;
        (0_u8, deed).hash(state);
    }
}

/// Alarms of a gateway, by the number of a statement. A shard sets none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// It was to be answered by now.
    Timeout(u64),
    /// Who has not answered is asked again.
    Again(u64),
    /// Another replica is asked, too.
    Hedge(u64),
}

tagged!(Timer { 0 Timeout(a), 1 Again(a), 2 Hedge(a) });

/// Trace annotations of a gateway.
#[derive(Clone, Debug)]
pub enum Note {
    /// The gateway works on a statement.
    Began(Rc<str>, Rc<str>),
    /// A statement has come to its end, or to that of its time.
    Ended(Rc<Outcome>),
    /// The gateway works on a statement of a transaction; true if that has no other. The number is its place in the order of
    /// what the gateway tells.
    Within(Rc<str>, Rc<str>, bool, u64),
    /// Somebody's statement waits for the transactions of others.
    Waits(Rc<str>, Rc<str>, Rc<[Rc<str>]>),
    /// The gateway was off: all transactions are gone but for those of these people, which it commits.
    Back(Rc<[Rc<str>]>),
    /// A transaction failed because one of its statements was dropped from the queue.
    Aborted {
        /// The owner of the session.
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

/// What a statement came to.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// Who asked.
    pub person: Rc<str>,
    /// The statement.
    pub text: Rc<str>,
    /// How long it took, from when it was asked.
    pub took: Span,
    /// What it came to.
    pub came: Came,
    /// Whether it was part of a transaction; true if that had no other statement.
    pub within: Option<bool>,
    /// Its place in the order of what the gateway tells: some of it waits for the disk.
    pub order: u64,
    /// Whoever asked had been told before that it was open.
    pub late: bool,
    /// What it cost.
    pub cost: Cost,
    /// Which questions went to another replica, too.
    pub hedged: Hedged,
    /// Its plan, if it reads.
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

/// What a statement came to.
#[derive(Clone, Debug)]
pub enum Came {
    /// It was answered.
    Done(Reply),
    /// The engine refuses it.
    Refused(Problem),
    /// These shards are silent, by their places: there is no answer, and nothing was changed. If none is silent, it had
    /// to wait too long for statements before it.
    Silent(Vec<u32>),
    /// These shards have not confirmed a change yet: it will be done.
    Open(Vec<u32>),
    /// It was answered without the rows of these shards, which are silent.
    Part(Reply, Vec<u32>),
}

/// Which questions of a statement went to another replica, too.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hedged {
    /// On how many nodes each shard is.
    pub replicas: u32,
    /// How many questions there were.
    pub questions: u32,
    /// Of which shards, and whether the second replica answered first.
    pub shards: Vec<(u32, bool)>,
}

impl Came {
    /// The answer, if there is one, whole or not.
    #[must_use]
    pub fn reply(&self) -> Option<&Reply> {
        match self {
            Self::Done(reply) | Self::Part(reply, _) => Some(reply),
            Self::Refused(_) | Self::Silent(_) | Self::Open(_) => None,
        }
    }
}

impl Outcome {
    /// Whether a shard was silent.
    #[must_use]
    pub fn is_unanswered(&self) -> bool {
        matches!(self.came, Came::Silent(_) | Came::Open(_))
    }

    /// Whether it only reads.
    #[must_use]
    pub fn is_query(&self) -> bool {
        self.plan.is_some() && self.came.reply().is_some_and(|reply| !reply.columns.is_empty())
    }
}
