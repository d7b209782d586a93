//! Draws periods of time, such as leases and client operations, as bars on a shared axis.
//!
//! A *track* is a tile that holds bars. Tracks of one axis are equally wide, so that a reader can
//! compare them by looking straight down.

use std::ops::Range;

use shardlab_layout::unit;

use super::Tile;

const MAX_INTERVALS: u64 = 6;

/// A period or an instant within a track.
#[derive(Clone, Debug, PartialEq)]
pub struct Bar {
    /// Words that the style sheet matches in the attribute `data-look`.
    pub look: &'static str,
    pub text: String,
    /// The bar's ends, as percentages of the track.
    pub percent: Range<f64>,
}

/// A stretch of simulated time, with ticks at round numbers.
#[derive(Clone, Debug, PartialEq)]
pub struct TimeAxis {
    micros: Range<u64>,
    /// The distance between two ticks, in microseconds.
    step: u64,
    now: u64,
}

impl TimeAxis {
    /// The shortest axis that includes `now` and all `periods`.
    #[must_use]
    pub fn covering(now: u64, periods: impl Iterator<Item = Range<u64>>) -> Self {
        let (start, end) = periods.fold((now, now), |(start, end), period| {
            (start.min(period.start), end.max(period.end))
        });
        let step = tick_distance(end - start);
        Self { micros: start - start % step..(end - end % step).saturating_add(step), step, now }
    }

    /// An axis with exactly these ends, for a picture whose scale must hold still.
    #[must_use]
    pub fn spanning(now: u64, micros: Range<u64>) -> Self {
        Self { step: tick_distance(micros.end.saturating_sub(micros.start)), micros, now }
    }

    fn percent(&self, time: u64) -> f64 {
        let Range { start, end } = self.micros;
        100.0 * (time.clamp(start, end) - start) as f64 / (end - start).max(1) as f64
    }

    #[must_use]
    pub fn bar(&self, look: &'static str, text: impl Into<String>, micros: &Range<u64>) -> Bar {
        Bar {
            look,
            text: text.into(),
            percent: self.percent(micros.start)..self.percent(micros.end),
        }
    }

    /// A track with these bars and a line at the present time.
    #[must_use]
    pub fn track(&self, bars: impl IntoIterator<Item = Bar>) -> Tile {
        let now = self.bar("now", "", &(self.now..self.now));
        Tile { bars: bars.into_iter().chain([now]).collect(), ..Tile::new("track", "") }
    }

    /// A track that labels the round times and the present.
    #[must_use]
    pub fn scale(&self) -> Tile {
        let origin = self.micros.start - self.micros.start % self.step;
        let times = (1..=MAX_INTERVALS + 1)
            .map(|count| origin.saturating_add(count * self.step))
            .take_while(|time| *time < self.micros.end);
        let ticks = times.map(|time| self.bar("tick", unit::time(time as f64), &(time..time)));
        let now = self.bar("tick present", "now", &(self.now..self.now));
        Tile { bars: ticks.chain([now]).collect(), ..Tile::new("track scale", "") }
    }
}

/// The smallest of 1, 2, 5, 10, 20, 50 ms and so on that needs few enough ticks for `length`.
fn tick_distance(length: u64) -> u64 {
    (3..18)
        .flat_map(|exponent| [1, 2, 5].map(|digit| digit * 10_u64.pow(exponent)))
        .find(|step| step * MAX_INTERVALS >= length)
        .unwrap_or(length)
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn an_axis_is_rounded_outwards() {
        let axis = TimeAxis::covering(500_000, [460_000..760_000, 470_000..870_000].into_iter());
        assert_eq!(axis.micros, 400_000..900_000);
        assert_eq!(axis.bar("", "", &(0..650_000)).percent, 0.0..50.0);
    }
}
