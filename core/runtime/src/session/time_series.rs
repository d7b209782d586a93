//! Computes the data of the latency and load charts, by sorting the trace's events into time
//! buckets.
//!
//! Like the metrics, this data is part of a run, which folds each event into it. The charts show
//! the data of the frontier, the furthest state simulated so far, regardless of the playback
//! position.
//!
//! Latency is measured from the time at which an operation was scheduled, and so includes its wait
//! in the client's queue. Otherwise a stalled server would hide its own effect by delaying the next
//! requests, an error known as coordinated omission.

use super::Session;
use super::activity::ClusterActivity;
use super::fault_intervals::FaultTracker;
use super::recovery::Disturbances;
use super::view_model::{
    ClusterLoadView, FaultInterval, LatencyView, LoadCell, NodeLoadSeries, Role,
};
use crate::client::{ClientEvent, OpKind, Outcome};
use crate::lab::{AttemptOutcome, Process, RequestCounts, RequestGroup, TraceEvent};
use crate::metric::{Histogram, Merge, TimeBuckets};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, NodeTable, Time};
use shardlab_sim::{Event, Fault, World};

/// The most buckets in a chart. Each needs enough samples for percentiles.
const CHART_BUCKETS: usize = 128;

pub(super) type ChartBuckets<B> = TimeBuckets<B, CHART_BUCKETS>;

/// The chart data of all events so far.
#[derive(Clone, Debug, Default)]
pub(super) struct TimeSeries {
    pub(super) clusters: Vec<ClusterLatency>,
    /// Indexed by cluster.
    pub(super) activity: Vec<ClusterActivity>,
    /// The start of the bucket that `activity` is filling.
    pub(super) narrow_bucket_start: Time,
    /// Indexed by node. Empty for a node that holds no data.
    loads: Vec<ChartBuckets<LoadCell>>,
    pub(super) faults: Rc<FaultTracker>,
    last_delivery: Option<Delivery>,
}

#[derive(Clone, Copy, Debug)]
struct Delivery {
    seq: u32,
    from: NodeId,
}

/// A client operation that has been invoked but has not completed.
#[derive(Clone, Copy, Debug)]
struct PendingOperation {
    scheduled_at: Time,
    kind: OpKind,
    was_retried: bool,
}

/// The operations that finished during some period.
#[derive(Clone, Debug, Default)]
pub(super) struct Outcomes {
    /// The latencies of the successful operations.
    pub(super) latencies: Histogram,
    pub(super) failed: u64,
    /// The requests that arrived minus those that ended. Only an open loop counts its arrivals.
    pub(super) backlog_growth: i64,
}

impl Merge for Outcomes {
    fn merge(&mut self, other: &Self) {
        self.latencies.merge(&other.latencies);
        self.failed += other.failed;
        self.backlog_growth += other.backlog_growth;
    }
}

/// The latencies and failures of one cluster's client operations.
#[derive(Clone, Debug, Default)]
pub struct ClusterLatency {
    /// Keyed by client and operation number.
    pending: BTreeMap<(NodeId, u32), PendingOperation>,
    pub(super) overall: Histogram,
    /// Operations that succeeded only after a retry.
    retried: u64,
    pub(super) buckets: ChartBuckets<Rc<Outcomes>>,
    pub(super) disturbances: Disturbances,
}

/// Returns `list[index]`, growing the list with defaults if needed.
fn get_or_grow<T: Clone + Default>(list: &mut Vec<T>, index: usize) -> &mut T {
    if list.len() <= index {
        list.resize(index + 1, T::default());
    }
    &mut list[index]
}

fn holds_data(nodes: &NodeTable, node: NodeId) -> bool {
    nodes.get(node).is_some_and(|entry| matches!(entry.role, Role::Storage | Role::Replica))
}

fn bucket_width_at(now: Time) -> Duration {
    ChartBuckets::<LoadCell>::default().width_at(now)
}

