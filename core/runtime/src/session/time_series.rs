//! Computes the data of the latency and load charts, by sorting the trace's events into time
//! buckets.
//!
//! Unlike the metrics, this data is not part of a run. The page asks for it with
//! `update_time_series`, which continues where it last stopped, so runs without charts pay nothing
//! and checkpoints stay small. The data covers the run up to the frontier, the furthest state
//! simulated so far, regardless of the playback position.
//!
//! Latency is measured from the time at which an operation was scheduled, and so includes its wait
//! in the client's queue. Otherwise a stalled server would hide its own effect by delaying the next
//! requests, an error known as coordinated omission.

use super::Session;
use super::fault_intervals::FaultTracker;
use super::run::Run;
use super::view_model::{
    ClusterLoadView, FaultInterval, LatencyView, LoadCell, NodeLoadSeries, Role,
};
use crate::client::{ClientEvent, OpKind};
use crate::lab::{AttemptOutcome, Process, TraceEvent};
use crate::metric::Histogram;
use crate::metric::peaks::CHART_BUCKETS;
use alloc::collections::BTreeMap;
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_sim::{SimEventKind, Trace};

/// The chart data of all events read so far.
#[derive(Clone, Debug, Default)]
pub(super) struct TimeSeries {
    /// Sequence number of the next event to read.
    next: u32,
    bucket_micros: u64,
    /// Number of buckets that end before the first unread event.
    complete_buckets: usize,
    pub(super) clusters: Vec<ClusterLatency>,
    /// Indexed by node, then bucket.
    loads: Vec<Vec<LoadCell>>,
    faults: FaultTracker,
}

/// A client operation that has been invoked but has not completed.
#[derive(Clone, Copy, Debug)]
struct PendingOperation {
    scheduled_at: Time,
    kind: OpKind,
    was_retried: bool,
}

/// The outcome of a client operation.
#[derive(Clone, Copy, Debug)]
pub(super) struct FinishedOperation {
    pub(super) finished_at: Time,
    /// `None` if the operation failed.
    pub(super) latency: Option<Duration>,
}

/// The latencies and failures of one cluster's client operations.
#[derive(Clone, Debug, Default)]
pub(super) struct ClusterLatency {
    /// Keyed by client and operation number.
    pending: BTreeMap<(NodeId, u32), PendingOperation>,
    overall: Histogram,
    /// Operations that succeeded only after a retry.
    retried: u64,
    buckets: Vec<Histogram>,
    failures_per_bucket: Vec<u32>,
    /// In order of completion.
    pub(super) finished_operations: Vec<FinishedOperation>,
}

/// Returns `list[index]`, growing the list with defaults if needed.
fn get_or_grow<T: Clone + Default>(list: &mut Vec<T>, index: usize) -> &mut T {
    if list.len() <= index {
        list.resize(index + 1, T::default());
    }
    &mut list[index]
}

/// Pads `list` to at least `buckets` entries, so that charts show trailing inactivity.
fn padded<T: Clone + Default>(mut list: Vec<T>, buckets: usize) -> Vec<T> {
    list.resize(list.len().max(buckets), T::default());
    list
}

impl TimeSeries {
    fn load_cell(&mut self, node: NodeId, bucket: usize) -> &mut LoadCell {
        let node_cells = get_or_grow(&mut self.loads, node.index());
        get_or_grow(node_cells, bucket)
    }

    /// Reads up to `max_events` events. Returns true once caught up with the trace.
    fn read(&mut self, trace: &Trace<Process>, run: &Run, end: Time, max_events: u32) -> bool {
        self.bucket_micros = end.0.div_ceil(CHART_BUCKETS).max(1);
        let last = trace.len().min(self.next.saturating_add(max_events));
        for event in trace.since(self.next).take((last - self.next) as usize) {
            // An event at the very end must not open a bucket, which would look like an outage.
            let bucket = (event.at.0.min(end.0.saturating_sub(1)) / self.bucket_micros) as usize;
            match &event.kind {
                SimEventKind::Delivered { .. } => {
                    let sent = trace.get(event.cause).map(|event| &event.kind);
                    let cell = self.load_cell(event.node, bucket);
                    cell.messages += 1;
                    if let Some(SimEventKind::Sent { bytes, .. }) = sent {
                        cell.bytes += u64::from(*bytes);
                    }
                }
                SimEventKind::Traced(traced) => {
                    let Some(entry) = run.nodes.get(event.node) else { continue };
                    let cluster = get_or_grow(&mut self.clusters, entry.cluster);
                    let latency = match traced {
                        TraceEvent::Client(traced) => {
                            cluster.record_event(event.node, event.at, bucket, traced)
                        }
                        // Labs that do not use the shared client trace their own outcomes.
                        traced => traced
                            .attempt_outcome()
                            .and_then(|attempt| cluster.record_outcome(event.at, bucket, attempt)),
                    };
                    // Attribute the operation to the node whose reply completed it.
                    let cause = || trace.get(event.cause).map(|event| &event.kind);
                    if let Some(latency) = latency
                        && let Some(SimEventKind::Delivered { from }) = cause()
                    {
                        let cell = self.load_cell(*from, bucket);
                        cell.completed += 1;
                        cell.total_latency = cell.total_latency + latency;
                    }
                }
                SimEventKind::Fault(fault) => {
                    self.faults.record_fault(&run.world, event.node, event.at, fault);
                }
                _ => {}
            }
        }
        self.next = last;
        // Nothing is missing before the first unread event, or before the run's time if all are
        // read.
        let until = trace.get(last).map_or(run.ended_at.unwrap_or(run.now()), |next| next.at);
        self.complete_buckets = (until.0 / self.bucket_micros) as usize;
        last == trace.len()
    }
}

