//! The metrics and summary used to compare commit protocols.
//!
//! Each cluster runs bank transfers under one protocol. `inconsistent-time` is the time during
//! which the total balance was wrong.

use shardlab_layout::comparison::{ComparedMetric, find_cells};
use shardlab_layout::comparison_spec::{ComparisonSpec, REQUEST_COMPARISON, SummaryInput};

pub(super) const TRANSFER_COMPARISON: ComparisonSpec = ComparisonSpec {
    // The main table's metrics, each with its column header.
    primary_metrics: &[
        ("throughput", "commits"),
        ("p50", "p50"),
        ("p99", "p99"),
        ("transfer-messages", "messages"),
        ("transfer-writes", "writes"),
        ("lock-time", "lock time"),
        ("inconsistent-time", "time inconsistent"),
    ],
    summarize,
    ..REQUEST_COMPARISON
};

/// Returns the latency ranking. It is omitted if several clusters are compared and there is a more
/// relevant finding: the page already summarizes how they differ in the metrics of the scenario's
/// `expect` statements, or the scenario expects an invariant violation. An expectation about
/// `inconsistent-time` always keeps the ranking, which reports that metric.
fn summarize(input: &SummaryInput<'_>) -> Option<String> {
    let has_inconsistency_expectation =
        input.expectation_metrics.iter().any(|name| name == "inconsistent-time");
    let has_other_finding = input.cluster_names.len() > 1
        && (input.has_expectation_summary || input.has_expected_violation);
    (has_inconsistency_expectation || !has_other_finding)
        .then(|| summarize_transfers(input.primary, input.cluster_names))
}

/// Names the fastest protocol that kept the total consistent, and any faster one that did not.
fn summarize_transfers(metrics: &[ComparedMetric], cluster_names: &[String]) -> String {
    let cell = |name: &str, index: usize| find_cells(metrics, name).get(index);
    let value = |name: &str, index: usize| cell(name, index).map_or(0, |cell| cell.millionths);
    let formatted =
        |name: &str, index: usize| cell(name, index).map_or("0", |cell| cell.formatted.as_str());
    let is_consistent = |index: &usize| value("inconsistent-time", *index) == 0;
    let clusters_with_latency =
        || (0..cluster_names.len()).filter(|index| value("p99", *index) > 0);
    let fastest = clusters_with_latency().min_by_key(|index| value("p99", *index));
    let fastest_consistent =
        clusters_with_latency().filter(is_consistent).min_by_key(|index| value("p99", *index));
    let mut sentences = Vec::new();
    if let Some(index) = fastest_consistent {
        let qualifier = if clusters_with_latency().all(|index| is_consistent(&index)) {
            " protocol"
        } else {
            " consistent protocol"
        };
        sentences.push(format!(
            "The fastest{qualifier} is {}: p99 latency {}, with {} messages and {} writes per transfer.",
            cluster_names[index],
            formatted("p99", index),
            formatted("transfer-messages", index),
            formatted("transfer-writes", index),
        ));
    }
    if let Some(index) = fastest.filter(|index| !is_consistent(index)) {
        let reason = if value("lock-time", index) == 0 { " because it holds no locks" } else { "" };
        sentences.push(format!(
            "{} is faster (p99 {}){reason}, but the total balance was inconsistent for {}.",
            cluster_names[index],
            formatted("p99", index),
            formatted("inconsistent-time", index),
        ));
    }
    sentences.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_layout::comparison::MetricCell;

    #[test]
    fn summary_names_fastest_consistent_protocol() {
        let metric = |name: &str, cells: [(&str, i64); 2]| {
            let cell = |(formatted, millionths): (&str, i64)| MetricCell {
                formatted: formatted.into(),
                millionths,
                ..MetricCell::default()
            };
            ComparedMetric {
                name: name.into(),
                header: "",
                description: "",
                cells: cells.map(cell).into(),
            }
        };
        let metrics = [
            metric("p99", [("20 ms", 20), ("9 ms", 9)]),
            metric("transfer-messages", [("8", 8), ("4", 4)]),
            metric("transfer-writes", [("5", 5), ("3", 3)]),
            metric("inconsistent-time", [("0 ms", 0), ("2 s", 2)]),
        ];
        let names = ["two-phase", "saga"].map(String::from);
        assert_eq!(
            summarize_transfers(&metrics, &names),
            "The fastest consistent protocol is two-phase: p99 latency 20 ms, with 8 messages \
             and 5 writes per transfer. saga is faster (p99 9 ms) because it holds no locks, \
             but the total balance was inconsistent for 2 s."
        );
    }
}
