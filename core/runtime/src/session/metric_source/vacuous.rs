//! Recognizes metrics that have no samples, or too few to be trusted.
//!
//! Most collectors report zero before they have measured anything. For example, `lost = 0` is true
//! of a cluster that never held a key. Such a metric is *vacuous*, and an expectation on it counts
//! as untested. A metric of several clusters is vacuous only if it is so in each of them.
//!
//! Averages have a milder form of the problem: a utilization or a throughput swings widely while
//! the run is young. Temporal expectations such as `always` skip those states.

use super::{DisplayUnit, MetricSource};
use crate::client;
use crate::lab::metrics::ClusterMetrics;
use crate::scenario::MetricName;
use alloc::vec::Vec;
use shardlab_base::number::to_millionths;
use shardlab_base::{NodeId, Time};

/// The time after which a utilization no longer depends on the first few messages.
const START_UP: Time = Time(100_000);

const NO_KEYS: &str = "no key was loaded or written";

/// The first of the reasons, provided that none of them is missing.
fn unanimous_reason(
    mut reasons: impl Iterator<Item = Option<&'static str>>,
) -> Option<&'static str> {
    let first = reasons.next()??;
    reasons.all(|reason| reason.is_some()).then_some(first)
}

impl MetricSource<'_> {
    /// The reason an existing metric has no samples. `None` if any targeted cluster has samples.
    #[must_use]
    pub fn vacuous_reason(&self, name: &MetricName) -> Option<&'static str> {
        self.reason_of_clusters(name)
            .or_else(|| self.awaits_first_outcome(name).then_some("no request has ended"))
    }

    /// The reason why the targeted clusters have no samples, according to their own collectors.
    fn reason_of_clusters(&self, name: &MetricName) -> Option<&'static str> {
        let keyword = name.keyword.as_str();
        let subject = name.subject.as_deref();
        if keyword == "share" && subject.is_some_and(|nodes| self.names_nodes_without_keys(nodes)) {
            return Some(NO_KEYS);
        }
        if keyword == "share"
            && let Some(reason) = subject.and_then(|nodes| self.reason_of_labs(keyword, nodes))
        {
            return Some(reason);
        }
        let indexes = self.reporting_clusters(name);
        if subject.is_none() && indexes.len() > 1 {
            // Labs keep their samples in different places, so each cluster is asked separately.
            return unanimous_reason(indexes.iter().map(|index| {
                let subject = Some(self.scenario.cluster(*index)?.name.clone());
                self.vacuous_reason(&MetricName { keyword: keyword.into(), subject })
            }));
        }
        let per_cluster: Vec<&ClusterMetrics> =
            indexes.iter().filter_map(|index| self.metrics.clusters().get(*index)).collect();
        if per_cluster.is_empty() {
            return None;
        }
        let client_reason = || {
            if indexes.iter().any(|index| self.has_other_client_samples(*index, keyword)) {
                return None;
            }
            client::metrics::vacuous_reason(
                keyword,
                &per_cluster.iter().map(|metrics| &metrics.client),
            )
        };
        let lab_reason = || {
            unanimous_reason(per_cluster.iter().map(|metrics| metrics.lab.vacuous_reason(keyword)))
        };
        let key_reason = || {
            let lacks_keys = self.definition(name).is_some_and(|metric| metric.requires_keys)
                && indexes.iter().all(|index| self.has_empty_ledger(*index));
            lacks_keys.then_some(NO_KEYS)
        };
        let operation_reason = || {
            let is_idle = !per_cluster.iter().any(|metrics| metrics.client.has_requests());
            (is_idle && self.is_raised_only_by_operations(name))
                .then_some("no operation was requested")
        };
        client_reason().or_else(lab_reason).or_else(key_reason).or_else(operation_reason)
    }

    /// Whether the metric is zero, and would need a client operation to rise.
    fn is_raised_only_by_operations(&self, name: &MetricName) -> bool {
        self.definition(name)
            .is_some_and(|metric| metric.requires_operations && !metric.rises_when_idle)
            && self.evaluate(name).is_some_and(|value| value.millionths == 0)
    }

    /// The indexes of the clusters that the metric's subject selects and that report the metric.
    fn reporting_clusters(&self, name: &MetricName) -> Vec<usize> {
        let keyword = name.keyword.as_str();
        let mut indexes = Vec::new();
        for (index, spec) in self.scenario.clusters.iter().enumerate() {
            if name.subject.as_ref().is_some_and(|subject| *subject != spec.name) {
                continue;
            }
            let reports_metric = if spec.lab_spec.lab().simulates_nodes() {
                self.scenario.has_metric(index, keyword)
            } else {
                // A computed lab also answers for metrics that it does not define.
                let collector = self.metrics.clusters().get(index).map(|metrics| &metrics.lab);
                self.scenario.labs.metric(keyword, collector.into_iter(), self.now).is_some()
            };
            if reports_metric {
                indexes.push(index);
            }
        }
        indexes
    }

    /// Whether a client metric may have samples although the shared client has completed nothing.
    fn has_other_client_samples(&self, cluster: usize, keyword: &str) -> bool {
        // A lab with a built-in workload measures the metric itself.
        let spec = self.scenario.cluster(cluster);
        let is_measured_by_lab =
            spec.is_some_and(|spec| spec.capabilities().client_metrics.contains(&keyword));
        // An overdue operation has not completed, but already counts against availability.
        is_measured_by_lab || (keyword == "available" && self.overdue_op_count(cluster) > 0)
    }

    /// Whether the ledger, which observes only simulated nodes, shows that there never was a key.
    fn has_empty_ledger(&self, cluster: usize) -> bool {
        let spec_and_metrics =
            self.scenario.cluster(cluster).zip(self.metrics.clusters().get(cluster));
        spec_and_metrics.is_none_or(|(spec, metrics)| {
            spec.lab_spec.lab().simulates_nodes() && !metrics.common.ledger.has_acked_writes()
        })
    }

    /// Whether the metric's value only stands in for a missing measurement. A count without samples
    /// really is zero, whereas a latency or a ratio without samples is unknown.
    pub(in crate::session) fn is_placeholder(&self, name: &MetricName) -> bool {
        self.vacuous_reason(name).is_some()
            && self.evaluate(name).is_none_or(|number| number.unit != DisplayUnit::Count)
    }

    /// Whether the metric is a utilization of a run that has just begun. It is an average since
    /// time zero, so an overloaded cluster starts at 0%, and one message takes an idle one to 50%.
    pub(in crate::session) fn is_starting_up(&self, name: &MetricName) -> bool {
        name.keyword == "busy" && self.now < START_UP
    }

    /// Whether the metric is a throughput that rests on too few answers.
    pub(in crate::session) fn is_early_throughput(&self, name: &MetricName) -> bool {
        if name.keyword != "throughput" {
            return false;
        }
        let subject = name.subject.as_deref();
        let clusters = self.scenario.clusters.iter().zip(self.metrics.clusters());
        let mut clusters = clusters
            .filter(|(spec, _)| subject.is_none_or(|subject| subject == spec.name))
            .peekable();
        let has_only_shared_clients = clusters.peek().is_some()
            && clusters.clone().all(|(spec, _)| spec.lab_spec.lab().has_clients());
        if has_only_shared_clients {
            return clusters.all(|(_, metrics)| !metrics.client.has_stable_throughput(self.now));
        }
        // Labs start their clocks at different times, so `now` does not tell how long one has been
        // measuring. However, a rate per second exceeds the number of answers only during the
        // first second. For example, 3 answers at a rate of 300/s took just 10 ms.
        let answered = self.answered_count(name);
        (1..client::metrics::MIN_THROUGHPUT_ANSWERS).contains(&answered)
            && self.evaluate(name).is_some_and(|rate| rate.millionths > to_millionths(answered))
    }

    /// For a metric of all clusters, a cluster that is missing from it because all its operations
    /// failed or are still waiting.
    pub(in crate::session) fn cluster_without_answers(&self, name: &MetricName) -> Option<&str> {
        if name.subject.is_some() {
            return None;
        }
        self.scenario.cluster_names().enumerate().find_map(|(index, cluster)| {
            let of_cluster = |keyword: &str| MetricName {
                keyword: keyword.into(),
                subject: Some(cluster.into()),
            };
            let lacks_samples = |keyword: &str| self.vacuous_reason(&of_cluster(keyword)).is_some();
            let failed = self.evaluate(&of_cluster("failed")).map_or(0, |count| count.millionths);
            let was_asked = failed > 0 || self.overdue_op_count(index) > 0;
            let is_missing = if lacks_samples(&name.keyword) {
                // An idle cluster hides nothing, and neither does one that has answered operations
                // of other kinds than the metric samples.
                was_asked && lacks_samples("latency")
            } else {
                // The samples may be nothing but the waits of open requests.
                self.is_unfinished_latency(&of_cluster(&name.keyword))
            };
            is_missing.then_some(cluster)
        })
    }

    /// Whether `name` stands for nodes whose clusters have never held a key.
    fn names_nodes_without_keys(&self, name: &str) -> bool {
        let has_keys = |node: &NodeId| {
            let entry = self.nodes.get(*node);
            let metrics = entry.and_then(|entry| self.metrics.clusters().get(entry.cluster));
            metrics.is_some_and(|metrics| metrics.common.ledger.has_acked_writes())
        };
        let nodes = self.nodes.resolve(name);
        !nodes.is_empty() && !nodes.iter().any(has_keys)
    }

    /// The labs' own reason why a metric of `nodes` has no samples. The nodes need not be
    /// simulated, so their cluster is found by the prefix of a name such as `a.n1`.
    fn reason_of_labs(&self, keyword: &str, nodes: &str) -> Option<&'static str> {
        let prefix = nodes.split_once('.').map(|(cluster, _)| cluster);
        let clusters = self.scenario.cluster_names().zip(self.metrics.clusters());
        let named = clusters.filter(|(cluster, _)| prefix.is_none_or(|prefix| prefix == *cluster));
        unanimous_reason(named.map(|(_, metrics)| metrics.lab.vacuous_reason(keyword)))
    }
}
