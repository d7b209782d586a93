//! Chart geometry: axes, line paths, label placement and heat maps.
//!
//! A view describes its data as a [`Plot`], and [`Plot::axes`] fits an [`Axis`] to each dimension.
//! The other functions turn the data into SVG paths and label positions, which `web/ui` renders,
//! and into the text of the legend, the cursor's readout and the CSV export.

mod axis;
mod heat_map;
mod labels;

use std::fmt::Write as _;
use std::ops::Range;

pub use axis::Axis;
pub use heat_map::{SHADES, Shading, heat_map_paths, percent_of_capacity};
pub use labels::{place_scatter_labels, spread_labels};

use super::point::{Point, format_px};
use super::unit;

/// The two axes of a plot, fitted to its data and its size on screen.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Axes {
    pub x: Axis,
    pub y: Axis,
}

/// Describes how an axis is labeled and scaled, independently of the data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AxisSpec {
    pub title: &'static str,
    /// A unit for `unit::format_value`, such as `us`, `%` or `/s`; empty for a plain number.
    pub unit: &'static str,
    pub log: bool,
}

impl AxisSpec {
    #[must_use]
    pub fn format_value(self, value: f64) -> String {
        match value {
            0.0 => "0".to_owned(),
            _ => unit::format_value(value, self.unit),
        }
    }

    fn csv_header(self) -> String {
        match self.unit {
            "" => self.title.to_owned(),
            unit => format!("{} ({unit})", self.title),
        }
    }

    /// Converts fractions to percent if that is the unit, and rounds to six decimals.
    fn csv_cell(self, value: f64) -> String {
        let factor = if self.unit == "%" { 1e8 } else { 1e6 };
        ((value * factor).round() / 1e6).to_string()
    }
}

/// A data point, in the data's own units.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct PlotPoint {
    pub x: f64,
    /// `None` marks a gap in the data, such as a period without responses.
    pub y: Option<f64>,
}

impl PlotPoint {
    /// A point that has a value.
    #[must_use]
    pub const fn new(x: f64, y: f64) -> Self {
        Self { x, y: Some(y) }
    }
}

/// One line of a plot, or one point of a scatter plot.
#[derive(Clone, Debug, PartialEq)]
pub struct PlotSeries {
    pub name: String,
    /// Selects the color. Indexes beyond the palette reuse its colors with a dashed line.
    pub palette_index: usize,
    /// Sorted by x.
    pub points: Vec<PlotPoint>,
}

impl PlotSeries {
    /// The value of the last point at or before `x`, or else of the first point.
    #[must_use]
    pub fn value_at(&self, x: f64) -> Option<f64> {
        let after = self.points.partition_point(|point| point.x <= x);
        self.points.get(after.saturating_sub(1)).and_then(|point| point.y)
    }

    /// Whether two consecutive points of this series coincide with those of `other`.
    fn shares_segment_with(&self, other: &Self) -> bool {
        let mut segments = self.points.windows(2).zip(other.points.windows(2));
        segments.any(|(own, others)| own == others && own.iter().all(|point| point.y.is_some()))
    }
}

/// The data and labels of a line chart or scatter plot, in the data's own units.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plot {
    pub title: String,
    pub x_axis: AxisSpec,
    pub y_axis: AxisSpec,
    pub lines: Vec<PlotSeries>,
    /// The x ranges during which faults are active.
    pub shaded_ranges: Vec<Range<f64>>,
    pub bands: Vec<ExpectedBand>,
}

/// The range of values that the scenario expects.
#[derive(Clone, Debug, PartialEq)]
pub struct ExpectedBand {
    /// `None` applies to all series.
    pub series: Option<String>,
    pub low: f64,
    /// May be infinite.
    pub high: f64,
}

