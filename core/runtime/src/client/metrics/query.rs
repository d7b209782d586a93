//! Computes client metrics by keyword, over the clusters that an expectation covers. The keywords
//! are described in [`crate::client::keywords`].
//!
//! For example, `expect p99 < 50ms` names no cluster, and so covers all of them. Counts are summed,
//! but a latency is that of the worst cluster, so that a fast cluster cannot hide a slow one.
//!
//! A metric without samples would satisfy many expectations by default: `stale-reads = 0` holds if
//! nothing was read. `vacuous_reason` detects this, so that the verdict becomes untested.

use super::{ClientMetrics, MAXIMUM};
use crate::metric::Histogram;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::{Duration, Time};

/// Quantiles in thousandths, as `Histogram::quantile` takes them.
const P50: u64 = 500;
const P99: u64 = 990;
const P999: u64 = 999;

/// Explains why the named metric has no samples; `None` if it has some.
#[must_use]
pub fn vacuous_reason<'m>(
    name: &str,
    clusters: &(impl Iterator<Item = &'m ClientMetrics> + Clone),
) -> Option<&'static str> {
    let sum = |count: fn(&ClientMetrics) -> u64| -> u64 { clusters.clone().map(count).sum() };
    let (count, reason) = match name {
        "latency" | "p50" | "p99" | "p999" => {
            (sum(ClientMetrics::answered_count), "no operation was answered")
        }
        "available" | "failed" => (
            sum(|metrics| metrics.answered_count() + metrics.failed + metrics.rejected),
            "no operation completed",
        ),
        "shed-operations" => {
            (sum(|metrics| u64::from(metrics.has_requests())), "no operation was requested")
        }
        "stale-reads" => (sum(|metrics| metrics.staleness_checked_reads), NO_CHECKED_READS),
        // Reads of keys that were never written are always fresh, and so prove nothing. If there
        // was no read at all, the next arm gives the more basic reason.
        _ if name.starts_with("staleness")
            && sum(|metrics| metrics.read_latency.sample_count()) > 0 =>
        {
            (sum(|metrics| u64::from(metrics.has_read_written_key)), NO_CHECKED_READS)
        }
        _ if is_read_metric(name) => {
            (sum(|metrics| metrics.read_latency.sample_count()), "no read was answered")
        }
        _ => return None,
    };
    (count == 0).then_some(reason)
}

/// Whether the named metric is sampled only from reads.
#[must_use]
pub fn is_read_metric(name: &str) -> bool {
    name.starts_with("read-p") || name.starts_with("staleness") || name == "messages-per-read"
}

/// The reason why a verdict on staleness is untested.
pub const NO_CHECKED_READS: &str = "no key was read after an acknowledged write to it";

/// Aggregates a metric over clusters. Latency and staleness are those of the worst cluster.
/// `overdue` counts operations pending past their timeout, which reduce availability.
///
/// Returns `None` if the metric is undefined so far, or is not computed here. For example,
/// `messages-per-read` needs the message counts of `lab::read_cost`.
#[must_use]
pub fn aggregate<'m>(
    name: &str,
    clusters: &(impl Iterator<Item = &'m ClientMetrics> + Clone),
    now: Time,
    overdue: impl Fn() -> u64,
) -> Option<Number> {
    let sum = |count: fn(&ClientMetrics) -> u64| -> u64 { clusters.clone().map(count).sum() };
    let max_mean = |histogram: fn(&ClientMetrics) -> &Histogram| {
        let means = clusters.clone().map(|metrics| histogram(metrics).mean().0);
        Number::time(means.max().unwrap_or(0))
    };
    let max_quantile = |histogram: fn(&ClientMetrics) -> &Histogram, per_mille| {
        let quantiles = clusters.clone().map(|metrics| histogram(metrics).quantile(per_mille).0);
        Number::time(quantiles.max().unwrap_or(0))
    };
    let answered = || sum(ClientMetrics::answered_count);
    // Latency is undefined without answers, and availability without requests.
    let is_latency = matches!(name, "latency" | "p50" | "p99" | "p999");
    let none_answered = answered() == 0;
    let unanswered = || sum(|metrics| metrics.failed) + sum(|metrics| metrics.rejected) + overdue();
    if none_answered && (is_latency || (name == "available" && unanswered() == 0)) {
        return None;
    }
    Some(match name {
        "operations" => Number::count(answered() + sum(|metrics| metrics.failed)),
        "failed" => Number::count(sum(|metrics| metrics.failed)),
        "available" => {
            let total = answered() + unanswered();
            Number::fraction(fraction_millionths(answered(), total))
        }
        "shed-operations" => Number::count(sum(|metrics| metrics.rejected)),
        "stale-reads" => Number::count(sum(|metrics| metrics.stale_reads)),
        "latency" => max_mean(|metrics| &metrics.latency),
        "p50" => max_quantile(|metrics| &metrics.latency, P50),
        "p99" => max_quantile(|metrics| &metrics.latency, P99),
        "p999" => max_quantile(|metrics| &metrics.latency, P999),
        "read-p50" => max_quantile(|metrics| &metrics.read_latency, P50),
        "read-p99" => max_quantile(|metrics| &metrics.read_latency, P99),
        "read-p999" => max_quantile(|metrics| &metrics.read_latency, P999),
        "staleness" => max_mean(|metrics| &metrics.staleness),
        "staleness-p50" => max_quantile(|metrics| &metrics.staleness, P50),
        "staleness-p99" => max_quantile(|metrics| &metrics.staleness, P99),
        "staleness-p999" => max_quantile(|metrics| &metrics.staleness, P999),
        "staleness-max" => max_quantile(|metrics| &metrics.staleness, MAXIMUM),
        "throughput" => {
            let first_request = clusters.clone().filter_map(|metrics| metrics.started_at).min();
            throughput(answered(), now.since(first_request.unwrap_or(Time::ZERO)))
        }
        "redirects" => Number::count(sum(|metrics| metrics.redirects)),
        "retries" => Number::count(sum(|metrics| metrics.retries)),
        _ => return None,
    })
}

/// The rate of `answers` per second. `Number` stores it in millionths.
fn throughput(answers: u64, elapsed: Duration) -> Number {
    const MILLIONTHS_PER_UNIT: u128 = 1_000_000;
    const MICROS_PER_SECOND: u128 = 1_000_000;
    let elapsed_micros = u128::from(elapsed.0.max(1));
    Number::rate(u128::from(answers) * MILLIONTHS_PER_UNIT * MICROS_PER_SECOND / elapsed_micros)
}
