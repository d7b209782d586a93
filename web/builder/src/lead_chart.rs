//! Chooses the chart with which the Results view begins.
//!
//! An example names the results that answer its question, its *claims*. A reader looks for the first
//! of them in the first chart, so a claim about the median must not be met by a chart of the p99.
//! If no chart plots that claim, as for the total of a bank's accounts, the Results view proves
//! nothing, and the example ends on its cluster instead.

use shardlab_runtime::scenario::Scenario;
use shardlab_runtime::scenario::evidence::Claim;

/// A chart of the Results view that can plot a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeadChart {
    /// Latency over time.
    Latency(Quantile),
    /// Responses per second over time.
    Throughput,
    /// Failures per second over time.
    Failures,
    /// One bar for each cluster.
    Bars,
    /// The metric over the values of the `vary` statement.
    Sweep,
}

/// A quantile of the latency that is recorded for each stretch of a run, in the order of the records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantile {
    P50,
    P99,
    P999,
}

/// The chart that plots the scenario's first claim, if there is one.
#[must_use]
pub fn of(scenario: &Scenario) -> Option<LeadChart> {
    if scenario.vary.is_some() {
        return Some(LeadChart::Sweep);
    }
    let is_comparison = scenario.clusters.len() > 1 || scenario.scale.is_some();
    let metric = match scenario.evidence.claims.first()? {
        Claim::Metric { metric, .. } => metric,
        Claim::Verdict(_) => return None,
    };
    // A chart over time has a line for each cluster, but none for a part of one, such as `a.reads`.
    let is_about_cluster = metric
        .subject
        .as_deref()
        .is_none_or(|subject| scenario.cluster_names().any(|name| name == subject));
    let over_time = match metric.keyword.as_str() {
        "p50" => Some(LeadChart::Latency(Quantile::P50)),
        "p99" => Some(LeadChart::Latency(Quantile::P99)),
        "p999" => Some(LeadChart::Latency(Quantile::P999)),
        "throughput" => Some(LeadChart::Throughput),
        "failed" => Some(LeadChart::Failures),
        _ => None,
    };
    over_time.filter(|_| is_about_cluster).or(is_comparison.then_some(LeadChart::Bars))
}
