//! Parameter sweep results: a curve per metric, a Universal Scalability Law (USL) fit, and a table
//! that links to each run. The sweep runs in a worker.
//!
//! A variant is the scenario with one value of the swept parameter. Its `value` is that value as
//! written, and its `numeric_value` is the same as a number, if it is one.
//!
//! `Player` is the UI's handle to the simulation. `player.text` is the scenario source, and
//! `watch_text` recomputes a value whenever that is edited.

use leptos::prelude::*;
use std::time::Duration;

use super::metrics::{expectation_bands, select_comparison_spec};
use super::variants::VariantRuns;
use crate::capitalize;
use crate::panels::worker_boundary::WorkerBoundary;
use shardlab_layout::chart::{AxisSpec, Plot, PlotSeries};
use shardlab_layout::comparison_spec::CurveSpec;
use shardlab_layout::placement_comparison::{
    PLACEMENT_COMPARISON, VARIATION_CURVE, VNODES_PARAMETER,
};
use shardlab_layout::scaling::{describe, fit};
use shardlab_layout::summary::describe_knee;
use shardlab_ui::player::{Player, encode_link};
use shardlab_ui::views::chart::{Chart, Tables};
use shardlab_ui::views::sort::TableSort;
use shardlab_worker::parameter_sweep::{VariantResult, Variants};

/// The idle time after an edit before the variants are run again.
const DEBOUNCE: Duration = Duration::from_millis(700);
const FIT_SAMPLES: u32 = 32;
/// Adding this to a color index selects the same color with a dashed line.
const DASHED_COLOR_OFFSET: usize = 8;
/// An axis becomes logarithmic at about this ratio of its largest to its smallest value.
const X_LOG_SCALE_RATIO: f64 = 8.0;
const Y_LOG_SCALE_RATIO: f64 = 30.0;

/// Axis titles must be `'static`, so only known parameters are named.
fn x_axis_title(parameter: &str) -> &'static str {
    let titles =
        ["rate", "clients", "nodes", "replicas", VNODES_PARAMETER, "latency", "keys", "seed"];
    titles.into_iter().find(|title| *title == parameter).unwrap_or("value")
}

/// Plots one metric against the parameter, with a line per cluster.
fn plot(
    variants: &[VariantResult],
    cluster_names: &[String],
    parameter: &str,
    curve: CurveSpec,
) -> Plot {
    let CurveSpec { metric: metric_name, title, unit, scale } = curve;
    let mut sorted: Vec<&VariantResult> =
        variants.iter().filter(|variant| variant.numeric_value.is_some()).collect();
    sorted.sort_by(|a, b| {
        a.numeric_value.unwrap_or_default().total_cmp(&b.numeric_value.unwrap_or_default())
    });
    let line = |(palette_index, name): (usize, &String)| {
        let point = |variant: &&VariantResult| {
            let value = variant.metric(metric_name, name).map(|metric| metric.value * scale);
            (variant.numeric_value.unwrap_or_default(), value)
        };
        // A scenario need not name its cluster.
        let name = if name.is_empty() { "measured" } else { name };
        PlotSeries {
            name: name.to_owned(),
            palette_index,
            points: sorted.iter().map(point).collect(),
        }
    };
    let mut lines: Vec<PlotSeries> = cluster_names.iter().enumerate().map(line).collect();
    lines.retain(|line| line.points.iter().any(|(_, y)| y.is_some()));
    let x_range = sorted
        .first()
        .zip(sorted.last())
        .and_then(|(low, high)| low.numeric_value.zip(high.numeric_value));
    // The USL models throughput as a function of concurrency.
    let is_usl_applicable = metric_name == "throughput" && matches!(parameter, "clients" | "nodes");
    if let Some((low, high)) = x_range.filter(|_| is_usl_applicable) {
        let fitted = |line: &PlotSeries| {
            let samples: Vec<_> =
                line.points.iter().filter_map(|(x, y)| Some((*x, (*y)?))).collect();
            let fitted = fit(&samples)?;
            let x_at = |step| low + (high - low) * f64::from(step) / f64::from(FIT_SAMPLES);
            let points = (0..=FIT_SAMPLES)
                .map(|step| (x_at(step), Some(fitted.throughput(x_at(step)))))
                .collect();
            let name = if cluster_names.len() > 1 {
                format!("{}, USL fit", line.name)
            } else {
                "USL fit".to_owned()
            };
            Some(PlotSeries {
                name,
                palette_index: line.palette_index + DASHED_COLOR_OFFSET,
                points,
            })
        };
        let fitted_lines: Vec<PlotSeries> = lines.iter().filter_map(fitted).collect();
        lines.extend(fitted_lines);
    }
    let varies_vnodes = curve == VARIATION_CURVE && parameter == VNODES_PARAMETER;
    if varies_vnodes {
        // In theory the coefficient of variation of the load is 1/sqrt(vnodes), which is a straight
        // line on log-log axes.
        let vnode_counts = sorted
            .iter()
            .filter_map(|variant| variant.numeric_value)
            .filter(|vnodes| *vnodes > 0.0);
        let points = vnode_counts.map(|vnodes| (vnodes, Some(1.0 / vnodes.sqrt()))).collect();
        lines.push(PlotSeries {
            name: "theory".to_owned(),
            palette_index: DASHED_COLOR_OFFSET,
            points,
        });
    }
    // Throughput keeps a linear x axis, so that sublinear scaling is visible as a bend.
    let is_x_logarithmic = x_range
        .is_some_and(|(low, high)| low > 0.0 && (varies_vnodes || high / low >= X_LOG_SCALE_RATIO))
        && metric_name != "throughput";
    let y_values = || lines.iter().flat_map(|line| &line.points).filter_map(|(_, y)| *y);
    let max = y_values().fold(0.0, f64::max);
    let min = y_values().filter(|value| *value > 0.0).fold(f64::MAX, f64::min);
    Plot {
        title: format!("{} by {parameter}", capitalize(title)),
        x_axis: AxisSpec {
            title: x_axis_title(parameter),
            unit: if parameter == "rate" { "/s" } else { "" },
            log: is_x_logarithmic,
        },
        y_axis: AxisSpec { title, unit, log: varies_vnodes || max > min * Y_LOG_SCALE_RATIO },
        lines,
        shaded_ranges: Vec::new(),
        bands: Vec::new(),
    }
}

