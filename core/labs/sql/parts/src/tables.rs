//! The committed contents of the database, against which observers check their parts.
//!
//! The lab's checker keeps its own copy of every committed row, and lends it to the observers.
//!
//! The crate root defines *row ID*, *row event*, and a shard's *share* of a commit.

use crate::migration::Released;
use crate::{Payload, Redirected};
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::value::Row;

/// The form in which observers receive the committed contents of the database.
pub type Tables<'a> = &'a dyn CommittedTables;

/// The committed contents of the database at one moment of the run.
pub trait CommittedTables {
    fn now(&self) -> Time;

    /// Whether no later event can change a verdict.
    fn has_run_ended(&self) -> bool;

    fn catalog(&self) -> &Catalog;

    /// The committed rows of a table. Those of a reference table are listed only once.
    fn rows(&self, table: &str) -> Box<dyn Iterator<Item = StoredRow<'_>> + '_>;

    /// The table as it was at an earlier snapshot, or `None` if it did not exist then. Only
    /// the last few seconds and the pinned snapshots (see [`pins_snapshot`]) can be read.
    fn at(&self, table: &str, snapshot: Timestamp) -> Option<TableSnapshot<'_>>;

    /// The last rows that a table had under the catalog `version`, whatever later schema changes
    /// did. `version` must have been current within the last minute, or during one of the
    /// [`BackupPeriods`](crate::BackupPeriods).
    fn rows_under(&self, table: &str, version: Timestamp) -> Box<dyn Iterator<Item = &Row> + '_>;

    /// Whether a schema change after the catalog `version` replaced the table or changed its rows.
    /// Such a change has no row events, so sums over an observer's events no longer describe the
    /// table.
    fn is_rewritten_since(&self, table: &str, version: Timestamp) -> bool;

    /// The renames of the table's columns after the catalog `version`, oldest first.
    fn column_renames(&self, table: &Table, version: Timestamp) -> Vec<&ColumnRename>;

    /// All shards have applied their shares of the commits below this timestamp.
    fn settled_before(&self) -> Timestamp;

    /// Whether some shard has yet to end `txn`, which has been prepared or acknowledged.
    fn is_in_flight(&self, txn: TxnId) -> bool;

    /// False while some shard has yet to apply its share of a commit.
    fn is_settled(&self) -> bool;
}

/// Whether an observer will later read the tables as of the latest commit before `event`.
pub fn pins_snapshot(event: &dyn Payload) -> bool {
    event.get::<Released>().is_some() || event.get::<Redirected>().is_some()
}

/// A committed row, which ends in its row ID, and the shard that stores it.
#[derive(Clone, Copy, Debug)]
pub struct StoredRow<'a> {
    pub shard: usize,
    pub row: &'a Row,
}

/// The definition and the rows of a table at one snapshot.
#[derive(Clone, Debug)]
pub struct TableSnapshot<'a> {
    pub table: &'a Table,
    pub rows: Vec<&'a Row>,
}

/// Whether an observer must ignore the changes to `table` that `shard` reports. Every shard reports
/// a change to a reference table, and only the report of the first shard counts.
pub(crate) fn is_repeated_report(table: &Table, shard: usize) -> bool {
    shard > 0 && table.is_reference()
}

/// A RENAME COLUMN that has committed.
#[derive(Clone, Debug)]
pub struct ColumnRename {
    /// The table's `created_at`.
    pub table: Timestamp,
    /// The first version of the catalog with the new name.
    pub version: Timestamp,
    pub old: String,
    pub new: String,
}
