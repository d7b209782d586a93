//! The transaction state that gateways, shards and the metadata service exchange. The most
//! important type is [`TxnContext`], which accompanies every request to a shard. The crate root
//! defines the terms.

use crate::metadata::JobId;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::Settings;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::executor::ResourceMeter;
use shardlab_sql_value::memory::MemoryBudget;
use shardlab_sql_value::{SqlError, SqlState};
use smallvec::SmallVec;

pub use shardlab_sql_value::logical_time::Timestamp;

pub use shardlab_mvcc::SeqSet;

/// A transaction is identified by its start timestamp, as in Percolator. Stale reads use zero.
pub type TxnId = Timestamp;

/// Identifies a transaction and says where to learn its outcome.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TxnRef {
    pub id: TxnId,
    /// The client's name, for display.
    pub client: Rc<str>,
    /// The shard that holds the transaction record: the first that it locked or wrote. `None` for
    /// a schema change, which the metadata service decides.
    pub primary: Option<usize>,
}

/// How a transaction has ended. A commit carries its commit timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Outcome {
    Committed(Timestamp),
    Aborted,
}

/// The rows of one table that a READ COMMITTED statement rechecks at their latest committed
/// version.
#[derive(Clone, Debug)]
pub struct RecheckRows {
    pub table: Rc<str>,
    pub row_ids: Vec<i64>,
}

/// The versions of a table on which a request depends.
#[derive(Clone, Debug)]
pub struct TableUse {
    /// The definition with which the statement was planned.
    pub table: Rc<Table>,
    /// The version with which the transaction first used the table, and which it still leases.
    pub leased_version: u32,
}

/// The reason why a schema change keeps a request from running. The gateway can usually hide this
/// from its client by running the statement again (see `gateway::transactions::replan`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The statement was planned with a definition that is no longer valid.
    OutdatedPlan,
    /// The rows were rewritten or came to the shard after the snapshot.
    SnapshotTooOld,
    /// A job has a hold on the table or on the keys.
    Held,
}

impl Rejection {
    fn reason(self) -> &'static str {
        match self {
            Self::OutdatedPlan => "the schema changed",
            Self::SnapshotTooOld => "the table was altered or resharded after its snapshot",
            Self::Held => "a schema change is holding back the table",
        }
    }

    /// The error that carries the rejection, and that the client gets if it cannot be hidden.
    pub(crate) fn error(self) -> SqlError {
        restart_error(self.reason())
    }

    /// The inverse of `error`.
    #[must_use]
    pub fn of(error: &SqlError) -> Option<Self> {
        [Self::OutdatedPlan, Self::SnapshotTooOld, Self::Held].into_iter().find(|rejection| {
            error.state == SqlState::SerializationFailure
                && error.message.ends_with(rejection.reason())
        })
    }
}

/// The transaction state that accompanies each shard request.
#[derive(Clone, Debug, Default)]
pub struct TxnContext {
    pub txn: TxnRef,
    /// Reads see the commits at or below this timestamp.
    pub snapshot: Timestamp,
    /// Commits after this timestamp conflict with the transaction's locks. Earlier than `snapshot`
    /// only during a foreign key action.
    pub conflict_snapshot: Timestamp,
    /// Later statements of the transaction will need the same snapshot.
    pub keeps_snapshot: bool,
    /// The version of the catalog that the statement was planned with.
    pub schema_version: Timestamp,
    /// Numbers the transaction's commands, so that a shard applies each once.
    pub seq: u32,
    /// The writes and locks that were rolled back, like CockroachDB's ignored sequence numbers.
    pub rolled_back: SeqSet,
    /// Empty except during a recheck.
    pub recheck_rows: Vec<RecheckRows>,
    /// Queries ignore the transaction's writes after this sequence number, which come from other
    /// parts of the same statement.
    pub read_seq: Option<u32>,
    /// The tables that the requests of this round read, lock or write.
    pub tables: SmallVec<TableUse, 2>,
    /// The number of shard requests in the round. Their results share the statement's memory.
    pub fan_out: usize,
    /// The memory that the statement's plan takes, which a shard cannot use to execute it.
    pub plan_bytes: u64,
    pub settings: Settings,
    /// The job of which the transaction is a step, if any.
    pub job: Option<JobId>,
}

impl TxnContext {
    /// Whether this is a local transaction or a stale read. The oracle's replies carry the catalog,
    /// so only these can read data that is newer than a published change of which their plan knows
    /// nothing.
    pub(crate) fn has_skipped_oracle(&self) -> bool {
        self.txn.id.is_local() || self.txn.id == TxnId::ZERO
    }

    /// Whether the request belongs to a step of a schema job, which drivers give a low priority.
    #[must_use]
    pub fn is_background(&self) -> bool {
        // Of the transactions that have an ID and send commands, only steps have no primary.
        self.job.is_some() || (self.txn.primary.is_none() && self.seq > 0)
    }

    /// A meter for a shard's part of the statement, with the plan already charged.
    pub(crate) fn meter(&self) -> ResourceMeter {
        let limit = self.settings.memory_limit;
        self.settings.meter_within(&MemoryBudget::with_used(limit, self.plan_bytes))
    }
}

/// The transactions that may still be running. Any other is finished or abandoned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct LiveTxns {
    /// Transactions from this ID on may not have been reported yet, and count as live.
    pub unreported_from: TxnId,
    /// The running transactions that gateways have listed, and the prepared ones.
    pub reported: BTreeSet<TxnId>,
}

impl LiveTxns {
    #[must_use]
    pub fn contains(&self, txn: TxnId) -> bool {
        txn >= self.unreported_from || self.reported.contains(&txn)
    }

    /// A lower bound on the IDs of all live transactions.
    pub(crate) fn oldest(&self) -> TxnId {
        self.reported.first().map_or(self.unreported_from, |first| self.unreported_from.min(*first))
    }
}

/// The bounds of version garbage collection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct GcHorizon {
    /// No running transaction has an earlier ID or snapshot.
    pub oldest_snapshot: Timestamp,
    /// By table, the cursor of the slowest change feed or job that reads its changes.
    pub feed_cursors: BTreeMap<String, Timestamp>,
    /// The unfinished jobs. The rows that any other job has imported are garbage.
    pub jobs: BTreeSet<JobId>,
}

impl GcHorizon {
    /// The timestamp up to which the changes to `table` may be removed.
    pub(crate) fn for_table(&self, table: &str) -> Timestamp {
        self.feed_cursors
            .get(table)
            .map_or(self.oldest_snapshot, |cursor| self.oldest_snapshot.min(*cursor))
    }
}

/// The error for a transaction that a fault or a schema change has ended. Its SQLSTATE is that of a
/// serialization failure, which tells clients to retry.
pub(crate) fn restart_error(reason: &str) -> SqlError {
    SqlError::new(SqlState::SerializationFailure, format!("transaction was aborted: {reason}"))
        .hint("the transaction might succeed if retried")
}
