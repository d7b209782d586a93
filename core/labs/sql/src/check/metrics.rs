//! Measures a SQL cluster from its trace events and messages.
//!
//! [`SqlMetrics`] passes each event to the submodule that it concerns, and answers a query for a
//! keyword, such as `p99`, by asking them in turn. `keywords::METRICS` describes every metric.
//!
//! A *request* is a scripted statement, or a workload transaction with its retries. Each log entry
//! counts once, when the first replica applies it. Values are `Number`s, which count in millionths.

pub(crate) mod early_audits;
mod effects;
mod errors;
mod feeds;
mod hedges;
mod migration;
mod samples;
mod shard_load;
mod statements;
mod transactions;
mod transfer;
mod untested;

use crate::language::keywords::STATEMENT_METRICS;
use crate::parts::{ClusterState, Observation, Observers};
use crate::system::event::{SqlEvent, StatementOutcome};
use crate::system::hosting::observation::{self, ServerDisks};
use crate::system::service::{LogOutput, SqlService};
use crate::{Message, Spec};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::text::contains_keyword;
use shardlab_base::{NodeId, Time};
use shardlab_raft::Role;
use shardlab_runtime::lab::hooks::Transmission;
use shardlab_runtime::lab::metrics::Alert;
use shardlab_runtime::lab::{
    AttemptOutcome, DataCounts, EventEffect, MetricHooks, MetricInput, MetricSubject,
    MetricsCollector,
};
use shardlab_runtime::lab::{ClusterView, EventMeta};
use shardlab_runtime::metric::{Backlog, CommonMetrics, Histogram, QueryResult};
use shardlab_sharding::app::ApplyResult;
use shardlab_sharding::applied::AppliedIndexes;
use shardlab_sharding::message::ShardingEvent;
use shardlab_workload::{Outcome, TrafficEvent, TrafficMetrics};

/// The number of completed statements that the page can list.
const MAX_HISTORY: usize = 64;

/// A scripted statement's outcome and its place in the trace.
#[derive(Clone, Debug)]
pub struct CompletedStatement {
    pub at: Time,
    /// Sequence number of the completion event.
    pub seq: u32,
    pub outcome: Rc<StatementOutcome>,
}

/// All measurements of one cluster.
#[derive(Clone, Debug, Default)]
pub struct SqlMetrics {
    /// The last `MAX_HISTORY` statements, oldest first.
    pub completed: Vec<CompletedStatement>,
    pub workload: TrafficMetrics,
    pub(crate) recorder: crate::view::profile::Recorder,
    pub(crate) heat: crate::view::heat::StatementSeries,
    /// The observers of the deployed parts, which keep their own metrics.
    pub parts: Observers,
    statements: statements::StatementMetrics,
    /// The node of the scripted clients, once one has started a statement.
    client_node: Option<NodeId>,
    /// Scripted statements that succeeded while a workload was running.
    statements_during_workload: u64,
    pub(crate) transfer: transfer::TransferMetrics,
    /// The log entries that have been counted, since a new leader may report one again.
    applied: AppliedIndexes,
    transactions: transactions::TransactionMetrics,
    migration: migration::MigrationMetrics,
    feeds: feeds::FeedLag,
    hedges: hedges::HedgeCounts,
    pub(crate) early_audits: early_audits::EarlyAudits,
    pub(crate) shard_load: shard_load::ShardLoad,
    errors: errors::ErrorLog,
    elections: u64,
    follower_reads: u64,
    /// The trace events that a failed expectation points to.
    first_failure_seq: Option<u32>,
    first_timeout_seq: Option<u32>,
    /// Stands in for the current time where the runtime passes none. Heartbeats keep it recent.
    last_event_at: Time,
}

/// The value of `p50`, `p99` or, for the keyword `latency`, the mean.
fn latency_metric(keyword: &str, latencies: &Histogram) -> Number {
    let latency = match keyword {
        "p50" => latencies.quantile(/* permille */ 500),
        "p99" => latencies.quantile(/* permille */ 990),
        _ => latencies.mean(),
    };
    Number::time(latency.0)
}

impl SqlMetrics {
    /// Looks up a metric of the whole cluster.
    #[must_use]
    pub fn get(&self, keyword: &str, now: Time) -> Option<Number> {
        match keyword {
            "elections" => Some(Number::count(self.elections)),
            "follower-reads" => Some(Number::count(self.follower_reads)),
            "latency" | "p50" | "p99" => Some(latency_metric(keyword, &self.latencies(now))),
            _ => self
                .request_metric(keyword, now)
                .or_else(|| self.transactions.get(keyword))
                .or_else(|| self.shard_load.get(keyword))
                .or_else(|| self.transfer.get(keyword))
                .or_else(|| self.migration.get(keyword, now))
                .or_else(|| self.feeds.get(keyword, now))
                .or_else(|| self.parts.metric(keyword, None, now)),
        }
    }

