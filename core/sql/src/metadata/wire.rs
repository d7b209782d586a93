//! The requests that gateways send to the metadata service, and its replies. `calls` makes them
//! safe to duplicate and delay. The crate root defines the terms.

use super::{
    JobId, JobRequest, Lease, PredicateLock, ReportedLease, SchemaJob, SequenceUpdate, WrittenRow,
};
use crate::shard::ResolvedTimestamps;
use crate::txn::{GcHorizon, LiveTxns, Outcome, Timestamp, TxnContext, TxnId};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_query::sequence::{Position, Sequence, SequenceId};
use shardlab_sql_query::statistics::Estimates;
use shardlab_sql_value::SqlResult;

/// A request from a gateway to the metadata service.
#[derive(Clone, Debug)]
pub enum MetadataRequest {
    /// Asks only for the timestamp that every reply carries.
    Timestamp,
    /// Starts a transaction, whose ID and first snapshot are the reply's timestamp. The mode is
    /// `None` below SERIALIZABLE.
    Begin(Option<SerializableMode>),
    /// Reports a serializable transaction's reads and writes to the SSI certifier.
    Certify {
        txn: TxnId,
        reads: Vec<PredicateLock>,
        writes: Vec<WrittenRow>,
    },
    /// Asks for the safe snapshot of a DEFERRABLE transaction.
    SafeSnapshot(TxnId),
    /// Certifies a serializable transaction for a one-phase commit, and returns a lower bound.
    CertifyOnePhase(TxnId),
    /// Certifies a serializable transaction and assigns its commit timestamp, or reports that its
    /// one-phase commit has completed.
    CommitSerializable(TxnId),
    /// Forgets an uncommitted transaction.
    Abort(TxnId),
    /// Replaces a transaction's edges in the waits-for graph. Fails if they close a cycle.
    WaitFor {
        txn: TxnId,
        blockers: Vec<TxnId>,
    },
    UpdateSequence(Rc<Sequence>, SequenceUpdate),
    /// Reserves a block of row IDs that reaches at least `count` values beyond `min_start`.
    Allocate {
        /// Identifies the table by its `Table::created_at`.
        table: Timestamp,
        min_start: i64,
        count: i64,
    },
    /// Stores a transaction under the name that PREPARE TRANSACTION gave it.
    RegisterPrepared {
        name: String,
        txn: Rc<PreparedTxn>,
    },
    /// Records the decision of COMMIT PREPARED or ROLLBACK PREPARED.
    DecidePrepared {
        name: String,
        commit: bool,
    },
    /// Removes a prepared transaction whose decision has been carried out.
    ForgetPrepared(TxnId),
    Job(JobRequest),
    /// Advances a change feed's cursor to at least `acknowledged`, and returns the cursor.
    AdvanceFeed {
        name: String,
        acknowledged: Timestamp,
    },
    /// Renews the gateway's lease. The response is `Gossip`.
    Heartbeat(Rc<GatewayReport>),
    /// Returns the live transactions, once every gateway has reported after receiving a reply with
    /// at least this timestamp.
    Survey(Timestamp),
    /// Asks which transactions and versions the shards still have to keep.
    Retention,
    /// Shares the resolved timestamps that a storage node knows. The response is `Settled`.
    Settle(Rc<ResolvedTimestamps>),
}

/// What a SERIALIZABLE transaction has declared about itself, which spares it some aborts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SerializableMode {
    ReadWrite,
    ReadOnly,
    /// The transaction is read-only, and waits for a snapshot on which it cannot be aborted.
    Deferrable,
}

/// The shards on which a transaction has state.
#[derive(Clone, Debug, Default)]
pub struct Participants {
    pub all: BTreeSet<usize>,
    /// The participants that may hold write intents, rather than only locks.
    pub written: BTreeSet<usize>,
}

/// The state that any gateway needs to finish a transaction after PREPARE TRANSACTION.
#[derive(Clone, Debug)]
pub struct PreparedTxn {
    pub(crate) context: TxnContext,
    pub(crate) participants: Participants,
    pub(crate) leases: Vec<Lease>,
    pub(crate) is_serializable: bool,
}

/// A prepared transaction whose outcome a client has chosen, but which is not finished yet.
#[derive(Clone, Debug)]
pub struct DecidedTxn {
    pub(crate) txn: Rc<PreparedTxn>,
    pub(crate) commit: bool,
}

