//! Reduces each cluster's client requests to the few numbers from which a summary is worded.
//!
//! The input is a `LatencyView`, which holds a cluster's request counts over time and the
//! cumulative distribution (CDF) of its latencies.

use shardlab_layout::summary::RequestStats;
use shardlab_ui::player::session::{LatencyView, MetricView};

pub(super) fn request_stats_by_cluster(
    latencies: &[LatencyView],
    final_metrics: &[MetricView],
) -> Vec<RequestStats> {
    let stale_reads = |name: &str| {
        let metric = final_metrics.iter().find(|metric| metric.matches("stale-reads", name));
        // Metric values are in millionths.
        (metric.map_or(0, |metric| metric.value) / 1_000_000) as u64
    };
    latencies.iter().map(|stats| request_stats(stats, stale_reads(&stats.name))).collect()
}

/// The counts of the CDF are cumulative, so its last point holds the total.
pub(super) fn completed_count(stats: &LatencyView) -> u64 {
    stats.cdf.last().map_or(0, |point| point.count)
}

/// The latency at a quantile, in microseconds.
fn latency_quantile(stats: &LatencyView, per_mille: u64) -> f64 {
    let total = completed_count(stats);
    let step = stats.cdf.iter().find(|point| point.count * 1_000 >= total * per_mille);
    step.map_or(0.0, |point| point.latency.0 as f64)
}

fn request_stats(stats: &LatencyView, stale_reads: u64) -> RequestStats {
    RequestStats {
        name: stats.name.clone(),
        succeeded: completed_count(stats),
        // Overdue requests are still pending past their timeout, or are queued behind one that is.
        failed: stats.failed.iter().map(|count| u64::from(*count)).sum::<u64>() + stats.overdue,
        stale_reads,
        p50: latency_quantile(stats, /* per_mille */ 500),
        p99: latency_quantile(stats, /* per_mille */ 990),
        closed_loop: stats.closed_loop,
        // Set only if p99 is explained by requests that timed out and were retried.
        timeout_in_p99: stats.timeout_dominating_p99.map(|time| time.0 as f64),
    }
}
