//! A hash ring whose points the scenario sets explicitly, for textbook examples.

use super::ring::{HashSpace, Ring};
use super::{HashedKey, NodeSpec, Owners, Placement};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::HashFunction;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManualRing {
    /// Node names and ring positions.
    configured_points: Rc<[(Rc<str>, u64)]>,
    ring: Ring,
}

impl ManualRing {
    #[must_use]
    pub fn new(points: &Rc<[(Rc<str>, u64)]>) -> Self {
        let ring = Ring::from_points(HashSpace::Hash64(HashFunction::Xxh3), Vec::new());
        Self { configured_points: points.clone(), ring }
    }

    #[must_use]
    pub fn ring(&self) -> &Ring {
        &self.ring
    }
}

impl Placement for ManualRing {
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners {
        self.ring.owners(key, count)
    }

    fn owner(&self, key: HashedKey<'_>) -> Option<NodeId> {
        self.ring.owner(key)
    }

    fn needs_key_bytes(&self) -> bool {
        self.ring.needs_key_bytes()
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        self.ring.share_ppm(node)
    }

    fn memory_bytes(&self) -> u64 {
        self.ring.memory_bytes()
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        let mut points = self.ring.points().to_vec();
        points.retain(|(_, node)| *node != spec.node);
        let configured = self.configured_points.iter().filter(|(name, _)| **name == *spec.name);
        let before = points.len();
        points.extend(configured.map(|(_, position)| (*position, spec.node)));
        if points.len() == before {
            // No configured point: hash the name.
            points.push((HashFunction::Xxh3.hash_bytes(spec.name.as_bytes()), spec.node));
        }
        self.ring = Ring::from_points(self.ring.space(), points);
    }

    fn leave(&mut self, node: NodeId) {
        self.ring.leave(node);
    }
}
