//! Deterministic random numbers, from which the simulator and the protocols draw every random
//! choice.
//!
//! The generator adds a constant to a 64-bit counter and scrambles the sum. Its whole state is that
//! counter, so a clone continues with the same numbers as the original.
//!
//! For example, if a run is rewound to a checkpoint that was taken after 100 draws, its next draw
//! repeats the 101st, and so the same message gets the same delay.

use super::hash::mix;
use super::wide::mul_wide;

/// Fixed-point scale of `Rng::normal`: one standard deviation.
pub(crate) const NORMAL_SCALE: i64 = 65_536;

/// 2^64 divided by the golden ratio. Its multiples are spread evenly over all 64-bit values.
pub(crate) const GOLDEN_GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;
/// An arbitrary constant that keeps the common seed 0 away from `mix(0) == 0`.
const SEED_SALT: u64 = 0x5bd1_e995_9d1b_32a7;

/// SplitMix64 (Steele, Lea and Flood, 2014).
///
/// Each node and link derives its own stream, so adding a node does not perturb the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rng(u64);

impl Rng {
    /// The generator for one of the independent streams of a run with this `seed`.
    #[must_use]
    pub fn derive(seed: u64, stream: u64) -> Self {
        Self(mix(mix(seed ^ SEED_SALT) ^ stream.wrapping_mul(GOLDEN_GAMMA)))
    }

    /// Hands this stream to a second user, and continues with one that is derived from it. Neither
    /// user's numbers then depend on how many the other draws.
    #[must_use]
    pub fn split_off(&mut self) -> Self {
        core::mem::replace(self, Self::derive(self.0, /* stream */ 1))
    }

    pub fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(GOLDEN_GAMMA);
        mix(self.0)
    }

    /// Uniform in `0..end`; 0 if the range is empty.
    pub fn below(&mut self, end: u64) -> u64 {
        // Scales the random word to the range without a division (Lemire, 2019).
        mul_wide(self.next_u64(), end).high
    }

    /// Uniform in `low..=high`.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        let (low, high) = (low.min(high), low.max(high));
        match (high - low).checked_add(1) {
            Some(count) => low + self.below(count),
            None => self.next_u64(),
        }
    }

    /// True with probability `per_million / 1_000_000`.
    #[inline(always)]
    pub fn bernoulli(&mut self, per_million: u32) -> bool {
        per_million > 0 && self.below(1_000_000) < u64::from(per_million)
    }

    /// Approximate standard normal variate times `NORMAL_SCALE` (Irwin-Hall sum of 12 uniforms).
    pub fn normal(&mut self) -> i64 {
        // Each word supplies four uniform 16-bit numbers. The sum of twelve has a mean of 6 and a
        // standard deviation of 1, in units of 2^16.
        let mut sum = 0;
        for _ in 0..3 {
            let bits = self.next_u64();
            sum += (bits & 0xffff) + (bits >> 16 & 0xffff) + (bits >> 32 & 0xffff) + (bits >> 48);
        }
        sum as i64 - 6 * NORMAL_SCALE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinct_streams_yield_different_values() {
        let mut first = Rng::derive(7, 1);
        let mut second = Rng::derive(7, 2);
        let collisions = (0..1_000).filter(|_| first.next_u64() == second.next_u64()).count();
        assert_eq!(collisions, 0);
    }

    #[test]
    fn between_is_inclusive_and_stays_in_range() {
        let mut rng = Rng::derive(1, 1);
        let samples: alloc::vec::Vec<u64> = (0..1_000).map(|_| rng.between(3, 6)).collect();
        assert!(samples.iter().all(|&sample| (3..=6).contains(&sample)));
        assert!(samples.contains(&3) && samples.contains(&6));
        assert_eq!(rng.below(0), 0);
        assert_eq!(rng.between(9, 9), 9);
    }

    #[test]
    fn the_normal_variate_has_mean_zero_and_deviation_one() {
        let mut rng = Rng::derive(5, 5);
        let samples: alloc::vec::Vec<i64> = (0..20_000).map(|_| rng.normal()).collect();
        let mean = samples.iter().sum::<i64>() / 20_000;
        let variance = samples.iter().map(|sample| sample * sample).sum::<i64>() / 20_000;
        // Samples are scaled by `NORMAL_SCALE`, so 1,500 is about 0.02 standard deviations.
        assert!(mean.abs() < 1_500, "{mean}");
        // Within 5 % of `NORMAL_SCALE` squared.
        assert!((4_080_000_000..4_510_000_000).contains(&variance), "{variance}");
    }
}
