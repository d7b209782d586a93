//! Chooses the key at which to split a region by load, as CockroachDB does.
//!
//! A hot region should be split so that each half gets about half of the requests, but counting
//! requests for every key would cost too much. A reservoir sample of the requested keys therefore
//! supplies a few candidates. Each counts the later requests on either side of it, and the most
//! balanced one wins.
//!
//! For example, if `a`, `b`, `c` and `d` are requested equally often, the candidate `c` sees half
//! of the requests on its left, and is chosen. If nearly all requests are for `c`, no candidate
//! divides them, and the finder reports a hot key instead.

use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::Rng;

const SAMPLE_SIZE: usize = 20;
/// Requests that a candidate must have counted before it can be chosen.
const MIN_OBSERVATIONS: u64 = 100;
/// A candidate qualifies if its two sides differ by less than this share of its requests.
const MAX_IMBALANCE_PERCENT: u64 = 25;
/// A key is hot if it makes up at least this share of the sample.
const HOT_KEY_PERCENT: u64 = 25;
/// Access is sequential if more than this share of requests falls on one side of the candidates.
const SEQUENTIAL_PERCENT: u64 = 80;
/// That share ignores the requests for the candidates themselves. Above this share of those, a hot
/// key is staying in place, and the rest are on one side only because it is near the region's edge.
const STATIONARY_PERCENT: u64 = 75;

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

/// The patterns of access that explain why no key divides a region's load. Both, or neither, may
/// apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NoSplitReason {
    pub hot_key: bool,
    pub sequential: bool,
}

impl NoSplitReason {
    #[must_use]
    pub fn message(self) -> &'static str {
        if self.hot_key && self.sequential {
            "a single hot key dominates the load and advances sequentially"
        } else if self.hot_key {
            "a single hot key dominates the load"
        } else if self.sequential {
            "access is sequential, so the load would stay on one side of any split"
        } else {
            "no sampled key divides the load evenly"
        }
    }
}

/// The result of looking for a key that divides a region's load.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SplitDecision<K> {
    InsufficientData,
    /// The first key of the right half.
    SplitAt(K),
    NoSplit(NoSplitReason),
}

/// A sample of the keys requested from one region.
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
        // The n-th request replaces a random candidate with probability `SAMPLE_SIZE / n`.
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
        let eligible =
            || self.candidates.iter().filter(|candidate| candidate.count() >= MIN_OBSERVATIONS);
        if eligible().next().is_none() {
            return SplitDecision::InsufficientData;
        }
        let balanced = eligible().filter(|candidate| candidate.imbalance() < MAX_IMBALANCE_PERCENT);
        match balanced.min_by_key(|candidate| candidate.imbalance()) {
            Some(best) => SplitDecision::SplitAt(best.key.clone()),
            None => SplitDecision::NoSplit(NoSplitReason {
                hot_key: self.has_hot_key(),
                sequential: self.is_sequential(),
            }),
        }
    }

    fn has_hot_key(&self) -> bool {
        let occurrences = |candidate: &Candidate<K>| {
            self.candidates.iter().filter(|other| other.key == candidate.key).count()
        };
        let max_count = self.candidates.iter().map(occurrences).max().unwrap_or(0) as u64;
        max_count * 100 >= HOT_KEY_PERCENT * self.candidates.len() as u64
    }

    fn is_sequential(&self) -> bool {
        let left: u64 = self.candidates.iter().map(|candidate| candidate.left).sum();
        let right: u64 = self.candidates.iter().map(|candidate| candidate.right).sum();
        let equal: u64 = self.candidates.iter().map(|candidate| candidate.equal).sum();
        let is_stationary = equal * 100 > STATIONARY_PERCENT * (left + equal + right);
        !is_stationary && left.max(right) * 100 > SEQUENTIAL_PERCENT * (left + right)
    }
}
