//! Counts, latencies and costs of scripted statements, in total and per client.
//!
//! A timeout counts towards latency. An error does not, so that fast refusals cannot improve it.

use super::{latency_metric, rate};
use crate::event::{StatementOutcome, StatementResult};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::Time;
use shardlab_base::number::Number;
use shardlab_runtime::metric::{Histogram, RequestLatency};
use shardlab_sql::Value;

#[derive(Clone, Debug, Default)]
pub(super) struct StatementMetrics {
    total: Stats,
    /// Each client's number and statistics.
    clients: BTreeMap<Rc<str>, (u32, Stats)>,
}

impl StatementMetrics {
    pub(super) fn start(&mut self, client: &Rc<str>, at: Time) {
        self.update(client, |stats, number| {
            // An earlier statement is still open only if the clients' node crashed.
            stats.requests.abandon(number, at);
            stats.requests.begin(number, at);
        });
    }

    pub(super) fn complete(&mut self, outcome: &Rc<StatementOutcome>, at: Time) {
        self.update(&outcome.client, |stats, number| stats.complete(number, outcome, at));
    }

    fn update(&mut self, client: &Rc<str>, update: impl Fn(&mut Stats, u32)) {
        let new = (self.clients.len() as u32, Stats::default());
        let (number, stats) = self.clients.entry(Rc::clone(client)).or_insert(new);
        update(stats, *number);
        update(&mut self.total, *number);
    }

    pub(super) fn is_scripted(&self, client: &str) -> bool {
        self.clients.contains_key(client)
    }

    pub(super) fn latencies(&self, now: Time) -> Histogram {
        self.total.requests.histogram(now)
    }

    pub(super) fn get(&self, keyword: &str, now: Time) -> Option<Number> {
        if keyword != "starved-clients" {
            return self.total.get(keyword, now);
        }
        let starved = self.clients.values().filter(|(_, stats)| stats.requests.starved(now) > 0);
        Some(Number::count(starved.count() as u64))
    }

    pub(super) fn client_metric(&self, keyword: &str, client: &str, now: Time) -> Option<Number> {
        self.clients.get(client)?.1.get(keyword, now)
    }
}

#[derive(Clone, Debug, Default)]
struct Stats {
    last: Option<Rc<StatementOutcome>>,
    requests: RequestLatency,
    errors: u64,
    timeouts: u64,
    /// Committed transactions that wrote or locked something.
    commits: u64,
    unknown_commits: u64,
    partial_results: u64,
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
        self.hedges_won += hedge_stats.hedges.iter().filter(|(_, won)| *won).count() as u64;
        self.last = Some(Rc::clone(outcome));
    }

    fn get(&self, keyword: &str, now: Time) -> Option<Number> {
        Some(Number::count(match keyword {
            "failed" => self.errors + self.timeouts,
            "statement-timeouts" => self.timeouts,
            "unfinished-requests" => self.requests.unfinished().saturating_sub(self.timeouts),
            "commits" => self.commits,
            "unknown-commits" => self.unknown_commits,
            "incomplete" => self.partial_results,
            "scatters" => self.scatters,
            "shard-reads" => self.shard_reads,
            "hedges" => self.hedges,
            "hedges-won" => self.hedges_won,
            "throughput" => return Some(rate(self.requests.succeeded(), now.since(Time::ZERO))),
            "latency" | "p50" | "p99" => {
                let latencies = self.requests.histogram(now);
                return (latencies.sample_count() > 0).then(|| latency_metric(keyword, &latencies));
            }
            _ => return statement_metric(keyword, self.last.as_ref()?),
        }))
    }
}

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
            // The first value of the first row, in fixed point and with the unit of a plain count.
            let millionths = match outcome.result.reply()?.rows.first()?.first()? {
                Value::Integer(number) => number.saturating_mul(1_000_000),
                Value::Real(number) => (number * 1e6) as i64,
                Value::Numeric(number) => (number.to_f64() * 1e6) as i64,
                _ => return None,
            };
            Number { millionths, ..Number::count(0) }
        }
        _ => return None,
    })
}
