//! Metrics derived from the latest placement report.
//!
//! A report describes how a placement strategy distributes keys after a change of nodes. `hottest`
//! is the share of the most frequent key, and `fan-out` the mean number of nodes per range query.
//! A metric's *evidence* is the sequence number of the trace event that explains it.

use super::message::AnalyzerEvent;
use super::report::PlacementReport;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::{
    DisplayUnit, Number, fraction_millionths, peak_to_mean_and_cv, to_millionths,
};
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::MetricsCollector;
use shardlab_runtime::metric::CommonMetrics;

#[derive(Clone, Debug, Default)]
pub struct PlacementMetrics {
    pub report: Option<Rc<PlacementReport>>,
    /// The nodes that have left at some time. A report lists only the current members.
    removed_nodes: BTreeSet<Rc<str>>,
}

impl MetricsCollector for PlacementMetrics {
    type Event = AnalyzerEvent;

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
                | "hottest"
                | "fan-out"
        );
        let is_empty = self.report.as_deref().is_some_and(|report| report.keys == 0);
        (needs_keys && is_empty).then_some("no key was placed")
    }

    // A metric of the single node called `name`. The lab only computes where keys would go, so its
    // nodes exist in the report and not in the simulator.
    fn object_metric(&self, metric: &str, name: &str, _: Time) -> Option<Number> {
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
        let max_of = |value_of: &dyn Fn(&PlacementReport) -> i64| {
            clusters.clone().filter_map(|metrics| metrics.report.as_deref()).map(value_of).max()
        };
        let keys = |report: &PlacementReport| u64::from(report.keys);
        let (value, unit): (&dyn Fn(&PlacementReport) -> i64, DisplayUnit) = match metric {
            "keys" => (&|report| to_millionths(keys(report)), DisplayUnit::Count),
            "moved" => (
                &|report| fraction_millionths(report.total_moved, keys(report)),
                DisplayUnit::Percent,
            ),
            "moved-keys" => (&|report| to_millionths(report.total_moved), DisplayUnit::Count),
            // `expected-moved` is the fraction of keys that theory predicts to move. A prediction
            // of zero although keys moved means that there is none, as for moves that the scenario
            // orders explicitly. The metric is undefined if no cluster has a prediction.
            "expected-moved"
                if max_of(&|report| {
                    i64::from(report.expected_total_moved_ppm > 0 || report.total_moved == 0)
                }) == Some(0) =>
            {
                return None;
            }
            "expected-moved" => {
                (&|report| report.expected_total_moved_ppm as i64, DisplayUnit::Percent)
            }
            "fan-out" => {
                // Converts thousandths to millionths.
                (&|report| i64::from(report.range_query_fan_out()) * 1_000, DisplayUnit::Ratio)
            }
            "memory" => (&|report| to_millionths(report.routing_bytes), DisplayUnit::Bytes),
            "distinct" => (&|report| to_millionths(report.distinct_keys), DisplayUnit::Count),
            "hottest" => (
                &|report| fraction_millionths(report.hottest_key_count, keys(report)),
                DisplayUnit::Percent,
            ),
            "receiving-nodes" => {
                (&|report| to_millionths(report.receiver_count.into()), DisplayUnit::Count)
            }
            "balance" => (&|report| balance_and_load_cv(report).0, DisplayUnit::Ratio),
            "load-cv" => (&|report| balance_and_load_cv(report).1, DisplayUnit::Ratio),
            _ => return None,
        };
        max_of(value).map(|millionths| Number { millionths, unit })
    }
}

/// Max/mean load and coefficient of variation, in millionths, with loads normalized by weight.
#[must_use]
pub fn balance_and_load_cv(report: &PlacementReport) -> (i64, i64) {
    let max_weight = report.nodes.iter().map(|load| u64::from(load.weight)).fold(1, u64::max);
    let normalized: Vec<u64> = report
        .nodes
        .iter()
        .map(|load| u64::from(load.keys) * max_weight / u64::from(load.weight.max(1)))
        .collect();
    let imbalance = peak_to_mean_and_cv(&normalized);
    (imbalance.peak_to_mean, imbalance.coefficient_of_variation)
}
