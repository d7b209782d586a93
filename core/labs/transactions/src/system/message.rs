//! The messages, timers and trace events of the transactions lab. The crate root defines the terms.
//!
//! Workload clients exchange a `WorkloadRequest` and a `WorkloadResponse` for each statement. The
//! result of a session's step is not sent anywhere. The database traces it as a `StepOutcome`, from
//! which the history and the UI are built.
//!
//! `tagged!` implements `Hash` with fixed variant tags, which keeps a run's trace hash stable.

use super::log::{CommitRecord, RowWrites, TableApp};
use super::step::{SessionCommand, SessionStep};
use super::workload::TxnWorkload;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Serialize, Serializer};
use shardlab_base::MessageClass;
use shardlab_base::hash::tagged;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_isolation::{Access, Assignment, IsolationLevel, TransactionId, VersionId};
use shardlab_raft::{self as raft, Index};

/// A network message. `Request` and `Response` serve the workload. `Step`, `StepAck` and `Redirect`
/// serve sessions, which use the network only if the database is replicated.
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

tagged!(Message {
    0 Request(payload),
    1 Response(payload),
    2 Raft(payload),
    3 Step(payload),
    4 StepAck { session, seq },
    5 Redirect(payload),
});

/// A session's step, on its way to the leader of a replicated database.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StepRequest {
    pub session: Arc<str>,
    /// One-based sequence number within the session.
    pub seq: u32,
    pub step: SessionStep,
}

/// One statement of a workload client. The statement with index 0 begins a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WorkloadRequest {
    pub client: u32,
    pub attempt: u32,
    /// Statement index within the attempt; unrelated to a session's steps.
    pub step: u32,
    pub op: WorkloadOp,
    /// The epoch of the client's latest response. The first statement of an attempt ignores it.
    pub epoch: Epoch,
}

/// Identifies an epoch by the time at which the database opened. The time is `None` in a message
/// whose sender knows of no epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Epoch(pub Option<Time>);

/// Adds nothing to the trace hash, because the time is determined by inputs that are hashed.
impl Hash for Epoch {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// The statements that workload clients can issue.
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

/// The answer to the `WorkloadRequest` with the same client, attempt and step.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WorkloadResponse {
    pub client: u32,
    pub attempt: u32,
    /// Statement index within the attempt.
    pub step: u32,
    pub reply: WorkloadReply,
    pub epoch: Epoch,
    pub conflict: ConflictDetail,
}

/// The result of a workload client's statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkloadReply {
    /// The value read; the minimum if there were several rows.
    Value(Option<i64>),
    /// The write was executed, and the transaction continues.
    Done,
    Ended(TxnAttemptOutcome),
    /// The node is not the leader and did nothing. Names the leader, if known.
    Redirect(Option<NodeId>),
}

tagged!(WorkloadReply { 0 Value(payload), 1 Done, 2 Ended(payload), 3 Redirect(payload) });

/// How an attempt ended, as far as its client knows.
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
    /// Requests per second, in millionths. `None` restores the declared load.
    SetRate(Option<u64>),
    /// The whole workload, after a `change-workload`.
    SetWorkload(TxnWorkload),
    Execute(SessionCommand),
}

tagged!(Request { 0 Execute(payload), 1 SetRate(rate), 2 SetWorkload(workload) });

/// The timers of clients and replicas. Each `u32` is the ID of a workload client. The last two
/// variants occur only with replication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    NextTxn(u32),
    Retry(u32),
    Timeout(u32),
    Raft(raft::Timer),
    ResendSteps,
}

tagged!(Timer {
    0 NextTxn(payload),
    1 Retry(payload),
    2 Timeout(payload),
    3 Raft(payload),
    4 ResendSteps,
});

/// What the nodes report in the trace. The history, the checkers and the metrics are built on
/// these.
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

tagged!(DatabaseEvent {
    0 Opened(payload),
    1 StepExecuted(payload),
    2 WorkloadCommitted(payload),
    3 AttemptEnded(payload),
    4 RolledBackToSavepoint(payload),
    5 Raft(payload),
    6 CommitRecovered(index, record),
    7 CommitStarted(commit),
    8 Wounded(victim),
});

/// A transaction that wound-wait aborted because an older one needed its lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WoundedTxn {
    pub session: Arc<str>,
    /// Engine transaction ID.
    pub transaction: u32,
}

/// The writes that a session undid by rolling back to a savepoint.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SavepointRollback {
    pub session: Arc<str>,
    pub versions: Vec<NamedVersion>,
}

