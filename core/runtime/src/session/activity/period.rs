//! Measures a cluster's traffic and CPU load from some recent time until now.
//!
//! Time is cut into *slices* every 250 ms, and at every action. A slice notes how long each CPU had
//! been busy when it began, and then collects the requests that end in it. A longer period is a
//! sequence of slices. For example, a crash at 2.1 s cuts the slice that began at 2 s, so no request
//! that failed before the crash is counted after it.

use super::{per_second, quantile};
use crate::lab::RequestCounts;
use crate::metric::buckets::RECENT_BUCKET_WIDTH;
use crate::metric::{Histogram, Merge};
use crate::session::run::Run;
use crate::session::snapshot::utilization;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_sim::PowerState;

/// How long slices are kept.
pub(in crate::session) const RECENT_SPAN: Duration = Duration::seconds(2);
/// Bounds the slices when actions follow each other quickly.
const MAX_SLICES: usize = 32;
/// The period over which a node's present utilization is averaged.
const UTILIZATION_SPAN: Duration = Duration::seconds(1);

/// The traffic of one cluster during some period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TrafficPeriod {
    pub duration: Duration,
    pub requests: RequestCounts,
    /// Arrivals, including queued and shed ones; `None` without an open loop.
    pub offered: Option<u64>,
    pub p50: Option<Duration>,
    pub p99: Option<Duration>,
    /// The latency of the slowest request that completed.
    pub max_latency: Duration,
    /// `None` unless processing cost is simulated.
    pub busiest: Option<MachineLoad>,
}

impl TrafficPeriod {
    /// Converts one of this period's counts to a rate.
    #[must_use]
    pub fn per_second(&self, count: u64) -> f64 {
        per_second(count, self.duration)
    }

    /// Whether clearly more requests completed than arrived, so that a backlog is shrinking.
    #[must_use]
    pub fn is_catching_up(&self) -> bool {
        /// Allows for the requests that are in flight at either end of the period.
        const SLACK: u64 = 5;
        self.offered.is_some_and(|offered| self.requests.completed > offered + offered / 20 + SLACK)
    }

    /// Completed requests per second.
    #[must_use]
    pub fn throughput(&self) -> f64 {
        self.per_second(self.requests.completed)
    }
}

/// The load of one machine during some period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MachineLoad {
    pub node: NodeId,
    /// The share of the period for which the CPU was busy, in millionths.
    pub utilization: u32,
}

impl MachineLoad {
    /// Whether the machine is busy enough to limit its cluster's throughput.
    #[must_use]
    pub fn is_saturated(self) -> bool {
        const SATURATED_PPM: u32 = 960_000;
        self.utilization >= SATURATED_PPM
    }
}

/// The state at the start of a period, and the requests since then.
#[derive(Clone, Debug, Default)]
pub(in crate::session) struct PeriodRecorder {
    from: Time,
    initial_busy_times: Rc<BTreeMap<NodeId, Duration>>,
    initial_queued: u64,
    began_in_open_loop: bool,
    requests: RequestCounts,
    pub(super) latencies: Histogram,
}

impl PeriodRecorder {
    pub(super) fn record(&mut self, requests: &RequestCounts, latency: Option<Duration>) {
        self.requests.merge(requests);
        if let Some(latency) = latency {
            self.latencies.add(latency);
        }
    }

    /// Adds the slice that follows this period.
    pub(in crate::session) fn extend(&mut self, slice: &Self) {
        self.requests.merge(&slice.requests);
        self.latencies.merge(&slice.latencies);
    }

    pub(in crate::session) fn requests(&self) -> RequestCounts {
        self.requests
    }

    /// A recorder with the same start and no requests.
    fn emptied(&self) -> Self {
        Self {
            initial_busy_times: Rc::clone(&self.initial_busy_times),
            requests: RequestCounts::default(),
            latencies: Histogram::default(),
            ..*self
        }
    }
}

impl Run {
    /// An empty period that begins now.
    pub(in crate::session) fn begin_period(&self, cluster: usize) -> PeriodRecorder {
        let busy_time = |node| Some((node, self.world.cpu_load(node)?.busy_time));
        PeriodRecorder {
            from: self.now(),
            initial_busy_times: Rc::new(self.nodes_in(cluster).filter_map(busy_time).collect()),
            initial_queued: self.queued_requests(cluster),
            began_in_open_loop: self.has_open_loop(cluster),
            requests: RequestCounts::default(),
            latencies: Histogram::default(),
        }
    }

    /// Ends each cluster's slice, and adds it to the periods that are being recorded.
    pub(in crate::session) fn cut_slices(&mut self) {
        let keep_from = self.now() - RECENT_SPAN;
        for cluster in 0..self.time_series.activity.len() {
            let next = self.begin_period(cluster);
            let activity = &mut self.time_series.activity[cluster];
            let slice = core::mem::replace(&mut activity.open_slice, next);
            activity.open_bucket.extend(&slice);
            self.actions.record_slice(cluster, &slice);
            activity.slices.push_back(Rc::new(slice));
            while activity.slices.len() > MAX_SLICES
                || activity.slices.get(1).is_some_and(|second| second.from <= keep_from)
            {
                activity.slices.pop_front();
            }
        }
    }

