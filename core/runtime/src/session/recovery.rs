//! The invariant `service-restored`: after the last fault, a cluster serves as much and as fast as before
//! the first.
//!
//! A cluster can answer requests again and still not have recovered. Its retries may keep it
//! saturated, so that it serves a third of its load at a hundred times its former latency. The check
//! therefore compares two periods: the *baseline*, which ends with the first fault or change of the
//! load, and the end of the run.
//!
//! For example, a cluster serves 100 requests a second with a p99 of 12 ms, until a burst lasts from
//! 10 s to 12 s. If the run ends at 37 s, the cluster must serve about 100 a second from 32 s on,
//! with a p99 of at most 24 ms. The comparison assumes that the scenario has restored the load.

use super::time_series::{ClusterLatency, Outcomes, TimeSeries};
use crate::lab::{Coverage, DynInvariant, ErasedCheckInput, InvariantKind};
use crate::metric::Merge;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::text::InvariantDoc;
use shardlab_base::{Duration, NodeTable, Time};

pub(crate) const SERVICE_RESTORED: InvariantDoc = InvariantDoc {
    keyword: "service-restored",
    help: "in the last 5 s of the run, throughput is back at its level before the first fault or \
           change of load, and p99 and the share of failures are at most twice what they were",
    held: "throughput and latency returned to their earlier level",
    violated: "the cluster did not recover ({value})",
};

/// The length of the period at the end of the run.
const FINAL_PERIOD: Duration = Duration::seconds(5);
const MAX_BASELINE: Duration = Duration::seconds(10);
/// The first requests of a run wait for elections, so the baseline leaves them out.
const WARM_UP: Duration = Duration::seconds(1);
/// Fewer requests have no 99th percentile.
const MIN_BASELINE_REQUESTS: u64 = 100;
/// A p99 disregards one request in a hundred, and so does the comparison of failures.
const MAX_NEW_FAILED_PERMILLE: u64 = 10;
/// A baseline with more failures shows an outage, to which returning would prove nothing.
const MAX_BASELINE_FAILED_PERMILLE: u64 = 100;

/// What a cluster's clients saw during one period.
#[derive(Clone, Copy, Debug)]
struct ServiceLevel {
    duration: Duration,
    completed: u64,
    failed: u64,
    p99: Duration,
}

impl ServiceLevel {
    fn new(outcomes: &Outcomes, duration: Duration) -> Self {
        let (completed, p99) =
            (outcomes.latencies.sample_count(), outcomes.latencies.quantile(990));
        let level = Self { duration, completed, failed: outcomes.failed, p99 };
        // A request that hangs has neither a latency nor an error, so it counts as failed here. The
        // requests of the last moments may simply be under way.
        let under_way = 2 * level.completed_in(p99) + 2;
        let hanging = u64::try_from(outcomes.backlog_growth).unwrap_or(0).saturating_sub(under_way);
        Self { failed: level.failed + hanging, ..level }
    }

    /// The requests that would complete in `duration` at this period's rate.
    fn completed_in(self, duration: Duration) -> u64 {
        (u128::from(self.completed) * u128::from(duration.0) / u128::from(self.duration.0.max(1)))
            as u64
    }

    fn failed_permille(self) -> u64 {
        self.failed * 1_000 / (self.completed + self.failed).max(1)
    }

    fn is_as_good_as(self, baseline: Self) -> bool {
        // Random arrivals make a count vary by about its square root. Both periods' counts vary, so
        // the margin is four of those, and 5 % for a workload that is not quite stationary.
        let expected = baseline.completed_in(self.duration);
        let margin = 4 * expected.isqrt() + expected / 20;
        // That margin would hide a dead shard among six, but its failures show.
        self.completed + margin >= expected
            && self.failed_permille() <= 2 * baseline.failed_permille() + MAX_NEW_FAILED_PERMILLE
            && self.p99 <= baseline.p99.scaled(/* percent */ 200)
    }

    fn describe(self) -> String {
        let per_second = self.completed_in(Duration::seconds(1));
        if self.completed == 0 {
            return String::from("no successful request");
        }
        let p99 = Number::time(self.p99.0).format();
        match self.failed_permille() / 10 {
            0 => format!("{per_second}/s with a p99 of {p99}"),
            percent => format!("{per_second}/s with a p99 of {p99} and {percent} % failed"),
        }
    }
}

