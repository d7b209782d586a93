//! Evaluates the scenario language's metrics by name, for expectations and for display.
//!
//! In `moved(a)`, `moved` is the metric's *keyword* and `a` is its *subject*: a cluster, node,
//! table or other named object. Without a subject, a metric covers all clusters.
//! [`MetricSource::evaluate`] first resolves the subject. For clusters, it then asks the labs, the
//! shared key-value client and the replica ledger, which tracks the nodes that hold each key, and
//! takes the first answer.
//!
//! A value alone can mislead. For example, `lost` is zero in a cluster that never held a key, which
//! says nothing about its durability. Such a metric is *vacuous*, and
//! [`MetricSource::vacuous_reason`] says why. The submodules recognize further values on which a
//! verdict must not rely.
//!
//! The [crate root](crate) defines *placement analysis*.

mod per_cluster;
mod stalled;
mod unanswered;
mod unmeasured;
mod vacuous;

use super::build::initial_weight;
use super::name::{ScopedName, resolve_prefix};
use super::time_series::ClusterLatency;
use super::view_model::Role;
use crate::client;
use crate::lab::LabInfo;
use crate::lab::metrics::{ClusterMetrics, RunMetrics};
use crate::lab::{ClusterMonitor, MetricSubject, PlannedOperation, Process};
use crate::metric::ReplicaLedger;
use crate::metric::ledger::NodeUsage;
use crate::scenario::keywords::find_metric;
use crate::scenario::{MetricName, Scenario};
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::NodeTable;
use shardlab_base::number::{Imbalance, MAX_MILLIONTHS, fraction_millionths, peak_to_mean_and_cv};
use shardlab_base::text::{MetricDoc, contains_keyword};
use shardlab_base::{NodeId, Time};
use shardlab_sim::{CpuLoad, World};

pub use shardlab_base::number::{DisplayUnit, Number};

/// The metrics that are read from the simulated CPUs, disks and network cards.
const HARDWARE_METRICS: [&str; 4] = ["queue", "busy", "disk-queue", "nic-queue"];

/// The run state from which metrics and invariants are evaluated.
#[derive(Clone, Copy, Debug)]
pub struct MetricSource<'r> {
    pub metrics: &'r RunMetrics,
    /// Invariant monitors, indexed by cluster.
    pub monitors: &'r [Option<ClusterMonitor>],
    /// Indexed by cluster, and may end before a cluster that has had no requests.
    pub latencies: &'r [ClusterLatency],
    pub nodes: &'r NodeTable,
    pub world: &'r World<Process>,
    pub scenario: &'r Scenario,
    /// Indexed by cluster.
    pub planned_operations: &'r [Vec<PlannedOperation>],
    pub now: Time,
}

