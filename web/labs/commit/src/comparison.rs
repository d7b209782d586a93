//! The metrics and the summary by which the page compares commit protocols.
//!
//! Each cluster runs bank transfers under one protocol. A protocol can be fast because it gives up
//! isolation, so the summary ranks by latency only those that kept the total balance right. The
//! metric `inconsistent-time` is the time during which the total was wrong.

use shardlab_layout::comparison::{ComparedMetric, find_cells};
use shardlab_layout::comparison_spec::{
    ComparisonSpec, MetricColumn, REQUEST_COMPARISON, SummaryInput,
};

pub(super) const TRANSFER_COMPARISON: ComparisonSpec = ComparisonSpec {
    // The main table's metrics, each with its column header.
    primary_metrics: &[
        MetricColumn { metric: "throughput", header: "mean commit rate" },
        MetricColumn { metric: "p50", header: "p50" },
        MetricColumn { metric: "p99", header: "p99" },
        MetricColumn { metric: "transfer-messages", header: "messages per transfer" },
        MetricColumn { metric: "transfer-writes", header: "writes per transfer" },
        MetricColumn { metric: "lock-time", header: "lock time" },
        MetricColumn { metric: "inconsistent-time", header: "total time with money in transit" },
    ],
    summarize,
    ..REQUEST_COMPARISON
};

/// Returns the latency ranking, unless the page has a more relevant finding about several clusters.
///
/// Such a finding is a summary of the metrics in the scenario's `expect` statements, or an expected
/// invariant violation. An expectation about `inconsistent-time` always keeps the ranking, which
/// reports that metric.
fn summarize(input: &SummaryInput<'_>) -> Option<String> {
    let has_inconsistency_expectation =
        input.expectation_metrics.iter().any(|name| name == "inconsistent-time");
    let has_other_finding = input.cluster_names.len() > 1
        && (input.has_expectation_summary || input.has_expected_violation);
    (has_inconsistency_expectation || !has_other_finding)
        .then(|| summarize_transfers(input.primary, input.cluster_names))
}

/// Names the fastest protocol that kept the total consistent, and the least consistent one. A
/// cluster whose shards exchange no messages runs no commit protocol, so it is not ranked.
fn summarize_transfers(metrics: &[ComparedMetric], cluster_names: &[String]) -> String {
    let cell = |name: &str, index: usize| find_cells(metrics, name).get(index);
    let value = |name: &str, index: usize| cell(name, index).map_or(0, |cell| cell.millionths);
    let formatted =
        |name: &str, index: usize| cell(name, index).map_or("0", |cell| cell.formatted.as_str());
    let is_consistent = |index: &usize| value("inconsistent-time", *index) == 0;
    let is_local = |index: &usize| value("transfer-messages", *index) == 0 && is_consistent(index);

    // Sort the clusters into three classes. One that has committed no transfer belongs to none. A
    // latency alone does not show a transfer, because the clusters of other labs have one too.
    let has_transfers =
        |index: usize| value("transfer-messages", index) > 0 || value("transfer-writes", index) > 0;
    let measured =
        (0..cluster_names.len()).filter(|&index| value("p99", index) > 0 && has_transfers(index));
    let (local, cross_shard): (Vec<usize>, Vec<usize>) = measured.partition(is_local);
    let (consistent, inconsistent): (Vec<usize>, Vec<usize>) =
        cross_shard.into_iter().partition(is_consistent);

    // Write one sentence about each class.
    let name = |index: usize| match cluster_names {
        [_] => "The cluster".to_owned(),
        _ => format!("“{}”", cluster_names[index]),
    };
    let fastest = consistent.iter().min_by_key(|index| value("p99", **index));
    let fastest = fastest.map(|&index| {
        let rank = if consistent.len() > 1 { "is the fastest protocol that " } else { "" };
        format!(
            "{} {rank}keeps the total correct across shards (p99 {}, {} messages per transfer).",
            name(index),
            formatted("p99", index),
            formatted("transfer-messages", index),
        )
    });
    let worst = inconsistent.into_iter().max_by_key(|index| value("inconsistent-time", *index));
    let worst = worst.map(|index| {
        let (p99, time) = (formatted("p99", index), formatted("inconsistent-time", index));
        format!("{} (p99 {p99}) exposes money in transit for {time}.", name(index))
    });
    let local = local.first().map(|&index| {
        format!("{} (p99 {}) needs no commit across shards.", name(index), formatted("p99", index))
    });
    [fastest, worst, local].into_iter().flatten().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_layout::comparison::MetricCell;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn summary_ranks_only_cross_shard_protocols() {
        let metric = |name: &str, cells: [(&str, i64); 4]| {
            let cell = |(formatted, millionths): (&str, i64)| MetricCell {
                formatted: formatted.into(),
                millionths,
                ..MetricCell::default()
            };
            ComparedMetric {
                name: name.into(),
                header: "",
                description: "",
                label: None,
                title: None,
                cells: cells.map(cell).into(),
            }
        };
        let metrics = [
            metric("p99", [("20 ms", 20), ("9 ms", 9), ("5 ms", 5), ("3 ms", 3)]),
            metric("transfer-messages", [("8", 8), ("4", 4), ("–", 0), ("0", 0)]),
            metric("transfer-writes", [("5", 5), ("3", 3), ("–", 0), ("1", 1)]),
            metric("inconsistent-time", [("0 ms", 0), ("2 s", 2), ("–", 0), ("0 ms", 0)]),
        ];
        let names = ["two-phase", "saga", "raft", "local"].map(String::from);
        assert_eq!(
            summarize_transfers(&metrics, &names),
            "“two-phase” keeps the total correct across shards (p99 20 ms, 8 messages per \
             transfer). “saga” (p99 9 ms) exposes money in transit for 2 s. “local” (p99 3 ms) \
             needs no commit across shards."
        );
    }
}
