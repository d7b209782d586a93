//! Defines the metrics by which clusters are compared. Labs may supply their own definitions.

use super::beside::ComparedMetric;

#[derive(Debug)]
pub struct ComparisonSpec {
    /// Name and column header of each metric in the main table, which should show speed, cost and
    /// correctness without scrolling.
    pub primary: &'static [(&'static str, &'static str)],
    /// Keeps primary metrics that are zero for every cluster.
    pub keeps_zeros: bool,
    pub applies_without_workload: bool,
    /// Plotted in a parameter sweep.
    pub curves: [CurveSpec; 3],
    /// Overrides the default latency summary.
    pub summarize: fn(&SummaryInput<'_>) -> Option<String>,
}

impl PartialEq for ComparisonSpec {
    fn eq(&self, other: &Self) -> bool {
        self.primary == other.primary
    }
}

/// Metric name, title, unit, and the factor that converts the metric to that unit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CurveSpec(pub &'static str, pub &'static str, pub &'static str, pub f64);

#[derive(Clone, Copy, Debug, Default)]
pub struct SummaryInput<'a> {
    pub primary: &'a [ComparedMetric],
    /// Cluster names.
    pub names: &'a [String],
    /// Names of the metrics in the scenario's expectations.
    pub expected: &'a [String],
    /// A summary of the `expected` metrics already distinguishes the clusters.
    pub has_expectation_summary: bool,
    /// Another run is overlaid for comparison.
    pub has_overlay: bool,
    pub has_expected_violation: bool,
}

pub const REQUEST_COMPARISON: ComparisonSpec = ComparisonSpec {
    primary: &[
        ("throughput", "answers"),
        ("p50", "p50"),
        ("p99", "p99"),
        ("p999", "p99.9"),
        ("messages", "messages"),
        ("wrong", "stale reads"),
    ],
    keeps_zeros: false,
    applies_without_workload: false,
    curves: [
        CurveSpec("throughput", "throughput", "/s", 1.0),
        CurveSpec("p99", "p99 latency", "us", 1e6),
        CurveSpec("failed", "failed requests", "", 1.0),
    ],
    summarize: |_| None,
};

pub const READ_COMPARISON: ComparisonSpec = ComparisonSpec {
    primary: &[
        ("throughput", "answers"),
        ("read-p50", "p50"),
        ("messages-per-read", "messages"),
        ("staleness-max", "stale"),
        ("wrong", "stale reads"),
        ("read-p99", "p99"),
        ("read-p999", "p99.9"),
    ],
    keeps_zeros: true,
    ..REQUEST_COMPARISON
};
