//! How a scan finds its rows: by reading the whole table, or through an index.

use crate::executor::PhysicalExpr;
use alloc::vec::Vec;

/// The way in which a scan reaches the rows of its table.
#[derive(Clone, Debug, PartialEq)]
pub enum AccessPath {
    FullScan,
    /// Scans ranges of an index. `index` is its position among the table's indexes.
    Index {
        index: usize,
        ranges: Vec<IndexRange>,
        /// Set if the scan is in a correlated subquery, and the executor may answer it from column
        /// vectors instead (see `executor::prefetch`). It then holds the positions of the index's
        /// columns in the table, which the executor has no catalog to look up.
        prefetch_key: Option<Vec<usize>>,
    },
    /// Probes an index with the keys produced by a stage: a part of the distributed plan that ran
    /// earlier and whose rows were materialized.
    BatchedIndexLookup {
        index: usize,
        stage: usize,
        /// Positions of the leading index columns in the stage's rows.
        key_positions: Vec<usize>,
    },
}

/// An equality prefix of an index, with optional bounds on the next column.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct IndexRange {
    /// Values of the leading columns.
    pub prefix: Vec<PhysicalExpr>,
    /// Inclusive lower bound: one expression, or none if unbounded.
    pub low: Vec<PhysicalExpr>,
    /// Inclusive upper bound: one expression, or none if unbounded.
    pub high: Vec<PhysicalExpr>,
}

/// Whether a statement locks a scan's rows.
///
/// After waiting for a lock, a statement checks its conditions again on the newest version of the
/// row. Only locked scans see that version, so the other side of a self-join stays at the snapshot,
/// as in PostgreSQL's EvalPlanQual.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScanRole {
    Unlocked,
    Locked,
}
