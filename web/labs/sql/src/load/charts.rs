//! The charts of throughput and latency.
//!
//! The lines grow with the playhead, and an axis that grew with them would make a steady load seem
//! to fall. The scale therefore covers the whole run from the start, up to a round number. For
//! example, if the throughput will peak at 100 requests per second, the axis ends at 120.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::load::{Chart, Line, Point, Quantity};
use shardlab_layout::unit;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Time;

/// Keeps a healthy latency near the baseline.
const MIN_LATENCY_SCALE_MICROS: f64 = 200_000.0;
const MIN_THROUGHPUT_SCALE: f64 = 10.0;
/// Keeps the highest value below the top of the chart.
const HEADROOM: f64 = 1.05;
/// Lifts the label of a line at zero off the axis, in percent of the chart's height.
const MIN_LABEL_HEIGHT: f64 = 3.5;

/// Converts a chart's times and values to percentages of its plot.
struct Scale {
    start: Time,
    span_micros: u64,
    /// The value at the top of the plot, a round number whose half is round too.
    top: f64,
}

impl Scale {
    /// A scale that has room for all values of the run, and for the `limit`.
    fn new(chart: &Chart, limit: Option<f64>) -> Self {
        let least = match chart.quantity {
            Quantity::Throughput => MIN_THROUGHPUT_SCALE,
            Quantity::Latency => MIN_LATENCY_SCALE_MICROS,
        };
        Self {
            start: chart.start,
            span_micros: chart.end.0.saturating_sub(chart.start.0),
            top: round_up((chart.highest.max(limit.unwrap_or(0.0)) * HEADROOM).max(least)),
        }
    }

    fn x_percent(&self, at: Time) -> f64 {
        100.0 * at.0.saturating_sub(self.start.0) as f64 / self.span_micros.max(1) as f64
    }

    fn height_percent(&self, value: Option<f64>) -> f64 {
        100.0 * value.unwrap_or(0.0) / self.top
    }

    /// The SVG path of a line. Each run ends with `h0`, so that a lone point is drawn as a dot.
    fn path(&self, line: &Line) -> String {
        let coordinates = |point: &Point| {
            let y = 100.0 - self.height_percent(point.value);
            format!("{:.1},{y:.1}", self.x_percent(point.at))
        };
        // A moment without a value interrupts the line, which divides it into runs of points.
        let runs = line.points.split(|point| point.value.is_none()).filter(|run| !run.is_empty());
        let subpath = |run: &[Point]| Vec::from_iter(run.iter().map(coordinates)).join(" ");
        Vec::from_iter(runs.map(|run| format!("M{}h0", subpath(run)))).concat()
    }
}

/// The smallest round number that is at least `value`, such as 1,600 for 1,365. Each factor has a
/// round half, which labels the middle tick.
fn round_up(value: f64) -> f64 {
    let power_of_ten = 10_f64.powi(value.log10() as i32);
    let bounds = [1.0, 1.2, 1.6, 2.0, 3.0, 4.0, 6.0, 8.0].map(|factor| factor * power_of_ten);
    bounds.into_iter().find(|bound| *bound >= value).unwrap_or(10.0 * power_of_ten)
}

fn format_value(quantity: Quantity, value: f64) -> String {
    match quantity {
        Quantity::Latency if value > 0.0 => unit::time(value),
        _ => format!("{value:.0}"),
    }
}

/// The CSS `bottom` of the last of several labels, whose lines end at the ascending `heights`.
///
/// A label must clear each lower one by a line of text. The heights are percentages of a plot whose
/// size only the browser knows, so the comparison is left to CSS.
fn stacked_position(heights: &[f64]) -> String {
    let clear_of = |(labels_between, height): (usize, &f64)| {
        format!("{height:.1}% + {labels_between} * var(--label-height)")
    };
    let bounds = Vec::from_iter(heights.iter().rev().enumerate().map(clear_of));
    format!("max({})", bounds.join(", "))
}

/// A label at the end of each line, pushed upwards where it would cover a lower one.
fn labels(chart: &Chart, scale: &Scale) -> Vec<AnyView> {
    let has_values = |line: &&Line| line.points.iter().any(|point| point.value.is_some());
    let mut lines = Vec::from_iter(chart.lines.iter().rev().filter(has_values));
    lines.sort_by_key(|line| line.latest().unwrap_or(0.0).round() as u64);
    let mut heights = Vec::new();
    let label = |line: &Line| {
        heights.push(scale.height_percent(line.latest()).max(MIN_LABEL_HEIGHT));
        let bottom = stacked_position(&heights);
        let left = line.points.last().map_or(0.0, |point| scale.x_percent(point.at));
        let value =
            line.latest().map_or("–".to_owned(), |value| format_value(chart.quantity, value));
        view! {
            <span class="load-label" data-line=line.name
                style:left=format!("{left:.1}%") style:bottom=bottom>
                <b>{value}</b>" "{line.name}
            </span>
        }
        .into_any()
    };
    lines.into_iter().map(label).collect()
}

