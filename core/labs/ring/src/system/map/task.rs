//! The topology changes that the controller queues and runs one at a time.
//!
//! A task names a change, not the ownership that results from it. The controller computes that only
//! when the task starts, because the tasks before it change the map to which it applies. The [crate
//! documentation](crate) defines the terms.

use super::OwnershipMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::tagged;

/// A manual change to the partition table, or an automatic range split.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TableEdit {
    /// Starts a new range at this key.
    Split(Rc<str>),
    /// Merges the range starting at this key into its predecessor.
    Merge(Rc<str>),
    /// Moves the partition containing this key to a node.
    Assign { key: Rc<str>, node: NodeId },
}

// Implements `Hash` with fixed variant tags, which keeps trace hashes stable.
tagged!(TableEdit {
    0 Split(key),
    1 Merge(key),
    2 Assign { key, node },
});

/// A change of the cluster map that may require keys to be streamed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TopologyTask {
    /// Adds a node with a weight in hundredths.
    Join {
        node: NodeId,
        weight: u32,
    },
    Leave(NodeId),
    /// Changes a member's weight, and thereby its share of the keys.
    Weight {
        node: NodeId,
        weight: u32,
    },
    /// Removes a failed node and re-replicates its data among the others; no new node is added.
    RemoveFailed(NodeId),
    /// Brings returning members up to date.
    CatchUp,
    Edit(TableEdit),
    /// The joins, the leaves or the changes of weight that one command orders for several nodes.
    /// They share one migration, so that no key moves twice. Groups are not nested.
    Group(Rc<[Self]>),
}

tagged!(TopologyTask {
    0 Join { node, weight },
    1 Leave(node),
    2 Weight { node, weight },
    3 RemoveFailed(node),
    4 CatchUp,
    5 Edit(edit),
    6 Group(changes),
});

impl TopologyTask {
    /// The task that makes all `changes` at once; `None` if there are none.
    pub(crate) fn combining(mut changes: Vec<Self>) -> Option<Self> {
        if changes.len() > 1 { Some(Self::Group(changes.into())) } else { changes.pop() }
    }

    /// The parts of a group, or else the task itself.
    #[must_use]
    pub fn changes(&self) -> &[Self] {
        match self {
            Self::Group(changes) => changes,
            _ => core::slice::from_ref(self),
        }
    }

    /// The nodes that the task adds.
    pub(crate) fn joiners(&self) -> impl Iterator<Item = NodeId> {
        self.changes().iter().filter_map(|change| match change {
            Self::Join { node, .. } => Some(*node),
            _ => None,
        })
    }

    /// The single node whose membership or weight the task changes.
    #[must_use]
    pub fn node(&self) -> Option<NodeId> {
        match self {
            Self::Join { node, .. }
            | Self::Leave(node)
            | Self::Weight { node, .. }
            | Self::RemoveFailed(node) => Some(*node),
            Self::CatchUp | Self::Edit(_) | Self::Group(_) => None,
        }
    }

    /// Whether `map` leaves nothing to do for this join, leave or change of weight. True for any
    /// other kind of task.
    pub(crate) fn is_reflected_in(&self, map: &OwnershipMap) -> bool {
        match self {
            Self::Join { node, .. } => map.member(*node).is_some(),
            Self::Leave(node) => map.member(*node).is_none(),
            Self::Weight { node, weight } => {
                map.member(*node).is_none_or(|member| member.weight == *weight)
            }
            Self::Edit(_) | Self::RemoveFailed(_) | Self::CatchUp | Self::Group(_) => true,
        }
    }

    pub(crate) fn is_join_of(&self, joiner: NodeId) -> bool {
        self.joiners().any(|node| node == joiner)
    }
}
