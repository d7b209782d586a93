//! Skeleton-based (hierarchical) rendezvous hashing, with O(log N) lookups.
//!
//! Nodes are the leaves of a virtual tree. A lookup descends from the root, choosing a child by
//! rendezvous hashing, weighted by the total weight of its subtree.
//!
//! A joining node becomes the last leaf. That makes the branches above it heavier, so they win more
//! keys, some of which land on their other leaves. When a node leaves, the last leaf takes its
//! place.

use super::rendezvous::score;
use super::{HashedKey, NodeSpec, Owners, Placement};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::{HashFunction, mix};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skeleton {
    fanout: usize,
    /// The leaves, as (ID, hash seed, weight).
    nodes: Vec<(NodeId, u64, u32)>,
    /// Prefix sums of node weights, ending with the total.
    prefix_weights: Vec<u64>,
}

impl Skeleton {
    #[must_use]
    pub fn new(fanout: u32) -> Self {
        Self {
            fanout: fanout.clamp(2, 64) as usize,
            nodes: Vec::new(),
            prefix_weights: alloc::vec![0],
        }
    }

    fn rebuild_prefix_weights(&mut self) {
        self.prefix_weights = alloc::vec![0];
        let mut sum = 0;
        for (.., weight) in &self.nodes {
            sum += u64::from(*weight);
            self.prefix_weights.push(sum);
        }
    }

    fn descend(&self, key_hash: u64) -> Option<NodeId> {
        let (nodes, prefix_weights) = (self.nodes.as_slice(), self.prefix_weights.as_slice());
        let len = nodes.len();
        if len == 0 {
            return None;
        }
        let mut subtree_leaves = 1;
        while subtree_leaves < len {
            subtree_leaves *= self.fanout;
        }
        let mut first_leaf = 0;
        while subtree_leaves > 1 {
            subtree_leaves /= self.fanout;
            // Hash, weight and first leaf of the best child so far.
            let mut best: Option<(u64, u32, usize)> = None;
            for child in 0..self.fanout {
                let from = first_leaf + child * subtree_leaves;
                if from >= len {
                    break;
                }
                let to = (from + subtree_leaves).min(len);
                let weight =
                    (prefix_weights[to] - prefix_weights[from]).min(u64::from(u32::MAX)) as u32;
                // Branches are seeded by position, leaves by node name.
                let seed = match subtree_leaves {
                    1 => nodes[from].1,
                    _ => mix((from as u64) << 32 | subtree_leaves as u64),
                };
                let hash = mix(key_hash ^ seed);
                // `score` grows with both hash and weight, so its costly logarithm is needed only
                // if each child leads in one of them.
                let wins = best.is_none_or(|(best_hash, best_weight, _)| {
                    if hash > best_hash && weight >= best_weight {
                        true
                    } else if hash <= best_hash && weight <= best_weight {
                        false
                    } else {
                        score(hash, weight) > score(best_hash, best_weight)
                    }
                });
                if wins {
                    best = Some((hash, weight, from));
                }
            }
            first_leaf = best.map_or(first_leaf, |(.., from)| from);
        }
        self.nodes.get(first_leaf).map(|(node, ..)| *node)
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
            // Rehash for the next replica. The salt is arbitrary ("skel" in ASCII).
            key_hash = mix(key_hash ^ 0x736b_656c);
        }
        // Rehashing kept hitting the same nodes, so take any missing owners in leaf order.
        let nodes: Vec<NodeId> = self.nodes.iter().map(|(node, ..)| *node).collect();
        let first_leaf = 0;
        owners.fill(&nodes, first_leaf, wanted);
        owners
    }

    fn owner(&self, hashed: HashedKey<'_>) -> Option<NodeId> {
        self.descend(hashed.position)
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        let total = self.prefix_weights.last().copied().unwrap_or(0).max(1);
        let own = self.nodes.iter().find(|(other, ..)| *other == node);
        own.map_or(0, |(.., weight)| (u64::from(*weight) * 1_000_000 / total) as u32)
    }

    fn memory_bytes(&self) -> u64 {
        // Per node: ID, seed, weight and prefix sum.
        24 * self.nodes.len() as u64
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        let seed = HashFunction::Xxh3.hash_bytes(spec.name.as_bytes());
        match self.nodes.iter_mut().find(|(node, ..)| *node == spec.node) {
            Some((.., weight)) => *weight = spec.weight.max(1),
            None => self.nodes.push((spec.node, seed, spec.weight.max(1))),
        }
        self.rebuild_prefix_weights();
    }

    fn leave(&mut self, node: NodeId) {
        if let Some(at) = self.nodes.iter().position(|(other, ..)| *other == node) {
            self.nodes.swap_remove(at);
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
