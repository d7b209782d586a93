//! SVG step and area paths for the small time series charts beside a running simulation.
//!
//! A series is a list of [`SeriesPoint`]s, sorted by time, and each value holds until the next
//! point. A series may have far more points than the chart has pixels. Those in one pixel
//! column are therefore drawn as a single vertical stroke over their range, which keeps the path
//! short without hiding a spike.
//!
//! For example, the values 2, 90 and 3 within one pixel column become one stroke from 2 to 90.

use std::fmt::Write as _;

use super::point::format_px;
use super::timeline::TimeScale;

/// The value that a metric has from `time` on, in simulated microseconds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct SeriesPoint {
    pub time: u64,
    pub value: f64,
}

/// Maps `low..=high` upward over `height` pixels.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ValueScale {
    pub low: f64,
    pub high: f64,
    pub height: f64,
}

impl ValueScale {
    /// A scale from zero to a round upper bound of `values`.
    #[must_use]
    pub fn fit(values: impl Iterator<Item = f64>, height: f64) -> Self {
        let top = values.filter(|value| value.is_finite()).fold(0.0_f64, f64::max);
        Self { low: 0.0, high: nice_upper_bound(top), height: height.max(1.0) }
    }

    /// In pixels from the top.
    #[must_use]
    pub fn y(self, value: f64) -> f64 {
        let fraction = (value - self.low) / (self.high - self.low).max(f64::MIN_POSITIVE);
        self.height * (1.0 - fraction.clamp(0.0, 1.0))
    }
}

/// The smallest of 1, 1.5, 2, 3, 5, 8 times a power of ten that is not below `value`.
#[must_use]
pub fn nice_upper_bound(value: f64) -> f64 {
    if value <= 0.0 || !value.is_finite() {
        return 1.0;
    }
    let power_of_ten = crate::floor_power_of_ten(value);
    for factor in [1.0, 1.5, 2.0, 3.0, 5.0, 8.0] {
        // The tolerance absorbs floating-point error.
        if factor * power_of_ten >= value * 0.999_999 {
            return factor * power_of_ten;
        }
    }
    power_of_ten * 10.0
}

/// A step line, without interpolation. Points in one pixel column are reduced to their maximum,
/// minimum and last value.
#[must_use]
pub fn step_path(points: &[SeriesPoint], scale: TimeScale, y_scale: ValueScale) -> String {
    let mut path = String::new();
    // The last point up to the left edge supplies the value with which the line starts.
    let count_until = |edge: f64| points.partition_point(|point| point.time as f64 <= edge);
    let (first, end) = (count_until(scale.start).saturating_sub(1), count_until(scale.end));
    let column_of = |time: u64| scale.x(time).floor();
    for column in
        points[first..end].chunk_by(|left, right| column_of(left.time) == column_of(right.time))
    {
        let last = column[column.len() - 1].value;
        let values = || column.iter().map(|point| point.value);
        let low = values().fold(f64::INFINITY, f64::min);
        let high = values().fold(f64::NEG_INFINITY, f64::max);
        let x = scale.x(column[0].time).max(0.0);
        if !last.is_finite() {
            continue;
        }
        if path.is_empty() {
            let _ = write!(path, "M{} {}", format_px(x), format_px(y_scale.y(last)));
        } else {
            let _ = write!(path, "H{}", format_px(x));
        }
        if high > low {
            let _ = write!(path, "V{}V{}", format_px(y_scale.y(high)), format_px(y_scale.y(low)));
        }
        let _ = write!(path, "V{}", format_px(y_scale.y(last)));
    }
    if end < points.len() && !path.is_empty() {
        let _ = write!(path, "H{}", format_px(scale.width));
    }
    path
}

/// The area between `step_path` and zero.
#[must_use]
pub fn area_path(points: &[SeriesPoint], scale: TimeScale, y_scale: ValueScale) -> String {
    let line = step_path(points, scale, y_scale);
    let (Some(first), Some(last)) = (points.first(), points.last()) else {
        return String::new();
    };
    if line.is_empty() {
        return line;
    }
    let base = y_scale.y(0.0);
    let [left, right] = [first, last].map(|point| scale.x(point.time).clamp(0.0, scale.width));
    format!("{line}H{}V{}H{}Z", format_px(right), format_px(base), format_px(left))
}

/// The value of the last point at or before `time`.
#[must_use]
pub fn value_at(points: &[SeriesPoint], time: u64) -> Option<f64> {
    let after = points.partition_point(|point| point.time <= time);
    points[..after].last().map(|point| point.value)
}

#[cfg(test)]
mod tests {
    use super::*;

    const POINTS: [SeriesPoint; 3] = [
        SeriesPoint { time: 0, value: 0.0 },
        SeriesPoint { time: 500, value: 10.0 },
        SeriesPoint { time: 1000, value: 5.0 },
    ];

    #[test]
    fn step_path_does_not_interpolate() {
        let scale = TimeScale::new(0, 1000, 100.0);
        let y_scale = ValueScale::fit(POINTS.iter().map(|point| point.value), 50.0);
        assert_eq!(y_scale.high, 10.0);
        assert_eq!(step_path(&POINTS, scale, y_scale), "M0 50V50H50V0H100V25");
        assert!(area_path(&POINTS, scale, y_scale).ends_with('Z'));
        assert_eq!(area_path(&[], scale, y_scale), "");
    }

    #[test]
    fn downsampling_keeps_min_and_max() {
        let points: Vec<SeriesPoint> =
            (0..1000).map(|time| SeriesPoint { time, value: f64::from(time as u32 % 7) }).collect();
        let path = step_path(
            &points,
            TimeScale::new(0, 1000, 10.0),
            ValueScale { low: 0.0, high: 6.0, height: 60.0 },
        );
        assert!(path.len() < 600);
        assert!(path.contains("V0V60"));
    }

    #[test]
    fn value_at_returns_the_latest_sample() {
        assert_eq!(value_at(&POINTS, 499), Some(0.0));
        assert_eq!(value_at(&POINTS, 500), Some(10.0));
        assert_eq!(value_at(&[], 5), None);
    }

    #[test]
    fn rounds_upper_bound() {
        assert_eq!(nice_upper_bound(0.0), 1.0);
        assert_eq!(nice_upper_bound(17.0), 20.0);
        assert_eq!(nice_upper_bound(100.0), 100.0);
    }

    #[test]
    fn zoomed_line_reaches_both_edges() {
        let y_scale = ValueScale { low: 0.0, high: 10.0, height: 50.0 };
        let path = |start, end| step_path(&POINTS, TimeScale::new(start, end, 100.0), y_scale);
        assert_eq!(path(400, 600), "M0 50V50H50V0H100");
        assert_eq!(path(600, 700), "M0 0V0H100");
    }
}
