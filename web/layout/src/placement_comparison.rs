//! Compares placement strategies by load balance and data movement.
//!
//! A good strategy spreads keys evenly and moves few of them when the membership changes. The
//! metric `balance` is the maximum load divided by the mean, `load-cv` is the load's coefficient of
//! variation, and `moved` is the share of keys that changed owner. Lower is better in all three.
//!
//! The goals conflict, so movement cannot be ranked alone. For example, a strategy that leaves all
//! keys on one of nine nodes moves none, but it must not beat a ring that moves 11 %.
//!
//! `primary` holds the metrics of the main table, as [`super::comparison`] describes.

use super::chart::{AxisSpec, Plot, PlotPoint, PlotSeries};
use super::comparison::{ComparedMetric, MetricCell, Rank, find_cells, rank_cells};
use super::comparison_spec::{
    ComparisonSpec, CurveSpec, MetricColumn, REQUEST_COMPARISON, SummaryInput,
};
use super::summary::{join_names, summarize_metrics_in_expectations};

/// Compares clusters that differ in how they assign keys to nodes.
pub const PLACEMENT_COMPARISON: ComparisonSpec = ComparisonSpec {
    primary_metrics: &[
        MetricColumn { metric: "balance", header: "max/mean load" },
        MetricColumn { metric: "moved", header: "keys moved" },
        MetricColumn { metric: "moved-bytes", header: "data moved" },
        MetricColumn { metric: "load-cv", header: "load stddev/mean" },
        MetricColumn { metric: "fan-out", header: "nodes per query" },
        MetricColumn { metric: "unavailable", header: "unavailable" },
        MetricColumn { metric: "memory", header: "memory" },
    ],
    sweep_curves: [
        BALANCE_CURVE,
        VARIATION_CURVE,
        CurveSpec { metric: "moved", title: "keys moved", unit: "%", scale: 1.0 },
    ],
    summarize: |input| {
        if let Some(summary) = summarize_hot_key(input) {
            return Some(summary);
        }
        // The page may already have a sentence on how the clusters differ in the metrics of the
        // scenario's `expect` lines. Add this one only if not.
        (!input.has_expectation_summary)
            .then(|| summarize_placements(input.primary, input.cluster_names))
    },
    // The remaining settings are those for comparing clusters that serve client requests.
    ..REQUEST_COMPARISON
};

const BALANCE_CURVE: CurveSpec =
    CurveSpec { metric: "balance", title: "max/mean load", unit: "", scale: 1.0 };
/// The curve that a sweep of [`VNODES_PARAMETER`] compares with theory.
pub const VARIATION_CURVE: CurveSpec =
    CurveSpec { metric: "load-cv", title: "coefficient of variation", unit: "", scale: 1.0 };
/// Virtual nodes per node. In theory, `load-cv` is inversely proportional to its square root.
pub const VNODES_PARAMETER: &str = "vnodes";

/// A placement that moves at most `min + min / TIE_DIVISOR` keys ties for best. The minimum may be
/// luck: fewer keys move if a joining node happens to receive less than its fair share.
const TIE_DIVISOR: i64 = 10;

/// Placements whose max/mean load exceeds this (in millionths) are not ranked by movement.
const MAX_RANKED_IMBALANCE: i64 = 2_000_000;

/// Ranks placements by keys moved. Excludes badly imbalanced ones, because leaving all keys on one
/// node moves none.
pub(super) fn rank_by_keys_moved(primary: &mut [ComparedMetric]) {
    let balance = find_cells(primary, "balance").to_vec();
    if balance.is_empty() {
        return;
    }
    let moved = primary.iter_mut().find(|metric| metric.name == "moved");
    let Some(ComparedMetric { cells, .. }) = moved else { return };
    // Rank a copy of the cells in which the imbalanced placements are absent.
    let exclude_imbalanced = |(cell, balance): (&MetricCell, &MetricCell)| {
        let is_present = cell.is_present && balance.millionths <= MAX_RANKED_IMBALANCE;
        MetricCell { rank: None, is_present, ..cell.clone() }
    };
    let mut ranked: Vec<MetricCell> = cells.iter().zip(&balance).map(exclude_imbalanced).collect();
    rank_cells(&mut ranked, /* higher_is_better */ false);
    // Let everything near the minimum tie for best. If that is every placement, a rank would say
    // nothing, so none gets one.
    let values = || ranked.iter().filter(|cell| cell.is_present).map(|cell| cell.millionths);
    let min = values().min().unwrap_or(0);
    let is_near_min = |value: i64| value <= min + min / TIE_DIVISOR;
    let has_clear_difference = !values().all(is_near_min);
    for (cell, ranked) in cells.iter_mut().zip(&ranked) {
        cell.rank = if !ranked.is_present || !has_clear_difference {
            None
        } else if is_near_min(ranked.millionths) {
            Some(Rank::Best)
        } else {
            ranked.rank
        };
    }
}

