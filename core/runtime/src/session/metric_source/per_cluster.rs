//! Recognizes metrics that cannot be combined across clusters.
//!
//! A scripted statement runs in every cluster, so `result(ann)` has one value in each. Neither
//! their sum nor their maximum is meaningful: if cluster `a` returns 2 and cluster `b` returns 1,
//! then `result(ann) = 2` is false. Such a metric is therefore compared in each cluster separately.

use super::MetricSource;
use crate::scenario::MetricName;
use crate::session::name::resolve_prefix;
use alloc::format;
use alloc::string::String;

impl MetricSource<'_> {
    /// Whether each cluster may have a value of its own. This is true of any metric of an object
    /// other than a node, such as a row or a SQL client, unless its name already selects a cluster.
    pub(in crate::session) fn is_per_cluster(&self, name: &MetricName) -> bool {
        match name.subject.as_deref() {
            None => self.definition(name).is_some_and(|metric| metric.is_compared_per_cluster),
            Some(subject) => {
                let short_name = resolve_prefix(self.scenario, subject).short_name;
                let has_cluster_prefix = short_name != subject;
                !has_cluster_prefix
                    && self.scenario.cluster_names().all(|cluster| cluster != subject)
                    && self.nodes.resolve(subject).is_empty()
            }
        }
    }

    /// Restricts a per-cluster metric to `cluster`, so that `result(ann)` becomes `result(b.ann)`.
    /// Returns `None` for other metrics, and if that cluster has not measured this one.
    pub(in crate::session) fn restrict(
        &self,
        name: &MetricName,
        cluster: &str,
    ) -> Option<MetricName> {
        if !self.is_per_cluster(name) {
            return None;
        }
        let subject = match &name.subject {
            Some(object) => format!("{cluster}.{object}"),
            None => String::from(cluster),
        };
        let restricted = MetricName { keyword: name.keyword.clone(), subject: Some(subject) };
        let is_measured = match self.evaluate(&restricted) {
            Some(_) => self.vacuous_reason(&restricted).is_none(),
            // Another cluster's result must not stand in for a missing one.
            None => {
                self.has_failed_statement(&restricted) || self.query_result(&restricted).is_some()
            }
        };
        is_measured.then_some(restricted)
    }

    /// Whether the metric is the `result` of a client of which some statement has failed.
    pub(in crate::session) fn has_failed_statement(&self, name: &MetricName) -> bool {
        self.definition(name).is_some_and(|metric| metric.is_query_result)
            && self.value_for_subject("failed", name).is_some_and(|failed| failed > 0)
    }
}
