//! Models the leaf level of a B+-tree, to measure how well a scheme's IDs suit an index.
//!
//! An insert is cheap if its page is already in memory, so it matters how many different pages a
//! run of inserts touches. The model keeps real sorted leaves, and splits a full one in half,
//! except that a new maximum starts a new leaf and leaves the old one full. The distinct leaves
//! touched are counted for each *window* of 1,000 inserts.
//!
//! For example, with 100 keys per page, a window of ascending keys touches about 11 leaves and
//! fills them. Random keys touch hundreds, and leave them about 69 % full (Yao, 1978).

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// The outcome of inserting a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeafInsert {
    Inserted,
    /// Inserted after a page split.
    Split,
    /// The key was already present.
    Duplicate,
}

/// The leaf pages of an index, with statistics about the inserts so far.
#[derive(Clone, Debug)]
pub struct LeafPages {
    page_capacity: usize,
    /// Keyed by the least key that belongs in each leaf.
    leaves: BTreeMap<u128, Leaf>,
    /// The leaves of earlier partitions, which still count toward the fill factor.
    detached_leaves: u64,
    /// Includes duplicates, unlike `len`.
    inserts: u64,
    len: u64,
    splits: u64,
    rightmost_inserts: u64,
    /// Distinct leaves touched per window of `WINDOW_INSERTS` inserts, summed over all windows.
    leaf_touches: u64,
    /// `leaf_touches` just before the first insert of the latest window.
    touches_before_latest_window: u64,
}

/// One page of sorted keys. They are copy-on-write, so that checkpoints of a run are cheap.
#[derive(Clone, Debug, Default)]
struct Leaf {
    keys: Rc<Vec<u128>>,
    /// The last window in which an insert touched this leaf.
    last_window: u64,
    was_halved: bool,
}

/// Window size for counting distinct touched leaves.
pub const WINDOW_INSERTS: u64 = 1_000;

const MAX_PAGE_CAPACITY: usize = 10_000;

impl LeafPages {
    /// `page_capacity` is in entries, clamped to `2..=MAX_PAGE_CAPACITY`.
    #[must_use]
    pub fn new(page_capacity: usize) -> Self {
        let page_capacity = page_capacity.clamp(2, MAX_PAGE_CAPACITY);
        let leaves = BTreeMap::from_iter([(0, Leaf::default())]);
        Self {
            page_capacity,
            leaves,
            detached_leaves: 0,
            inserts: 0,
            len: 0,
            splits: 0,
            rightmost_inserts: 0,
            leaf_touches: 0,
            touches_before_latest_window: 0,
        }
    }

    /// Inserts a key, splitting its leaf if that is full.
    pub fn insert(&mut self, key: u128) -> LeafInsert {
        let rightmost_bound =
            self.leaves.last_key_value().map_or(0, |(lower_bound, _)| *lower_bound);
        // The `else` is unreachable: the first leaf's lower bound is zero.
        let Some((&lower_bound, leaf)) = self.leaves.range_mut(..=key).next_back() else {
            return LeafInsert::Duplicate;
        };

        // Count the leaf once per window. Even a duplicate has to read it.
        if self.inserts.is_multiple_of(WINDOW_INSERTS) {
            self.touches_before_latest_window = self.leaf_touches;
        }
        self.inserts += 1;
        let window = self.inserts.div_ceil(WINDOW_INSERTS);
        if leaf.last_window != window {
            leaf.last_window = window;
            self.leaf_touches += 1;
        }

        let Err(index) = leaf.keys.binary_search(&key) else { return LeafInsert::Duplicate };
        let is_rightmost = lower_bound == rightmost_bound;
        self.len += 1;
        self.rightmost_inserts += u64::from(is_rightmost);
        let keys = Rc::make_mut(&mut leaf.keys);
        if keys.len() < self.page_capacity {
            keys.insert(index, key);
            return LeafInsert::Inserted;
        }

        // The leaf is full. A new maximum goes to a leaf of its own, since more will probably
        // follow; any other key divides the leaf in half.
        let is_new_maximum = is_rightmost && index == keys.len();
        let split_index = if is_new_maximum { index } else { keys.len() / 2 };
        let mut upper = keys.split_off(split_index);
        if !is_new_maximum && index <= split_index {
            keys.insert(index, key);
        } else {
            upper.insert(index - split_index, key);
        }
        let separator = upper[0];
        self.splits += 1;
        self.leaf_touches += 1;
        let was_halved = !is_new_maximum;
        leaf.was_halved |= was_halved;
        self.leaves
            .insert(separator, Leaf { keys: Rc::new(upper), last_window: window, was_halved });
        LeafInsert::Split
    }

    /// Continues with an empty index, as a table does that is partitioned by time. Returns the keys
    /// of the old partition in ascending order. The statistics go on covering all partitions.
    pub fn start_partition(&mut self) -> Vec<u128> {
        self.detached_leaves += self.leaf_count();
        let keys = self.leaves.values().flat_map(|leaf| leaf.keys.iter().copied()).collect();
        self.leaves = BTreeMap::from_iter([(0, Leaf::default())]);
        keys
    }

