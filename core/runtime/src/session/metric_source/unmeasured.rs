//! Recognizes metrics that have a value although nothing measured it.
//!
//! For example, `bytes(n1)` is read from the ledger of keys, in which a SQL cluster records
//! nothing. The value is then zero however full the node is, and must not confirm `bytes(n1) <
//! 1MB`.

use super::MetricSource;
use crate::lab::LabInfo;
use crate::scenario::MetricName;

impl MetricSource<'_> {
    /// The reason why the metric's value is no measurement, however long the run lasts.
    pub(in crate::session) fn unmeasured_reason(&self, name: &MetricName) -> Option<&'static str> {
        match name.keyword.as_str() {
            // An undefined metric is reported as such.
            "keys" | "bytes" | "share" if self.evaluate(name).is_none() => None,
            "keys" | "bytes" | "share" => self.uncounted_keys_reason(name),
            keyword => {
                let declared = self.scenario.declarations_with_metric(keyword)?;
                declared.unmeasured_reason(keyword, name.subject.as_deref())
            }
        }
    }

    /// The reason why the clusters or nodes that the metric names do not count their keys.
    fn uncounted_keys_reason(&self, name: &MetricName) -> Option<&'static str> {
        let lab_of = |index: usize| self.scenario.cluster(index).map(|spec| spec.lab_spec.lab());
        let subject = name.subject.as_deref();
        let mut clusters = self
            .scenario
            .cluster_names()
            .enumerate()
            .filter(|(_, cluster)| subject.is_none_or(|subject| subject == *cluster))
            .map(|(index, _)| index)
            .peekable();
        if clusters.peek().is_some() {
            let is_counted = clusters.filter_map(lab_of).any(LabInfo::holds_keys);
            return (!is_counted).then_some("this kind of cluster does not count keys");
        }
        // The subject is not a cluster, so it names nodes.
        let nodes = self.nodes.resolve(subject?);
        let mut labs = nodes.iter().filter_map(|node| lab_of(self.nodes.get(*node)?.cluster));
        labs.any(|lab| lab.simulates_nodes() && !lab.key_value().counts_keys_per_node)
            .then_some("this kind of cluster does not count the keys of each node")
    }
}
