//! Messages, timers and trace events of the transactions lab.
//!
//! The database has two kinds of client. *Sessions* execute *steps*, the statements scripted in a
//! scenario. *Workload* clients generate transactions and retry them; each try is an *attempt*.
//!
//! `tagged!` implements `Hash` with fixed variant tags, which keeps a run's trace hash stable.

use super::in_doubt::PendingCommit;
use super::log::{CommitRecord, TableApp};
use super::step::{SessionCommand, SessionStep};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::Serialize;
use shardlab_base::MessageClass;
use shardlab_base::hash::tagged;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_isolation::{Access, Assignment, IsolationLevel, TransactionId, VersionId};
use shardlab_raft::{self as raft, Index};

/// `Request` and `Response` serve the workload. `Step`, `StepAck` and `Redirect` serve sessions,
/// which use the network only if the database is replicated.
#[derive(Clone, Debug)]
pub enum Message {
    Request(Box<WorkloadRequest>),
    Response(Box<WorkloadResponse>),
    Raft(Rc<raft::Message<TableApp>>),
    Step(Rc<StepRequest>),
    /// Acknowledges a completed step.
    StepAck {
        session: Arc<str>,
        seq: u32,
    },
    /// Names the leader, if known, to the session clients.
    Redirect(Option<NodeId>),
}

tagged!(Message { 0 Request(payload), 1 Response(payload), 2 Raft(payload), 3 Step(payload), 4 StepAck { session, seq }, 5 Redirect(payload) });

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StepRequest {
    pub session: Arc<str>,
    /// One-based sequence number within the session.
    pub seq: u32,
    pub step: SessionStep,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WorkloadRequest {
    pub client: u32,
    pub attempt: u32,
    /// Statement index within the attempt; unrelated to a session's steps.
    pub step: u32,
    pub op: WorkloadOp,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WorkloadOp {
    Read {
        row: Arc<str>,
        for_update: bool,
    },
    Write(Arc<str>, Assignment),
    /// Carries the intended change to the sum of all rows, against which the actual sum is checked.
    Commit {
        expected_delta: i64,
    },
    /// Reads consecutive rows in key order.
    Scan {
        start_row: Arc<str>,
        count: u32,
    },
    /// Reads the minimum value of all rows.
    Min,
    Insert {
        row: Arc<str>,
        value: i64,
    },
}

tagged!(WorkloadOp {
    0 Read { row, for_update },
    1 Write(row, assignment),
    2 Commit { expected_delta },
    3 Scan { start_row, count },
    4 Min,
    5 Insert { row, value },
});

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WorkloadResponse {
    pub client: u32,
    pub attempt: u32,
    /// Statement index within the attempt.
    pub step: u32,
    pub reply: WorkloadReply,
    pub conflict: ConflictDetail,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkloadReply {
    /// The value read; the minimum if there were several rows.
    Value(Option<i64>),
    Done,
    Ended(TxnAttemptOutcome),
    /// The node is not the leader and did nothing. Names the leader, if known.
    Redirect(Option<NodeId>),
}

tagged!(WorkloadReply { 0 Value(payload), 1 Done, 2 Ended(payload), 3 Redirect(payload) });

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum TxnAttemptOutcome {
    Committed = 0,
    Aborted = 1,
    /// The client gave up before requesting the commit.
    TimedOut = 2,
    /// The client requested the commit but never learned the outcome.
    Unknown = 3,
}

impl From<WorkloadRequest> for Message {
    fn from(request: WorkloadRequest) -> Self {
        Self::Request(Box::new(request))
    }
}

impl From<WorkloadResponse> for Message {
    fn from(response: WorkloadResponse) -> Self {
        Self::Response(Box::new(response))
    }
}

impl Message {
    /// The message's label in traces.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Request(_) => "statement",
            Self::Response(_) => "response",
            Self::Raft(message) => message.kind(),
            Self::Step(_) => "step",
            Self::StepAck { .. } => "step ack",
            Self::Redirect(..) => "redirect",
        }
    }

    /// The class that determines how the message is drawn.
    #[must_use]
    pub fn class(&self) -> MessageClass {
        match self {
            Self::Raft(message) => message.message_class(),
            Self::Request(_) | Self::Step(_) => MessageClass::Request,
            Self::Response(response)
                if response.reply == WorkloadReply::Ended(TxnAttemptOutcome::Aborted) =>
            {
                MessageClass::Reject
            }
            Self::Response(_) | Self::StepAck { .. } | Self::Redirect(..) => MessageClass::Response,
        }
    }
}

/// A command injected by the scenario, as opposed to a network message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Execute(SessionCommand),
}

tagged!(Request { 0 Execute(payload) });

/// Each `u32` is the ID of a workload client. The last two variants occur only with replication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    NextTxn(u32),
    Retry(u32),
    Timeout(u32),
    Raft(raft::Timer),
    ResendSteps,
}

tagged!(Timer { 0 NextTxn(payload), 1 Retry(payload), 2 Timeout(payload), 3 Raft(payload), 4 ResendSteps });

#[derive(Clone, Debug)]
pub enum DatabaseEvent {
    /// The database opened with these rows.
    Opened(Rc<[WrittenVersion]>),
    /// A session's step completed or blocked.
    StepExecuted(Rc<StepOutcome>),
    WorkloadCommitted(Rc<WorkloadCommit>),
    AttemptEnded(Box<TxnAttempt>),
    RolledBackToSavepoint(Rc<SavepointRollback>),
    Raft(raft::RaftEvent<TableApp>),
    /// A new leader found a commit in its log that may never have been acknowledged.
    CommitRecovered(Index, Rc<CommitRecord>),
    /// An unreplicated database issued a commit's write, which is not durable yet.
    CommitStarted(Rc<PendingCommit>),
    /// Wound-wait aborted an idle session's transaction. The session has not been told yet.
    Wounded(Rc<WoundedTxn>),
}

