//! Messages between the gateway and the shards, and their simulated sizes.

use crate::catalog::Table;
use crate::error::SqlError;
use crate::executor::{PhysicalPlan, RowBlock, StageOutput};
use crate::value::{Row, Value};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub enum ShardRequest {
    /// Creates a table or updates its definition and indexes.
    DefineTable(Rc<Table>),
    DropTable(String),
    /// Executes a plan fragment, given the outputs of earlier stages by stage index.
    Run(Rc<PhysicalPlan>, Vec<(usize, Rc<StageOutput>)>),
    /// Looks up keys in the table's index at this position.
    Probe(String, usize, Vec<Row>),
    /// Atomically deletes row IDs and inserts rows. Fails on a local unique violation.
    Write(String, Vec<i64>, Vec<Row>),
    /// Runs the inner request in a transaction.
    InTransaction(Rc<TxnContext>, Box<Self>),
    /// Phase one of two-phase commit: the transaction ID and the write IDs that must be present.
    Prepare(u64, Vec<u32>),
    /// Phase two: the transaction ID and its commit sequence number.
    Commit(u64, u64, GcWatermark),
}

/// The set of commits visible to a reader.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Snapshot {
    /// Inclusive upper bound on visible commit sequence numbers.
    pub last_commit: u64,
    /// Commits that are invisible because a participant had not yet acknowledged them.
    pub in_progress: Rc<[u64]>,
}

/// Garbage-collection watermarks for transactions and row versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GcWatermark {
    /// All transactions with lower IDs have finished.
    pub transaction: u64,
    /// Undo records up to and including this commit can be dropped.
    pub commit: u64,
}

/// Row IDs by table, for a READ COMMITTED recheck.
pub type RecheckRows = Option<Rc<[(Rc<str>, Vec<i64>)]>>;

/// Transaction state sent with each read or write.
#[derive(Clone, Debug, Default)]
pub struct TxnContext {
    pub transaction: u64,
    pub snapshot: Snapshot,
    /// The transaction's live writes on this shard; any others were rolled back.
    pub write_ids: Vec<u32>,
    /// The ID of this request if it is a write.
    pub next_write_id: u32,
    /// Rows read at their latest committed version, regardless of the snapshot.
    pub recheck_rows: RecheckRows,
    pub watermark: GcWatermark,
}

#[derive(Clone, Debug)]
pub enum ShardResponse {
    Done,
    Rows(Vec<Row>),
    /// Partial aggregates, one row per group.
    Groups(RowBlock),
    Failed(SqlError),
}

const HEADER_BYTES: u64 = 32;

const TXN_CONTEXT_BYTES: u64 = 36;

fn row_bytes(row: &[Value]) -> u64 {
    4 + row.iter().map(Value::size_bytes).sum::<u64>()
}

fn bytes(rows: &[Row]) -> u64 {
    rows.iter().map(|row| row_bytes(row)).sum()
}

impl ShardRequest {
    /// The number of rows in the payload.
    #[must_use]
    pub fn rows(&self) -> u64 {
        match self {
            Self::Run(_, inputs) => inputs.iter().map(|(_, it)| it.rows().len() as u64).sum(),
            Self::Probe(_, _, rows) | Self::Write(_, _, rows) => rows.len() as u64,
            Self::InTransaction(_, request) => request.rows(),
            Self::DefineTable(_) | Self::DropTable(_) | Self::Prepare(..) | Self::Commit(..) => 0,
        }
    }

    /// Simulated wire size, excluding the plan.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        HEADER_BYTES
            + match self {
                Self::Run(_, inputs) => inputs.iter().map(|(_, it)| bytes(it.rows())).sum(),
                Self::Probe(_, _, rows) => bytes(rows),
                Self::Write(_, deleted, rows) => 8 * deleted.len() as u64 + bytes(rows),
                Self::InTransaction(context, request) => {
                    let in_progress = 8 * context.snapshot.in_progress.len() as u64;
                    let recheck_rows = context.recheck_rows.iter().flat_map(|it| it.iter());
                    let recheck_rows: u64 =
                        recheck_rows.map(|(_, rows)| 8 * rows.len() as u64).sum();
                    return request.bytes()
                        + TXN_CONTEXT_BYTES
                        + 4 * context.write_ids.len() as u64
                        + in_progress
                        + recheck_rows;
                }
                Self::Prepare(_, write_ids) => 8 + 4 * write_ids.len() as u64,
                Self::Commit(..) => 32,
                Self::DefineTable(_) | Self::DropTable(_) => 0,
            }
    }
}

impl ShardResponse {
    /// The number of rows in the payload.
    #[must_use]
    pub fn rows(&self) -> u64 {
        match self {
            Self::Rows(rows) => rows.len() as u64,
            Self::Groups(block) => block.rows().len() as u64,
            Self::Done | Self::Failed(_) => 0,
        }
    }

    /// Simulated wire size.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        HEADER_BYTES
            + match self {
                Self::Rows(rows) => bytes(rows),
                Self::Groups(block) => block.rows().map(row_bytes).sum(),
                Self::Done | Self::Failed(_) => 0,
            }
    }
}
