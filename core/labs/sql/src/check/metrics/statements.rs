//! Counts, latencies and costs of scripted statements, in total and per client.
//!
//! A timeout counts towards latency. An error does not, so that fast refusals cannot improve it.
//!
//! The client of a schema change waits for its whole job, which may run for minutes and delay
//! nobody. That wait is left out of the cluster's latency, or an online index build would look like
//! an outage.
//!
//! Metrics such as `result` describe the last statement that ended. They are unknown while a later
//! one is running, so that a query that hangs cannot pass with the result of its predecessor.

use super::latency_metric;
use crate::system::event::{StatementOutcome, StatementResult};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::ToString;
use shardlab_base::Time;
use shardlab_base::number::{DisplayUnit, Number};
use shardlab_runtime::metric::{Backlog, Histogram, QueryResult, RequestLatency};
use shardlab_sql::{Dialect, Value};

/// The metrics that describe a single statement.
const LAST_STATEMENT_METRICS: [&str; 6] =
    ["shards-touched", "rows-moved", "bytes-moved", "rows-read", "query-time", "result"];

/// The metrics of a single statement that grow for as long as the shards work on it.
const WORK_METRICS: [&str; 3] = ["rows-moved", "bytes-moved", "rows-read"];

/// The statistics of each scripted client, and of all of them together.
#[derive(Clone, Debug, Default)]
pub(super) struct StatementMetrics {
    total: Stats,
    /// The statements of all clients, other than schema changes.
    traffic: Stats,
    clients: BTreeMap<Rc<str>, Client>,
}

#[derive(Clone, Debug)]
struct Client {
    /// Identifies the client to `RequestLatency`, which does not take names.
    number: u32,
    stats: Stats,
}

pub(super) fn is_schema_change(text: &str) -> bool {
    let statements = shardlab_sql::parse::parse(text, Dialect::Postgres).unwrap_or_default();
    statements.iter().any(|parsed| parsed.statement.changes_schema())
}

impl StatementMetrics {
    pub(super) fn start(&mut self, client: &Rc<str>, text: &Rc<str>, at: Time) {
        self.update(client, text, |stats, number| {
            // An earlier statement is still open only if the clients' node crashed.
            stats.requests.abandon(number, at);
            stats.requests.begin(number, at);
            stats.running =
                Some(RunningStatement { client: number, text: Rc::clone(text), started_at: at });
        });
    }

    pub(super) fn complete(&mut self, outcome: &Rc<StatementOutcome>, at: Time) {
        self.update(&outcome.client, &outcome.text, |stats, number| {
            stats.complete(number, outcome, at);
        });
    }

    /// Applies `update` to the client's statistics and to the total, passing the client's number.
    fn update(&mut self, client: &Rc<str>, text: &str, update: impl Fn(&mut Stats, u32)) {
        let new = Client { number: self.clients.len() as u32, stats: Stats::default() };
        let Client { number, stats } = self.clients.entry(Rc::clone(client)).or_insert(new);
        update(stats, *number);
        update(&mut self.total, *number);
        if !is_schema_change(text) {
            update(&mut self.traffic, *number);
        }
    }

    /// Updates the number of statements that wait behind each client's running one.
    pub(super) fn set_queued(&mut self, queued_by: impl Fn(&str) -> usize) {
        self.total.queued = 0;
        for (name, client) in &mut self.clients {
            client.stats.queued = queued_by(name) as u64;
            self.total.queued += client.stats.queued;
        }
    }

    pub(super) fn has_started(&self) -> bool {
        !self.clients.is_empty()
    }

    /// Whether any statement has ended, successfully or not.
    pub(super) fn has_outcome(&self) -> bool {
        self.total.last.is_some()
    }

    pub(super) fn is_scripted(&self, client: &str) -> bool {
        self.clients.contains_key(client)
    }

    /// Adds the statements to the workload's latencies. Schema changes count only if nothing else
    /// ran.
    pub(super) fn add_latencies(&self, latencies: &mut Histogram, now: Time) {
        latencies.merge(&self.traffic.requests.histogram(now));
        if latencies.sample_count() == 0 {
            *latencies = self.total.requests.histogram(now);
        }
    }

