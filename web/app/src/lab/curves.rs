//! The results of a parameter sweep: a curve for each metric, and a table that links to each run.
//!
//! A scenario with a `vary` statement stands for several *variants*, one for each value of the
//! parameter, which a web worker runs in turn. A variant's `value` is that value as written, and
//! its `numeric_value` is the same as a number, if it is one.
//!
//! Two kinds of curve get a dashed line of theory for comparison. Throughput against clients or
//! nodes is fitted to Gunther's Universal Scalability Law (USL), which models contention and
//! coherency costs. The variation of load against virtual nodes is compared with 1/sqrt(vnodes).

use leptos::prelude::*;
use std::ops::RangeInclusive;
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
use shardlab_layout::scaling::{self, describe, fit};
use shardlab_layout::summary::{SweepLatency, describe_knee};
use shardlab_ui::player::{Player, encode_link};
use shardlab_ui::views::chart::{Chart, Tables};
use shardlab_ui::views::sort::TableSort;
use shardlab_worker::parameter_sweep::{Metric, VariantResult, Variants};

/// The length of `ComparisonSpec::sweep_curves`.
const CURVE_COUNT: usize = 3;
/// The idle time after an edit before the variants are run again.
const DEBOUNCE: Duration = Duration::from_millis(700);
/// The number of straight segments with which a fitted curve is drawn.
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
    let samples = numeric_variants(variants);
    let mut lines = measured_lines(&samples, cluster_names, curve);
    let x_range = samples.first().zip(samples.last()).map(|(low, high)| low.x..=high.x);

    // The USL models throughput as a function of concurrency.
    let is_throughput = curve.metric == "throughput";
    let is_usl_applicable = is_throughput && matches!(parameter, "clients" | "nodes");
    if is_usl_applicable && let Some(x_range) = &x_range {
        let has_multiple_clusters = cluster_names.len() > 1;
        let fits = lines.iter().filter_map(|line| usl_line(line, x_range, has_multiple_clusters));
        let fits: Vec<PlotSeries> = fits.collect();
        lines.extend(fits);
    }
    let varies_vnodes = curve == VARIATION_CURVE && parameter == VNODES_PARAMETER;
    if varies_vnodes {
        lines.push(vnode_theory_line(&samples));
    }

    // Throughput keeps a linear x axis, so that sublinear scaling is visible as a bend.
    let is_x_logarithmic = !is_throughput
        && x_range.is_some_and(|range| {
            let (low, high) = range.into_inner();
            low > 0.0 && (varies_vnodes || high / low >= X_LOG_SCALE_RATIO)
        });
    let y_values = || lines.iter().flat_map(|line| &line.points).filter_map(|(_, y)| *y);
    let max = y_values().fold(0.0, f64::max);
    let min = y_values().filter(|value| *value > 0.0).fold(f64::MAX, f64::min);
    let is_y_logarithmic = varies_vnodes || max > min * Y_LOG_SCALE_RATIO;
    Plot {
        title: format!("{} by {parameter}", capitalize(curve.title)),
        x_axis: AxisSpec {
            title: x_axis_title(parameter),
            unit: if parameter == "rate" { "/s" } else { "" },
            log: is_x_logarithmic,
        },
        y_axis: AxisSpec { title: curve.title, unit: curve.unit, log: is_y_logarithmic },
        lines,
        shaded_ranges: Vec::new(),
        bands: Vec::new(),
    }
}

/// A variant that can be plotted, because its value of the parameter is the number `x`.
struct Sample<'v> {
    x: f64,
    variant: &'v VariantResult,
}

/// The variants that can be plotted, in ascending order of the parameter.
fn numeric_variants(variants: &[VariantResult]) -> Vec<Sample<'_>> {
    let mut samples: Vec<Sample<'_>> = variants
        .iter()
        .filter_map(|variant| Some(Sample { x: variant.numeric_value?, variant }))
        .collect();
    samples.sort_by(|left, right| left.x.total_cmp(&right.x));
    samples
}

/// One line for each cluster that has the curve's metric.
fn measured_lines(
    samples: &[Sample<'_>],
    cluster_names: &[String],
    curve: CurveSpec,
) -> Vec<PlotSeries> {
    let line = |(palette_index, name): (usize, &String)| {
        let point = |sample: &Sample<'_>| {
            let metric = sample.variant.metric(curve.metric, name);
            (sample.x, metric.map(|metric| metric.value * curve.scale))
        };
        let points = samples.iter().map(point).collect();
        // A scenario need not name its cluster.
        let name = if name.is_empty() { "measured".to_owned() } else { name.clone() };
        PlotSeries { name, palette_index, points }
    };
    let mut lines: Vec<PlotSeries> = cluster_names.iter().enumerate().map(line).collect();
    lines.retain(|line| line.points.iter().any(|(_, y)| y.is_some()));
    lines
}

