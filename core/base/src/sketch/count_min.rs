//! Count-min sketch for frequency estimation (Cormode and Muthukrishnan, 2005).
//!
//! Counting every key of a stream exactly needs a counter for each key. The sketch instead has
//! `depth` rows of `width` counters, and each row hashes a key to one of its counters. Adding a key
//! increments its counter in every row. Keys that collide can only inflate a counter, so the
//! smallest of a key's counters is the best estimate, and it is never too low.
//!
//! For example, if a key that occurred 5 times has the counters 9, 5 and 7, the estimate is 5. With
//! width e/ε and depth ln(1/δ), the error exceeds ε times the length of the stream with probability
//! at most δ.

use crate::hash::mix;
use crate::rng::GOLDEN_GAMMA;
use alloc::vec::Vec;

/// Approximate frequencies of the keys in a stream.
#[derive(Clone, Debug)]
pub struct CountMin {
    width: u32,
    depth: u32,
    /// The counters, row by row.
    cells: Vec<u32>,
    total: u64,
}

const WIDTH_MAX: u32 = 1 << 20;
const DEPTH_MAX: u32 = 16;
/// Euler's number and its reciprocal, in millionths.
const E_MILLIONTHS: u32 = 2_718_282;
const INVERSE_E_MILLIONTHS: u64 = 367_879;

impl CountMin {
    /// A sketch with `depth` rows of `width` counters. Both are clamped to the supported range.
    #[must_use]
    pub fn new(width: u32, depth: u32) -> Self {
        let (width, depth) = (width.clamp(1, WIDTH_MAX), depth.clamp(1, DEPTH_MAX));
        Self { width, depth, cells: alloc::vec![0; (width * depth) as usize], total: 0 }
    }

    /// Sizes the sketch for ε = `error` and δ = `probability`, both in millionths.
    #[must_use]
    pub fn with_error_bound(error: u32, probability: u32) -> Self {
        let width = E_MILLIONTHS.div_ceil(error.max(1));
        // Find the smallest depth with e^-depth <= δ. `failure_bound` is e^-depth times 10^12,
        // which limits rounding error; each iteration divides it by e.
        let (mut depth, mut failure_bound) = (0, 1_000_000_000_000_u64);
        while failure_bound > u64::from(probability.max(1)) * 1_000_000 {
            failure_bound = failure_bound * INVERSE_E_MILLIONTHS / 1_000_000;
            depth += 1;
        }
        Self::new(width, depth)
    }

    /// The number of counters in a row.
    #[must_use]
    pub fn width(&self) -> u32 {
        self.width
    }

    /// The number of rows.
    #[must_use]
    pub fn depth(&self) -> u32 {
        self.depth
    }

    /// The length of the stream, which is the sum of all weights.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.total
    }

    /// Counts `weight` occurrences of the key with this hash.
    pub fn add(&mut self, hash: u64, weight: u32) {
        self.total += u64::from(weight);
        for row in 0..self.depth {
            let cell = self.cell(hash, row);
            self.cells[cell] = self.cells[cell].saturating_add(weight);
        }
    }

    /// Upper bound on the key's frequency.
    #[must_use]
    pub fn count(&self, hash: u64) -> u32 {
        (0..self.depth).map(|row| self.cells[self.cell(hash, row)]).min().unwrap_or(0)
    }

    /// The index in `cells` of the key's counter in `row`.
    fn cell(&self, hash: u64, row: u32) -> usize {
        // Salt the hash per row with the 64-bit golden ratio, then scale it to `0..width`.
        let bits = mix(hash.wrapping_add(u64::from(row + 1).wrapping_mul(GOLDEN_GAMMA)));
        let column = (u128::from(bits) * u128::from(self.width)) >> 64;
        row as usize * self.width as usize + column as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Rng;

    #[test]
    fn never_underestimates_and_rarely_exceeds_error_bound() {
        // With ε = 1% of 30,000 additions and δ = 5% of 3,000 keys, at most 150 keys may be
        // overestimated by more than 300.
        let mut sketch = CountMin::with_error_bound(10_000, 50_000);
        assert_eq!((sketch.width(), sketch.depth()), (272, 3));
        let mut rng = Rng::derive(/* seed */ 4, /* stream */ 1);
        let mut exact_counts = alloc::vec![0_u32; 3_000];
        for _ in 0..30_000 {
            let key = rng.below(100) * rng.below(30);
            exact_counts[key as usize] += 1;
            sketch.add(mix(key), 1);
        }
        let overestimate =
            |key: usize| sketch.count(mix(key as u64)).checked_sub(exact_counts[key]);
        assert!(
            (0..3_000).all(|key| overestimate(key).is_some()),
            "an estimate is below the exact count"
        );
        let beyond_bound = (0..3_000)
            .filter(|&key| overestimate(key).is_some_and(|overestimate| overestimate > 300))
            .count();
        assert!(beyond_bound <= 150, "{beyond_bound}");
    }

    #[test]
    fn dimensions_are_clamped_and_counters_saturate() {
        let mut sketch = CountMin::new(0, 0);
        sketch.add(1, 2);
        sketch.add(2, 3);
        assert_eq!((sketch.count(9), sketch.total()), (5, 5));
        sketch.add(1, u32::MAX);
        assert_eq!(sketch.count(1), u32::MAX);
        // δ is raised to one millionth, and ln(10^6) rounds up to 14.
        let largest = CountMin::with_error_bound(0, 0);
        assert_eq!((largest.width(), largest.depth()), (WIDTH_MAX, 14));
    }
}
