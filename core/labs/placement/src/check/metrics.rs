//! Metrics derived from the latest placement report.
//!
//! The analyzer has already measured everything, so the collector only keeps its last report and
//! converts the fields to numbers with units. `keywords` describes each metric. A metric's
//! *evidence* is the sequence number of the trace event that explains it.

use crate::system::message::AnalyzerEvent;
use crate::system::report::PlacementReport;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::{
    DisplayUnit, Imbalance, Number, fraction_millionths, peak_to_mean_and_cv, to_millionths,
};
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::{ComputedMember, DataCounts, MetricSubject, MetricsCollector};
use shardlab_runtime::metric::CommonMetrics;

/// The metrics collector of one analysis.
#[derive(Clone, Debug, Default)]
pub struct PlacementMetrics {
    /// The latest report; `None` before the analyzer starts.
    pub report: Option<Rc<PlacementReport>>,
    /// The nodes that have left at some time. A report lists only the current members.
    removed_nodes: BTreeSet<Rc<str>>,
}

impl MetricsCollector for PlacementMetrics {
    type Event = AnalyzerEvent;

    fn data_counts(&self, shared: DataCounts) -> DataCounts {
        let Some(report) = &self.report else { return shared };
        let placed_keys = u64::from(report.keys);
        let expected_millionths = placed_keys.saturating_mul(report.expected_total_moved_ppm);
        DataCounts {
            reassigned_keys: report.total_moved,
            expected_reassigned_keys: expected_millionths / 1_000_000,
            placed_keys,
            ..shared
        }
    }

    fn computed_members(&self) -> Vec<ComputedMember> {
        let loads = self.report.iter().flat_map(|report| &report.nodes);
        loads
            .map(|load| ComputedMember { name: (&*load.name).into(), weight: load.weight })
            .collect()
    }

    fn record_event(
        &mut self,
        _: NodeId,
        _: Time,
        seq: u32,
        event: &AnalyzerEvent,
        common: &mut CommonMetrics,
    ) {
        match event {
            AnalyzerEvent::Analyzed(report) => {
                self.report = Some(report.clone());
                self.removed_nodes.extend(report.removed_nodes.iter().cloned());
                common.last_rebalance_seq = Some(seq);
            }
            AnalyzerEvent::Refused { .. } => {}
        }
    }

    fn evidence(&self, metric: &str, common: &CommonMetrics) -> Option<u32> {
        match metric {
            "moved" | "moved-keys" | "balance" | "load-cv" | "receiving-nodes" => {
                common.last_rebalance_seq
            }
            _ => None,
        }
    }

    fn vacuous_reason(&self, metric: &str) -> Option<&'static str> {
        let needs_keys = matches!(
            metric,
            "moved"
                | "moved-keys"
                | "receiving-nodes"
                | "balance"
                | "load-cv"
                | "share"
                | "hottest"
                | "fan-out"
        );
        let is_empty = self.report.as_deref().is_some_and(|report| report.keys == 0);
        (needs_keys && is_empty).then_some("no key was placed")
    }

    // A metric of a single node. The lab only computes where keys would go, so its
    // nodes exist in the report and not in the simulator.
    fn subject_metric(&self, metric: &str, subject: MetricSubject<'_>, _: Time) -> Option<Number> {
        let MetricSubject::Object(name) = subject else { return None };
        let report = self.report.as_deref()?;
        let load = report.nodes.iter().find(|load| *load.name == *name);
        let (keys, key_space_ppm) = match load {
            Some(load) => (u64::from(load.keys), load.key_space_ppm),
            None if self.removed_nodes.contains(name) => (0, 0),
            None => return None,
        };
        match metric {
            "keys" => Some(Number::count(keys)),
            "share" => Some(Number::fraction(fraction_millionths(keys, u64::from(report.keys)))),
            // The node's fraction of the key space, as opposed to its share of the actual keys.
            "arc" => Some(Number::fraction(i64::from(key_space_ppm))),
            _ => None,
        }
    }

    // The maximum across clusters; `None` before the first report.
    fn aggregate<'m>(
        metric: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        _: Time,
    ) -> Option<Number> {
        let reports = clusters.clone().filter_map(|metrics| metrics.report.as_deref());
        if metric == "expected-moved" && !reports.clone().any(has_prediction) {
            return None;
        }
        let values = reports.filter_map(|report| report_metric(report, metric));
        values.max_by_key(|value| value.millionths)
    }
}

/// A prediction of zero although keys moved means that theory has none, as for moves that the
/// scenario orders explicitly.
fn has_prediction(report: &PlacementReport) -> bool {
    report.expected_total_moved_ppm > 0 || report.total_moved == 0
}

/// The value of a metric in one report, or `None` if this lab has no such metric.
fn report_metric(report: &PlacementReport, metric: &str) -> Option<Number> {
    let keys = u64::from(report.keys);
    let count = |count: u64| Number { millionths: to_millionths(count), unit: DisplayUnit::Count };
    let percent = |millionths| Number { millionths, unit: DisplayUnit::Percent };
    let ratio = |millionths| Number { millionths, unit: DisplayUnit::Ratio };
    Some(match metric {
        "keys" => count(keys),
        "moved" => percent(fraction_millionths(report.total_moved, keys)),
        "moved-keys" => count(report.total_moved),
        "expected-moved" => percent(report.expected_total_moved_ppm as i64),
        // Converts thousandths to millionths.
        "fan-out" => ratio(i64::from(report.range_query_fan_out()) * 1_000),
        "memory" => {
            Number { millionths: to_millionths(report.routing_bytes), unit: DisplayUnit::Bytes }
        }
        "distinct" => count(report.distinct_keys),
        "hottest" => percent(fraction_millionths(report.hottest_key_count, keys)),
        "receiving-nodes" => count(u64::from(report.receiver_count)),
        "balance" => ratio(load_imbalance(report).peak_to_mean),
        "load-cv" => ratio(load_imbalance(report).coefficient_of_variation),
        _ => return None,
    })
}

/// How unevenly the keys are spread. Each node's key count is first scaled to the largest weight,
/// so that a node with twice the weight and twice the keys counts as equally loaded.
#[must_use]
pub fn load_imbalance(report: &PlacementReport) -> Imbalance {
    let max_weight = report.nodes.iter().map(|load| u64::from(load.weight)).fold(1, u64::max);
    let normalized: Vec<u64> = report
        .nodes
        .iter()
        .map(|load| u64::from(load.keys) * max_weight / u64::from(load.weight.max(1)))
        .collect();
    peak_to_mean_and_cv(&normalized)
}