    fn latencies(&self, now: Time) -> Histogram {
        let mut latencies = self.workload.latencies(now);
        self.statements.add_latencies(&mut latencies, now);
        latencies
    }

    /// Adds up the scripts and the workload. A workload limits throughput to the time that it ran.
    fn request_metric(&self, keyword: &str, now: Time) -> Option<Number> {
        let scripted = match keyword {
            "throughput" if self.workload.has_started() => Some(Number::per_second(
                self.statements_during_workload,
                self.workload.active_time(now),
            )),
            // Beside a workload's metrics, these would seem to describe the workload.
            "shards-touched" | "rows-moved" | "bytes-moved" | "rows-read" | "query-time"
            | "scatters" | "shard-reads"
                if self.workload.has_started() =>
            {
                None
            }
            _ => self.statements.get(keyword, now),
        };
        let from_workload = self.workload_metric(keyword, /* template */ None, now);
        // Most keywords have only one source, and the others yield `None`.
        let summands = scripted.into_iter().chain(from_workload).chain(self.hedges.get(keyword));
        summands.reduce(|sum, next| Number {
            millionths: sum.millionths.saturating_add(next.millionths),
            ..sum
        })
    }

    /// A metric of the workload, or of one of its templates, adjusted for what the workload cannot
    /// know itself.
    fn workload_metric(&self, keyword: &str, template: Option<&str>, now: Time) -> Option<Number> {
        let get = |keyword| match template {
            Some(_) => self.workload.request_metric(keyword, template, now),
            None => self.workload.get(keyword, now),
        };
        let mut value = get(keyword)?;
        if keyword == "failed" {
            // A request with an unknown outcome counts as failed.
            value.millionths += get("unknown-commits")?.millionths;
        } else if keyword == "rows-written-per-request" {
            // A part such as a write buffer answers a request at once and writes its rows later.
            let outcomes = ["commits", "rollbacks", "failed", "unknown-commits"].map(get);
            let requests: i64 =
                outcomes.iter().flatten().map(|count| count.millionths / 1_000_000).sum();
            value.millionths += self.parts.deferred_rows(template) / requests.max(1);
        }
        Some(value)
    }

    fn on_completed(&mut self, completed: CompletedStatement) {
        let outcome = &completed.outcome;
        if outcome.is_from_client() {
            self.statements.complete(outcome, completed.at);
            self.statements_during_workload +=
                u64::from(self.workload.is_running() && outcome.result.reply().is_some());
            if outcome.is_timed_out() {
                self.first_timeout_seq.get_or_insert(completed.seq);
            }
        }
        if self.completed.len() == MAX_HISTORY {
            self.completed.remove(0);
        }
        self.completed.push(completed);
    }

    fn on_attempt(
        &mut self,
        outcome: AttemptOutcome,
        at: Time,
        seq: u32,
        common: &mut CommonMetrics,
    ) {
        let bucket = common.series.bucket_mut(at);
        match outcome {
            AttemptOutcome::Succeeded(latency) => {
                bucket.succeeded += 1;
                bucket.latency_sum += latency.0;
                bucket.latency_max = bucket.latency_max.max(latency.0);
            }
            AttemptOutcome::Failed => {
                bucket.failed += 1;
                self.first_failure_seq.get_or_insert(seq);
            }
        }
    }

    fn on_sharding(
        &mut self,
        event: &ShardingEvent<SqlService>,
        meta @ EventMeta { at, .. }: EventMeta,
        common: &mut CommonMetrics,
    ) {
        match event {
            ShardingEvent::RoleChanged { role: Role::Leader, .. } => {
                self.elections += 1;
                common.series.bucket_mut(at).elections += 1;
            }
            ShardingEvent::Applied { group, index, result }
                if self.applied.advance(*group, *index) =>
            {
                self.migration.on_applied(result, at, &mut common.series);
                if let ApplyResult::Service(output) = result {
                    self.on_output(output, at);
                    observation::report_output(&mut self.parts, meta, output);
                }
            }
            _ => {}
        }
    }

    fn on_output(&mut self, output: &LogOutput, at: Time) {
        match output {
            LogOutput::Shard(applied) => {
                self.transactions.on_call(applied);
                self.migration.on_call(applied);
                self.shard_load.on_applied(applied);
                self.feeds.on_changes(&applied.effects.changes, at);
            }
            LogOutput::Maintained { collected_versions } => {
                self.transactions.collected_versions += collected_versions;
            }
            LogOutput::Metadata(metadata) => {
                self.migration.on_metadata(metadata, at);
                self.feeds.on_metadata(metadata, at);
            }
        }
    }
}

impl MetricsCollector for SqlMetrics {
    type Event = SqlEvent;

