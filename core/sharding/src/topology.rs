//! Chooses nodes for replicas so that they are unlikely to fail together.
//!
//! Nodes in one rack or one geographic region share power and network. Replicas are therefore
//! placed greedily, each on the node that shares the least with those already chosen. For example,
//! with n1 and n2 in one rack and n3 in another, a group of two replicas gets n1 and n3.
//!
//! In this module, a region is a geographic area and not a key range.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;

/// The place of a node. Racks are compared only within a region.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FailureDomain {
    pub region: u16,
    pub rack: u16,
}

/// The number of a replica's peers that share its failure domain. Lower is better, and the region
/// weighs more than the rack.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Colocation {
    same_region: usize,
    same_rack: usize,
}

/// The failure domain of each node. Unlisted nodes share the default one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailureDomains(pub Rc<BTreeMap<NodeId, FailureDomain>>);

/// Omits the length prefix, so that a scenario without failure domains adds nothing to its trace
/// hash (the fingerprint of a run, which tests pin).
impl Hash for FailureDomains {
    fn hash<H: Hasher>(&self, state: &mut H) {
        for entry in self.0.iter() {
            entry.hash(state);
        }
    }
}

impl FailureDomains {
    /// Counts the `others` in the node's region and in its rack.
    fn colocated(&self, node: NodeId, others: impl Iterator<Item = NodeId>) -> Colocation {
        let domain_of = |node: NodeId| self.0.get(&node).copied().unwrap_or_default();
        let domain = domain_of(node);
        let mut colocation = Colocation::default();
        for other in others.map(domain_of).filter(|other| other.region == domain.region) {
            colocation.same_region += 1;
            colocation.same_rack += usize::from(other.rack == domain.rack);
        }
        colocation
    }

    /// True if all nodes share the default domain.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The colocation that the replica on `from` would have with the rest of `group` on the node
    /// `to`.
    #[must_use]
    pub fn colocation_after_move(&self, group: &[NodeId], from: NodeId, to: NodeId) -> Colocation {
        self.colocated(to, group.iter().copied().filter(|node| *node != from))
    }

    /// Picks `count` of the `machines`, or all if there are fewer. The preferred node comes first.
    /// Each further node is the one least colocated with those chosen, and among equals the one
    /// that hosts the fewest replicas.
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
            // The lowest rank wins, and `false` sorts first. The node's ID breaks ties.
            let rank = |node: &NodeId| {
                (
                    preferred_node != Some(*node),
                    self.colocated(*node, chosen.iter().copied()),
                    hosted_replica_count(*node),
                    *node,
                )
            };
            let next =
                machines.iter().copied().filter(|node| !chosen.contains(node)).min_by_key(rank);
            chosen.extend(next);
        }
        chosen
    }
}

/// The facts about nodes that restrict where replicas are placed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Topology {
    /// The region and rack of each node.
    pub failure_domains: FailureDomains,
    /// Nodes from which all leaders and replicas are to be moved away.
    pub marked_for_drain: Rc<[NodeId]>,
}

/// Omits the length of `marked_for_drain`, for the same reason as in [`FailureDomains`].
impl Hash for Topology {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.failure_domains.hash(state);
        for node in self.marked_for_drain.iter() {
            node.hash(state);
        }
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
