//! Describes how clusters differ in the metrics that the scenario's expectations name, since those
//! are the ones that its author cares about.
//!
//! Up to three clusters are listed in full: "Write cost: 7 with a and 4 with b." More are reduced
//! to the one that differs from all others, or else to their range: "Keys moved: from 9 % with a to
//! 89 % with c."

use super::join_names;
use crate::comparison::{ComparedMetric, MetricCell, Rank};
use crate::wording::capitalize;

/// Describes up to two metrics that appear in expectations and differ between clusters.
/// `primary` holds the metrics of the main comparison table, each with one cell per cluster.
#[must_use]
pub fn summarize_metrics_in_expectations(
    primary: &[ComparedMetric],
    cluster_names: &[String],
    asserted_metrics: &[String],
) -> String {
    let asserted = || primary.iter().filter(|metric| asserted_metrics.contains(&metric.name));
    // If the first such metric is latency or throughput, `summarize_requests` says enough.
    let is_performance =
        |name: &str| matches!(name, "p50" | "p99" | "p999" | "latency" | "throughput");
    if asserted().next().is_some_and(|metric| is_performance(&metric.name)) {
        return String::new();
    }
    let sentences = asserted().filter_map(|metric| describe_metric(metric, cluster_names));
    sentences.take(2).collect::<Vec<_>>().join(" ")
}

/// A metric's value together with the name of its cluster.
#[derive(Clone, Copy)]
struct NamedValue<'a> {
    cell: &'a MetricCell,
    cluster: &'a str,
}

impl NamedValue<'_> {
    fn phrase(&self) -> String {
        format!("{} with {}", self.cell.formatted, self.cluster)
    }
}

/// `None` if the clusters do not visibly differ in the metric.
fn describe_metric(metric: &ComparedMetric, cluster_names: &[String]) -> Option<String> {
    const MAX_LISTED_CLUSTERS: usize = 3;
    let present = metric.cells.iter().zip(cluster_names).filter(|(cell, _)| cell.is_present);
    let values: Vec<NamedValue<'_>> =
        present.map(|(cell, name)| NamedValue { cell, cluster: name.as_str() }).collect();
    // If the table marks a best and a worst cell, use those rather than the raw extremes, which can
    // mislead: a placement strategy that leaves all keys on one node also moves the fewest.
    let has_rank = |rank| values.iter().any(|value| value.cell.rank == Some(rank));
    let is_ranked = has_rank(Rank::Best) && has_rank(Rank::Worst);
    let candidates = || values.iter().filter(|value| !is_ranked || value.cell.rank.is_some());
    let min = *candidates().min_by_key(|value| value.cell.millionths)?;
    let max = *candidates().max_by_key(|value| value.cell.millionths)?;
    if min.cell.formatted == max.cell.formatted {
        return None;
    }
    let text = if values.len() > MAX_LISTED_CLUSTERS {
        describe_extremes(&values, min, max)
    } else {
        let phrases: Vec<String> = values.iter().map(NamedValue::phrase).collect();
        join_names(&phrases.iter().map(String::as_str).collect::<Vec<_>>())
    };
    Some(format!("{}: {text}.", capitalize(&metric.title())))
}

/// Sums up many values by the one that differs from all others, or else by their range.
fn describe_extremes<'a>(
    values: &[NamedValue<'a>],
    min: NamedValue<'a>,
    max: NamedValue<'a>,
) -> String {
    let count_equal_to = |extreme: NamedValue<'a>| {
        values.iter().filter(|value| value.cell.formatted == extreme.cell.formatted).count()
    };
    for (outlier, common) in [(min, max), (max, min)] {
        if count_equal_to(common) == values.len() - 1 {
            return format!("{}, {} with all others", outlier.phrase(), common.cell.formatted);
        }
    }
    let describe = |extreme: NamedValue<'a>| match count_equal_to(extreme) - 1 {
        0 => extreme.phrase(),
        more => format!("{} ({} and {more} more)", extreme.cell.formatted, extreme.cluster),
    };
    format!("from {} to {}", describe(min), describe(max))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summarizes_metrics_named_in_expectations() {
        let cell = |(formatted, millionths): (&str, i64)| MetricCell {
            formatted: formatted.into(),
            millionths,
            is_present: true,
            ..MetricCell::default()
        };
        let metric = |name: &str, cells: Vec<(&str, i64)>| ComparedMetric {
            name: name.into(),
            header: if name == "moved" { "keys moved" } else { "" },
            description: "",
            label: None,
            title: None,
            cells: cells.into_iter().map(cell).collect(),
        };
        let names = ["a", "b", "c", "d"].map(String::from);
        let expected = ["write-cost", "same", "moved"].map(String::from);
        let primary = [
            metric("write-cost", vec![("7", 7), ("4", 4)]),
            metric("same", vec![("1", 1), ("1", 1)]),
            metric("p50", vec![("1", 1), ("2", 2)]),
            metric("moved", vec![("9 %", 9), ("10 %", 10), ("89 %", 89), ("11 %", 11)]),
        ];
        assert_eq!(
            summarize_metrics_in_expectations(&primary, &names, &expected),
            "Write cost: 7 with a and 4 with b. Keys moved: from 9 % with a to 89 % with c."
        );
        let summarize = |values: [(i64, Option<Rank>); 4]| {
            let cell =
                |(value, rank): (i64, _)| MetricCell { rank, ..cell((&value.to_string(), value)) };
            let moved =
                ComparedMetric { cells: values.map(cell).into(), ..metric("moved", Vec::new()) };
            summarize_metrics_in_expectations(&[moved], &names, &expected)
        };
        let summarize_unranked = |values: [i64; 4]| summarize(values.map(|value| (value, None)));
        assert_eq!(summarize_unranked([1, 0, 1, 1]), "Keys moved: 0 with b, 1 with all others.");
        assert_eq!(summarize_unranked([0, 0, 0, 1]), "Keys moved: 1 with d, 0 with all others.");
        assert_eq!(
            summarize_unranked([0, 0, 1, 2]),
            "Keys moved: from 0 (a and 1 more) to 2 with d."
        );
        let ranked = [(0, None), (9, Some(Rank::Best)), (20, None), (89, Some(Rank::Worst))];
        assert_eq!(summarize(ranked), "Keys moved: from 9 with b to 89 with d.");
    }
}
