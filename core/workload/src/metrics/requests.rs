//! Outcomes, latencies and costs of a set of requests: all of them, or those of one template.

use super::TxnCounts;
use crate::{Outcome, RequestCost};
use shardlab_base::Duration;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_runtime::metric::Histogram;

/// Counts and sums over a set of requests.
#[derive(Clone, Debug, Default)]
pub(super) struct RequestStats {
    pub(super) counts: TxnCounts,
    pub(super) latencies: Histogram,
    /// Requests that were dropped because the queue was full, or had held them for too long.
    pub(super) shed: u64,
    /// Requests that were still queued when their workload stopped.
    pub(super) abandoned: u64,
    /// The commits before the workload stopped, which alone count towards throughput.
    pub(super) commits_in_windows: u64,
    /// The requests whose last attempt has ended. The three costs below are sums over those.
    finished: u64,
    shards: u64,
    rows_read: u64,
    rows_written: u64,
}

impl RequestStats {
    /// Counts an attempt. `latency` and `cost` include the earlier attempts, so only the last adds
    /// them.
    pub(super) fn add_attempt(&mut self, outcome: &Outcome, latency: Duration, cost: &RequestCost) {
        self.counts.add(outcome);
        if !matches!(outcome, Outcome::Retrying(_)) {
            self.latencies.add(latency);
            self.finished += 1;
            self.shards += cost.shards.len() as u64;
            self.rows_read += cost.rows_read;
            self.rows_written += cost.rows_written;
        }
    }

    pub(super) fn expire(&mut self, age: Duration) {
        self.shed += 1;
        self.latencies.add(age);
    }

    pub(super) fn abandon(&mut self, age: Duration) {
        self.abandoned += 1;
        self.latencies.add(age);
    }

    pub(super) fn get(&self, keyword: &str) -> Option<Number> {
        let mean = |total| {
            (self.finished > 0).then(|| Number::ratio(fraction_millionths(total, self.finished)))
        };
        Some(match keyword {
            "commits" => Number::count(self.counts.committed),
            "rollbacks" => Number::count(self.counts.rolled_back),
            "failed" => Number::count(self.counts.failed),
            "unknown-commits" => Number::count(self.counts.unknown),
            "retries" => Number::count(self.counts.retries),
            "abort-rate" => self.counts.abort_rate(),
            "shed-operations" => Number::count(self.shed),
            "shards-per-request" => mean(self.shards)?,
            "rows-read-per-request" => mean(self.rows_read)?,
            "rows-written-per-request" => mean(self.rows_written)?,
            _ => return None,
        })
    }
}
