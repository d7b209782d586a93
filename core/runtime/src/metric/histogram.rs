//! A log-linear latency histogram, in the style of `HdrHistogram`.
//!
//! Latencies range from microseconds to minutes, and a run has too many to keep them all. The
//! histogram therefore counts them in buckets whose width grows with the value: each power of two
//! is divided into 32 equal buckets. For example, the range from 512 to 1,023 µs has buckets of 16
//! µs, so a sample of 1,000 µs is counted in the bucket from 992 to 1,007 µs.
//!
//! Quantiles report their bucket's upper bound, so they never underestimate and overestimate by at
//! most 1/32 (3.1%). They are capped at the largest sample, which makes them exact if all samples
//! are equal. The mean is always exact.

use alloc::vec::Vec;
use serde::{Serialize, Serializer};
use shardlab_base::Duration;

/// A distribution of durations. Those below 64 µs have a bucket each, and so are exact.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Histogram {
    /// The number of samples in each bucket, from the first to the last bucket that has any.
    counts: Vec<u32>,
    /// The index of the bucket that `counts` starts with.
    first_index: usize,
    total: u64,
    sum_micros: u64,
    max_micros: u64,
}

/// One step of a cumulative distribution function: `count` samples are at most `latency`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CdfPoint {
    pub latency: Duration,
    pub count: u64,
}

/// JavaScript receives a point as the array `[latency, count]`.
impl Serialize for CdfPoint {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.latency, self.count).serialize(serializer)
    }
}

const SUB_BUCKET_BITS: u32 = 5;
/// The number of buckets into which each power of two is divided.
const SUB_BUCKETS: u64 = 1 << SUB_BUCKET_BITS;

/// An index is like a floating-point number: its high bits select a power of two, and its low
/// `SUB_BUCKET_BITS` are the bits that follow the leading one of `micros`.
fn bucket_index(micros: u64) -> usize {
    if micros < SUB_BUCKETS {
        return micros as usize;
    }
    let dropped_bits = micros.ilog2() - SUB_BUCKET_BITS;
    // Exponent 0 is taken by the values below `SUB_BUCKETS`.
    let exponent = u64::from(dropped_bits + 1);
    let sub_bucket = (micros >> dropped_bits) % SUB_BUCKETS;
    (exponent * SUB_BUCKETS + sub_bucket) as usize
}

/// The largest number of microseconds that `bucket_index` maps to `index`.
fn bucket_upper_bound(index: usize) -> u64 {
    let (exponent, sub_bucket) = (index as u64 / SUB_BUCKETS, index as u64 % SUB_BUCKETS);
    if exponent == 0 {
        return sub_bucket;
    }
    let width = 1_u64 << (exponent - 1);
    let lower_bound = (SUB_BUCKETS + sub_bucket) * width;
    lower_bound + (width - 1)
}

impl Histogram {
    pub fn add(&mut self, duration: Duration) {
        self.add_repeated(duration, /* count */ 1);
    }

    /// Adds `count` equal samples, which must be at least one.
    #[inline]
    pub fn add_repeated(&mut self, duration: Duration, count: u32) {
        let bucket = self.count_mut(bucket_index(duration.0));
        *bucket = bucket.saturating_add(count);
        self.total += u64::from(count);
        self.sum_micros = self.sum_micros.saturating_add(duration.0.saturating_mul(count.into()));
        self.max_micros = self.max_micros.max(duration.0);
    }

    /// Adds all samples of `other`.
    pub fn merge(&mut self, other: &Self) {
        for (index, count) in (other.first_index..).zip(&other.counts) {
            *self.count_mut(index) += count;
        }
        self.total += other.total;
        self.sum_micros += other.sum_micros;
        self.max_micros = self.max_micros.max(other.max_micros);
    }

    /// The count of bucket `index`, for which `counts` grows at either end if necessary.
    fn count_mut(&mut self, index: usize) -> &mut u32 {
        if self.counts.is_empty() {
            self.first_index = index;
        } else if index < self.first_index {
            let added = self.first_index - index;
            self.counts.resize(self.counts.len() + added, 0);
            self.counts.rotate_right(added);
            self.first_index = index;
        }
        let offset = index - self.first_index;
        if offset >= self.counts.len() {
            self.counts.resize(offset + 1, 0);
        }
        &mut self.counts[offset]
    }

    /// Number of samples.
    #[must_use]
    pub fn sample_count(&self) -> u64 {
        self.total
    }

    /// The largest sample; zero if empty.
    #[must_use]
    pub fn max(&self) -> Duration {
        Duration(self.max_micros)
    }

    /// The mean of the samples; zero if empty.
    #[must_use]
    pub fn mean(&self) -> Duration {
        Duration(self.sum_micros.checked_div(self.total).unwrap_or(0))
    }

    /// The cumulative distribution, with a point at the upper bound of each non-empty bucket.
    pub fn cumulative_counts(&self) -> impl Iterator<Item = CdfPoint> {
        let mut cumulative = 0;
        let buckets = (self.first_index..).zip(&self.counts).filter(|(_, count)| **count > 0);
        buckets.map(move |(index, count)| {
            cumulative += u64::from(*count);
            let latency = Duration(bucket_upper_bound(index).min(self.max_micros));
            CdfPoint { latency, count: cumulative }
        })
    }

    /// The quantile `per_mille / 1000`; zero if empty.
    #[must_use]
    pub fn quantile(&self, per_mille: u64) -> Duration {
        let rank = (self.total * per_mille).div_ceil(1_000).max(1);
        let point = self.cumulative_counts().find(|point| point.count >= rank);
        point.map_or(Duration::ZERO, |point| point.latency)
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
        assert_eq!(histogram.mean(), Duration::millis(50));
        assert_eq!(Histogram::default().quantile(990), Duration::ZERO);
        let mut extreme = Histogram::default();
        extreme.add(Duration(u64::MAX / 2));
        assert!(extreme.quantile(500).0 > u64::MAX / 4);
    }
}
