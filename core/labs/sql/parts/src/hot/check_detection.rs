//! Checks the hot keys that the detector reports for each window against exact request counts.
//!
//! A key is *hot* if it has at least `MIN_REQUESTS` requests in a time window, and at least
//! `threshold` times the mean of the other keys. To save memory, the detector counts with a
//! Space-Saving sketch of 16 counters per shard, and may undercount a key by a sixteenth of its
//! shard's requests. It also only estimates the number of keys. The checker keeps exact counts. A
//! report is wrong if it names a key that is not hot, or omits one that would be hot even with
//! those errors.
//!
//! For example, on a shard with 320 requests, a key with 50 is guaranteed a count of only 30. The
//! detector must report it if 30 requests are hot, and must not report it if 50 are not.
//!
//! A window can also differ from the exact counts without being wrong: the error may hide a hot
//! key, the estimated number of keys may tip the balance, or resharding may divide a key's requests
//! between two sketches. Such a window is no violation, but it has not matched either.
//!
//! The module `detector` explains the sketch.

use super::detector::{COUNTERS_PER_SHARD, HotKey, MIN_REQUESTS, key_text};
use crate::Verdict;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use shardlab_base::number::pluralize;
use shardlab_sql::Value;

/// The detector's estimate of the number of distinct keys may be off by one in this many.
const KEY_COUNT_TOLERANCE: u64 = 10;

/// Whether a key with `count` of a window's `total` requests is hot, if the window has `keys`
/// distinct keys. The rule is `count >= threshold * other_requests / other_keys`.
fn is_hot_among(count: u64, total: u64, keys: u64, threshold: u64) -> bool {
    // Both terms count as at least 1, so that the mean exists even in a window with a single key.
    let other_keys = keys.max(2) - 1;
    let other_requests = (total - count).max(1);
    count >= MIN_REQUESTS && count * other_keys >= threshold * other_requests
}

/// Checks `accurate-detection`, by keeping the exact counts that the detector only approximates.
#[derive(Clone, Debug, Default)]
pub(super) struct DetectionChecker {
    /// The requests of the current window, by shard and key.
    counts: BTreeMap<(usize, Value), u64>,
    /// The key behind each text that a report may use. `1 day` and `24 hours` are the same key.
    spellings: BTreeMap<String, Value>,
    /// The windows that matched, and had enough requests for a key to be hot.
    windows: u64,
    /// The windows that differed from the exact counts within the error bound.
    inexact_windows: u64,
    /// The statements on the table that name no single key, that its sharding hid from the
    /// detector, or that workers sent.
    uncounted: u64,
    violation: Option<Verdict>,
}

impl DetectionChecker {
    pub(super) fn count(&mut self, shard: usize, key: &Value) {
        self.spellings.insert(key_text(key), key.clone());
        *self.counts.entry((shard, key.clone())).or_default() += 1;
    }

    /// Counts a statement that the detector could not attribute to one key.
    pub(super) fn on_uncounted_statement(&mut self) {
        self.uncounted += 1;
    }

    /// Forgets the current window, as the detector does when its node crashes.
    pub(super) fn discard_window(&mut self) {
        self.counts.clear();
        self.spellings.clear();
    }

    /// Compares the `reported` keys with the exact counts, and begins a new window. The comparison
    /// allows for the error bound of Space-Saving, and for an error of 10 % in the number of
    /// distinct keys.
    pub(super) fn close_window(&mut self, reported: &[HotKey], threshold: u64, seq: u32) {
        let counts = core::mem::take(&mut self.counts);
        let spellings = core::mem::take(&mut self.spellings);
        let is_about = |hot: &HotKey, key: &Value| spellings.get(&hot.key) == Some(key);
        let mut shard_totals = BTreeMap::<usize, u64>::new();
        let mut key_totals = BTreeMap::<&Value, u64>::new();
        for ((shard, key), count) in &counts {
            *shard_totals.entry(*shard).or_default() += count;
            *key_totals.entry(key).or_default() += count;
        }
        let total: u64 = shard_totals.values().sum();
        let keys = key_totals.len() as u64;

        let has_requests = |hot: &HotKey| {
            counts.keys().any(|(shard, key)| hot.shard == *shard && is_about(hot, key))
        };
        if let Some(hot) = reported.iter().find(|hot| !has_requests(hot)) {
            let text = format!("key {} was reported without any request", hot.key);
            self.violation.get_or_insert(Verdict::Violated(text, seq));
        }

        let is_hot = |count: u64, keys: u64| is_hot_among(count, total, keys, threshold);
        let is_exact = key_totals.iter().all(|(key, count)| {
            is_hot(*count, keys) == reported.iter().any(|hot| is_about(hot, key))
        });
        for ((shard, key), &count) in &counts {
            // Each error is taken in the detector's favour: more keys lower the mean and so justify
            // a report, while fewer keys and the lowest guaranteed count justify an omission.
            let lower_bound = count.saturating_sub(shard_totals[shard] / COUNTERS_PER_SHARD as u64);
            let key_error = keys.div_ceil(KEY_COUNT_TOLERANCE);
            let is_reported = reported.iter().any(|hot| hot.shard == *shard && is_about(hot, key));
            let finding = if is_reported && !is_hot(count, keys + key_error) {
                "was reported"
            } else if !is_reported && is_hot(lower_bound, keys - key_error) {
                "was missed"
            } else {
                continue;
            };
            let key = key_text(key);
            let text = format!("key {key} {finding} with {count} of {total} requests");
            self.violation.get_or_insert(Verdict::Violated(text, seq));
        }
        self.windows += u64::from(is_exact && total >= MIN_REQUESTS);
        self.inexact_windows += u64::from(!is_exact);
    }

    pub(super) fn verdict(&self) -> Verdict {
        self.violation.clone().unwrap_or_else(|| match self.windows {
            0 if self.inexact_windows > 0 => Verdict::Untested(
                "every window differed from the exact counts within the error bound",
            ),
            0 => Verdict::Untested("no window had enough single-key requests for a key to be hot"),
            count => {
                let mut checked =
                    format!("{} matched the exact counts", pluralize(count, "window"));
                if self.inexact_windows > 0 {
                    let windows = pluralize(self.inexact_windows, "window");
                    checked += &format!("; {windows} differed within the error bound");
                }
                Verdict::holds_except(checked, self.uncounted, "statement")
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_spellings_count_as_one_key() {
        let mut checker = DetectionChecker::default();
        for _ in 0..50 {
            checker.count(0, &Value::Real(0.0));
            checker.count(0, &Value::Real(-0.0));
        }
        checker.close_window(&[HotKey { key: "0".into(), shard: 0, times_mean: 100 }], 5, 0);
        assert!(checker.violation.is_none());
    }
}
