//! Chart data: latency and per-node load in time buckets.
//!
//! Derived from the trace lazily and incrementally, so runs without charts pay nothing.
//! The data covers the run up to the timeline's frontier, the furthest state simulated so far,
//! regardless of the playback position.

use super::Session;
use super::fault_intervals::FaultTracker;
use super::run::Run;
use super::view_model::{ClusterLoadView, FaultInterval, LatencyView, LoadCell, Role};
use crate::client::{ClientEvent, OpKind};
use crate::lab::{AttemptOutcome, Process, TraceEvent};
use crate::metric::Histogram;
use crate::metric::peaks::CHART_BUCKETS;
use crate::scenario::Command;
use alloc::collections::BTreeMap;
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_sim::{SimEventKind, Trace};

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

#[derive(Clone, Debug, Default)]
pub(super) struct ClusterLatency {
    /// Scheduled start, kind and retry flag of each pending operation, by client and operation
    /// number. Measuring from the scheduled start avoids coordinated omission.
    pending: BTreeMap<(NodeId, u32), (Time, OpKind, bool)>,
    overall: Histogram,
    /// Operations that succeeded only after a retry.
    retried: u64,
    buckets: Vec<Histogram>,
    failures_per_bucket: Vec<u32>,
    /// Completion time and latency, in time order. Failed operations have no latency.
    pub(super) finished_operations: Vec<(Time, Option<Duration>)>,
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
    /// Reads up to `max_events` events. Returns true once caught up with the trace.
    fn read(&mut self, trace: &Trace<Process>, run: &Run, end: Time, max_events: u32) -> bool {
        self.bucket_micros = end.0.div_ceil(CHART_BUCKETS).max(1);
        let last = trace.len().min(self.next.saturating_add(max_events));
        for event in trace.since(self.next).take((last - self.next) as usize) {
            let bucket = (event.at.0 / self.bucket_micros) as usize;
            match &event.kind {
                SimEventKind::Delivered { .. } => {
                    let sent = trace.get(event.cause).map(|event| &event.kind);
                    let cell =
                        get_or_grow(get_or_grow(&mut self.loads, event.node.index()), bucket);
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
                        let cell = get_or_grow(get_or_grow(&mut self.loads, from.index()), bucket);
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
        self.finished_operations.push((now, latency));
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
                let retried = false;
                self.pending
                    .insert((client, invocation.op), (scheduled_at, invocation.kind, retried));
                None
            }
            ClientEvent::Completed { op, outcome } => {
                let (scheduled_at, kind, retried) = self.pending.remove(&(client, *op))?;
                let attempt = match outcome.is_failure(kind) {
                    true => AttemptOutcome::Failed,
                    false => AttemptOutcome::Succeeded(now.since(scheduled_at)),
                };
                self.retried +=
                    u64::from(retried && matches!(attempt, AttemptOutcome::Succeeded(_)));
                self.record_outcome(now, bucket, attempt)
            }
            // The client never sent the operation, for example because its queue was full.
            ClientEvent::Rejected { .. } => {
                self.record_outcome(now, bucket, AttemptOutcome::Failed)
            }
            ClientEvent::Retried { op } => {
                if let Some((.., retried)) = self.pending.get_mut(&(client, *op)) {
                    *retried = true;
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
    /// Whether the scenario is mainly a comparison of metrics rather than a narrated walkthrough.
    /// That is the case if any of these holds:
    ///
    /// - It has a parameter sweep (`vary`).
    /// - One of its labs (the kinds of simulated system) asks for metrics to be shown first.
    /// - It has several key-value clusters, and more of them than captions, which are the lines of
    ///   narration. The clusters must also yield something to compare: either they receive traffic,
    ///   or they all only compute which node each key belongs to.
    #[must_use]
    pub fn is_comparison(&self) -> bool {
        let scenario = &self.script.scenario;
        let count = |predicate: fn(&Command) -> bool| {
            scenario.statements.iter().filter(|statement| predicate(&statement.command)).count()
        };
        let captions = count(|command| matches!(command, Command::Caption(_)));
        let has_traffic = count(|command| matches!(command, Command::Traffic(_))) > 0;
        let has_measurements = has_traffic
            || scenario.key_holding_clusters().all(|spec| spec.lab_spec.lab().is_analysis());
        let is_only_cluster = scenario.clusters.len() == 1;
        let metrics_first = scenario
            .clusters
            .iter()
            .any(|spec| spec.lab_spec.capabilities().shows_metrics_first(is_only_cluster));
        scenario.vary.is_some()
            || metrics_first
            || scenario.key_holding_clusters().count() > captions.max(1) && has_measurements
    }

    /// Reads up to `max_events` events into the chart data. Returns true once caught up with the
    /// trace.
    pub fn update_time_series(&mut self, max_events: u32) -> bool {
        let (trace, run) = (self.timeline.trace(), self.timeline.frontier());
        self.time_series.read(trace, run, self.script.end, max_events)
    }

    /// Client latency per cluster, as of the last `update_time_series`.
    #[must_use]
    pub fn latencies(&self) -> Vec<LatencyView> {
        let names = self.script.scenario.cluster_names();
        let clusters = names.zip(&self.time_series.clusters).enumerate();
        // `common.timeout` is the pair of per-attempt timeout and overall deadline.
        let timeout = |cluster| {
            self.script.scenario.cluster(cluster).map(|spec| spec.common.timeout_and_deadline.0)
        };
        let active = clusters.filter(|(_, (_, latency))| {
            latency.overall.sample_count() > 0 || !latency.failures_per_bucket.is_empty()
        });
        let (frontier, complete_buckets) =
            (self.timeline.frontier(), self.time_series.complete_buckets);
        let source = self.metric_source(frontier);
        let to_view = |(cluster, (name, latency)): (usize, (&str, &ClusterLatency))| LatencyView {
            cluster,
            name: name.to_string(),
            bucket_width: Duration(self.time_series.bucket_micros),
            percentiles: padded(
                latency.buckets.iter().map(percentiles).collect(),
                complete_buckets,
            ),
            completed: padded(
                latency.buckets.iter().map(|bucket| bucket.sample_count() as u32).collect(),
                complete_buckets,
            ),
            failed: padded(latency.failures_per_bucket.clone(), complete_buckets),
            // Operations pending past the timeout, plus those queued behind them.
            overdue: source.overdue_op_count(cluster),
            cdf: latency.overall.cumulative_counts().collect(),
            timeout_dominating_p99: timeout(cluster)
                .and_then(|timeout| latency.dominant_timeout(timeout)),
            closed_loop: self.script.scenario.is_closed_loop(name),
        };
        active.map(to_view).collect()
    }

    /// Intervals with an active fault, as of the last `update_time_series`.
    #[must_use]
    pub fn fault_intervals(&self) -> &[FaultInterval] {
        &self.time_series.faults.intervals
    }

    /// Load per storage node, as of the last `update_time_series`.
    #[must_use]
    pub fn node_loads(&self) -> Vec<ClusterLoadView> {
        let frontier = self.timeline.frontier();
        let nodes = &frontier.nodes;
        let names = self.script.scenario.cluster_names().enumerate();
        let node_loads = |cluster: usize| {
            let entries = (0..).zip(nodes.all());
            let storage_nodes = entries.filter(move |(_, entry)| {
                entry.cluster == cluster && matches!(entry.role, Role::Storage | Role::Replica)
            });
            let load = |node: u32| {
                let mut cells =
                    self.time_series.loads.get(node as usize).cloned().unwrap_or_default();
                for (cell, peak) in
                    cells.iter_mut().zip(frontier.metrics.queue_peaks.for_node(NodeId(node)))
                {
                    cell.peak_queue_len = *peak;
                }
                cells
            };
            storage_nodes
                .map(move |(node, entry)| (entry.short_name.to_string(), load(node)))
                .collect::<Vec<_>>()
        };
        let views = names.map(|(cluster, name)| ClusterLoadView {
            name: name.to_string(),
            bucket_width: Duration(self.time_series.bucket_micros),
            nodes: node_loads(cluster),
        });
        views.filter(|view| view.nodes.iter().any(|(_, cells)| !cells.is_empty())).collect()
    }
}

/// p50, p99 and p99.9; `None` for an empty histogram.
pub(super) fn percentiles(histogram: &Histogram) -> Option<[Duration; 3]> {
    (histogram.sample_count() > 0)
        .then(|| [500, 990, 999].map(|per_mille| histogram.quantile(per_mille)))
}