impl Plot {
    /// The text shown above the plot while there is no cursor, such as "faults shaded".
    #[must_use]
    pub fn legend(&self) -> String {
        let format_band = |ExpectedBand { series, low, high }: &ExpectedBand| {
            let prefix = series.as_ref().map(|series| format!("{series} "));
            let format = |value: &f64| self.y_axis.format_value(*value);
            let range = if !high.is_finite() {
                format!("above {}", format(low))
            } else if *low > 0.0 {
                format!("{} to {}", format(low), format(high))
            } else {
                format!("below {}", format(high))
            };
            prefix.unwrap_or_default() + &range
        };
        let mut notes = Vec::new();
        // The labels of a time axis speak for themselves, and the title names the other axis.
        if !matches!(self.x_axis.title, "time" | "latency") {
            notes.push(format!("{} by {}", self.y_axis.title, self.x_axis.title));
        }
        if !self.shaded_ranges.is_empty() {
            notes.push("faults shaded".to_owned());
        }
        if !self.bands.is_empty() {
            let bands: Vec<String> = self.bands.iter().map(format_band).collect();
            // A sweep also tries values for which the expectation was not written.
            let label =
                if self.x_axis.title == "time" { "expected over the whole run" } else { "shaded" };
            notes.push(format!("{label}: {}", bands.join(", ")));
        }
        notes.join("; ")
    }

    /// Fits both axes to the data, within the given pixel edges.
    #[must_use]
    pub fn axes(&self, left: f64, right: f64, top: f64, bottom: f64) -> Axes {
        let points = || self.lines.iter().flat_map(|line| &line.points);
        let mut x_axis = Axis::fit(points().map(|point| point.x), self.x_axis.log, left, right);
        // End the x axis at the last point instead of rounding up. Positions are divided by the
        // axis's extent, which must therefore not be empty: a logarithmic axis spans at least a
        // factor of two, and a linear one, whose `low` is zero, at least a tiny amount.
        let last_x = points().map(|point| point.x).fold(0.0, f64::max);
        x_axis.high = last_x.max(x_axis.low * 2.0).max(f64::MIN_POSITIVE);
        let y_axis = Axis::fit(points().filter_map(|point| point.y), self.y_axis.log, bottom, top);
        Axes { x: x_axis, y: y_axis }
    }

    /// Whether every series is a single point.
    #[must_use]
    pub fn is_scatter(&self) -> bool {
        self.lines.iter().all(|line| line.points.len() == 1)
    }

    /// The last point of each series, in pixels, or the bottom right corner if it has no data.
    #[must_use]
    pub fn last_points(&self, x_axis: Axis, y_axis: Axis) -> Vec<Point> {
        let end = |line: &PlotSeries| match line.points.iter().rfind(|point| point.y.is_some()) {
            Some(&PlotPoint { x, y: Some(y) }) => {
                Point::new(x_axis.to_pixel(x), y_axis.to_pixel(y))
            }
            _ => Point::new(x_axis.end_px, y_axis.start_px),
        };
        self.lines.iter().map(end).collect()
    }

    /// Counts the later series that share a segment with series `index`. They are drawn on top of
    /// it, so it needs a wider line to stay visible.
    #[must_use]
    pub fn overlap_count(&self, index: usize) -> usize {
        let Some(line) = self.lines.get(index) else { return 0 };
        self.lines[index + 1..].iter().filter(|later| line.shares_segment_with(later)).count()
    }

    /// Cursor text: every series' value at an x value, or the nearest scatter point.
    #[must_use]
    pub fn readout(&self, cursor_x: f64) -> String {
        let format_value =
            |y: Option<f64>| y.map_or_else(|| "–".to_owned(), |y| self.y_axis.format_value(y));
        if self.is_scatter() {
            let distance = |line: &&PlotSeries| (line.points[0].x - cursor_x).abs();
            let nearest =
                self.lines.iter().min_by(|left, right| distance(left).total_cmp(&distance(right)));
            return nearest.map_or_else(String::new, |line| {
                let PlotPoint { x, y } = line.points[0];
                let (x_axis, y_axis) = (self.x_axis, self.y_axis);
                format!(
                    "{}: {} {}, {} {}",
                    line.name,
                    x_axis.title,
                    x_axis.format_value(x),
                    y_axis.title,
                    format_value(y)
                )
            });
        }
        let lines = self
            .lines
            .iter()
            .map(|line| format!("{} {}", line.name, format_value(line.value_at(cursor_x))));
        format!("{}: {}", self.x_axis.format_value(cursor_x), lines.collect::<Vec<_>>().join(", "))
    }

