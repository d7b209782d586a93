//! Heat maps of load per shard or key over time.
//!
//! Load is recorded per shard under hash sharding. Under range sharding it is recorded per key,
//! because the shards, called regions there, split and merge. Each column of a map combines one or
//! more time buckets.

mod area;
mod keys;

pub use area::{HeatArea, RowRange, operations};
pub use keys::RegionBoundary;

use super::Process;
use super::configuration::ShardId;
use super::metrics::ShardMetrics;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::LabView;

pub const BUCKET: Duration = Duration::millis(250);

/// Activity of one shard or key in one time bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct HeatCell {
    pub reads: u32,
    pub writes: u32,
    pub bytes: u64,
    /// Operations that were answered.
    pub completed: u32,
    /// Operations abandoned or never started.
    pub failed: u32,
    /// Total latency of answered operations.
    pub total_latency: Duration,
    /// Total time that operations spent outstanding within the bucket. Divided by the bucket
    /// length, this is the mean number of outstanding operations.
    pub outstanding_time: Duration,
    /// CPU time for requests, replication and migration.
    pub service_time: Duration,
}

impl HeatCell {
    #[must_use]
    pub fn combine(self, other: Self) -> Self {
        Self {
            reads: self.reads + other.reads,
            writes: self.writes + other.writes,
            bytes: self.bytes + other.bytes,
            completed: self.completed + other.completed,
            failed: self.failed + other.failed,
            total_latency: self.total_latency + other.total_latency,
            outstanding_time: self.outstanding_time + other.outstanding_time,
            service_time: self.service_time + other.service_time,
        }
    }
}

/// Cells by time bucket. Clones share finished buckets.
#[derive(Clone, Debug)]
pub struct HeatSeries<K = ShardId>(Vec<Rc<BTreeMap<K, HeatCell>>>);

impl<K> Default for HeatSeries<K> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<K: Ord + Clone> HeatSeries<K> {
    pub fn record_access(&mut self, at: Time, key: K, is_write: bool, bytes: u64) {
        let cell = self.cell_mut(at, key);
        *if is_write { &mut cell.writes } else { &mut cell.reads } += 1;
        cell.bytes += bytes;
    }

    pub fn record_cpu(&mut self, at: Time, key: K, elapsed: Duration) {
        self.cell_mut(at, key).service_time.0 += elapsed.0;
    }

    fn record_latency(&mut self, at: Time, key: K, elapsed: Duration) {
        let cell = self.cell_mut(at, key);
        cell.completed += 1;
        cell.total_latency = cell.total_latency + elapsed;
    }

    pub fn record_completion(&mut self, at: Time, key: K, elapsed: Duration, is_answered: bool) {
        self.record_wait(at, &key, elapsed);
        if is_answered {
            self.record_latency(at, key, elapsed);
        } else {
            self.cell_mut(at, key).failed += 1;
        }
    }

    /// Spreads a wait that ended at `at` over the buckets that it spans.
    fn record_wait(&mut self, at: Time, key: &K, elapsed: Duration) {
        let mut from = at.0.saturating_sub(elapsed.0);
        while from < at.0 {
            let until = at.0.min((from / BUCKET.0 + 1) * BUCKET.0);
            self.cell_mut(Time(from), key.clone()).outstanding_time.0 += until - from;
            from = until;
        }
    }

    fn cell_mut(&mut self, at: Time, key: K) -> &mut HeatCell {
        let bucket = (at.0 / BUCKET.0) as usize;
        while self.0.len() <= bucket {
            self.0.push(Rc::default());
        }
        Rc::make_mut(&mut self.0[bucket]).entry(key).or_default()
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn since(&self, at: Time) -> impl Iterator<Item = (&K, HeatCell)> + '_ {
        let recent = self.0.iter().skip((at.0 / BUCKET.0) as usize);
        recent.flat_map(|counts| counts.iter().map(|(key, cell)| (key, *cell)))
    }

    /// Cells in the given buckets, with indices relative to the range start.
    pub fn within(
        &self,
        buckets: &Range<usize>,
    ) -> impl Iterator<Item = (usize, &K, HeatCell)> + '_ {
        let selected = self.0.iter().take(buckets.end).skip(buckets.start).enumerate();
        selected
            .flat_map(|(bucket, counts)| counts.iter().map(move |(key, cell)| (bucket, key, *cell)))
    }
}

/// Time series for a contiguous range of shards or keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HeatRow {
    pub name: String,
    pub range: RowRange,
    /// One cell per column.
    pub cells: Vec<HeatCell>,
    /// Times at which a migrated shard of this row began to be served by its new owner.
    pub move_times: Vec<Time>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HeatMap {
    pub from: Time,
    /// Duration of one column.
    pub bucket_width: Duration,
    pub rows: Vec<HeatRow>,
    /// Boundaries between regions; empty under hash sharding.
    pub boundaries: Vec<RegionBoundary>,
    /// CPU time not attributable to a key, such as heartbeats.
    pub cpu_overhead: Duration,
}

