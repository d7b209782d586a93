//! Measures offered load, throughput, failures and tail latency over time, for the page's strip.
//!
//! An election takes a fraction of a second, so the wide buckets of a long run would hide it. The
//! last minute is therefore also kept in buckets of 250 ms. Those hold only counts and their 99th
//! percentile, because every checkpoint copies them. Whole histograms are kept just for the last
//! two seconds (see `period`), from which actions take their "before" and "after".
//!
//! A request that waits in the shared client's queue has left no trace event yet. The offered load
//! of a bucket is thus the requests that began or were shed, plus the growth of the queues. For
//! example, if 100 requests began while the queues grew from 20 to 70, then 150 were offered.

mod period;

pub use period::{MachineLoad, TrafficPeriod};
pub(super) use period::{PeriodRecorder, RECENT_SPAN};

use super::Session;
use super::run::Run;
use super::time_series::ChartBuckets;
use crate::lab::{DataCounts, RequestCounts};
use crate::metric::buckets::{RECENT_BUCKET_WIDTH, recent_bucket_start};
use crate::metric::{Histogram, Merge, RecentBuckets};
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};

/// How long the narrow buckets are kept.
const NARROW_RETENTION: Duration = Duration::seconds(60);
/// A run that ends this early has too few buckets of 250 ms, and uses the finer ones of its charts.
const SHORT_RUN_END: Time = Time(2_000_000);

/// The traffic of one cluster over time.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ActivityView {
    /// Consecutive buckets, oldest first. Empty if the cluster has had no requests.
    pub buckets: Vec<ActivityBucket>,
    /// The requests completed per second when a machine was last saturated. `None` if none was, or
    /// if the cluster has since changed or done better.
    pub saturation_throughput: Option<f64>,
    /// The machine that was last saturated. The others may have had capacity to spare.
    pub bottleneck: Option<NodeId>,
}

/// The requests of one interval.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ActivityBucket {
    pub from: Time,
    pub until: Time,
    /// Arrivals, including queued and shed ones. `None` in a closed loop, which has no load apart
    /// from its throughput, and in buckets narrower than 250 ms.
    pub offered: Option<u64>,
    pub completed: u64,
    pub failed: u64,
    /// Includes the wait in the client's queue. `None` if no request completed.
    pub p99: Option<Duration>,
    pub stale_reads: u64,
    pub out_of_order_ids: u64,
    pub duplicate_ids: u64,
    /// Whether some machine was saturated. Only the buckets of the last minute record this.
    pub is_saturated: bool,
}

impl ActivityBucket {
    /// Converts one of this bucket's counts to a rate.
    #[must_use]
    pub fn per_second(&self, count: u64) -> f64 {
        per_second(count, self.until.since(self.from))
    }
}

fn per_second(count: u64, duration: Duration) -> f64 {
    count as f64 * 1e6 / duration.0.max(1) as f64
}

fn quantile(latencies: &Histogram, per_mille: u64) -> Option<Duration> {
    (latencies.sample_count() > 0).then(|| latencies.quantile(per_mille))
}

/// Requests that completed with a wrong or surprising answer. No event says so, since it takes a
/// comparison with other requests. They are therefore counted as the growth of the metrics' totals,
/// which may wrap around.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Anomalies {
    stale_reads: u32,
    out_of_order_ids: u32,
    duplicate_ids: u32,
}

impl Anomalies {
    pub(super) fn of_reads(stale_reads: u64) -> Self {
        Self { stale_reads: stale_reads as u32, ..Self::default() }
    }

    pub(super) fn of_ids(counts: &DataCounts) -> Self {
        Self {
            stale_reads: 0,
            out_of_order_ids: counts.out_of_order_ids as u32,
            duplicate_ids: counts.duplicate_ids as u32,
        }
    }

    fn combine(self, other: Self, operation: fn(u32, u32) -> u32) -> Self {
        Self {
            stale_reads: operation(self.stale_reads, other.stale_reads),
            out_of_order_ids: operation(self.out_of_order_ids, other.out_of_order_ids),
            duplicate_ids: operation(self.duplicate_ids, other.duplicate_ids),
        }
    }
}

impl Merge for Anomalies {
    fn merge(&mut self, other: &Self) {
        *self = self.combine(*other, u32::saturating_add);
    }
}

/// The counts of an [`ActivityBucket`].
#[derive(Clone, Copy, Debug, Default)]
struct Totals {
    offered: Option<u32>,
    completed: u32,
    failed: u32,
    anomalies: Anomalies,
}

impl Totals {
    fn new(requests: &RequestCounts, offered: Option<u64>) -> Self {
        Self {
            offered: offered.map(|count| count as u32),
            completed: requests.completed as u32,
            failed: requests.failed as u32,
            anomalies: Anomalies::default(),
        }
    }

