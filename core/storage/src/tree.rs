//! A persistent B+ tree (Bayer and McCreight, 1972) with path copying and O(1) clones.
//!
//! Nodes are reference-counted, so a clone shares the whole tree. A write copies the shared nodes
//! on the path from the root to its leaf, and leaves the rest shared. For example, after a tree of
//! 30,000 entries is cloned, an update copies about four nodes. A node that grows too large is
//! split, and one that becomes too small is merged with a sibling.
//!
//! Leaves have no sibling links, because copying one leaf would then force a copy of all. Scans use
//! *ranks* instead: an entry's rank is its index in key order. Inner nodes store the number of
//! entries in each subtree, so one descent finds the rank of a key or the leaf of a rank.
//!
//! **Invariant:** all leaves have equal depth; non-root nodes have `MIN_FANOUT..=MAX_FANOUT`
//! entries; each `Child` has its subtree's exact minimum key and count.

use super::engine::OrderedStore;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::{Bound, Range, RangeBounds};

/// The most entries in a leaf, or children in an inner node.
const MAX_FANOUT: usize = 32;
const MIN_FANOUT: usize = MAX_FANOUT / 2;
/// A full leaf grows by this many entries. Doubling would waste memory in every clone of the tree,
/// because most copies of a leaf receive only a few inserts before they are copied again.
const LEAF_GROWTH: usize = 8;

/// A search within a node advances by this many keys at a time (see `count_preceding`).
const SEARCH_STRIDE: usize = 4;

/// An inner node's reference to a subtree.
#[derive(Clone, Debug)]
struct Child<K, V> {
    min_key: K,
    count: u64,
    node: Rc<Node<K, V>>,
}

#[derive(Clone, Debug)]
enum Node<K, V> {
    Leaf(Vec<(K, V)>),
    Inner(Vec<Child<K, V>>),
}

/// The result of an insert into a subtree.
struct Insertion<K, V> {
    replaced: Option<(K, V)>,
    /// The upper half of the subtree's root, if that had to split.
    sibling: Option<Child<K, V>>,
}

/// An ordered map whose clones share their unmodified nodes. Most of its methods belong to
/// `OrderedStore`.
#[derive(Clone, Debug)]
pub struct CowTree<K, V> {
    root: Rc<Node<K, V>>,
    len: u64,
}

impl<K, V> Default for CowTree<K, V> {
    fn default() -> Self {
        Self { root: Rc::new(Node::Leaf(Vec::new())), len: 0 }
    }
}

/// The number of leading `items` that satisfy `precedes`, like `slice::partition_point`.
///
/// The nodes of a large tree are rarely in the CPU's cache. A binary search must wait for each load
/// before it knows the next address, whereas the loads of a linear search overlap. This search is
/// therefore linear, but saves comparisons by testing only every fourth item at first. If the
/// answer is 9, for example, it tests the items 3, 7 and 11, and then 8 and 9.
#[inline]
fn count_preceding<T>(items: &[T], precedes: impl Fn(&T) -> bool) -> usize {
    let (strides, _) = items.as_chunks::<SEARCH_STRIDE>();
    let stride_ends = strides.iter().map(|stride| &stride[SEARCH_STRIDE - 1]);
    let skipped = SEARCH_STRIDE * stride_ends.take_while(|item| precedes(item)).count();
    let candidates = items[skipped..].iter().take(SEARCH_STRIDE - 1);
    skipped + candidates.take_while(|item| precedes(item)).count()
}

/// Like `slice::binary_search`: `Ok` has the index of `key`, and `Err` the index to insert it at.
fn search_leaf<K: Ord, V>(entries: &[(K, V)], key: &K) -> Result<usize, usize> {
    let index = count_preceding(entries, |(existing, _)| existing.cmp(key).is_lt());
    let is_found = entries.get(index).is_some_and(|(existing, _)| existing.cmp(key).is_eq());
    if is_found { Ok(index) } else { Err(index) }
}

/// The child whose range contains `key`. A key below all others belongs to the first child.
fn child_index_for<K: Ord, V>(children: &[Child<K, V>], key: &K) -> usize {
    count_preceding(children, |child| child.min_key.cmp(key).is_le()).saturating_sub(1)
}