    fn record_event(
        &mut self,
        node: NodeId,
        at: Time,
        seq: u32,
        event: &SqlEvent,
        common: &mut CommonMetrics,
    ) {
        self.last_event_at = at;
        let meta = EventMeta { at, seq, node };
        observation::report_event(&mut self.parts, meta, event);
        self.recorder.on_event(event, meta, &self.workload, MAX_HISTORY);
        self.transfer.on_event(event);
        self.errors.observe(event, at);
        if let Some(outcome) = Self::attempt_outcome(event) {
            self.on_attempt(outcome, at, seq, common);
        }
        match event {
            SqlEvent::Sharding(event) => self.on_sharding(event, meta, common),
            SqlEvent::Started { client, text } => {
                self.client_node = Some(node);
                self.statements.start(client, text, at);
            }
            SqlEvent::Completed(outcome) => {
                self.on_completed(CompletedStatement { at, seq, outcome: Rc::clone(outcome) });
            }
            SqlEvent::Workload(event) => {
                if matches!(event, TrafficEvent::Started { .. }) {
                    self.shard_load.on_traffic_started();
                }
                self.early_audits.on_event(seq, event);
                self.workload.observe(at, event);
            }
            SqlEvent::Deadlock(_) => self.transactions.deadlocks += 1,
            SqlEvent::Resolving(_, txn) => self.transactions.on_abandoned(txn.id),
            SqlEvent::Job { progress, .. } => self.migration.on_progress(progress, at),
            _ => {}
        }
    }

    fn effect(event: &SqlEvent) -> EventEffect<'_> {
        effects::effect_of(event)
    }

    fn data_counts(&self, shared: DataCounts) -> DataCounts {
        DataCounts { moved_bytes: self.migration.moved_bytes, ..shared }
    }

    fn alerts(&self, _: Time) -> Vec<Alert> {
        self.errors.alerts()
    }

    /// Adds up the totals of the clusters, and takes the maximum of any other metric.
    fn aggregate<'m>(
        keyword: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        /// Amounts that describe a peak or a single statement, so that their sum means nothing.
        const NOT_TOTALS: [&str; 9] = [
            "connections-per-shard",
            "peak-fetch-rate",
            "pinned-versions",
            "restore-discrepancy",
            "result",
            "shards-touched",
            "rows-moved",
            "bytes-moved",
            "rows-read",
        ];
        let values = clusters.clone().filter_map(|metrics| metrics.get(keyword, now));
        if NOT_TOTALS.contains(&keyword) {
            values.max_by_key(|value| value.millionths)
        } else {
            values.reduce(Number::combine)
        }
    }

    /// A retry or a deliberate rollback of the workload is neither a success nor a failure.
    /// A completed schema change is left out too, as `statements` explains.
    fn attempt_outcome(event: &SqlEvent) -> Option<AttemptOutcome> {
        match event {
            SqlEvent::Completed(outcome) if outcome.is_from_client() => {
                Some(match outcome.result.reply() {
                    Some(_) if statements::is_schema_change(&outcome.text) => return None,
                    Some(_) => AttemptOutcome::Succeeded(outcome.latency),
                    None => AttemptOutcome::Failed,
                })
            }
            SqlEvent::Workload(TrafficEvent::Ended { outcome, latency, .. }) => match outcome {
                Outcome::Committed => Some(AttemptOutcome::Succeeded(*latency)),
                Outcome::Failed(_) | Outcome::Unknown(_) => Some(AttemptOutcome::Failed),
                Outcome::RolledBack | Outcome::Retrying(_) => None,
            },
            _ => None,
        }
    }

    fn evidence(&self, keyword: &str, _: &CommonMetrics) -> Option<u32> {
        match keyword {
            "failed" => self.first_failure_seq,
            "statement-timeouts" => self.first_timeout_seq,
            _ if contains_keyword(STATEMENT_METRICS, keyword) => {
                let last =
                    self.completed.iter().rfind(|statement| statement.outcome.is_from_client());
                last.map(|statement| statement.seq)
            }
            _ => None,
        }
    }

    fn vacuous_reason(&self, keyword: &str) -> Option<&'static str> {
        self.untested_reason(keyword)
    }

    fn backlog(&self, keyword: &str, name: Option<&str>, now: Time) -> Backlog {
        let scripted = self.statements.backlog(name, now);
        match keyword {
            // These metrics do not count the requests of a workload, however they end.
            "statement-timeouts" | "incomplete" => scripted,
            _ => self.workload.backlog(name, now).merge(scripted),
        }
    }

    fn query_result(&self, client: Option<&str>) -> Option<QueryResult> {
        self.statements.query_result(client)
    }

    fn unknown_value_reason(
        &self,
        keyword: &str,
        name: Option<&str>,
        now: Time,
    ) -> Option<&'static str> {
        if name.is_some_and(|template| self.workload.awaits_first_attempt(template)) {
            return Some("no request has ended");
        }
        if let Some(reason) = self.omitted_work_reason(keyword, name, now) {
            return Some(reason);
        }
        if let Some(reason) = self.parts.unknown_value_reason(keyword, name, now) {
            return Some(reason);
        }
        self.statements.unknown_value_reason(keyword, name, now).or_else(|| {
            // `vacuous_reason` covers the whole cluster. The name may belong to another cluster.
            let name = name?;
            let is_part = self.parts.iter().any(|part| *part.deployment.name == *name);
            let is_template = self.workload.has_kind(name);
            if !is_part && !is_template {
                return None;
            }
            samples::missing_reason(keyword, &|other| {
                self.subject_metric(other, MetricSubject::Object(name), now)
            })
        })
    }

    /// The metric for a template, scripted client or part, as in `result(ann)`.
    fn subject_metric(
        &self,
        keyword: &str,
        subject: MetricSubject<'_>,
        now: Time,
    ) -> Option<Number> {
        let MetricSubject::Object(name) = subject else { return None };
        self.workload_metric(keyword, Some(name), now)
            .or_else(|| self.statements.client_metric(keyword, name, now))
            .or_else(|| self.parts.metric(keyword, Some(name), now))
    }
}

