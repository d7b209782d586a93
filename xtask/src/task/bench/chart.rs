//! Draws the ratios to other projects as an SVG chart, with one bar for each ratio that has a
//! target.
//!
//! The axis is logarithmic and the bars start at 1, so that taking half the time and taking twice
//! the time are bars of equal length in opposite directions.
//!
//! GitHub shows the file as an image, which cannot see the theme of the page around it. The chart
//! therefore paints its own background, and follows the browser's preference for light or dark.

use shardlab_bench_report::{Measurement, Target};

use super::benchmark_names;
use super::document::{describe_peer, format_number};
use super::results::Results;

// Positions and sizes are in pixels.
const WIDTH: f64 = 980.0;
const MARGIN: f64 = 16.0;
const LABEL_LEFT: f64 = 110.0;
const PLOT_LEFT: f64 = 570.0;
const PLOT_RIGHT: f64 = 860.0;
const PLOT_TOP: f64 = 78.0;
const ROW_HEIGHT: f64 = 20.0;
const BAR_HEIGHT: f64 = 10.0;

const STYLE: &str = "\
svg { --paper: #fff; --ink: #1f2328; --faint: #59636e; --grid: #d1d9e0; --met: #0969da; --missed: #bc4c00 }
@media (prefers-color-scheme: dark) {
  svg { --paper: #0d1117; --ink: #f0f6fc; --faint: #9198a1; --grid: #3d444d; --met: #4493f8; --missed: #f0883e }
}
text { font: 12px system-ui, sans-serif; fill: var(--ink); dominant-baseline: central }
line { stroke: var(--ink) }
.paper { fill: var(--paper) }
.strong { font-weight: 600 }
.faint { fill: var(--faint) }
.tick { fill: var(--faint); text-anchor: middle }
.grid { stroke: var(--grid) }
.target { stroke-width: 2.5 }
.met { fill: var(--met) }
.missed { fill: var(--missed) }";

/// One row of the chart.
struct Bar {
    benchmark: String,
    name: String,
    peer: String,
    ratio: f64,
    target: f64,
    is_missed: bool,
}

impl Bar {
    /// Returns `None` unless the measurement has a target for its ratio to another project.
    fn new(benchmark: &str, measurement: &Measurement) -> Option<Self> {
        let Some(Target::RatioAtMost(target)) = measurement.target else { return None };
        let peer = &measurement.comparison.as_ref()?.peer;
        let is_project = peer.version.is_some();
        Some(Self {
            benchmark: benchmark.to_owned(),
            name: measurement.name.clone(),
            peer: describe_peer(peer),
            ratio: measurement.ratio().filter(|ratio| is_project && *ratio > 0.0)?,
            target,
            is_missed: measurement.misses_target(),
        })
    }
}

/// The horizontal axis, from one power of ten to another.
struct Axis {
    min_exponent: i32,
    max_exponent: i32,
}

impl Axis {
    /// The shortest axis that holds all bars and targets, and reaches at least from 0.1 to 10.
    fn covering(bars: &[Bar]) -> Self {
        let exponents = || bars.iter().flat_map(|bar| [bar.ratio.log10(), bar.target.log10()]);
        Self {
            min_exponent: exponents().fold(-1.0, f64::min).floor() as i32,
            max_exponent: exponents().fold(1.0, f64::max).ceil() as i32,
        }
    }

    /// Rounded to whole pixels, because the last bits of a logarithm differ between platforms.
    fn x(&self, ratio: f64) -> f64 {
        let decades = f64::from(self.max_exponent - self.min_exponent);
        let fraction = (ratio.log10() - f64::from(self.min_exponent)) / decades;
        (PLOT_LEFT + fraction * (PLOT_RIGHT - PLOT_LEFT)).round()
    }
}

/// The elements of the image, in the order in which they are painted.
#[derive(Default)]
struct Svg(Vec<String>);

impl Svg {
    fn text(&mut self, class: &str, x: f64, y: f64, markup: &str) {
        self.0.push(format!(r#"<text class="{class}" x="{x}" y="{y}">{markup}</text>"#));
    }

    fn line(&mut self, class: &str, [x1, x2]: [f64; 2], [y1, y2]: [f64; 2]) {
        self.0.push(format!(r#"<line class="{class}" x1="{x1}" x2="{x2}" y1="{y1}" y2="{y2}"/>"#));
    }

    fn bar(&mut self, class: &str, [x1, x2]: [f64; 2], middle: f64) {
        let (x, y, width) = (x1.min(x2), middle - BAR_HEIGHT / 2.0, (x2 - x1).abs());
        self.0.push(format!(
            r#"<rect class="{class}" x="{x}" y="{y}" width="{width}" height="{BAR_HEIGHT}"/>"#
        ));
    }

    fn finish(self, height: f64) -> String {
        format!(
            r#"<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}">
<style>
{STYLE}
</style>
<rect class="paper" width="100%" height="100%" rx="6"/>
{}
</svg>
"#,
            self.0.join("\n")
        )
    }
}

pub(super) fn render(results: &Results) -> String {
    let mut bars = Vec::new();
    for name in benchmark_names() {
        let Some(run) = results.runs.get(&name) else { continue };
        bars.extend(run.measurements().filter_map(|measurement| Bar::new(&name, measurement)));
    }
    let mut svg = Svg::default();
    if bars.is_empty() {
        svg.text("faint", MARGIN, MARGIN, "No comparison has been measured yet.");
        return svg.finish(2.0 * MARGIN);
    }

    let axis = Axis::covering(&bars);
    let bottom = PLOT_TOP + ROW_HEIGHT * bars.len() as f64;
    draw_heading(&mut svg);
    draw_axis(&mut svg, &axis, bottom);
    let mut top = PLOT_TOP;
    for group in bars.chunk_by(|one, other| one.benchmark == other.benchmark) {
        svg.line("grid", [MARGIN, WIDTH - MARGIN], [top, top]);
        svg.text("strong", MARGIN, top + ROW_HEIGHT / 2.0, &group[0].benchmark);
        for bar in group {
            draw_row(&mut svg, &axis, bar, top + ROW_HEIGHT / 2.0);
            top += ROW_HEIGHT;
        }
    }
    svg.finish(bottom + ROW_HEIGHT + MARGIN / 2.0)
}

fn draw_heading(svg: &mut Svg) {
    let title = "Shardlab's CPU time divided by the other project's";
    let legend = "A bar to the left of 1 means that Shardlab is faster. The short vertical line \
                  marks the target. The scale is logarithmic.";
    svg.text("strong", MARGIN, ROW_HEIGHT, title);
    svg.text("faint", MARGIN, 2.0 * ROW_HEIGHT, legend);
}

/// Draws a line at each power of ten, with a label at both of its ends.
fn draw_axis(svg: &mut Svg, axis: &Axis, bottom: f64) {
    for exponent in axis.min_exponent..=axis.max_exponent {
        let ratio = 10_f64.powi(exponent);
        let x = axis.x(ratio);
        svg.line(if exponent == 0 { "parity" } else { "grid" }, [x, x], [PLOT_TOP, bottom]);
        for y in [PLOT_TOP - ROW_HEIGHT / 2.0, bottom + ROW_HEIGHT / 2.0] {
            svg.text("tick", x, y, &format_number(ratio));
        }
    }
}

fn draw_row(svg: &mut Svg, axis: &Axis, bar: &Bar, middle: f64) {
    let (name, peer) = (escape(&bar.name), escape(&bar.peer));
    let label = format!(r#"{name} <tspan class="faint">against {peer}</tspan>"#);
    svg.text("label", LABEL_LEFT, middle, &label);

    // A miss is also spelled out, so that the chart can be read without its colors.
    let (class, remark) = if bar.is_missed { ("missed", ", missed") } else { ("met", "") };
    svg.bar(class, [axis.x(1.0), axis.x(bar.ratio)], middle);
    let target = axis.x(bar.target);
    let reach = BAR_HEIGHT / 2.0 + 3.0;
    svg.line("target", [target, target], [middle - reach, middle + reach]);
    let value = format!("{}{remark}", format_number(bar.ratio));
    svg.text(class, PLOT_RIGHT + MARGIN, middle, &value);
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

#[cfg(test)]
mod tests {
    use shardlab_bench_report::{Peer, Report};

    use super::*;

    #[test]
    fn draws_only_the_ratios_to_other_projects_that_have_targets() {
        let project = Peer::project("SQLite", "3.0");
        let compared = |name, peer| Measurement::new(name, 10.0, "s").against(peer, 1.0);
        let baseline = Peer::baseline("One shard");
        let measurements = [
            compared("a < b", &project).ratio_at_most(2.0),
            compared("Without a target", &project),
            compared("Against ourselves", &baseline).ratio_at_most(2.0),
        ];
        let chart = render(&Results::example(measurements.map(Report::Measured).into()));
        assert!(chart.contains("a &lt; b") && chart.contains("10, missed"));
        assert!(!chart.contains("Without a target") && !chart.contains("Against ourselves"));
        // The axis reaches from 0.1 to 10, so the bar fills its right half.
        let half = (PLOT_RIGHT - PLOT_LEFT) / 2.0;
        assert!(chart.contains(&format!(r#"x="{}" y="83" width="{half}""#, PLOT_LEFT + half)));
    }
}
