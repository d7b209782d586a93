//! The results of a parameter sweep: a curve for each metric, and a table that links to each run.
//!
//! A scenario with a `vary` statement stands for several *variants*, one for each value of the
//! parameter, which a web worker runs in turn. A variant's `value` is that value as written, and
//! its `numeric_value` is the same as a number, if it is one.
//!
//! `plotting` computes the curves, and `summary` describes them in words.

mod plotting;
mod summary;

use leptos::prelude::*;
use std::time::Duration;

use self::plotting::{has_nonzero, numeric_variants, parameter_noun, plot, with_claimed_median};
use self::summary::{describe_problem, summarize};
use super::comparison::{expectation_bands, select_comparison_spec};
use super::variants::{SweepResults, VariantRuns};
use crate::panels::worker_boundary::WorkerBoundary;
use shardlab_layout::chart::Plot;
use shardlab_layout::comparison_spec::CurveSpec;
use shardlab_layout::placement_comparison::PLACEMENT_COMPARISON;
use shardlab_ui::player::{Player, encode_link};
use shardlab_ui::views::chart::{Chart, Tables};
use shardlab_ui::views::sort::TableSort;
use shardlab_worker::parameter_sweep::{Metric, VariantResult, Variants};

/// The length of `ComparisonSpec::sweep_curves`, plus one for a claimed median.
const MAX_CURVES: usize = 4;
/// The idle time after an edit before the variants are run again.
const DEBOUNCE: Duration = Duration::from_millis(700);

/// Runs the sweep whenever the scenario has been edited, and shows its results as they arrive.
#[component]
pub fn ParameterSweepResults(player: Player) -> impl IntoView {
    let SweepResults(results) = use_context::<SweepResults>().unwrap_or_default();
    let sweep = VariantRuns { results, ..VariantRuns::default() };
    let parameter = player.watch_text(|session| {
        let vary = session.scenario().vary.as_ref();
        vary.map_or("", |vary| parameter_noun(&vary.parameter)).to_owned()
    });
    Effect::new(move || {
        player.text.track();
        let start = move || sweep.start(player, Variants::Parameter);
        if let Ok(timeout) = set_timeout_with_handle(start, DEBOUNCE) {
            on_cleanup(move || timeout.clear());
        }
    });
    let cluster_names = player.watch_text(|session| {
        session.scenario().active_clusters().map(|spec| spec.name.clone()).collect::<Vec<String>>()
    });
    // The metrics to plot. They describe key placement if there is no workload or `vnodes`
    // varies, and otherwise depend on the scenario's lab.
    let curves = Memo::new(move |_| {
        player.text.track();
        player.read(|session| {
            let of_lab = if session.scenario().is_placement_sweep() {
                PLACEMENT_COMPARISON.sweep_curves
            } else {
                select_comparison_spec(player.labs, session).sweep_curves
            };
            with_claimed_median(&of_lab, &session.scenario().evidence.claims)
        })
    });
    let plot_at = move |index: usize| {
        Memo::new(move |_| {
            let parameter = parameter.get();
            sweep.results.with(|variants| {
                let Some(curve) = curves.get().get(index).copied() else { return Plot::default() };
                cluster_names.with(|cluster_names| Plot {
                    // Shade the values that the scenario's `expect` statements allow.
                    bands: expectation_bands(player, cluster_names, curve.metric, curve.scale),
                    ..plot(variants, cluster_names, &parameter, curve)
                })
            })
        })
    };
    let chart_at = move |index: usize| {
        let plot = plot_at(index);
        view! { <Show when=move || plot.with(has_nonzero)><Chart player=player plot=plot /></Show> }
    };
    let has_plottable_variants =
        Memo::new(move |_| sweep.results.with(|variants| numeric_variants(variants).len() > 1));
    let summary = Memo::new(move |_| {
        sweep.results.with(|variants| summarize(variants, &cluster_names.get(), &parameter.get()))
    });
    let problems = move || {
        let messages: Vec<String> =
            sweep.results.with(|variants| variants.iter().filter_map(describe_problem).collect());
        messages.into_iter().map(|message| view! { <p>{message}</p> }).collect_view()
    };
    view! {
        <section class="curves" data-role="curves" aria-label="Parameter sweep">
            <p class="results-summary" data-role="curves-summary">{move || summary.get()}</p>
            <WorkerBoundary worker=sweep.worker />
            <div aria-live="polite" data-role="curves-problems">{problems}</div>
            <Show when=move || sweep.is_pending()>
                <div class="button-row" role="status">
                    <progress aria-label="Parameter sweep progress"
                        max=move || sweep.total.get().to_string()
                        prop:value=move || sweep.results.with(Vec::len).to_string()></progress>
                    <button type="button" class="button small"
                        on:click=move |_| sweep.worker.stop()>"Cancel"</button>
                </div>
            </Show>
            <Show when=move || has_plottable_variants.get()>
                <div class="charts">{(0..MAX_CURVES).map(chart_at).collect_view()}</div>
            </Show>
            <VariantTable variants=sweep.results parameter cluster_names curves />
        </section>
    }
}

