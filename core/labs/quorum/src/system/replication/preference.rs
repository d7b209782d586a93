//! Preference lists: region- and rack-aware replica placement on a hash ring.
//!
//! A key's replicas are normally the first nodes that follow it on the ring, but those may share a
//! rack and fail together. Each region therefore has its own replication factor, and within a
//! region the first node of each rack is chosen, in ring order. If there are too few racks, the
//! nodes that were passed over fill the rest.
//!
//! For example, suppose that a key is followed by n1 and n2 in rack A, and then by n3 in rack B.
//! Two replicas go to n1 and n3, and n2 is a fallback.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// The failure domains of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeLocation {
    pub region: u32,
    pub rack: u32,
}

/// The nodes that store a key, and those that can hold its hints in a sloppy quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PreferenceList {
    /// In ring order, starting at the key.
    pub replicas: Vec<NodeId>,
    /// All other nodes, in ring order.
    pub fallbacks: Vec<NodeId>,
}

impl PreferenceList {
    /// `walk` follows the ring from the key and may repeat nodes. `replication_factors` holds the
    /// number of replicas by region; other regions get none.
    #[must_use]
    pub fn from_ring_walk(
        walk: impl IntoIterator<Item = NodeId>,
        location: impl Fn(NodeId) -> NodeLocation,
        replication_factors: &BTreeMap<u32, usize>,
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
            // Positions in `visited`: `chosen` are the first of their rack, and `skipped` the rest.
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
        let mut preference = Self::default();
        for (node, is_replica) in visited.into_iter().zip(is_replica) {
            if is_replica {
                preference.replicas.push(node);
            } else {
                preference.fallbacks.push(node);
            }
        }
        preference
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
            let replication_factors =
                BTreeMap::from([(0, rng.below(4) as usize), (1, rng.below(4) as usize)]);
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
}