fn has_nonzero(plot: &Plot) -> bool {
    let mut points = plot.lines.iter().flat_map(|line| &line.points);
    points.any(|(_, value)| value.is_some_and(|value| value != 0.0))
}

/// Describes how the number of virtual nodes affects balance.
fn vnode_summary(variants: &[VariantResult], cluster_name: &str) -> Option<String> {
    let by_value = |left: &&VariantResult, right: &&VariantResult| {
        left.numeric_value.partial_cmp(&right.numeric_value).unwrap_or(core::cmp::Ordering::Equal)
    };
    let numeric_variants = || variants.iter().filter(|variant| variant.numeric_value.is_some());
    let (low, high) = (numeric_variants().min_by(by_value)?, numeric_variants().max_by(by_value)?);
    let formatted = |variant: &VariantResult| {
        Some(variant.metric(VARIATION_CURVE.metric, cluster_name)?.formatted.clone())
    };
    Some(format!(
        "From {} to {} virtual nodes, the coefficient of variation goes from {} to {}. In \
         theory, quadrupling the virtual nodes halves it.",
        low.value,
        high.value,
        formatted(low)?,
        formatted(high)?,
    ))
}

/// Describes how the cluster `name` scales with the parameter.
fn scaling_summary(
    variants: &[VariantResult],
    cluster_name: &str,
    parameter: &str,
) -> Option<String> {
    if parameter == VNODES_PARAMETER {
        return vnode_summary(variants, cluster_name);
    }
    let ("clients" | "nodes") = parameter else { return None };
    let point = |variant: &VariantResult| {
        Some((variant.numeric_value?, variant.metric("throughput", cluster_name)?.value))
    };
    describe(&variants.iter().filter_map(point).collect::<Vec<_>>(), parameter)
}

