//! Batches of key-value items that are sent and persisted as a unit.

use super::item::Item;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::NodeId;
use shardlab_base::hash::StableHasher;

#[derive(Clone, Debug)]
pub struct Batch {
    /// The sender. Preloaded data has none and uses the placeholder `NodeId::WORLD`.
    pub from: NodeId,
    pub items: Vec<Item>,
    bytes: u64,
    digest: u64,
}

impl Batch {
    #[must_use]
    pub fn new(from: NodeId, items: Vec<Item>) -> Self {
        let bytes = items.iter().map(Item::bytes).sum();
        let digest = StableHasher::of(&(from, &items));
        Self { from, items, bytes, digest }
    }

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
