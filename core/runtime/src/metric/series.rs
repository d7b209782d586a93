//! Divides a cluster's measurements into equal time buckets, for the page's charts and timeline.
//!
//! A *counter*, such as the number of failed operations, starts at zero in each bucket. A *gauge*,
//! such as the number of unavailable keys, carries its value over from the previous bucket.
//! Charts show a gauge's peak in each bucket, so that a wide bucket does not hide a short outage.
//!
//! [`Series`] holds the measurements that several labs share. A lab keeps any others in
//! [`SeriesBuckets`] of its own, which line up with the shared ones.

use super::buckets::{MIN_BUCKET_WIDTH, Merge, TimeBuckets};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, Time};

/// The most buckets that a series shows.
pub const SERIES_BUCKETS: usize = 320;

/// Client operations completed in one time bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct OperationBar {
    pub succeeded: u32,
    /// Operations that failed or returned a wrong result.
    pub failed: u32,
}

impl Merge for OperationBar {
    fn merge(&mut self, other: &Self) {
        self.succeeded = self.succeeded.saturating_add(other.succeeded);
        self.failed = self.failed.saturating_add(other.failed);
    }
}

/// The measurements of one interval of simulated time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SeriesBucket {
    /// Operations that were answered correctly.
    pub succeeded: u32,
    /// Operations with no response or a wrong result.
    pub failed: u32,
    /// Operations with a wrong result. They are included in `failed` and in the latency totals.
    pub wrong_results: u32,
    /// The number of keys that were unavailable after the latest event, even one of an earlier
    /// bucket.
    pub unavailable_keys: u32,
    /// Bytes streamed between nodes.
    pub moved_bytes: u64,
    /// The total latency of the answered operations, in microseconds.
    pub latency_sum: u64,
    /// The highest latency of an answered operation, in microseconds.
    pub latency_max: u64,
    /// Elections won.
    pub elections: u32,
    /// The highest value that `unavailable_keys` had earlier in the bucket.
    earlier_unavailable_keys: u32,
}

impl SeriesBucket {
    #[must_use]
    pub fn operations(&self) -> OperationBar {
        OperationBar { succeeded: self.succeeded, failed: self.failed }
    }

    #[must_use]
    pub fn peak_unavailable_keys(&self) -> u32 {
        self.unavailable_keys.max(self.earlier_unavailable_keys)
    }
}

impl Merge for SeriesBucket {
    fn merge(&mut self, other: &Self) {
        *self = Self {
            succeeded: self.succeeded.saturating_add(other.succeeded),
            failed: self.failed.saturating_add(other.failed),
            wrong_results: self.wrong_results.saturating_add(other.wrong_results),
            moved_bytes: self.moved_bytes + other.moved_bytes,
            latency_sum: self.latency_sum + other.latency_sum,
            latency_max: self.latency_max.max(other.latency_max),
            elections: self.elections + other.elections,
            earlier_unavailable_keys: self
                .peak_unavailable_keys()
                .max(other.earlier_unavailable_keys),
            ..other.successor()
        };
    }

    fn successor(&self) -> Self {
        Self { unavailable_keys: self.unavailable_keys, ..Self::default() }
    }
}

/// Measurements of type `B` in the time buckets that all series of the timeline have.
#[derive(Clone, Debug, Default)]
pub struct SeriesBuckets<B> {
    /// Collects the measurements of one `MIN_BUCKET_WIDTH`, which then move to `closed` at once.
    open: B,
    open_from: Time,
    closed: TimeBuckets<B, SERIES_BUCKETS>,
}

impl<B: Merge> SeriesBuckets<B> {
    /// The bucket in which to record a measurement at `now`, the time of the latest event.
    #[inline]
    pub fn bucket_mut(&mut self, now: Time) -> &mut B {
        if self.needs_new_bucket(now) {
            self.closed.bucket_mut(self.open_from).merge(&self.open);
            self.open = self.open.successor();
            self.open_from = Time(now.0 - now.0 % MIN_BUCKET_WIDTH.0);
        }
        &mut self.open
    }

    /// The buckets from time zero to `now`. The last one may have elapsed only in part.
    #[must_use]
    pub fn until(&self, now: Time) -> Vec<B> {
        let mut buckets = self.closed.clone();
        buckets.bucket_mut(self.open_from).merge(&self.open);
        buckets.until(now)
    }

    fn needs_new_bucket(&self, now: Time) -> bool {
        now.since(self.open_from) >= MIN_BUCKET_WIDTH
    }
}

/// A cluster's measurements from time zero up to the latest recorded event.
#[derive(Clone, Debug, Default)]
pub struct Series {
    whole_run: SeriesBuckets<SeriesBucket>,
}

impl Series {
    /// The width of the buckets that `until(now)` returns.
    #[must_use]
    pub fn bucket_width_at(now: Time) -> Duration {
        Self::default().whole_run.closed.width_at(now)
    }

    /// The bucket in which to record a measurement at `now`, the time of the latest event.
    #[inline]
    pub fn bucket_mut(&mut self, now: Time) -> &mut SeriesBucket {
        self.whole_run.bucket_mut(now)
    }

    /// The buckets from time zero to `now`. The last one may have elapsed only in part.
    #[must_use]
    pub fn until(&self, now: Time) -> Vec<SeriesBucket> {
        self.whole_run.until(now)
    }

    /// Whether any operation has succeeded or failed.
    #[must_use]
    pub fn has_operations(&self) -> bool {
        let mut buckets = self.whole_run.closed.iter().chain([&self.whole_run.open]);
        buckets.any(|bucket| bucket.succeeded > 0 || bucket.failed > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_outage_is_visible_after_an_hour() {
        let (mut series, now) = (Series::default(), Time(3_600_000_000));
        for millis in (0..3_600_000).step_by(250) {
            let is_down = millis / 1_000 == 3_570;
            let bucket = series.bucket_mut(Time(millis * 1_000));
            bucket.succeeded += u32::from(!is_down);
            bucket.unavailable_keys = u32::from(is_down);
        }
        assert_eq!(Series::bucket_width_at(now), Duration::seconds(16));
        let buckets = series.until(now);
        assert_eq!(buckets.iter().map(|bucket| bucket.succeeded).sum::<u32>(), 3_599 * 4);
        assert_eq!(buckets.iter().map(SeriesBucket::peak_unavailable_keys).sum::<u32>(), 1);
    }
}
