//! Metric tables and the timeline's time series chart.
//!
//! An expectation is an `expect` statement of the scenario. A profile (`ComparisonSpec`) names the
//! primary metrics, by which clusters are ranked. A metric's `subject` is the cluster or node that
//! it measures, and `SeedVariance` reruns the scenario with other seeds to confirm a ranking. An
//! *active* cluster holds keys, elects a leader or has a *built-in workload*, which means that it
//! generates its own load.
//!
//! A metric's `keyword` is its bare name, such as `moved`; its `name` includes any subject, as in
//! `moved(b)`. *Current* values are those at the playback position, and *final* values cover the
//! whole run. A lab is one kind of simulated system; if it `has_live_metrics`, current values are
//! shown by default. `player.text` is the scenario's source, which `watch_text` tracks.

use leptos::html;
use leptos::prelude::*;

use super::seed_variance::{RunSeedsButton, SeedVariance};
use shardlab_layout::chart::ExpectedBand;
use shardlab_layout::comparison::{
    ComparedMetric, Measurement, Rank, compare_clusters, plain_title,
};
use shardlab_layout::comparison_spec::{ComparisonSpec, READ_COMPARISON, REQUEST_COMPARISON};
use shardlab_layout::placement_comparison::{self, PLACEMENT_COMPARISON};
use shardlab_layout::point::format_px;
use shardlab_layout::series::{ValueScale, area_path, step_path};
use shardlab_layout::timeline::TimeScale;
use shardlab_layout::unit;
use shardlab_ui::lab::Labs;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{MetricView, SeriesView, Session};
use shardlab_ui::views::chart::Tables;
use shardlab_ui::views::sort::TableSort;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::measure::use_visibility;
use shardlab_ui::widgets::term::Term;

/// The points of a series as (microseconds, value), one at the end of each time bucket.
#[must_use]
pub fn points(series: &SeriesView) -> Vec<(u64, f64)> {
    series
        .values
        .iter()
        .enumerate()
        .map(|(index, value)| (series.bucket_width.0 * (index as u64 + 1), *value))
        .collect()
}

