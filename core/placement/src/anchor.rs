//! AnchorHash (Mendelson et al., 2018).
//!
//! Keys hash into a fixed set of buckets. A key that hits a removed bucket is rehashed among the
//! buckets that were working at its removal. Any node can leave and only its keys move; re-adding
//! the last removed bucket restores its keys. Unlike in the paper, capacity doubles when exhausted.

use super::{HashedKey, NO_OWNER, NodeSpec, Owners, Placement};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::mix;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anchor {
    /// Working-set size just after each bucket's removal; 0 while it works (the paper's A).
    size_at_removal: Vec<u32>,
    /// Replacement of each removed bucket (K).
    successor: Vec<u32>,
    /// The working set (W); `location` is its inverse (L).
    working_set: Vec<u32>,
    location: Vec<u32>,
    /// Stack of removed buckets (R).
    removed: Vec<u32>,
    /// The node that owns each bucket; `NO_OWNER` for a removed bucket.
    nodes: Vec<NodeId>,
    /// Number of working buckets (N).
    working_count: u32,
}

impl Anchor {
    #[must_use]
    pub fn new(capacity: u32) -> Self {
        let buckets: Vec<u32> = (0..capacity.max(1)).collect();
        Self {
            // Start as if all buckets had been removed in descending order.
            size_at_removal: buckets.clone(),
            successor: buckets.clone(),
            working_set: buckets.clone(),
            location: buckets.clone(),
            removed: buckets.iter().rev().copied().collect(),
            nodes: alloc::vec![NO_OWNER; buckets.len()],
            working_count: 0,
        }
    }

    /// The working bucket of a key (the paper's GETBUCKET). `(hash * n) >> 64` maps a hash to
    /// `0..n`.
    fn bucket(&self, key: u64) -> u32 {
        let rehash = |bucket: u32, size: u32| {
            let bits = mix(key ^ mix(u64::from(bucket) + 1));
            ((u128::from(bits) * u128::from(size)) >> 64) as u32
        };
        let mut bucket = ((u128::from(mix(key)) * self.size_at_removal.len() as u128) >> 64) as u32;
        while self.size_at_removal[bucket as usize] > 0 {
            let remaining = self.size_at_removal[bucket as usize];
            let mut candidate = rehash(bucket, remaining);
            while self.size_at_removal[candidate as usize] >= remaining {
                candidate = self.successor[candidate as usize];
            }
            bucket = candidate;
        }
        bucket
    }

    fn remove(&mut self, bucket: u32) {
        self.removed.push(bucket);
        self.working_count -= 1;
        let last = self.working_count;
        self.size_at_removal[bucket as usize] = last;
        let replacement = self.working_set[last as usize];
        self.working_set[self.location[bucket as usize] as usize] = replacement;
        self.successor[bucket as usize] = replacement;
        self.location[replacement as usize] = self.location[bucket as usize];
    }

    fn add(&mut self) -> Option<u32> {
        let bucket = self.removed.pop()?;
        let index = bucket as usize;
        self.size_at_removal[index] = 0;
        let last = self.working_count as usize;
        let displaced = self.working_set[last] as usize;
        self.location[displaced] = last as u32;
        self.working_set[self.location[index] as usize] = bucket;
        self.successor[index] = bucket;
        self.working_count += 1;
        Some(bucket)
    }

    /// Doubles the capacity, which remaps all keys.
    fn grow(&mut self) {
        let nodes: Vec<NodeId> = self.working_nodes();
        let mut grown = Self::new(self.size_at_removal.len() as u32 * 2);
        for node in nodes {
            grown.add_node(node);
        }
        *self = grown;
    }

    fn working_nodes(&self) -> Vec<NodeId> {
        let buckets = self.nodes.iter().zip(&self.size_at_removal);
        buckets
            .filter(|(_, size_at_removal)| **size_at_removal == 0)
            .map(|(node, _)| *node)
            .filter(|n| *n != NO_OWNER)
            .collect()
    }

    fn add_node(&mut self, node: NodeId) {
        if let Some(bucket) = self.add() {
            self.nodes[bucket as usize] = node;
        }
    }
}

impl Placement for Anchor {
    fn owners(&self, hashed: HashedKey<'_>, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        let wanted = count.min(self.working_count as usize);
        let mut key = hashed.position;
        for _ in 0..crate::REHASH_ATTEMPTS_PER_REPLICA * count {
            if owners.len() >= wanted {
                return owners;
            }
            owners.add(self.nodes[self.bucket(key) as usize]);
            // Rehash for the next replica. The constant is an arbitrary salt.
            key = mix(key ^ 0x616e_6368);
        }
        // If rehashing found too few distinct nodes, take the rest in bucket order.
        owners.fill(&self.working_nodes(), /* first */ 0, wanted);
        owners
    }

    fn owner(&self, hashed: HashedKey<'_>) -> Option<NodeId> {
        (self.working_count > 0).then(|| self.nodes[self.bucket(hashed.position) as usize])
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        if self.working_nodes().contains(&node) { 1_000_000 / self.working_count.max(1) } else { 0 }
    }

    fn memory_bytes(&self) -> u64 {
        // Five arrays of `u32` per bucket: A, K, W, L and R.
        20 * self.size_at_removal.len() as u64
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        if self.working_nodes().contains(&spec.node) {
            return;
        }
        if self.removed.is_empty() {
            self.grow();
        }
        self.add_node(spec.node);
    }

    fn leave(&mut self, node: NodeId) {
        let buckets = self.nodes.iter().zip(&self.size_at_removal);
        if let Some(index) = buckets
            .into_iter()
            .position(|(other, size_at_removal)| *other == node && *size_at_removal == 0)
        {
            self.remove(index as u32);
            self.nodes[index] = NO_OWNER;
        }
    }
}