/// Leads with a hot key that all clusters share. Their differences alone would suggest that the
/// best strategy had removed it.
fn summarize_hot_key(input: &SummaryInput<'_>) -> Option<String> {
    let (first, others) = find_cells(input.primary, "hottest").split_first()?;
    if others.is_empty() || others.iter().any(|cell| cell.formatted != first.formatted) {
        return None;
    }
    let differences = summarize_metrics_in_expectations(
        input.primary,
        input.cluster_names,
        input.expectation_metrics,
    );
    Some(format!(
        "No strategy splits the hottest key: its {} of the rows stay on one node. Only the other \
         keys can be spread. {differences}",
        first.formatted
    ))
}

/// Names the best clusters by balance and by movement, omitting a metric if more than three tie.
fn summarize_placements(primary: &[ComparedMetric], names: &[String]) -> String {
    const MAX_TIED: usize = 3;
    let sentence = |metric: &ComparedMetric| {
        let present = metric.cells.iter().filter(|cell| cell.is_present);
        let minimum = present.min_by_key(|cell| cell.millionths);
        let label = match metric.name.as_str() {
            "balance" => "The most even load",
            // An imbalanced placement has no rank, even if it moved fewer keys than the winners.
            "moved" if minimum.is_some_and(|cell| cell.rank.is_none()) => {
                "The fewest keys moved without a severe imbalance"
            }
            "moved" => "The fewest keys moved",
            _ => return None,
        };
        let best =
            || metric.cells.iter().zip(names).filter(|(cell, _)| cell.rank == Some(Rank::Best));
        // Near-ties share the best rank, so the winners' values may differ.
        let cells = || best().map(|(cell, _)| cell);
        let lowest = &cells().min_by_key(|cell| cell.millionths)?.formatted;
        let highest = &cells().max_by_key(|cell| cell.millionths)?.formatted;
        let value =
            if lowest == highest { lowest.clone() } else { format!("{lowest} to {highest}") };
        let winners: Vec<&str> = best().map(|(_, name)| name.as_str()).collect();
        (winners.len() <= MAX_TIED)
            .then(|| format!("{label}: {} with {value}.", join_names(&winners)))
    };
    primary.iter().filter_map(sentence).collect::<Vec<_>>().join(" ")
}

