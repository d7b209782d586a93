//! Jump consistent hash (Lamping and Veach, 2014), which needs no state but the bucket count.
//!
//! When the number of buckets grows to n, a key should move to the new bucket with probability 1/n
//! and otherwise stay. Rather than toss that coin for every n, the algorithm seeds a random number
//! generator with the key and draws the next bucket to which the key will *jump*. The last jump
//! below the bucket count is the answer, which takes O(log n) draws. For example, a key that jumps
//! to 1, 4 and 17 is in bucket 1 while there are 2 to 4 buckets, and in bucket 4 from 5 to 17.
//!
//! Only the last bucket can be removed. If another node leaves, the last node takes over its
//! number, which moves about twice as many keys.

use super::{HashedKey, NodeSpec, Owners, Placement};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::mix;

/// The multiplier of the paper's linear congruential generator.
const LCG_MULTIPLIER: u64 = 2_862_933_555_777_941_757;
/// Derives the hash for a key's next replica. The value is arbitrary ("jump" in ASCII).
const REPLICA_SALT: u64 = 0x6a75_6d70;

/// Maps a hash to `0..buckets`. The paper's floating-point division is deterministic across
/// platforms.
#[must_use]
pub fn jump(mut key: u64, buckets: u32) -> u32 {
    let (mut bucket, mut next) = (0_u32, 0_u64);
    while next < u64::from(buckets) {
        bucket = next as u32;
        key = key.wrapping_mul(LCG_MULTIPLIER).wrapping_add(1);
        // The top 31 bits give a uniform r in (0, 1], and the key next jumps to (bucket + 1) / r.
        let step = (1_u64 << 31) as f64 / ((key >> 33) + 1) as f64;
        next = ((f64::from(bucket) + 1.0) * step) as u64;
    }
    bucket
}

/// Jump hash over a list of nodes, in which a node's index is its bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Jump {
    nodes: Vec<NodeId>,
}

impl Jump {
    /// The only node that can leave without renumbering another.
    #[must_use]
    pub fn last_node(&self) -> Option<NodeId> {
        self.nodes.last().copied()
    }
}

impl Placement for Jump {
    fn owners(&self, hashed: HashedKey<'_>, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        let (len, mut key) = (self.nodes.len() as u32, hashed.position);
        // Rehash the key for each further replica.
        for _ in 0..crate::REHASH_ATTEMPTS_PER_REPLICA * count {
            if len == 0 || owners.len() >= count.min(len as usize) {
                return owners;
            }
            owners.add(self.nodes[jump(key, len) as usize]);
            key = mix(key ^ REPLICA_SALT);
        }
        // If rehashing found too few distinct nodes, take the rest in order from bucket 0.
        owners.fill(&self.nodes, /* first */ 0, count);
        owners
    }

    fn owner(&self, hashed: HashedKey<'_>) -> Option<NodeId> {
        self.nodes.get(jump(hashed.position, self.nodes.len() as u32) as usize).copied()
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        if self.nodes.contains(&node) { 1_000_000 / self.nodes.len() as u32 } else { 0 }
    }

    fn memory_bytes(&self) -> u64 {
        // Four bytes for the bucket count and for each node ID.
        4 + 4 * self.nodes.len() as u64
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        if !self.nodes.contains(&spec.node) {
            self.nodes.push(spec.node);
        }
    }

    fn leave(&mut self, node: NodeId) {
        if let Some(bucket) = self.nodes.iter().position(|other| *other == node) {
            self.nodes.swap_remove(bucket);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_reference_vectors() {
        let found: Vec<u32> = (1..=5).map(|key| jump(key, 100)).collect();
        assert_eq!(found, [55, 62, 8, 45, 59]);
        assert_eq!(jump(7, 0), 0);
        assert_eq!(jump(u64::MAX, 1), 0);
    }

    #[test]
    fn keys_move_only_to_new_bucket() {
        for buckets in 1..200 {
            for key in 0..200 {
                let (before, after) = (jump(mix(key), buckets), jump(mix(key), buckets + 1));
                assert!(before == after || after == buckets);
            }
        }
    }
}
