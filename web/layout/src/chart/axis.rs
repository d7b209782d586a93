//! Fits a linear or logarithmic axis to data, and chooses its ticks.
//!
//! Bounds and ticks lie at *round* numbers, which are 1, 2 or 5 times a power of ten. For example,
//! values up to 17 get an axis from 0 to 20, with ticks at 0, 5, 10, 15 and 20 if there is room.
//!
//! Factors close to one, such as `1.000_001`, absorb floating-point rounding in comparisons.

use crate::timeline::round_step;

/// Maps values `low..=high` to pixels `start_px..=end_px`, clamping in both directions. On a y
/// axis, `start_px` is greater than `end_px`.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Axis {
    pub low: f64,
    pub high: f64,
    pub log: bool,
    pub start_px: f64,
    pub end_px: f64,
}

/// The largest of 1, 2 or 5 times a power of ten that is not above `value`.
fn round_down(value: f64) -> f64 {
    let power = crate::floor_power_of_ten(value);
    let below = [5.0, 2.0].into_iter().find(|factor| factor * power <= value * 1.000_001);
    power * below.unwrap_or(1.0)
}

impl Axis {
    /// An axis with round bounds that covers all finite positive values. If linear, it starts at 0.
    #[must_use]
    pub fn fit(values: impl Iterator<Item = f64>, log: bool, start_px: f64, end_px: f64) -> Self {
        let positive: Vec<f64> = values.filter(|value| value.is_finite() && *value > 0.0).collect();
        // Without data, the axis still needs an extent by which to divide positions.
        let low = positive.iter().copied().reduce(f64::min).unwrap_or(1.0);
        let high = positive.iter().copied().reduce(f64::max).unwrap_or(1.0);
        let top = round_up(high);
        if log {
            // Span at least a decade, so that the axis includes a power of ten to label.
            let low = round_down(low);
            Self { low, high: top.max(low * 10.0), log, start_px, end_px }
        } else {
            Self { low: 0.0, high: top, log, start_px, end_px }
        }
    }

    /// The position of `value` along the axis, from 0 at `low` to 1 at `high`.
    fn fraction(self, value: f64) -> f64 {
        if self.log {
            let value = value.max(f64::MIN_POSITIVE);
            f64::log10(value / self.low) / f64::log10(self.high / self.low)
        } else {
            (value - self.low) / (self.high - self.low)
        }
    }

    #[must_use]
    pub fn to_pixel(self, value: f64) -> f64 {
        self.start_px
            + self.fraction(value.min(self.high)).clamp(0.0, 1.0) * (self.end_px - self.start_px)
    }

    #[must_use]
    pub fn to_value(self, pixel: f64) -> f64 {
        let fraction = ((pixel - self.start_px) / (self.end_px - self.start_px)).clamp(0.0, 1.0);
        if self.log {
            let decades = f64::log10(self.high / self.low);
            self.low * f64::exp(fraction * decades * core::f64::consts::LN_10)
        } else {
            self.low + fraction * (self.high - self.low)
        }
    }

    /// Tick positions: round numbers that lie about `gap` pixels apart, or more.
    #[must_use]
    pub fn ticks(self, gap: f64) -> Vec<f64> {
        let max_ticks = ((self.end_px - self.start_px).abs() / gap).max(1.0);
        if self.log { self.log_ticks(max_ticks) } else { self.linear_ticks(max_ticks) }
    }

    fn linear_ticks(self, max_ticks: f64) -> Vec<f64> {
        const MAX_INTERVALS: u32 = 100;
        let step = tick_step((self.high - self.low) / max_ticks);
        let intervals = ((self.high - self.low) / step * 1.000_001) as u32;
        (0..=intervals.min(MAX_INTERVALS)).map(|index| self.low + f64::from(index) * step).collect()
    }

    fn log_ticks(self, max_ticks: f64) -> Vec<f64> {
        let decades = f64::log10(self.high / self.low);
        // Subdivide decades or skip some, depending on the space.
        let factors: &[f64] = match max_ticks / decades {
            ticks_per_decade if ticks_per_decade >= 3.0 => &[1.0, 2.0, 5.0],
            ticks_per_decade if ticks_per_decade >= 2.0 => &[1.0, 3.0],
            _ => &[1.0],
        };
        let stride = (decades / max_ticks).ceil().max(1.0) as i32;
        let first = self.low.log10().floor() as i32;
        let last = self.high.log10().ceil() as i32;
        let powers = (first..=last).filter(|power| (power - first) % stride == 0);
        let candidates =
            powers.flat_map(|power| factors.iter().map(move |factor| factor * 10_f64.powi(power)));
        candidates
            .filter(|value| self.low * 0.999 <= *value && *value <= self.high * 1.001)
            .collect()
    }
}

/// The smallest of 1, 2 or 5 times a power of ten that is not below `value`.
fn round_up(value: f64) -> f64 {
    let below = round_down(value);
    if below >= value * 0.999_999 {
        return below;
    }
    let power = crate::floor_power_of_ten(below * 1.000_001);
    let next =
        [2.0, 5.0, 10.0].into_iter().map(|factor| factor * power).find(|next| *next > below * 1.01);
    next.unwrap_or(power * 10.0)
}

/// The smallest of 1, 2 or 5 times a power of ten that is at least `min`. `round_step` rounds like
/// `round_up`, but never returns less than one.
fn tick_step(min: f64) -> f64 {
    if min >= 1.0 { round_step(min) } else { round_up(min.max(1e-9)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn axis_bounds_are_rounded() {
        let axis = Axis::fit([3.0, 17.0].into_iter(), false, 0.0, 100.0);
        assert_eq!((axis.low, axis.high), (0.0, 20.0));
        assert_eq!(axis.ticks(24.0), [0.0, 5.0, 10.0, 15.0, 20.0]);
        let log = Axis::fit([0.0, 300.0, 42_000.0].into_iter(), true, 200.0, 0.0);
        assert_eq!((log.low, log.high), (200.0, 50_000.0));
        assert_eq!(log.ticks(80.0), [1_000.0, 10_000.0]);
        assert_eq!(Axis::fit([].into_iter(), true, 0.0, 1.0).high, 10.0);
        assert_eq!(Axis::fit([f64::NAN, 0.0].into_iter(), false, 0.0, 1.0).high, 1.0);
    }

    #[test]
    fn pixel_mapping_round_trips() {
        for log in [false, true] {
            let axis = Axis::fit([10.0, 1_000.0].into_iter(), log, 300.0, 20.0);
            for value in [10.0, 55.0, 999.0] {
                assert!((axis.to_value(axis.to_pixel(value)) / value - 1.0).abs() < 1e-6);
            }
            assert_eq!(axis.to_pixel(1e9), 20.0);
        }
    }

    #[test]
    fn rounds_to_one_two_or_five_times_a_power_of_ten() {
        for (value, below, above) in [
            (1.0, 1.0, 1.0),
            (17.0, 10.0, 20.0),
            (0.3, 0.2, 0.5),
            (7.0, 5.0, 10.0),
            (99.0, 50.0, 100.0),
        ] {
            assert!((round_down(value) - below).abs() < 1e-9, "{value}");
            assert!((round_up(value) - above).abs() < 1e-9, "{value}: {}", round_up(value));
        }
    }
}
