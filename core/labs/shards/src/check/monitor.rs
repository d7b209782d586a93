//! The dashboard that an operator would watch: six health gauges and their alerts.
//!
//! `ShardMetrics` reports each operation, commit and copied chunk. Once per simulated second, the
//! monitor reduces them to one value per gauge. An alert fires when a value rises above its
//! threshold, and is resolved when it falls back. For example, if a follower stops applying entries
//! while its group keeps committing, the lag grows by a second per sample, and alerts above 30 s.
//!
//! Lag is derived from applied log entries, so a replica that catches up by snapshot still counts
//! as lagging until it applies its next entry.

use crate::configuration::ReplicaGroup;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::cow_log::CowLog;
use shardlab_base::number::{Number, fraction_millionths, peak_to_mean_and_cv};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::Index;
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::Alert;
use shardlab_runtime::metric::Histogram;

pub const SAMPLE_INTERVAL: Duration = Duration::seconds(1);
/// Between two samples, at most one commit time is recorded per interval of this length.
const LAG_RESOLUTION: Duration = Duration::millis(100);
/// Smaller samples would report noise as a hot group.
const MIN_OPS_PER_GROUP: u64 = 50;
const P99_PERMILLE: u64 = 990;
const MAX_SAMPLES: usize = 180;
const MAX_ALERTS: usize = 256;
/// Limit on the commit times per group, which accumulate while one of its replicas is down.
const MAX_COMMITS: usize = 1_024;

/// The definition of one health metric.
#[derive(Clone, Copy, Debug)]
pub struct Gauge {
    /// Name of the metric for the gauge's peak value.
    pub metric: &'static str,
    pub name: &'static str,
    /// Attaches the gauge's unit to a raw value.
    pub to_number: fn(i64) -> Number,
    /// In the gauge's unit: microseconds, bytes, or millionths for ratios.
    pub threshold: i64,
}

fn time(micros: i64) -> Number {
    Number::time(micros as u64)
}

fn bytes(count: i64) -> Number {
    Number::bytes(count as u64)
}

/// The gauges and their alert thresholds.
///
/// - Size variance is the coefficient of variation of the groups' sizes, each divided by the
///   group's `capacity`, a relative weight in percent.
/// - Scatter ratio is the fraction of operations sent to all groups.
/// - Migration rate is bytes copied per second. It alerts only if migrations are unthrottled while
///   client throughput exceeds 1.5 times its mean so far.
/// - Hottest group is the busiest group's operation count divided by the mean, again by capacity.
pub const GAUGES: [Gauge; 6] = [
    Gauge {
        metric: "size-variance",
        name: "size variance",
        to_number: Number::fraction,
        threshold: 200_000,
    },
    Gauge {
        metric: "replica-lag",
        name: "replication lag",
        to_number: time,
        threshold: 30_000_000,
    },
    Gauge {
        metric: "scatter-ratio",
        name: "scatter ratio",
        to_number: Number::fraction,
        threshold: 50_000,
    },
    Gauge { metric: "worst-p99", name: "p99 latency", to_number: time, threshold: 1_000_000 },
    Gauge { metric: "migration-rate", name: "migration rate", to_number: bytes, threshold: 0 },
    Gauge {
        metric: "hot-shard",
        name: "hottest group",
        to_number: Number::fraction,
        threshold: 1_500_000,
    },
];
/// An index into `GAUGES`, as are the next two constants.
pub const MIGRATION_RATE_INDEX: usize = 4;
const P99_INDEX: usize = 3;
const HOTTEST_GROUP_INDEX: usize = 5;

/// The values of all gauges in one second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct GaugeSample {
    /// In the order of [`GAUGES`].
    pub values: [i64; GAUGES.len()],
    /// Load exceeded 1.5 times the running mean while migrations were unthrottled.
    is_unthrottled_under_load: bool,
}

impl GaugeSample {
    #[must_use]
    pub fn is_alerting(&self, gauge: usize) -> bool {
        self.values[gauge] > GAUGES[gauge].threshold
            && (gauge != MIGRATION_RATE_INDEX || self.is_unthrottled_under_load)
    }
}

/// The activity since the last sample.
#[derive(Clone, Debug, Default)]
struct IntervalStats {
    latency: Histogram,
    /// Operations sent to all groups.
    scatter_ops: u64,
    copied_bytes: u64,
}

/// The time at which a log entry was committed.
#[derive(Clone, Copy, Debug)]
struct Commit {
    index: Index,
    at: Time,
}