tagged!(DatabaseEvent { 0 Opened(payload), 1 StepExecuted(payload), 2 WorkloadCommitted(payload), 3 AttemptEnded(payload), 4 RolledBackToSavepoint(payload), 5 Raft(payload), 6 CommitRecovered(index, record), 7 CommitStarted(commit), 8 Wounded(victim) });

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WoundedTxn {
    pub session: Arc<str>,
    /// Engine transaction ID.
    pub transaction: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SavepointRollback {
    pub session: Arc<str>,
    /// The row name and ID of each version undone.
    pub versions: Vec<(Arc<str>, VersionId)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WorkloadCommit {
    /// The name and new value of each written row; `None` for a deletion.
    pub rows: Vec<(Arc<str>, Option<i64>)>,
    /// The intended change to the sum of all rows.
    pub expected_delta: i64,
    /// The reads and writes of all transactions since the previous workload commit.
    pub access_log: AccessLog,
}

/// Input to the isolation checker that runs alongside the workload.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessLog {
    pub accesses: Vec<Access>,
    /// Finished transactions, each with whether it committed.
    pub ended: Vec<(TransactionId, bool)>,
    /// Number of reads that serializable snapshot isolation has tracked since the database opened.
    pub tracked_reads: u64,
}

/// Adds nothing to the trace hash, because the log is determined by messages that are hashed.
impl Hash for AccessLog {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TxnAttempt {
    pub client: u32,
    /// Time since the transaction's first attempt began.
    pub latency: Duration,
    pub statements: u32,
    pub is_retry: bool,
    pub outcome: TxnAttemptOutcome,
    pub conflict: ConflictDetail,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WrittenVersion {
    pub row: Arc<str>,
    /// Version IDs restart whenever the database opens.
    pub version: VersionId,
    /// `None` for a deletion.
    pub value: Option<i64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StepOutcome {
    pub session: Arc<str>,
    /// Engine transaction ID. IDs restart whenever the database opens.
    pub transaction: Option<u32>,
    /// Set if this step began the transaction.
    pub begin_level: Option<IsolationLevel>,
    pub step: SessionStep,
    pub result: StepResult,
    /// The database aborted the transaction.
    pub aborts_txn: bool,
    /// Row name and ID of each version examined, whether or not it matched the step's predicate.
    /// `None` if the step does not search for rows.
    pub examined: Option<Vec<(Arc<str>, VersionId)>>,
    pub writes: Vec<WrittenVersion>,
    pub conflict: ConflictDetail,
    pub executed_at: ExecutionTime,
}

/// When the database ran a step. The step's event may be later, since it waits for pending writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExecutionTime(pub Time);

/// Adds nothing to the trace hash, because the time is determined by inputs that are hashed.
impl Hash for ExecutionTime {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ConflictDetail {
    /// Describes the two conflicting statements and their row. `None` without a conflict.
    pub text: Option<Arc<str>>,
    /// For a deadlock, (session, row) pairs: each session waits for the next one's lock on the row.
    pub cycle: Vec<(Arc<str>, Arc<str>)>,
}

/// Adds nothing to the trace hash, because the conflict is determined by steps that are hashed.
impl Hash for ConflictDetail {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct NamedRow {
    pub name: Arc<str>,
    pub value: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum StepResult {
    Begun,
    Rows(Vec<NamedRow>),
    RowsAffected(u32),
    /// Waiting for the named session's transaction.
    Blocked(Arc<str>),
    Failed(StepError),
    /// The transaction committed or rolled back.
    Ended {
        committed: bool,
    },
    /// A savepoint was set, rolled back to or released.
    Savepoint,
}

tagged!(StepResult { 0 Begun, 1 Rows(payload), 2 RowsAffected(payload), 3 Blocked(payload), 4 Failed(payload), 5 Ended { committed }, 6 Savepoint });

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum StepError {
    /// The named session changed the row after the snapshot was taken.
    ConcurrentUpdate(Arc<str>),
    SerializationFailure,
    Deadlock,
    DuplicateKey,
    /// NOWAIT failed because the named session holds the lock.
    Locked(Arc<str>),
    NoSavepoint,
    /// The transaction failed earlier and must be ended.
    AlreadyAborted,
    NoTransaction,
    AlreadyInTransaction,
    /// The step would create a row beyond the database's row limit.
    TooManyRows,
    UnsupportedLevel,
    /// The database restarted or failed over.
    ConnectionLost,
    /// Wound-wait: the named session's older transaction needed a lock that this one held.
    Wounded(Arc<str>),
    /// Wait-die: this transaction would have had to wait for the named session's older one.
    Died(Arc<str>),
    ReadOnly,
    /// The snapshot is below the GC watermark, or in the future.
    NoSnapshot,
    /// `as of <time>` requires a hybrid clock, and `as of commit <n>` requires a timestamp oracle.
    WrongTimestampKind,
}

tagged!(StepError {
    0 ConcurrentUpdate(payload),
    1 SerializationFailure,
    2 Deadlock,
    3 DuplicateKey,
    4 Locked(payload),
    5 AlreadyAborted,
    6 NoTransaction,
    7 AlreadyInTransaction,
    8 TooManyRows,
    9 ConnectionLost,
    10 UnsupportedLevel,
    11 NoSavepoint,
    12 Wounded(payload),
    13 Died(payload),
    14 ReadOnly,
    15 NoSnapshot,
    16 WrongTimestampKind,
});
