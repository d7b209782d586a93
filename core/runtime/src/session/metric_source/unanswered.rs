//! Recognizes request metrics that say nothing because no request has ended yet.
//!
//! If a database is down, its clients may still be waiting when the run ends. No request has then
//! failed, and the longest wait may be short, yet neither `failed = 0` nor `p99 < 1s` is proven.
//!
//! Labs collect these metrics in different ways, so the check infers whether a request has ended
//! from other metrics of the same subject, such as a cluster or one kind of request in a SQL
//! workload. A metric that the subject's lab does not report is no evidence of an outcome.

use super::MetricSource;
use crate::scenario::MetricName;
use crate::scenario::keywords::metric_definitions;
use shardlab_base::text::OutcomeRole;

impl MetricSource<'_> {
    /// Whether the metric counts outcomes of requests, and is zero because none has had one.
    pub(super) fn awaits_first_outcome(&self, name: &MetricName) -> bool {
        let keyword = name.keyword.as_str();
        let role = self.definition(name).and_then(|metric| metric.outcome_role);
        if role != Some(OutcomeRole::AwaitsOutcome) || !self.is_reported_as_zero(keyword, name) {
            return false;
        }
        // `commits` includes those that set up the tables or are not acknowledged yet. They must
        // not make a throughput of zero look measured, so that metric is taken at its word.
        let has_success = keyword != "throughput" && !self.has_no_success(name);
        // A request that is past its timeout has failed in effect, although it is still pending.
        let has_failure = self.is_nonzero("failed", name) || self.has_overdue_ops(name);
        !has_success && !has_failure
    }

    /// Whether the metric is a latency although no request has succeeded. A lab may count how long
    /// its open requests have waited, which only shows that the latency is at least that high.
    pub(in crate::session) fn is_unfinished_latency(&self, name: &MetricName) -> bool {
        matches!(name.keyword.as_str(), "latency" | "p50" | "p99") && self.has_no_success(name)
    }

    /// Whether the subject is known to have had no success. That requires a `throughput`.
    fn has_no_success(&self, name: &MetricName) -> bool {
        let mut success_counters = metric_definitions(self.scenario.labs)
            .filter(|metric| metric.outcome_role == Some(OutcomeRole::CountsSuccesses));
        self.is_reported_as_zero("throughput", name)
            && !success_counters.any(|metric| self.is_nonzero(metric.keyword, name))
    }

    /// False if the subject of `name` lacks the metric `keyword`.
    fn is_reported_as_zero(&self, keyword: &str, name: &MetricName) -> bool {
        self.value_for_subject(keyword, name) == Some(0)
    }

    /// False if the subject of `name` lacks the metric `keyword`.
    fn is_nonzero(&self, keyword: &str, name: &MetricName) -> bool {
        self.value_for_subject(keyword, name).is_some_and(|value| value != 0)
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
