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

/// A value that a scenario assigns to a node, as in `eu on n2`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConfiguredValue {
    pub value: Rc<str>,
    pub node_name: Rc<str>,
}

/// A listed value and its current owner.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    value: Rc<str>,
    node: NodeId,
}

/// The listed values and the nodes that store them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct List {
    /// Each entry takes effect when its node joins.
    configured: Rc<[ConfiguredValue]>,
    entries: Vec<Entry>,
    /// In join order.
    nodes: Vec<NodeId>,
}

impl List {
    #[must_use]
    pub fn new(configured: &Rc<[ConfiguredValue]>) -> Self {
        Self { configured: configured.clone(), entries: Vec::new(), nodes: Vec::new() }
    }

    /// Moves a value to `node`, adding it to the list if necessary. Only text can be listed.
    pub fn assign(&mut self, value: &[u8], node: NodeId) {
        match self.entries.iter_mut().find(|entry| entry.value.as_bytes() == value) {
            Some(entry) => entry.node = node,
            None => {
                if let Ok(text) = core::str::from_utf8(value) {
                    self.entries.push(Entry { value: text.into(), node });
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
        let listed = self.entries.iter().find(|entry| entry.value.as_bytes() == value);
        listed.map(|entry| entry.node).or(self.nodes.first().copied())
    }

    fn needs_key_bytes(&self) -> bool {
        true
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        let owned = self.entries.iter().filter(|entry| entry.node == node).count() as u64;
        (owned * 1_000_000 / self.entries.len().max(1) as u64) as u32
    }

    fn memory_bytes(&self) -> u64 {
        // Each entry holds a 4-byte node ID and the value.
        self.entries.iter().map(|entry| 4 + entry.value.len() as u64).sum()
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        if !self.nodes.contains(&spec.node) {
            self.nodes.push(spec.node);
            let configured = self.configured.clone();
            for listed in configured.iter().filter(|listed| *listed.node_name == *spec.name) {
                self.assign(listed.value.as_bytes(), spec.node);
            }
        }
    }

    fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|other| *other != node);
        let mut successors = self.nodes.iter().cycle();
        for entry in self.entries.iter_mut().filter(|entry| entry.node == node) {
            entry.node = successors.next().copied().unwrap_or(NO_OWNER);
        }
        // Values lack an owner only if the last node left.
        self.entries.retain(|entry| entry.node != NO_OWNER);
    }
}
