//! Records the load of a key-value store for its heat map. `ShardMetrics` calls this module as it
//! observes the trace.

use crate::configuration::ShardId;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, Time};
use shardlab_sharding::heat::{Bucket, HeatSeries, INITIAL_BUCKET_WIDTH, Merge};

/// Enough for 40 s at the initial width.
const MAX_BUCKETS: usize = 160;
/// Several times the number of rows that a map shows.
const MAX_KEYS_PER_BUCKET: usize = 256;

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

impl Merge for HeatCell {
    fn merge(&mut self, other: &Self) {
        *self = self.combine(*other);
    }
}

/// The activity of each shard or key over time.
///
/// Ever wider buckets would hold ever more keys. Once buckets have merged, each therefore keeps at
/// most `MAX_CELLS` cells, and the load of any other key counts towards a neighboring one.
#[derive(Clone, Debug)]
pub struct LoadSeries<K = ShardId, const MAX_CELLS: usize = { usize::MAX }> {
    pub(super) series: HeatSeries<K, HeatCell, MAX_BUCKETS>,
}

/// The activity of the keys of a range-sharded store.
pub type KeyLoadSeries = LoadSeries<Rc<str>, MAX_KEYS_PER_BUCKET>;

impl<K, const MAX_CELLS: usize> Default for LoadSeries<K, MAX_CELLS> {
    fn default() -> Self {
        Self { series: HeatSeries::default() }
    }
}

/// Combines neighboring cells under the busiest of their keys, until at most `max_cells` remain.
fn limit_cells<K: Ord + Clone>(bucket: &mut Bucket<K, HeatCell>, max_cells: usize) {
    if bucket.len() <= max_cells {
        return;
    }
    let cells: Vec<(K, HeatCell)> = core::mem::take(bucket).into_iter().collect();
    for neighbors in cells.chunks(cells.len().div_ceil(max_cells)) {
        let total = neighbors.iter().fold(HeatCell::default(), |sum, (_, cell)| sum.combine(*cell));
        if let Some((key, _)) = neighbors.iter().max_by_key(|(_, cell)| cell.reads + cell.writes) {
            bucket.insert(key.clone(), total);
        }
    }
}

impl<K: Ord + Clone, const MAX_CELLS: usize> LoadSeries<K, MAX_CELLS> {
    /// Gives the buckets the width that they need in order to reach `now`.
    pub(super) fn coarsen(&mut self, now: Time) {
        let old_width = self.series.bucket_width();
        self.series.coarsen(now);
        let width = self.series.bucket_width();
        if width > old_width {
            for index in 0..self.series.len() as u64 {
                limit_cells(self.series.bucket_mut(Time(index * width.0)), MAX_CELLS);
            }
        }
    }

    fn cell_mut(&mut self, at: Time, mut key: K) -> &mut HeatCell {
        self.coarsen(at);
        let has_merged = self.series.bucket_width() > INITIAL_BUCKET_WIDTH;
        let bucket = self.series.bucket_mut(at);
        if has_merged && bucket.len() >= MAX_CELLS {
            let preceding = bucket.range(..=key.clone()).next_back();
            if let Some((neighbor, _)) = preceding.or(bucket.first_key_value()) {
                key.clone_from(neighbor);
            }
        }
        bucket.entry(key).or_default()
    }

    /// Counts a read or write that a server has executed.
    pub fn record_access(&mut self, at: Time, key: K, is_write: bool, bytes: u64) {
        let cell = self.cell_mut(at, key);
        if is_write {
            cell.writes += 1;
        } else {
            cell.reads += 1;
        }
        cell.bytes += bytes;
    }

    pub fn record_cpu(&mut self, at: Time, key: K, elapsed: Duration) {
        self.cell_mut(at, key).service_time.0 += elapsed.0;
    }

    /// Counts an operation that ended for its client at `at`, after waiting for `elapsed`.
    pub fn record_completion(&mut self, at: Time, key: K, elapsed: Duration, is_answered: bool) {
        self.record_wait(at, &key, elapsed);
        let cell = self.cell_mut(at, key);
        if is_answered {
            cell.completed += 1;
            cell.total_latency = cell.total_latency + elapsed;
        } else {
            cell.failed += 1;
        }
    }

    /// Spreads a wait that ended at `at` over the buckets that it spans.
    pub(super) fn record_wait(&mut self, at: Time, key: &K, elapsed: Duration) {
        self.coarsen(at);
        let width = self.series.bucket_width().0;
        let mut from = at.0.saturating_sub(elapsed.0);
        while from < at.0 {
            let bucket_end = (from / width + 1) * width;
            let until = at.0.min(bucket_end);
            self.cell_mut(Time(from), key.clone()).outstanding_time.0 += until - from;
            from = until;
        }
    }

    /// The cells of the bucket that contains `at` and of all later ones, with their keys.
    pub fn since(&self, at: Time) -> impl Iterator<Item = (&K, HeatCell)> + '_ {
        self.series.cells_since(at).map(|(key, cell)| (key, *cell))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_sharding::heat::INITIAL_BUCKET_WIDTH as BUCKET;

    #[test]
    fn long_run_keeps_its_total_in_bounded_cells() {
        let mut load = LoadSeries::<u64, 4>::default();
        for key in 0..10_000 {
            load.record_access(
                Time(key * 60_000),
                key,
                /* is_write */ true,
                /* bytes */ 1,
            );
        }
        assert!(load.since(Time::ZERO).count() <= 4 * MAX_BUCKETS);
        assert_eq!(load.since(Time::ZERO).map(|(_, cell)| cell.writes).sum::<u32>(), 10_000);
    }

    #[test]
    fn wait_is_spread_over_buckets() {
        let mut load: LoadSeries = LoadSeries::default();
        let (end, elapsed) = (Time(BUCKET.0 * 2 + 5), Duration(BUCKET.0 + 12));
        load.record_completion(end, ShardId(0), elapsed, /* is_answered */ false);
        let waits = load.since(Time::ZERO).map(|(_, cell)| cell.outstanding_time);
        assert!(waits.eq([Duration(7), BUCKET, Duration(5)]));
    }

    #[test]
    fn buckets_and_clones_are_independent() {
        let (read, write) = (false, true);
        let mut load: LoadSeries = LoadSeries::default();
        load.record_access(Time(10), ShardId(3), read, 30);
        load.record_access(Time(20), ShardId(3), write, 12);
        let before = load.clone();
        load.record_access(Time(BUCKET.0 * 2), ShardId(1), write, 5);
        let first = HeatCell { reads: 1, writes: 1, bytes: 42, ..HeatCell::default() };
        let second = HeatCell { writes: 1, bytes: 5, ..HeatCell::default() };
        assert!(load.since(Time::ZERO).eq([(&ShardId(3), first), (&ShardId(1), second)]));
        assert_eq!([before.series.len(), load.series.len()], [1, 3]);
    }
}
