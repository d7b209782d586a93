//! Messages between the gateway and the shards, and their simulated sizes.
//!
//! The gateway plans statements and coordinates transactions. A distributed plan runs in *stages*,
//! each of which may read the outputs of earlier ones. A *write ID* identifies one `Write` request
//! within its transaction.

use crate::catalog::Table;
use crate::error::SqlError;
use crate::executor::{PhysicalPlan, RowBlock, StageOutput};
use crate::value::{Row, Value};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

/// Identifies a transaction. The gateway assigns IDs in increasing order, starting above zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TxnId(pub u64);

impl TxnId {
    pub(crate) fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl fmt::Display for TxnId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Commit sequence number: a transaction's position in commit order. Zero precedes all commits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct CommitSeq(pub u64);

impl CommitSeq {
    pub(crate) const MAX: Self = Self(u64::MAX);

    pub(crate) fn next(self) -> Self {
        Self(self.0 + 1)
    }

    pub(crate) fn previous(self) -> Self {
        Self(self.0 - 1)
    }
}

#[derive(Clone, Debug)]
pub enum ShardRequest {
    /// Creates a table or updates its definition and indexes.
    DefineTable(Rc<Table>),
    DropTable(String),
    /// Executes a plan fragment, given the outputs of earlier stages by stage index.
    Run {
        fragment: Rc<PhysicalPlan>,
        inputs: Vec<(usize, Rc<StageOutput>)>,
    },
    /// Looks up `keys` in one of the table's indexes; `index` is its position among them.
    Probe {
        table: String,
        index: usize,
        keys: Vec<Row>,
    },
    /// Atomically deletes row IDs and inserts rows. Fails on a local unique violation.
    Write {
        table: String,
        deleted_row_ids: Vec<i64>,
        inserted: Vec<Row>,
    },
    /// Runs the inner request in a transaction.
    InTransaction(Rc<TxnContext>, Box<Self>),
    /// Phase one of two-phase commit. The shard votes yes if it has all the listed writes.
    Prepare {
        txn_id: TxnId,
        write_ids: Vec<u32>,
    },
    /// Phase two of two-phase commit: applies the prepared writes.
    Commit {
        txn_id: TxnId,
        commit_seq: CommitSeq,
        watermark: GcWatermark,
    },
}

/// The set of commits visible to a reader.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Snapshot {
    /// Inclusive upper bound on visible commit sequence numbers.
    pub last_commit: CommitSeq,
    /// Commits up to `last_commit` that are nevertheless invisible, because a participating shard
    /// had not acknowledged them when the MVCC snapshot was taken.
    pub in_progress: Rc<[CommitSeq]>,
}

/// Garbage-collection watermarks for transactions and row versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GcWatermark {
    /// All transactions with lower IDs have finished.
    pub min_active_txn: TxnId,
    /// Row versions replaced at or before this commit sequence number can be dropped.
    pub commit_horizon: CommitSeq,
}

/// Row IDs by table name. Under READ COMMITTED, a statement rechecks these rows at their latest
/// committed version.
pub type RecheckRows = Option<Rc<[(Rc<str>, Vec<i64>)]>>;

/// Transaction state sent with each read or write.
#[derive(Clone, Debug, Default)]
pub struct TxnContext {
    pub txn_id: TxnId,
    pub snapshot: Snapshot,
    /// The transaction's writes on this shard that are still in effect; others were rolled back.
    pub write_ids: Vec<u32>,
    /// The write ID to give this request if it is a `Write`.
    pub next_write_id: u32,
    /// Rows read at their latest committed version, regardless of the snapshot.
    pub recheck_rows: RecheckRows,
    pub watermark: GcWatermark,
}

#[derive(Clone, Debug)]
pub enum ShardResponse {
    Done,
    Rows(Vec<Row>),
    /// One row per GROUP BY group.
    PartialAggregates(RowBlock),
    Failed(SqlError),
}

// Sizes charged by the network model. Messages are never actually serialized.
const HEADER_BYTES: u64 = 32;

const TXN_CONTEXT_BYTES: u64 = 36;
const ROW_HEADER_BYTES: u64 = 4;
/// A row ID, transaction ID or commit sequence number.
const ID_BYTES: u64 = 8;
const WRITE_ID_BYTES: u64 = 4;
const COMMIT_BYTES: u64 = 32;

fn row_bytes(row: &[Value]) -> u64 {
    ROW_HEADER_BYTES + row.iter().map(Value::size_bytes).sum::<u64>()
}

fn total_row_bytes(rows: &[Row]) -> u64 {
    rows.iter().map(|row| row_bytes(row)).sum()
}

impl ShardRequest {
    /// The number of rows in the payload.
    #[must_use]
    pub fn row_count(&self) -> u64 {
        match self {
            Self::Run { inputs, .. } => inputs.iter().map(|(_, it)| it.rows().len() as u64).sum(),
            Self::Probe { keys: rows, .. } | Self::Write { inserted: rows, .. } => {
                rows.len() as u64
            }
            Self::InTransaction(_, request) => request.row_count(),
            Self::DefineTable(_)
            | Self::DropTable(_)
            | Self::Prepare { .. }
            | Self::Commit { .. } => 0,
        }
    }

    /// Simulated wire size, excluding the plan.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        HEADER_BYTES
            + match self {
                Self::Run { inputs, .. } => {
                    inputs.iter().map(|(_, it)| total_row_bytes(it.rows())).sum()
                }
                Self::Probe { keys: rows, .. } => total_row_bytes(rows),
                Self::Write { deleted_row_ids, inserted: rows, .. } => {
                    ID_BYTES * deleted_row_ids.len() as u64 + total_row_bytes(rows)
                }
                Self::InTransaction(context, request) => {
                    let in_progress = ID_BYTES * context.snapshot.in_progress.len() as u64;
                    let recheck_rows = context.recheck_rows.iter().flat_map(|it| it.iter());
                    let recheck_rows: u64 =
                        recheck_rows.map(|(_, rows)| ID_BYTES * rows.len() as u64).sum();
                    return request.bytes()
                        + TXN_CONTEXT_BYTES
                        + WRITE_ID_BYTES * context.write_ids.len() as u64
                        + in_progress
                        + recheck_rows;
                }
                Self::Prepare { write_ids, .. } => {
                    ID_BYTES + WRITE_ID_BYTES * write_ids.len() as u64
                }
                Self::Commit { .. } => COMMIT_BYTES,
                Self::DefineTable(_) | Self::DropTable(_) => 0,
            }
    }
}

impl ShardResponse {
    /// The number of rows in the payload.
    #[must_use]
    pub fn row_count(&self) -> u64 {
        match self {
            Self::Rows(rows) => rows.len() as u64,
            Self::PartialAggregates(block) => block.rows().len() as u64,
            Self::Done | Self::Failed(_) => 0,
        }
    }

    /// Simulated wire size.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        HEADER_BYTES
            + match self {
                Self::Rows(rows) => total_row_bytes(rows),
                Self::PartialAggregates(block) => block.rows().map(row_bytes).sum(),
                Self::Done | Self::Failed(_) => 0,
            }
    }
}
