//! Replica placement on a consistent-hash ring, aware of regions and racks.
//!
//! A leaderless store has no directory, so every node and client computes a key's replicas from the
//! same `Layout`. It divides the N replicas among the regions once. A lookup then walks the ring
//! clockwise from the key's hash, and [`PreferenceList`] picks each region's share from that walk.
//!
//! For example, three replicas in two regions are split two to one. Every key is stored on two
//! nodes of the first region and one of the second.

use crate::system::replication::{NodeLocation, PreferenceList};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::OnceCell;
use shardlab_base::NodeId;
use shardlab_placement::ring::{Point, shares_ppm};
use shardlab_placement::{NodeSpec, Placement, Ring};
use shardlab_storage::Key;

/// Virtual nodes per node.
pub const VNODES: u32 = 16;

/// Placement weight of every node, in percent of the default.
pub(crate) const NODE_WEIGHT: u32 = 100;

/// A storage node to be placed on the ring.
#[derive(Clone, Debug)]
pub struct Member {
    pub node: NodeId,
    /// Hashed to find the positions of the node's tokens.
    pub name: Rc<str>,
    pub location: NodeLocation,
}

/// The topology shared by all nodes and clients; fixed for a run.
#[derive(Clone, Debug)]
pub struct Layout {
    ring: Ring,
    locations: BTreeMap<NodeId, NodeLocation>,
    /// The number of replicas of each key, by region ID.
    copies_per_region: BTreeMap<u32, usize>,
    /// The replicas of each range between tokens, computed on first use.
    range_replicas: Vec<OnceCell<Vec<NodeId>>>,
}

impl Layout {
    /// Divides `copies`, the replication factor, evenly among the regions. The lowest-numbered
    /// regions get the remainder, and a region with too few nodes leaves the rest of its share to
    /// the others.
    #[must_use]
    pub fn new(members: &[Member], copies: usize) -> Self {
        let (mut ring, mut locations) = (Ring::new(VNODES), BTreeMap::new());
        let mut region_sizes: BTreeMap<u32, usize> = BTreeMap::new();
        for Member { node, name, location } in members {
            ring.join(&NodeSpec { node: *node, name, weight: NODE_WEIGHT });
            locations.insert(*node, *location);
            *region_sizes.entry(location.region).or_default() += 1;
        }
        let mut copies_per_region: BTreeMap<u32, usize> =
            region_sizes.keys().map(|region| (*region, 0)).collect();
        // Each copy goes to the region that has the fewest so far, and a node left to hold it.
        for _ in 0..copies {
            let with_room = copies_per_region
                .iter_mut()
                .filter(|(region, count)| **count < region_sizes[*region]);
            if let Some((_, count)) = with_room.min_by_key(|(_, count)| **count) {
                *count += 1;
            }
        }
        let range_replicas = alloc::vec![OnceCell::new(); ring.points().len() + 1];
        Self { ring, locations, copies_per_region, range_replicas }
    }

    /// All nodes, ordered by ID.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.locations.keys().copied()
    }

    /// Ring tokens, ordered by position.
    #[must_use]
    pub fn points(&self) -> &[Point] {
        self.ring.points()
    }

    /// Each node's share of the ring as first replica, in millionths.
    #[must_use]
    pub fn primary_shares_ppm(&self) -> BTreeMap<NodeId, u32> {
        let nodes: Vec<NodeId> = self.nodes().collect();
        // With more regions than replicas, some regions store nothing, and lookups skip them.
        let mut points = self.ring.points().to_vec();
        points.retain(|point| self.copies_per_region[&self.region(point.node)] > 0);
        nodes.iter().copied().zip(shares_ppm(&points, &nodes)).collect()
    }

    #[must_use]
    pub fn region(&self, node: NodeId) -> u32 {
        self.locations.get(&node).map_or(0, |location| location.region)
    }

    /// The replicas of `key`, clockwise from its position, and the fallback nodes that stand in
    /// for unreachable replicas in a sloppy quorum.
    #[must_use]
    pub fn preference_list(&self, key: &Key) -> PreferenceList {
        self.preference_list_at(key.position())
    }

    /// The replicas in the preference list of `key`. They are cached, because anti-entropy asks
    /// for those of every record in each round.
    #[must_use]
    pub fn replicas(&self, key: &Key) -> &[NodeId] {
        let range = self.points().partition_point(|point| point.position < key.position());
        self.range_replicas[range].get_or_init(|| self.preference_list(key).replicas)
    }

    /// The preference list of any key at this position of the ring.
    #[must_use]
    pub fn preference_list_at(&self, position: u64) -> PreferenceList {
        let points = self.ring.points();
        let first = points.partition_point(|point| point.position < position);
        let (before, after) = points.split_at(first);
        let walk = after.iter().chain(before).map(|point| point.node);
        let location = |node| self.locations.get(&node).copied().unwrap_or_default();
        PreferenceList::from_ring_walk(walk, location, &self.copies_per_region)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    #[test]
    fn region_without_replicas_has_no_share() {
        let members = [0, 1].map(|number: u32| Member {
            node: NodeId(number),
            name: format!("n{number}").into(),
            location: NodeLocation { region: number, rack: 0 },
        });
        let shares = Layout::new(&members, 1).primary_shares_ppm();
        assert_eq!(shares, BTreeMap::from([(NodeId(0), 1_000_000), (NodeId(1), 0)]));
    }

    #[test]
    fn replicas_are_spread_over_regions_and_nodes() {
        let location = |number: u32| NodeLocation { region: number % 2 + 1, rack: number };
        let members: Vec<Member> = (0..6)
            .map(|number| Member {
                node: NodeId(number),
                name: format!("n{number}").into(),
                location: location(number),
            })
            .collect();
        let layout = Layout::new(&members, 3);
        let mut first_replicas = Vec::new();
        for number in 0..200 {
            let key = Key::new(&format!("k{number}"));
            let preference = layout.preference_list(&key);
            assert_eq!(layout.replicas(&key), preference.replicas);
            assert_eq!((preference.replicas.len(), preference.fallbacks.len()), (3, 3));
            let replicas_in_region_1 =
                preference.replicas.iter().filter(|node| layout.region(**node) == 1).count();
            assert_eq!(replicas_in_region_1, 2);
            first_replicas.push(preference.replicas[0]);
        }
        assert!(layout.nodes().all(|node| first_replicas.contains(&node)));
    }
}
