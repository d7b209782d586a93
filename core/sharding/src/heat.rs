//! Heat maps, which show the load on each part of a sharded system over time.
//!
//! A total hides a hot shard, and an average hides when it became hot. A heat map shows both, with
//! one row for each range of shards or keys and one column for each interval of time.
//!
//! During a run, a lab records its load in a [`HeatSeries`], which has a *cell* for each key and
//! each *bucket* of time. The lab decides what a key is and what a cell holds. A series can be far
//! larger than a picture, so a [`HeatGrid`] merges neighboring buckets into *columns*, and
//! neighboring keys into *rows*.
//!
//! For example, 100 shards over 30 s make a series of 120 buckets with up to 100 cells each. In a
//! grid of at most 48 columns and 32 rows, each cell then sums 3 buckets of 4 shards.

mod grid;
mod series;

pub use grid::{CellPosition, CellRange, GridSize, HeatGrid, RowLayout, ShardRows};
pub use series::{Bucket, HeatSeries, INITIAL_BUCKET_WIDTH};
pub use shardlab_runtime::metric::Merge;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::ShardId;
    use shardlab_base::{Duration, Time};

    fn bucket_start(bucket: u64) -> Time {
        Time(bucket * INITIAL_BUCKET_WIDTH.0)
    }

    /// Three shards, each with a count of 1 in each of five buckets.
    fn uniform_series() -> HeatSeries<ShardId, u64, 5> {
        let mut series = HeatSeries::default();
        for bucket in 0..5 {
            for shard in 0..3 {
                *series.cell_mut(bucket_start(bucket), ShardId(shard)) += 1;
            }
        }
        series
    }

    #[test]
    fn grid_merges_neighboring_buckets_and_shards() {
        let rows = ShardRows::new(0..3, /* max_rows */ 2);
        let grid =
            HeatGrid::new(&uniform_series(), 0..5, /* max_columns */ 2, &rows, |count| *count);
        assert_eq!(grid.row_names, ["s0–1", "s2"]);
        assert_eq!(grid.rows, [[6, 4], [3, 2]]);
        assert_eq!(grid.column_start(1), bucket_start(3));
        assert_eq!(grid.column_at(bucket_start(4)), Some(1));
    }

    #[test]
    fn coarsening_keeps_the_totals_and_leaves_clones_alone() {
        let original = uniform_series();
        let mut series = original.clone();
        series.coarsen(bucket_start(6));
        assert_eq!(series.bucket_width(), Duration(2 * INITIAL_BUCKET_WIDTH.0));
        assert!(series.buckets(0..series.len()).map(|cells| cells[&ShardId(0)]).eq([2, 2, 1]));
        assert_eq!(original.len(), 5);
    }
}