impl<K: Ord + Clone, V: Clone> Node<K, V> {
    fn count(&self) -> u64 {
        match self {
            Self::Leaf(entries) => entries.len() as u64,
            Self::Inner(children) => children.iter().map(|child| child.count).sum(),
        }
    }

    fn fanout(&self) -> usize {
        match self {
            Self::Leaf(entries) => entries.len(),
            Self::Inner(children) => children.len(),
        }
    }

    fn min_key(&self) -> Option<&K> {
        match self {
            Self::Leaf(entries) => entries.first().map(|(key, _)| key),
            Self::Inner(children) => children.first().map(|child| &child.min_key),
        }
    }

    /// `None` if the node is empty.
    fn into_child(self) -> Option<Child<K, V>> {
        let min_key = self.min_key()?.clone();
        Some(Child { min_key, count: self.count(), node: Rc::new(self) })
    }

    /// Splits off the upper half if the node is overfull.
    fn split_if_overfull(&mut self) -> Option<Self> {
        let half = self.fanout() / 2;
        if self.fanout() <= MAX_FANOUT {
            return None;
        }
        Some(match self {
            Self::Leaf(entries) => {
                let upper = entries.split_off(half);
                // With ascending keys, the lower half never grows again.
                entries.shrink_to_fit();
                Self::Leaf(upper)
            }
            Self::Inner(children) => {
                let upper = children.split_off(half);
                children.shrink_to_fit();
                Self::Inner(upper)
            }
        })
    }

    fn put(&mut self, key: K, value: V) -> Insertion<K, V> {
        let replaced = match self {
            Self::Leaf(entries) => match search_leaf(entries, &key) {
                Ok(index) => Some((key, core::mem::replace(&mut entries[index].1, value))),
                Err(index) => {
                    if entries.len() == entries.capacity() {
                        entries.reserve_exact(LEAF_GROWTH);
                    }
                    entries.insert(index, (key, value));
                    None
                }
            },
            Self::Inner(children) => {
                let index = child_index_for(children, &key);
                let child = &mut children[index];
                if index == 0 && key < child.min_key {
                    child.min_key = key.clone();
                }
                let Insertion { replaced, sibling } = Rc::make_mut(&mut child.node).put(key, value);
                child.count += u64::from(replaced.is_none());
                if let Some(sibling) = sibling {
                    child.count -= sibling.count;
                    children.reserve_exact(1);
                    children.insert(index + 1, sibling);
                }
                replaced
            }
        };
        Insertion { replaced, sibling: self.split_if_overfull().and_then(Self::into_child) }
    }

    fn delete(&mut self, key: &K) -> Option<V> {
        match self {
            Self::Leaf(entries) => {
                let index = search_leaf(entries, key).ok()?;
                Some(entries.remove(index).1)
            }
            Self::Inner(children) => {
                let index = child_index_for(children, key);
                let child = &mut children[index];
                let node = Rc::make_mut(&mut child.node);
                let old = node.delete(key)?;
                child.count -= 1;
                if let Some(min_key) = node.min_key() {
                    child.min_key = min_key.clone();
                }
                if node.fanout() < MIN_FANOUT {
                    // Merge with the left sibling, or with the right one for the first child.
                    Self::rebalance(children, index.saturating_sub(1));
                }
                Some(old)
            }
        }
    }

    /// Merges children `index` and `index + 1`, splitting again if overfull.
    fn rebalance(children: &mut Vec<Child<K, V>>, index: usize) {
        if index + 1 >= children.len() {
            return;
        }
        let right = Rc::unwrap_or_clone(children.remove(index + 1).node);
        let mut left = Rc::unwrap_or_clone(children.remove(index).node);
        match (&mut left, right) {
            (Self::Leaf(entries), Self::Leaf(sibling)) => entries.extend(sibling),
            (Self::Inner(grandchildren), Self::Inner(sibling)) => grandchildren.extend(sibling),
            // Unreachable: siblings have equal height.
            (Self::Leaf(_), Self::Inner(_)) | (Self::Inner(_), Self::Leaf(_)) => {}
        }
        let upper = left.split_if_overfull().and_then(Self::into_child);
        children.splice(index..index, left.into_child().into_iter().chain(upper));
    }

