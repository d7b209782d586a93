//! What clusters are compared by. Here are the ways that all with clients share; a tenant may bring its own.

use super::beside::Figure;

/// A way to compare clusters.
#[derive(Debug)]
pub struct Yardstick {
    /// What one asks first, each word with the head of its column: speed, cost and truth stand together, so that they are seen
    /// without scrolling.
    pub heads: &'static [(&'static str, &'static str)],
    /// Whether one of these is news also where it is zero for all.
    pub keeps_zeros: bool,
    /// Whether it is for clusters whose clients do not work by themselves, too.
    pub always: bool,
    /// What is drawn where a quantity varies.
    pub curves: [Curve; 3],
    /// The answer in words, if it has a better one than how fast requests were answered.
    pub answer: fn(&Asked<'_>) -> Option<String>,
}

impl PartialEq for Yardstick {
    fn eq(&self, other: &Self) -> bool {
        self.heads == other.heads
    }
}

/// A measure that has a curve: its word, what it is, its unit, and how much of that unit one of the figure is.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Curve(pub &'static str, pub &'static str, pub &'static str, pub f64);

/// What an answer is made of.
#[derive(Clone, Copy, Debug, Default)]
pub struct Asked<'a> {
    /// What one asks first.
    pub heads: &'a [Figure],
    /// The clusters.
    pub names: &'a [String],
    /// The words of the numbers that the text expects something of.
    pub wanted: &'a [String],
    /// Whether a sentence about these tells the clusters apart.
    pub is_told: bool,
    /// Whether another run is laid over this one.
    pub is_laid: bool,
    /// Whether something went wrong, as the text says it does.
    pub is_caught: bool,
}

/// How they answer.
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

/// How they answer reads.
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