#[derive(Clone, Debug, Default)]
struct GroupStats {
    bytes: u64,
    /// Client operations since the hottest-group gauge was last computed.
    load: u64,
    /// The highest index that each replica has applied.
    applied: BTreeMap<NodeId, Index>,
    /// A sample of the entries that some replica may lack, oldest first.
    commits: Vec<Commit>,
    last_commit: Option<Commit>,
    /// The greatest lag from which each replica has caught up since the last sample.
    peak_lags: BTreeMap<NodeId, Duration>,
}

impl GroupStats {
    /// Time from the commit of the oldest entry that some replica has not applied to the latest
    /// commit. Forgets the commit times of entries that all replicas have applied.
    fn lag(&mut self, replicas: &[NodeId]) -> Duration {
        let Some(newest) = self.last_commit else { return Duration::ZERO };
        // A replica may lack only entries that `record_commit` did not sample. If the group then
        // idles, the next sampled entry would understate the lag by the whole pause.
        if self.commits.last().is_none_or(|last| last.index < newest.index) {
            self.commits.push(newest);
        }
        // `None`, for a replica that has applied nothing, orders before every index.
        let applied_indexes = replicas.iter().map(|node| self.applied.get(node).copied());
        let min_applied = applied_indexes.min().flatten();
        self.commits.retain(|commit| Some(commit.index) > min_applied);
        self.commits.first().map_or(Duration::ZERO, |oldest| newest.at.since(oldest.at))
    }
}

/// The samples of one cluster so far, and the counters for the next one.
#[derive(Clone, Debug, Default)]
pub struct HealthMonitor {
    pub history: GaugeHistory,
    interval: IntervalStats,
    groups: BTreeMap<GroupId, GroupStats>,
    /// The client operations in all earlier intervals.
    total_completed: u64,
}

impl HealthMonitor {
    pub fn record_apply(&mut self, group: GroupId, node: NodeId, index: Index) {
        let stats = self.groups.entry(group).or_default();
        // A lag is greatest just before the replica catches up, which may be between two samples.
        if let Some((applied, newest)) = stats.applied.get(&node).zip(stats.last_commit) {
            let missing = stats.commits.partition_point(|commit| commit.index <= *applied);
            let lag = stats
                .commits
                .get(missing)
                .map_or(Duration::ZERO, |oldest| newest.at.since(oldest.at));
            let peak = stats.peak_lags.entry(node).or_default();
            *peak = lag.max(*peak);
        }
        let highest = stats.applied.entry(node).or_default();
        *highest = index.max(*highest);
    }

    /// `bytes` is the group's size after the entry.
    pub fn record_commit(
        &mut self,
        group: GroupId,
        index: Index,
        is_client_operation: bool,
        bytes: u64,
        at: Time,
    ) {
        let stats = self.groups.entry(group).or_default();
        stats.bytes = bytes;
        stats.last_commit = Some(Commit { index, at });
        stats.load += u64::from(is_client_operation);
        if stats.commits.last().is_none_or(|last| at.since(last.at) >= LAG_RESOLUTION) {
            stats.commits.push(Commit { index, at });
        }
        if stats.commits.len() >= MAX_COMMITS {
            // The oldest commit, which determines the present lag, is among those kept.
            stats.commits = stats.commits.iter().step_by(2).copied().collect();
        }
    }

    pub fn record_operation(&mut self, elapsed: Duration, scatters: bool) {
        self.interval.latency.add(elapsed);
        self.interval.scatter_ops += u64::from(scatters);
    }

    /// Whether any client operation has been recorded.
    #[must_use]
    pub fn has_operations(&self) -> bool {
        self.total_completed > 0 || self.interval.latency.sample_count() > 0
    }

    pub fn record_copy(&mut self, bytes: u64) {
        self.interval.copied_bytes += bytes;
    }

    #[must_use]
    pub fn is_sample_due(&self, now: Time) -> bool {
        self.history.sample_count < now.0 / SAMPLE_INTERVAL.0
    }

    /// Takes every sample due by `now`. `is_throttled` says whether migrations are rate-limited.
    pub fn sample_until(&mut self, groups: &[ReplicaGroup], is_throttled: bool, now: Time) {
        while self.is_sample_due(now) {
            let reading = self.take_sample(groups, is_throttled);
            self.history.push(reading);
        }
    }

    /// The sample of the incomplete interval of a run that ended at `end`. It raises no alert.
    #[must_use]
    pub fn final_sample(&self, groups: &[ReplicaGroup], end: Time) -> GaugeSample {
        // Throttling affects only alerts.
        let is_throttled = false;
        let mut monitor = self.clone();
        monitor.sample_until(groups, is_throttled, end);
        monitor.take_sample(groups, is_throttled)
    }

