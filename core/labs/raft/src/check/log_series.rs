//! The time series `committed` and `log`, which chart the commit index and the longest log.
//!
//! Both are gauges: a time bucket without events has the values of the one before. A snapshot
//! shortens the log, so `log` shows each bucket's peak. For example, a log that grows to 50 entries
//! and is compacted to 2 within one bucket is charted as 50 there, and as 2 in the next.

use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_runtime::metric::{Merge, SeriesBuckets};

/// The state of a cluster's logs at the end of one time bucket.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LogBucket {
    /// The highest commit index on any node.
    pub(crate) commit_index: u64,
    /// The length of the longest log.
    pub(crate) log_len: u64,
    /// The highest value that `log_len` had earlier in the bucket.
    earlier_log_len: u64,
}

impl LogBucket {
    fn peak_log_len(&self) -> u64 {
        self.log_len.max(self.earlier_log_len)
    }
}

impl Merge for LogBucket {
    fn merge(&mut self, other: &Self) {
        *self = Self { earlier_log_len: self.peak_log_len().max(other.earlier_log_len), ..*other };
    }

    fn successor(&self) -> Self {
        Self { earlier_log_len: 0, ..*self }
    }
}

/// The values of a series until `now`. Several clusters add up their commit indexes, whereas `log`
/// is the longest log in any of them.
pub(crate) fn values<'m>(
    metric: &str,
    clusters: impl Iterator<Item = &'m SeriesBuckets<LogBucket>>,
    now: Time,
) -> Option<Vec<f64>> {
    let combine: fn(f64, &LogBucket) -> f64 = match metric {
        "committed" => |total, bucket| total + bucket.commit_index as f64,
        "log" => |longest, bucket| f64::max(longest, bucket.peak_log_len() as f64),
        _ => return None,
    };
    let bucket_count = SeriesBuckets::<LogBucket>::default().until(now).len();
    let mut values = alloc::vec![0.0; bucket_count];
    for series in clusters {
        for (value, bucket) in values.iter_mut().zip(series.until(now)) {
            *value = combine(*value, &bucket);
        }
    }
    Some(values)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wide_buckets_keep_the_peak_and_idle_ones_the_last_value() {
        let mut series = SeriesBuckets::<LogBucket>::default();
        series.bucket_mut(Time(1_100_000)).log_len = 50;
        series.bucket_mut(Time(1_200_000)).log_len = 2;
        series.bucket_mut(Time(1_200_000)).commit_index = 48;
        // After 300 s, a bucket is one second wide.
        let of_two_clusters = |metric: &str| {
            values(metric, [&series; 2].into_iter(), Time(300_000_000)).unwrap_or_default()
        };
        assert_eq!(of_two_clusters("log")[..3], [0.0, 50.0, 2.0]);
        assert_eq!(of_two_clusters("committed")[..3], [0.0, 96.0, 96.0]);
    }
}
