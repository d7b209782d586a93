//! The heat map of a key-value store: its load per shard or key over time.
//!
//! Load is recorded per shard under hash sharding. Under range sharding it is recorded per key,
//! because the shards, called regions there, split and merge. `load` does the recording, `keys`
//! lays out the rows of a range-sharded store, and `area` handles selections.
//! `shardlab_sharding::heat` defines cells, buckets, rows and columns.

mod area;
mod keys;
mod load;

pub use area::{AreaOperations, HeatArea, RowRange, operations};
pub use keys::RegionBoundary;
pub use load::{HeatCell, KeyLoadSeries, LoadSeries};
pub use shardlab_sharding::heat::{CellPosition, CellRange, GridSize, HeatGrid};

use crate::Process;
use crate::check::metrics::ShardMetrics;
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::LabView;
use shardlab_sharding::heat::{RowLayout, ShardRows};

/// The time at which a migrated shard of a row began to be served by its new owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct MigrationMark {
    pub row: usize,
    pub at: Time,
}

/// A grid of load, with the changes of the configuration that are drawn over it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HeatMap {
    pub grid: HeatGrid<HeatCell>,
    /// The shards or keys of each row.
    pub row_ranges: Vec<RowRange>,
    pub migrations: Vec<MigrationMark>,
    /// Boundaries between regions; empty under hash sharding.
    pub boundaries: Vec<RegionBoundary>,
    /// CPU time not attributable to a key, such as heartbeats.
    pub cpu_overhead: Duration,
}

/// The part of a run that a map shows, and the size that it must fit.
struct Viewport<'a> {
    buckets: Range<usize>,
    /// `None` shows all shards or keys.
    range: Option<&'a RowRange>,
    max_size: GridSize,
}

impl HeatMap {
    /// Builds the map of `area`, or of the whole run so far, merging cells to fit `max_size`.
    /// Returns `None` before the store has a configuration.
    #[must_use]
    pub fn build(
        view: LabView<'_, Process>,
        max_size: GridSize,
        area: Option<&HeatArea>,
    ) -> Option<Self> {
        let (metrics, now) = (view.lab_metrics()?, view.cluster.now());
        let latest = metrics.latest_config()?;
        let (mut shard_load, mut key_load) = (metrics.heat.clone(), metrics.key_heat.clone());
        // Both series need the same width, even if one has been idle.
        shard_load.coarsen(now);
        key_load.coarsen(now);
        // Operations still in flight contribute the time that they have waited so far.
        // `pending_as_failed` lists them as if they ended now, with that time as their latency.
        for pending in view.metrics.client.pending_as_failed(now) {
            if metrics.is_range_sharded() {
                key_load.record_wait(now, &pending.key.text().into(), pending.latency);
            } else {
                shard_load.record_wait(now, &latest.shard(&pending.key), pending.latency);
            }
        }
        // Extend the map to the last split or merge, which may come after the last operation.
        if metrics.is_range_sharded()
            && let Some(published) = metrics.configurations.last()
        {
            key_load.series.extend_to(published.at);
        }

        let bucket_count = shard_load.series.len().max(key_load.series.len());
        let buckets = match area {
            Some(area) => {
                // Buckets may have merged since the area was selected, so round outwards.
                let end = area.until.0.div_ceil(shard_load.series.bucket_width().0) as usize;
                shard_load.series.bucket_at(area.from)..end.min(bucket_count)
            }
            None => 0..bucket_count,
        };
        let viewport = Viewport { buckets, range: area.map(|area| &area.range), max_size };
        Some(if metrics.is_range_sharded() {
            Self::by_keys(metrics, &key_load, viewport)
        } else {
            Self::by_shards(metrics, &shard_load, viewport)
        })
    }

    fn by_shards(metrics: &ShardMetrics, load: &LoadSeries, viewport: Viewport<'_>) -> Self {
        let Viewport { buckets, range, max_size } = viewport;
        let shards = match range {
            Some(RowRange::Shards(shards)) => shards.clone(),
            _ => 0..metrics.latest_config().map_or(0, |latest| latest.shards().count()),
        };
        let rows = ShardRows::new(shards, max_size.rows);
        let migrations = metrics.completed_migrations().filter_map(|migration| {
            Some(MigrationMark {
                row: rows.row_of(&migration.shard)?,
                at: migration.target_started_at?,
            })
        });
        Self {
            grid: HeatGrid::new(&load.series, buckets, max_size.columns, &rows, |cell| *cell),
            row_ranges: rows.ranges().map(RowRange::Shards).collect(),
            migrations: migrations.collect(),
            boundaries: Vec::new(),
            cpu_overhead: metrics.unattributed_cpu_time,
        }
    }
}
