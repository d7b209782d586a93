//! Node topology for replica placement.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;

/// Geographic region and rack per node. Unlisted nodes share a default domain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailureDomains(pub Rc<BTreeMap<NodeId, (u16, u16)>>);

/// Omits the length prefix, so that a scenario without failure domains adds nothing to its trace
/// hash (the fingerprint of a run, which tests pin).
impl Hash for FailureDomains {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.iter().for_each(|it| it.hash(state));
    }
}

impl FailureDomains {
    /// Counts the `others` in the node's region and in its rack.
    fn colocated(&self, machine: NodeId, others: impl Iterator<Item = NodeId>) -> (usize, usize) {
        let domain_of = |machine| self.0.get(&machine).copied().unwrap_or_default();
        let (region, rack) = domain_of(machine);
        let in_region = others.map(domain_of).filter(|(other_region, _)| *other_region == region);
        in_region.fold((0, 0), |(region_count, rack_count), (_, other_rack)| {
            (region_count + 1, rack_count + usize::from(other_rack == rack))
        })
    }

    /// Counts the peers that would share the moved replica's region and rack. Lower is better.
    #[must_use]
    pub fn colocation_after_move(
        &self,
        group: &[NodeId],
        from: NodeId,
        to: NodeId,
    ) -> (usize, usize) {
        self.colocated(to, group.iter().copied().filter(|it| *it != from))
    }

    /// Picks `count` nodes: the preferred node first, then by domain diversity, then those that
    /// already host the fewest replicas.
    #[must_use]
    pub fn place_replicas(
        &self,
        count: usize,
        machines: &[NodeId],
        preferred_node: Option<NodeId>,
        hosted_replica_count: &dyn Fn(NodeId) -> usize,
    ) -> Vec<NodeId> {
        let mut chosen: Vec<NodeId> = Vec::new();
        for _ in 0..count {
            let rank = |node: &NodeId| {
                (
                    preferred_node != Some(*node),
                    self.colocated(*node, chosen.iter().copied()),
                    hosted_replica_count(*node),
                    *node,
                )
            };
            let next = machines.iter().copied().filter(|it| !chosen.contains(it)).min_by_key(rank);
            chosen.extend(next);
        }
        chosen
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Topology {
    /// The region and rack of each node.
    pub failure_domains: FailureDomains,
    /// Nodes from which all leaders and replicas are to be moved away.
    pub marked_for_drain: Rc<[NodeId]>,
}

impl Hash for Topology {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.failure_domains.hash(state);
        self.marked_for_drain.iter().for_each(|it| it.hash(state));
    }
}

impl Topology {
    #[must_use]
    pub fn is_marked_for_drain(&self, machine: NodeId) -> bool {
        self.marked_for_drain.contains(&machine)
    }

    /// Estimated encoded size: four bytes per node ID, plus two each for a region and a rack.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        8 * self.failure_domains.0.len() as u64 + 4 * self.marked_for_drain.len() as u64
    }
}
