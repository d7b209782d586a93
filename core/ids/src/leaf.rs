//! Models the leaf level of a B+-tree to measure insert locality.
//!
//! Ascending keys go to the rightmost leaf and leave full pages. Random keys touch pages throughout
//! the tree and leave them about 69% full (Yao, 1978).

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Insert {
    Fits,
    /// Inserted after a page split.
    Split,
    Known,
}

/// Leaf pages, keyed by lower bound.
#[derive(Clone, Debug)]
pub struct Leaves {
    page: usize,
    leaves: BTreeMap<u128, Leaf>,
    inserts: u64,
    len: u64,
    splits: u64,
    in_last: u64,
    touches: u64,
    /// `touches` at the end of the last complete window.
    whole: u64,
}

/// Keys are copy-on-write, so clones are cheap.
#[derive(Clone, Debug, Default)]
struct Leaf {
    keys: Rc<Vec<u128>>,
    /// The last window in which an insert touched this leaf.
    touched: u64,
}

/// Window size for counting distinct touched leaves.
pub const STRETCH: u64 = 1_000;

const PAGE_MAX: usize = 10_000;

impl Leaves {
    /// `page_capacity` is in entries, clamped to `2..=MAX_PAGE_CAPACITY`.
    #[must_use]
    pub fn new(page: usize) -> Self {
        let page = page.clamp(2, PAGE_MAX);
        let leaves = BTreeMap::from_iter([(0, Leaf::default())]);
        Self { page, leaves, inserts: 0, len: 0, splits: 0, in_last: 0, touches: 0, whole: 0 }
    }

    pub fn insert(&mut self, key: u128) -> Insert {
        let last = self.leaves.last_key_value().map_or(0, |(low, _)| *low);
        // The first leaf begins at zero, so there is always one.
        let Some((&low, leaf)) = self.leaves.range_mut(..=key).next_back() else {
            return Insert::Known;
        };
        if self.inserts.is_multiple_of(STRETCH) {
            self.whole = self.touches;
        }
        self.inserts += 1;
        let stretch = self.inserts.div_ceil(STRETCH);
        if leaf.touched != stretch {
            leaf.touched = stretch;
            self.touches += 1;
        }
        let Err(place) = leaf.keys.binary_search(&key) else { return Insert::Known };
        self.len += 1;
        self.in_last += u64::from(low == last);
        let keys = Rc::make_mut(&mut leaf.keys);
        if keys.len() < self.page {
            keys.insert(place, key);
            return Insert::Fits;
        }
        // Rightmost split: a new maximum starts a new leaf, leaving the old one full.
        let at = if low == last && place == keys.len() { place } else { keys.len() / 2 };
        let mut upper = keys.split_off(at);
        if place < at || at < self.page && place == at {
            keys.insert(place, key);
        } else {
            upper.insert(place - at, key);
        }
        let first = upper[0];
        self.splits += 1;
        self.touches += 1;
        self.leaves.insert(first, Leaf { keys: Rc::new(upper), touched: stretch });
        Insert::Split
    }

    /// Number of distinct keys.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.len
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    #[must_use]
    pub fn leaves(&self) -> u64 {
        self.leaves.len() as u64
    }

    #[must_use]
    pub fn splits(&self) -> u64 {
        self.splits
    }

    /// Fill factor, in parts per million.
    #[must_use]
    pub fn fill(&self) -> u64 {
        self.len * 1_000_000 / (self.leaves() * self.page as u64)
    }

    /// Share of inserts into the rightmost leaf, in parts per million.
    #[must_use]
    pub fn in_last(&self) -> u64 {
        self.in_last * 1_000_000 / self.len.max(1)
    }

    /// Mean distinct leaves touched per window, in millionths. Uses the partial window until one is
    /// complete.
    #[must_use]
    pub fn touched(&self) -> u64 {
        let stretches = self.inserts / STRETCH;
        let whole = if self.inserts.is_multiple_of(STRETCH) { self.touches } else { self.whole };
        let touches = if stretches == 0 { self.touches } else { whole };
        (u128::from(touches) * 1_000_000 / u128::from(stretches.max(1))) as u64
    }

    /// Keys per leaf, in key order.
    pub fn fills(&self) -> impl Iterator<Item = usize> {
        self.leaves.values().map(|leaf| leaf.keys.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;

    #[test]
    fn rising_keys_fill_every_leaf_and_split_only_at_the_end() {
        let mut leaves = Leaves::new(100);
        for key in 0..10_000 {
            leaves.insert(key);
        }
        assert_eq!((leaves.leaves(), leaves.splits()), (100, 99));
        assert_eq!((leaves.fill(), leaves.in_last()), (1_000_000, 1_000_000));
        assert!(leaves.touched() <= 11_000_000, "{}", leaves.touched());
    }

    #[test]
    fn keys_of_chance_leave_leaves_seven_tenths_full() {
        let mut leaves = Leaves::new(100);
        let mut rng = Rng::derive(2, 2);
        for _ in 0..100_000 {
            leaves.insert(u128::from(rng.bits()));
        }
        // ln 2, as Yao found for B-trees.
        assert!((670_000..720_000).contains(&leaves.fill()), "{}", leaves.fill());
        assert!(leaves.in_last() < 20_000, "{}", leaves.in_last());
        assert!(leaves.touched() > 300_000_000, "{}", leaves.touched());
        assert_eq!(leaves.fills().sum::<usize>() as u64, leaves.len());
    }

    #[test]
    fn every_key_is_found_again_and_leaves_stay_sorted() {
        for page in [0, 1, 2, 3, 5] {
            let mut leaves = Leaves::new(page);
            let mut rng = Rng::derive(page as u64, 9);
            let keys: Vec<u128> = (0..500).map(|_| u128::from(rng.below(300))).collect();
            let mut known = alloc::collections::BTreeSet::new();
            for key in &keys {
                assert_eq!(leaves.insert(*key) == Insert::Known, !known.insert(*key));
            }
            let all: Vec<u128> =
                leaves.leaves.values().flat_map(|leaf| leaf.keys.iter().copied()).collect();
            assert!(all.iter().eq(known.iter()), "page {page}");
            assert!(leaves.leaves.iter().all(|(low, leaf)| {
                leaf.keys.len() <= page.max(2) && leaf.keys.iter().all(|key| key >= low)
            }));
        }
        let mut leaves = Leaves::new(2);
        assert!(leaves.is_empty() && leaves.fill() == 0 && leaves.touched() == 0);
        leaves.insert(u128::MAX);
        assert_eq!(leaves.insert(u128::MAX), Insert::Known);
    }
}
