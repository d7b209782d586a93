//! Messages, timers and trace events of the transactions lab.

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

/// Scripted sessions use the network only if the database is replicated.
#[derive(Clone, Debug)]
pub enum Message {
    Ask(Box<Asked>),
    Tell(Box<Heard>),
    Raft(Rc<raft::Message<Rows>>),
    Type(Rc<Typed>),
    /// A step completed: session and sequence number.
    Answered(Arc<str>, u32),
    /// Names the leader, if known, to the terminals.
    Elsewhere(Option<NodeId>),
}

tagged!(Message { 0 Ask(a), 1 Tell(a), 2 Raft(a), 3 Type(a), 4 Answered(a, b), 5 Elsewhere(a) });

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Typed {
    pub session: Arc<str>,
    /// One-based sequence number within the session.
    pub number: u32,
    pub step: Step,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Asked {
    pub client: u32,
    pub turn: u32,
    /// Statement index within the attempt.
    pub step: u32,
    pub ask: Ask,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ask {
    /// Reads a row, with FOR UPDATE if the flag is set.
    Read(Arc<str>, bool),
    Write(Arc<str>, Change),
    /// Carries the transaction's intended change to the sum of all rows.
    Commit(i64),
    /// Start row and row count, in key order.
    Scan(Arc<str>, u32),
    Least,
    Insert(Arc<str>, i64),
}

tagged!(Ask { 0 Read(a, b), 1 Write(a, b), 2 Commit(a), 3 Scan(a, b), 4 Least, 5 Insert(a, b) });

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Heard {
    pub client: u32,
    pub turn: u32,
    /// Statement index within the attempt.
    pub step: u32,
    pub said: Said,
    pub why: Met,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Said {
    /// The value read; the minimum if there were several rows.
    Row(Option<i64>),
    Done,
    Ended(End),
    /// The node is not the leader and did nothing. Names the leader, if known.
    Elsewhere(Option<NodeId>),
}

tagged!(Said { 0 Row(a), 1 Done, 2 Ended(a), 3 Elsewhere(a) });

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum End {
    Committed = 0,
    Refused = 1,
    /// The client gave up before requesting the commit.
    Silent = 2,
    /// The client requested the commit but never learned the outcome.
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
    /// The message's label in traces.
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

    /// The message's shape in diagrams.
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

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Do(Deed),
}

tagged!(Request { 0 Do(a) });

/// Workload timers are keyed by client ID. An unreplicated database sets no timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Next(u32),
    Again(u32),
    Timeout(u32),
    Raft(raft::Timer),
    Type,
}

tagged!(Timer { 0 Next(a), 1 Again(a), 2 Timeout(a), 3 Raft(a), 4 Type });

#[derive(Clone, Debug)]
pub enum Note {
    /// The database opened with these rows.
    Opened(Rc<[Written]>),
    /// A session's step completed or blocked.
    Did(Rc<Outcome>),
    Kept(Rc<Left>),
    Tried(Box<Tried>),
    /// A transaction rolled back to a savepoint.
    TookBack(Rc<Back>),
    Raft(raft::Note<Rows>),
    /// A new leader found a commit in its log that may never have been acknowledged.
    Found(Index, Rc<Commit>),
}

tagged!(Note { 0 Opened(a), 1 Did(a), 2 Kept(a), 3 Tried(a), 4 TookBack(a), 5 Raft(a), 6 Found(a, b) });

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Back {
    pub session: Arc<str>,
    /// The versions undone.
    pub versions: Vec<(Arc<str>, VersionId)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Left {
    pub rows: Vec<(Arc<str>, Option<i64>)>,
    /// The intended change to the sum of all rows.
    pub by: i64,
    /// All accesses since the previous workload commit.
    pub story: Story,
}

/// Input to the online checker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Story {
    pub accesses: Vec<Access>,
    /// Finished transactions, each with whether it committed.
    pub ended: Vec<(TransactionId, bool)>,
    /// Reads tracked by SSI since the database opened.
    pub tracked: u64,
}

/// Not hashed: follows from messages that the trace hash already covers.
impl Hash for Story {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Tried {
    pub client: u32,
    /// Time since the transaction's first attempt began.
    pub took: Span,
    pub steps: u32,
    pub again: bool,
    pub end: End,
    pub why: Met,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Written {
    pub row: Arc<str>,
    /// Version IDs restart whenever the database opens.
    pub version: VersionId,
    /// `None` for a deletion.
    pub value: Option<i64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Outcome {
    pub session: Arc<str>,
    /// Engine transaction ID. IDs restart whenever the database opens.
    pub transaction: Option<u32>,
    /// Set if this step began the transaction.
    pub begins: Option<Level>,
    pub step: Step,
    pub came: Came,
    /// The database aborted the transaction.
    pub ends: bool,
    /// Versions examined, whether or not they matched. `None` if the step searched for no rows.
    pub seen: Option<Vec<(Arc<str>, VersionId)>>,
    pub wrote: Vec<Written>,
    pub met: Met,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Met {
    /// Names the two statements and the row. `None` without a conflict.
    pub text: Option<Arc<str>>,
    /// For a deadlock, each session with the row on which it waits for the next.
    pub cycle: Vec<(Arc<str>, Arc<str>)>,
}

/// Not hashed: follows from steps that the trace hash already covers.
impl Hash for Met {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct Row {
    pub name: Arc<str>,
    pub value: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Came {
    Begun,
    Rows(Vec<Row>),
    /// Number of rows affected.
    Changed(u32),
    /// Waiting for the named session's transaction.
    Waits(Arc<str>),
    Failed(Trouble),
    /// The transaction committed (true) or rolled back (false).
    Ended(bool),
    /// A savepoint was set, rolled back to or released.
    Marked,
}

tagged!(Came { 0 Begun, 1 Rows(a), 2 Changed(a), 3 Waits(a), 4 Failed(a), 5 Ended(a), 6 Marked });

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Trouble {
    /// The named session changed the row after the snapshot was taken.
    Updated(Arc<str>),
    Dependencies,
    Deadlock,
    Exists,
    /// NOWAIT failed because the named session holds the lock.
    Locked(Arc<str>),
    NoSavepoint,
    /// The transaction failed earlier and must be ended.
    Aborted,
    Nothing,
    Begun,
    Full,
    Level,
    /// The database restarted or failed over.
    Gone,
    /// Wound-wait: the older transaction of that session needed its lock.
    Wounded(Arc<str>),
    /// Wait-die: it would have had to wait for the older transaction of that session.
    Died(Arc<str>),
    ReadOnly,
    /// The snapshot is below the watermark, or in the future.
    NoSnapshot,
    /// `as of` a time requires hybrid timestamps; `as of commit` requires a timestamp oracle.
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