    /// The entries of the leaf whose range contains `key`.
    fn leaf_for(&self, key: &K) -> &[(K, V)] {
        let mut node = self;
        loop {
            match node {
                Self::Leaf(entries) => return entries,
                Self::Inner(children) => node = &children[child_index_for(children, key)].node,
            }
        }
    }

    /// The number of entries that are less than `key`.
    fn rank_before(&self, key: &K) -> u64 {
        self.rank(key, |other| other < key)
    }

    /// The number of entries that are less than or equal to `key`.
    fn rank_after(&self, key: &K) -> u64 {
        self.rank(key, |other| other <= key)
    }

    /// Counts the entries in the leaves before that of `key`, and those in its leaf that satisfy
    /// `precedes`.
    fn rank(&self, key: &K, precedes: impl Fn(&K) -> bool) -> u64 {
        let (mut node, mut rank) = (self, 0);
        loop {
            match node {
                Self::Leaf(entries) => {
                    return rank + count_preceding(entries, |(other, _)| precedes(other)) as u64;
                }
                Self::Inner(children) => {
                    let index = child_index_for(children, key);
                    rank += children[..index].iter().map(|child| child.count).sum::<u64>();
                    node = &children[index].node;
                }
            }
        }
    }
}

impl<K: Ord + Clone, V: Clone> CowTree<K, V> {
    /// Number of entries within `bounds`.
    #[must_use]
    pub fn count(&self, bounds: impl RangeBounds<K>) -> u64 {
        let ranks = self.ranks(bounds);
        ranks.end - ranks.start
    }

    /// The entry with this index in key order.
    #[must_use]
    pub fn nth(&self, rank: u64) -> Option<&(K, V)> {
        Scan::new(&self.root, rank..self.len()).next()
    }

    /// The value of `key`. Copies the shared nodes on its path, even if the key is absent.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let mut node = &mut self.root;
        loop {
            match Rc::make_mut(node) {
                Node::Leaf(entries) => {
                    let index = search_leaf(entries, key).ok()?;
                    return Some(&mut entries[index].1);
                }
                Node::Inner(children) => {
                    let index = child_index_for(children, key);
                    node = &mut children[index].node;
                }
            }
        }
    }

    /// The entries from `low` on. Unlike that of `scan`, the iterator does not borrow the bound.
    pub fn iter_from<'a>(
        &'a self,
        low: Bound<&K>,
    ) -> impl Iterator<Item = &'a (K, V)> + use<'a, K, V> {
        let (leaf, start) = match low {
            Bound::Included(key) | Bound::Excluded(key) => {
                let leaf = self.root.leaf_for(key);
                let start = match search_leaf(leaf, key) {
                    Ok(index) if matches!(low, Bound::Excluded(_)) => index + 1,
                    Ok(index) | Err(index) => index,
                };
                (leaf, start)
            }
            Bound::Unbounded => (leaf_at(&self.root, 0).leaf, 0),
        };
        // Finding the next leaf takes another descent, to compute a rank. Most lookups end within
        // their first leaf, so `flat_map` puts that off until the leaf is exhausted.
        let later_leaves = leaf.last().into_iter().flat_map(|(last_key, _)| {
            Scan::new(&self.root, self.root.rank_after(last_key)..self.len)
        });
        leaf[start..].iter().chain(later_leaves)
    }

    /// The ranks of the entries within the bounds.
    fn ranks(&self, bounds: impl RangeBounds<K>) -> Range<u64> {
        let from = match bounds.start_bound() {
            Bound::Included(key) => self.root.rank_before(key),
            Bound::Excluded(key) => self.root.rank_after(key),
            Bound::Unbounded => 0,
        };
        let to = match bounds.end_bound() {
            Bound::Included(key) => self.root.rank_after(key),
            Bound::Excluded(key) => self.root.rank_before(key),
            Bound::Unbounded => self.len(),
        };
        from..to.max(from)
    }
}

impl<K: Ord + Clone, V: Clone> OrderedStore for CowTree<K, V> {
    type Key = K;
    type Entry = (K, V);

