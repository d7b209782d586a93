//! List partitioning: an explicit list says which node stores each value of a key's first part.
//!
//! For example, with `eu` on n2 and `us` on n3, the key `eu:17` goes to n2. A value that is not
//! listed, as in `ap:5`, goes to the first node. When a node leaves, its values are dealt out to
//! the remaining nodes in turn.
//!
//! This suits data residency and locality, but does not balance load.

use super::{HashedKey, NO_OWNER, NodeSpec, Owners, Placement};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// The part of a key before the first colon, which names a region, a tenant or a kind.
#[must_use]
pub fn first_part(key: &[u8]) -> &[u8] {
    let end = key.iter().position(|byte| *byte == b':').unwrap_or(key.len());
    &key[..end]
}

pub(crate) fn key_parts(key: &[u8]) -> impl Iterator<Item = &[u8]> {
    key.split(|byte| *byte == b':')
}

/// The zero-based colon-separated part; empty if missing.
#[must_use]
pub fn key_part(key: &[u8], index: usize) -> &[u8] {
    key_parts(key).nth(index).unwrap_or(&[])
}

/// A map from each listed value to the name of its node, in the order of the scenario.
pub type ValueAssignments = Rc<[(Rc<str>, Rc<str>)]>;

/// The listed values and the nodes that store them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct List {
    /// Each entry takes effect when its node joins.
    configured: ValueAssignments,
    /// The current owner of each listed value.
    values: Vec<(Rc<str>, NodeId)>,
    /// In join order.
    nodes: Vec<NodeId>,
}

impl List {
    #[must_use]
    pub fn new(configured: &ValueAssignments) -> Self {
        Self { configured: configured.clone(), values: Vec::new(), nodes: Vec::new() }
    }

    /// The owner of each value that has one.
    #[must_use]
    pub fn values(&self) -> &[(Rc<str>, NodeId)] {
        &self.values
    }

    /// Moves a value to `node`, adding it to the list if necessary. Only text can be listed.
    pub fn assign(&mut self, value: &[u8], node: NodeId) {
        match self.values.iter_mut().find(|(listed, _)| listed.as_bytes() == value) {
            Some((_, owner)) => *owner = node,
            None => {
                if let Ok(text) = core::str::from_utf8(value) {
                    self.values.push((text.into(), node));
                }
            }
        }
    }
}

impl Placement for List {
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        let Some(first) = self.owner(key) else { return owners };
        let first_index = self.nodes.iter().position(|node| *node == first).unwrap_or(0);
        // Further replicas go to the nodes that follow the owner.
        owners.fill(&self.nodes, first_index, count.min(self.nodes.len()));
        owners
    }

    fn owner(&self, key: HashedKey<'_>) -> Option<NodeId> {
        let value = first_part(key.key);
        let listed = self.values.iter().find(|(listed, _)| listed.as_bytes() == value);
        listed.map(|(_, node)| *node).or(self.nodes.first().copied())
    }

    fn needs_key_bytes(&self) -> bool {
        true
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        let owned = self.values.iter().filter(|(_, owner)| *owner == node).count() as u64;
        (owned * 1_000_000 / self.values.len().max(1) as u64) as u32
    }

    fn memory_bytes(&self) -> u64 {
        // Each entry holds a 4-byte node ID and the value.
        self.values.iter().map(|(value, _)| 4 + value.len() as u64).sum()
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        if !self.nodes.contains(&spec.node) {
            self.nodes.push(spec.node);
            let configured = self.configured.clone();
            for (value, _) in configured.iter().filter(|(_, name)| **name == *spec.name) {
                self.assign(value.as_bytes(), spec.node);
            }
        }
    }

    fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|other| *other != node);
        let mut successors = self.nodes.iter().cycle();
        for (_, owner) in self.values.iter_mut().filter(|(_, owner)| *owner == node) {
            *owner = successors.next().copied().unwrap_or(NO_OWNER);
        }
        // Values lack an owner only if the last node left.
        self.values.retain(|(_, owner)| *owner != NO_OWNER);
    }
}
