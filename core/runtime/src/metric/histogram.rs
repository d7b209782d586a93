//! A log-linear latency histogram, in the style of `HdrHistogram`.
//!
//! Quantiles report their bucket's upper bound, so they never underestimate and overestimate by at
//! most 1/32 (3.1%). They are capped at the largest sample, which makes them exact if all samples
//! are equal. The mean is always exact.

use alloc::vec::Vec;
use shardlab_base::Duration;

/// Uses 32 buckets per power of two. Durations below 32 µs are exact.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Histogram {
    counts: Vec<u32>,
    total: u64,
    sum_micros: u64,
    max_micros: u64,
}

const SUB_BUCKET_BITS: u32 = 5;

fn bucket_index(micros: u64) -> usize {
    let highest_bit = 63 - (micros | 1).leading_zeros();
    if highest_bit < SUB_BUCKET_BITS {
        return micros as usize;
    }
    let shift = highest_bit - SUB_BUCKET_BITS;
    ((u64::from(shift + 1) << SUB_BUCKET_BITS) + ((micros >> shift) & ((1 << SUB_BUCKET_BITS) - 1)))
        as usize
}

fn bucket_upper_bound(index: usize) -> u64 {
    let index = index as u64;
    let shift = index >> SUB_BUCKET_BITS;
    if shift == 0 {
        return index;
    }
    let low = (1 << SUB_BUCKET_BITS | index & ((1 << SUB_BUCKET_BITS) - 1)) << (shift - 1);
    low + ((1 << (shift - 1)) - 1)
}

impl Histogram {
    pub fn add(&mut self, duration: Duration) {
        let index = bucket_index(duration.0);
        if index >= self.counts.len() {
            self.counts.resize(index + 1, 0);
        }
        self.counts[index] += 1;
        self.total += 1;
        self.sum_micros += duration.0;
        self.max_micros = self.max_micros.max(duration.0);
    }

    /// Adds all samples of `other`.
    pub fn merge(&mut self, other: &Self) {
        self.counts.resize(self.counts.len().max(other.counts.len()), 0);
        self.counts.iter_mut().zip(&other.counts).for_each(|(count, more)| *count += more);
        self.total += other.total;
        self.sum_micros += other.sum_micros;
        self.max_micros = self.max_micros.max(other.max_micros);
    }

    /// Number of samples.
    #[must_use]
    pub fn sample_count(&self) -> u64 {
        self.total
    }

    /// Zero if empty.
    #[must_use]
    pub fn mean(&self) -> Duration {
        Duration(self.sum_micros.checked_div(self.total).unwrap_or(0))
    }

    /// The upper bound and cumulative count of each non-empty bucket.
    pub fn cumulative_counts(&self) -> impl Iterator<Item = (Duration, u64)> {
        let mut cumulative = 0;
        let buckets = self.counts.iter().enumerate().filter(|(_, count)| **count > 0);
        buckets.map(move |(index, count)| {
            cumulative += u64::from(*count);
            (Duration(bucket_upper_bound(index).min(self.max_micros)), cumulative)
        })
    }

    /// The quantile `per_mille / 1000`; zero if empty.
    #[must_use]
    pub fn quantile(&self, per_mille: u64) -> Duration {
        let rank = (self.total * per_mille).div_ceil(1_000).max(1);
        let mut cumulative = 0;
        for (index, count) in self.counts.iter().enumerate() {
            cumulative += u64::from(*count);
            if cumulative >= rank {
                return Duration(bucket_upper_bound(index).min(self.max_micros));
            }
        }
        Duration::ZERO
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantile_error_is_bounded() {
        let mut histogram = Histogram::default();
        for micros in 1..=100_000 {
            histogram.add(Duration(micros));
        }
        for (per_mille, expected) in [(500, 50_000.0), (990, 99_000.0), (999, 99_900.0)] {
            let actual = histogram.quantile(per_mille).0 as f64;
            assert!((actual / expected - 1.0).abs() < 0.035, "{per_mille}: {actual}");
        }
        for micros in (0..2_000).chain([9_999, 123_456, 7_654_321]) {
            let mut sparse = Histogram::default();
            sparse.add(Duration(micros));
            let actual = sparse.quantile(500).0;
            assert_eq!(actual, micros, "the quantile of a single sample is exact");
            sparse.add(Duration(2 * micros));
            let actual = sparse.quantile(500).0;
            assert!((micros..=micros + micros / 32).contains(&actual), "{micros}: {actual}");
        }
        assert_eq!(histogram.mean(), Duration(50_000));
        assert_eq!(Histogram::default().quantile(990), Duration::ZERO);
        let mut extreme = Histogram::default();
        extreme.add(Duration(u64::MAX / 2));
        assert!(extreme.quantile(500).0 > u64::MAX / 4);
    }
}
