//! Preference lists: region- and rack-aware replica placement on a hash ring.
//!
//! Each region has its own replication factor. Within a region, the first node of each rack is
//! chosen, in ring order. If there are too few racks, the nodes that were passed over fill the
//! rest. In a sloppy quorum, nodes that are not replicas store hints for replicas that are down.

use alloc::vec::Vec;
use shardlab_base::NodeId;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeLocation {
    pub region: u32,
    pub rack: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PreferenceList {
    /// In ring order, starting at the key.
    pub replicas: Vec<NodeId>,
    /// All other nodes, in ring order.
    pub fallbacks: Vec<NodeId>,
}

impl PreferenceList {
    /// `walk` follows the ring from the key and may repeat nodes. `replication_factors` holds
    /// `(region, replica count)` pairs; other regions get no replicas.
    #[must_use]
    pub fn from_ring_walk(
        walk: impl IntoIterator<Item = NodeId>,
        location: impl Fn(NodeId) -> NodeLocation,
        replication_factors: &[(u32, usize)],
    ) -> Self {
        let mut visited: Vec<NodeId> = Vec::new();
        for node in walk {
            if !visited.contains(&node) {
                visited.push(node);
            }
        }
        let mut is_replica = alloc::vec![false; visited.len()];
        for (region, factor) in replication_factors {
            let in_region: Vec<usize> = (0..visited.len())
                .filter(|position| location(visited[*position]).region == *region)
                .collect();
            let (mut racks, mut skipped, mut chosen) = (Vec::new(), Vec::new(), Vec::new());
            for position in in_region {
                let rack = location(visited[position]).rack;
                if racks.contains(&rack) {
                    skipped.push(position);
                } else {
                    racks.push(rack);
                    chosen.push(position);
                }
            }
            for position in chosen.into_iter().chain(skipped).take(*factor) {
                is_replica[position] = true;
            }
        }
        let pick = |select_replicas: bool| {
            let selected = visited
                .iter()
                .zip(&is_replica)
                .filter(move |(_, replica)| **replica == select_replicas);
            selected.map(|(node, _)| *node).collect()
        };
        Self { replicas: pick(true), fallbacks: pick(false) }
    }

    /// Lists the replicas, pairing each one that is down with a distinct live fallback, if any is
    /// left.
    #[must_use]
    pub fn sloppy_targets(&self, is_up: impl Fn(NodeId) -> bool) -> Vec<(NodeId, Option<NodeId>)> {
        let mut live_fallbacks = self.fallbacks.iter().copied().filter(|node| is_up(*node));
        let with_fallback = |replica: &NodeId| {
            (*replica, if is_up(*replica) { None } else { live_fallbacks.next() })
        };
        self.replicas.iter().map(with_fallback).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::BTreeSet;
    use shardlab_base::Rng;

    #[test]
    fn placement_matches_greedy_model() {
        let (mut reused_racks, mut undersized_regions) = (0, 0);
        for seed in 0..2_000 {
            let mut rng = Rng::derive(seed, /* stream */ 8);
            let nodes = rng.between(1, 12);
            let locations: Vec<NodeLocation> = (0..nodes)
                .map(|_| NodeLocation { region: rng.below(2) as u32, rack: rng.below(3) as u32 })
                .collect();
            let location = |node: NodeId| locations[node.index()];
            let walk: Vec<NodeId> = (0..40).map(|_| NodeId(rng.below(nodes) as u32)).collect();
            let replication_factors = [(0, rng.below(4) as usize), (1, rng.below(4) as usize)];
            let preference = PreferenceList::from_ring_walk(
                walk.iter().copied(),
                location,
                &replication_factors,
            );
            // Model: repeatedly pick the best remaining node, preferring unused racks, then ring
            // order.
            let mut expected = BTreeSet::new();
            for (region, factor) in replication_factors {
                let mut used_racks = BTreeSet::new();
                for _ in 0..factor {
                    let candidates = walk.iter().enumerate().filter(|(_, node)| {
                        location(**node).region == region && !expected.contains(*node)
                    });
                    let best = candidates.min_by_key(|(position, node)| {
                        (used_racks.contains(&location(**node).rack), *position)
                    });
                    let Some((_, node)) = best else {
                        undersized_regions += 1;
                        break;
                    };
                    reused_racks += usize::from(!used_racks.insert(location(*node).rack));
                    expected.insert(*node);
                }
            }
            assert_eq!(preference.replicas.iter().copied().collect::<BTreeSet<_>>(), expected);
            assert_eq!(preference.replicas.len(), expected.len(), "seed {seed}: duplicate replica");
            let ring_position = |node: &NodeId| walk.iter().position(|visited| visited == node);
            for list in [&preference.replicas, &preference.fallbacks] {
                assert!(list.is_sorted_by_key(ring_position), "seed {seed}: not in ring order");
            }
            let visited: BTreeSet<NodeId> = walk.iter().copied().collect();
            assert_eq!(preference.replicas.len() + preference.fallbacks.len(), visited.len());
        }
        assert!(
            reused_racks > 100 && undersized_regions > 100,
            "{reused_racks} reused racks, {undersized_regions} undersized regions"
        );
    }

    #[test]
    fn each_fallback_is_used_once() {
        let location = |_| NodeLocation::default();
        let preference = PreferenceList::from_ring_walk((0..5).map(NodeId), location, &[(0, 3)]);
        // Replicas 0 and 1 and fallback 3 are down, so only replica 0 gets a fallback: node 4.
        let targets = preference.sloppy_targets(|node| node.0 > 1 && node.0 != 3);
        let expected = [(NodeId(0), Some(NodeId(4))), (NodeId(1), None), (NodeId(2), None)];
        assert_eq!(targets, expected);
        let all_up = |_| true;
        assert!(preference.sloppy_targets(all_up).iter().all(|(_, fallback)| fallback.is_none()));
    }
}