    /// Whether the groups have had enough operations for the hottest-group gauge to have a value.
    #[must_use]
    pub fn has_loads(&self, groups: &[ReplicaGroup]) -> bool {
        let serving = groups.iter().filter(|group| group.capacity > 0);
        let loads = serving.clone().filter_map(|group| Some(self.groups.get(&group.id)?.load));
        loads.sum::<u64>() >= MIN_OPS_PER_GROUP * serving.count() as u64
            || self.history.peaks[HOTTEST_GROUP_INDEX] > 0
    }

    fn take_sample(&mut self, groups: &[ReplicaGroup], is_throttled: bool) -> GaugeSample {
        let IntervalStats { latency, scatter_ops, copied_bytes } =
            core::mem::take(&mut self.interval);
        let (mut sizes, mut loads, mut lag) = (Vec::new(), Vec::new(), Duration::ZERO);
        let mut operation_count = 0;
        // Groups that are still joining have zero capacity.
        for group in groups.iter().filter(|group| group.capacity > 0) {
            let stats = self.groups.entry(group.id).or_default();
            // Normalize by capacity, which is a relative weight in percent.
            let normalize = |size: u64| size.saturating_mul(100) / u64::from(group.capacity);
            sizes.push(normalize(stats.bytes));
            loads.push(normalize(stats.load));
            operation_count += stats.load;
            let peak_lags = core::mem::take(&mut stats.peak_lags);
            let peaks = group.machines.iter().filter_map(|node| peak_lags.get(node).copied());
            lag = peaks.fold(lag.max(stats.lag(&group.machines)), Duration::max);
        }
        let completed = latency.sample_count();
        // No completions may mean that all requests are stuck, so keep the previous value.
        let previous = self.history.samples.last().copied().unwrap_or_default().values;
        let p99 = if completed == 0 {
            previous[P99_INDEX]
        } else {
            latency.quantile(P99_PERMILLE).0 as i64
        };
        // Loads accumulate over samples until there are enough operations to compare the groups.
        let mut hottest_load = if completed == 0 { 0 } else { previous[HOTTEST_GROUP_INDEX] };
        if operation_count >= MIN_OPS_PER_GROUP * loads.len() as u64 {
            hottest_load = peak_to_mean_and_cv(&loads).peak_to_mean;
            for group in groups {
                self.groups.entry(group.id).or_default().load = 0;
            }
        }
        // Whether this interval completed over 1.5 times the mean of the earlier ones.
        let is_busy = 2 * completed * self.history.sample_count > 3 * self.total_completed;
        self.total_completed += completed;
        let size_variation_coefficient = peak_to_mean_and_cv(&sizes).coefficient_of_variation;
        // In the order of `GAUGES`.
        let values = [
            size_variation_coefficient,
            lag.0 as i64,
            fraction_millionths(scatter_ops, completed.max(1)),
            p99,
            copied_bytes as i64,
            hottest_load,
        ];
        GaugeSample { values, is_unthrottled_under_load: is_busy && !is_throttled }
    }
}

/// The latest samples and alerts, and a summary of all since the start of the run.
#[derive(Clone, Debug, Default)]
pub struct GaugeHistory {
    samples: CowLog<GaugeSample>,
    alerts: CowLog<Alert>,
    pub sample_count: u64,
    pub fired_alerts: u64,
    peaks: [i64; GAUGES.len()],
}

impl GaugeHistory {
    #[must_use]
    pub fn samples(&self) -> Vec<GaugeSample> {
        self.samples.iter_from(0).copied().collect()
    }

    /// The latest times at which alerts fired and cleared, oldest first.
    #[must_use]
    pub fn alerts(&self) -> Vec<Alert> {
        self.alerts.iter_from(0).cloned().collect()
    }

    /// A gauge's highest value in the whole run; `None` before the first sample.
    #[must_use]
    pub fn peak(&self, gauge: usize) -> Option<i64> {
        (self.sample_count > 0).then_some(self.peaks[gauge])
    }

