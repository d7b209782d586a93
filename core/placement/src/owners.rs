//! The replica set of a key, which every lookup in this crate returns.
//!
//! Lookups are frequent and replica sets are small, so the nodes are stored inline rather than in a
//! `Vec`.

use super::NO_OWNER;
use shardlab_base::NodeId;

/// An inline list of distinct nodes, primary first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owners {
    /// Only the first `len` entries are in use.
    nodes: [NodeId; Self::MAX],
    len: u8,
}

impl Owners {
    /// Maximum replication factor.
    pub const MAX: usize = 8;

    /// The empty list.
    pub const NONE: Self = Self { nodes: [NO_OWNER; Self::MAX], len: 0 };

    #[must_use]
    pub fn one(node: NodeId) -> Self {
        let mut owners = Self::NONE;
        owners.add(node);
        owners
    }

    /// Appends `node`, unless it is present or the list is full.
    pub fn add(&mut self, node: NodeId) {
        if usize::from(self.len) < Self::MAX && !self.contains(node) {
            self.nodes[usize::from(self.len)] = node;
            self.len += 1;
        }
    }

    /// Appends `nodes` from index `first`, wrapping around, until there are `count` owners.
    pub fn fill(&mut self, nodes: &[NodeId], first: usize, count: usize) {
        let (before, after) = nodes.split_at(first.min(nodes.len()));
        for node in after.iter().chain(before) {
            if self.len() >= count {
                break;
            }
            self.add(*node);
        }
    }

    #[must_use]
    pub fn len(&self) -> usize {
        usize::from(self.len)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        self.as_slice().contains(&node)
    }

    #[must_use]
    pub fn as_slice(&self) -> &[NodeId] {
        &self.nodes[..usize::from(self.len)]
    }
}