    /// Number of distinct keys, summed over all partitions.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.len
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Counts the current partition only.
    #[must_use]
    pub fn leaf_count(&self) -> u64 {
        self.leaves.len() as u64
    }

    #[must_use]
    pub fn splits(&self) -> u64 {
        self.splits
    }

    /// Fill factor, in parts per million.
    #[must_use]
    pub fn fill_ppm(&self) -> u64 {
        let leaf_count = self.detached_leaves + self.leaf_count();
        self.len * 1_000_000 / (leaf_count * self.page_capacity as u64)
    }

    /// Share of inserts into the rightmost leaf, in parts per million.
    #[must_use]
    pub fn rightmost_insert_ppm(&self) -> u64 {
        self.rightmost_inserts * 1_000_000 / self.len.max(1)
    }

    /// Mean distinct leaves touched per window, in millionths. Uses the partial window until one is
    /// complete.
    #[must_use]
    pub fn leaves_per_window_millionths(&self) -> u64 {
        let windows = self.inserts / WINDOW_INSERTS;
        let is_window_complete = self.inserts.is_multiple_of(WINDOW_INSERTS);
        // A partial window has touched fewer leaves and would lower the mean, so it is left out.
        let touches = if is_window_complete || windows == 0 {
            self.leaf_touches
        } else {
            self.touches_before_latest_window
        };
        (u128::from(touches) * 1_000_000 / u128::from(windows.max(1))) as u64
    }

    /// For each leaf in key order, whether it is one half of a page that a key out of order split.
    pub fn halved_leaves(&self) -> impl Iterator<Item = bool> {
        self.leaves.values().map(|leaf| leaf.was_halved)
    }

    /// Keys per leaf, in key order.
    pub fn leaf_sizes(&self) -> impl Iterator<Item = usize> {
        self.leaves.values().map(|leaf| leaf.keys.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;

    #[test]
    fn ascending_keys_fill_leaves() {
        let mut leaves = LeafPages::new(100);
        for key in 0..10_000 {
            leaves.insert(key);
        }
        assert_eq!((leaves.leaf_count(), leaves.splits()), (100, 99));
        assert_eq!((leaves.fill_ppm(), leaves.rightmost_insert_ppm()), (1_000_000, 1_000_000));
        // A window fills 10 leaves and also touches the one that the previous window filled last.
        assert!(
            leaves.leaves_per_window_millionths() <= 11_000_000,
            "{}",
            leaves.leaves_per_window_millionths()
        );
    }

    #[test]
    fn random_keys_fill_leaves_to_70_percent() {
        let mut leaves = LeafPages::new(100);
        let mut rng = Rng::derive(/* seed */ 2, /* stream */ 2);
        for _ in 0..100_000 {
            leaves.insert(u128::from(rng.next_u64()));
        }
        // ln 2, as Yao found for B-trees.
        assert!((670_000..720_000).contains(&leaves.fill_ppm()), "{}", leaves.fill_ppm());
        assert!(leaves.rightmost_insert_ppm() < 20_000, "{}", leaves.rightmost_insert_ppm());
        assert!(
            leaves.leaves_per_window_millionths() > 300_000_000,
            "{}",
            leaves.leaves_per_window_millionths()
        );
        assert_eq!(leaves.leaf_sizes().sum::<usize>() as u64, leaves.len());
    }

    #[test]
    fn detects_duplicates_and_keeps_leaves_sorted() {
        for page_capacity in [0, 1, 2, 3, 5] {
            let mut leaves = LeafPages::new(page_capacity);
            let mut rng = Rng::derive(page_capacity as u64, /* stream */ 9);
            let keys: Vec<u128> = (0..500).map(|_| u128::from(rng.below(300))).collect();
            let mut expected = alloc::collections::BTreeSet::new();
            for key in &keys {
                assert_eq!(leaves.insert(*key) == LeafInsert::Duplicate, !expected.insert(*key));
            }
            let stored: Vec<u128> =
                leaves.leaves.values().flat_map(|leaf| leaf.keys.iter().copied()).collect();
            assert!(stored.iter().eq(expected.iter()), "page capacity {page_capacity}");
            assert!(leaves.leaves.iter().all(|(lower_bound, leaf)| {
                leaf.keys.len() <= page_capacity.max(2)
                    && leaf.keys.iter().all(|key| key >= lower_bound)
            }));
        }
        let mut leaves = LeafPages::new(2);
        assert!(
            leaves.is_empty()
                && leaves.fill_ppm() == 0
                && leaves.leaves_per_window_millionths() == 0
        );
        leaves.insert(u128::MAX);
        assert_eq!(leaves.insert(u128::MAX), LeafInsert::Duplicate);
    }
}
