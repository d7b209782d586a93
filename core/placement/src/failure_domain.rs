//! Region- and rack-aware replica placement.
//!
//! Replicas in one rack or region can fail together, but a placement strategy knows nothing of
//! locations. This module therefore walks the key's *preference list*, which is every node in the
//! order in which the strategy would choose it, up to three times. The first pass takes only nodes
//! in regions that have no replica yet, the second nodes in such racks, and the third any node.
//!
//! For example, if the list is n1, n2, n3, and only n3 is in another region than n1, then two
//! replicas go to n1 and n3. The primary is always the first node of the list.

use super::{HashedKey, Owners, PlacementMap};
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// A node's location; 0 means unspecified.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FailureDomain {
    pub region: u16,
    pub rack: u16,
}

/// Picks up to `count` replicas among `nodes`, in as many regions and then racks as possible.
#[must_use]
pub fn spread_replicas(
    map: &PlacementMap,
    hashed: HashedKey<'_>,
    count: usize,
    nodes: impl Iterator<Item = NodeId>,
    domain_of: impl Fn(NodeId) -> FailureDomain,
) -> Owners {
    let preference = map.preference_list(hashed, nodes);
    let mut owners = Owners::NONE;
    let wanted = count.min(preference.len()).min(Owners::MAX);
    let mut used: Vec<FailureDomain> = Vec::new();
    for rule in [Diversity::NewRegion, Diversity::NewRack, Diversity::Anywhere] {
        for node in &preference {
            if owners.len() == wanted {
                return owners;
            }
            let domain = domain_of(*node);
            let fits = match rule {
                Diversity::NewRegion => !used.iter().any(|other| other.region == domain.region),
                Diversity::NewRack => !used.contains(&domain),
                Diversity::Anywhere => true,
            };
            if fits && !owners.contains(*node) {
                owners.add(*node);
                used.push(domain);
            }
        }
    }
    owners
}

/// Constraint on the next replica, strictest first.
#[derive(Clone, Copy)]
enum Diversity {
    NewRegion,
    NewRack,
    Anywhere,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{NodeSpec, Placement, Strategy};
    use alloc::format;
    use shardlab_base::hash::mix;

    #[test]
    fn replicas_span_regions_and_racks() {
        // Two regions of two racks of three nodes.
        let domain_of =
            |node: NodeId| FailureDomain { region: (node.0 / 6) as u16, rack: (node.0 / 3) as u16 };
        for strategy in [Strategy::ring(/* vnodes */ 16), Strategy::Rendezvous, Strategy::Modulo] {
            let mut map = PlacementMap::new(&strategy);
            for number in 0..12 {
                let name = format!("n{number}");
                map.join(&NodeSpec { node: NodeId(number), name: &name, weight: 100 });
            }
            for key in 0..2_000 {
                let hashed = HashedKey { position: mix(key), key: b"" };
                let replicas = spread_replicas(&map, hashed, 3, (0..12).map(NodeId), domain_of);
                let domains: Vec<FailureDomain> =
                    replicas.as_slice().iter().map(|node| domain_of(*node)).collect();
                assert_eq!(replicas.as_slice()[0], map.owner(hashed).expect("an owner"));
                assert_ne!(domains[0].region, domains[1].region, "{strategy:?}");
                assert!(domains[2] != domains[0] && domains[2] != domains[1], "{strategy:?}");
                assert_eq!(
                    spread_replicas(&map, hashed, 8, (0..12).map(NodeId), domain_of).len(),
                    8
                );
            }
        }
    }
}
