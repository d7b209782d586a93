//! Recognizes request metrics that say nothing because no request has ended yet.
//!
//! If a database is down, its clients may still be waiting when the run ends. No request has then
//! failed, and the longest wait may be short, yet neither `failed = 0` nor `p99 < 1s` is proven.
//! Labs collect these metrics in different ways, so the check reads the metrics that all of them
//! report. It therefore works for any subject, including one kind of request in a SQL workload.

use super::MetricSource;
use crate::scenario::MetricName;

impl MetricSource<'_> {
    /// Whether the metric counts outcomes of requests, and is zero because none has had one.
    pub(super) fn awaits_first_outcome(&self, name: &MetricName) -> bool {
        let keyword = name.keyword.as_str();
        matches!(keyword, "failed" | "abort-rate" | "throughput" | "retries" | "redirects")
            && self.value_for_subject(keyword, name) == Some(0)
            // A commit that is not acknowledged yet, or that set up the tables, is no throughput.
            && (keyword == "throughput" || self.has_no_success(name))
            && self.value_for_subject("failed", name).unwrap_or(0) == 0
            && !self.has_overdue_ops(name)
    }

    /// Whether the metric is a latency although no request has succeeded. A lab may count how long
    /// its open requests have waited, which only shows that the latency is at least that high.
    pub(in crate::session) fn is_unfinished_latency(&self, name: &MetricName) -> bool {
        matches!(name.keyword.as_str(), "latency" | "p50" | "p99") && self.has_no_success(name)
    }

    fn has_no_success(&self, name: &MetricName) -> bool {
        // Throughput omits some proper answers: a commit after its workload has stopped, a
        // deliberate rollback, and the refusal of a transfer that lacks funds.
        let is_absent = |keyword: &str| self.value_for_subject(keyword, name).unwrap_or(0) == 0;
        self.value_for_subject("throughput", name) == Some(0)
            && ["commits", "rollbacks", "refused-transfers"].into_iter().all(is_absent)
    }

    /// Whether a key-value client in one of the metric's clusters has waited past its timeout.
    fn has_overdue_ops(&self, name: &MetricName) -> bool {
        self.scenario.cluster_names().enumerate().any(|(index, cluster)| {
            name.subject.as_deref().is_none_or(|subject| subject == cluster)
                && self.overdue_op_count(index) > 0
        })
    }

    /// The value in millionths of the metric `keyword`, for the same subject as `name`.
    pub(super) fn value_for_subject(&self, keyword: &str, name: &MetricName) -> Option<i64> {
        let name = MetricName { keyword: keyword.into(), subject: name.subject.clone() };
        self.evaluate(&name).map(|number| number.millionths)
    }
}
