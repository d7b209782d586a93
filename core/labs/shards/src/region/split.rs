//! Load-based split key selection, after CockroachDB.
//!
//! A reservoir sample of request keys supplies the candidates. Each counts later requests on either
//! side of it, and the most balanced one wins. If none qualifies, the finder reports whether a hot
//! key or sequential access is the cause.

use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::Rng;

const SAMPLE_SIZE: usize = 20;
/// Requests that a candidate must have counted before it can be chosen.
const MIN_OBSERVATIONS: u64 = 100;
const MAX_IMBALANCE_PERCENT: u64 = 25;
/// A key is hot if it makes up at least this share of the sample.
const HOT_KEY_PERCENT: u64 = 25;
/// Access is sequential if more than this share of requests falls on one side of the candidates.
const SEQUENTIAL_PERCENT: u64 = 80;

#[derive(Clone, Debug, PartialEq, Eq)]
struct Candidate<K> {
    key: K,
    /// Later requests for smaller keys; `equal` and `right` count the same key and greater ones.
    left: u64,
    equal: u64,
    right: u64,
}

impl<K> Candidate<K> {
    /// Difference between the two sides in percent. The key itself counts as right.
    fn imbalance(&self) -> u64 {
        let right = self.equal + self.right;
        self.left.abs_diff(right) * 100 / (self.left + right).max(1)
    }

    fn count(&self) -> u64 {
        self.left + self.equal + self.right
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NoSplitReason {
    pub hot_key: bool,
    pub sequential: bool,
}

impl NoSplitReason {
    #[must_use]
    pub fn message(self) -> &'static str {
        match (self.hot_key, self.sequential) {
            (true, false) => "a single hot key dominates the load",
            (false, true) => {
                "access is sequential, so the load would stay on one side of any split"
            }
            (true, true) => "a single hot key dominates the load and advances sequentially",
            (false, false) => "no sampled key divides the load evenly",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SplitDecision<K> {
    InsufficientData,
    /// The first key of the right half.
    SplitAt(K),
    NoSplit(NoSplitReason),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SplitFinder<K> {
    candidates: Vec<Candidate<K>>,
    request_count: u64,
}

impl<K> Default for SplitFinder<K> {
    fn default() -> Self {
        Self { candidates: Vec::new(), request_count: 0 }
    }
}

impl<K: Ord + Clone> SplitFinder<K> {
    /// Reservoir sampling: every request is equally likely to be a candidate.
    pub fn record(&mut self, key: &K, rng: &mut Rng) {
        self.request_count += 1;
        let new = || Candidate { key: key.clone(), left: 0, equal: 0, right: 0 };
        if self.candidates.len() < SAMPLE_SIZE {
            return self.candidates.push(new());
        }
        if let Some(old) = self.candidates.get_mut(rng.below(self.request_count) as usize) {
            *old = new();
            return;
        }
        for candidate in &mut self.candidates {
            match key.cmp(&candidate.key) {
                core::cmp::Ordering::Less => candidate.left += 1,
                core::cmp::Ordering::Equal => candidate.equal += 1,
                core::cmp::Ordering::Greater => candidate.right += 1,
            }
        }
    }

    #[must_use]
    pub fn decision(&self) -> SplitDecision<K> {
        let eligible = || self.candidates.iter().filter(|it| it.count() >= MIN_OBSERVATIONS);
        if eligible().next().is_none() {
            return SplitDecision::InsufficientData;
        }
        let balanced = eligible().filter(|it| it.imbalance() < MAX_IMBALANCE_PERCENT);
        match balanced.min_by_key(|it| it.imbalance()) {
            Some(best) => SplitDecision::SplitAt(best.key.clone()),
            None => SplitDecision::NoSplit(NoSplitReason {
                hot_key: self.has_hot_key(),
                sequential: self.is_sequential(),
            }),
        }
    }

    fn has_hot_key(&self) -> bool {
        let occurrences =
            |it: &Candidate<K>| self.candidates.iter().filter(|other| other.key == it.key).count();
        let max_count = self.candidates.iter().map(occurrences).max().unwrap_or(0) as u64;
        max_count * 100 >= HOT_KEY_PERCENT * self.candidates.len() as u64
    }

    fn is_sequential(&self) -> bool {
        let left: u64 = self.candidates.iter().map(|it| it.left).sum();
        let right: u64 = self.candidates.iter().map(|it| it.right).sum();
        left.max(right) * 100 > SEQUENTIAL_PERCENT * (left + right)
    }
}

/// The first key with at least half of the bytes before it, or else the last key. `sizes` is in key
/// order. `None` if the total is within `limit` or there is only one key.
pub fn split_key_by_size<K: Clone>(sizes: &[(K, u64)], limit: u64) -> Option<K> {
    let total_bytes: u64 = sizes.iter().map(|(_, bytes)| bytes).sum();
    if total_bytes <= limit {
        return None;
    }
    let mut prefix_bytes = 0;
    let mut past_half = sizes.iter().skip(1).zip(sizes).filter(|(_, (_, previous_key_bytes))| {
        prefix_bytes += previous_key_bytes;
        prefix_bytes * 2 >= total_bytes
    });
    past_half.next().map(|((key, _), _)| key.clone()).or_else(|| {
        // The last key alone holds more than half of the bytes.
        let (last_key, _) = sizes.get(1..)?.last()?;
        Some(last_key.clone())
    })
}
