//! A hash ring whose points the scenario sets explicitly, for textbook examples.

use super::ring::{Circle, Ring};
use super::{Owners, Place, Placement, Spot};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::Family;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Laid {
    /// Node names and ring positions.
    points: Rc<[(Rc<str>, u64)]>,
    ring: Ring,
}

impl Laid {
    #[must_use]
    pub fn new(points: &Rc<[(Rc<str>, u64)]>) -> Self {
        let ring = Ring::of(Circle::Wide(Family::Xxh3), Vec::new());
        Self { points: points.clone(), ring }
    }

    #[must_use]
    pub fn ring(&self) -> &Ring {
        &self.ring
    }
}

impl Placement for Laid {
    fn owners(&self, spot: Spot<'_>, count: usize) -> Owners {
        self.ring.owners(spot, count)
    }

    fn owner(&self, spot: Spot<'_>) -> Option<NodeId> {
        self.ring.owner(spot)
    }

    fn reads_keys(&self) -> bool {
        self.ring.reads_keys()
    }

    fn share(&self, node: NodeId) -> u32 {
        self.ring.share(node)
    }

    fn bytes(&self) -> u64 {
        self.ring.bytes()
    }

    fn join(&mut self, place: &Place<'_>) {
        let mut points = self.ring.points().to_vec();
        points.retain(|(_, node)| *node != place.node);
        let own = self.points.iter().filter(|(name, _)| **name == *place.name);
        let before = points.len();
        points.extend(own.map(|(_, at)| (*at, place.node)));
        if points.len() == before {
            // No configured point: hash the name.
            points.push((Family::Xxh3.of(place.name.as_bytes()), place.node));
        }
        self.ring = Ring::of(self.ring.circle(), points);
    }

    fn leave(&mut self, node: NodeId) {
        self.ring.leave(node);
    }
}