impl Merge for LoadCell {
    fn merge(&mut self, other: &Self) {
        self.messages += other.messages;
        self.bytes += other.bytes;
        self.completed += other.completed;
        self.busy_time = self.busy_time + other.busy_time;
        self.total_latency = self.total_latency + other.total_latency;
        self.peak_queue_len = self.peak_queue_len.max(other.peak_queue_len);
    }
}

impl TimeSeries {
    pub(super) fn new(cluster_count: usize) -> Self {
        Self { activity: alloc::vec![ClusterActivity::default(); cluster_count], ..Self::default() }
    }

    fn load_cell(&mut self, node: NodeId, now: Time) -> &mut LoadCell {
        get_or_grow(&mut self.loads, node.index()).bucket_mut(now)
    }

    /// The event has neither the message's size nor the queue length, so `world` supplies them.
    pub(super) fn record_delivery(
        &mut self,
        event: &Event<Process>,
        from: NodeId,
        world: &World<Process>,
        nodes: &NodeTable,
    ) {
        self.last_delivery = Some(Delivery { seq: event.seq, from });
        if !holds_data(nodes, event.node) {
            return;
        }
        let cell = self.load_cell(event.node, event.at);
        cell.messages += 1;
        cell.bytes += u64::from(world.last_delivered_bytes());
        if let Some(processed) = world.last_processed_message(event.node) {
            cell.busy_time = cell.busy_time + processed.service_time;
        }
        // The delivered message has just left the CPU queue, so add it back for the peak.
        if let Some(load) = world.cpu_load(event.node) {
            cell.peak_queue_len = cell.peak_queue_len.max(load.queue_len + 1);
        }
    }

    pub(super) fn record_trace_event(
        &mut self,
        event: &Event<Process>,
        traced: &TraceEvent,
        lab_requests: RequestCounts,
        nodes: &NodeTable,
    ) {
        let Some(entry) = nodes.get(event.node) else { return };
        let cluster = get_or_grow(&mut self.clusters, entry.cluster);
        let is_response = self.last_delivery.is_some_and(|delivery| delivery.seq == event.cause);
        let requests = match traced {
            TraceEvent::Client(traced) => cluster.count_requests(event.node, traced, is_response),
            _ => lab_requests,
        };
        let attempt = match traced {
            TraceEvent::Client(traced) => cluster.record_event(event.node, event.at, traced),
            // Labs that do not use the shared client trace their own outcomes.
            traced => traced.attempt_outcome(),
        };
        if requests != RequestCounts::default()
            && let Some(activity) = self.activity.get_mut(entry.cluster)
        {
            activity.record(&requests, attempt.and_then(AttemptOutcome::latency), event.at);
        }
        let backlog_growth =
            requests.arrived as i64 - (requests.completed + requests.failed) as i64;
        if attempt.is_none() && backlog_growth == 0 {
            return;
        }
        let outcomes = Rc::make_mut(cluster.buckets.bucket_mut(event.at));
        outcomes.backlog_growth += backlog_growth;
        let Some(attempt) = attempt else { return };
        let AttemptOutcome::Succeeded(latency) = attempt else {
            outcomes.failed += 1;
            return;
        };
        outcomes.latencies.add(latency);
        cluster.overall.add(latency);
        cluster.disturbances.first_success_at.get_or_insert(event.at);
        // Attribute the operation to the node whose reply completed it.
        if let Some(reply) = self.last_delivery
            && reply.seq == event.cause
            && holds_data(nodes, reply.from)
        {
            let cell = self.load_cell(reply.from, event.at);
            cell.completed += 1;
            cell.total_latency = cell.total_latency + latency;
        }
    }