    pub(super) fn get(&self, keyword: &str, now: Time) -> Option<Number> {
        if keyword != "starved-clients" {
            return self.total.get(keyword, now);
        }
        let starved = self.clients.values().filter(|client| client.stats.requests.starved(now) > 0);
        Some(Number::count(starved.count() as u64))
    }

    pub(super) fn client_metric(&self, keyword: &str, client: &str, now: Time) -> Option<Number> {
        self.clients.get(client)?.stats.get(keyword, now)
    }

    /// The stalled statements of one client, or of all.
    pub(super) fn backlog(&self, client: Option<&str>, now: Time) -> Backlog {
        let Some(stats) = self.stats(client) else { return Backlog::default() };
        let mut backlog = stats.requests.backlog(now);
        // The statements that wait behind a stalled one may time out too. Across all clients, this
        // errs on the high side, because it includes the queues that still advance.
        if backlog.stalled > 0 {
            backlog.stalled += stats.queued;
        }
        backlog
    }

    pub(super) fn unknown_value_reason(
        &self,
        keyword: &str,
        client: Option<&str>,
        now: Time,
    ) -> Option<&'static str> {
        let stats = self.stats(client)?;
        let lacks_value = client.is_some() && stats.get(keyword, now).is_none();
        let has_timed_out = stats.last.as_ref().is_some_and(|last| last.is_timed_out());
        if LAST_STATEMENT_METRICS.contains(&keyword) && stats.awaits_last_statement(now) {
            Some("the last statement has not been answered")
        } else if WORK_METRICS.contains(&keyword) && has_timed_out {
            Some("the last statement timed out before it had done all its work")
        } else if lacks_value && matches!(keyword, "latency" | "p50" | "p99") {
            Some("no request succeeded")
        } else {
            None
        }
    }

    /// The first value that the last statement returned, if it was a query that succeeded.
    pub(super) fn query_result(&self, client: Option<&str>) -> Option<QueryResult> {
        let reply = self.stats(client)?.last.as_ref()?.result.reply()?;
        if reply.columns.is_empty() {
            return None;
        }
        Some(match reply.rows.first().and_then(|row| row.first()) {
            None | Some(Value::Null) => QueryResult::Missing,
            // A bound cannot be a boolean, and as a text, false would satisfy `result != 0`.
            Some(Value::Boolean(truth)) => QueryResult::Number(u8::from(*truth).to_string()),
            Some(Value::Integer(number)) => QueryResult::Number(number.to_string()),
            Some(Value::Numeric(number)) => QueryResult::Number(number.to_string()),
            // A float prints as the shortest decimal that identifies it, so 2.01 stays 2.01.
            Some(Value::Float4(number)) => QueryResult::Number(number.to_string()),
            Some(Value::Real(number)) => QueryResult::Number(number.to_string()),
            // SQL ignores the trailing spaces of CHAR(n) in comparisons.
            Some(Value::Padded(text)) => QueryResult::Text(text.trim_end_matches(' ').to_string()),
            Some(value) => QueryResult::Text(value.to_text(Dialect::Postgres)),
        })
    }

    fn stats(&self, client: Option<&str>) -> Option<&Stats> {
        match client {
            Some(client) => self.clients.get(client).map(|client| &client.stats),
            None => Some(&self.total),
        }
    }
}

/// The statement that started last, for as long as it has no outcome.
#[derive(Clone, Debug)]
struct RunningStatement {
    client: u32,
    text: Rc<str>,
    started_at: Time,
}

/// The statistics of one client, or of all.
#[derive(Clone, Debug, Default)]
struct Stats {
    last: Option<Rc<StatementOutcome>>,
    running: Option<RunningStatement>,
    requests: RequestLatency,
    /// The statements that have been submitted, but wait for an earlier one of their client.
    queued: u64,
    errors: u64,
    timeouts: u64,
    /// Committed transactions that wrote or locked something.
    commits: u64,
    unknown_commits: u64,
    partial_results: u64,
    /// Statements that read from every shard.
    scatters: u64,
    shard_reads: u64,
    hedges: u64,
    hedges_won: u64,
}

