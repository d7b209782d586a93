//! AnchorHash (Mendelson et al., 2018): consistent hashing in which any node can leave.
//!
//! Jump hash balances keys perfectly, but can remove only its last bucket. AnchorHash instead
//! starts with a fixed set of buckets, the *anchor*, of which some are *working* (have a node) and
//! the rest are *removed*. A key hashes to one bucket of the anchor. If that bucket is removed, the
//! key is rehashed among the buckets that were working just after its removal, and so on until it
//! reaches a working one. Removing a bucket therefore moves only that bucket's keys, and adding it
//! back restores them.
//!
//! Storing the working set of every removal would take quadratic space. Instead, the working
//! buckets form an array, and a removal fills its gap with the last of them, the removed bucket's
//! *successor*. The array's length at the time and the successors suffice to recover its contents.
//!
//! For example, removing bucket 1 from `[0, 1, 2, 3]` leaves `[0, 3, 2]`. A key that hits bucket 1
//! is rehashed to an index below 3. Indexes 0 and 2 stand for those buckets, and index 1 leads to
//! the successor, bucket 3.
//!
//! Unlike in the paper, the anchor doubles when all its buckets are working, which remaps all keys.

use super::{HashedKey, NO_OWNER, NodeSpec, Owners, Placement, scale_hash};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::mix;

/// Derives the hash for a key's next replica. The value is arbitrary ("anch" in ASCII).
const REPLICA_SALT: u64 = 0x616e_6368;

/// The state of AnchorHash. The letters in parentheses are the paper's names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anchor {
    /// For each bucket, the number of working buckets just after its removal; 0 while it works (A).
    /// Removing the last working bucket also leaves 0, so lookups first check `working_count`.
    size_at_removal: Vec<u32>,
    /// Replacement of each removed bucket (K).
    successor: Vec<u32>,
    /// The first `working_count` entries are the working buckets (W).
    working_set: Vec<u32>,
    /// Each bucket's most recent index in `working_set` (L).
    location: Vec<u32>,
    /// Stack of removed buckets (R).
    removed: Vec<u32>,
    /// The node that owns each bucket; `NO_OWNER` for a removed bucket.
    nodes: Vec<NodeId>,
    /// Number of working buckets (N).
    working_count: u32,
}

impl Anchor {
    /// Creates an anchor of `capacity` buckets, none of which is working yet.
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

    /// The working bucket of a key (the paper's GETBUCKET).
    fn bucket(&self, key_hash: u64) -> u32 {
        let mut bucket = scale_hash(mix(key_hash), self.size_at_removal.len()) as u32;
        while self.size_at_removal[bucket as usize] > 0 {
            let remaining = self.size_at_removal[bucket as usize];
            let rehashed = mix(key_hash ^ mix(u64::from(bucket) + 1));
            let mut candidate = scale_hash(rehashed, remaining as usize) as u32;
            // A bucket that was removed no later than `bucket` had already been replaced by then.
            // The working set only shrank in between, so such a bucket has at least the same size.
            while self.size_at_removal[candidate as usize] >= remaining {
                candidate = self.successor[candidate as usize];
            }
            bucket = candidate;
        }
        bucket
    }

    /// Removes a working bucket, and moves the last one into its place in the working set.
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

    /// Undoes the most recent removal and returns that bucket, or `None` if all are working.
    fn add(&mut self) -> Option<u32> {
        let bucket = self.removed.pop()?;
        let index = bucket as usize;
        self.size_at_removal[index] = 0;
        // `remove` copied the last working bucket into the gap, but left its old entry just beyond
        // the end of the working set. That entry becomes valid again, which frees the gap.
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
        self.nodes.iter().copied().filter(|node| *node != NO_OWNER).collect()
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
            key = mix(key ^ REPLICA_SALT);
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
        let mut buckets = self.nodes.iter().zip(&self.size_at_removal);
        let bucket =
            buckets.position(|(owner, size_at_removal)| *owner == node && *size_at_removal == 0);
        if let Some(index) = bucket {
            self.remove(index as u32);
            self.nodes[index] = NO_OWNER;
        }
    }
}
