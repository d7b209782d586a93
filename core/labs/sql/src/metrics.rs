//! Statement counts, latencies and costs.
//!
//! A statement is *pending* if its client has seen a timeout but its write will still complete.
//! On completion it is reported a second time with `was_pending` set; that report is left out of
//! the latency histogram and the time series. A *partial* result lacks the rows of unresponsive
//! nodes. A *query* is a statement that returned a result set. A `keyword` is a metric's name in a
//! scenario; `keywords::METRICS` describes them.

use super::event::{SqlEvent, StatementOutcome, StatementResult};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::{AttemptOutcome, MetricsCollector};
use shardlab_runtime::metric::{CommonMetrics, Histogram};
use shardlab_sql::Value;
use shardlab_workload::TrafficMetrics;

const MAX_HISTORY: usize = 64;

#[derive(Clone, Debug)]
pub struct CompletedStatement {
    pub at: Time,
    /// Sequence number of the completion event.
    pub seq: u32,
    pub outcome: Rc<StatementOutcome>,
}

#[derive(Clone, Debug, Default)]
pub struct SqlMetrics {
    /// The last `MAX_HISTORY` statements, oldest first.
    pub completed: Vec<CompletedStatement>,
    stats_by_client: Vec<(Rc<str>, StatementStats)>,
    total: StatementStats,
    pub workload: TrafficMetrics,
    first_timeout_seq: Option<u32>,
}

#[derive(Clone, Debug, Default)]
struct StatementStats {
    last: Option<CompletedStatement>,
    query_latencies: Histogram,
    timeouts: u64,
    partial_results: u64,
    /// Successful statements that read from all shards.
    scatters: u64,
    shard_reads: u64,
    /// Shard reads that were also sent to a second replica because the first was slow.
    hedges: u64,
    /// Hedged reads where the second replica responded first.
    hedges_won: u64,
}

impl StatementStats {
    fn add(&mut self, completed: &CompletedStatement) {
        let outcome = &completed.outcome;
        self.timeouts += u64::from(outcome.is_timed_out());
        if outcome.result.reply().is_some() {
            self.query_latencies.add(outcome.latency);
        }
        self.partial_results +=
            u64::from(matches!(outcome.result, StatementResult::Partial { .. }));
        self.scatters += u64::from(outcome.result.reply().is_some_and(|it| it.traffic.scatters));
        self.shard_reads += u64::from(outcome.hedge_stats.reads);
        self.hedges += outcome.hedge_stats.hedges.len() as u64;
        self.hedges_won += outcome.hedge_stats.hedges.iter().filter(|(_, won)| *won).count() as u64;
        self.last = Some(completed.clone());
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        let latency_metric = |latency: Duration| {
            (self.query_latencies.sample_count() > 0).then(|| Number::time(latency.0))
        };
        match keyword {
            "statement-timeouts" | "failed" => Some(Number::count(self.timeouts)),
            "incomplete" => Some(Number::count(self.partial_results)),
            "scatters" => Some(Number::count(self.scatters)),
            "shard-reads" => Some(Number::count(self.shard_reads)),
            "hedges" => Some(Number::count(self.hedges)),
            "hedges-won" => Some(Number::count(self.hedges_won)),
            "throughput" => {
                let query_count = u128::from(self.query_latencies.sample_count());
                // Converts queries per microsecond to millionths of a query per second.
                Some(Number::rate(query_count * 1_000_000_000_000 / u128::from(now.0.max(1))))
            }
            "latency" => latency_metric(self.query_latencies.mean()),
            // Quantiles are given in thousandths.
            "p50" => latency_metric(self.query_latencies.quantile(500)),
            "p99" => latency_metric(self.query_latencies.quantile(990)),
            // All other metrics describe only the most recent statement.
            _ => statement_metric(keyword, &self.last.as_ref()?.outcome),
        }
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

impl SqlMetrics {
    fn add(&mut self, completed: CompletedStatement) {
        let client = &completed.outcome.client;
        if completed.outcome.is_timed_out() {
            self.first_timeout_seq.get_or_insert(completed.seq);
        }
        self.total.add(&completed);
        match self.stats_by_client.iter_mut().find(|(client_name, _)| client_name == client) {
            Some((_, stats)) => stats.add(&completed),
            None => {
                let mut stats = StatementStats::default();
                stats.add(&completed);
                self.stats_by_client.push((client.clone(), stats));
            }
        }
        if self.completed.len() == MAX_HISTORY {
            self.completed.remove(0);
        }
        self.completed.push(completed);
    }
}

impl MetricsCollector for SqlMetrics {
    type Event = SqlEvent;

    fn record_event(
        &mut self,
        _: NodeId,
        at: Time,
        seq: u32,
        event: &SqlEvent,
        common: &mut CommonMetrics,
    ) {
        if let SqlEvent::Workload(event) = event {
            self.workload.observe(at, event);
        }
        let SqlEvent::Completed(outcome) = event else { return };
        let bucket = common.series.bucket_mut(at);
        match outcome.result {
            StatementResult::Done(_) | StatementResult::Partial { .. } => {
                bucket.succeeded += 1;
                bucket.latency_sum += outcome.latency.0;
                bucket.latency_max = bucket.latency_max.max(outcome.latency.0);
            }
            StatementResult::Error(_) => {}
            StatementResult::TimedOut(_) | StatementResult::Unknown(_) => bucket.failed += 1,
        }
        self.add(CompletedStatement { at, seq, outcome: outcome.clone() });
    }

    /// The metric's maximum over the given clusters.
    fn aggregate<'m>(
        keyword: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        let values = clusters.clone().filter_map(|metrics| {
            metrics
                .workload
                .get(keyword, now)
                .filter(|_| metrics.workload.has_started())
                .or_else(|| metrics.total.metric(keyword, now))
        });
        values.reduce(|max, other| if other.millionths > max.millionths { other } else { max })
    }

    /// Classifies an event as a successful query or a timeout. Anything else yields `None`.
    fn attempt_outcome(event: &SqlEvent) -> Option<AttemptOutcome> {
        match event {
            SqlEvent::Completed(outcome) => match outcome.result {
                StatementResult::Done(_) | StatementResult::Partial { .. } => {
                    Some(AttemptOutcome::Succeeded(outcome.latency))
                }
                StatementResult::TimedOut(_) | StatementResult::Unknown(_) => {
                    Some(AttemptOutcome::Failed)
                }
                StatementResult::Error(_) => None,
            },
            _ => None,
        }
    }

    /// The sequence number of the trace event that best explains the metric's value.
    fn evidence(&self, keyword: &str, _: &CommonMetrics) -> Option<u32> {
        match keyword {
            "statement-timeouts" => self.first_timeout_seq,
            _ if super::keywords::METRICS.iter().any(|(it, _)| *it == keyword) => {
                self.completed.last().map(|completed| completed.seq)
            }
            _ => None,
        }
    }

    /// The metric for the client called `name`, as in `result(ann)`.
    fn object_metric(&self, keyword: &str, name: &str) -> Option<Number> {
        let (_, stats) =
            self.stats_by_client.iter().find(|(client_name, _)| **client_name == *name)?;
        stats.metric(keyword, stats.last.as_ref().map_or(Time::ZERO, |last| last.at))
    }
}
