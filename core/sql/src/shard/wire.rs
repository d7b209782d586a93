//! Requests from gateways to shards, their responses, and their simulated sizes. The crate root
//! defines the terms.

use super::{Hold, KeyValues, Modification, Relocation, SchemaOp};
use crate::metadata::Lease;
use crate::txn::{Outcome, Timestamp, TxnId, TxnRef};
use alloc::borrow::Cow;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_mvcc::LockMode;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::executor::{PhysicalPlan, RowBlock, StageOutput};
use shardlab_sql_query::statistics::RowCounts;
use shardlab_sql_value::{Row, SqlError, SqlState, Value};

/// A request to one shard, which always comes with a `TxnContext`. The variants up to `Verify` are
/// reads, and the others are commands.
#[derive(Clone, Debug)]
pub enum ShardRequest {
    /// Executes a plan fragment, given the outputs of earlier stages.
    Run {
        fragment: Rc<PhysicalPlan>,
        inputs: Vec<StageInput>,
        /// The fragment reads only reference tables, so any shard can run it.
        any_shard: bool,
    },
    /// Looks up the latest committed rows with these keys in the index at position `index`.
    Probe { table: String, index: usize, keys: Vec<Row> },
    /// Waits until the transaction is no longer queued behind exactly these blockers.
    AwaitLock(Vec<TxnRef>),
    /// Reads the change feed: the commits after `after`, up to the snapshot. The answer ends with
    /// the commit that reaches `max_bytes`.
    Changes { table: String, after: Timestamp, max_bytes: u64 },
    /// Like `Probe`, but returns the rows of the snapshot. Jobs validate constraints with it.
    LookUp { table: String, index: usize, keys: Vec<Row> },
    /// Reads one page of a table. With a relocation, only the rows that need a copy are returned.
    Export { page: PageRange, relocation: Option<Rc<Relocation>> },
    /// Computes the shard's term of the checksum with which resharding verifies its copies.
    Verify { relocations: Vec<Rc<Relocation>>, shard: usize },

    /// Acquires locks in order. With `wait`, stops at the first conflict and joins its queue.
    Lock { locks: Vec<LockRequest>, wait: bool },
    /// Records write intents.
    Write {
        writes: Vec<TableWrite>,
        /// Lock and check the new unique keys, which the gateway has not done.
        claim_keys: bool,
        /// Commit in one phase if the write succeeds.
        commit: bool,
    },
    /// Executes an UPDATE or DELETE.
    Modify(Rc<Modification>),
    /// Discards the intents and locks that the context lists as rolled back.
    Release,
    /// Phase one of two-phase commit. Readers of the intents wait from now on.
    Prepare,
    /// Commits at the primary, which is the commit point.
    Commit {
        /// Exact after a prepare phase; a lower bound for a one-phase commit.
        timestamp: Timestamp,
        one_phase: bool,
        /// A one-phase commit fails unless it can take an earlier timestamp than this.
        deadline: Option<Timestamp>,
        /// Earlier transactions whose records no participant needs any more.
        forget: Vec<TxnId>,
    },
    /// Ends the transaction with this outcome unless it already has one, and returns the actual
    /// one.
    Finish(Outcome),
    /// Aborts the transaction if it was sent writes and has not prepared. Returns any outcome.
    AbortUnprepared,
    /// Refuses the versions below these from now on, unless active transactions still use one. The
    /// response is then `Blocked`.
    Fence(Vec<Lease>),
    /// Places or replaces the step's hold. The response is `Blocked` while it has to wait.
    Hold(Rc<Hold>),
    /// Adds one page of rows to the local indexes that are being built.
    BuildIndexes(PageRange),
    /// Adds entries to a global index, except those that have changed since the snapshot.
    Backfill(Vec<TableWrite>),
    /// Stores copied rows out of sight, until their job cuts over.
    Import(Vec<TableWrite>),
    /// Adds to the operations that take effect if the step publishes its catalog.
    StageSchema(Vec<SchemaOp>),
}

/// Selects up to `max_rows` consecutive rows of a table on one shard.
#[derive(Clone, Debug)]
pub struct PageRange {
    pub table: String,
    pub from_row_id: i64,
    pub max_rows: u64,
    /// The page also ends once the rows that it returns have this size.
    pub max_bytes: u64,
}

