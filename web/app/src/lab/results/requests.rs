//! The charts of client requests: latency, throughput and failures over time, and the cumulative
//! distribution (CDF) of latency.
//!
//! Each cluster is one line. The charts over time shade
//! the periods in which a fault is active, and the range of values that an expectation allows.

use leptos::prelude::*;

use super::model::RunResults;
use super::stats::completed_count;
use crate::lab::comparison::expectation_bands;
use shardlab_builder::lead_chart::{LeadChart, Quantile};
use shardlab_layout::chart::{AxisSpec, ExpectedBand, Plot, PlotPoint, PlotSeries};
use shardlab_layout::summary::MIN_QUANTILE_SAMPLES;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{FaultInterval, LatencyView, fill_last_bucket};
use shardlab_ui::views::chart::Chart;

/// The labels of the quantiles in `LatencyView::percentiles`.
const QUANTILES: [&str; 3] = ["p50", "p99", "p99.9"];
const P99_INDEX: usize = Quantile::P99 as usize;
/// The latency axis is logarithmic when max/min exceeds this ratio.
const LOG_SCALE_RATIO: f64 = 30.0;
const MICROS_PER_SECOND: f64 = 1e6;
pub(super) const TIME_AXIS: AxisSpec = AxisSpec { title: "time", unit: "us", log: false };

/// The data of the request charts, and the conditions under which they are worth showing.
#[derive(Clone, Copy)]
pub struct RequestPlots {
    latency: Memo<Plot>,
    cdf: Memo<Plot>,
    pub(super) throughput: Memo<Plot>,
    pub(super) failures: Memo<Plot>,
    /// The index in `QUANTILES` of the one to plot if there are several clusters.
    quantile: RwSignal<usize>,
    has_multiple_series: Memo<bool>,
    pub(super) has_requests: Memo<bool>,
    pub(super) has_failures: Memo<bool>,
    /// Whether some cluster has enough responses for its quantiles to mean something.
    pub(super) has_enough_samples: Memo<bool>,
}

impl RequestPlots {
    pub(super) fn watch(results: RunResults, lead: Option<LeadChart>) -> Self {
        let RunResults { player, revision, cluster_names, latencies: clusters, .. } = results;
        // The start and end of each fault. One that has not healed lasts until the frontier.
        let faults = Memo::new(move |_| {
            revision.track();
            player.read(|session| {
                let end = session.frontier_time().0;
                let span = |interval: &FaultInterval| {
                    interval.from.0 as f64..interval.until.map_or(end, |until| until.0) as f64
                };
                session.fault_intervals().iter().map(span).collect::<Vec<_>>()
            })
        });
        let quantile = RwSignal::new(match lead {
            Some(LeadChart::Latency(claimed)) => claimed as usize,
            _ => P99_INDEX,
        });
        let has_multiple_series = Memo::new(move |_| clusters.with(Vec::len) > 1);
        let bands_for = move |metric: &str, scale: f64| {
            cluster_names.with(|names| expectation_bands(player, names, metric, scale))
        };
        let latency = Memo::new(move |_| {
            // A single cluster shows two quantiles, but only the expected range of its p99.
            let banded = if has_multiple_series.get() { quantile.get() } else { P99_INDEX };
            // The metric for p99.9 is named `p999`.
            let bands = bands_for(&QUANTILES[banded].replace('.', ""), MICROS_PER_SECOND);
            let plot = clusters.with(|clusters| latency_plot(clusters, quantile.get(), bands));
            Plot { shaded_ranges: faults.get(), ..plot }
        });
        let throughput = Memo::new(move |_| {
            let bands = bands_for("throughput", /* scale */ 1.0);
            let plot = clusters.with(|clusters| {
                rate_plot(clusters, |stats| &stats.completed, "Responses per second")
            });
            Plot { bands, shaded_ranges: faults.get(), ..plot }
        });
        let failures = Memo::new(move |_| {
            let plot = clusters
                .with(|clusters| rate_plot(clusters, |stats| &stats.failed, "Failures per second"));
            Plot { shaded_ranges: faults.get(), ..plot }
        });
        let any_cluster = |test: fn(&LatencyView) -> bool| {
            Memo::new(move |_| clusters.with(|clusters| clusters.iter().any(test)))
        };
        Self {
            latency,
            cdf: Memo::new(move |_| clusters.with(|clusters| latency_cdf(clusters))),
            throughput,
            failures,
            quantile,
            has_multiple_series,
            has_requests: Memo::new(move |_| !clusters.with(Vec::is_empty)),
            has_failures: any_cluster(has_failed_requests),
            has_enough_samples: any_cluster(has_enough_responses),
        }
    }
}

fn has_failed_requests(stats: &LatencyView) -> bool {
    stats.failed.iter().any(|count| *count > 0)
}

fn has_enough_responses(stats: &LatencyView) -> bool {
    completed_count(stats) >= MIN_QUANTILE_SAMPLES
}

