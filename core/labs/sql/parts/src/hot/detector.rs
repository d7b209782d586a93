//! Finds the hot keys of one time window, in constant memory per shard.
//!
//! Exact counts would need a counter for every key. The detector instead keeps a Space-Saving
//! sketch of 16 counters per shard, which overestimates a key's count by at most a known error.
//! Subtracting that error gives a guaranteed count. A key is hot if this count is at least 10, and
//! at least `threshold` times the mean of the other keys, whose number HyperLogLog estimates.
//! A key with under 1/16 of its shard's requests can be missed, however far above the mean it is.
//!
//! For example, if one key is guaranteed 100 of 300 requests and 50 other keys share the rest,
//! their mean is 4, and the key is at 25 times the mean.

use super::statement::trim_scale;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_base::sketch::{HyperLogLog, SpaceSaving};
use shardlab_sql::{Dialect, Value};

/// The size of each sketch. Its error is at most the shard's requests divided by this number.
pub(super) const COUNTERS_PER_SHARD: usize = 16;
/// The fewest requests in a window that make a key hot. Fewer may be a coincidence, however low the
/// mean is.
pub(super) const MIN_REQUESTS: u64 = 10;
/// HyperLogLog uses 2^12 registers, which gives a standard error of 1.6 %.
const DISTINCT_PRECISION: u32 = 12;

/// The text by which a key is reported, which is the same for `1` and `1.00`.
pub(super) fn key_text(key: &Value) -> String {
    trim_scale(key).to_text(Dialect::Postgres)
}

/// A key that the detector has found to be hot in one window.
#[derive(Clone, Debug)]
pub(super) struct HotKey {
    pub key: String,
    pub shard: usize,
    /// The key's guaranteed request count, as a multiple of the other keys' mean.
    pub times_mean: u64,
}

impl HotKey {
    pub(super) fn describe(&self) -> String {
        format!("key {} on s{}, {}× the mean", self.key, self.shard, self.times_mean)
    }
}

/// The approximate request counts of the current window.
#[derive(Clone, Debug)]
pub(super) struct Detector {
    /// The most frequent keys of each shard.
    shards: BTreeMap<usize, SpaceSaving>,
    /// Estimates the number of distinct keys over all shards.
    distinct: HyperLogLog,
}

impl Default for Detector {
    fn default() -> Self {
        Self { shards: BTreeMap::new(), distinct: HyperLogLog::new(DISTINCT_PRECISION) }
    }
}

impl Detector {
    /// Counts one request for `key`, which is stored on `shard`.
    pub(super) fn add(&mut self, shard: usize, key: &Value) {
        let hash = StableHasher::of(key);
        let sketch =
            self.shards.entry(shard).or_insert_with(|| SpaceSaving::new(COUNTERS_PER_SHARD));
        sketch.add(hash, &key_text(key), 1);
        self.distinct.add(hash);
    }

    /// The keys that reach `threshold` times the mean, hottest first. The mean excludes the key
    /// itself, which could otherwise hide by raising it. `ignores_error` is a planted bug that
    /// trusts the sketch's overestimates.
    pub(super) fn hot_keys(&self, threshold: u64, ignores_error: bool) -> Vec<HotKey> {
        let total: u64 = self.shards.values().map(SpaceSaving::total).sum();
        let other_keys = self.distinct.count().max(2) - 1;
        let mut hot = Vec::new();
        for (&shard, sketch) in &self.shards {
            for hitter in sketch.top(COUNTERS_PER_SHARD) {
                let count = hitter.count - if ignores_error { 0 } else { hitter.max_error };
                // The mean of the other keys is `(total - count) / other_keys`.
                let times_mean = count * other_keys / (total - count).max(1);
                if count >= MIN_REQUESTS && times_mean >= threshold {
                    hot.push(HotKey { key: hitter.key.clone(), shard, times_mean });
                }
            }
        }
        hot.sort_by_key(|key| core::cmp::Reverse(key.times_mean));
        hot
    }
}
