//! Modulo hashing: with N nodes, a key belongs to node number `hash % N`.
//!
//! This balances keys evenly, but changing N changes almost every remainder. For example, the hash
//! 14 belongs to node 2 of 4 but to node 4 of 5. Growing from N to N+1 nodes moves N/(N+1) of the
//! keys, which is the problem that consistent hashing solves. Weights are ignored.

use super::{HashedKey, NodeSpec, Owners, Placement};
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// The members, numbered in the order of their IDs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Modulo {
    nodes: Vec<NodeId>,
}

impl Placement for Modulo {
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        let len = self.nodes.len() as u64;
        if len > 0 {
            // `position` is the key's hash. Further replicas go on the next nodes, wrapping around.
            owners.fill(&self.nodes, (key.position % len) as usize, count);
        }
        owners
    }

    fn owner(&self, key: HashedKey<'_>) -> Option<NodeId> {
        let index = key.position.checked_rem(self.nodes.len() as u64)?;
        self.nodes.get(index as usize).copied()
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        if self.nodes.contains(&node) { 1_000_000 / self.nodes.len() as u32 } else { 0 }
    }

    fn memory_bytes(&self) -> u64 {
        size_of_val(self.nodes.as_slice()) as u64
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        // Sorted, so that owners do not depend on join order.
        if let Err(index) = self.nodes.binary_search(&spec.node) {
            self.nodes.insert(index, spec.node);
        }
    }

    fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|other| *other != node);
    }
}