/// Scatter plot of keys moved against balance; `None` unless both are in `primary`. A
/// cluster that lacks either metric has no point.
#[must_use]
pub fn movement_plot(primary: &[ComparedMetric], names: &[String]) -> Option<Plot> {
    let find = |metric_name: &str| primary.iter().find(|metric| metric.name == metric_name);
    let (moved, balance) = (find("moved")?, find("balance")?);
    let coordinates = moved.cells.iter().zip(&balance.cells);
    let mut lines = Vec::new();
    for (palette_index, (name, (x, y))) in names.iter().zip(coordinates).enumerate() {
        if !x.is_present || !y.is_present {
            continue;
        }
        let points = vec![PlotPoint::new(x.in_base_units(), y.in_base_units())];
        lines.push(PlotSeries { name: name.clone(), palette_index, points });
    }
    Some(Plot {
        title: "Keys moved vs. load imbalance (lower left is best)".to_owned(),
        x_axis: AxisSpec { title: "keys moved", unit: "%", log: false },
        y_axis: AxisSpec { title: "max/mean load", unit: "", log: false },
        lines,
        shaded_ranges: Vec::new(),
        bands: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::comparison::{Measurement, compare_clusters};

    fn ranks(moved: [i64; 3], balance: [i64; 3]) -> Vec<Option<Rank>> {
        let formatted = moved.map(|value| value.to_string());
        let metrics = (0..3).flat_map(|cluster| {
            let formatted = &formatted[cluster];
            [("moved", moved[cluster]), ("balance", balance[cluster])].map(
                |(metric_name, millionths)| Measurement {
                    name: metric_name,
                    cluster,
                    formatted,
                    millionths,
                    description: "",
                    label: None,
                    title: None,
                },
            )
        });
        let comparison = compare_clusters(
            metrics,
            /* cluster_count */ 3,
            &PLACEMENT_COMPARISON,
            /* asserted_metrics */ &[],
        );
        find_cells(&comparison.primary, "moved").iter().map(|cell| cell.rank).collect()
    }

    #[test]
    fn imbalanced_placement_is_unranked() {
        let actual = ranks([0, 110_000, 890_000], [9_000_000, 1_100_000, 1_000_000]);
        assert_eq!(actual, [None, Some(Rank::Best), Some(Rank::Worst)]);
    }

    #[test]
    fn near_minimum_movement_ties() {
        let ranks = |moved| ranks(moved, [1_000_000; 3]);
        assert_eq!(ranks([106, 111, 890]), [Some(Rank::Best), Some(Rank::Best), Some(Rank::Worst)]);
        assert_eq!(ranks([106, 111, 112]), [None; 3]);
    }

    #[test]
    fn summary_names_best_balance_and_movement() {
        let cell = |formatted: &str, rank| MetricCell {
            formatted: formatted.into(),
            rank,
            ..MetricCell::default()
        };
        let metric = |metric_name: &str, cells| ComparedMetric {
            name: metric_name.into(),
            header: "",
            description: "",
            label: None,
            title: None,
            cells,
        };
        let primary = [
            metric("balance", vec![cell("1.2", None), cell("1.01", Some(Rank::Best))]),
            metric("moved", vec![cell("9 %", Some(Rank::Best)), cell("80 %", Some(Rank::Worst))]),
        ];
        let names = ["ring", "maglev"].map(String::from);
        let expected =
            "The most even load: maglev with 1.01. The fewest keys moved: ring with 9 %.";
        assert_eq!(summarize_placements(&primary, &names), expected);
    }

    fn metric_of(name: &str, cells: Vec<MetricCell>) -> ComparedMetric {
        ComparedMetric {
            name: name.into(),
            header: "",
            description: "",
            label: None,
            title: None,
            cells,
        }
    }

    #[test]
    fn plot_omits_a_cluster_that_lacks_a_metric() {
        let cell = |is_present| MetricCell { is_present, ..MetricCell::default() };
        let primary = [
            metric_of("moved", vec![cell(false), cell(true)]),
            metric_of("balance", vec![cell(true), cell(true)]),
        ];
        let plot = movement_plot(&primary, &["ring", "maglev"].map(String::from)).unwrap();
        assert_eq!(plot.lines.len(), 1);
        assert_eq!(plot.lines[0].name, "maglev");
    }

    #[test]
    fn summary_gives_the_range_of_a_near_tie() {
        let cell = |millionths: i64| MetricCell {
            formatted: millionths.to_string(),
            millionths,
            rank: Some(Rank::Best),
            ..MetricCell::default()
        };
        let primary = [metric_of("moved", vec![cell(111), cell(106)])];
        let summary = summarize_placements(&primary, &["ring", "maglev"].map(String::from));
        assert!(summary.ends_with("with 106 to 111."), "{summary}");
    }

    #[test]
    fn summary_admits_that_an_imbalanced_placement_moved_less() {
        let cell = |millionths, rank| MetricCell {
            millionths,
            rank,
            is_present: true,
            ..MetricCell::default()
        };
        let primary = [metric_of("moved", vec![cell(0, None), cell(106, Some(Rank::Best))])];
        let summary = summarize_placements(&primary, &["range", "ring"].map(String::from));
        assert!(summary.contains("without a severe imbalance: ring"), "{summary}");
    }
}
