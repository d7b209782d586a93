//! What sessions and clients ask of a database, and its trace annotations.

use super::log::{Commit, Rows};
use super::step::{Deed, Step};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::Serialize;
use shardlab_base::Form;
use shardlab_base::hash::tagged;
use shardlab_base::{NodeId, Span};
use shardlab_isolation::{Access, Change, Level, TransactionId, VersionId};
use shardlab_raft::{self as raft, Index};

/// What travels between clients and their database. Sessions are at the machine itself, unless there are several.
#[derive(Clone, Debug)]
pub enum Message {
    /// A client asks for a statement.
    Ask(Box<Asked>),
    /// What it came to.
    Tell(Box<Heard>),
    /// Between machines that hold the same database: what their log says.
    Raft(Rc<raft::Message<Rows>>),
    /// Somebody has typed the next step of a session.
    Type(Rc<Typed>),
    /// The step of that number of a session is through: its terminal shows what came of it.
    Answered(Arc<str>, u32),
    /// To terminals: who leads, if that is known.
    Elsewhere(Option<NodeId>),
}

tagged!(Message { 0 Ask(a), 1 Tell(a), 2 Raft(a), 3 Type(a), 4 Answered(a, b), 5 Elsewhere(a) });

/// A step of a session on its way to the machine that leads.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Typed {
    /// The session.
    pub session: Arc<str>,
    /// The how manieth of its steps it is.
    pub number: u32,
    /// What is to be done.
    pub step: Step,
}

/// A statement of a client's transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Asked {
    /// The client's number.
    pub client: u32,
    /// Which of its tries it is.
    pub turn: u32,
    /// Which statement of that.
    pub step: u32,
    /// What is to be done.
    pub ask: Ask,
}

/// What a client asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ask {
    /// What a row holds; it may be locked with that.
    Read(Arc<str>, bool),
    /// A row is to change.
    Write(Arc<str>, Change),
    /// The end of the transaction, which has made the sum of all rows so much larger if nothing got lost.
    Commit(i64),
    /// So many rows from one on, in the order of the table.
    Scan(Arc<str>, u32),
    /// The least value of all rows.
    Least,
    /// A row is to be added.
    Insert(Arc<str>, i64),
}

tagged!(Ask { 0 Read(a, b), 1 Write(a, b), 2 Commit(a), 3 Scan(a, b), 4 Least, 5 Insert(a, b) });

/// What a client is told.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Heard {
    /// Its number.
    pub client: u32,
    /// Which of its tries it is about.
    pub turn: u32,
    /// Which statement of that.
    pub step: u32,
    /// The answer.
    pub said: Said,
    /// The conflict for which it was refused.
    pub why: Met,
}

/// What a statement came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Said {
    /// The row holds this; of several rows, this is the least value.
    Row(Option<i64>),
    /// It is done.
    Done,
    /// The transaction has ended so.
    Ended(End),
    /// Another machine leads, if it is known which: nothing was done.
    Elsewhere(Option<NodeId>),
}

tagged!(Said { 0 Row(a), 1 Done, 2 Ended(a), 3 Elsewhere(a) });

/// How a try of a client's transaction ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum End {
    /// It is committed.
    Committed = 0,
    /// It was refused: nothing of it is kept.
    Refused = 1,
    /// A statement got no answer, and the client gave up before its commit.
    Silent = 2,
    /// The client asked for the commit, and does not know whether it happened.
    Unknown = 3,
}

impl From<Asked> for Message {
    fn from(asked: Asked) -> Self {
        Self::Ask(Box::new(asked))
    }
}

impl From<Heard> for Message {
    fn from(heard: Heard) -> Self {
        Self::Tell(Box::new(heard))
    }
}

impl Message {
    /// A word for its kind.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Ask(_) => "statement",
            Self::Tell(_) => "answer",
            Self::Raft(message) => message.kind(),
            Self::Type(_) => "step",
            Self::Answered(..) => "answer",
            Self::Elsewhere(..) => "elsewhere",
        }
    }

    /// How it is drawn.
    #[must_use]
    pub fn form(&self) -> Form {
        match self {
            Self::Raft(message) => message.form(),
            Self::Ask(_) | Self::Type(_) => Form::Ask,
            Self::Tell(heard) if heard.said == Said::Ended(End::Refused) => Form::No,
            Self::Tell(_) | Self::Answered(..) | Self::Elsewhere(..) => Form::Tell,
        }
    }
}

/// What comes from outside.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// A session does this.
    Do(Deed),
}

tagged!(Request { 0 Do(a) });

/// Alarms of clients, by their numbers, and of machines that hold the same database. One that is alone sets none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// It begins with another transaction.
    Next(u32),
    /// It tries the same again.
    Again(u32),
    /// Nobody has answered it.
    Timeout(u32),
    /// What a log waits for.
    Raft(raft::Timer),
    /// Steps that were not answered are sent again.
    Type,
}

tagged!(Timer { 0 Next(a), 1 Again(a), 2 Timeout(a), 3 Raft(a), 4 Type });

/// Trace annotations of a database and its clients.
#[derive(Clone, Debug)]
pub enum Note {
    /// It is open, with these rows.
    Opened(Rc<[Written]>),
    /// A step of a session came to this, so far.
    Did(Rc<Outcome>),
    /// A client's transaction is committed.
    Kept(Rc<Left>),
    /// A client's try has ended.
    Tried(Box<Tried>),
    /// A session's transaction has taken back what it did since a savepoint.
    TookBack(Rc<Back>),
    /// Something about the log that several machines share.
    Raft(raft::Note<Rows>),
    /// Who leads now has found at that place of the log that this was committed, and perhaps nobody was told so.
    Found(Index, Rc<Commit>),
}

