//! Recognizes the metrics whose values prove nothing about a run.
//!
//! An expectation must not pass merely because nothing happened. For example, `deadlocks` is zero
//! in a run in which no request has ended, and `rows-migrated` is low while a move is still
//! copying. Each function here gives the reason why such an expectation is *untested* instead.
//! `samples` does the same where the values of other metrics suffice to tell.

use super::{SqlMetrics, samples};
use shardlab_base::{Duration, Time};
use shardlab_runtime::metric::Backlog;
use shardlab_workload::TxnCounts;

impl SqlMetrics {
    /// Explains why the run is no test of an expectation on `keyword`, if it is none.
    pub(super) fn untested_reason(&self, keyword: &str) -> Option<&'static str> {
        let now = self.last_event_at;
        let has_no_samples = || self.latencies(now).sample_count() == 0;
        // A nonzero count proves that there was a sample, such as a deadlock between two parts.
        let if_zero = |reason| self.is_zero(keyword, now).then_some(reason);
        let has_workload_outcome = self.workload.totals() != TxnCounts::default();
        match keyword {
            "latency" | "p50" | "p99" => has_no_samples().then_some("no request succeeded"),
            "failed" => (self.first_failure_seq.is_none() && has_no_samples())
                .then_some("no request was sent"),
            "longest-commit-gap" | "abort-rate" | "shed-operations"
                if self.workload.active_time(now) == Duration::ZERO =>
            {
                Some("no workload ran")
            }
            "abort-rate" => (!has_workload_outcome).then_some("no request has ended"),
            "rollbacks" => (!has_workload_outcome).then_some("no request of a workload has ended"),
            "deadlocks"
            | "unknown-commits"
            | "resolved-transactions"
            | "two-phase-commits"
            | "hedges"
                if !has_workload_outcome && !self.statements.has_outcome() =>
            {
                if_zero("no request has ended")
            }
            "statement-timeouts" | "incomplete" | "scatters" | "shard-reads"
                if !self.statements.has_outcome() =>
            {
                if_zero("no scripted statement has ended")
            }
            "feed-lag" | "feed-lag-now" if !self.feeds.has_samples => {
                if_zero("no commit reached a change feed")
            }
            "unfinished-requests" | "starved-clients"
                if self.workload.has_started()
                    && self.workload.active_time(now) == Duration::ZERO =>
            {
                // The workload is still in its set-up. A nonzero count comes from a script.
                if_zero("the workload never began")
            }
            "unfinished-requests" | "starved-clients"
                if !self.statements.has_started() && has_no_samples() =>
            {
                Some("no request was sent")
            }
            _ => samples::missing_reason(keyword, &|other| self.get(other, now)),
        }
    }

    fn is_zero(&self, keyword: &str, now: Time) -> bool {
        self.get(keyword, now).is_some_and(|value| value.millionths == 0)
    }

    /// Explains which unfinished or failed work is missing from a metric, if that makes it
    /// misleading.
    pub(super) fn omitted_work_reason(
        &self,
        keyword: &str,
        name: Option<&str>,
        now: Time,
    ) -> Option<&'static str> {
        match keyword {
            "rows-migrated" | "migrated-share" => {
                self.migration.is_unfinished().then_some("a move or a resharding is unfinished")
            }
            "statement-timeouts" | "incomplete" if name.is_none() && self.is_zero(keyword, now) => {
                let TxnCounts { failed, unknown, .. } = self.workload.totals();
                (failed + unknown > 0)
                    .then_some("workload requests failed, but only scripted statements are counted")
            }
            // A request that fails early costs little, which says nothing about one that succeeds.
            _ if keyword.ends_with("-per-request") && self.workload.has_only_failures(name) => {
                Some("no request succeeded")
            }
            _ if keyword.ends_with("-per-request") => {
                let Backlog { answered, stalled } = self.workload.backlog(name, now);
                (stalled > answered).then_some("most requests are stalled")
            }
            _ => None,
        }
    }
}
