//! Defines the metrics by which the results view compares clusters. A lab may supply its own
//! [`ComparisonSpec`]; the two here serve the labs that do not.

use super::comparison::ComparedMetric;

/// Chooses the metrics, curves and summary sentence with which a kind of cluster is compared.
#[derive(Debug)]
pub struct ComparisonSpec {
    /// The columns of the main table, which should show speed, cost and correctness without
    /// scrolling.
    pub primary_metrics: &'static [MetricColumn],
    /// Whether to show a primary metric even if it is zero for every cluster.
    pub keeps_zeros: bool,
    /// Whether a lab's spec is used even if the scenario generates no client load.
    pub applies_without_workload: bool,
    /// Plotted in a parameter sweep.
    pub sweep_curves: [CurveSpec; 3],
    /// Returns the sentence that sums up the comparison, or `None` for the default, about latency.
    pub summarize: fn(&SummaryInput<'_>) -> Option<String>,
}

/// Function pointers cannot be compared reliably, so a spec is identified by its metrics.
impl PartialEq for ComparisonSpec {
    fn eq(&self, other: &Self) -> bool {
        self.primary_metrics == other.primary_metrics
    }
}

/// A metric of the main table, with the header of its column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetricColumn {
    pub metric: &'static str,
    pub header: &'static str,
}

/// A metric to plot against the swept parameter.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CurveSpec {
    pub metric: &'static str,
    pub title: &'static str,
    pub unit: &'static str,
    /// Factor that converts the metric's value to `unit`.
    pub scale: f64,
}

/// The results from which `ComparisonSpec::summarize` writes its sentence.
#[derive(Clone, Copy, Debug, Default)]
pub struct SummaryInput<'a> {
    /// The values of `ComparisonSpec::primary_metrics` in each cluster.
    pub primary: &'a [ComparedMetric],
    pub cluster_names: &'a [String],
    /// Names of the metrics in the scenario's expectations.
    pub expectation_metrics: &'a [String],
    /// Whether another sentence already says how the clusters differ in `expectation_metrics`.
    pub has_expectation_summary: bool,
    /// The scenario expects an invariant to be violated.
    pub has_expected_violation: bool,
}

/// Compares clusters by the throughput and latency of all client requests.
pub const REQUEST_COMPARISON: ComparisonSpec = ComparisonSpec {
    primary_metrics: &[
        MetricColumn { metric: "throughput", header: "throughput" },
        MetricColumn { metric: "p50", header: "p50" },
        MetricColumn { metric: "p99", header: "p99" },
        MetricColumn { metric: "p999", header: "p99.9" },
        MetricColumn { metric: "messages", header: "messages" },
        MetricColumn { metric: "stale-reads", header: "stale reads" },
    ],
    keeps_zeros: false,
    applies_without_workload: false,
    sweep_curves: [
        CurveSpec { metric: "throughput", title: "throughput", unit: "/s", scale: 1.0 },
        CurveSpec { metric: "p99", title: "p99 latency", unit: "us", scale: 1e6 },
        CurveSpec { metric: "failed", title: "failed requests", unit: "", scale: 1.0 },
    ],
    summarize: |_| None,
};

/// Compares clusters by the latency, message cost and staleness of their reads.
pub const READ_COMPARISON: ComparisonSpec = ComparisonSpec {
    primary_metrics: &[
        MetricColumn { metric: "throughput", header: "throughput" },
        MetricColumn { metric: "read-p50", header: "p50" },
        MetricColumn { metric: "messages-per-read", header: "messages" },
        MetricColumn { metric: "staleness-max", header: "max staleness" },
        MetricColumn { metric: "stale-reads", header: "stale reads" },
        MetricColumn { metric: "read-p99", header: "p99" },
        MetricColumn { metric: "read-p999", header: "p99.9" },
    ],
    keeps_zeros: true,
    ..REQUEST_COMPARISON
};