impl HeatMap {
    /// Builds the map, merging cells to fit the given size. `area` selects a key and time range.
    #[must_use]
    pub fn build(
        view: LabView<'_, Process>,
        (max_columns, max_rows): (usize, usize),
        area: Option<&HeatArea>,
    ) -> Option<Self> {
        let (metrics, now) = (view.lab_metrics()?, view.cluster.now());
        let latest = metrics.latest_config()?;
        let (mut shard_heat, mut key_heat) = (metrics.heat.clone(), metrics.key_heat.clone());
        let mut bucket_count = shard_heat.len();
        // Operations still in flight contribute the time that they have waited so far.
        // `pending_as_failed` lists them as if they ended now, with that time as their latency.
        for pending_op in view.metrics.client.pending_as_failed(now) {
            match metrics.is_range_sharded() {
                true => {
                    key_heat.record_wait(now, &pending_op.key.text().into(), pending_op.latency);
                }
                false => {
                    shard_heat.record_wait(now, &latest.shard(&pending_op.key), pending_op.latency);
                }
            }
        }
        if metrics.is_range_sharded() {
            // Extend the map to the last split or merge, which may come after the last operation.
            bucket_count =
                metrics.configurations.last().map_or(0, |(at, _)| at.0 / BUCKET.0 + 1) as usize;
        }
        let bucket = |at: Time| (at.0 / BUCKET.0) as usize;
        let bucket_count = bucket_count.max(shard_heat.len()).max(key_heat.len());
        let buckets =
            area.map_or(0..bucket_count, |it| bucket(it.from)..bucket(it.until).min(bucket_count));
        let buckets_per_column = buckets.len().div_ceil(max_columns.max(1)).max(1);
        let (from, bucket_width) =
            (Time(buckets.start as u64 * BUCKET.0), Duration(BUCKET.0 * buckets_per_column as u64));
        let mut map = Self {
            from,
            bucket_width,
            rows: Vec::new(),
            boundaries: Vec::new(),
            cpu_overhead: metrics.unattributed_cpu_time,
        };
        let range = area.map(|it| &it.range);
        match metrics.is_range_sharded() {
            true => map.fill_key_range_rows(metrics, (&key_heat, &buckets), max_rows, range),
            false => map.fill_shard_rows(metrics, (&shard_heat, &buckets), max_rows, range),
        }
        Some(map)
    }

    fn buckets_per_column(&self) -> usize {
        (self.bucket_width.0 / BUCKET.0) as usize
    }

    fn push_row(&mut self, name: String, range: RowRange, bucket_count: usize) {
        let cells =
            alloc::vec![HeatCell::default(); bucket_count.div_ceil(self.buckets_per_column())];
        self.rows.push(HeatRow { name, range, cells, move_times: Vec::new() });
    }

    fn add(&mut self, row: usize, bucket: usize, cell: HeatCell) {
        let column = bucket / self.buckets_per_column();
        if let Some(total) = self.rows.get_mut(row).and_then(|row| row.cells.get_mut(column)) {
            *total = total.combine(cell);
        }
    }

    fn fill_shard_rows(
        &mut self,
        metrics: &ShardMetrics,
        (heat, buckets): (&HeatSeries, &Range<usize>),
        max_rows: usize,
        range: Option<&RowRange>,
    ) {
        let shards = match range {
            Some(RowRange::Shards(shards)) => shards.clone(),
            _ => 0..metrics.latest_config().map_or(0, |latest| latest.shards().count()),
        };
        let shards_per_row = shards.len().div_ceil(max_rows.max(1)).max(1);
        for first in shards.clone().step_by(shards_per_row) {
            let end = (first + shards_per_row).min(shards.end);
            let name = match end - 1 {
                last_shard if first == last_shard => alloc::format!("s{first}"),
                last_shard => alloc::format!("s{first}–{last_shard}"),
            };
            self.push_row(name, RowRange::Shards(first..end), buckets.len());
        }
        let row = |shard: ShardId| {
            shards.contains(&shard.index()).then(|| (shard.index() - shards.start) / shards_per_row)
        };
        for (bucket, shard, cell) in heat.within(buckets) {
            if let Some(row) = row(*shard) {
                self.add(row, bucket, cell);
            }
        }
        for migration in metrics.completed_migrations() {
            if let (Some(row), Some(at)) = (row(migration.shard), migration.target_started_at) {
                self.rows[row].move_times.push(at);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wait_is_spread_over_buckets() {
        let mut heat = HeatSeries::default();
        let is_answered = false;
        heat.record_completion(
            Time(BUCKET.0 * 2 + 5),
            ShardId(0),
            Duration(BUCKET.0 + 12),
            is_answered,
        );
        assert!(heat.within(&(0..9)).map(|(.., cell)| cell.outstanding_time).eq([
            Duration(7),
            BUCKET,
            Duration(5)
        ]));
    }

    #[test]
    fn buckets_and_clones_are_independent() {
        let mut heat = HeatSeries::default();
        heat.record_access(Time(10), ShardId(3), /* is_write */ false, /* bytes */ 30);
        heat.record_access(Time(20), ShardId(3), /* is_write */ true, /* bytes */ 12);
        heat.record_latency(Time(30), ShardId(3), Duration(700));
        let before = heat.clone();
        heat.record_access(
            Time(BUCKET.0 * 2),
            ShardId(1),
            /* is_write */ true,
            /* bytes */ 5,
        );
        let all: Vec<(usize, &ShardId, HeatCell)> = heat.within(&(0..9)).collect();
        let first = HeatCell {
            reads: 1,
            writes: 1,
            bytes: 42,
            completed: 1,
            failed: 0,
            total_latency: Duration(700),
            ..HeatCell::default()
        };
        let second = HeatCell { writes: 1, bytes: 5, ..HeatCell::default() };
        assert_eq!(all, [(0, &ShardId(3), first), (2, &ShardId(1), second)]);
        assert_eq!((before.len(), heat.len()), (1, 3));
    }
}