impl MetricSource<'_> {
    /// The metric's value; `None` if it is undefined for its subject.
    #[must_use]
    pub fn evaluate(&self, name: &MetricName) -> Option<Number> {
        if let Some(declared) = self.scenario.declarations_with_metric(&name.keyword) {
            return declared.metric(&name.keyword, name.subject.as_deref());
        }
        let keyword = name.keyword.as_str();
        let clusters = match &name.subject {
            None => 0..self.scenario.cluster_names().count(),
            Some(subject) => {
                match self.scenario.cluster_names().position(|cluster| cluster == subject) {
                    Some(index) => index..index + 1,
                    None => return self.node_metric(keyword, subject),
                }
            }
        };
        self.metric_of_clusters(keyword, clusters)
    }

    fn definition(&self, name: &MetricName) -> Option<&'static MetricDoc> {
        find_metric(self.scenario.labs, &name.keyword)
    }

    /// Extends `lab_value`, which covers the clusters of one lab, to all `clusters`. Labs share
    /// keywords such as `failed` and `moved`, so clusters of other labs may have a value too.
    fn combine_labs(&self, keyword: &str, clusters: Range<usize>, lab_value: Number) -> Number {
        let lab_of = |index: usize| self.scenario.cluster(index).map(|spec| spec.lab_spec.lab());
        let lab_keyword = |index: usize| lab_of(index).map(LabInfo::keyword);
        let first_lab = lab_keyword(clusters.start);
        if clusters.clone().all(|index| lab_keyword(index) == first_lab) {
            return lab_value;
        }
        // The clusters belong to several labs, but `lab_value` is still complete if only one of
        // those labs has a value.
        let value_of = |index: usize| self.metric_of_clusters(keyword, index..index + 1);
        let mut reporting_labs =
            clusters.clone().filter(|index| value_of(*index).is_some()).map(lab_keyword);
        let first_reporting_lab = reporting_labs.next();
        if reporting_labs.all(|lab| Some(lab) == first_reporting_lab) {
            return lab_value;
        }
        clusters.filter_map(value_of).reduce(Number::combine).unwrap_or(lab_value)
    }

    /// The metric's value over a range of cluster indexes, from the first collector that has one.
    fn metric_of_clusters(&self, keyword: &str, clusters: Range<usize>) -> Option<Number> {
        // Hot path: called on every metric change, so avoid allocating.
        let per_cluster = self.metrics.clusters().get(clusters.clone()).unwrap_or_default();
        let lab_metrics = per_cluster.iter().map(|metrics| &metrics.lab);
        if let Some(number) = self.scenario.labs.metric(keyword, lab_metrics, self.now) {
            return Some(self.combine_labs(keyword, clusters, number));
        }
        // A metric of reads is undefined without reads.
        if client::metrics::is_read_metric(keyword)
            && per_cluster.iter().all(|metrics| metrics.client.read_latency.sample_count() == 0)
        {
            return None;
        }
        if keyword == "touched" {
            // This counts the partitions that the last `explain` statement read, which needs no
            // simulated nodes but does need such a statement.
            if per_cluster.iter().all(|metrics| metrics.scanned_partitions.is_none()) {
                return None;
            }
        } else if !self.may_measure(keyword, &clusters) {
            return None;
        }
        if HARDWARE_METRICS.contains(&keyword) {
            let in_clusters = |node: &NodeId| {
                self.nodes.get(*node).is_some_and(|entry| clusters.contains(&entry.cluster))
            };
            let nodes = (0..self.world.len() as u32).map(NodeId).filter(in_clusters);
            return self.queue_or_utilization_metric(keyword, nodes);
        }
        let overdue = || clusters.clone().map(|cluster| self.overdue_op_count(cluster)).sum();
        client::metrics::aggregate(
            keyword,
            &per_cluster.iter().map(|metrics| &metrics.client),
            self.now,
            overdue,
        )
        .or_else(|| self.cluster_metric(keyword, clusters, per_cluster))
    }

    /// Whether the shared collectors can have a value of `keyword` for `clusters`. They would
    /// report zero for anything, whereas a metric that no cluster measures must be undefined.
    fn may_measure(&self, keyword: &str, clusters: &Range<usize>) -> bool {
        // The collectors only observe simulated nodes.
        let mut specs = clusters.clone().filter_map(|index| self.scenario.cluster(index));
        if !clusters.is_empty() && !specs.any(|spec| spec.lab_spec.lab().simulates_nodes()) {
            return false;
        }
        // Metrics of a lab or of the key-value client exist only in some kinds of cluster.
        let is_universal = self.scenario.labs.metric_owner(keyword).is_none()
            && !contains_keyword(client::keywords::METRICS, keyword);
        is_universal || clusters.clone().any(|index| self.scenario.has_metric(index, keyword))
    }

    /// The reads that a metric of staleness takes to be fresh, because pruning left them unchecked.
    pub(super) fn unchecked_read_count(&self, name: &MetricName) -> u64 {
        if name.keyword != "stale-reads" && !name.keyword.starts_with("staleness") {
            return 0;
        }
        let clusters = self.scenario.cluster_names().zip(self.metrics.clusters());
        clusters
            .filter(|(cluster, _)| {
                name.subject.as_deref().is_none_or(|subject| subject == *cluster)
            })
            .map(|(_, metrics)| metrics.client.unchecked_reads)
            .sum()
    }

    /// Number of operations pending past the client's timeout, plus those queued behind them.
    pub(super) fn overdue_op_count(&self, cluster: usize) -> u64 {
        let queued =
            |client| self.world.machine(client).map_or(0, |process| process.queued_count());
        let spec_and_metrics =
            self.scenario.cluster(cluster).zip(self.metrics.clusters().get(cluster));
        spec_and_metrics.map_or(0, |(spec, metrics)| {
            let attempt_timeout = spec.common.timeouts.attempt;
            metrics.client.overdue_op_count(self.now, attempt_timeout, &queued)
        })
    }

    /// A key or message metric, aggregated over `clusters`.
    fn cluster_metric(
        &self,
        keyword: &str,
        clusters: Range<usize>,
        per_cluster: &[ClusterMetrics],
    ) -> Option<Number> {
        let sum =
            |count: fn(&ClusterMetrics) -> u64| -> u64 { per_cluster.iter().map(count).sum() };
        let keys = || sum(|metrics| metrics.common.ledger.live_key_count());
        Some(match keyword {
            "moved" => {
                let ledgers = per_cluster.iter().map(|metrics| &metrics.common.ledger);
                Number::fraction(ReplicaLedger::moved_ppm(ledgers))
            }
            "moved-keys" => Number::count(sum(|metrics| metrics.common.ledger.moved())),
            "moved-bytes" => {
                Number::bytes(sum(|metrics| metrics.common.ledger.total_transferred().bytes))
            }
            "copied" => {
                Number::count(sum(|metrics| metrics.common.ledger.total_transferred().keys))
            }
            "balance" => {
                let ratios = clusters.map(|index| self.key_imbalance(index).peak_to_mean);
                Number::ratio(ratios.max().unwrap_or(0))
            }
            "load-cv" => {
                let variation =
                    clusters.map(|index| self.key_imbalance(index).coefficient_of_variation);
                Number::ratio(variation.max().unwrap_or(0))
            }
            "keys" => Number::count(keys()),
            "bytes" => {
                let cluster_bytes = |index: usize| {
                    self.storage_nodes(index)
                        .map(|node| self.node_usage(index, node).bytes)
                        .sum::<u64>()
                };
                Number::bytes(clusters.map(cluster_bytes).sum())
            }
            // A whole cluster stores 100 % of its keys; fractions are in millionths.
            "share" => Number::fraction(1_000_000),
            "lost" => Number::count(sum(|metrics| metrics.common.ledger.lost())),
            "unavailable" => Number::count(sum(|metrics| metrics.common.ledger.peak_unavailable())),
            "unavailable-now" => Number::count(sum(|metrics| metrics.common.ledger.unavailable())),
            "unavailable-time" => {
                let longest = per_cluster
                    .iter()
                    .map(|metrics| metrics.common.ledger.longest_outage(self.now));
                Number::time(longest.max().unwrap_or(0))
            }
            "messages-per-read" => {
                let read_message_millionths = sum(|metrics| metrics.read_cost.message_millionths());
                let reads = sum(|metrics| metrics.client.read_latency.sample_count()).max(1);
                Number::ratio(
                    i64::try_from(read_message_millionths / reads).unwrap_or(MAX_MILLIONTHS),
                )
            }
            "messages" => Number::count(sum(|metrics| metrics.sent_messages)),
            "sent-bytes" => Number::bytes(sum(|metrics| metrics.sent_bytes)),
            "lost-messages" => Number::count(sum(|metrics| metrics.lost_messages)),
            "touched" => {
                let touched = per_cluster.iter().filter_map(|metrics| metrics.scanned_partitions);
                Number::count(touched.map(u64::from).sum())
            }
            _ => return None,
        })
    }

    /// A metric of a named object other than a node, such as a row or a database session.
    fn object_metric(&self, keyword: &str, name: &str) -> Option<Number> {
        let ScopedName { clusters, short_name } = resolve_prefix(self.scenario, name);
        let metric_in_cluster = |index: usize| {
            let metrics = self.metrics.clusters().get(index)?;
            metrics.lab.subject_metric(keyword, MetricSubject::Object(short_name), self.now)
        };
        clusters.into_iter().find_map(metric_in_cluster)
    }

    /// A metric over all nodes that `name` matches: the peak of queues and utilization, else the
    /// sum. A `share` is relative to the keys of the clusters to which the nodes belong. A name
    /// that matches no node is looked up as another kind of object, such as a client.
    fn node_metric(&self, keyword: &str, name: &str) -> Option<Number> {
        let nodes = self.nodes.resolve(name);
        if nodes.is_empty() {
            return self.object_metric(keyword, name).or_else(|| self.sum_over_set(keyword, name));
        }
        if HARDWARE_METRICS.contains(&keyword) {
            return self.queue_or_utilization_metric(keyword, nodes.into_iter());
        }
        let (mut keys, mut bytes, mut cluster_keys) = (0, 0, 0);
        let mut counted_clusters = alloc::collections::BTreeSet::new();
        let mut lab_value: Option<Number> = None;
        for node in nodes {
            let entry = self.nodes.get(node)?;
            let usage = self.node_usage(entry.cluster, node);
            keys += usage.keys;
            bytes += usage.bytes;
            let metrics = self.metrics.clusters().get(entry.cluster)?;
            if counted_clusters.insert(entry.cluster) {
                cluster_keys += metrics.common.ledger.live_key_count();
            }
            let node_value =
                metrics.lab.subject_metric(keyword, MetricSubject::Node(node), self.now);
            lab_value = match (lab_value, node_value) {
                (Some(total), Some(value)) => Some(Number {
                    millionths: total.millionths.saturating_add(value.millionths),
                    ..total
                }),
                (total, value) => total.or(value),
            };
        }
        match keyword {
            "keys" => Some(Number::count(keys)),
            "bytes" => Some(Number::bytes(bytes)),
            "share" => Some(Number {
                millionths: fraction_millionths(keys, cluster_keys),
                unit: DisplayUnit::Percent,
            }),
            _ => lab_value,
        }
    }

    /// Sums a metric over a set of nodes that are not simulated, as in a placement analysis.
    fn sum_over_set(&self, keyword: &str, name: &str) -> Option<Number> {
        let members = self.scenario.resolve_nodes(name).into_iter();
        members.filter_map(|member| self.object_metric(keyword, member)).reduce(|total, value| {
            Number { millionths: total.millionths.saturating_add(value.millionths), ..total }
        })
    }

    /// The highest queue length or utilization among `nodes`; `None` if that cost is not simulated.
    fn queue_or_utilization_metric(
        &self,
        keyword: &str,
        nodes: impl Iterator<Item = NodeId>,
    ) -> Option<Number> {
        match keyword {
            "disk-queue" => {
                let queues = nodes.filter_map(|node| self.world.disk_peak_queue_len(node));
                return queues.max().map(|peak| Number::count(peak.into()));
            }
            "nic-queue" => {
                let queues = nodes.filter_map(|node| self.world.network().nic_peak_queue_len(node));
                return queues.max().map(|peak| Number::count(peak.into()));
            }
            _ => {}
        }
        let loads: Vec<CpuLoad> = nodes.filter_map(|node| self.world.cpu_load(node)).collect();
        Some(match keyword {
            "queue" => {
                let peak = loads.iter().map(|load| load.peak_queue_len).max()?;
                Number::count(peak.into())
            }
            // The remaining metric is `busy`, the CPU utilization.
            _ => {
                let utilization =
                    |load: &CpuLoad| fraction_millionths(load.busy_time.0, load.uptime.0);
                Number::fraction(loads.iter().map(utilization).max()?)
            }
        })
    }

    fn storage_nodes(&self, cluster: usize) -> impl Iterator<Item = NodeId> {
        let entries = (0..).zip(self.nodes.all());
        entries
            .filter(move |(_, entry)| entry.cluster == cluster && entry.role == Role::Storage)
            .map(|(node, _)| NodeId(node))
    }

    fn node_usage(&self, cluster: usize, node: NodeId) -> NodeUsage {
        let metrics = self.metrics.clusters().get(cluster);
        metrics.map_or_default(|metrics| metrics.common.ledger.usage(node))
    }

    /// A node without keys counts only if it is a current member, to which keys could be assigned.
    /// A node with twice the weight and twice the keys counts as equally loaded.
    fn key_imbalance(&self, cluster: usize) -> Imbalance {
        let Some(spec) = self.scenario.cluster(cluster) else { return Imbalance::default() };
        let is_member = |node: NodeId| {
            let recorded =
                self.metrics.clusters().get(cluster)?.common.membership.get(&node).copied();
            let number = self.nodes.get(node)?.short_name.strip_prefix('n')?.parse::<u32>().ok()?;
            // Without a recorded join or leave, the members are the initial nodes `n1`, `n2`, ….
            Some(
                spec.lab_spec.lab().uses_placement()
                    && recorded.unwrap_or(number <= spec.common.nodes),
            )
        };
        let weight = |node: NodeId| {
            let changed = self.metrics.clusters().get(cluster)?.common.weights.get(&node).copied();
            let name = &self.nodes.get(node)?.short_name;
            let weight = changed.unwrap_or_else(|| initial_weight(self.scenario, cluster, name));
            spec.lab_spec.lab().uses_placement().then_some(weight)
        };
        let mut loads = Vec::new();
        for node in self.storage_nodes(cluster) {
            let keys = self.node_usage(cluster, node).keys;
            if keys > 0 || is_member(node) == Some(true) {
                loads.push(keys * 1_000_000 / u64::from(weight(node).unwrap_or(1).max(1)));
            }
        }
        peak_to_mean_and_cv(&loads)
    }
}