impl Stats {
    fn complete(&mut self, client: u32, outcome: &Rc<StatementOutcome>, at: Time) {
        let StatementOutcome { result, hedge_stats, .. } = &**outcome;
        if let Some(reply) = result.reply() {
            self.requests.succeed(client, outcome.latency, at);
            self.commits += u64::from(outcome.trace.commit.is_some());
            self.scatters += u64::from(reply.traffic.scatters);
        } else if outcome.is_timed_out() {
            self.requests.abandon(client, at);
            self.timeouts += 1;
        } else {
            self.requests.refuse(client, at);
            self.errors += 1;
        }
        self.unknown_commits += u64::from(matches!(result, StatementResult::Unknown(_)));
        self.partial_results += u64::from(matches!(result, StatementResult::Partial { .. }));
        self.shard_reads += u64::from(hedge_stats.reads);
        self.hedges += hedge_stats.hedges.len() as u64;
        self.hedges_won += hedge_stats.hedges.iter().filter(|hedge| hedge.won).count() as u64;
        self.last = Some(Rc::clone(outcome));
        // In the total, another client may have started a statement since.
        if self.running.as_ref().is_some_and(|running| running.client == client) {
            self.running = None;
        }
    }

    /// Whether `last` is out of date. A statement that repeats may be in flight at any time, so its
    /// previous outcome stands until the repetition has taken twice as long.
    fn awaits_last_statement(&self, now: Time) -> bool {
        let Some(running) = &self.running else { return false };
        self.last.as_ref().is_none_or(|last| {
            last.text != running.text || now.since(running.started_at).0 > 2 * last.latency.0
        })
    }

    fn get(&self, keyword: &str, now: Time) -> Option<Number> {
        Some(Number::count(match keyword {
            "failed" => self.errors + self.timeouts,
            "statement-timeouts" => self.timeouts,
            "unfinished-requests" => {
                self.requests.unfinished().saturating_sub(self.timeouts) + self.queued
            }
            "commits" => self.commits,
            "unknown-commits" => self.unknown_commits,
            "incomplete" => self.partial_results,
            "scatters" => self.scatters,
            "shard-reads" => self.shard_reads,
            "hedges" => self.hedges,
            "hedges-won" => self.hedges_won,
            "throughput" => {
                return Some(Number::per_second(self.requests.succeeded(), now.since(Time::ZERO)));
            }
            "latency" | "p50" | "p99" => {
                let latencies = self.requests.histogram(now);
                return (latencies.sample_count() > 0).then(|| latency_metric(keyword, &latencies));
            }
            _ => return statement_metric(keyword, self.last.as_ref()?),
        }))
    }
}

/// Rounds instead of truncating, because 2.01 is slightly less than that in binary floating point.
/// Returns `None` for NaN, and for a number that is too large for a metric.
fn nearest_millionths(number: f64) -> Option<i64> {
    let half = if number < 0.0 { -0.5 } else { 0.5 };
    let millionths = number * 1e6 + half;
    (i64::MIN as f64..i64::MAX as f64).contains(&millionths).then_some(millionths as i64)
}

/// The value of one of the `LAST_STATEMENT_METRICS` for this statement.
fn statement_metric(keyword: &str, outcome: &StatementOutcome) -> Option<Number> {
    let cost = &outcome.cost;
    Some(match keyword {
        "shards-touched" => Number::count(cost.shards.len() as u64),
        // "Moved" means sent over the network while executing the statement.
        "rows-moved" => Number::count(cost.sum(|entry| entry.rows)),
        "bytes-moved" => Number::bytes(cost.sum(|entry| entry.bytes)),
        "rows-read" => Number::count(cost.sum(|entry| entry.rows_scanned)),
        "query-time" => Number::time(outcome.latency.0),
        "result" => {
            // The first value of the first row, rounded for display; expectations compare
            // `query_result` instead. Only a ratio shows its decimals.
            let millionths = match outcome.result.reply()?.rows.first()?.first()? {
                Value::Boolean(truth) => i64::from(*truth) * 1_000_000,
                Value::Integer(number) => number.checked_mul(1_000_000)?,
                Value::Float4(number) => nearest_millionths(f64::from(*number))?,
                Value::Real(number) => nearest_millionths(*number)?,
                Value::Numeric(number) => nearest_millionths(number.to_f64())?,
                _ => return None,
            };
            let is_whole = millionths % 1_000_000 == 0;
            let unit = if is_whole { DisplayUnit::Count } else { DisplayUnit::Ratio };
            Number { millionths, unit }
        }
        _ => return None,
    })
}
