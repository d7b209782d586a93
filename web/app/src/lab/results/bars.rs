//! Compares the clusters of a run, with one bar chart for each primary metric.
//!
//! A difference between two clusters may be an accident of the seed. Once the user has run other
//! seeds, each bar therefore gets a *whisker* from the metric's minimum to its maximum across them.

use leptos::prelude::*;

use super::model::RunResults;
use crate::lab::seed_variance::{RunSeedsButton, SeedRange, SeedSample, SeedVariance, seed_ranges};
use shardlab_layout::comparison::{ComparedMetric, MetricCell, Rank};
use shardlab_layout::point::format_px;
use shardlab_ui::player::encode_link;
use shardlab_ui::views::chart::Tables;
use shardlab_ui::widgets::term::Term;
use shardlab_worker::parameter_sweep::VariantResult;

const WHISKER_EXPLANATION: &str = "Whiskers span the minimum to the maximum across seeds; the \
    middle number is the median. The best is marked only if its range overlaps no other.";

#[component]
pub(super) fn ClusterComparison(results: RunResults, variance: SeedVariance) -> impl IntoView {
    let RunResults { cluster_names, primary, .. } = results;
    let charts = move || {
        variance.runs.results.with(|seed_runs| {
            let names = cluster_names.get();
            let metrics = variance.clear_insignificant_ranks(primary.get(), &names);
            let nonzero = metrics
                .iter()
                .filter(|metric| metric.cells.iter().any(|cell| cell.millionths != 0));
            nonzero.map(|metric| bar_chart(metric, &names, seed_runs)).collect_view()
        })
    };
    view! {
        <Tables title="Cluster comparison (dashed line: mean)">
            <div class="bars" data-role="bars">{charts}</div>
        </Tables>
        <RunSeedsButton variance role_name="seed-variance" explanation=WHISKER_EXPLANATION />
    }
}

/// The horizontal scale that the bars of one metric share.
#[derive(Clone, Copy)]
struct BarScale {
    /// The value of a bar that has the full width. It is always positive.
    max: f64,
    /// The mean over the clusters that report the metric, at which a dashed line crosses every bar.
    mean: f64,
}

impl BarScale {
    /// Converts a value to a CSS percentage of the full width.
    fn percent(self, value: f64) -> String {
        format!("{}%", format_px(value / self.max * 100.0))
    }
}

/// Skips absent values, which would otherwise count as zeros.
fn mean(cells: &[MetricCell]) -> f64 {
    let present = || cells.iter().filter(|cell| cell.is_present);
    present().map(MetricCell::in_base_units).sum::<f64>() / present().count().max(1) as f64
}

/// A table with one row, and so one bar, for each cluster.
fn bar_chart(
    metric: &ComparedMetric,
    cluster_names: &[String],
    seed_runs: &[VariantResult],
) -> impl IntoView + use<> {
    let ranges = seed_ranges(metric, cluster_names, seed_runs);
    let values = || metric.cells.iter().map(MetricCell::in_base_units);
    let whisker_ends = ranges.iter().flatten().map(|range| range.max.value);
    let scale = BarScale {
        max: values().chain(whisker_ends).fold(f64::MIN_POSITIVE, f64::max),
        mean: mean(&metric.cells),
    };
    let mut rows = Vec::new();
    for ((cluster, cell), range) in cluster_names.iter().zip(&metric.cells).zip(&ranges) {
        rows.push(bar_row(&metric.name, cluster, cell, range.as_ref(), scale));
    }
    view! {
        <table class="bar-table" data-metric=metric.name.clone()>
            <caption><Term term=metric.title() definition=metric.description /></caption>
            <tbody>{rows}</tbody>
        </table>
    }
}

fn bar_row(
    metric: &str,
    cluster: &str,
    cell: &MetricCell,
    range: Option<&SeedRange<'_>>,
    scale: BarScale,
) -> impl IntoView + use<> {
    let is_best = cell.rank == Some(Rank::Best);
    let (class, symbol, label) =
        if is_best { ("bar best", "★", " (best)") } else { ("bar", "", "") };
    let value = cell.in_base_units();
    let whisker = range.map(|range| {
        let left = scale.percent(range.min.value);
        let width = scale.percent(range.max.value - range.min.value);
        view! { <span class="bar-range" style:left=left style:width=width></span> }
    });
    let links = range.map(|range| seed_links(metric, cluster, range));
    view! {
        <tr class=class data-cluster=cluster.to_owned() data-value=value.to_string()>
            <th scope="row">{cluster.to_owned()}</th>
            <td class="bar-track">
                <span class="bar-fill" style:width=scale.percent(value)></span>
                <span class="bar-mean" style:left=scale.percent(scale.mean)></span>
                {whisker}
            </td>
            <td>
                <span class="rank" aria-hidden="true">{symbol}</span>
                {cell.formatted.clone()}
                <span class="visually-hidden">{label}</span>
            </td>
            {links}
        </tr>
    }
}

/// The minimum, median and maximum across seeds, each as a link to the run that measured it.
fn seed_links(metric: &str, cluster: &str, range: &SeedRange<'_>) -> impl IntoView + use<> {
    let link = |label: &str, sample: SeedSample<'_>, separator: Option<&'static str>| {
        let run = sample.run;
        let formatted = run.metric(metric, cluster).map(|measured| measured.formatted.clone());
        // The `value` that distinguishes these runs is the seed.
        let title = format!("{label}: open seed {}", run.value);
        let href = format!("#{}", encode_link(&run.scenario));
        view! { <a href=href title=title>{formatted}</a>{separator} }
    };
    let links = vec![
        link("Minimum", range.min, Some(" – ")),
        link("Median", range.median, Some(" – ")),
        link("Maximum", range.max, None),
    ];
    view! { <td class="bar-range-label">{links}</td> }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn mean_skips_clusters_without_the_metric() {
        let cell =
            |millionths| MetricCell { millionths, is_present: true, ..MetricCell::default() };
        let cells = [cell(6_000_000), cell(0), MetricCell::default()];
        assert!((mean(&cells) - 3.0).abs() < 1e-9);
    }
}