    /// Records the latencies and failures of a batch, whose requests `record_trace_event` counts.
    pub(super) fn record_batch(
        &mut self,
        cluster: usize,
        completed: &[RequestGroup],
        failed: u64,
        now: Time,
    ) {
        let Some(activity) = self.activity.get_mut(cluster) else { return };
        let cluster = get_or_grow(&mut self.clusters, cluster);
        let outcomes = Rc::make_mut(cluster.buckets.bucket_mut(now));
        outcomes.failed += failed;
        if !completed.is_empty() {
            cluster.disturbances.first_success_at.get_or_insert(now);
        }
        for histogram in [&mut outcomes.latencies, &mut cluster.overall, activity.latencies_mut()] {
            for group in completed {
                histogram.add_repeated(now.since(group.arrived_at), group.count);
            }
        }
    }

    pub(super) fn record_fault(
        &mut self,
        event: &Event<Process>,
        fault: &Fault,
        world: &World<Process>,
    ) {
        Rc::make_mut(&mut self.faults).record_fault(world, event.node, event.at, fault);
        if event.at > Time::ZERO && matches!(fault, Fault::Crashed | Fault::Halted | Fault::Paused)
        {
            self.record_outage(event.at);
        }
        // A client that goes down never completes its operations.
        if matches!(fault, Fault::Crashed | Fault::Halted) {
            for cluster in &mut self.clusters {
                cluster.pending.retain(|(client, _), _| *client != event.node);
            }
        }
    }

    /// A node's load per bucket; empty if it never had any.
    fn load_cells(&self, node: NodeId, now: Time) -> Vec<LoadCell> {
        let load = self.loads.get(node.index()).filter(|load| !load.is_empty());
        load.map_or_else(Vec::new, |load| load.until(now))
    }
}

impl ClusterLatency {
    /// Must precede `record_event`. `is_response` says that a message caused the event, not a timer.
    fn count_requests(
        &self,
        client: NodeId,
        event: &ClientEvent,
        is_response: bool,
    ) -> RequestCounts {
        let none = RequestCounts::default();
        let pending = |op: &u32| self.pending.get(&(client, *op));
        match event {
            ClientEvent::Invoked(_) => RequestCounts { arrived: 1, ..none },
            ClientEvent::Rejected { .. } => {
                RequestCounts { arrived: 1, failed: 1, shed: 1, ..none }
            }
            ClientEvent::Completed { op, outcome } => match pending(op) {
                Some(operation) if outcome.is_failure(operation.kind) => {
                    let has_waited = operation.was_retried || !is_response;
                    let timed_out = u64::from(*outcome == Outcome::Unknown && has_waited);
                    RequestCounts { failed: 1, timed_out, ..none }
                }
                Some(_) => RequestCounts { completed: 1, ..none },
                None => none,
            },
            ClientEvent::Retried { op } => {
                let is_first = pending(op).is_some_and(|operation| !operation.was_retried);
                RequestCounts { retried: is_first.into(), ..none }
            }
            ClientEvent::Redirected { .. } => none,
        }
    }

    /// Returns the outcome if the event finishes an operation.
    fn record_event(
        &mut self,
        client: NodeId,
        now: Time,
        event: &ClientEvent,
    ) -> Option<AttemptOutcome> {
        match event {
            ClientEvent::Invoked(invocation) => {
                let scheduled_at = Time(now.0.saturating_sub(invocation.queue_time.0));
                let operation =
                    PendingOperation { scheduled_at, kind: invocation.kind, was_retried: false };
                self.pending.insert((client, invocation.op), operation);
                None
            }
            ClientEvent::Completed { op, outcome } => {
                let PendingOperation { scheduled_at, kind, was_retried } =
                    self.pending.remove(&(client, *op))?;
                let attempt = if outcome.is_failure(kind) {
                    AttemptOutcome::Failed
                } else {
                    AttemptOutcome::Succeeded(now.since(scheduled_at))
                };
                self.retried +=
                    u64::from(was_retried && matches!(attempt, AttemptOutcome::Succeeded(_)));
                Some(attempt)
            }
            // The client never sent the operation, for example because its queue was full.
            ClientEvent::Rejected { .. } => Some(AttemptOutcome::Failed),
            ClientEvent::Retried { op } => {
                if let Some(operation) = self.pending.get_mut(&(client, *op)) {
                    operation.was_retried = true;
                }
                None
            }
            ClientEvent::Redirected { .. } => None,
        }
    }

