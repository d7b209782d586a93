//! Multi-probe consistent hashing (Appleton and O'Reilly, 2015).
//!
//! Each node has one point. A key probes k positions, and the probe closest to its successor wins.
//! Peak load is about 1 + 1/(k-1) times the mean.

use super::ring::Ring;
use super::{Owners, Place, Placement, Spot};
use shardlab_base::NodeId;
use shardlab_base::hash::mix;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MultiProbe {
    ring: Ring,
    probes: u32,
}

const SAMPLE: u64 = 20_000;

const INDEX_BITS: u32 = 10;

impl MultiProbe {
    #[must_use]
    pub fn new(probes: u32) -> Self {
        Self { ring: Ring::new(1).indexed(INDEX_BITS), probes: probes.max(1) }
    }

    #[must_use]
    pub fn probes(&self) -> u32 {
        self.probes
    }

    /// The points by position.
    #[must_use]
    pub fn points(&self) -> &[(u64, NodeId)] {
        self.ring.points()
    }

    /// Owners of uniformly sampled hashes, for estimating shares.
    pub fn sample(&self) -> impl Iterator<Item = NodeId> {
        (0..SAMPLE).filter_map(|number| self.ring.at(self.chosen(mix(number))))
    }

    /// The probe position closest to its successor.
    #[must_use]
    pub fn chosen(&self, position: u64) -> u64 {
        let mut best = (u64::MAX, position);
        for probe in 0..u64::from(self.probes) {
            let place = mix(position.wrapping_add(probe.wrapping_mul(0x9e37_79b9_7f4a_7c15)));
            let distance = self.ring.distance(place);
            // Break ties by position, independent of probe order.
            if distance < best.0 || (distance == best.0 && place < best.1) {
                best = (distance, place);
            }
        }
        best.1
    }
}

impl Placement for MultiProbe {
    fn owners(&self, spot: Spot<'_>, count: usize) -> Owners {
        self.ring.from(self.chosen(spot.position), count)
    }

    fn owner(&self, spot: Spot<'_>) -> Option<NodeId> {
        self.ring.at(self.chosen(spot.position))
    }

    /// Estimated by sampling.
    fn share(&self, node: NodeId) -> u32 {
        let hits = self.sample().filter(|owner| *owner == node).count() as u64;
        (hits * 1_000_000 / SAMPLE) as u32
    }

    fn bytes(&self) -> u64 {
        12 * self.ring.points().len() as u64
    }

    fn join(&mut self, place: &Place<'_>) {
        self.ring.join(&Place { weight: 100, ..place.clone() });
    }

    fn leave(&mut self, node: NodeId) {
        self.ring.leave(node);
    }
}
