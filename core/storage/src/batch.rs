//! Batches of key-value items that are sent and persisted as a unit.
//!
//! The simulator asks for the size and the hash of every message. A batch may hold thousands of
//! items, so it computes both once.

use super::item::Item;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::NodeId;
use shardlab_base::hash::StableHasher;

/// Items from one sender. The size and hash describe the fields as they were at construction.
#[derive(Clone, Debug)]
pub struct Batch {
    /// The sender, or `NodeId::WORLD` (no node) for data loaded before the simulation starts.
    pub from: NodeId,
    pub items: Vec<Item>,
    bytes: u64,
    /// Hash of `from` and `items`, computed once at construction.
    digest: u64,
}

impl Batch {
    #[must_use]
    pub fn new(from: NodeId, items: Vec<Item>) -> Self {
        let bytes = items.iter().map(Item::bytes).sum();
        let digest = StableHasher::of(&(from, &items));
        Self { from, items, bytes, digest }
    }

    /// The simulated size of the items.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}

impl Hash for Batch {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}