impl ClusterLatency {
    /// Records a completed operation and returns its latency if it succeeded.
    fn record_outcome(
        &mut self,
        now: Time,
        bucket: usize,
        attempt: AttemptOutcome,
    ) -> Option<Duration> {
        let latency = match attempt {
            AttemptOutcome::Succeeded(latency) => Some(latency),
            AttemptOutcome::Failed => None,
        };
        self.finished_operations.push(FinishedOperation { finished_at: now, latency });
        match latency {
            Some(latency) => {
                self.overall.add(latency);
                get_or_grow(&mut self.buckets, bucket).add(latency);
            }
            None => *get_or_grow(&mut self.failures_per_bucket, bucket) += 1,
        }
        latency
    }

    /// Returns the latency if the event completes an operation successfully.
    fn record_event(
        &mut self,
        client: NodeId,
        now: Time,
        bucket: usize,
        event: &ClientEvent,
    ) -> Option<Duration> {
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
                self.record_outcome(now, bucket, attempt)
            }
            // The client never sent the operation, for example because its queue was full.
            ClientEvent::Rejected { .. } => {
                self.record_outcome(now, bucket, AttemptOutcome::Failed)
            }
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
    /// Reads up to `max_events` events into the chart data. Returns true once caught up with the
    /// trace.
    pub fn update_time_series(&mut self, max_events: u32) -> bool {
        let (trace, run) = (self.timeline.trace(), self.timeline.frontier());
        self.time_series.read(trace, run, self.script.end, max_events)
    }

    /// Client latency per cluster, as of the last `update_time_series`.
    #[must_use]
    pub fn latencies(&self) -> Vec<LatencyView> {
        let scenario = &self.script.scenario;
        let source = self.metric_source(self.timeline.frontier());
        let complete_buckets = self.time_series.complete_buckets;
        let clusters = scenario.clusters.iter().zip(&self.time_series.clusters);
        let mut views = Vec::new();
        for (cluster, (spec, latency)) in clusters.enumerate() {
            if latency.finished_operations.is_empty() {
                continue;
            }
            let attempt_timeout = spec.common.timeouts.attempt;
            let answer_counts = latency.buckets.iter().map(|bucket| bucket.sample_count() as u32);
            let bucket_percentiles = latency.buckets.iter().map(percentiles);
            views.push(LatencyView {
                cluster,
                name: spec.name.clone(),
                bucket_width: Duration(self.time_series.bucket_micros),
                percentiles: padded(bucket_percentiles.collect(), complete_buckets),
                completed: padded(answer_counts.collect(), complete_buckets),
                failed: padded(latency.failures_per_bucket.clone(), complete_buckets),
                overdue: source.overdue_op_count(cluster),
                cdf: latency.overall.cumulative_counts().collect(),
                timeout_dominating_p99: latency.dominant_timeout(attempt_timeout),
                closed_loop: scenario.is_closed_loop(&spec.name),
            });
        }
        views
    }

    /// Intervals with an active fault, as of the last `update_time_series`.
    #[must_use]
    pub fn fault_intervals(&self) -> &[FaultInterval] {
        &self.time_series.faults.intervals
    }

    /// Load per storage node, as of the last `update_time_series`.
    #[must_use]
    pub fn node_loads(&self) -> Vec<ClusterLoadView> {
        let mut views = Vec::new();
        for (cluster, name) in self.script.scenario.cluster_names().enumerate() {
            let mut nodes = Vec::new();
            for (node, entry) in (0..).map(NodeId).zip(self.timeline.frontier().nodes.all()) {
                if entry.cluster == cluster && matches!(entry.role, Role::Storage | Role::Replica) {
                    nodes.push(NodeLoadSeries {
                        name: entry.short_name.to_string(),
                        cells: self.load_cells(node),
                    });
                }
            }
            if nodes.iter().any(|node| !node.cells.is_empty()) {
                let bucket_width = Duration(self.time_series.bucket_micros);
                views.push(ClusterLoadView { name: name.to_string(), bucket_width, nodes });
            }
        }
        views
    }

    /// A node's load per bucket. Queue lengths are not in the trace, so the run supplies them.
    fn load_cells(&self, node: NodeId) -> Vec<LoadCell> {
        let mut cells = self.time_series.loads.get(node.index()).cloned().unwrap_or_default();
        let queue_peaks = self.timeline.frontier().metrics.queue_peaks.for_node(node);
        for (cell, peak) in cells.iter_mut().zip(queue_peaks) {
            cell.peak_queue_len = *peak;
        }
        cells
    }
}

/// p50, p99 and p99.9; `None` for an empty histogram.
pub(super) fn percentiles(histogram: &Histogram) -> Option<[Duration; 3]> {
    (histogram.sample_count() > 0)
        .then(|| [500, 990, 999].map(|per_mille| histogram.quantile(per_mille)))
}
