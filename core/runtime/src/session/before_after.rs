//! Compares operation statistics before and after a point in time.

use super::Session;
use super::time_series::percentiles;
use super::view_model::{BeforeAfterView, PeriodStats};
use crate::metric::Histogram;
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

/// The time when an operation ended, and its latency, or `None` if it failed.
type FinishedOperation = (Time, Option<Duration>);

fn period_stats(operations: &[FinishedOperation], span: Duration) -> PeriodStats {
    let mut histogram = Histogram::default();
    operations
        .iter()
        .filter_map(|(_, latency)| *latency)
        .for_each(|latency| histogram.add(latency));
    PeriodStats {
        duration: span,
        // `completed` counts only the successful operations.
        completed: histogram.sample_count(),
        failed: operations.len() as u64 - histogram.sample_count(),
        mean_latency: histogram.mean(),
        percentiles: percentiles(&histogram),
    }
}

impl Session {
    /// Per-cluster statistics for `from..split` and from `split` to the furthest time simulated
    /// (`frontier_time`), by completion time. Covers only the events that `update_time_series` has
    /// already processed.
    #[must_use]
    pub fn before_after(&self, from: Time, split: Time) -> Vec<BeforeAfterView> {
        let names = self.script.scenario.cluster_names();
        let clusters = names
            .zip(&self.time_series.clusters)
            .filter(|(_, cluster)| !cluster.finished_operations.is_empty());
        let to_view = |(name, cluster): (&str, &super::time_series::ClusterLatency)| {
            let (before, after) = cluster
                .finished_operations
                .split_at(cluster.finished_operations.partition_point(|(time, _)| *time < split));
            BeforeAfterView {
                name: name.to_string(),
                before: period_stats(
                    &before[before.partition_point(|(time, _)| *time < from)..],
                    split.min(self.frontier_time()).since(from),
                ),
                after: period_stats(after, self.frontier_time().since(split)),
            }
        };
        clusters.map(to_view).collect()
    }
}