#[component]
pub fn ParameterSweepResults(player: Player) -> impl IntoView {
    let sweep = VariantRuns::default();
    let parameter = player.watch_text(|session| {
        session.scenario().vary.as_ref().map_or_else(String::new, |vary| vary.parameter.clone())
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
    // The three metrics to plot. They describe key placement if there is no workload or `vnodes`
    // varies, and otherwise depend on the scenario's lab.
    let curves = Memo::new(move |_| {
        player.text.track();
        player.read(|session| match session.scenario().is_placement_sweep() {
            true => PLACEMENT_COMPARISON.sweep_curves,
            false => select_comparison_spec(player.labs, session).sweep_curves,
        })
    });
    let plot_at = move |index: usize| {
        Memo::new(move |_| {
            let parameter = parameter.get();
            sweep.results.with(|variants| {
                let curve = curves.get()[index];
                cluster_names.with(|cluster_names| Plot {
                    // Shade the values that the scenario's `expect` statements allow.
                    bands: expectation_bands(player, cluster_names, curve.metric, curve.scale),
                    ..plot(variants, cluster_names, &parameter, curve)
                })
            })
        })
    };
    let has_plottable_variants = Memo::new(move |_| {
        sweep
            .results
            .with(|all| all.iter().filter(|variant| variant.numeric_value.is_some()).count() > 1)
    });
    let summary = Memo::new(move |_| {
        sweep.results.with(|variants| {
            cluster_names.with(|cluster_names| {
                // Time metrics are in seconds. The knee is where p99 latency first exceeds three
                // times its minimum.
                let p99_micros = |variant: &VariantResult, name: &String| {
                    Some((variant.value.clone(), variant.metric("p99", name)?.value * 1e6))
                };
                let summaries = cluster_names.iter().filter_map(|name| {
                    let latencies: Vec<_> =
                        variants.iter().filter_map(|variant| p99_micros(variant, name)).collect();
                    let parameter = parameter.get();
                    let text: Vec<_> = describe_knee(&latencies, &parameter)
                        .into_iter()
                        .chain(scaling_summary(variants, name, &parameter))
                        .collect();
                    let text = Some(text.join(" ")).filter(|text| !text.is_empty())?;
                    Some(if cluster_names.len() > 1 { format!("{name}: {text}") } else { text })
                });
                summaries.collect::<Vec<_>>().join(" ")
            })
        })
    });
    // Metrics that are zero in every run get no column.
    let columns = Memo::new(move |_| {
        let (curves, cluster_names) = (curves.get(), cluster_names.get());
        let all_columns = curves
            .into_iter()
            .flat_map(|curve| cluster_names.iter().map(move |name| (curve, name.clone())));
        let has_data = |(curve, name): &(CurveSpec, String)| {
            let has_nonzero = |variant: &VariantResult| {
                variant.metric(curve.metric, name).is_some_and(|metric| metric.value != 0.0)
            };
            sweep.results.with(|variants| variants.iter().any(has_nonzero))
        };
        all_columns.filter(has_data).collect::<Vec<_>>()
    });
    let sort = TableSort::default();
    let rows = Memo::new(move |_| {
        let (variants, columns) = (sweep.results.get(), columns.get());
        let value = |column: usize, index: usize| {
            let found = columns
                .get(column)
                .and_then(|(curve, name)| variants[index].metric(curve.metric, name));
            found.map_or(0.0, |metric| metric.value)
        };
        sort.sorted_indices(variants.len(), &value)
            .into_iter()
            .map(|index| (index, variants[index].clone()))
            .collect::<Vec<_>>()
    });
    let row = move |variant: VariantResult| {
        let (link, value) = (format!("#{}", encode_link(&variant.scenario)), variant.value.clone());
        let cells = move || {
            let formatted = |(curve, name): (CurveSpec, String)| {
                variant
                    .metric(curve.metric, &name)
                    .map_or_else(|| "–".to_owned(), |metric| metric.formatted.clone())
            };
            columns
                .get()
                .into_iter()
                .map(formatted)
                .map(|formatted| view! { <td>{formatted}</td> })
                .collect_view()
        };
        view! { <tr data-value=value.clone()><th scope="row"><a href=link title="Open this run">{value.clone()}</a></th>{cells}</tr> }
    };
    let headers = move || {
        let has_multiple_clusters = cluster_names.with(Vec::len) > 1;
        let header = |(index, (curve, name)): (usize, (CurveSpec, String))| {
            let title = if has_multiple_clusters {
                format!("{} {name}", curve.title)
            } else {
                curve.title.to_owned()
            };
            sort.header(index, &title, title.clone().into_any())
        };
        columns.get().into_iter().enumerate().map(header).collect_view()
    };
    view! {
        <section class="curves" data-role="curves" aria-label="Parameter sweep">
            <p class="results-summary" data-role="curves-summary">{move || summary.get()}</p>
            <WorkerBoundary worker=sweep.worker />
            <Show when=move || sweep.is_pending()>
                <div class="button-row" role="status">
                    <progress aria-label="Parameter sweep progress" max=move || sweep.total.get().to_string()
                        prop:value=move || sweep.results.with(Vec::len).to_string()></progress>
                    <button type="button" class="button small" on:click=move |_| sweep.worker.stop()>"Cancel"</button>
                </div>
            </Show>
            <Show when=move || has_plottable_variants.get()>
                <div class="charts">{[0, 1, 2].map(|index| {
                    let plot = plot_at(index);
                    view! { <Show when=move || plot.with(has_nonzero)><Chart player=player plot=plot /></Show> }
                }).into_iter().collect_view()}</div>
            </Show>
            <Show when=move || !sweep.results.with(Vec::is_empty)>
                <Tables title="Results by parameter value">
                    <div class="compare-scroll" tabindex="0" role="region" aria-label="Results by parameter value">
                        <table class="metrics side-by-side">
                            <thead><tr><th scope="col">{move || parameter.get()}</th>{headers}</tr></thead>
                            <tbody><For each=move || rows.get() key=|(index, _)| *index children=move |(_, variant)| row(variant) /></tbody>
                        </table>
                    </div>
                </Tables>
            </Show>
        </section>
    }
}
