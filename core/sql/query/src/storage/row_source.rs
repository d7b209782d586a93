//! The interface through which the executor reads stored rows.
//!
//! The executor knows nothing of versions, snapshots or locks. The database decides which version
//! of each row a statement sees, and presents the result as a [`RowSource`].

use super::{Chunk, ScanRole, StoredRow};
use crate::executor::{PhysicalExpr, RowFlow};
use alloc::boxed::Box;
use alloc::rc::Rc;
use core::fmt::Debug;
use shardlab_sql_value::{Row, SqlResult, Value};

/// Receives the rows of a scan one by one, and says whether it wants more.
pub type RowVisitor<'f> = &'f mut dyn FnMut(&StoredRow) -> SqlResult<RowFlow>;

/// The tables of one node, as one statement sees them. Each method returns `None` for a table that
/// the node does not store.
pub trait RowSource: Debug {
    /// Opens `table` for a scan whose caller keeps only the rows that satisfy `conditions`. The
    /// source may use the conditions to skip time partitions, but need not apply them.
    fn open_table(
        &self,
        table: &str,
        role: ScanRole,
        conditions: &[PhysicalExpr],
    ) -> Option<Box<dyn TableScan + '_>>;

    /// The columnar copy of the table, for vectorized scans. It is available only if it holds
    /// exactly the visible rows.
    fn chunks(&self, table: &str) -> Option<&[Rc<Chunk>]>;

    /// A lower bound on the number of visible rows.
    fn min_row_count(&self, table: &str) -> Option<usize>;
}

/// A table that has been opened for scanning.
pub trait TableScan {
    /// The number of time partitions that a scan visits.
    fn time_partition_count(&self) -> usize;

    /// Visits all rows in row ID order.
    fn scan(&self, visit: RowVisitor<'_>) -> SqlResult<RowFlow>;

    /// Visits the index entries with this `prefix` whose next column is within the inclusive
    /// bounds.
    fn scan_index(
        &self,
        index: usize,
        prefix: &[Value],
        low: Option<&Value>,
        high: Option<&Value>,
        visit: RowVisitor<'_>,
    ) -> SqlResult<RowFlow>;
}

/// The ID of a stored row, which is its hidden last value.
#[must_use]
#[inline]
pub fn row_id(row: &Row) -> i64 {
    if let Some(Value::Integer(row_id)) = row.last() { *row_id } else { 0 }
}