/// Selects the metrics by which the clusters of a run are compared.
#[must_use]
pub fn select_comparison_spec(labs: &'static Labs, session: &Session) -> &'static ComparisonSpec {
    let has_builtin_workload = session
        .scenario()
        .active_clusters()
        .any(|spec| spec.lab_spec.capabilities().has_builtin_workload());
    let mut lab_profiles = labs.used_by(session).filter_map(|lab_ui| lab_ui.comparison);
    match lab_profiles.find(|profile| has_builtin_workload || profile.applies_without_workload) {
        Some(lab_profile) => lab_profile,
        None if has_builtin_workload => &REQUEST_COMPARISON,
        // The Raft lab reaches this arm; its clusters are compared by read latency and staleness.
        None if labs.used_by(session).any(|lab_ui| lab_ui.has_live_metrics) => &READ_COMPARISON,
        // Precomputed clusters only assign keys to nodes, so there are no requests to compare.
        None if session
            .scenario()
            .key_holding_clusters()
            .all(|spec| spec.lab_spec.lab().is_analysis()) =>
        {
            &PLACEMENT_COMPARISON
        }
        None => &REQUEST_COMPARISON,
    }
}

/// The ranges that expectations allow for a duration metric, per cluster and overall. `scale`
/// converts the unit of the metric's time series to the unit of the chart's axis.
#[must_use]
pub fn expectation_bands(
    player: Player,
    cluster_names: &[String],
    keyword: &str,
    scale: f64,
) -> Vec<ExpectedBand> {
    player.text.track();
    let band = |cluster_name: Option<&String>| {
        let (low, high) = player.read(|session| {
            session.expected_duration_range(keyword, cluster_name.map(String::as_str))
        })?;
        // The bounds are in millionths of the metric's unit.
        Some(ExpectedBand {
            series: cluster_name.cloned(),
            low: low / 1e6 * scale,
            high: high / 1e6 * scale,
        })
    };
    cluster_names.iter().map(Some).chain([None]).filter_map(band).collect()
}

/// Returns the primary metrics and the rest. A metric is primary if the profile names it or it is
/// in `expected`, the metrics that expectations mention.
#[must_use]
pub fn compare_metrics(
    metrics: &[MetricView],
    cluster_names: &[String],
    profile: &ComparisonSpec,
    metrics_in_expectations: &[String],
) -> (Vec<ComparedMetric>, Vec<ComparedMetric>) {
    let metrics = metrics.iter().filter_map(|entry| {
        let (keyword, formatted, millionths, description) =
            (entry.keyword, &*entry.formatted, entry.value, entry.description);
        Some(Measurement {
            name: keyword,
            cluster: cluster_index(entry, cluster_names)?,
            formatted,
            millionths,
            description,
        })
    });
    compare_clusters(metrics, cluster_names.len(), profile, metrics_in_expectations)
}

/// The index in `names` of the metric's cluster.
fn cluster_index(metric: &MetricView, names: &[String]) -> Option<usize> {
    names.iter().position(|name| Some(name) == metric.subject.as_ref())
}

/// A list of metrics, or a comparison table if there are several clusters.
#[component]
pub fn Metrics(player: Player, variance: SeedVariance) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let visible = use_visibility(node);
    let current_metrics = Memo::new(move |_| {
        player.track_while_visible(visible);
        player.read(Session::metrics)
    });
    let final_metrics = player.final_metrics();
    // The lab decides whether the default is current or final values.
    let defaults_to_current = player.watch_text(move |session| {
        player.labs.used_by(session).any(|lab_ui| lab_ui.has_live_metrics)
    });
    let profile = Memo::new(move |_| {
        player.text.track();
        player.read(|session| select_comparison_spec(player.labs, session))
    });
    let prefers_current = RwSignal::new(None);
    let shows_current =
        Memo::new(move |_| prefers_current.get().unwrap_or(defaults_to_current.get()));
    // The names of the clusters to compare; empty if there is only one cluster.
    let compared_clusters = player.watch_text(|session| {
        let names: Vec<String> = session.scenario().cluster_names().map(String::from).collect();
        if names.len() > 1 { names } else { Vec::new() }
    });
    let has_multiple_clusters =
        Memo::new(move |_| compared_clusters.with(|names| !names.is_empty()));
    let show_zeros = RwSignal::new(false);
    // Metrics that end at zero in every cluster are hidden by default.
    let is_shown = move |name: &str| {
        let matches_name = |metric: &MetricView| metric.name == name || metric.keyword == name;
        show_zeros.get()
            || final_metrics
                .with(|all| all.iter().any(|metric| metric.value != 0 && matches_name(metric)))
    };
    // Metrics that belong to none of the compared clusters.
    let global_metrics = Memo::new(move |_| {
        compared_clusters.with(|names| {
            let all = final_metrics.get().into_iter();
            all.filter(|metric| cluster_index(metric, names).is_none()).collect::<Vec<_>>()
        })
    });
    // The primary metrics and the remaining ones, each with one cell per cluster.
    let primary_and_other_metrics = Memo::new(move |_| {
        let displayed_metrics = if shows_current.get() { current_metrics } else { final_metrics };
        compared_clusters.with(|names| {
            let (mut primary, rest) = displayed_metrics.with(|metrics| {
                compare_metrics(
                    metrics,
                    names,
                    profile.get(),
                    /* metrics_in_expectations */ &[],
                )
            });
            // A best or worst mark may be due to the seed. Reruns with other seeds can confirm it
            // only for final values, so current values get no marks.
            if shows_current.get() && variance.is_seed_dependent.get() {
                primary
                    .iter_mut()
                    .flat_map(|metric| &mut metric.cells)
                    .for_each(|cell| cell.rank = None);
            }
            // This keeps every metric and clears only the marks on which the seeds disagree.
            (variance.clear_insignificant_ranks(primary, names), rest)
        })
    });
    let sort = TableSort::default();
    let row_order = Memo::new(move |_| {
        let value = |column: usize, index: usize| {
            primary_and_other_metrics
                .with(|(primary, _)| Some(primary.get(column)?.cells.get(index)?.millionths as f64))
        };
        sort.sorted_indices(compared_clusters.with(Vec::len), &|column, index| {
            value(column, index).unwrap_or(0.0)
        })
    });
    // Columns omit their cells, so that the sort buttons are not re-rendered during playback.
    let columns = Memo::new(move |_| {
        let column =
            |metric: &ComparedMetric| ComparedMetric { cells: Vec::new(), ..metric.clone() };
        primary_and_other_metrics
            .with(|(primary, _)| primary.iter().map(column).collect::<Vec<_>>())
    });
    // The notice appears if the scenario simulates only a sample of its keys.
    let sampling_notice = player.watch_text(|session| session.scenario().sampling_notice());
    view! {
        <div node_ref=node><Tables title="Metrics">
            {move || sampling_notice.get().map(|text| view! { <p class="muted">{text}</p> })}
            <Show when=move || has_multiple_clusters.get()>
                <div class="button-row">
                    <Button label="Whole run" class="small" data_role="metrics-whole-run"
                        pressed=Memo::new(move |_| !shows_current.get()) on_press=move |()| prefers_current.set(Some(false)) />
                    <Button label="So far" class="small" data_role="metrics-now"
                        pressed=shows_current on_press=move |()| prefers_current.set(Some(true)) />
                </div>
                <Show when=move || primary_and_other_metrics.with(|(primary, _)| !primary.is_empty())>
                    <Show when=move || !shows_current.get()>
                        <RunSeedsButton variance=variance role_name="metrics-seed-variance" explanation="Best and worst are marked only where all seeds agree." />
                    </Show>
                    <div class="compare-scroll" tabindex="0" role="region" aria-label="Clusters compared">
                        <table class="metrics ranking" data-role="metrics-ranking">
                            <caption class="visually-hidden">"One row per cluster. Each column \
                             marks the best and worst value if all seeds agree."</caption>
                            <thead>
                                <tr>
                                    <th scope="col">"Cluster"</th>
                                    {move || columns.with(|columns| columns.iter().enumerate().map(|(index, metric)| column_header(index, metric, sort)).collect_view())}
                                </tr>
                            </thead>
                            <tbody>{move || row_order.get().into_iter().filter_map(|index| {
                                let name = compared_clusters.with(|names| names.get(index).cloned())?;
                                Some(primary_and_other_metrics.with(|(primary, _)| cluster_row(name, index, primary)))
                            }).collect_view()}</tbody>
                        </table>
                    </div>
                </Show>
                <div class="compare-scroll" tabindex="0" role="region" aria-label="Other metrics by cluster">
                    <table class="metrics side-by-side" data-role="metrics-comparison">
                        <thead>
                            <tr>
                                <th scope="col">"Metric"</th>
                                {move || compared_clusters.get().into_iter().map(|name| view! { <th scope="col">{name}</th> }).collect_view()}
                            </tr>
                        </thead>
                        <tbody>{move || primary_and_other_metrics.get().1.into_iter().filter(|it| is_shown(&it.name)).map(metric_row).collect_view()}</tbody>
                    </table>
                </div>
            </Show>
            <Show when=move || global_metrics.with(Vec::is_empty) && !has_multiple_clusters.get()>
                <p class="muted">"No metrics: the scenario has no active cluster."</p>
            </Show>
            <Show when=move || !global_metrics.with(Vec::is_empty)>
                <table class="metrics" data-role="metrics">
                    <caption class="visually-hidden">"Metrics of this run"</caption>
                    <thead>
                        <tr><th scope="col">"Metric"</th><th scope="col">"So far"</th><th scope="col">"Whole run"</th></tr>
                    </thead>
                    <tbody>
                        {move || {
                            let current_values = current_metrics.get();
                            global_metrics
                                .get()
                                .into_iter()
                                .filter(|metric| is_shown(&metric.name))
                                .map(|metric| {
                                    let current = current_values.iter().find(|entry| entry.name == metric.name);
                                    let current = current.map_or_else(|| "–".to_owned(), |entry| entry.formatted.clone());
                                    let metric_name = metric.name.clone();
                                    view! {
                                        <tr data-metric=metric_name>
                                            <th scope="row"><Term term=metric_label(&metric.name) definition=metric.description /></th>
                                            <td>{current}</td>
                                            <td>{metric.formatted}</td>
                                        </tr>
                                    }
                                })
                                .collect_view()
                        }}
                    </tbody>
                </table>
            </Show>
        </Tables></div>
        <Button label="Show zeros" class="small" data_role="metrics-zeros" pressed=show_zeros on_press=move |()| show_zeros.update(|it| *it = !*it) />
    }
}

