//! The Metrics panel, which lists every measurement of the run.
//!
//! With one cluster, the panel is a plain list. With several, it first ranks them by the *primary*
//! metrics, which the `comparison` module chooses, and then lists the other metrics side by side.
//! *Current* values cover the run up to the playhead, and *final* values cover all of it. The
//! crate's documentation defines the other terms.

use leptos::html;
use leptos::prelude::*;

use super::comparison::{MetricGroups, cluster_index, compare_metrics, select_comparison_spec};
use super::seed_variance::{RunSeedsButton, SeedVariance};
use shardlab_layout::comparison::{ComparedMetric, Rank};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{MetricView, Session};
use shardlab_ui::views::chart::Tables;
use shardlab_ui::views::sort::TableSort;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::measure::use_visibility;
use shardlab_ui::widgets::term::Term;

/// The data and the settings that the panel's tables share.
#[derive(Clone, Copy)]
struct MetricsState {
    current_metrics: Memo<Vec<MetricView>>,
    final_metrics: Memo<Vec<MetricView>>,
    /// The names of the clusters to compare; empty if there is only one cluster.
    compared_clusters: Memo<Vec<String>>,
    show_zeros: RwSignal<bool>,
}

impl MetricsState {
    /// Whether to list the metric with this name or keyword. One that ends at zero in every cluster
    /// is hidden by default.
    fn is_shown(self, name: &str) -> bool {
        let is_nonzero = |metric: &MetricView| {
            metric.value != 0 && (metric.name == name || metric.keyword == name)
        };
        self.show_zeros.get() || self.final_metrics.with(|metrics| metrics.iter().any(is_nonzero))
    }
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
    let compared_clusters = player.watch_text(|session| {
        let names: Vec<String> = session.scenario().cluster_names().map(String::from).collect();
        if names.len() > 1 { names } else { Vec::new() }
    });
    let show_zeros = RwSignal::new(false);
    let state = MetricsState { current_metrics, final_metrics, compared_clusters, show_zeros };
    let has_multiple_clusters =
        Memo::new(move |_| compared_clusters.with(|names| !names.is_empty()));
    // The notice appears if the scenario simulates only a sample of its keys.
    let sampling_notice = player.watch_text(|session| session.scenario().sampling_notice());
    view! {
        <div node_ref=node><Tables title="Metrics">
            {move || sampling_notice.get().map(|text| view! { <p class="muted">{text}</p> })}
            <ComparisonTables player variance state has_multiple_clusters />
            <MetricList state has_multiple_clusters />
        </Tables></div>
        <Button label="Show zeros" class="small" data_role="metrics-zeros" pressed=show_zeros
            on_press=move |()| show_zeros.update(|shown| *shown = !*shown) />
    }
}

/// The ranking of the clusters and the table of their other metrics, if there are several clusters.
#[component]
fn ComparisonTables(
    player: Player,
    variance: SeedVariance,
    state: MetricsState,
    has_multiple_clusters: Memo<bool>,
) -> impl IntoView {
    let MetricsState { current_metrics, final_metrics, compared_clusters, .. } = state;
    // The lab decides whether current or final values are shown, until the user does.
    let defaults_to_current = player.watch_text(move |session| {
        player.labs.used_by(session).any(|lab_ui| lab_ui.has_live_metrics)
    });
    let prefers_current = RwSignal::new(None::<bool>);
    let shows_current =
        Memo::new(move |_| prefers_current.get().unwrap_or(defaults_to_current.get()));
    let profile = Memo::new(move |_| {
        player.text.track();
        player.read(|session| select_comparison_spec(player.labs, session))
    });
    let groups = Memo::new(move |_| {
        let displayed_metrics = if shows_current.get() { current_metrics } else { final_metrics };
        let names = compared_clusters.get();
        let MetricGroups { mut primary, others } = displayed_metrics.with(|metrics| {
            compare_metrics(metrics, &names, profile.get(), /* metrics_in_expectations */ &[])
        });
        // A best or worst mark may be due to the seed. Reruns with other seeds can confirm it only
        // for final values, so current values get no marks.
        if shows_current.get() && variance.is_seed_dependent.get() {
            for cell in primary.iter_mut().flat_map(|metric| &mut metric.cells) {
                cell.rank = None;
            }
        }
        MetricGroups { primary: variance.clear_insignificant_ranks(primary, &names), others }
    });
    let sort = TableSort::default();
    view! {
        <Show when=move || has_multiple_clusters.get()>
            <div class="button-row">
                <Button label="Whole run" class="small" data_role="metrics-whole-run"
                    pressed=Memo::new(move |_| !shows_current.get())
                    on_press=move |()| prefers_current.set(Some(false)) />
                <Button label="So far" class="small" data_role="metrics-now" pressed=shows_current
                    on_press=move |()| prefers_current.set(Some(true)) />
            </div>
            <Show when=move || groups.with(|groups| !groups.primary.is_empty())>
                <Show when=move || !shows_current.get()>
                    <RunSeedsButton variance role_name="metrics-seed-variance"
                        explanation="Best and worst are marked only where all seeds agree." />
                </Show>
                <RankingTable cluster_names=compared_clusters groups sort />
            </Show>
            <OtherMetricsTable state groups />
        </Show>
    }
}