/// Latency over time, and its cumulative distribution.
#[component]
pub(super) fn LatencyCharts(player: Player, plots: RequestPlots) -> impl IntoView {
    let RequestPlots { latency, cdf, quantile, has_multiple_series, .. } = plots;
    let button = move |index: usize| {
        let label = QUANTILES[index];
        view! {
            <button type="button" data-quantile=label
                aria-pressed=move || (quantile.get() == index).to_string()
                on:click=move |_| quantile.set(index)>{label}</button>
        }
    };
    view! {
        <Show when=move || has_multiple_series.get()>
            <div class="switch quantiles" role="group" aria-label="Latency quantile">
                {(0..QUANTILES.len()).map(button).collect_view()}
            </div>
        </Show>
        <div class="charts">
            <Chart player plot=latency time_axis=true />
            <Chart player plot=cdf />
        </div>
    }
}

/// The time, in microseconds, at which to plot the value of a time bucket.
fn bucket_midpoint(stats: &LatencyView, index: usize) -> f64 {
    let start = index as u64 * stats.bucket_width.0;
    let end = (start + stats.bucket_width.0).min(stats.until.0);
    (start + end) as f64 / 2.0
}

/// One quantile of a cluster's latency in each time bucket. `quantile` indexes `QUANTILES`. A
/// bucket without responses has no value.
fn quantile_points(stats: &LatencyView, quantile: usize) -> Vec<PlotPoint> {
    let mut points = Vec::new();
    for (bucket, latencies) in stats.percentiles.iter().enumerate() {
        let latency = latencies.map(|latencies| latencies[quantile].0 as f64);
        points.push(PlotPoint { x: bucket_midpoint(stats, bucket), y: latency });
    }
    points
}

/// Latency over time: p50 and p99 of a single cluster, or the selected quantile of several.
fn latency_plot(
    latencies: &[LatencyView],
    selected_quantile: usize,
    bands: Vec<ExpectedBand>,
) -> Plot {
    let mut lines = Vec::new();
    let title = if let [cluster] = latencies {
        // The highest quantile comes first, so that the legend has the order of the lines. A
        // bucket seldom has the thousand requests that would set p99.9 apart from p99.
        for (quantile, name) in QUANTILES.into_iter().enumerate().take(P99_INDEX + 1).rev() {
            let points = quantile_points(cluster, quantile);
            lines.push(PlotSeries { name: name.to_owned(), palette_index: quantile, points });
        }
        "Latency".to_owned()
    } else {
        for (palette_index, cluster) in latencies.iter().enumerate() {
            let points = quantile_points(cluster, selected_quantile);
            lines.push(PlotSeries { name: cluster.name.clone(), palette_index, points });
        }
        format!("Latency, {}", QUANTILES[selected_quantile])
    };
    let values = || lines.iter().flat_map(|line| &line.points).filter_map(|point| point.y);
    let (min, max) = values().fold((f64::MAX, 0.0_f64), |(min, max), y| (min.min(y), max.max(y)));
    let y_axis = AxisSpec { title: "latency", unit: "us", log: max > min * LOG_SCALE_RATIO };
    Plot { title, x_axis: TIME_AXIS, y_axis, lines, shaded_ranges: Vec::new(), bands }
}

/// Requests per second over time. `counts_of` selects a cluster's request count in each bucket.
fn rate_plot(
    latencies: &[LatencyView],
    counts_of: fn(&LatencyView) -> &Vec<u32>,
    title: &str,
) -> Plot {
    let line = |(palette_index, stats): (usize, &LatencyView)| {
        let rate = |count: &u32| {
            f64::from(*count) * MICROS_PER_SECOND / stats.bucket_width.0.max(1) as f64
        };
        let mut rates: Vec<f64> = counts_of(stats).iter().map(rate).collect();
        fill_last_bucket(&mut rates, stats.bucket_width, stats.until);
        let point =
            |(index, rate): (usize, f64)| PlotPoint::new(bucket_midpoint(stats, index), rate);
        let points = rates.into_iter().enumerate().map(point).collect();
        PlotSeries { name: stats.name.clone(), palette_index, points }
    };
    let lines = latencies.iter().enumerate().map(line).collect();
    let y_axis = AxisSpec { title: "requests", unit: "/s", log: false };
    Plot {
        title: title.to_owned(),
        x_axis: TIME_AXIS,
        y_axis,
        lines,
        shaded_ranges: Vec::new(),
        bands: Vec::new(),
    }
}

/// The fraction of requests that completed within each latency. Latencies are raised to at least 1
/// µs, because the axis is logarithmic.
fn latency_cdf(latencies: &[LatencyView]) -> Plot {
    let line = |(palette_index, stats): (usize, &LatencyView)| {
        let total = stats.cdf.last().map_or(1, |point| point.count) as f64;
        let points = stats
            .cdf
            .iter()
            .map(|point| PlotPoint::new(point.latency.0.max(1) as f64, point.count as f64 / total));
        PlotSeries { name: stats.name.clone(), palette_index, points: points.collect() }
    };
    Plot {
        title: "Latency CDF".to_owned(),
        x_axis: AxisSpec { title: "latency", unit: "us", log: true },
        y_axis: AxisSpec { title: "completed", unit: "%", log: false },
        lines: latencies.iter().enumerate().map(line).collect(),
        shaded_ranges: Vec::new(),
        bands: Vec::new(),
    }
}
