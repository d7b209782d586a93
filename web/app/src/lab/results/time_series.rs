//! Charts of a lab's own metrics over time, such as the length of Raft's log.
//!
//! Each cluster whose lab lists the metric is one line. A metric that stays at zero has no chart.

use leptos::prelude::*;

use super::requests::TIME_AXIS;
use shardlab_layout::chart::{AxisSpec, ExpectedBand, Plot, PlotPoint, PlotSeries};
use shardlab_ui::lab::{Labs, PlottedMetric};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{ExpectedRange, MetricView, SeriesView, Session, Time};
use shardlab_ui::views::chart::Chart;

#[component]
pub fn TimeSeriesCharts(player: Player) -> impl IntoView {
    let metrics = Memo::new(move |_| {
        // An edit can require another lab.
        player.text.track();
        plotted_metrics(player.labs)
    });
    view! {
        <For each=move || metrics.get() key=|metric| *metric
            children=move |metric| metric_chart(player, metric) />
    }
}

/// The metrics that any lab plots, without repeats.
fn plotted_metrics(labs: &Labs) -> Vec<PlottedMetric> {
    let mut metrics = Vec::new();
    for metric in labs.views().flat_map(|lab_ui| lab_ui.time_series_metrics) {
        if !metrics.contains(metric) {
            metrics.push(*metric);
        }
    }
    metrics
}

fn metric_chart(player: Player, metric: PlottedMetric) -> AnyView {
    let plot = Memo::new(move |_| {
        player.run_revision.track();
        player.read(|session| metric_plot(player.labs, session, metric))
    });
    view! { <Show when=move || plot.with(has_values)><Chart player plot time_axis=true /></Show> }
        .into_any()
}

fn has_values(plot: &Plot) -> bool {
    plot.lines.iter().flat_map(|line| &line.points).any(|point| point.y > Some(0.0))
}

fn metric_plot(labs: &Labs, session: &Session, metric: PlottedMetric) -> Plot {
    let names: Vec<&str> = session.scenario().cluster_names().collect();
    let mut plot = Plot { title: metric.title.to_owned(), x_axis: TIME_AXIS, ..Plot::default() };
    let owners = labs.views().filter(|lab_ui| lab_ui.time_series_metrics.contains(&metric));
    for cluster in owners.flat_map(|lab_ui| (lab_ui.clusters)(session)) {
        let subject = names.get(cluster).copied().filter(|_| names.len() > 1);
        let series_name = MetricView::qualified_name(metric.keyword, subject);
        let Some(series) = session.series(&series_name) else { continue };
        // The ticks have no room for a noun such as "entries".
        let unit = if series.unit == "MB" { series.unit } else { "" };
        plot.y_axis = AxisSpec { title: series.unit, unit, log: false };
        if let Some(ExpectedRange { low, high }) = series.expected_range {
            plot.bands.push(ExpectedBand { series: subject.map(str::to_owned), low, high });
        }
        plot.lines.push(PlotSeries {
            name: subject.unwrap_or(series.unit).to_owned(),
            palette_index: cluster,
            points: points(&series, session.frontier_time()),
        });
    }
    plot
}

/// One point at the end of each bucket. The last bucket ends at the frontier.
fn points(series: &SeriesView, frontier: Time) -> Vec<PlotPoint> {
    let ends = (1_u64..).map(|count| (count * series.bucket_width.0).min(frontier.0));
    ends.zip(&series.values).map(|(end, value)| PlotPoint::new(end as f64, *value)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_ui::player::session::Duration;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn the_last_point_is_not_in_the_future() {
        let series = SeriesView {
            bucket_width: Duration(100),
            values: vec![1.0, 3.0],
            ..SeriesView::default()
        };
        let expected = [PlotPoint::new(100.0, 1.0), PlotPoint::new(130.0, 3.0)];
        assert_eq!(points(&series, Time(130)), expected);
    }
}