/// The standard term for a metric, followed by its keyword if that differs.
fn metric_label(keyword: &str) -> String {
    let term = match keyword {
        "stale-reads" => Some("stale reads"),
        "lost" => Some("data loss"),
        _ => plain_title(keyword).or_else(|| placement_comparison::display_name(keyword)),
    };
    term.map_or_else(|| keyword.to_owned(), |term| format!("{term} ({keyword})"))
}

fn column_header(index: usize, metric: &ComparedMetric, sort: TableSort) -> impl IntoView + use<> {
    let name = if metric.header.is_empty() { &metric.name } else { metric.header };
    sort.header(
        index,
        name,
        view! { <Term term=metric.header definition=metric.description /> }.into_any(),
    )
}

fn cluster_row(name: String, index: usize, primary: &[ComparedMetric]) -> impl IntoView + use<> {
    let cells = primary.iter().map(|metric| {
        let cell = metric.cells.get(index).cloned().unwrap_or_default();
        // A symbol and a label accompany the color, for accessibility.
        let (symbol, class, label) = match cell.rank {
            Some(Rank::Best) => ("★", "best", " (best)"),
            Some(Rank::Worst) => ("▼", "worst", " (worst)"),
            None => ("", "", ""),
        };
        view! {
            <td class=class data-metric=metric.name.clone()>
                <span class="rank" aria-hidden="true">{symbol}</span>{cell.formatted}<span class="visually-hidden">{label}</span>
            </td>
        }
    });
    let cells = cells.collect_view();
    view! { <tr data-cluster=name.clone()><th scope="row">{name.clone()}</th>{cells}</tr> }
}