/// A sortable table with a row for each cluster and a column for each primary metric.
#[component]
fn RankingTable(
    cluster_names: Memo<Vec<String>>,
    groups: Memo<MetricGroups>,
    sort: TableSort,
) -> impl IntoView {
    let row_order = Memo::new(move |_| {
        let value = |column: usize, row: usize| {
            groups.with(|groups| {
                let cell = groups.primary.get(column).and_then(|metric| metric.cells.get(row));
                cell.map_or(0.0, |cell| cell.millionths as f64)
            })
        };
        sort.sorted_indices(cluster_names.with(Vec::len), &value)
    });
    // Columns omit their cells, so that the sort buttons are not re-rendered during playback.
    let columns = Memo::new(move |_| {
        let column =
            |metric: &ComparedMetric| ComparedMetric { cells: Vec::new(), ..metric.clone() };
        groups.with(|groups| groups.primary.iter().map(column).collect::<Vec<_>>())
    });
    let headers = move || {
        let numbered = columns.get().into_iter().enumerate();
        numbered.map(|(index, metric)| column_header(index, &metric, sort)).collect_view()
    };
    let row = move |index: usize| {
        let name = cluster_names.with(|names| names.get(index).cloned())?;
        Some(groups.with(|groups| cluster_row(name, index, &groups.primary)))
    };
    view! {
        <div class="compare-scroll" tabindex="0" role="region" aria-label="Clusters compared">
            <table class="metrics ranking" data-role="metrics-ranking">
                <caption class="visually-hidden">"One row per cluster. Each column \
                 marks the best and worst value if all seeds agree."</caption>
                <thead><tr><th scope="col">"Cluster"</th>{headers}</tr></thead>
                <tbody>{move || row_order.get().into_iter().filter_map(row).collect_view()}</tbody>
            </table>
        </div>
    }
}

/// A table with a row for each metric that is not primary, and a column for each cluster.
#[component]
fn OtherMetricsTable(state: MetricsState, groups: Memo<MetricGroups>) -> impl IntoView {
    let headers = move || {
        let names = state.compared_clusters.get().into_iter();
        names.map(|name| view! { <th scope="col">{name}</th> }).collect_view()
    };
    let rows = move || {
        let metrics = groups.get().others.into_iter();
        metrics.filter(|metric| state.is_shown(&metric.name)).map(metric_row).collect_view()
    };
    view! {
        <div class="compare-scroll" tabindex="0" role="region"
            aria-label="Other metrics by cluster">
            <table class="metrics side-by-side" data-role="metrics-comparison">
                <thead><tr><th scope="col">"Metric"</th>{headers}</tr></thead>
                <tbody>{rows}</tbody>
            </table>
        </div>
    }
}

/// The metrics that belong to none of the compared clusters, which are all of them if there is only
/// one cluster.
#[component]
fn MetricList(state: MetricsState, has_multiple_clusters: Memo<bool>) -> impl IntoView {
    let MetricsState { current_metrics, final_metrics, compared_clusters, .. } = state;
    let metrics = Memo::new(move |_| {
        compared_clusters.with(|names| {
            let all = final_metrics.get().into_iter();
            all.filter(|metric| cluster_index(metric, names).is_none()).collect::<Vec<_>>()
        })
    });
    let rows = move || {
        let current = current_metrics.get();
        let shown = metrics.get().into_iter().filter(|metric| state.is_shown(&metric.name));
        shown.map(|metric| current_and_final_row(metric, &current)).collect_view()
    };
    view! {
        <Show when=move || metrics.with(Vec::is_empty) && !has_multiple_clusters.get()>
            <p class="muted">"No metrics: the scenario has no active cluster."</p>
        </Show>
        <Show when=move || !metrics.with(Vec::is_empty)>
            <table class="metrics" data-role="metrics">
                <caption class="visually-hidden">"Metrics of this run"</caption>
                <thead>
                    <tr>
                        <th scope="col">"Metric"</th>
                        <th scope="col">"So far"</th>
                        <th scope="col">"Whole run"</th>
                    </tr>
                </thead>
                <tbody>{rows}</tbody>
            </table>
        </Show>
    }
}

fn current_and_final_row(
    metric: MetricView,
    current_metrics: &[MetricView],
) -> impl IntoView + use<> {
    let MetricView { name, subject, formatted, description, label, .. } = metric;
    let current = current_metrics.iter().find(|current| current.name == name);
    let current = current.map_or_else(|| "–".to_owned(), |current| current.formatted.clone());
    // A name with a subject already has parentheses, so it is shown without a term.
    let label = metric_label(&name, label.filter(|_| subject.is_none()));
    view! {
        <tr data-metric=name>
            <th scope="row"><Term term=label definition=description /></th>
            <td>{current}</td>
            <td>{formatted}</td>
        </tr>
    }
}

/// The standard term for a metric, followed by its keyword if that differs.
fn metric_label(keyword: &str, term: Option<&str>) -> String {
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
                <span class="rank" aria-hidden="true">{symbol}</span>
                {cell.formatted}
                <span class="visually-hidden">{label}</span>
            </td>
        }
    });
    let cells = cells.collect_view();
    view! { <tr data-cluster=name.clone()><th scope="row">{name.clone()}</th>{cells}</tr> }
}

fn metric_row(metric: ComparedMetric) -> impl IntoView {
    view! {
        <tr data-metric=metric.name.clone()>
            <th scope="row">
                <Term term=metric_label(&metric.name, metric.label) definition=metric.description />
            </th>
            {metric.cells.into_iter().map(|cell| view! {
                <td>{cell.formatted}</td>
            }).collect_view()}
        </tr>
    }
}
