//! Time series: the values of one metric over the course of a run, as the timeline plots them.
//!
//! The run is divided into time buckets of equal width, and a series has one value for each. This
//! module lists the series that a scenario has, chooses the one to show first, and draws it.

use std::collections::BTreeMap;

use leptos::prelude::*;

use shardlab_layout::point::format_px;
use shardlab_layout::series::{SeriesPoint, ValueScale, area_path, step_path};
use shardlab_layout::timeline::TimeScale;
use shardlab_layout::unit;
use shardlab_ui::lab::Labs;
use shardlab_ui::player::session::{ExpectedRange, MetricView, SeriesView, Session};

/// The space, in pixels, that keeps the line's stroke inside the chart.
const LINE_MARGIN: f64 = 2.0;
/// Keeps the band of an expectation visible when it allows only one value.
const MIN_BAND_HEIGHT: f64 = 2.0;

/// Identifies a series that can be plotted.
struct SeriesId {
    keyword: &'static str,
    /// `None` if the scenario has only one cluster.
    cluster: Option<String>,
}

impl SeriesId {
    /// The name by which the session knows the series, such as `latency(saga)`.
    fn name(&self) -> String {
        MetricView::qualified_name(self.keyword, self.cluster.as_deref())
    }
}

/// The points of a series, one at the end of each time bucket.
#[must_use]
pub fn points(series: &SeriesView) -> Vec<SeriesPoint> {
    let bucket_ends = (1_u64..).map(|count| count * series.bucket_width.0);
    bucket_ends.zip(&series.values).map(|(time, &value)| SeriesPoint { time, value }).collect()
}

/// Names of the metrics that have a time series, in menu order.
#[must_use]
pub fn series_names(labs: &'static Labs, session: &Session) -> Vec<String> {
    available_series(labs, session).iter().map(SeriesId::name).collect()
}

/// The menu entry for a series such as `latency(saga)`. The cluster comes first, because a narrow
/// menu cuts off the end.
#[must_use]
pub fn series_label(name: &str) -> String {
    match name.trim_end_matches(')').split_once('(') {
        Some((keyword, cluster)) => format!("{cluster}: {}", keyword.replace('-', " ")),
        None => name.replace('-', " "),
    }
}

/// The series that the timeline shows initially: one named by an expectation, else the first of the
/// first cluster that an expectation names, else the first of all.
#[must_use]
pub fn default_series(labs: &'static Labs, session: &Session) -> String {
    let available = available_series(labs, session);
    let expected_cluster = session.first_expectation_subject();
    let find = |keyword: &str, cluster: Option<&str>| {
        let is_match = |id: &&SeriesId| id.keyword == keyword && id.cluster.as_deref() == cluster;
        available.iter().find(is_match)
    };
    let expected_metrics = session.scenario().expected_metrics();
    let of_expected_metric = expected_metrics
        .iter()
        .find_map(|keyword| find(keyword, expected_cluster).or_else(|| find(keyword, None)));
    let of_expected_cluster = available.iter().find(|id| id.cluster.as_deref() == expected_cluster);
    let chosen = of_expected_metric.or(of_expected_cluster).or(available.first());
    chosen.map(SeriesId::name).unwrap_or_default()
}

/// The series that the run has. They are grouped by metric, in the order in which the labs list
/// their metrics, and within a metric ordered by cluster.
fn available_series(labs: &'static Labs, session: &Session) -> Vec<SeriesId> {
    let mut keywords: Vec<&'static str> = Vec::new();
    let mut clusters_by_keyword: BTreeMap<&'static str, Vec<usize>> = BTreeMap::new();
    for lab_ui in labs.used_by(session) {
        let clusters = (lab_ui.clusters)(session);
        for &keyword in lab_ui.time_series_metrics {
            if !keywords.contains(&keyword) {
                keywords.push(keyword);
            }
            clusters_by_keyword.entry(keyword).or_default().extend(&clusters);
        }
    }
    let names: Vec<&str> = session.scenario().cluster_names().collect();
    let mut available = Vec::new();
    for keyword in keywords {
        let mut clusters = clusters_by_keyword.remove(keyword).unwrap_or_default();
        clusters.sort_unstable();
        for index in clusters {
            let name = if names.len() > 1 { names.get(index) } else { None };
            available.push(SeriesId { keyword, cluster: name.map(|name| (*name).to_owned()) });
        }
    }
    available.retain(|id| session.series(&id.name()).is_some());
    available
}

/// A time series, drawn over the range that an expectation allows.
#[component]
pub fn SeriesChart(
    #[prop(into)] series: Signal<SeriesView>,
    #[prop(into)] scale: Signal<TimeScale>,
    height: f64,
) -> impl IntoView {
    let y_scale = Memo::new(move |_| {
        series.with(|series| {
            let band = series
                .expected_range
                .iter()
                .flat_map(|range| [range.low, range.high])
                .filter(|edge| edge.is_finite());
            ValueScale::fit(series.values.iter().copied().chain(band), height - LINE_MARGIN)
        })
    });
    let band = move || {
        let ExpectedRange { low, high } = series.with(|series| series.expected_range)?;
        let y_scale = y_scale.get();
        let top = if high.is_finite() { y_scale.y(high) } else { 0.0 };
        let band_height = (y_scale.y(low) - top).max(MIN_BAND_HEIGHT);
        Some(view! {
            <rect class="series-band" x="0" y=format_px(top) width="100%"
                height=format_px(band_height)></rect>
        })
    };
    let unit = move || series.with(|series| series.unit);
    let description =
        move || series.with(|series| format!("{} over time, in {}", series.name, series.unit));
    let area = move || series.with(|series| area_path(&points(series), scale.get(), y_scale.get()));
    let line = move || series.with(|series| step_path(&points(series), scale.get(), y_scale.get()));
    let max_label = move || {
        // An empty series has no scale to label.
        let has_values = series.with(|series| !series.values.is_empty());
        if has_values { unit::format_value(y_scale.get().high, unit()) } else { String::new() }
    };
    view! {
        <svg
            class="series"
            role="img"
            aria-label=description
            width=move || format_px(scale.get().width)
            height=format_px(height)
        >
            {band}
            <path class="series-area" d=area></path>
            <path class="series-line" d=line></path>
            <text class="series-max" x="4" y="10">{max_label}</text>
        </svg>
    }
}
