//! Multi-probe consistent hashing (Appleton and O'Reilly, 2015).
//!
//! A ring with one point per node is badly balanced, because some arcs are much longer than others.
//! Virtual nodes fix that with memory, whereas this method spends lookup time. It hashes a key to k
//! positions, the *probes*, and picks the node whose point follows any of them most closely. A long
//! arc then has little advantage, because a probe deep inside it loses to a closer one.
//!
//! For example, with n1 at 10 % and n2 at 90 % of the ring, probes at 5 % and 60 % choose n1. The
//! peak load is about 1 + 1/(k-1) times the mean.

use super::ring::{Point, Ring};
use super::{DEFAULT_WEIGHT, HashedKey, NodeSpec, Owners, Placement};
use shardlab_base::NodeId;
use shardlab_base::hash::mix;

/// A ring with one point per node, and the number of probes that a lookup makes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MultiProbe {
    ring: Ring,
    probes: u32,
}

/// Number of hashes sampled to estimate each node's share of the keys.
const SHARE_SAMPLES: u64 = 20_000;
/// The ring's lookup index has at least `2^INDEX_BITS` buckets.
const INDEX_BITS: u32 = 10;
/// 2^64 divided by the golden ratio; spreads the probes of a key.
const PROBE_STRIDE: u64 = 0x9e37_79b9_7f4a_7c15;

impl MultiProbe {
    #[must_use]
    pub fn new(probes: u32) -> Self {
        let points_per_node = 1;
        Self { ring: Ring::new(points_per_node).with_index_bits(INDEX_BITS), probes: probes.max(1) }
    }

    #[must_use]
    pub fn probes(&self) -> u32 {
        self.probes
    }

    /// Each node's ring position, in ascending order.
    #[must_use]
    pub fn points(&self) -> &[Point] {
        self.ring.points()
    }

    /// Owners of uniformly sampled hashes, for estimating shares.
    pub fn sample_owners(&self) -> impl Iterator<Item = NodeId> {
        (0..SHARE_SAMPLES).filter_map(|number| self.ring.owner_at(self.best_probe(mix(number))))
    }

    /// Of the probes derived from a key's hash `position`, the one closest to the next node point.
    #[must_use]
    pub fn best_probe(&self, position: u64) -> u64 {
        let (mut best_distance, mut best_position) = (u64::MAX, position);
        for probe in 0..u64::from(self.probes) {
            let candidate = mix(position.wrapping_add(probe.wrapping_mul(PROBE_STRIDE)));
            let distance = self.ring.distance_to_successor(candidate);
            // Break ties by position, independent of probe order.
            if (distance, candidate) < (best_distance, best_position) {
                (best_distance, best_position) = (distance, candidate);
            }
        }
        best_position
    }
}

impl Placement for MultiProbe {
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners {
        self.ring.owners_from(self.best_probe(key.position), count)
    }

    fn owner(&self, key: HashedKey<'_>) -> Option<NodeId> {
        self.ring.owner_at(self.best_probe(key.position))
    }

    /// Estimated by sampling.
    fn share_ppm(&self, node: NodeId) -> u32 {
        let hits = self.sample_owners().filter(|owner| *owner == node).count() as u64;
        (hits * 1_000_000 / SHARE_SAMPLES) as u32
    }

    fn memory_bytes(&self) -> u64 {
        // An 8-byte position and a 4-byte node ID per point.
        12 * self.ring.points().len() as u64
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        // Weights are ignored, so that every node has exactly one point.
        self.ring.join(&NodeSpec { weight: DEFAULT_WEIGHT, ..spec.clone() });
    }

    fn leave(&mut self, node: NodeId) {
        self.ring.leave(node);
    }
}
