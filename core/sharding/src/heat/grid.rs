//! The rows and columns of a heat map, as a view model for the page. The parent module defines the
//! terms.

use super::{HeatSeries, Merge};
use crate::configuration::ShardId;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::ops::Range;
use serde::Serialize;
use shardlab_base::{Duration, Time};

/// A cell of a grid, counted from the top left.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CellPosition {
    pub column: usize,
    pub row: usize,
}

/// A rectangle of cells.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CellRange {
    pub columns: Range<usize>,
    pub rows: Range<usize>,
}

impl CellRange {
    /// The smallest rectangle that contains both cells.
    #[must_use]
    pub fn between(corner: CellPosition, opposite: CellPosition) -> Self {
        let span = |first: usize, second: usize| first.min(second)..first.max(second) + 1;
        Self { columns: span(corner.column, opposite.column), rows: span(corner.row, opposite.row) }
    }
}

/// The dimensions of a grid, or a limit on them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GridSize {
    pub columns: usize,
    pub rows: usize,
}

impl GridSize {
    /// The cell of the grid that is nearest to `cell`.
    #[must_use]
    pub fn clamp(self, cell: CellPosition) -> CellPosition {
        CellPosition {
            column: cell.column.min(self.columns.saturating_sub(1)),
            row: cell.row.min(self.rows.saturating_sub(1)),
        }
    }
}

/// A division of the keys of a series into rows.
pub trait RowLayout<K> {
    /// One label for each row.
    fn names(&self) -> Vec<String>;

    /// Returns `None` for a key that the grid does not show.
    fn row_of(&self, key: &K) -> Option<usize>;
}

/// Rows of consecutive shards. All rows but the last have the same number of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardRows {
    shards: Range<usize>,
    shards_per_row: usize,
}

impl ShardRows {
    #[must_use]
    pub fn new(shards: Range<usize>, max_rows: usize) -> Self {
        Self { shards_per_row: shards.len().div_ceil(max_rows.max(1)).max(1), shards }
    }

    /// The shards of each row.
    pub fn ranges(&self) -> impl Iterator<Item = Range<usize>> {
        let first_shards = self.shards.clone().step_by(self.shards_per_row);
        first_shards.map(|first| first..(first + self.shards_per_row).min(self.shards.end))
    }
}

impl RowLayout<ShardId> for ShardRows {
    fn names(&self) -> Vec<String> {
        let name = |shards: Range<usize>| match shards.len() {
            1 => format!("s{}", shards.start),
            _ => format!("s{}–{}", shards.start, shards.end - 1),
        };
        self.ranges().map(name).collect()
    }

    fn row_of(&self, shard: &ShardId) -> Option<usize> {
        let is_shown = self.shards.contains(&shard.index());
        is_shown.then(|| (shard.index() - self.shards.start) / self.shards_per_row)
    }
}

/// A part of a series, reduced to a size that can be drawn.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct HeatGrid<C> {
    /// The start of the first column.
    pub from: Time,
    pub column_width: Duration,
    pub row_names: Vec<String>,
    /// The cells by row and column.
    pub rows: Vec<Vec<C>>,
}

impl<C> HeatGrid<C> {
    /// Merges the given `buckets` of a series into at most `max_columns` columns. `measure` picks
    /// the part of a series' cell that the grid keeps.
    pub fn new<K: Ord + Clone, S: Merge, const CAPACITY: usize>(
        series: &HeatSeries<K, S, CAPACITY>,
        buckets: Range<usize>,
        max_columns: usize,
        layout: &impl RowLayout<K>,
        measure: impl Fn(&S) -> C,
    ) -> Self
    where
        C: Merge,
    {
        let buckets_per_column = buckets.len().div_ceil(max_columns.max(1)).max(1);
        let columns = buckets.len().div_ceil(buckets_per_column);
        let bucket_micros = series.bucket_width().0;
        let from = Time(buckets.start as u64 * bucket_micros);
        let row_names = layout.names();
        let mut rows = vec![vec![C::default(); columns]; row_names.len()];
        for (offset, bucket) in series.buckets(buckets).enumerate() {
            for (key, cell) in bucket {
                if let Some(row) = layout.row_of(key) {
                    rows[row][offset / buckets_per_column].merge(&measure(cell));
                }
            }
        }
        let column_width = Duration(bucket_micros * buckets_per_column as u64);
        Self { from, column_width, row_names, rows }
    }

    #[must_use]
    pub fn size(&self) -> GridSize {
        GridSize { columns: self.rows.first().map_or(0, Vec::len), rows: self.rows.len() }
    }

    #[must_use]
    pub fn column_start(&self, column: usize) -> Time {
        Time(self.from.0 + column as u64 * self.column_width.0)
    }

    /// The column that contains `time`, if there is one.
    #[must_use]
    pub fn column_at(&self, time: Time) -> Option<usize> {
        let column = time.0.checked_sub(self.from.0)?.checked_div(self.column_width.0)? as usize;
        (column < self.size().columns).then_some(column)
    }

    /// The same grid with one number for each cell, from which the page picks its shade.
    pub fn to_values(&self, value: impl Fn(&C) -> u64) -> HeatGrid<u64> {
        HeatGrid {
            from: self.from,
            column_width: self.column_width,
            row_names: self.row_names.clone(),
            rows: self.rows.iter().map(|cells| cells.iter().map(&value).collect()).collect(),
        }
    }
}
