//! Load-based split key selection, after CockroachDB.
//!
//! A reservoir sample of request keys supplies the candidates. Each counts later requests on either
//! side of it, and the most balanced one wins. If none qualifies, the finder reports whether a hot
//! key or sequential access is the cause.

use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::Rng;

const KEYS: usize = 20;
const SEEN: u64 = 100;
const UNEVEN: u64 = 25;
const POPULAR: u64 = 25;
const ONE_WAY: u64 = 80;

#[derive(Clone, Debug, PartialEq, Eq)]
struct Seen<K> {
    key: K,
    left: u64,
    on: u64,
    right: u64,
}

impl<K> Seen<K> {
    /// Difference between the two sides in percent. The key itself counts as right.
    fn uneven(&self) -> u64 {
        let right = self.on + self.right;
        self.left.abs_diff(right) * 100 / (self.left + right).max(1)
    }

    fn count(&self) -> u64 {
        self.left + self.on + self.right
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Nowhere {
    pub popular: bool,
    pub one_way: bool,
}

impl Nowhere {
    #[must_use]
    pub fn words(self) -> &'static str {
        match (self.popular, self.one_way) {
            (true, false) => "one key is popular, and no cut divides it",
            (false, true) => {
                "the operations move in one direction, and a cut would lie behind them"
            }
            (true, true) => "one key is popular, and the popular key moves in one direction",
            (false, false) => "no key of the sample has half of the load on either side",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict<K> {
    Early,
    /// The first key of the right half.
    Cut(K),
    Nowhere(Nowhere),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sample<K> {
    keys: Vec<Seen<K>>,
    count: u64,
}

impl<K> Default for Sample<K> {
    fn default() -> Self {
        Self { keys: Vec::new(), count: 0 }
    }
}

impl<K: Ord + Clone> Sample<K> {
    /// Reservoir sampling: every request is equally likely to be a candidate.
    pub fn record(&mut self, key: &K, rng: &mut Rng) {
        self.count += 1;
        let new = || Seen { key: key.clone(), left: 0, on: 0, right: 0 };
        if self.keys.len() < KEYS {
            return self.keys.push(new());
        }
        if let Some(old) = self.keys.get_mut(rng.below(self.count) as usize) {
            *old = new();
            return;
        }
        for seen in &mut self.keys {
            match key.cmp(&seen.key) {
                core::cmp::Ordering::Less => seen.left += 1,
                core::cmp::Ordering::Equal => seen.on += 1,
                core::cmp::Ordering::Greater => seen.right += 1,
            }
        }
    }

    #[must_use]
    pub fn verdict(&self) -> Verdict<K> {
        let ready = || self.keys.iter().filter(|it| it.count() >= SEEN);
        if ready().next().is_none() {
            return Verdict::Early;
        }
        let even = ready().filter(|it| it.uneven() < UNEVEN);
        match even.min_by_key(|it| it.uneven()) {
            Some(best) => Verdict::Cut(best.key.clone()),
            None => Verdict::Nowhere(Nowhere { popular: self.popular(), one_way: self.one_way() }),
        }
    }

    fn popular(&self) -> bool {
        let same = |it: &Seen<K>| self.keys.iter().filter(|other| other.key == it.key).count();
        let most = self.keys.iter().map(same).max().unwrap_or(0) as u64;
        most * 100 >= POPULAR * self.keys.len() as u64
    }

    fn one_way(&self) -> bool {
        let left: u64 = self.keys.iter().map(|it| it.left).sum();
        let right: u64 = self.keys.iter().map(|it| it.right).sum();
        left.max(right) * 100 > ONE_WAY * (left + right)
    }
}

/// The first key past half of the bytes; `sizes` is in key order. `None` if within `limit` or there
/// is only one key.
pub fn by_size<K: Clone>(sizes: &[(K, u64)], limit: u64) -> Option<K> {
    let all: u64 = sizes.iter().map(|(_, bytes)| bytes).sum();
    if all <= limit {
        return None;
    }
    let mut before = 0;
    let mut behind_half = sizes.iter().skip(1).zip(sizes).filter(|(_, (_, bytes))| {
        before += bytes;
        before * 2 >= all
    });
    behind_half.next().map(|((key, _), _)| key.clone()).or_else(|| {
        let last = sizes.get(1..)?.last()?;
        Some(last.0.clone())
    })
}
