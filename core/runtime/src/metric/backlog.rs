//! Counts the requests that are missing from a metric because their clients are still waiting.
//!
//! Every busy system has requests in flight when a run ends, and those say nothing about it. A
//! request is *stalled* once it has waited more than twice as long as the slowest answered one.
//! The answered requests are then no guide to how long it will take, or whether it will fail.
//!
//! For example, if 90 requests were answered within 5 ms and 10 more have waited for a second, the
//! median is known, but the 99th percentile is not.

use super::Histogram;
use shardlab_base::Duration;

/// How many requests a metric has sampled, and how many more are stalled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    pub answered: u64,
    pub stalled: u64,
}

impl Backlog {
    /// `answered` holds the latencies of the finished requests, and `waits` the ages of the others.
    pub fn new(answered: &Histogram, waits: impl Iterator<Item = Duration>) -> Self {
        let threshold = Self::stall_threshold(answered);
        let stalled = waits.filter(|wait| *wait > threshold).count() as u64;
        Self { answered: answered.sample_count(), stalled }
    }

    /// The longest wait that can pass for ordinary traffic in flight.
    #[must_use]
    pub fn stall_threshold(answered: &Histogram) -> Duration {
        Duration(answered.max().0.saturating_mul(2))
    }

    /// The backlog of two sets of requests together.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        Self { answered: self.answered + other.answered, stalled: self.stalled + other.stalled }
    }

    /// Whether the quantile `per_mille / 1000` of all latencies is that of a stalled request.
    #[must_use]
    pub fn hides_quantile(self, per_mille: u64) -> bool {
        ((self.answered + self.stalled) * per_mille).div_ceil(1_000) > self.answered
    }
}