fn metric_row(metric: ComparedMetric) -> impl IntoView {
    view! {
        <tr data-metric=metric.name.clone()>
            <th scope="row"><Term term=metric_label(&metric.name) definition=metric.description /></th>
            {metric.cells.into_iter().map(|cell| view! { <td>{cell.formatted}</td> }).collect_view()}
        </tr>
    }
}

/// Names of the metrics that have a time series, in menu order.
#[must_use]
pub fn series_names(labs: &'static Labs, session: &Session) -> Vec<String> {
    let all = available_series(labs, session).into_iter();
    all.map(|(keyword, cluster_name)| MetricView::qualified_name(keyword, cluster_name.as_deref()))
        .collect()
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
    let (available, expectation_cluster) =
        (available_series(labs, session), session.first_expectation_subject());
    let find_series = |expectation_keyword: &String| {
        let series_of = |cluster| {
            available.iter().find(|(keyword, cluster_name)| {
                keyword == expectation_keyword && cluster_name.as_deref() == cluster
            })
        };
        series_of(expectation_cluster).or_else(|| series_of(None))
    };
    let found = session.scenario().expected_metrics().iter().find_map(find_series);
    let found = found
        .or_else(|| available.iter().find(|(_, cluster)| cluster.as_deref() == expectation_cluster))
        .or(available.first());
    found
        .map(|(keyword, cluster_name)| MetricView::qualified_name(keyword, cluster_name.as_deref()))
        .unwrap_or_default()
}

/// Metrics that have a time series, with the cluster name if there are several clusters.
fn available_series(labs: &'static Labs, session: &Session) -> Vec<(&'static str, Option<String>)> {
    let clusters: Vec<&str> = session.scenario().cluster_names().collect();
    let has_multiple_clusters = clusters.len() > 1;
    let mut keyword_cluster_pairs: Vec<(&'static str, usize)> = Vec::new();
    for lab_ui in labs.views {
        for cluster in (lab_ui.clusters)(session) {
            keyword_cluster_pairs
                .extend(lab_ui.time_series_metrics.iter().map(|keyword| (*keyword, cluster)));
        }
    }
    // Group by metric, then by cluster.
    let mut keywords: Vec<&'static str> = Vec::new();
    for (keyword, _) in &keyword_cluster_pairs {
        if !keywords.contains(keyword) {
            keywords.push(keyword);
        }
    }
    let mut available = Vec::new();
    for keyword in keywords {
        let mut indices: Vec<usize> = keyword_cluster_pairs
            .iter()
            .filter(|(existing, _)| *existing == keyword)
            .map(|(_, cluster)| *cluster)
            .collect();
        indices.sort_unstable();
        let name = |cluster: usize| {
            clusters.get(cluster).filter(|_| has_multiple_clusters).map(|it| (*it).to_owned())
        };
        available.extend(indices.into_iter().map(|cluster| (keyword, name(cluster))));
    }
    available.retain(|(keyword, cluster_name)| {
        session.series(&MetricView::qualified_name(keyword, cluster_name.as_deref())).is_some()
    });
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
                .flat_map(|&(low, high)| [low, high])
                .filter(|edge| edge.is_finite());
            ValueScale::fit(series.values.iter().copied().chain(band), height - 2.0)
        })
    });
    let band = move || {
        series.with(|series| series.expected_range).map(|(low, high)| {
            let y_scale = y_scale.get();
            let top = if high.is_finite() { y_scale.y(high) } else { 0.0 };
            (top, (y_scale.y(low) - top).max(2.0))
        })
    };
    let unit = move || series.with(|series| series.unit);
    view! {
        <svg
            class="series"
            role="img"
            aria-label=move || series.with(|series| format!("{} over time, in {}", series.name, series.unit))
            width=move || format_px(scale.get().width)
            height=format_px(height)
        >
            {move || {
                band()
                    .map(|(top, band_height)| {
                        view! { <rect class="series-band" x="0" y=format_px(top) width="100%" height=format_px(band_height)></rect> }
                    })
            }}
            <path class="series-area" d=move || series.with(|series| area_path(&points(series), scale.get(), y_scale.get()))></path>
            <path class="series-line" d=move || series.with(|series| step_path(&points(series), scale.get(), y_scale.get()))></path>
            <text class="series-max" x="4" y="10">{move || {
                // An empty series has no scale to label.
                let has_values = series.with(|series| !series.values.is_empty());
                if has_values { unit::format_value(y_scale.get().high, unit()) } else { String::new() }
            }}</text>
        </svg>
    }
}