/// Shades the part of the plot above a limit, which the lines should stay below.
fn excess_zone(chart: &Chart, scale: &Scale, limit: f64) -> AnyView {
    let name = match chart.quantity {
        Quantity::Throughput => "capacity",
        Quantity::Latency => "goal",
    };
    let bottom = format!("{:.1}%", scale.height_percent(Some(limit)));
    let label = format!("{name} {}", format_value(chart.quantity, limit));
    view! { <div class="load-limit" style:bottom=bottom><span>{label}</span></div> }.into_any()
}

/// Draws a chart. `latency_goal` is in microseconds, and only a chart of the latency shows it.
pub(super) fn draw(player: Player, chart: &Chart, latency_goal: Option<f64>) -> AnyView {
    let (part, title, limit) = match chart.quantity {
        Quantity::Throughput => ("throughput", "Requests per second", chart.capacity),
        Quantity::Latency => ("latency", "Latency: the wait for an answer", latency_goal),
    };
    let scale = Scale::new(chart, limit);
    let tick = |value: f64| view! { <span>{format_value(chart.quantity, value)}</span> };
    let ticks = Vec::from([scale.top, scale.top / 2.0, 0.0].map(tick));
    let path = |line: &Line| view! { <path data-line=line.name d=scale.path(line)></path> };
    let paths = Vec::from_iter(chart.lines.iter().map(path));
    let duration = unit::time(scale.span_micros as f64);
    view! {
        <figure class="load-chart" data-evidence=highlights_part(player, part)>
            <figcaption>{title}</figcaption>
            <div class="load-scale" aria-hidden="true">{ticks}</div>
            <div class="load-plot">
                {limit.map(|limit| excess_zone(chart, &scale, limit))}
                <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">{paths}</svg>
                {labels(chart, &scale)}
            </div>
            <div class="load-axis" aria-hidden="true"><span>"0"</span><span>"time"</span><span>{duration}</span></div>
        </figure>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    /// A chart from 1 s to 5 s, with one value for each second.
    fn chart(quantity: Quantity, values: &[Option<f64>]) -> Chart {
        let point = |(second, value): (u64, &Option<f64>)| Point {
            at: Time(second * 1_000_000),
            value: *value,
        };
        let line = Line { name: "line", points: (1..).zip(values).map(point).collect() };
        let highest = values.iter().flatten().copied().fold(0.0, f64::max);
        Chart {
            quantity,
            lines: vec![line],
            highest,
            capacity: None,
            start: Time(1_000_000),
            end: Time(5_000_000),
        }
    }

    fn top(quantity: Quantity, highest: f64) -> u64 {
        Scale::new(&chart(quantity, &[Some(0.0), Some(highest), None]), None).top.round() as u64
    }

    #[wasm_bindgen_test]
    fn the_top_is_the_next_round_number_above_the_highest_value() {
        assert_eq!(top(Quantity::Throughput, 50.0), 60);
        assert_eq!(top(Quantity::Throughput, 60.0), 80);
        assert_eq!(top(Quantity::Throughput, 90.0), 100);
        assert_eq!(top(Quantity::Throughput, 100.0), 120);
        assert_eq!(top(Quantity::Latency, 1_300_000.0), 1_600_000);
    }

    #[wasm_bindgen_test]
    fn small_values_stay_near_the_baseline() {
        assert_eq!(top(Quantity::Throughput, 0.0), 10);
        assert_eq!(top(Quantity::Latency, 4_000.0), 200_000);
    }

    #[wasm_bindgen_test]
    fn the_scale_has_room_for_a_limit() {
        let calm = chart(Quantity::Throughput, &[Some(9.0)]);
        assert_eq!(Scale::new(&calm, Some(25.0)).top.round() as u64, 30);
    }

    #[wasm_bindgen_test]
    fn a_label_clears_the_lower_ones() {
        assert_eq!(
            stacked_position(&[20.0, 21.0]),
            "max(21.0% + 0 * var(--label-height), 20.0% + 1 * var(--label-height))"
        );
    }

    #[wasm_bindgen_test]
    fn a_missing_value_leaves_a_gap_in_the_line() {
        let chart = chart(Quantity::Throughput, &[Some(0.0), Some(60.0), None, Some(40.0)]);
        let path = Scale::new(&chart, None).path(&chart.lines[0]);
        assert_eq!(path, "M0.0,100.0 25.0,25.0h0M75.0,50.0h0");
    }

    #[wasm_bindgen_test]
    fn a_chart_without_duration_has_finite_coordinates() {
        let chart = Chart { end: Time::ZERO, ..chart(Quantity::Latency, &[]) };
        assert!(Scale::new(&chart, None).x_percent(chart.start).is_finite());
    }
}