/// The USL curve that best fits a measured line, or `None` if its points allow no fit.
fn usl_line(
    measured: &PlotSeries,
    x_range: &RangeInclusive<f64>,
    has_multiple_clusters: bool,
) -> Option<PlotSeries> {
    let known: Vec<_> = measured
        .points
        .iter()
        .filter_map(|(x, y)| y.map(|throughput| scaling::Sample { n: *x, throughput }))
        .collect();
    let model = fit(&known)?;
    let (low, high) = (*x_range.start(), *x_range.end());
    let point = |step: u32| {
        let x = low + (high - low) * f64::from(step) / f64::from(FIT_SAMPLES);
        (x, Some(model.throughput(x)))
    };
    let name = if has_multiple_clusters {
        format!("{}, USL fit", measured.name)
    } else {
        "USL fit".to_owned()
    };
    Some(PlotSeries {
        name,
        palette_index: measured.palette_index + DASHED_COLOR_OFFSET,
        points: (0..=FIT_SAMPLES).map(point).collect(),
    })
}

/// In theory, the coefficient of variation of the load is 1/sqrt(vnodes), which is a straight line
/// on log-log axes.
fn vnode_theory_line(samples: &[Sample<'_>]) -> PlotSeries {
    let vnode_counts = samples.iter().map(|sample| sample.x).filter(|vnodes| *vnodes > 0.0);
    let points = vnode_counts.map(|vnodes| (vnodes, Some(1.0 / vnodes.sqrt()))).collect();
    PlotSeries { name: "theory".to_owned(), palette_index: DASHED_COLOR_OFFSET, points }
}

fn has_nonzero(plot: &Plot) -> bool {
    let mut points = plot.lines.iter().flat_map(|line| &line.points);
    points.any(|(_, value)| value.is_some_and(|value| value != 0.0))
}

/// Describes how the number of virtual nodes affects balance.
fn vnode_summary(variants: &[VariantResult], cluster_name: &str) -> Option<String> {
    let samples = numeric_variants(variants);
    let (low, high) = (samples.first()?.variant, samples.last()?.variant);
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

/// Describes how a cluster scales with the parameter.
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
        let throughput = variant.metric("throughput", cluster_name)?.value;
        Some(scaling::Sample { n: variant.numeric_value?, throughput })
    };
    describe(&variants.iter().filter_map(point).collect::<Vec<_>>(), parameter)
}

/// Describes each cluster's scaling and its *knee*, the value at which latency begins to climb.
fn summarize(variants: &[VariantResult], cluster_names: &[String], parameter: &str) -> String {
    let mut summaries = Vec::new();
    for name in cluster_names {
        // Time metrics are in seconds.
        let latency = |variant: &VariantResult| {
            let p99_micros = variant.metric("p99", name)?.value * 1e6;
            Some(SweepLatency { value: variant.value.clone(), p99_micros })
        };
        let latencies: Vec<_> = variants.iter().filter_map(latency).collect();
        let knee = describe_knee(&latencies, parameter);
        let scaling = scaling_summary(variants, name, parameter);
        let text = Vec::from_iter(knee.into_iter().chain(scaling)).join(" ");
        if !text.is_empty() {
            summaries.push(if cluster_names.len() > 1 { format!("{name}: {text}") } else { text });
        }
    }
    summaries.join(" ")
}

/// Runs the sweep whenever the scenario has been edited, and shows its results as they arrive.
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
        player.read(|session| {
            if session.scenario().is_placement_sweep() {
                PLACEMENT_COMPARISON.sweep_curves
            } else {
                select_comparison_spec(player.labs, session).sweep_curves
            }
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
    let chart_at = move |index: usize| {
        let plot = plot_at(index);
        view! { <Show when=move || plot.with(has_nonzero)><Chart player=player plot=plot /></Show> }
    };
    let has_plottable_variants =
        Memo::new(move |_| sweep.results.with(|variants| numeric_variants(variants).len() > 1));
    let summary = Memo::new(move |_| {
        sweep.results.with(|variants| summarize(variants, &cluster_names.get(), &parameter.get()))
    });
    view! {
        <section class="curves" data-role="curves" aria-label="Parameter sweep">
            <p class="results-summary" data-role="curves-summary">{move || summary.get()}</p>
            <WorkerBoundary worker=sweep.worker />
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
                <div class="charts">{(0..CURVE_COUNT).map(chart_at).collect_view()}</div>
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

/// A sortable table with one row for each variant.
#[component]
fn VariantTable(
    variants: RwSignal<Vec<VariantResult>>,
    parameter: Memo<String>,
    cluster_names: Memo<Vec<String>>,
    curves: Memo<[CurveSpec; CURVE_COUNT]>,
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
    // Each row is keyed by the variant's position in the sweep, which sorting does not change.
    let rows = Memo::new(move |_| {
        let (variants, columns) = (variants.get(), columns.get());
        let value = |column: usize, row: usize| {
            columns.get(column).map_or(0.0, |column| column.value(&variants[row]))
        };
        let order = sort.sorted_indices(variants.len(), &value);
        order.into_iter().map(|index| (index, variants[index].clone())).collect::<Vec<_>>()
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
                            <For each=move || rows.get() key=|(index, _)| *index
                                children=move |(_, variant)| variant_row(variant, columns) />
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