    /// The traffic from the start of `recorded`, which lacks the open slice, until now.
    pub(in crate::session) fn measure(
        &self,
        cluster: usize,
        recorded: &PeriodRecorder,
    ) -> TrafficPeriod {
        let mut period = recorded.clone();
        period.extend(&self.time_series.activity[cluster].open_slice);
        self.summarize_period(cluster, &period)
    }

    fn summarize_period(&self, cluster: usize, period: &PeriodRecorder) -> TrafficPeriod {
        let is_open_loop = period.began_in_open_loop || self.has_open_loop(cluster);
        let begun_or_queued = period.requests.arrived + self.queued_requests(cluster);
        TrafficPeriod {
            duration: self.now().since(period.from),
            requests: period.requests,
            offered: is_open_loop.then_some(begun_or_queued.saturating_sub(period.initial_queued)),
            p50: quantile(&period.latencies, 500),
            p99: quantile(&period.latencies, 990),
            max_latency: period.latencies.max(),
            busiest: self.busiest_machine(cluster, period),
        }
    }

    /// The traffic from the start of the slice that contains `from` until now.
    ///
    /// Only events cut slices, so that slice can have begun an idle hour ago. Its requests then
    /// ended in its first 250 ms, long before `from`, and are left out.
    pub(in crate::session) fn traffic_since(&self, cluster: usize, from: Time) -> TrafficPeriod {
        let mut period = self.slice_at(cluster, from).emptied();
        let is_outdated = |slice: &PeriodRecorder| slice.from + RECENT_BUCKET_WIDTH <= from;
        let activity = &self.time_series.activity[cluster];
        let closed = activity.slices.iter().skip(self.slice_index(cluster, from)).map(Rc::as_ref);
        for slice in closed.chain([&activity.open_slice]) {
            if !is_outdated(slice) {
                period.extend(slice);
            }
        }
        let start = if is_outdated(&period) { from } else { period.from };
        TrafficPeriod {
            duration: self.now().since(start),
            ..self.summarize_period(cluster, &period)
        }
    }

    /// The share of about the last second for which the node's CPU was busy, in millionths.
    pub(in crate::session) fn recent_utilization(&self, cluster: usize, node: NodeId) -> u32 {
        let from = self.now() - UTILIZATION_SPAN;
        if self.last_step_at() < from
            && self.world.cpu_load(node).is_some_and(|cpu| cpu.queue_len == 0)
        {
            // Only events cut slices, so the open slice of an idle cluster can be very old.
            return 0;
        }
        self.machine_load(node, self.slice_at(cluster, from)).map_or(0, |load| load.utilization)
    }

    pub(super) fn busiest_machine_since(&self, cluster: usize, from: Time) -> Option<MachineLoad> {
        self.busiest_machine(cluster, self.slice_at(cluster, from))
    }

    /// The index of the slice that contains `time`, or else of the oldest. The open one is last.
    fn slice_index(&self, cluster: usize, time: Time) -> usize {
        let activity = &self.time_series.activity[cluster];
        if activity.open_slice.from <= time {
            return activity.slices.len();
        }
        activity.slices.iter().rposition(|slice| slice.from <= time).unwrap_or(0)
    }

    fn slice_at(&self, cluster: usize, time: Time) -> &PeriodRecorder {
        let activity = &self.time_series.activity[cluster];
        activity
            .slices
            .get(self.slice_index(cluster, time))
            .map_or(&activity.open_slice, Rc::as_ref)
    }

    fn busiest_machine(&self, cluster: usize, period: &PeriodRecorder) -> Option<MachineLoad> {
        let loads = self.nodes_in(cluster).filter_map(|node| self.machine_load(node, period));
        loads.max_by_key(|load| load.utilization)
    }

    /// `None` if the node is not running or has no processing cost.
    fn machine_load(&self, node: NodeId, period: &PeriodRecorder) -> Option<MachineLoad> {
        let cpu = self.world.cpu_load(node).filter(|_| self.world.power(node) == PowerState::Up)?;
        let initial = period.initial_busy_times.get(&node).copied().unwrap_or_default();
        let busy_time = Duration(cpu.busy_time.0.saturating_sub(initial.0));
        let utilization = utilization(busy_time, self.now().since(period.from));
        Some(MachineLoad { node, utilization })
    }

    fn queued_requests(&self, cluster: usize) -> u64 {
        let processes = self.nodes_in(cluster).filter_map(|node| self.world.machine(node));
        processes.map(|process| process.queued_count()).sum()
    }

    fn has_open_loop(&self, cluster: usize) -> bool {
        self.nodes_in(cluster).any(|node| match self.client_workloads.get(&node) {
            Some(workload) => !workload.closed_loop,
            None => self.world.machine(node).is_some_and(|process| process.runs_open_loop()),
        })
    }
}