impl DecidedTxn {
    #[must_use]
    pub fn id(&self) -> TxnId {
        self.txn.context.txn.id
    }
}

/// Orders the reports of one gateway, even across its restarts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ReportSeq {
    /// Grows with each restart of the gateway.
    pub(crate) incarnation: u64,
    /// The number of reports made since that restart.
    pub(crate) count: u64,
}

/// The content of a heartbeat, chiefly the transactions that a gateway is running.
#[derive(Clone, Debug, Default)]
pub struct GatewayReport {
    pub gateway: usize,
    pub(crate) seq: ReportSeq,
    /// The timestamp of the latest reply that the gateway has received.
    pub(crate) informed_at: Timestamp,
    /// A timestamp that had been issued when the report was written.
    pub(crate) written_after: Timestamp,
    pub(crate) live: LiveTxns,
    pub(crate) leases: Vec<ReportedLease>,
    /// The gateway runs local transactions, and needs a timestamp to derive their IDs from.
    pub(crate) wants_grant: bool,
    /// Serializable commits since the last report, which may overtake their `CommitSerializable`.
    pub(crate) serializable_commits: Vec<TxnId>,
    /// The oldest snapshot that stale reads may use.
    pub(crate) stale_snapshot: Option<Timestamp>,
    /// The gateway's planner statistics, which the service passes on to the other gateways.
    pub(crate) estimates: Option<Rc<Estimates>>,
}

/// The result of a successful `MetadataRequest`.
#[derive(Clone, Debug)]
pub enum MetadataResponse {
    Done,
    /// The request cannot complete until another transaction ends.
    RetryLater,
    /// No request of the call was executed, because the target of one may be newer than the call.
    Outdated,
    Timestamp(Timestamp),
    Outcome(Outcome),
    /// The row IDs that `Allocate` has reserved.
    Block(Range<i64>),
    /// The position of the sequence before `UpdateSequence`.
    SequencePosition(Position),
    Decided(DecidedTxn),
    Job(Rc<SchemaJob>),
    Jobs(Vec<Rc<SchemaJob>>),
    /// A job must go on waiting for leases, and these transactions are among the reasons.
    Awaited(BTreeSet<TxnId>),
    /// The result of `Survey`.
    Live(LiveTxns),
    /// The response to a heartbeat.
    Gossip {
        estimates: Rc<Estimates>,
        /// The prepared transactions that have been decided but not finished.
        decided: Vec<DecidedTxn>,
        /// The unfinished jobs that no gateway is running.
        orphaned_jobs: Vec<JobId>,
        /// The jobs that should stop waiting for shards, and roll back.
        cancelled_jobs: Vec<JobId>,
        /// Some job is moving rows between shards.
        is_resharding: bool,
        /// The gateway is the first live one, which does the cluster's background work.
        is_worker: bool,
        /// The gateway may derive the IDs of local transactions from the reply's timestamp.
        is_grant: bool,
    },
    Retention {
        live: LiveTxns,
        horizon: GcHorizon,
    },
    Settled {
        /// All participants have applied the two-phase commits below this timestamp.
        below: Timestamp,
        /// Storage nodes report these again, so that a failover loses no progress.
        resolved: Rc<ResolvedTimestamps>,
    },
}

/// A response, together with the news that every reply brings to its gateway.
#[derive(Clone, Debug)]
pub struct MetadataReply {
    /// Later than every timestamp issued before the request was sent.
    pub now: Timestamp,
    /// The latest catalog of which any gateway could know at `now`.
    pub catalog: Rc<Catalog>,
    /// When `setval` last moved each sequence, which invalidates earlier reservations.
    pub setval_times: Rc<BTreeMap<SequenceId, Timestamp>>,
    pub response: SqlResult<MetadataResponse>,
}

impl MetadataRequest {
    /// Whether the reply depends on jobs or a catalog that may not have been replicated yet.
    #[must_use]
    pub fn needs_latest_schema(&self) -> bool {
        matches!(self, Self::Job(_) | Self::UpdateSequence(..))
    }

    /// The number of items to process, for the CPU and network models.
    #[must_use]
    pub fn item_count(&self) -> usize {
        1 + match self {
            Self::Certify { reads, writes, .. } => reads.len() + writes.len(),
            Self::WaitFor { blockers, .. } => blockers.len(),
            Self::Heartbeat(report) => report.live.reported.len(),
            _ => 0,
        }
    }
}
