//! The metrics and the summary by which the page compares databases under a workload.
//!
//! A weak isolation level commits more transactions by losing some of their updates, so the summary
//! names the best throughput only among the databases that lost none.

use shardlab_layout::comparison::{self, ComparedMetric};
use shardlab_layout::comparison_spec::{
    ComparisonSpec, CurveSpec, MetricColumn, REQUEST_COMPARISON,
};
use shardlab_layout::summary::join_names;

/// `primary_metrics` lists the columns of the main table. The metric `drift` is the difference
/// between the actual and expected sum of all rows, which reveals lost updates. `sweep_curves` are
/// plotted against a swept parameter; `scale` converts a value to `unit`.
pub(super) const DATABASE_COMPARISON: ComparisonSpec = ComparisonSpec {
    primary_metrics: &[
        MetricColumn { metric: "throughput", header: "commits" },
        MetricColumn { metric: "drift", header: "error in the total" },
        MetricColumn { metric: "abort-rate", header: "abort rate" },
        MetricColumn { metric: "p50", header: "p50" },
        MetricColumn { metric: "p99", header: "p99" },
        MetricColumn { metric: "wasted", header: "wasted work" },
    ],
    sweep_curves: [
        CurveSpec { metric: "throughput", title: "commits", unit: "/s", scale: 1.0 },
        CurveSpec { metric: "abort-rate", title: "abort rate", unit: "%", scale: 1.0 },
        CurveSpec { metric: "p99", title: "p99 latency", unit: "us", scale: 1e6 },
    ],
    summarize: |input| Some(summarize_commits(input.primary, input.cluster_names)),
    ..REQUEST_COMPARISON
};

/// Names the highest throughput without lost updates, the highest abort rate, and any database that
/// lost updates.
fn summarize_commits(metrics: &[ComparedMetric], database_names: &[String]) -> String {
    // A cell is one database's value of a metric, as text and as a fixed-point number
    // (`millionths`).
    let cells = |metric: &str| {
        database_names.iter().zip(comparison::find_cells(metrics, metric)).collect::<Vec<_>>()
    };
    let lost_updates = cells("drift");
    let loses_updates = |name: &str| {
        lost_updates.iter().any(|(database, cell)| *database == name && cell.millionths != 0)
    };
    let mut sentences = Vec::new();

    let mut throughput = cells("throughput");
    throughput.retain(|(name, cell)| cell.is_present && !loses_updates(name));
    if let Some((_, best)) = throughput.iter().max_by_key(|(_, cell)| cell.millionths) {
        // Values that look the same on the page count as a tie.
        let tied = throughput.iter().filter(|(_, cell)| cell.formatted == best.formatted);
        let names: Vec<&str> = tied.map(|(name, _)| name.as_str()).collect();
        sentences.push(format!(
            "Highest throughput without lost updates: {} with {}.",
            join_names(&names),
            best.formatted
        ));
    }
    let abort_rates = cells("abort-rate");
    if let Some((name, cell)) = abort_rates.iter().max_by_key(|(_, cell)| cell.millionths)
        && cell.millionths > 0
    {
        sentences
            .push(format!("Highest abort rate: {name} with {} of all attempts.", cell.formatted));
    }
    let with_lost_updates: Vec<&str> =
        database_names.iter().map(String::as_str).filter(|name| loses_updates(name)).collect();
    if !with_lost_updates.is_empty() {
        sentences.push(format!("Updates were lost by {}.", join_names(&with_lost_updates)));
    }
    sentences.join(" ")
}
