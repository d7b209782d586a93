//! Replica placement on a consistent-hash ring, aware of regions and racks.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_placement::ring::shares;
use shardlab_placement::{NodeSpec, Placement, Ring};
use shardlab_quorum::{NodeLocation, PreferenceList};
use shardlab_storage::Key;

/// Virtual nodes per node.
pub const VNODES: u32 = 16;

/// Placement weight of every node, in percent of the default.
pub(crate) const NODE_WEIGHT: u32 = 100;

/// The topology shared by all nodes and clients; fixed for a run.
#[derive(Clone, Debug)]
pub struct Layout {
    ring: Ring,
    sites: BTreeMap<NodeId, NodeLocation>,
    /// Pairs of region ID and replica count.
    copies_per_region: Vec<(u32, usize)>,
}

impl Layout {
    /// Divides `copies` evenly among the regions; the lowest-numbered regions get the remainder.
    #[must_use]
    pub fn new(nodes: &[(NodeId, Rc<str>, NodeLocation)], copies: usize) -> Self {
        let (mut ring, mut sites) = (Ring::new(VNODES), BTreeMap::new());
        let mut regions: Vec<u32> = Vec::new();
        for (node, name, site) in nodes {
            ring.join(&NodeSpec { node: *node, name, weight: NODE_WEIGHT });
            sites.insert(*node, *site);
            if !regions.contains(&site.region) {
                regions.push(site.region);
            }
        }
        regions.sort();
        let count = regions.len().max(1);
        let copies_in = |index: usize| copies / count + usize::from(index < copies % count);
        let copies =
            regions.iter().enumerate().map(|(index, region)| (*region, copies_in(index))).collect();
        Self { ring, sites, copies_per_region: copies }
    }

    /// All nodes, ordered by ID.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.sites.keys().copied()
    }

    /// Ring tokens, ordered by position.
    #[must_use]
    pub fn points(&self) -> &[(u64, NodeId)] {
        self.ring.points()
    }

    /// Each node's share of the ring as first replica, in millionths.
    #[must_use]
    pub fn shares(&self) -> BTreeMap<NodeId, u32> {
        let nodes: Vec<NodeId> = self.nodes().collect();
        nodes.iter().copied().zip(shares(self.ring.points(), &nodes)).collect()
    }

    #[must_use]
    pub fn region(&self, node: NodeId) -> u32 {
        self.sites.get(&node).map_or(0, |site| site.region)
    }

    /// The replicas and fallback nodes of `key`, clockwise from its position.
    #[must_use]
    pub fn preference_list(&self, key: &Key) -> PreferenceList {
        let points = self.ring.points();
        let first = points.partition_point(|(position, _)| *position < key.position());
        let (before, after) = points.split_at(first);
        let walk = after.iter().chain(before).map(|(_, node)| *node);
        let site = |node| self.sites.get(&node).copied().unwrap_or_default();
        PreferenceList::from_ring_walk(walk, site, &self.copies_per_region)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    #[test]
    fn replicas_are_spread_over_regions_and_nodes() {
        let site = |number: u32| NodeLocation { region: number % 2 + 1, rack: number };
        let nodes: Vec<(NodeId, Rc<str>, NodeLocation)> = (0..6)
            .map(|number| (NodeId(number), format!("n{number}").as_str().into(), site(number)))
            .collect();
        let layout = Layout::new(&nodes, 3);
        let mut first = Vec::new();
        for number in 0..200 {
            let key = Key::new(&format!("k{number}"));
            let found = layout.preference_list(&key);
            assert_eq!((found.replicas.len(), found.fallbacks.len()), (3, 3));
            let local = found.replicas.iter().filter(|node| layout.region(**node) == 1).count();
            assert_eq!(local, 2);
            first.push(found.replicas[0]);
        }
        assert!(layout.nodes().all(|node| first.contains(&node)));
    }
}