    /// CSV rows: one per x value with a column per series, or one per scatter point.
    #[must_use]
    pub fn csv_rows(&self) -> Vec<Vec<String>> {
        let (x_axis, y_axis) = (self.x_axis, self.y_axis);
        let cell = |y: Option<f64>| y.map_or_else(String::new, |y| y_axis.csv_cell(y));
        if self.is_scatter() {
            let row = |line: &PlotSeries| {
                let PlotPoint { x, y } = line.points[0];
                vec![line.name.clone(), x_axis.csv_cell(x), cell(y)]
            };
            let header = vec!["name".to_owned(), x_axis.csv_header(), y_axis.csv_header()];
            return core::iter::once(header).chain(self.lines.iter().map(row)).collect();
        }
        let mut header = vec![x_axis.csv_header()];
        header.extend(
            self.lines.iter().map(|line| format!("{}: {}", line.name, y_axis.csv_header())),
        );
        // The series need not share their x values, so collect the sorted union of them.
        let mut positions: Vec<f64> = Vec::new();
        for line in &self.lines {
            for PlotPoint { x, .. } in &line.points {
                if let Err(index) = positions.binary_search_by(|position| position.total_cmp(x)) {
                    positions.insert(index, *x);
                }
            }
        }
        let row = |x: f64| {
            let cell_of = |line: &PlotSeries| {
                cell(line.points.iter().rfind(|point| point.x == x).and_then(|point| point.y))
            };
            core::iter::once(x_axis.csv_cell(x)).chain(self.lines.iter().map(cell_of)).collect()
        };
        core::iter::once(header).chain(positions.into_iter().map(row)).collect()
    }
}