tagged!(Note { 0 Opened(a), 1 Did(a), 2 Kept(a), 3 Tried(a), 4 TookBack(a), 5 Raft(a), 6 Found(a, b) });

/// What a transaction has taken back while it goes on.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Back {
    /// The session.
    pub session: Arc<str>,
    /// The rows, each with the number of the version.
    pub versions: Vec<(Arc<str>, VersionId)>,
}

/// What a client's transaction has left behind.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Left {
    /// The rows that it has written, as they are now.
    pub rows: Vec<(Arc<str>, Option<i64>)>,
    /// So much larger it was to make the sum of all rows.
    pub by: i64,
    /// What happened in the database since the last one.
    pub story: Story,
}

/// What transactions of a database saw and wrote, and how they ended, for the judge.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Story {
    /// Their accesses.
    pub accesses: Vec<Access>,
    /// Which of them ended, and whether it was committed.
    pub ended: Vec<(TransactionId, bool)>,
    /// How many reads SSI has tracked since the database was opened.
    pub tracked: u64,
}

/// It follows from the messages, which are in the digest of a trace.
impl Hash for Story {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// One try of a client's transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Tried {
    /// The client's number.
    pub client: u32,
    /// How long ago it began with the transaction, with all tries and pauses.
    pub took: Span,
    /// How many statements it asked for in this try.
    pub steps: u32,
    /// It had tried before.
    pub again: bool,
    /// How it ended.
    pub end: End,
    /// The conflict for which it was refused.
    pub why: Met,
}

/// A version of a row as it was written.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Written {
    /// The row.
    pub row: Arc<str>,
    /// The number of the version, since the database was opened.
    pub version: VersionId,
    /// What it holds; nothing if the row was deleted.
    pub value: Option<i64>,
}

/// What a step of a session came to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Outcome {
    /// The session.
    pub session: Arc<str>,
    /// Its transaction, by its number since the database was opened; nothing if it has none.
    pub transaction: Option<u32>,
    /// The level of the transaction, if it began with this step.
    pub begins: Option<Level>,
    /// What it was asked.
    pub step: Step,
    /// What came of it.
    pub came: Came,
    /// The database has ended the transaction by itself.
    pub ends: bool,
    /// The versions that it saw while it looked for its rows, whether they fitted or not; nothing if it did not look.
    pub seen: Option<Vec<(Arc<str>, VersionId)>>,
    /// The versions that it wrote.
    pub wrote: Vec<Written>,
    /// The conflict for which it was refused.
    pub met: Met,
}

/// The conflict for which a step was refused.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Met {
    /// Which two statements met on which row; nothing if there was no conflict.
    pub text: Option<Arc<str>>,
    /// Of a deadlock: the sessions, each with the row on which it waits for the next.
    pub cycle: Vec<(Arc<str>, Arc<str>)>,
}

/// It follows from the steps, which are in the digest of a trace.
impl Hash for Met {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// A row as a session saw it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct Row {
    /// Its name.
    pub name: Arc<str>,
    /// What it holds.
    pub value: i64,
}

/// What came of a step, so far.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Came {
    /// The transaction has begun.
    Begun,
    /// The rows that were read.
    Rows(Vec<Row>),
    /// So many rows were changed.
    Changed(u32),
    /// It waits for the end of that session's transaction.
    Waits(Arc<str>),
    /// It failed.
    Failed(Trouble),
    /// The transaction has ended; false if nothing of it was kept.
    Ended(bool),
    /// A savepoint was set, gone back to, or forgotten.
    Marked,
}

tagged!(Came { 0 Begun, 1 Rows(a), 2 Changed(a), 3 Waits(a), 4 Failed(a), 5 Ended(a), 6 Marked });

/// Why a step failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Trouble {
    /// That session has changed the row since the snapshot was taken.
    Updated(Arc<str>),
    /// With these reads and writes among others, no order of transactions explains what all have seen.
    Dependencies,
    /// It waited for whom waits for it.
    Deadlock,
    /// There is a row of that name.
    Exists,
    /// That session holds the row, and it was not to wait.
    Locked(Arc<str>),
    /// There is no savepoint of that name.
    NoSavepoint,
    /// The transaction has failed before, and has to be ended.
    Aborted,
    /// There is no transaction to end.
    Nothing,
    /// There is a transaction already.
    Begun,
    /// There are too many names of rows.
    Full,
    /// The database knows no such level.
    Level,
    /// The database was off meanwhile: the session has to connect anew.
    Gone,
    /// Wound-wait: the older transaction of that session needed its lock.
    Wounded(Arc<str>),
    /// Wait-die: it would have had to wait for the older transaction of that session.
    Died(Arc<str>),
    /// The transaction is read-only.
    ReadOnly,
    /// The snapshot is below the watermark, or in the future.
    NoSnapshot,
    /// The database has the other kind of timestamps.
    Timestamps,
}

tagged!(Trouble {
    0 Updated(a),
    1 Dependencies,
    2 Deadlock,
    3 Exists,
    4 Locked(a),
    5 Aborted,
    6 Nothing,
    7 Begun,
    8 Full,
    9 Gone,
    10 Level,
    11 NoSavepoint,
    12 Wounded(a),
    13 Died(a),
    14 ReadOnly,
    15 NoSnapshot,
    16 Timestamps,
});