    fn push(&mut self, sample: GaugeSample) {
        let previous = self.samples.last().copied().unwrap_or_default();
        self.sample_count += 1;
        for (gauge, peak) in self.peaks.iter_mut().enumerate() {
            *peak = sample.values[gauge].max(*peak);
            let is_alerting = sample.is_alerting(gauge);
            if is_alerting != previous.is_alerting(gauge) {
                self.fired_alerts += u64::from(is_alerting);
                self.alerts.push(Alert {
                    at: Time(self.sample_count * SAMPLE_INTERVAL.0),
                    text: alert_text(&sample, gauge),
                    is_resolved: !is_alerting,
                });
            }
        }
        self.samples.push(sample);
        self.samples.drop_front(self.samples.len().saturating_sub(MAX_SAMPLES));
        self.alerts.drop_front(self.alerts.len().saturating_sub(MAX_ALERTS));
    }
}

fn alert_text(sample: &GaugeSample, gauge: usize) -> String {
    let Gauge { name, to_number, threshold, .. } = GAUGES[gauge];
    let value = to_number(sample.values[gauge]).format();
    if !sample.is_alerting(gauge) {
        format!("alert resolved: {name} {value}")
    } else if gauge == MIGRATION_RATE_INDEX {
        format!("alert: {name} {value}/s, unthrottled under heavy client traffic")
    } else {
        format!("alert: {name} {value}, above {}", to_number(threshold).format())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::rc::Rc;

    fn groups() -> [ReplicaGroup; 2] {
        let machines = Rc::from([NodeId(0), NodeId(1)]);
        [1, 2].map(|id| ReplicaGroup {
            id: GroupId(id),
            capacity: 100,
            machines: Rc::clone(&machines),
            founding_node: None,
        })
    }

    #[test]
    fn replication_lag_alert_fires_and_clears() {
        let (mut monitor, group) = (HealthMonitor::default(), GroupId(1));
        let (is_throttled, is_client_op) = (false, false);
        for second in 0..45 {
            let (index, at) = (Index(second + 1), Time(second * SAMPLE_INTERVAL.0));
            monitor.sample_until(&groups(), is_throttled, at);
            monitor.record_commit(group, index, is_client_op, /* bytes */ 0, at);
            monitor.record_apply(group, NodeId(0), index);
            if !(5..40).contains(&second) {
                monitor.record_apply(group, NodeId(1), index);
            }
        }
        let actual: Vec<_> =
            monitor.history.alerts().into_iter().map(|alert| (alert.at.0, alert.text)).collect();
        let raised = (37_000_000, "alert: replication lag 31 s, above 30 s".into());
        // The sample at 41 s still reports the lag from which the replica caught up at 40 s.
        assert_eq!(actual, [raised, (42_000_000, "alert resolved: replication lag 0 ms".into())]);
    }

    #[test]
    fn hottest_group_load_is_zero_until_enough_operations() {
        let mut monitor = HealthMonitor::default();
        let (is_throttled, is_client_op, scatters) = (false, true, false);
        for second in 1..=10 {
            for _ in 0..10 {
                monitor.record_commit(
                    GroupId(1),
                    Index(1),
                    is_client_op,
                    /* bytes */ 0,
                    Time::ZERO,
                );
                monitor.record_operation(Duration::millis(1), scatters);
            }
            monitor.sample_until(&groups(), is_throttled, Time(second * SAMPLE_INTERVAL.0));
        }
        let hottest_load: Vec<i64> = monitor
            .history
            .samples()
            .iter()
            .map(|sample| sample.values[HOTTEST_GROUP_INDEX])
            .collect();
        // Only the tenth sample has enough operations. One of two groups has them all: 2x the mean.
        assert_eq!(hottest_load[8..], [0, 2_000_000]);
    }

    #[test]
    fn hour_with_a_dead_replica_keeps_bounded_state_and_exact_totals() {
        let mut monitor = HealthMonitor::default();
        let (is_throttled, is_client_op, scatters) = (false, false, false);
        for second in 0..3_600 {
            let at = Time(second * SAMPLE_INTERVAL.0);
            monitor.record_commit(GroupId(1), Index(second + 1), is_client_op, 0, at);
            // The latency alert fires in every other second, and the lag alert once.
            monitor.record_operation(Duration::seconds(second % 2 * 5), scatters);
            monitor.sample_until(&groups(), is_throttled, at + SAMPLE_INTERVAL);
        }
        let (history, lag_gauge) = (&monitor.history, 1);
        assert_eq!((history.samples.len(), history.alerts.len()), (MAX_SAMPLES, MAX_ALERTS));
        assert_eq!((history.fired_alerts, history.peak(lag_gauge)), (1_801, Some(3_599_000_000)));
        assert!(monitor.groups[&GroupId(1)].commits.len() <= MAX_COMMITS);
    }
}
