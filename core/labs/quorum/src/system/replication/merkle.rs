//! Merkle trees, with which two replicas find the keys on which they differ without exchanging all
//! of them.
//!
//! The 64-bit ring is divided into 2^depth equal ranges, one per leaf. A leaf is the sum of the
//! hashes of the entries in its range, so it can be updated incrementally and in any order. An
//! inner node hashes its two children. A comparison starts at the roots and skips every subtree
//! whose hashes are equal, so d differing leaves cost at most 2·d·depth + 1 comparisons.
//!
//! For example, two trees of depth 6 that differ in one key are compared in 13 steps: the root, and
//! two children on each level. The replicas then exchange only the keys of one leaf in 64.

use alloc::vec::Vec;
use shardlab_base::hash::mix;

/// Bounds a tree to 65,536 leaves, which is 1 MiB of hashes.
pub const MAX_DEPTH: u32 = 16;

/// A tree of hashes. The root is at 1, the children of `i` at `2i` and `2i + 1`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MerkleTree {
    depth: u32,
    nodes: Vec<u64>,
}

/// The result of comparing two trees.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MerkleDiff {
    /// Indexes of the differing leaves, in increasing order.
    pub differing_leaves: Vec<u32>,
    /// Number of hashes compared.
    pub hashes_compared: u32,
}

impl MerkleTree {
    /// An empty tree with 2^`depth` leaves; `depth` is capped at `MAX_DEPTH`.
    #[must_use]
    pub fn new(depth: u32) -> Self {
        let depth = depth.min(MAX_DEPTH);
        let leaves = 1 << depth;
        let mut tree = Self { depth, nodes: alloc::vec![0; 2 * leaves] };
        for index in (1..leaves).rev() {
            tree.rehash(index);
        }
        tree
    }

    /// Index of the leaf that covers `position`, a key's token on the hash ring.
    #[must_use]
    pub fn leaf(&self, position: u64) -> u32 {
        // At depth 0 the shift would overflow.
        position.checked_shr(64 - self.depth).unwrap_or(0) as u32
    }

    /// Adds an entry; `digest` is the hash of its contents.
    pub fn add(&mut self, position: u64, digest: u64) {
        self.update(position, |leaf| leaf.wrapping_add(entry_hash(position, digest)));
    }

    /// The entry must have been added with the same digest.
    pub fn remove(&mut self, position: u64, digest: u64) {
        self.update(position, |leaf| leaf.wrapping_sub(entry_hash(position, digest)));
    }

    #[must_use]
    pub fn root(&self) -> u64 {
        self.nodes[1]
    }

    /// All hashes, level by level from the root.
    #[must_use]
    pub fn hashes(&self) -> &[u64] {
        &self.nodes[1..]
    }

    /// Size on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        (size_of::<u64>() * self.nodes.len()) as u64
    }

    /// Returns `None` if the depths differ.
    #[must_use]
    pub fn difference(&self, other: &Self) -> Option<MerkleDiff> {
        if self.depth != other.depth {
            return None;
        }
        let first_leaf = 1 << self.depth;
        let mut differing_leaves = Vec::new();
        let mut hashes_compared = 0;
        let mut stack = alloc::vec![1_usize];
        while let Some(index) = stack.pop() {
            hashes_compared += 1;
            if self.nodes[index] == other.nodes[index] {
                continue;
            }
            if index >= first_leaf {
                differing_leaves.push((index - first_leaf) as u32);
            } else {
                // The left child is pushed last, so that the leaves are found in order.
                stack.extend([2 * index + 1, 2 * index]);
            }
        }
        Some(MerkleDiff { differing_leaves, hashes_compared })
    }

    /// Changes the leaf that covers `position`, and rehashes the path from there to the root.
    fn update(&mut self, position: u64, update: impl FnOnce(u64) -> u64) {
        let mut index = (1 << self.depth) + self.leaf(position) as usize;
        self.nodes[index] = update(self.nodes[index]);
        while index > 1 {
            index /= 2;
            self.rehash(index);
        }
    }

    fn rehash(&mut self, index: usize) {
        let (left, right) = (self.nodes[2 * index], self.nodes[2 * index + 1]);
        // The children are treated differently, so that swapping them changes the hash.
        self.nodes[index] = mix(mix(left).wrapping_add(right.rotate_left(32)));
    }
}

fn entry_hash(position: u64, digest: u64) -> u64 {
    mix(mix(position) ^ digest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::{BTreeMap, BTreeSet};
    use shardlab_base::Rng;

    #[test]
    fn diff_is_exact_and_within_cost_bound() {
        let mut differing_leaves = 0;
        for seed in 0..400 {
            let mut rng = Rng::derive(seed, 5);
            let depth = rng.below(11) as u32;
            let (mut left, mut right) = (MerkleTree::new(depth), MerkleTree::new(depth));
            let mut entries_by_tree: [BTreeMap<u64, u64>; 2] = Default::default();
            // `entries_by_tree` mirrors each tree's entries, as digests by position. Each tree gets
            // 99 % of the entries, and then 1 % of those change (`bernoulli` takes millionths).
            for _ in 0..rng.below(300) {
                let (position, digest) = (rng.next_u64(), rng.next_u64());
                for (set, tree) in entries_by_tree.iter_mut().zip([&mut left, &mut right]) {
                    if rng.bernoulli(990_000) {
                        set.insert(position, digest);
                        tree.add(position, digest);
                    }
                }
            }
            for (set, tree) in entries_by_tree.iter_mut().zip([&mut left, &mut right]) {
                let changed: Vec<u64> =
                    set.keys().copied().filter(|_| rng.bernoulli(10_000)).collect();
                for position in changed {
                    let digest = rng.next_u64();
                    let old = set.insert(position, digest).expect("the entry should exist");
                    tree.remove(position, old);
                    tree.add(position, digest);
                }
            }
            let differs = |position: &u64| {
                entries_by_tree[0].get(position) != entries_by_tree[1].get(position)
            };
            let differing_positions = entries_by_tree
                .iter()
                .flat_map(BTreeMap::keys)
                .filter(|position| differs(position));
            let expected: BTreeSet<u32> =
                differing_positions.map(|position| left.leaf(*position)).collect();
            let difference = left.difference(&right).expect("the trees should have equal depths");
            assert!(expected.iter().eq(&difference.differing_leaves), "seed {seed}");
            let bound = 2 * expected.len() as u32 * depth + 1;
            assert!(
                difference.hashes_compared <= bound,
                "seed {seed}: {difference:?} above {bound}"
            );
            assert_eq!(left.root() == right.root(), expected.is_empty(), "seed {seed}");
            differing_leaves += expected.len();
        }
        // Guard against a vacuous test in which the trees hardly ever differ.
        assert!(differing_leaves > 500, "{differing_leaves}");
    }

    #[test]
    fn update_order_is_irrelevant_and_depth_is_checked() {
        let (mut forward, mut backward) = (MerkleTree::new(6), MerkleTree::new(6));
        for entry in 0..50 {
            forward.add(mix(entry), entry);
            backward.add(mix(49 - entry), 49 - entry);
        }
        backward.add(7, 7);
        assert_ne!(forward, backward);
        backward.remove(7, 7);
        assert_eq!(forward, backward);
        assert_eq!(forward.difference(&MerkleTree::new(5)), None);
        assert_eq!(MerkleTree::new(99).leaf(u64::MAX), (1 << MAX_DEPTH) - 1);
    }
}