/// The rows from an earlier stage of a query that a fragment reads on one shard.
#[derive(Clone, Debug)]
pub struct StageInput {
    /// The index of the stage that produced the rows.
    pub stage: usize,
    pub output: Rc<StageOutput>,
}

/// Something that a transaction can lock in a shard's lock table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockTarget {
    Row {
        row_id: i64,
        table: Rc<str>,
    },
    /// A key of the unique index with this `Index::id`.
    Key {
        key: KeyValues,
        index_id: u32,
        table: Rc<str>,
    },
    /// The right to apply this change feed to its index.
    Feed(Rc<str>),
}

/// A request for one lock, as part of `ShardRequest::Lock`.
#[derive(Clone, Debug)]
pub struct LockRequest {
    pub target: LockTarget,
    pub mode: LockMode,
    /// Each lock has its own sequence number, so that it can be released alone.
    pub seq: u32,
    /// The statement will write the row once it has all its locks.
    pub is_for_write: bool,
}

/// The result of a `LockRequest`.
#[derive(Clone, Debug, Default)]
pub struct LockStatus {
    /// Empty if the lock was granted.
    pub blockers: Vec<TxnRef>,
    /// Set if the target is a row that has changed since the transaction's snapshot.
    pub change: Option<ConcurrentChange>,
}

/// The effect on a row of commits that the transaction's snapshot does not see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConcurrentChange {
    Updated,
    Deleted,
    /// An update of the shard key moved the row to this shard.
    Moved(usize),
}

impl ConcurrentChange {
    /// The error that the change causes above READ COMMITTED (first updater wins).
    pub(crate) fn error(self) -> SqlError {
        let operation = if self == Self::Deleted { "delete" } else { "update" };
        let message = format!("could not serialize access due to concurrent {operation}");
        SqlError::new(SqlState::SerializationFailure, message)
    }
}

/// The new state of a row on one shard.
#[derive(Clone, Debug, PartialEq, Hash)]
pub enum RowWrite {
    Put(Row),
    Delete,
    /// A deletion with a forwarding address, which lock waiters follow.
    MoveTo(usize),
}

impl RowWrite {
    #[must_use]
    pub fn row(&self) -> Option<&Row> {
        if let Self::Put(row) = self { Some(row) } else { None }
    }
}

/// The writes of one command to one table.
#[derive(Clone, Debug)]
pub struct TableWrite {
    pub table: Rc<str>,
    /// A later entry overrides an earlier one with the same row ID.
    pub rows: Vec<RowWriteEntry>,
}

/// The write to one row within a [`TableWrite`].
#[derive(Clone, Debug)]
pub struct RowWriteEntry {
    pub row_id: i64,
    pub write: RowWrite,
}

/// A committed write to one row: both an undo record and an entry of the change feed.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct Change {
    /// Position in the order in which the shard applied changes.
    pub seq: u64,
    pub timestamp: Timestamp,
    pub table: Rc<str>,
    pub row_id: i64,
    /// The version that the table had on the shard, which determines the columns of the images.
    pub table_version: u32,
    pub before: Option<Row>,
    pub after: RowWrite,
}

/// A reference-counted `Change`. The changes of one commit are dropped at about the same time, so
/// they share one allocation.
#[derive(Clone)]
pub struct SharedChange {
    commit: Rc<Vec<Change>>,
    position: usize,
}

impl SharedChange {
    pub fn share(changes: Vec<Change>) -> impl ExactSizeIterator<Item = Self> + Clone {
        let commit = Rc::new(changes);
        (0..commit.len()).map(move |position| Self { commit: Rc::clone(&commit), position })
    }
}

impl From<Change> for SharedChange {
    fn from(change: Change) -> Self {
        Self { commit: Rc::new(Vec::from([change])), position: 0 }
    }
}

impl core::ops::Deref for SharedChange {
    type Target = Change;

    fn deref(&self) -> &Change {
        &self.commit[self.position]
    }
}

impl core::fmt::Debug for SharedChange {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        (**self).fmt(formatter)
    }
}

impl PartialEq for SharedChange {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl core::hash::Hash for SharedChange {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        (**self).hash(state);
    }
}