    fn to_bucket(self, from: Time, until: Time, p99: Option<Duration>) -> ActivityBucket {
        let (completed, failed) = (self.completed.into(), self.failed.into());
        ActivityBucket {
            from,
            until,
            offered: self.offered.map(u64::from),
            completed,
            failed,
            p99,
            stale_reads: self.anomalies.stale_reads.into(),
            out_of_order_ids: self.anomalies.out_of_order_ids.into(),
            duplicate_ids: self.anomalies.duplicate_ids.into(),
            is_saturated: false,
        }
    }
}

impl Merge for Totals {
    fn merge(&mut self, other: &Self) {
        self.offered = self.offered.into_iter().chain(other.offered).reduce(u32::saturating_add);
        self.completed = self.completed.saturating_add(other.completed);
        self.failed = self.failed.saturating_add(other.failed);
        self.anomalies.merge(&other.anomalies);
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct NarrowBucket {
    totals: Totals,
    p99: Option<Duration>,
    is_saturated: bool,
}

/// The recorded traffic of one cluster.
#[derive(Clone, Debug, Default)]
pub(super) struct ClusterActivity {
    whole_run: ChartBuckets<Totals>,
    narrow: Rc<RecentBuckets<NarrowBucket>>,
    /// The narrow bucket that is being filled, without `open_slice`.
    open_bucket: PeriodRecorder,
    /// The slices of the last `RECENT_SPAN`, oldest first. `period` defines *slice*.
    slices: VecDeque<Rc<PeriodRecorder>>,
    open_slice: PeriodRecorder,
    open_bucket_anomalies: Anomalies,
    total_anomalies: Anomalies,
    pub(super) last_stale_read_at: Option<Time>,
    saturation_throughput: Option<f64>,
    bottleneck: Option<NodeId>,
    /// The time of the latest action that may have changed the cluster's capacity.
    capacity_changed_at: Option<Time>,
}

impl ClusterActivity {
    pub(super) fn latencies_mut(&mut self) -> &mut Histogram {
        &mut self.open_slice.latencies
    }

    /// `totals` cover the whole run so far.
    pub(super) fn record_anomalies(&mut self, totals: Anomalies, at: Time) {
        if totals != self.total_anomalies {
            let growth = totals.combine(self.total_anomalies, u32::wrapping_sub);
            self.total_anomalies = totals;
            if growth.stale_reads > 0 {
                self.last_stale_read_at = Some(at);
            }
            self.open_bucket_anomalies.merge(&growth);
            self.whole_run.bucket_mut(at).anomalies.merge(&growth);
        }
    }

    pub(super) fn record(&mut self, requests: &RequestCounts, latency: Option<Duration>, at: Time) {
        self.open_slice.record(requests, latency);
        if requests.completed + requests.failed > 0 || self.whole_run.is_empty() {
            self.whole_run.bucket_mut(at).merge(&Totals::new(requests, /* offered */ None));
        }
    }
}

impl Run {
    /// Closes the narrow buckets if `now` lies beyond them.
    #[inline]
    pub(super) fn advance_activity(&mut self, now: Time) {
        if now.since(self.time_series.narrow_bucket_start) >= RECENT_BUCKET_WIDTH {
            self.close_narrow_buckets(now);
        }
    }

    #[cold]
    fn close_narrow_buckets(&mut self, now: Time) {
        self.cut_slices();
        let start = self.time_series.narrow_bucket_start;
        for cluster in 0..self.time_series.activity.len() {
            let bucket = self.open_narrow_bucket(cluster);
            let activity = &mut self.time_series.activity[cluster];
            activity.open_bucket = activity.open_slice.clone();
            activity.open_bucket_anomalies = Anomalies::default();
            if !activity.whole_run.is_empty() {
                *Rc::make_mut(&mut activity.narrow).bucket_mut(start, NARROW_RETENTION) = bucket;
                let arrivals = Totals { offered: bucket.totals.offered, ..Totals::default() };
                activity.whole_run.bucket_mut(start).merge(&arrivals);
                self.update_saturation(cluster);
            }
        }
        self.review_actions();
        self.time_series.narrow_bucket_start = recent_bucket_start(now);
    }

    fn open_narrow_bucket(&self, cluster: usize) -> NarrowBucket {
        let period = self.measure(cluster, &self.time_series.activity[cluster].open_bucket);
        let anomalies = self.time_series.activity[cluster].open_bucket_anomalies;
        let totals = Totals { anomalies, ..Totals::new(&period.requests, period.offered) };
        let is_saturated = period.busiest.is_some_and(MachineLoad::is_saturated);
        NarrowBucket { totals, p99: period.p99, is_saturated }
    }

    /// Discards the measured capacities, because an action may have changed them.
    pub(super) fn forget_capacity(&mut self) {
        let now = self.now();
        for activity in &mut self.time_series.activity {
            activity.saturation_throughput = None;
            activity.capacity_changed_at = Some(now);
        }
    }

    /// Takes the recent throughput as the cluster's capacity if some machine is saturated.
    fn update_saturation(&mut self, cluster: usize) {
        // Just after a cure, a machine is still busy with the queue from before it.
        const DRAIN_TIME: Duration = Duration::seconds(2);
        let changed_at = self.time_series.activity[cluster].capacity_changed_at;
        if changed_at.is_some_and(|at| self.now().since(at) < DRAIN_TIME) {
            return;
        }
        let from = self.now() - RECENT_SPAN;
        let busiest = self.busiest_machine_since(cluster, from);
        let is_saturated = busiest.is_some_and(MachineLoad::is_saturated);
        if is_saturated {
            self.time_series.activity[cluster].bottleneck = busiest.map(|machine| machine.node);
        }
        let known = self.time_series.activity[cluster].saturation_throughput;
        if is_saturated || known.is_some() {
            let throughput = self.traffic_since(cluster, from).throughput();
            self.time_series.activity[cluster].saturation_throughput = if is_saturated {
                Some(throughput).filter(|throughput| *throughput > 0.0)
            } else {
                // The margin allows for the randomness of arrivals.
                known.filter(|limit| throughput <= limit * 1.2)
            };
        }
    }

    pub(super) fn nodes_in(&self, cluster: usize) -> impl Iterator<Item = NodeId> {
        let entries = (0..).map(NodeId).zip(self.nodes.all());
        entries.filter(move |(_, entry)| entry.cluster == cluster).map(|(node, _)| node)
    }

    /// The buckets of the latency chart that begin before `until`.
    fn wide_buckets(&self, cluster: usize, until: Time, now: Time) -> Vec<ActivityBucket> {
        let whole_run = &self.time_series.activity[cluster].whole_run;
        let width = whole_run.width_at(now);
        let latency = self.time_series.clusters.get(cluster);
        let outcomes = latency.map_or_else(Vec::new, |latency| latency.buckets.until(now));
        let count = until.0.div_ceil(width.0) as usize;
        let mut buckets = Vec::new();
        for (index, mut totals) in whole_run.until(now).into_iter().take(count).enumerate() {
            let from = Time(index as u64 * width.0);
            let p99 = outcomes.get(index).and_then(|bucket| quantile(&bucket.latencies, 990));
            totals.offered = totals.offered.filter(|_| width >= RECENT_BUCKET_WIDTH);
            buckets.push(totals.to_bucket(from, now.min(from + width), p99));
        }
        buckets
    }

    /// The narrow buckets from `from`, which must be the start of one, including idle ones.
    fn narrow_buckets(&self, cluster: usize, from: Time, now: Time) -> Vec<ActivityBucket> {
        let count = now.since(from).0.div_ceil(RECENT_BUCKET_WIDTH.0) as usize;
        if count == 0 {
            return Vec::new();
        }
        let mut buckets = alloc::vec![NarrowBucket::default(); count];
        let closed = self.time_series.activity[cluster].narrow.since(from).copied();
        let open = (self.time_series.narrow_bucket_start, self.open_narrow_bucket(cluster));
        for (start, recorded) in closed.chain([open]).filter(|(start, _)| *start >= from) {
            // A bucket that only begins at `now` joins its predecessor.
            let index = (start.since(from).0 / RECENT_BUCKET_WIDTH.0) as usize;
            let bucket = &mut buckets[index.min(count - 1)];
            bucket.totals.merge(&recorded.totals);
            bucket.p99 = bucket.p99.or(recorded.p99);
            bucket.is_saturated |= recorded.is_saturated;
        }
        let views = (0_u64..).zip(buckets).map(|(index, bucket)| {
            let start = from + Duration(index * RECENT_BUCKET_WIDTH.0);
            let until = now.min(start + RECENT_BUCKET_WIDTH);
            let counts = bucket.totals.to_bucket(start, until, bucket.p99);
            ActivityBucket { is_saturated: bucket.is_saturated, ..counts }
        });
        views.collect()
    }
}

impl Session {
    /// The traffic of a cluster in the buckets that overlap `from..to`, up to the frontier.
    #[must_use]
    pub fn activity(&self, cluster: usize, from: Time, to: Time) -> ActivityView {
        let (run, now) = (self.timeline.frontier(), self.frontier_time());
        let activity = run.time_series.activity.get(cluster);
        let Some(activity) = activity.filter(|activity| !activity.whole_run.is_empty()) else {
            return ActivityView::default();
        };
        let narrow_from = if self.script.end <= SHORT_RUN_END {
            now
        } else {
            let wide_width = activity.whole_run.width_at(now);
            Time((now - NARROW_RETENTION).0.next_multiple_of(wide_width.0))
        };
        let mut buckets = if from < narrow_from {
            run.wide_buckets(cluster, narrow_from, now)
        } else {
            Vec::new()
        };
        buckets.extend(run.narrow_buckets(cluster, narrow_from, now));
        buckets.retain(|bucket| bucket.until > from && bucket.from < to);
        // The buckets reach beyond the playhead, but the capacity belongs to the cluster on screen.
        let at_playhead = self.playback_run().time_series.activity.get(cluster);
        let saturation_throughput = at_playhead.and_then(|activity| activity.saturation_throughput);
        let bottleneck = at_playhead.and_then(|activity| activity.bottleneck);
        ActivityView { buckets, saturation_throughput, bottleneck }
    }
}
