//! Compares the latency and failures of operations before and after a point in time.
//!
//! The page uses this to show what a fault or a change, such as adding a node, did to the clients.
//!
//! A run keeps no individual operations, only histograms for the buckets of its latency chart. A
//! few slow operations on the wrong side of a fault would distort the percentiles, so the first
//! faults also *cut* their buckets into *segments*. For example, a crash at 2.1 s divides the bucket
//! from 2 s to 2.5 s in two, and the cut remains when that bucket merges with its neighbors.

use super::Session;
use super::time_series::percentiles;
use super::view_model::{BeforeAfterView, PeriodStats};
use crate::metric::{Histogram, Merge};
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

/// The operations that finished during some period.
#[derive(Clone, Debug, Default)]
pub(super) struct Outcomes {
    /// The latencies of the successful operations.
    pub(super) latencies: Histogram,
    pub(super) failed: u64,
    /// The requests that arrived minus those that ended. Only an open loop counts its arrivals.
    pub(super) backlog_growth: i64,
}

impl Outcomes {
    pub(super) fn add(&mut self, other: &Self) {
        self.latencies.merge(&other.latencies);
        self.failed += other.failed;
        self.backlog_growth += other.backlog_growth;
    }

    fn stats(&self, duration: Duration) -> PeriodStats {
        PeriodStats {
            duration,
            completed: self.latencies.sample_count(),
            failed: self.failed,
            mean_latency: self.latencies.mean(),
            percentiles: percentiles(&self.latencies),
        }
    }
}

#[derive(Clone, Debug)]
struct Segment {
    /// The latest cut before these operations, which may lie in an earlier bucket; zero if none.
    last_cut: Time,
    outcomes: Outcomes,
}

/// The operations that finished in one time bucket.
#[derive(Clone, Debug, Default)]
pub(super) struct OutcomeBucket {
    segments: Vec<Segment>,
}

impl OutcomeBucket {
    /// The segment that follows `last_cut`, which must not precede that of an earlier call.
    pub(super) fn segment_mut(&mut self, last_cut: Time) -> &mut Outcomes {
        if self.segments.last().is_none_or(|segment| segment.last_cut != last_cut) {
            // Nearly all buckets have a single segment.
            self.segments.reserve_exact(1);
            self.segments.push(Segment { last_cut, outcomes: Outcomes::default() });
        }
        let last = self.segments.len() - 1;
        &mut self.segments[last].outcomes
    }

    pub(super) fn total(&self) -> Outcomes {
        let mut total = Outcomes::default();
        for segment in &self.segments {
            total.add(&segment.outcomes);
        }
        total
    }
}

impl Merge for OutcomeBucket {
    fn merge(&mut self, other: &Self) {
        for segment in &other.segments {
            self.segment_mut(segment.last_cut).add(&segment.outcomes);
        }
    }
}

impl Session {
    /// Per-cluster statistics for `from..split` and from `split` to the furthest time simulated
    /// (`frontier_time`), by completion time. Both times are rounded down to the start of a bucket
    /// of the latency chart, or to one of the run's first faults if that is closer.
    #[must_use]
    pub fn before_after(&self, from: Time, split: Time) -> Vec<BeforeAfterView> {
        let (series, now) = (&self.timeline.frontier().time_series, self.frontier_time());
        let split = series.segment_start(split, now);
        let from = series.segment_start(from, now).min(split);
        let mut views = Vec::new();
        for (name, cluster) in self.script.scenario.cluster_names().zip(&series.clusters) {
            if cluster.buckets.is_empty() {
                continue;
            }
            let width = cluster.buckets.width();
            let (mut before, mut after) = (Outcomes::default(), Outcomes::default());
            for (index, bucket) in (0_u64..).zip(cluster.buckets.iter()) {
                for segment in &bucket.segments {
                    let start = Time(index * width.0).max(segment.last_cut);
                    if start >= split {
                        after.add(&segment.outcomes);
                    } else if start >= from {
                        before.add(&segment.outcomes);
                    }
                }
            }
            views.push(BeforeAfterView {
                name: name.to_string(),
                from,
                split,
                before: before.stats(split.since(from)),
                after: after.stats(now.since(split)),
            });
        }
        views
    }
}
