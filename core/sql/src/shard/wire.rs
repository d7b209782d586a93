//! Messages between the gateway and the shards, and their simulated sizes.

use crate::catalog::Table;
use crate::problem::Problem;
use crate::step::{Block, Given, Step};
use crate::value::{Row, Value};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub enum Request {
    /// Creates a table or updates its definition and indexes.
    Define(Rc<Table>),
    Forget(String),
    /// Executes a plan fragment, given the outputs of earlier stages by stage index.
    Run(Rc<Step>, Vec<(usize, Rc<Given>)>),
    /// Looks up keys in the table's index at this position.
    Find(String, usize, Vec<Row>),
    /// Atomically deletes row IDs and inserts rows. Fails on a local unique violation.
    Change(String, Vec<i64>, Vec<Row>),
    /// Runs the inner request in a transaction.
    Within(Rc<Scene>, Box<Self>),
    /// Phase one of two-phase commit: the transaction ID and the write IDs that must be present.
    Prepare(u64, Vec<u32>),
    /// Phase two: the transaction ID and its commit sequence number.
    Commit(u64, u64, Tide),
}

/// The set of commits visible to a reader.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Snapshot {
    /// Inclusive upper bound on visible commit sequence numbers.
    pub upto: u64,
    /// Commits that are invisible because a participant had not yet acknowledged them.
    pub without: Rc<[u64]>,
}

/// Garbage-collection watermarks for transactions and row versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tide {
    /// All transactions with lower IDs have finished.
    pub transaction: u64,
    /// Undo records up to and including this commit can be dropped.
    pub commit: u64,
}

/// Row IDs by table, for a READ COMMITTED recheck.
pub type Newest = Option<Rc<[(Rc<str>, Vec<i64>)]>>;

/// Transaction state sent with each read or write.
#[derive(Clone, Debug, Default)]
pub struct Scene {
    pub transaction: u64,
    pub snapshot: Snapshot,
    /// The transaction's live writes on this shard; any others were rolled back.
    pub changes: Vec<u32>,
    /// The ID of this request if it is a write.
    pub next: u32,
    /// Rows read at their latest committed version, regardless of the snapshot.
    pub newest: Newest,
    pub tide: Tide,
}

#[derive(Clone, Debug)]
pub enum Answer {
    Done,
    Rows(Vec<Row>),
    /// Partial aggregates, one row per group.
    Groups(Block),
    Failed(Problem),
}

const HEAD: u64 = 32;

const SCENE: u64 = 36;

fn row_bytes(row: &[Value]) -> u64 {
    4 + row.iter().map(Value::bytes).sum::<u64>()
}

fn bytes(rows: &[Row]) -> u64 {
    rows.iter().map(|row| row_bytes(row)).sum()
}

impl Request {
    /// The number of rows in the payload.
    #[must_use]
    pub fn rows(&self) -> u64 {
        match self {
            Self::Run(_, given) => given.iter().map(|(_, it)| it.rows().len() as u64).sum(),
            Self::Find(_, _, rows) | Self::Change(_, _, rows) => rows.len() as u64,
            Self::Within(_, request) => request.rows(),
            Self::Define(_) | Self::Forget(_) | Self::Prepare(..) | Self::Commit(..) => 0,
        }
    }

    /// Simulated wire size, excluding the plan.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        HEAD + match self {
            Self::Run(_, given) => given.iter().map(|(_, it)| bytes(it.rows())).sum(),
            Self::Find(_, _, rows) => bytes(rows),
            Self::Change(_, gone, rows) => 8 * gone.len() as u64 + bytes(rows),
            Self::Within(scene, request) => {
                let without = 8 * scene.snapshot.without.len() as u64;
                let newest = scene.newest.iter().flat_map(|it| it.iter());
                let newest: u64 = newest.map(|(_, rows)| 8 * rows.len() as u64).sum();
                return request.bytes() + SCENE + 4 * scene.changes.len() as u64 + without + newest;
            }
            Self::Prepare(_, changes) => 8 + 4 * changes.len() as u64,
            Self::Commit(..) => 32,
            Self::Define(_) | Self::Forget(_) => 0,
        }
    }
}

impl Answer {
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
        HEAD + match self {
            Self::Rows(rows) => bytes(rows),
            Self::Groups(block) => block.rows().map(row_bytes).sum(),
            Self::Done | Self::Failed(_) => 0,
        }
    }
}
