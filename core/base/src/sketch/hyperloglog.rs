//! HyperLogLog cardinality estimation (Flajolet et al., 2007).
//!
//! Counting distinct keys exactly requires remembering them all. HyperLogLog relies instead on rare
//! hashes: only one hash in 2^k begins with k zeros, so seeing one suggests about 2^k distinct
//! keys, and duplicates change nothing. One such observation is very noisy, so the keys are spread
//! over m *registers* whose observations are averaged. The standard error is 1.04/√m.
//!
//! The top bits of a hash select the register, which keeps the highest *rank* that it has seen. The
//! rank is the position of the first one among the remaining bits. For example, with 16 registers
//! the hash `0101 001…` has rank 3 in register 5.
//!
//! We use Ertl's estimator (2017), which needs only basic IEEE arithmetic and is therefore
//! reproducible across platforms.

use alloc::vec::Vec;

/// An approximate count of the distinct keys in a stream.
#[derive(Clone, Debug)]
pub struct HyperLogLog {
    /// The number of hash bits that select a register.
    precision: u32,
    /// The highest rank that each register has seen, or 0 if it has seen no key.
    registers: Vec<u8>,
}

/// The estimator's bias correction, 1 / (2 ln 2).
const ALPHA: f64 = 0.721_347_520_444_481_7;

impl HyperLogLog {
    /// A sketch with 2^`precision` registers. The precision is clamped to between 4 and 16.
    #[must_use]
    pub fn new(precision: u32) -> Self {
        let precision = precision.clamp(4, 16);
        Self { precision, registers: alloc::vec![0; 1 << precision] }
    }

    pub fn add(&mut self, hash: u64) {
        let register = (hash >> (64 - self.precision)) as usize;
        // A sentinel bit bounds the run of zeros.
        let rank = ((hash << self.precision) | 1 << (self.precision - 1)).leading_zeros() + 1;
        self.registers[register] = self.registers[register].max(rank as u8);
    }

    /// Unions `other` into this sketch; returns false if the precisions differ.
    pub fn merge(&mut self, other: &Self) -> bool {
        if self.precision != other.precision {
            return false;
        }
        for (own_rank, other_rank) in self.registers.iter_mut().zip(&other.registers) {
            *own_rank = (*own_rank).max(*other_rank);
        }
        true
    }

    /// The rank in each register, for sending the sketch to another node.
    #[must_use]
    pub fn registers(&self) -> &[u8] {
        &self.registers
    }

    /// Merges one register of another sketch of the same precision.
    pub fn merge_register(&mut self, register: usize, rank: u8) {
        if let Some(own_rank) = self.registers.get_mut(register) {
            *own_rank = rank.min(64).max(*own_rank);
        }
    }

    /// Estimated number of distinct keys.
    ///
    /// A register of rank r suggests about 2^r keys. The harmonic mean of these guesses, which one
    /// lucky hash cannot distort, is m / Σ 2^-rank. Multiplying by the m registers and by `ALPHA`
    /// gives the estimate. Empty registers would bias the sum, so `sigma` supplies their share.
    #[must_use]
    pub fn count(&self) -> u64 {
        let mut registers_per_rank = [0_u32; 65];
        for register in &self.registers {
            registers_per_rank[usize::from(*register)] += 1;
        }
        let register_count = self.registers.len() as f64;
        if registers_per_rank[0] as usize == self.registers.len() {
            return 0;
        }
        // The sum of 2^-rank over the non-empty registers, by Horner's rule. It omits the
        // correction for saturated registers, which matters only near 2^60 keys.
        let nonempty_register_sum = registers_per_rank[1..]
            .iter()
            .rev()
            .fold(0.0, |sum, count| (sum + f64::from(*count)) * 0.5);
        let sum = register_count * sigma(f64::from(registers_per_rank[0]) / register_count)
            + nonempty_register_sum;
        // Adding a half rounds to the nearest integer.
        (ALPHA * register_count * register_count / sum + 0.5) as u64
    }
}

/// Correction for empty registers: x + Σ 2^(k-1) x^(2^k), for 0 ≤ x < 1.
fn sigma(mut x: f64) -> f64 {
    let (mut sum, mut factor) = (x, 1.0);
    // Any double below 1 underflows to 0 within 64 squarings.
    for _ in 0..64 {
        x *= x;
        sum += x * factor;
        factor += factor;
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hash::mix;

    #[test]
    fn estimate_is_within_three_standard_errors() {
        let mut sketch = HyperLogLog::new(12);
        assert_eq!(sketch.count(), 0);
        let mut inserted = 0;
        for count in [1_u64, 10, 100, 1_000, 10_000, 100_000, 1_000_000] {
            while inserted < count {
                sketch.add(mix(inserted));
                sketch.add(mix(inserted));
                inserted += 1;
            }
            let error = sketch.count().abs_diff(count);
            // Three times 1.04/√4096.
            assert!(error * 1_000 <= count * 49, "{} for {count}", sketch.count());
        }
    }

    #[test]
    fn merge_equals_sketch_of_union() {
        let (mut all, mut odd, mut even) =
            (HyperLogLog::new(10), HyperLogLog::new(10), HyperLogLog::new(10));
        for key in 0..5_000 {
            all.add(mix(key));
            if key % 2 == 0 { even.add(mix(key)) } else { odd.add(mix(key)) }
        }
        assert!(odd.merge(&even));
        assert_eq!(odd.registers, all.registers);
        assert!(!odd.merge(&HyperLogLog::new(11)));
    }

    #[test]
    fn extreme_hashes_and_precisions_stay_in_bounds() {
        for precision in [0, 4, 16, 99] {
            let mut sketch = HyperLogLog::new(precision);
            sketch.add(0);
            sketch.add(u64::MAX);
            assert_eq!(sketch.count(), 2);
        }
    }
}