    fn get(&self, key: &K) -> Option<&(K, V)> {
        let leaf = self.root.leaf_for(key);
        leaf.get(search_leaf(leaf, key).ok()?)
    }

    fn put(&mut self, (key, value): (K, V)) -> Option<(K, V)> {
        let Insertion { replaced, sibling } = Rc::make_mut(&mut self.root).put(key, value);
        self.len += u64::from(replaced.is_none());
        if let Some(sibling) = sibling {
            let min_key = self.root.min_key().unwrap_or(&sibling.min_key).clone();
            let old_root = Child { min_key, count: self.root.count(), node: self.root.clone() };
            self.root = Rc::new(Node::Inner(alloc::vec![old_root, sibling]));
        }
        replaced
    }

    fn delete(&mut self, key: &K) -> Option<(K, V)> {
        // Avoid path copying if the key is absent.
        let (key, _) = self.get(key)?;
        let key = key.clone();
        let old = Rc::make_mut(&mut self.root).delete(&key);
        self.len -= 1;
        // The tree shrinks at the top: a root with a single child is replaced by that child.
        while let Node::Inner(children) = &*self.root
            && let [only] = &children[..]
        {
            self.root = only.node.clone();
        }
        old.map(|value| (key, value))
    }

    fn scan(&self, bounds: impl RangeBounds<K>) -> impl DoubleEndedIterator<Item = &(K, V)> {
        Scan::new(&self.root, self.ranks(bounds))
    }

    fn len(&self) -> u64 {
        self.len
    }
}

/// A cached leaf and the rank of its first entry.
struct LeafCursor<'a, K, V> {
    leaf: &'a [(K, V)],
    first_rank: u64,
}

impl<K, V> Default for LeafCursor<'_, K, V> {
    fn default() -> Self {
        Self { leaf: &[], first_rank: 0 }
    }
}

impl<'a, K: Ord + Clone, V: Clone> LeafCursor<'a, K, V> {
    /// The entry with this rank. Descends from `root` only if the cached leaf lacks it.
    fn entry_at(&mut self, root: &'a Node<K, V>, rank: u64) -> Option<&'a (K, V)> {
        if rank < self.first_rank || rank >= self.first_rank + self.leaf.len() as u64 {
            *self = leaf_at(root, rank);
        }
        self.leaf.get(usize::try_from(rank.checked_sub(self.first_rank)?).ok()?)
    }
}

/// The leaf that contains the entry with this rank, or the last leaf if there is no such entry.
fn leaf_at<K, V>(root: &Node<K, V>, rank: u64) -> LeafCursor<'_, K, V> {
    let (mut node, mut first_rank) = (root, 0);
    loop {
        match node {
            Node::Leaf(entries) => return LeafCursor { leaf: entries, first_rank },
            Node::Inner(children) => {
                let mut index = 0;
                while index + 1 < children.len() && rank >= first_rank + children[index].count {
                    first_rank += children[index].count;
                    index += 1;
                }
                node = &children[index].node;
            }
        }
    }
}

/// A double-ended scan of the ranks `from..to`; descends from the root once per leaf.
struct Scan<'a, K, V> {
    root: &'a Node<K, V>,
    from: u64,
    to: u64,
    front: LeafCursor<'a, K, V>,
    back: LeafCursor<'a, K, V>,
}

impl<'a, K, V> Scan<'a, K, V> {
    fn new(root: &'a Node<K, V>, ranks: Range<u64>) -> Self {
        let (front, back) = (LeafCursor::default(), LeafCursor::default());
        Self { root, from: ranks.start, to: ranks.end, front, back }
    }
}

impl<'a, K: Ord + Clone, V: Clone> Iterator for Scan<'a, K, V> {
    type Item = &'a (K, V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.from >= self.to {
            return None;
        }
        let entry = self.front.entry_at(self.root, self.from);
        self.from += 1;
        entry
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let remaining = (self.to - self.from) as usize;
        (remaining, Some(remaining))
    }
}

