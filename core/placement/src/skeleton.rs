//! Skeleton-based (hierarchical) rendezvous hashing, with O(log N) lookups.
//!
//! Plain [rendezvous hashing](super::rendezvous) scores every node for every key. Here the nodes
//! are the leaves of a tree, which is implied by their indexes and never stored. A lookup descends
//! from the root, and at each level holds a rendezvous contest among the children, weighted by the
//! total weight of their leaves. For example, 27 nodes with a fanout of 3 need three contests of
//! three scores each, rather than 27 scores.
//!
//! The price is extra movement. A joining node becomes the last leaf. That makes the branches above
//! it heavier, so they win more keys, some of which land on their other leaves. When a node leaves,
//! the last leaf takes its place.

use super::rendezvous::score;
use super::{HashedKey, NodeSpec, Owners, Placement};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::{HashFunction, mix};

const MIN_FANOUT: u32 = 2;
const MAX_FANOUT: u32 = 64;
/// Derives the hash for a key's next replica. The value is arbitrary ("skel" in ASCII).
const REPLICA_SALT: u64 = 0x736b_656c;

#[derive(Clone, Debug, PartialEq, Eq)]
struct Leaf {
    node: NodeId,
    /// The hash of the node's name.
    seed: u64,
    weight: u32,
}

/// A subtree that competes with its siblings for a key.
#[derive(Clone, Copy)]
struct Contender {
    first_leaf: usize,
    /// The hash of the key combined with the subtree's seed.
    hash: u64,
    /// The total weight of the subtree's leaves.
    weight: u32,
}

impl Contender {
    /// `score` grows with both hash and weight, so its costly logarithm is needed only if each
    /// contender leads in one of them.
    fn beats(self, other: Self) -> bool {
        if self.hash > other.hash && self.weight >= other.weight {
            true
        } else if self.hash <= other.hash && self.weight <= other.weight {
            false
        } else {
            score(self.hash, self.weight) > score(other.hash, other.weight)
        }
    }
}

/// The nodes of a tree for hierarchical rendezvous hashing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skeleton {
    /// The number of children of a branch.
    fanout: usize,
    nodes: Vec<Leaf>,
    /// Entry `i` is the total weight of the first `i` leaves, so that one subtraction gives the
    /// weight of any subtree.
    prefix_weights: Vec<u64>,
}

impl Skeleton {
    #[must_use]
    pub fn new(fanout: u32) -> Self {
        Self {
            fanout: fanout.clamp(MIN_FANOUT, MAX_FANOUT) as usize,
            nodes: Vec::new(),
            prefix_weights: alloc::vec![0],
        }
    }

    fn rebuild_prefix_weights(&mut self) {
        self.prefix_weights = alloc::vec![0];
        let mut sum = 0;
        for leaf in &self.nodes {
            sum += u64::from(leaf.weight);
            self.prefix_weights.push(sum);
        }
    }

    /// The node at which a key's descent from the root ends; `None` without nodes.
    fn descend(&self, key_hash: u64) -> Option<NodeId> {
        // The current subtree has room for `span` leaves, beginning with `first_leaf`.
        let (mut first_leaf, mut span) = (0, 1);
        while span < self.nodes.len() {
            span *= self.fanout;
        }
        while span > 1 {
            span /= self.fanout;
            let mut best = self.contender(key_hash, first_leaf, span);
            for child in 1..self.fanout {
                let child_first_leaf = first_leaf + child * span;
                if child_first_leaf >= self.nodes.len() {
                    break;
                }
                let challenger = self.contender(key_hash, child_first_leaf, span);
                if challenger.beats(best) {
                    best = challenger;
                }
            }
            first_leaf = best.first_leaf;
        }
        let leaf: &Leaf = self.nodes.get(first_leaf)?;
        Some(leaf.node)
    }

    /// The subtree with room for `span` leaves that begins with `first_leaf`, which must exist.
    #[inline]
    fn contender(&self, key_hash: u64, first_leaf: usize, span: usize) -> Contender {
        let end = (first_leaf + span).min(self.nodes.len());
        let weight = self.prefix_weights[end] - self.prefix_weights[first_leaf];
        // A leaf is seeded by its node's name, and a branch by its place in the tree.
        let seed = match span {
            1 => self.nodes[first_leaf].seed,
            _ => mix(((first_leaf as u64) << 32) | span as u64),
        };
        let weight = u32::try_from(weight).unwrap_or(u32::MAX);
        Contender { first_leaf, hash: mix(key_hash ^ seed), weight }
    }
}

impl Placement for Skeleton {
    fn owners(&self, hashed: HashedKey<'_>, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        let wanted = count.min(self.nodes.len());
        let mut key_hash = hashed.position;
        for _ in 0..crate::REHASH_ATTEMPTS_PER_REPLICA * count {
            if owners.len() >= wanted {
                return owners;
            }
            if let Some(node) = self.descend(key_hash) {
                owners.add(node);
            }
            key_hash = mix(key_hash ^ REPLICA_SALT);
        }
        // Rehashing kept hitting the same nodes, so take any missing owners in leaf order.
        let nodes: Vec<NodeId> = self.nodes.iter().map(|leaf| leaf.node).collect();
        let first_leaf = 0;
        owners.fill(&nodes, first_leaf, wanted);
        owners
    }

    fn owner(&self, hashed: HashedKey<'_>) -> Option<NodeId> {
        self.descend(hashed.position)
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        let total = self.prefix_weights.last().copied().unwrap_or(0).max(1);
        let own = self.nodes.iter().find(|leaf| leaf.node == node);
        own.map_or(0, |leaf| (u64::from(leaf.weight) * 1_000_000 / total) as u32)
    }

    fn memory_bytes(&self) -> u64 {
        // Per node: ID, seed, weight and prefix sum.
        24 * self.nodes.len() as u64
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        let seed = HashFunction::Xxh3.hash_bytes(spec.name.as_bytes());
        match self.nodes.iter_mut().find(|leaf| leaf.node == spec.node) {
            Some(leaf) => leaf.weight = spec.weight.max(1),
            None => self.nodes.push(Leaf { node: spec.node, seed, weight: spec.weight.max(1) }),
        }
        self.rebuild_prefix_weights();
    }

    fn leave(&mut self, node: NodeId) {
        if let Some(index) = self.nodes.iter().position(|leaf| leaf.node == node) {
            self.nodes.swap_remove(index);
        }
        self.rebuild_prefix_weights();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    #[test]
    fn shares_follow_weights() {
        for weights in [[100; 7], [100, 200, 300, 100, 50, 250, 100]] {
            let mut tree = Skeleton::new(3);
            for (number, weight) in (0..).zip(weights) {
                let name = format!("n{number}");
                tree.join(&NodeSpec { node: NodeId(number), name: &name, weight });
            }
            let mut counts = [0_u32; 7];
            for key in 0..140_000 {
                let node = tree.owner(HashedKey { position: mix(key), key: &[] });
                counts[node.map_or(0, NodeId::index)] += 1;
            }
            let total: u32 = weights.iter().sum();
            for (count, weight) in counts.into_iter().zip(weights) {
                let expected = 140_000 / total * weight;
                assert!(count.abs_diff(expected) < 900, "{counts:?} for {weights:?}");
            }
        }
    }
}