    /// Returns `timeout` if retries put p99 just above it. p99 then reflects client configuration
    /// rather than server speed.
    fn dominant_timeout(&self, timeout: Duration) -> Option<Duration> {
        let p99 = self.overall.quantile(/* per mille */ 990);
        let is_near_timeout =
            p99 >= timeout && p99.0 <= timeout.0.saturating_add(timeout.0 / TIMEOUT_MARGIN_DIVISOR);
        // Retries can determine p99 only if at least 1% of the operations needed one.
        (is_near_timeout && self.retried * 100 >= self.overall.sample_count()).then_some(timeout)
    }
}

/// A retry's response is assumed to arrive within 1/8 of the timeout.
const TIMEOUT_MARGIN_DIVISOR: u64 = 8;

impl Session {
    /// Client latency per cluster, up to the frontier.
    #[must_use]
    pub fn latencies(&self) -> Vec<LatencyView> {
        let scenario = &self.script.scenario;
        let source = self.metric_source(self.timeline.frontier());
        let (series, now) = (&self.timeline.frontier().time_series, self.frontier_time());
        let clusters = scenario.clusters.iter().zip(&series.clusters);
        let mut views = Vec::new();
        for (cluster, (spec, latency)) in clusters.enumerate() {
            if latency.buckets.is_empty() {
                continue;
            }
            let attempt_timeout = spec.common.timeouts.attempt;
            let buckets = latency.buckets.until(now);
            let histograms = || buckets.iter().map(|bucket| &bucket.latencies);
            views.push(LatencyView {
                cluster,
                name: spec.name.clone(),
                bucket_width: bucket_width_at(now),
                until: now,
                percentiles: histograms().map(percentiles).collect(),
                completed: histograms().map(|answered| answered.sample_count() as u32).collect(),
                failed: buckets.iter().map(|bucket| bucket.failed as u32).collect(),
                overdue: source.overdue_op_count(cluster),
                cdf: latency.overall.cumulative_counts().collect(),
                timeout_dominating_p99: latency.dominant_timeout(attempt_timeout),
                closed_loop: scenario.is_closed_loop(&spec.name),
            });
        }
        views
    }

    /// Intervals with an active fault, up to the frontier.
    #[must_use]
    pub fn fault_intervals(&self) -> &[FaultInterval] {
        &self.timeline.frontier().time_series.faults.intervals
    }

    /// Load per storage node, up to the frontier.
    #[must_use]
    pub fn node_loads(&self) -> Vec<ClusterLoadView> {
        let (run, now) = (self.timeline.frontier(), self.frontier_time());
        let mut views = Vec::new();
        for (cluster, name) in self.script.scenario.cluster_names().enumerate() {
            let mut nodes = Vec::new();
            for (node, entry) in (0..).map(NodeId).zip(run.nodes.all()) {
                if entry.cluster == cluster && holds_data(&run.nodes, node) {
                    nodes.push(NodeLoadSeries {
                        name: entry.short_name.to_string(),
                        cells: run.time_series.load_cells(node, now),
                    });
                }
            }
            if nodes.iter().any(|node| !node.cells.is_empty()) {
                let bucket_width = bucket_width_at(now);
                views.push(ClusterLoadView { name: name.to_string(), bucket_width, nodes });
            }
        }
        views
    }
}

/// p50, p99 and p99.9; `None` for an empty histogram.
fn percentiles(histogram: &Histogram) -> Option<[Duration; 3]> {
    (histogram.sample_count() > 0)
        .then(|| [500, 990, 999].map(|per_mille| histogram.quantile(per_mille)))
}
