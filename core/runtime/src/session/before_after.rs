//! Compares the latency and failures of operations before and after a point in time.
//!
//! The page uses this to show what a fault or a change, such as adding a node, did to the clients.

use super::Session;
use super::time_series::{FinishedOperation, percentiles};
use super::view_model::{BeforeAfterView, PeriodStats};
use crate::metric::Histogram;
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

/// Summarizes the operations that finished during a period of length `span`.
fn period_stats(operations: &[FinishedOperation], span: Duration) -> PeriodStats {
    let mut histogram = Histogram::default();
    for latency in operations.iter().filter_map(|operation| operation.latency) {
        histogram.add(latency);
    }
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
        let mut views = Vec::new();
        for (name, cluster) in names.zip(&self.time_series.clusters) {
            let operations = &cluster.finished_operations;
            if operations.is_empty() {
                continue;
            }
            let count_before = |time: Time| operations.partition_point(|op| op.finished_at < time);
            let before = &operations[count_before(from.min(split))..count_before(split)];
            let after = &operations[count_before(split)..];
            views.push(BeforeAfterView {
                name: name.to_string(),
                before: period_stats(before, split.min(self.frontier_time()).since(from)),
                after: period_stats(after, self.frontier_time().since(split)),
            });
        }
        views
    }
}