/// A row that `ShardRequest::Probe` has found, with what the prober must know about other writers.
#[derive(Clone, Debug)]
pub struct ProbedRow {
    pub row: Row,
    /// Another transaction has an uncommitted write to the row, or has locked it for one.
    pub has_writer: bool,
    /// The row was written after the transaction's snapshot.
    pub is_changed: bool,
}

/// The response to a command that writes rows or advances a commit.
#[derive(Clone, Debug, Default)]
pub struct Receipt {
    /// Set if the transaction has ended on the shard.
    pub outcome: Option<Outcome>,
    /// The sizes of the written tables on this shard, for the planner's statistics.
    pub row_counts: RowCounts,
    /// The number of rows that a `Modify` has updated or deleted.
    pub modified_rows: usize,
    /// The result of a pushed-down RETURNING clause.
    pub returned: Vec<ReturnedRow>,
    /// Before and after images, if `Modification::returns_images` is set.
    pub images: Vec<Row>,
}

/// The output of a RETURNING clause for one modified row.
#[derive(Clone, Debug)]
pub struct ReturnedRow {
    /// The ID of the modified row, by which the gateway orders the results of all shards.
    pub row_id: i64,
    pub values: Row,
}

/// A shard's answer to a `ShardRequest`.
#[derive(Clone, Debug)]
pub enum ShardResponse {
    Done,
    Rows(Vec<Row>),
    /// The aggregate states that the shard has computed, one row for each group.
    PartialAggregates(RowBlock),
    Probed(Vec<ProbedRow>),
    Changes {
        changes: Vec<SharedChange>,
        /// The table's latest change that the shard retains, even if it was not asked for.
        last_change: Timestamp,
        /// Further changes before the snapshot did not fit.
        has_more: bool,
    },
    /// The answer to `Export`: the rows that need a copy, the number of rows scanned to find them,
    /// and the row ID at which the next page starts, if there is one.
    Page {
        rows: Vec<Row>,
        scanned: u64,
        next_row_id: Option<i64>,
        /// On the first page, the highest row ID in the table.
        last_row_id: Option<i64>,
    },
    Checksum(u64),
    /// The status of each lock that the shard attempted, in the order requested.
    Locks(Vec<LockStatus>),
    Receipt(Rc<Receipt>),
    /// A lock, a fence or a hold has to wait for these transactions.
    Blocked(Vec<TxnRef>),
    /// An optimistic write met a lock or a duplicate key. The gateway retries it step by step.
    Conflict,
    Failed(SqlError),
}

// Sizes charged by the network and disk models. Messages are never actually serialized.
const HEADER_BYTES: u64 = 32;
const ROW_HEADER_BYTES: u64 = 4;
/// A lock, or the identity of a written row.
pub(super) const ITEM_BYTES: u64 = 16;

pub(crate) fn row_bytes(row: &[Value]) -> u64 {
    ROW_HEADER_BYTES + row.iter().map(Value::size_bytes).sum::<u64>()
}

/// The simulated size of a message, and the number of rows in it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct WireSize {
    pub rows: u64,
    pub bytes: u64,
}

impl WireSize {
    /// The size of a message that carries these rows.
    fn of<'r, R: AsRef<[Value]> + ?Sized + 'r>(rows: impl IntoIterator<Item = &'r R>) -> Self {
        rows.into_iter().fold(Self::items(0), |size, row| Self {
            rows: size.rows + 1,
            bytes: size.bytes + row_bytes(row.as_ref()),
        })
    }

    /// The size of a message that carries `count` small items, such as locks, and no rows.
    fn items(count: usize) -> Self {
        Self { rows: 0, bytes: HEADER_BYTES + ITEM_BYTES * count as u64 }
    }
}

impl Change {
    /// The change with the columns of `table`, if those have been edited since it was applied.
    #[must_use]
    pub fn upgraded(&self, table: &Table) -> Cow<'_, Self> {
        let version = &table.version;
        if !(version.rewritten_in..version.row_format()).contains(&self.table_version) {
            return Cow::Borrowed(self);
        }
        let upgrade = |row: &Row| version.upgrade(row, self.table_version).into_owned();
        Cow::Owned(Self {
            table_version: version.number,
            before: self.before.as_ref().map(upgrade),
            after: self
                .after
                .row()
                .map_or_else(|| self.after.clone(), |row| RowWrite::Put(upgrade(row))),
            ..self.clone()
        })
    }

    /// The before and after image, where present.
    pub fn images(&self) -> impl Iterator<Item = &Row> {
        self.before.iter().chain(self.after.row())
    }

    pub(super) fn bytes(&self) -> u64 {
        ITEM_BYTES + self.images().map(|row| row_bytes(row)).sum::<u64>()
    }
}