impl<K: Ord + Clone, V: Clone> DoubleEndedIterator for Scan<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.from >= self.to {
            return None;
        }
        self.to -= 1;
        self.back.entry_at(self.root, self.to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;

    /// Asserts the tree invariants and returns the depth of the leaves.
    fn checked_leaf_depth(node: &Node<u64, u64>, is_root: bool) -> u32 {
        assert!(
            node.fanout() <= MAX_FANOUT && (is_root || node.fanout() >= MIN_FANOUT),
            "{}",
            node.fanout()
        );
        match node {
            Node::Leaf(entries) => {
                assert!(entries.is_sorted_by(|left, right| left.0 < right.0));
                0
            }
            Node::Inner(children) => {
                assert!(children.len() > 1);
                let depths = children.iter().map(|child| {
                    assert_eq!(child.node.min_key(), Some(&child.min_key));
                    assert_eq!(child.node.count(), child.count);
                    checked_leaf_depth(&child.node, false)
                });
                let depths: Vec<u32> = depths.collect();
                assert!(depths.iter().all(|depth| *depth == depths[0]));
                depths[0] + 1
            }
        }
    }

    #[test]
    fn invariants_hold_under_random_inserts_and_deletes() {
        let mut rng = Rng::derive(3, 1);
        let mut tree = CowTree::default();
        let mut max_depth = 0;
        for step in 0..20_000_u64 {
            let key = rng.below(4_000);
            // Grow the tree with 80 % inserts, then shrink it with 80 % deletes.
            if rng.below(10) < if step < 10_000 { 8 } else { 2 } {
                tree.put((key, step));
            } else {
                tree.delete(&key);
            }
            if step % 50 == 0 {
                assert_eq!(tree.len(), tree.root.count());
                max_depth = max_depth.max(checked_leaf_depth(&tree.root, true));
            }
        }
        assert!(max_depth >= 2, "expected a leaf depth of at least 2, found {max_depth}");
        for key in 0..4_000 {
            tree.delete(&key);
        }
        assert_eq!((checked_leaf_depth(&tree.root, true), tree.len()), (0, 0));
    }

    #[test]
    fn nth_selects_by_rank_and_count_respects_bounds() {
        let mut tree = CowTree::default();
        for key in 0..3_000_u64 {
            tree.put((key * 2, ()));
        }
        for rank in (0..3_000).step_by(7) {
            assert_eq!(tree.nth(rank), Some(&(rank * 2, ())));
        }
        assert_eq!(tree.nth(3_000), None);
        assert_eq!(tree.count((Bound::Included(&10), Bound::Excluded(&20))), 5);
        assert_eq!(tree.count((Bound::Excluded(&11), Bound::Included(&20))), 5);
        assert_eq!(tree.count((Bound::Included(&20), Bound::Included(&10))), 0);
    }

    #[test]
    fn iter_from_agrees_with_scan_at_every_position() {
        let mut tree = CowTree::default();
        assert_eq!(tree.iter_from(Bound::Unbounded).count(), 0);
        for key in 0..600_u64 {
            tree.put((2 * key + 1, ()));
        }
        assert!(tree.iter_from(Bound::Unbounded).eq(tree.scan(..)));
        for key in 0..=1_200 {
            for low in [Bound::Included(&key), Bound::Excluded(&key)] {
                assert!(tree.iter_from(low).eq(tree.scan((low, Bound::Unbounded))), "{low:?}");
            }
        }
    }

    #[test]
    fn update_copies_only_one_child_of_the_root() {
        let mut tree = CowTree::default();
        for key in 0..30_000_u64 {
            tree.put((key, 0));
        }
        let copy = tree.clone();
        tree.put((15_000, 1));
        let shared_child_count = |left: &Node<u64, u64>, right: &Node<u64, u64>| match (left, right)
        {
            (Node::Inner(left_children), Node::Inner(right_children)) => left_children
                .iter()
                .zip(right_children)
                .filter(|(left, right)| Rc::ptr_eq(&left.node, &right.node))
                .count(),
            _ => 0,
        };
        let Node::Inner(children) = &*tree.root else { panic!("expected an inner root node") };
        assert_eq!(shared_child_count(&tree.root, &copy.root), children.len() - 1);
        assert_eq!(copy.get(&15_000), Some(&(15_000, 0)));
    }
}
