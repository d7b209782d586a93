//! Measures transfers as their clients see them: outcomes, latency and throughput. `BankMetrics`
//! passes every trace event to this module, and the crate root defines the terms.

use crate::system::message::{BankEvent, BankEventKind, TransferOutcome};
use shardlab_base::{Duration, Time};
use shardlab_runtime::metric::{CommonMetrics, RequestLatency, SeriesBucket};

/// Converts a count per microsecond into millionths per second.
const RATE_SCALE: u128 = 1_000_000 * 1_000_000;

/// The clients' view of a bank. The counters count attempts, whereas `latency` spans all attempts
/// of a transfer.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestMetrics {
    pub(crate) latency: RequestLatency,
    pub(crate) conflicts: u64,
    /// Insufficient funds or a missing account.
    pub(crate) refused: u64,
    /// Aborted by a timeout, overload, a coordinator restart or a fast clock.
    fault_aborts: u64,
    client_timeouts: u64,
    /// `None` until the clients start.
    pub(crate) workload_end: Option<Time>,
    last_commit_at: Time,
}

impl RequestMetrics {
    pub(crate) fn record(&mut self, at: Time, event: &BankEvent, common: &mut CommonMetrics) {
        let client = event.txn.client;
        match event.kind {
            BankEventKind::Requested(_) => self.latency.begin(client, at),
            BankEventKind::Abandoned => self.latency.abandon(client, at),
            BankEventKind::Completed(outcome, latency) => {
                self.record_outcome(client, outcome, latency, at);
                add_to_series(common.series.bucket_mut(at), outcome, latency);
            }
            _ => {}
        }
    }

    fn record_outcome(
        &mut self,
        client: u32,
        outcome: TransferOutcome,
        latency: Duration,
        at: Time,
    ) {
        match outcome {
            TransferOutcome::Committed => {
                self.last_commit_at = at;
                self.latency.succeed(client, latency, at);
            }
            TransferOutcome::InsufficientFunds | TransferOutcome::AccountMissing => {
                self.refused += 1;
                self.latency.refuse(client, at);
            }
            TransferOutcome::Unknown => {
                self.client_timeouts += 1;
                self.latency.abandon(client, at);
            }
            TransferOutcome::Conflict => self.conflicts += 1,
            TransferOutcome::Expired
            | TransferOutcome::CoordinatorRestarted
            | TransferOutcome::ClockAhead => self.fault_aborts += 1,
        }
    }

    /// Attempts that ended badly because of a fault, as opposed to a conflict or a lack of funds.
    pub(crate) fn failed(&self) -> u64 {
        self.client_timeouts + self.fault_aborts
    }

    pub(crate) fn retryable_aborts(&self) -> u64 {
        self.conflicts + self.fault_aborts
    }

    /// Millionths of a commit per second, up to the end of the workload or any later commit.
    pub(crate) fn throughput(&self, now: Time) -> u128 {
        let end = self.workload_end.map_or(now, |end| end.max(self.last_commit_at).min(now));
        u128::from(self.latency.succeeded()) * RATE_SCALE / u128::from(end.0.max(1))
    }
}

/// Counts an attempt in its time bucket of the throughput and latency charts.
fn add_to_series(bucket: &mut SeriesBucket, outcome: TransferOutcome, latency: Duration) {
    if outcome == TransferOutcome::Committed {
        bucket.succeeded += 1;
        bucket.latency_sum += latency.0;
        bucket.latency_max = bucket.latency_max.max(latency.0);
    } else {
        bucket.failed += 1;
    }
}