impl ShardRequest {
    /// Visits the names of the tables and global indexes whose rows the request uses.
    pub fn for_each_table(&self, visit: &mut dyn FnMut(&str)) {
        match self {
            Self::Run { fragment, .. } => fragment.for_each_scan(&mut |table, _| visit(table)),
            Self::Modify(modification) => {
                modification.fragment.for_each_scan(&mut |table, _| visit(table));
            }
            Self::Probe { table, .. }
            | Self::LookUp { table, .. }
            | Self::Changes { table, .. } => visit(table),
            Self::Export { page, .. } | Self::BuildIndexes(page) => visit(&page.table),
            Self::Write { writes, .. } | Self::Backfill(writes) => {
                writes.iter().for_each(|write| visit(&write.table));
            }
            Self::Lock { locks, .. } => {
                for lock in locks {
                    if let LockTarget::Row { table, .. } | LockTarget::Key { table, .. } =
                        &lock.target
                    {
                        visit(table);
                    }
                }
            }
            _ => {}
        }
    }

    #[must_use]
    pub fn is_read(&self) -> bool {
        matches!(
            self,
            Self::Run { .. }
                | Self::Probe { .. }
                | Self::LookUp { .. }
                | Self::AwaitLock(_)
                | Self::Changes { .. }
                | Self::Export { .. }
                | Self::Verify { .. }
        )
    }

    /// Whether the command may record write intents, which makes its shard vote on the commit.
    #[must_use]
    pub fn is_write(&self) -> bool {
        matches!(self, Self::Write { .. } | Self::Modify(_))
    }

    /// Whether the command may commit writes that no prepare has announced to readers.
    #[must_use]
    pub fn commits_in_one_phase(&self) -> bool {
        match self {
            Self::Write { commit, .. } | Self::Commit { one_phase: commit, .. } => *commit,
            Self::Modify(modification) => modification.commit,
            _ => false,
        }
    }

    /// The simulated size, excluding plans.
    #[must_use]
    pub fn size(&self) -> WireSize {
        match self {
            Self::Run { inputs, .. } => {
                WireSize::of(inputs.iter().flat_map(|input| input.output.rows()))
            }
            Self::Probe { keys, .. } | Self::LookUp { keys, .. } => WireSize::of(keys),
            Self::Write { writes, .. } | Self::Import(writes) | Self::Backfill(writes) => {
                let rows =
                    writes.iter().flat_map(|write| &write.rows).map(|written| written.write.row());
                let deletions = rows.clone().filter(Option::is_none).count() as u64;
                let size = WireSize::of(rows.flatten());
                WireSize { bytes: size.bytes + ITEM_BYTES * deletions, ..size }
            }
            Self::StageSchema(ops) => WireSize::of(ops.iter().flat_map(SchemaOp::rows)),
            Self::Lock { locks, .. } => WireSize::items(locks.len()),
            _ => WireSize::items(1),
        }
    }
}

impl ShardResponse {
    #[must_use]
    pub fn size(&self) -> WireSize {
        match self {
            Self::Rows(rows) | Self::Page { rows, .. } => WireSize::of(rows),
            Self::PartialAggregates(block) => WireSize::of(block.rows()),
            Self::Probed(rows) => WireSize::of(rows.iter().map(|probed| &probed.row)),
            Self::Changes { changes, .. } => {
                WireSize::of(changes.iter().flat_map(|change| change.images()))
            }
            Self::Receipt(receipt) => {
                WireSize::of(receipt.returned.iter().map(|row| &row.values).chain(&receipt.images))
            }
            Self::Locks(statuses) => WireSize::items(statuses.len()),
            _ => WireSize::items(0),
        }
    }

    #[must_use]
    pub fn outcome(&self) -> Option<Outcome> {
        if let Self::Receipt(receipt) = self { receipt.outcome } else { None }
    }
}
