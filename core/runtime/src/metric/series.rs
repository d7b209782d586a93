//! Divides a cluster's measurements into equal time buckets, for the page's charts and timeline.
//!
//! A *counter*, such as the number of failed operations, starts at zero in each bucket. A *gauge*,
//! such as the length of the log, carries its value over from the previous bucket.

use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

/// The number of buckets per run. Events at or after the end of the run share one extra bucket.
pub const SERIES_BUCKETS: u64 = 240;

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
    /// Total number of log entries known to be committed so far, including earlier buckets.
    pub committed_entries: u64,
    /// Length of the longest Raft log.
    pub max_log_len: u64,
}

/// Buckets from time zero up to the latest recorded event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Series {
    bucket_micros: u64,
    buckets: Vec<SeriesBucket>,
}

impl Series {
    /// An empty series for a run that lasts until `end`.
    #[must_use]
    pub fn new(end: Time) -> Self {
        Self { bucket_micros: end.0.div_ceil(SERIES_BUCKETS).max(1), buckets: Vec::new() }
    }

    #[must_use]
    pub fn bucket_width(&self) -> Duration {
        Duration(self.bucket_micros)
    }

    #[must_use]
    pub fn buckets(&self) -> &[SeriesBucket] {
        &self.buckets
    }

    /// The bucket containing `time`, created along with any earlier ones if needed.
    pub fn bucket_mut(&mut self, time: Time) -> &mut SeriesBucket {
        let index = (time.0 / self.bucket_micros.max(1)).min(SERIES_BUCKETS) as usize;
        while self.buckets.len() <= index {
            // Gauges carry over; counters start at zero.
            let last = self.buckets.last().copied().unwrap_or_default();
            let SeriesBucket { unavailable_keys, committed_entries, max_log_len, .. } = last;
            self.buckets.push(SeriesBucket {
                unavailable_keys,
                committed_entries,
                max_log_len,
                ..SeriesBucket::default()
            });
        }
        &mut self.buckets[index]
    }
}
