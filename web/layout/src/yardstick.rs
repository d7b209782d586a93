//! Defines the metrics by which clusters are compared. Labs may supply their own definitions.

use super::beside::Figure;

#[derive(Debug)]
pub struct Yardstick {
    /// Name and column header of each metric in the main table, which should show speed, cost and
    /// correctness without scrolling.
    pub heads: &'static [(&'static str, &'static str)],
    /// Keeps primary metrics that are zero for every cluster.
    pub keeps_zeros: bool,
    pub always: bool,
    /// Plotted in a parameter sweep.
    pub curves: [Curve; 3],
    /// Overrides the default latency summary.
    pub answer: fn(&Asked<'_>) -> Option<String>,
}

impl PartialEq for Yardstick {
    fn eq(&self, other: &Self) -> bool {
        self.heads == other.heads
    }
}

/// Metric name, title, unit, and the factor that converts the metric to that unit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Curve(pub &'static str, pub &'static str, pub &'static str, pub f64);

#[derive(Clone, Copy, Debug, Default)]
pub struct Asked<'a> {
    pub heads: &'a [Figure],
    /// Cluster names.
    pub names: &'a [String],
    /// Names of the metrics in the scenario's expectations.
    pub wanted: &'a [String],
    /// A summary of the `expected` metrics already distinguishes the clusters.
    pub is_told: bool,
    /// Another run is overlaid for comparison.
    pub is_laid: bool,
    pub is_caught: bool,
}

pub const ANSWERS: Yardstick = Yardstick {
    heads: &[
        ("throughput", "answers"),
        ("p50", "p50"),
        ("p99", "p99"),
        ("p999", "p99.9"),
        ("messages", "messages"),
        ("wrong", "stale reads"),
    ],
    keeps_zeros: false,
    always: false,
    curves: [
        Curve("throughput", "throughput", "/s", 1.0),
        Curve("p99", "p99 latency", "us", 1e6),
        Curve("failed", "failed requests", "", 1.0),
    ],
    answer: |_| None,
};

pub const READS: Yardstick = Yardstick {
    heads: &[
        ("throughput", "answers"),
        ("read-p50", "p50"),
        ("messages-per-read", "messages"),
        ("staleness-max", "stale"),
        ("wrong", "stale reads"),
        ("read-p99", "p99"),
        ("read-p999", "p99.9"),
    ],
    keeps_zeros: true,
    ..ANSWERS
};