/// The times and the baseline from which a cluster's recovery is judged.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Disturbances {
    pub(super) first_success_at: Option<Time>,
    baseline: Option<ServiceLevel>,
    /// The latest fault, repair or change of load since the warm-up.
    last_at: Option<Time>,
}

impl TimeSeries {
    /// Notes that the scenario is about to change something, which ends the baselines.
    pub(super) fn record_disturbance(&mut self, now: Time) {
        for cluster in &mut self.clusters {
            let Some(first_success_at) = cluster.disturbances.first_success_at else { continue };
            let from = (first_success_at + WARM_UP).max(now - MAX_BASELINE);
            // Commands in the warm-up belong to the set-up.
            if from < now && cluster.disturbances.last_at.replace(now).is_none() {
                cluster.disturbances.baseline = cluster.level_since(from, now);
            }
        }
    }

    /// A machine that goes down is no part of the set-up, so it rules out a later baseline.
    pub(super) fn record_outage(&mut self, now: Time) {
        self.record_disturbance(now);
        for cluster in &mut self.clusters {
            cluster.disturbances.last_at = Some(now);
        }
    }
}

/// The two periods that the invariant compares.
struct Comparison {
    baseline: ServiceLevel,
    last: ServiceLevel,
}

impl ClusterLatency {
    /// The service in the buckets that begin in `from..now`; `None` if there are none.
    fn level_since(&self, from: Time, now: Time) -> Option<ServiceLevel> {
        let width = self.buckets.width_at(now);
        let first = from.0.div_ceil(width.0);
        let mut outcomes = Outcomes::default();
        for bucket in self.buckets.until(now).iter().skip(first as usize) {
            outcomes.merge(bucket);
        }
        let duration = now.since(Time(first * width.0));
        (duration > Duration::ZERO).then(|| ServiceLevel::new(&outcomes, duration))
    }

    /// Fails with the reason why the run cannot show whether the cluster has recovered.
    fn compare(&self, now: Time) -> Result<Comparison, &'static str> {
        let Disturbances { baseline, last_at, .. } = self.disturbances;
        let last_at =
            last_at.ok_or("no fault or change of load followed the traffic's first second")?;
        let baseline = baseline.filter(|level| level.completed >= MIN_BASELINE_REQUESTS).ok_or(
            "fewer than 100 requests completed between the traffic's first second and the first fault",
        )?;
        if baseline.failed_permille() > MAX_BASELINE_FAILED_PERMILLE {
            return Err("more than a tenth of the requests failed even before the first fault");
        }
        // The buckets of a long run are wider than the period.
        let from = now - FINAL_PERIOD.max(self.buckets.width_at(now).scaled(/* percent */ 200));
        let last = self.level_since(from, now).filter(|_| from >= last_at);
        match last.ok_or("the run ended too soon after the last fault")? {
            ServiceLevel { completed: 0, failed: 0, .. } => Err("no request ended in the last 5 s"),
            last => Ok(Comparison { baseline, last }),
        }
    }
}

/// The invariant, which applies to every lab with traffic.
#[derive(Debug)]
pub(crate) struct ServiceRestored;

fn compare(cluster: &ErasedCheckInput<'_>) -> Result<Comparison, &'static str> {
    cluster.latency.ok_or("the cluster had no traffic")?.compare(cluster.now)
}

impl DynInvariant for ServiceRestored {
    fn kind(&self) -> InvariantKind {
        InvariantKind::FinalState
    }

    fn requires_operations(&self) -> bool {
        false
    }

    fn holds(&self, cluster: &ErasedCheckInput<'_>) -> bool {
        compare(cluster)
            .ok()
            .is_none_or(|Comparison { baseline, last }| last.is_as_good_as(baseline))
    }

    fn awaits_work_in_flight(&self, _: &ErasedCheckInput<'_>) -> bool {
        false
    }

    fn coverage(&self, cluster: &ErasedCheckInput<'_>) -> Coverage {
        Coverage::from_gap(compare(cluster).err())
    }

    fn describe(&self, clusters: &[ErasedCheckInput<'_>], _: &NodeTable) -> String {
        let describe = |cluster| match compare(cluster) {
            Ok(Comparison { baseline, last }) => {
                format!("{} at the end, against {} before", last.describe(), baseline.describe())
            }
            Err(reason) => reason.into(),
        };
        Vec::from_iter(clusters.iter().map(describe)).join("; ")
    }

    fn evidence(&self, _: &[ErasedCheckInput<'_>]) -> Vec<u32> {
        Vec::new()
    }
}
