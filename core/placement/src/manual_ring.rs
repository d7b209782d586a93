//! A hash ring whose points the scenario sets explicitly, for textbook examples.
//!
//! A lesson can put four nodes at the quarters of the ring, for instance, and then show which arc a
//! fifth takes over. Lookups are those of an ordinary [`Ring`]. The crate's root defines *point*.

use super::ring::{HashSpace, Point, Ring};
use super::{HashedKey, NodeSpec, Owners, Placement};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::HashFunction;

/// A point that a scenario gives to a node, as in `n1 at 25%`. A node may have several.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConfiguredPoint {
    pub node_name: Rc<str>,
    pub position: u64,
}

/// A ring of the configured points of those nodes that are members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManualRing {
    /// A node's points are added to `ring` when it joins.
    configured_points: Rc<[ConfiguredPoint]>,
    ring: Ring,
}

impl ManualRing {
    #[must_use]
    pub fn new(points: &Rc<[ConfiguredPoint]>) -> Self {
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
        points.retain(|point| point.node != spec.node);
        let configured =
            self.configured_points.iter().filter(|point| *point.node_name == *spec.name);
        let before = points.len();
        points.extend(configured.map(|point| Point { position: point.position, node: spec.node }));
        if points.len() == before {
            // A node without a configured point gets one at the hash of its name.
            let position = HashFunction::Xxh3.hash_bytes(spec.name.as_bytes());
            points.push(Point { position, node: spec.node });
        }
        self.ring = Ring::from_points(self.ring.space(), points);
    }

    fn leave(&mut self, node: NodeId) {
        self.ring.leave(node);
    }
}