impl MetricHooks for Spec {
    #[inline]
    fn measure(metrics: &mut SqlMetrics, input: MetricInput<'_, crate::Process>) {
        match input {
            MetricInput::Fault { cluster, node, fault } => {
                metrics.parts.on_fault(node, cluster.now(), fault);
            }
            MetricInput::Checked { monitor, cluster } => sync_metrics(metrics, monitor, &cluster),
            MetricInput::Sent { message, transmission } => {
                record_sent(metrics, message, transmission);
            }
            MetricInput::Processed { at, .. } => metrics.last_event_at = at,
            _ => {}
        }
    }
}

fn sync_metrics(
    metrics: &mut SqlMetrics,
    checkers: &crate::check::invariants::Checkers,
    cluster: &ClusterView<'_, crate::Process>,
) {
    metrics.transfer.locate_nodes(cluster);
    let config = cluster.nodes().find_map(|node| cluster.config(node));
    let workload = match config.and_then(|config| cluster.machine(config.clients)) {
        Some(crate::Process::Clients(clients)) => clients.workload(),
        _ => None,
    };
    metrics.errors.observe_workload(workload, cluster.now());
    // A statement has no trace event until it leaves its client's queue.
    if let Some(node) = metrics.client_node
        && let Some(crate::Process::Clients(clients)) = cluster.machine(node)
    {
        metrics.statements.set_queued(|client| clients.queued_statements_of(client));
    }
    metrics.early_audits.prune(|| checkers.cited_audit_events());
    metrics.parts.reload_rows(&checkers.tables(cluster.now()));
    metrics.parts.prune(&checkers.tables(cluster.now()));
    metrics
        .early_audits
        .sample_backlog(|| checkers.has_audit_backlog(&metrics.parts, cluster.now()));
    if metrics.parts.iter().next().is_some() {
        let state = ClusterState {
            nodes: cluster.node_table(),
            disks: &ServerDisks { cluster },
            geography: &metrics.transfer.geography,
            queued_tasks: &Vec::from_iter(observation::queued_tasks(cluster)),
        };
        metrics.parts.inspect(cluster.now(), state);
    }
}

fn record_sent(metrics: &mut SqlMetrics, message: &Message, transmission: Transmission) {
    if let Message::Shard(_, call) = message {
        metrics.shard_load.on_sent(call);
    } else if let Message::ShardReply(reply) = message {
        metrics.shard_load.on_reply(reply);
        metrics.follower_reads += u64::from(reply.is_from_follower);
    }
    metrics.recorder.on_sent(message, transmission);
    let in_workload = metrics.workload.has_traffic();
    if let Some(charge) = metrics.transfer.on_sent(message, transmission, in_workload) {
        metrics
            .parts
            .notify(transmission.sent, Observation::Charged(charge, &metrics.transfer.geography));
    }
    for observer in metrics.parts.iter_mut() {
        observer.on_sent(&observation::sent_message(message), transmission);
    }
    if let Message::Result { connection, seq, outcome } = message {
        // Filling the tables is a burst that would otherwise pass for the hot spot.
        if in_workload {
            metrics.heat.record(*connection, *seq, outcome, transmission.sent.at);
        }
        metrics.early_audits.on_result(outcome);
        // The hedges of a scripted statement are counted when it completes.
        if !metrics.statements.is_scripted(&outcome.client) {
            metrics.hedges.on_result(*connection, *seq, outcome);
        }
    }
}
