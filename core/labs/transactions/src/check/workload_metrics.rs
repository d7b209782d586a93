//! Measures the throughput, latency and wasted work of a generated workload. `DatabaseMetrics`
//! passes the trace events to this module, and the crate root defines the terms.

use crate::system::message::{ConflictDetail, DatabaseEvent, TxnAttempt, TxnAttemptOutcome};
use crate::system::workload::MAX_INSERTS;
use alloc::format;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::Alert;
use shardlab_runtime::metric::{CommonMetrics, RequestLatency};

/// Converts a count per microsecond into millionths per second.
const RATE_SCALE: u128 = 1_000_000 * 1_000_000;

/// A conflict that aborted an attempt of a workload client.
#[derive(Clone, Debug, Default)]
pub struct ClientConflict {
    pub client: u32,
    pub detail: ConflictDetail,
}

/// The counters and latencies of one database's workload.
#[derive(Clone, Debug, Default)]
pub struct WorkloadMetrics {
    /// Commits at the database, whether or not the client received the acknowledgement.
    pub committed: u64,
    /// Attempts aborted by the database.
    pub aborted: u64,
    /// The most recent conflict. Its `detail` is empty until there has been one.
    pub last_conflict: ClientConflict,
    /// Attempts abandoned before commit.
    pub timed_out: u64,
    /// Commits whose outcome the client never learned. Not counted as aborts.
    unknown_outcomes: u64,
    /// Reads tracked by serializable snapshot isolation before the database last opened. Reopening,
    /// as after a crash, resets the database's own counter.
    tracked_reads_before_open: u64,
    tracked_reads_since_open: u64,
    retries: u64,
    statements: u64,
    /// Statements of attempts that aborted or timed out.
    wasted_statements: u64,
    /// Time from the first attempt to the acknowledgement.
    pub(crate) latency: RequestLatency,
    /// The inserts that the clients have sent.
    sent_inserts: usize,
    insert_limit_reached_at: Option<Time>,
}

impl WorkloadMetrics {
    pub fn record(&mut self, at: Time, event: &DatabaseEvent, common: &mut CommonMetrics) {
        match event {
            DatabaseEvent::Opened(_) => {
                self.tracked_reads_before_open +=
                    core::mem::take(&mut self.tracked_reads_since_open);
            }
            DatabaseEvent::WorkloadCommitted(commit) => {
                self.tracked_reads_since_open = commit.access_log.tracked_reads;
                self.committed += 1;
            }
            DatabaseEvent::AttemptEnded(attempt) => self.record_attempt(at, attempt, common),
            DatabaseEvent::StepExecuted(_)
            | DatabaseEvent::RolledBackToSavepoint(_)
            | DatabaseEvent::Raft(_)
            | DatabaseEvent::CommitStarted(_)
            | DatabaseEvent::Wounded(_)
            | DatabaseEvent::CommitRecovered(..) => {}
        }
    }

    pub(crate) fn record_insert(&mut self, at: Time) {
        self.sent_inserts += 1;
        if self.sent_inserts == MAX_INSERTS {
            self.insert_limit_reached_at.get_or_insert(at);
        }
    }

    /// Announces that the workload's mix has changed, because it may insert no more rows.
    pub(crate) fn insert_limit_alert(&self) -> Option<Alert> {
        let at = self.insert_limit_reached_at?;
        let text = format!(
            "the limit of {MAX_INSERTS} inserts is reached; further ones update random rows"
        );
        Some(Alert { at, text, is_resolved: false })
    }

    fn record_attempt(&mut self, at: Time, attempt: &TxnAttempt, common: &mut CommonMetrics) {
        let TxnAttempt { client, latency, statements, is_retry, outcome, conflict } = attempt;
        let statements = u64::from(*statements);
        self.statements += statements;
        self.retries += u64::from(*is_retry);
        let bucket = common.series.bucket_mut(at);
        match outcome {
            TxnAttemptOutcome::Committed => {
                self.latency.succeed(*client, *latency, at);
                bucket.succeeded += 1;
                bucket.latency_sum += latency.0;
                bucket.latency_max = bucket.latency_max.max(latency.0);
                return;
            }
            TxnAttemptOutcome::Unknown => {
                self.unknown_outcomes += 1;
                self.latency.abandon(*client, at);
                bucket.failed += 1;
                return;
            }
            TxnAttemptOutcome::TimedOut => self.timed_out += 1,
            TxnAttemptOutcome::Aborted => self.aborted += 1,
        }
        // `text` describes the conflict, and is `None` if the attempt failed without one.
        if conflict.text.is_some() {
            self.last_conflict = ClientConflict { client: *client, detail: conflict.clone() };
        }
        self.wasted_statements += statements;
        bucket.failed += 1;
    }

    #[must_use]
    pub fn has_recorded_work(&self) -> bool {
        self.committed > 0 || self.attempts() > 0
    }

    /// The number of attempts that have ended, however they ended.
    pub(crate) fn attempts(&self) -> u64 {
        self.latency.succeeded() + self.aborted + self.timed_out + self.unknown_outcomes
    }
}

/// Aggregates a metric over clusters. `None` without attempts, or for a latency without commits.
/// Counts are summed, and latencies are those of the slowest cluster.
pub fn metric<'m>(
    keyword: &str,
    clusters: &(impl Iterator<Item = &'m WorkloadMetrics> + Clone),
    now: Time,
) -> Option<Number> {
    let sum = |field: fn(&WorkloadMetrics) -> u64| -> u64 { clusters.clone().map(field).sum() };
    let attempts = sum(WorkloadMetrics::attempts);
    let acknowledged_commits = sum(|metrics| metrics.latency.succeeded());
    let max_latency = |field: &dyn Fn(&WorkloadMetrics) -> Duration| {
        (acknowledged_commits > 0).then(|| {
            Number::time(clusters.clone().map(|metrics| field(metrics).0).max().unwrap_or(0))
        })
    };
    if attempts == 0 {
        return None;
    }
    Some(match keyword {
        "throughput" => {
            Number::rate(u128::from(acknowledged_commits) * RATE_SCALE / u128::from(now.0.max(1)))
        }
        "latency" => max_latency(&|metrics| metrics.latency.histogram(now).mean())?,
        // Quantiles are given in thousandths.
        "p50" => max_latency(&|metrics| metrics.latency.histogram(now).quantile(500))?,
        "p99" => max_latency(&|metrics| metrics.latency.histogram(now).quantile(990))?,
        "retries" => Number::count(sum(|metrics| metrics.retries)),
        "failed" => Number::count(sum(|metrics| metrics.timed_out + metrics.unknown_outcomes)),
        "unfinished-transactions" => Number::count(sum(|metrics| metrics.latency.unfinished())),
        "starved-transactions" => {
            Number::count(clusters.clone().map(|metrics| metrics.latency.starved(now)).sum())
        }
        "unknown-commits" => Number::count(sum(|metrics| metrics.unknown_outcomes)),
        "tracked-reads" => Number::count(sum(|metrics| {
            metrics.tracked_reads_before_open + metrics.tracked_reads_since_open
        })),
        "abort-rate" => Number::fraction(fraction_millionths(
            sum(|metrics| metrics.aborted + metrics.timed_out),
            attempts,
        )),
        "wasted" => Number::fraction(fraction_millionths(
            sum(|metrics| metrics.wasted_statements),
            sum(|metrics| metrics.statements),
        )),
        _ => return None,
    })
}