/// An SVG path with gaps for missing data and dots for isolated points.
#[must_use]
pub fn line_path(points: &[PlotPoint], x_axis: Axis, y_axis: Axis) -> String {
    let mut path = String::new();
    let mut command = 'M';
    for PlotPoint { x, y } in points {
        let Some(y) = y.filter(|y| y.is_finite()) else {
            command = 'M';
            continue;
        };
        let _ = write!(
            path,
            "{command}{} {}",
            format_px(x_axis.to_pixel(*x)),
            format_px(y_axis.to_pixel(y))
        );
        if command == 'M' {
            // A zero-length segment draws the dot.
            path.push_str("h0");
        }
        command = 'L';
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::point::Size;

    #[test]
    fn legend_lists_expected_bands() {
        let band = |series: Option<&str>, low, high| ExpectedBand {
            series: series.map(String::from),
            low,
            high,
        };
        let plot = Plot {
            x_axis: AxisSpec { title: "time", unit: "us", log: false },
            y_axis: AxisSpec { title: "latency", unit: "us", log: true },
            bands: vec![
                band(Some("a"), 800e3, f64::INFINITY),
                band(Some("b"), 0.0, 200e3),
                band(None, 1e3, 2e6),
            ],
            ..Plot::default()
        };
        assert_eq!(
            plot.legend(),
            "expected over the whole run: a above 800 ms, b below 200 ms, 1 ms to 2 s"
        );
        let y_axis = Axis::fit([1e3, 1e6].into_iter(), true, 200.0, 10.0);
        assert_eq!([0.0, f64::INFINITY].map(|edge| y_axis.to_pixel(edge)), [200.0, 10.0]);
    }

    #[test]
    fn line_path_has_gaps_for_missing_data() {
        let axis = Axis { low: 0.0, high: 10.0, log: false, start_px: 0.0, end_px: 10.0 };
        let points = [(0.0, Some(1.0)), (1.0, Some(2.0)), (2.0, None), (3.0, Some(4.0))]
            .map(|(x, y)| PlotPoint { x, y });
        assert_eq!(line_path(&points, axis, axis), "M0 1h0L1 2M3 4h0");
    }

    #[test]
    fn spread_labels_preserves_order() {
        assert_eq!(spread_labels(&[5.0, 5.0, 6.0], 10.0, 0.0, 100.0), [5.0, 15.0, 25.0]);
        assert_eq!(spread_labels(&[99.0, 98.0], 10.0, 0.0, 100.0), [100.0, 90.0]);
    }

    #[test]
    fn scatter_labels_stay_in_bounds_or_are_omitted() {
        let points = [Point::new(50.0, 50.0), Point::new(52.0, 52.0), Point::new(90.0, 50.0)];
        let positions = place_scatter_labels(&points, &[20.0, 20.0, 20.0], 0.0..100.0);
        assert_eq!(positions[0], Some(Point::new(58.0, 50.0)));
        assert_eq!(
            positions[2],
            Some(Point::new(62.0, 36.0)),
            "a label near the right edge should go left of its point"
        );
        assert!(positions.iter().flatten().all(|position| position.x + 20.0 <= 100.0));
        let coincident = [Point::new(50.0, 50.0); 40];
        assert!(place_scatter_labels(&coincident, &[20.0; 40], 0.0..100.0).contains(&None));
        let positions = place_scatter_labels(&coincident, &[20.0; 40], 40.0..100.0);
        assert!(positions.iter().flatten().all(|position| position.x >= 40.0));
    }

    #[test]
    fn heat_map_has_one_path_per_shade() {
        let size = Size { width: 40.0, height: 20.0 };
        let shades = heat_map_paths(&[&[0, 10, 10, 2], &[5, 0, 0, 0]], 4, size, Shading::Linear);
        assert_eq!(shades[4], "M10 0h20v9h-20z");
        assert_eq!(shades[0], "M30 0h10v9h-10z");
        assert_eq!(shades[2], "M0 10h10v9h-10z");
        let size = Size { width: 40.0, height: 10.0 };
        let shades = heat_map_paths(&[&[1_000, 900, 240, 1]], 4, size, Shading::Logarithmic);
        assert_eq!(shades[4], "M0 0h20v9h-20z");
        assert_eq!((&*shades[2], &*shades[0]), ("M20 0h10v9h-10z", "M30 0h10v9h-10z"));
    }

    #[test]
    fn counts_overlapping_series() {
        let line = |values: [f64; 4]| PlotSeries {
            name: String::new(),
            palette_index: 0,
            points: (0..4)
                .map(|index| PlotPoint::new(f64::from(index), values[index as usize]))
                .collect(),
        };
        let lines = vec![
            line([9.0, 9.0, 9.0, 4.0]),
            line([9.0, 9.0, 5.0, 4.0]),
            line([9.0, 1.0, 5.0, 1.0]),
        ];
        let plot = Plot { lines, ..Plot::default() };
        assert_eq!(
            [0, 1, 2].map(|index| plot.overlap_count(index)),
            [1, 0, 0],
            "crossing at one point should not count as overlap"
        );
    }

    #[test]
    fn csv_has_one_row_per_x_or_per_scatter_point() {
        let line = |name: &str, points| PlotSeries { name: name.into(), palette_index: 0, points };
        let plot = Plot {
            title: String::new(),
            x_axis: AxisSpec { title: "time", unit: "us", log: false },
            y_axis: AxisSpec { title: "p99", unit: "us", log: false },
            lines: vec![
                line("a", vec![PlotPoint::new(0.0, 1.5), PlotPoint { x: 2.0, y: None }]),
                line("b", vec![PlotPoint::new(1.0, 7.0)]),
            ],
            shaded_ranges: Vec::new(),
            bands: Vec::new(),
        };
        assert_eq!(plot.readout(1.0), "1 µs: a 1.5 µs, b 7 µs");
        assert_eq!(plot.readout(2.0), "2 µs: a –, b 7 µs");
        let table = plot.csv_rows();
        assert_eq!(table[0], ["time (us)", "a: p99 (us)", "b: p99 (us)"]);
        assert_eq!(
            table[1..],
            [["0", "1.5", ""], ["1", "", "7"], ["2", "", ""]],
            "missing values should not be interpolated"
        );
        let scatter = Plot {
            x_axis: AxisSpec { title: "keys moved", unit: "%", log: false },
            y_axis: AxisSpec { title: "load", unit: "", log: false },
            lines: vec![
                line("ring", vec![PlotPoint::new(0.10558, 1.1)]),
                line("modulo", vec![PlotPoint::new(0.89, 1.0)]),
            ],
            ..plot
        };
        assert_eq!(
            scatter.csv_rows(),
            [["name", "keys moved (%)", "load"], ["ring", "10.558", "1.1"], ["modulo", "89", "1"]]
        );
    }
}
