//! Turns the variants of a parameter sweep into a plot of one metric against the parameter.
//!
//! Two kinds of curve get a dashed line of theory for comparison. Throughput against clients or
//! nodes is fitted to Gunther's Universal Scalability Law (USL), which models contention and
//! coherency costs. The variation of load against virtual nodes is compared with 1/sqrt(vnodes).

use std::ops::RangeInclusive;

use shardlab_layout::chart::{AxisSpec, Plot, PlotPoint, PlotSeries};
use shardlab_layout::comparison_spec::CurveSpec;
use shardlab_layout::placement_comparison::{VARIATION_CURVE, VNODES_PARAMETER};
use shardlab_layout::scaling::{self, fit};
use shardlab_layout::wording::capitalize;
use shardlab_runtime::scenario::evidence::Claim;
use shardlab_worker::parameter_sweep::VariantResult;

/// The number of straight segments with which a fitted curve is drawn.
const FIT_SAMPLES: u32 = 32;
/// Adding this to a color index selects the same color with a dashed line.
const DASHED_COLOR_OFFSET: usize = 8;
/// An axis becomes logarithmic at about this ratio of its largest to its smallest value.
const X_LOG_SCALE_RATIO: f64 = 8.0;
const Y_LOG_SCALE_RATIO: f64 = 30.0;

const MEDIAN_CURVE: CurveSpec =
    CurveSpec { metric: "p50", title: "median latency", unit: "us", scale: 1e6 };

/// The noun for a parameter, whose keyword may make sense only within its statement.
pub(super) fn parameter_noun(keyword: &str) -> &str {
    match keyword {
        "across" => "participants",
        "zipf" => "skew",
        _ => keyword,
    }
}

/// Axis titles must be `'static`, so only known parameters are named.
fn x_axis_title(parameter: &str) -> &'static str {
    let titles = [
        "rate",
        "clients",
        "nodes",
        "replicas",
        VNODES_PARAMETER,
        "latency",
        "keys",
        "seed",
        "participants",
        "skew",
        "rows",
        "shards",
    ];
    titles.into_iter().find(|title| *title == parameter).unwrap_or("parameter")
}

/// The lab's curves, led by the median latency if the scenario offers that as its evidence.
pub(super) fn with_claimed_median(curves: &[CurveSpec], claims: &[Claim]) -> Vec<CurveSpec> {
    let is_median = |claim: &Claim| matches!(claim, Claim::Metric { metric, .. } if metric.keyword == MEDIAN_CURVE.metric);
    let is_plotted = curves.iter().any(|curve| curve.metric == MEDIAN_CURVE.metric);
    let median = (!is_plotted && claims.iter().any(is_median)).then_some(MEDIAN_CURVE);
    median.into_iter().chain(curves.iter().copied()).collect()
}

/// Plots one metric against the parameter, with a line per cluster.
pub(super) fn plot(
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
    // A sweep of virtual nodes gets log-log axes, on which its line of theory is straight.
    let is_x_logarithmic = !is_throughput
        && x_range.is_some_and(|range| {
            let (low, high) = range.into_inner();
            let has_logarithm = low > 0.0;
            has_logarithm && (varies_vnodes || high / low >= X_LOG_SCALE_RATIO)
        });
    let is_y_logarithmic = varies_vnodes || has_wide_y_range(&lines);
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

/// Whether the positive values differ so much that a linear axis would flatten the small ones.
fn has_wide_y_range(lines: &[PlotSeries]) -> bool {
    let y_values = || lines.iter().flat_map(|line| &line.points).filter_map(|point| point.y);
    let max = y_values().fold(0.0, f64::max);
    let min = y_values().filter(|value| *value > 0.0).fold(f64::MAX, f64::min);
    max > min * Y_LOG_SCALE_RATIO
}

/// A variant that can be plotted, because its value of the parameter is the number `x`.
pub(super) struct Sample<'v> {
    x: f64,
    pub(super) variant: &'v VariantResult,
}

/// The variants that can be plotted, in ascending order of the parameter.
pub(super) fn numeric_variants(variants: &[VariantResult]) -> Vec<Sample<'_>> {
    let mut samples: Vec<Sample<'_>> = variants
        .iter()
        .filter(|variant| variant.error.is_none())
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
            PlotPoint { x: sample.x, y: metric.map(|metric| metric.value * curve.scale) }
        };
        let points = samples.iter().map(point).collect();
        // A scenario need not name its cluster.
        let name = if name.is_empty() { "measured".to_owned() } else { name.clone() };
        PlotSeries { name, palette_index, points }
    };
    let mut lines: Vec<PlotSeries> = cluster_names.iter().enumerate().map(line).collect();
    lines.retain(|line| line.points.iter().any(|point| point.y.is_some()));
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
        .filter_map(|point| point.y.map(|throughput| scaling::Sample { n: point.x, throughput }))
        .collect();
    let model = fit(&known)?;
    let (low, high) = (*x_range.start(), *x_range.end());
    let point = |step: u32| {
        let x = low + (high - low) * f64::from(step) / f64::from(FIT_SAMPLES);
        PlotPoint::new(x, model.throughput(x))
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
    let points = vnode_counts.map(|vnodes| PlotPoint::new(vnodes, 1.0 / vnodes.sqrt())).collect();
    PlotSeries { name: "theory".to_owned(), palette_index: DASHED_COLOR_OFFSET, points }
}

pub(super) fn has_nonzero(plot: &Plot) -> bool {
    let mut points = plot.lines.iter().flat_map(|line| &line.points);
    points.any(|point| point.y.is_some_and(|value| value != 0.0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn a_sweep_plots_its_claim_against_a_named_axis() {
        let text = include_str!("../../../../../static/scenarios/commit/commit-participants.lab");
        let scenario = shardlab::scenario::parse(shardlab::LABS, text).scenario;
        let curves = with_claimed_median(&[VARIATION_CURVE], &scenario.evidence.claims);
        let chart = plot(&[], &[], parameter_noun(&scenario.vary.unwrap().parameter), curves[0]);
        assert_eq!(chart.title, "Median latency by participants");
        assert_eq!(chart.x_axis.title, "participants");
    }
}