/// Identifies a version by the name of its row and the engine's version ID.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NamedVersion {
    pub row: Arc<str>,
    pub id: VersionId,
}

/// A workload client's transaction that the database has committed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WorkloadCommit {
    pub rows: RowWrites,
    /// The intended change to the sum of all rows.
    pub expected_delta: i64,
    /// The reads and writes of all transactions since the previous workload commit.
    pub access_log: AccessLog,
}

/// Input to the isolation checker that runs alongside the workload.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessLog {
    pub accesses: Vec<Access>,
    /// The transactions that have finished, in that order.
    pub ended: Vec<EndedTxn>,
    /// Number of reads that serializable snapshot isolation has tracked since the database opened.
    pub tracked_reads: u64,
}

/// The end of a transaction in an [`AccessLog`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndedTxn {
    pub id: TransactionId,
    pub is_committed: bool,
}

/// Adds nothing to the trace hash, because the log is determined by messages that are hashed.
impl Hash for AccessLog {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// A finished attempt, as its workload client reports it for the metrics.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TxnAttempt {
    pub client: u32,
    /// Time since the transaction's first attempt began.
    pub latency: Duration,
    /// The number of statements that this attempt sent.
    pub statements: u32,
    pub is_retry: bool,
    pub outcome: TxnAttemptOutcome,
    pub conflict: ConflictDetail,
}

/// A version of a row, as it was written or recovered.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WrittenVersion {
    pub row: Arc<str>,
    /// Version IDs restart whenever the database opens.
    pub version: VersionId,
    /// `None` for a deletion.
    pub value: Option<i64>,
}

/// Takes the place of the ID of a version that no recorded read can refer to.
pub(crate) const UNKNOWN_VERSION: VersionId = 0;

/// Everything that one execution of a step did. A step that blocks has another outcome when it
/// resumes.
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
    /// The versions examined, whether or not they matched the step's predicate.
    /// `None` if the step does not search for rows.
    pub examined: Option<Vec<NamedVersion>>,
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

/// Explains to the user why the database aborted a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ConflictDetail {
    /// Describes the two conflicting statements and their row. `None` without a conflict.
    pub text: Option<Arc<str>>,
    /// For a deadlock, the waits that form it. Each session waits for a lock of the next one.
    pub cycle: Vec<LockWait>,
}

/// Adds nothing to the trace hash, because the conflict is determined by steps that are hashed.
impl Hash for ConflictDetail {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// A session in a deadlock, and the row whose lock it waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockWait {
    pub session: Arc<str>,
    pub row: Arc<str>,
}

/// Serialized as an array of the two fields.
impl Serialize for LockWait {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.session, &self.row).serialize(serializer)
    }
}

/// A row with its value, as a scenario declares it or a read returns it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct NamedRow {
    pub name: Arc<str>,
    pub value: i64,
}

/// What a session sees in response to a step.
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

impl StepResult {
    /// Whether the step committed its transaction.
    #[must_use]
    pub fn is_commit(&self) -> bool {
        *self == Self::Ended { committed: true }
    }
}

tagged!(StepResult {
    0 Begun,
    1 Rows(payload),
    2 RowsAffected(payload),
    3 Blocked(payload),
    4 Failed(payload),
    5 Ended { committed },
    6 Savepoint,
});

/// Why a step failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum StepError {
    /// The named session changed the row after the snapshot was taken.
    ConcurrentUpdate(Arc<str>),
    /// The transaction might have completed a cycle of dependencies.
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
    /// A read-only transaction tried to write.
    ReadOnly,
    /// The snapshot is below the GC watermark, or in the future.
    NoSnapshot,
    /// `as of <time>` requires a hybrid clock, and `as of commit <n>` requires a timestamp oracle.
    WrongTimestampKind,
    /// A step lists several rows, and the named one is not among the first `MAX_NAMED_ROWS`.
    UnlistableRow(Arc<str>),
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
    17 UnlistableRow(payload),
});

/// A commit whose write has been issued, but may not be durable yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PendingCommit {
    pub rows: RowWrites,
    /// A scripted session's commit step; `None` for a workload client.
    pub step: Option<Rc<StepOutcome>>,
}

impl PendingCommit {
    /// `acknowledgment` is the event that will report the commit once `rows` are durable.
    pub(crate) fn new(rows: RowWrites, acknowledgment: &DatabaseEvent) -> Self {
        let step = match acknowledgment {
            DatabaseEvent::StepExecuted(outcome) => Some(outcome.clone()),
            _ => None,
        };
        Self { rows, step }
    }
}
