//! The quantities by which two runs are compared, and how much of a difference may be chance.

use super::summary::Tail;
use crate::lab::DataCounts;
use shardlab_base::number::{Number, to_millionths};

/// Fewer requests have no 99th percentile.
const MIN_P99_REQUESTS: u64 = 100;

/// A quantity that a comparison reports, if the runs have it.
#[derive(Debug)]
pub(super) struct Measure {
    /// The subject of a sentence, such as "p99 latency".
    pub(super) name: &'static str,
    pub(super) is_plural: bool,
    pub(super) source: Source,
    pub(super) noise: Noise,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Source {
    /// The requests after the warm-up, with the keyword of the metric that covers the whole run.
    Requests(&'static str, fn(&Tail) -> Option<Number>),
    /// The wrong answers or losses of the whole run.
    Anomalies(fn(&DataCounts) -> u64),
    /// A metric of the scenario language, at the end of the run.
    Metric(&'static str),
}

impl Source {
    /// The keyword of the corresponding metric, which is empty if the language has none.
    pub(super) fn keyword(self) -> &'static str {
        match self {
            Self::Requests(keyword, _) | Self::Metric(keyword) => keyword,
            Self::Anomalies(_) => "",
        }
    }
}

/// The difference between two single runs that another seed might have caused just as well.
#[derive(Clone, Copy, Debug)]
pub(super) enum Noise {
    /// This percentage of the larger value.
    Percent(i64),
    /// Two standard deviations of the difference between two counts of random events.
    Poisson,
    /// Like `Poisson`, but the step from none to some always matters.
    PoissonUnlessZero,
}

impl Noise {
    pub(super) fn is_exceeded(self, [before, changed]: [Number; 2]) -> bool {
        let (low, high) =
            (before.millionths.min(changed.millionths), before.millionths.max(changed.millionths));
        let gap = high - low;
        match self {
            Self::Percent(percent) => gap > high.abs() / 100 * percent,
            Self::PoissonUnlessZero if low == 0 => gap > 0,
            Self::Poisson | Self::PoissonUnlessZero => {
                // The variance of such a count equals its mean, and variances add up.
                let variance = ((low + high) / to_millionths(1)).unsigned_abs();
                gap > to_millionths((4 * variance).isqrt())
            }
        }
    }
}

const fn anomalies(name: &'static str, count: fn(&DataCounts) -> u64) -> Measure {
    Measure {
        name,
        is_plural: true,
        source: Source::Anomalies(count),
        noise: Noise::PoissonUnlessZero,
    }
}

const fn metric(name: &'static str, keyword: &'static str, noise_percent: i64) -> Measure {
    Measure {
        name,
        is_plural: false,
        source: Source::Metric(keyword),
        noise: Noise::Percent(noise_percent),
    }
}

/// The name of the only measure of which more is better.
pub(super) const COMPLETED: &str = "completed requests";
pub(super) const FAILED: &str = "failed requests";

/// In order of importance: wrong data, then availability, then speed, and then cost.
pub(super) const MEASURES: &[Measure] = &[
    anomalies("lost writes", |counts| counts.lost_writes),
    anomalies("duplicate IDs", |counts| counts.duplicate_ids),
    anomalies("stale reads", |counts| counts.stale_reads),
    anomalies("IDs out of order", |counts| counts.out_of_order_ids),
    Measure {
        name: FAILED,
        is_plural: true,
        source: Source::Requests("failed", |tail| Some(Number::count(tail.failed))),
        noise: Noise::Poisson,
    },
    Measure {
        name: COMPLETED,
        is_plural: true,
        source: Source::Requests("throughput", |tail| Some(Number::count(tail.completed))),
        noise: Noise::Poisson,
    },
    Measure {
        name: "p99 latency",
        is_plural: false,
        source: Source::Requests("p99", |tail| {
            (tail.completed >= MIN_P99_REQUESTS).then(|| Number::time(tail.p99.0))
        }),
        noise: Noise::Percent(30),
    },
    Measure {
        name: "median latency",
        is_plural: false,
        source: Source::Requests("p50", |tail| {
            (tail.completed > 0).then(|| Number::time(tail.p50.0))
        }),
        noise: Noise::Percent(15),
    },
    metric("the abort rate", "abort-rate", 30),
    metric("the longest wait for a commit decision", "in-doubt-time", 30),
    metric("the share of keys moved", "moved", 5),
    metric("the fullest node's load over the mean", "balance", 3),
    metric("write amplification", "write-amplification", 10),
    metric("read amplification", "read-amplification", 10),
    metric("space amplification", "space-amplification", 10),
    metric("the busiest CPU's load", "busy", 10),
    metric("the number of messages", "messages", 10),
];