/// A column of the table: one metric of one cluster.
#[derive(Clone, PartialEq)]
struct Column {
    curve: CurveSpec,
    cluster: String,
}

impl Column {
    fn metric<'v>(&self, variant: &'v VariantResult) -> Option<&'v Metric> {
        variant.metric(self.curve.metric, &self.cluster)
    }

    fn value(&self, variant: &VariantResult) -> f64 {
        self.metric(variant).map_or(0.0, |metric| metric.value)
    }
}

/// A row of the table.
#[derive(Clone, PartialEq)]
struct Row {
    /// The variant's position in the sweep, which identifies the row however the table is sorted.
    position: usize,
    variant: VariantResult,
}

/// A sortable table with one row for each variant.
#[component]
fn VariantTable(
    variants: RwSignal<Vec<VariantResult>>,
    parameter: Memo<String>,
    cluster_names: Memo<Vec<String>>,
    curves: Memo<Vec<CurveSpec>>,
) -> impl IntoView {
    // Metrics that are zero in every run get no column.
    let columns = Memo::new(move |_| {
        let (curves, cluster_names) = (curves.get(), cluster_names.get());
        let mut columns: Vec<Column> = Vec::new();
        for curve in curves {
            columns
                .extend(cluster_names.iter().map(|name| Column { curve, cluster: name.clone() }));
        }
        variants.with(|variants| {
            columns.retain(|column| variants.iter().any(|variant| column.value(variant) != 0.0));
        });
        columns
    });
    let sort = TableSort::default();
    let rows = Memo::new(move |_| {
        let (variants, columns) = (variants.get(), columns.get());
        let value = |column: usize, row: usize| {
            columns.get(column).map_or(0.0, |column| column.value(&variants[row]))
        };
        let order = sort.sorted_indices(variants.len(), &value);
        let row = |position: usize| Row { position, variant: variants[position].clone() };
        order.into_iter().map(row).collect::<Vec<_>>()
    });
    let headers = move || {
        let has_multiple_clusters = cluster_names.with(Vec::len) > 1;
        let header = |(index, Column { curve, cluster }): (usize, Column)| {
            let title = if has_multiple_clusters {
                format!("{} {cluster}", curve.title)
            } else {
                curve.title.to_owned()
            };
            sort.header(index, &title, title.clone().into_any())
        };
        columns.get().into_iter().enumerate().map(header).collect_view()
    };
    view! {
        <Show when=move || !variants.with(Vec::is_empty)>
            <Tables title="Results by parameter value">
                <div class="compare-scroll" tabindex="0" role="region"
                    aria-label="Results by parameter value">
                    <table class="metrics side-by-side">
                        <thead><tr><th scope="col">{move || parameter.get()}</th>{headers}</tr></thead>
                        <tbody>
                            <For each=move || rows.get() key=|row| row.position
                                children=move |row: Row| variant_row(row.variant, columns) />
                        </tbody>
                    </table>
                </div>
            </Tables>
        </Show>
    }
}

fn variant_row(variant: VariantResult, columns: Memo<Vec<Column>>) -> impl IntoView {
    let link = format!("#{}", encode_link(&variant.scenario));
    let (value, label) = (variant.value.clone(), variant.value.clone());
    let cells = move || {
        let cell = |column: Column| {
            let formatted = column.metric(&variant).map(|metric| metric.formatted.clone());
            let text = formatted.unwrap_or_else(|| "–".to_owned());
            view! { <td>{text}</td> }
        };
        columns.get().into_iter().map(cell).collect_view()
    };
    view! {
        <tr data-value=value>
            <th scope="row"><a href=link title="Open this run">{label}</a></th>
            {cells}
        </tr>
    }
}
