//! The nodes of an analysis, and how a change alters them and the placement map.
//!
//! A scenario refers to nodes by name, whereas a map uses IDs. A name gets the next ID when it
//! first joins and keeps it, so a node that leaves and returns is recognized as the same one.

use super::report::{PlacementChange, Refusal};
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_placement::job::InitialNode;
use shardlab_placement::{NodeSpec, PlacementMap, WeightedNode};

/// The current members of an analysis, and the names of all that it has ever had.
#[derive(Clone, Debug)]
pub(crate) struct Membership {
    /// Indexed by node ID; includes removed nodes.
    pub(crate) names: Vec<Rc<str>>,
    /// The current members, with the most recently joined or reweighted one last.
    pub(crate) nodes: Vec<WeightedNode>,
}

impl Membership {
    pub(crate) fn new(initial: &[InitialNode]) -> Self {
        let member = |(index, node): (usize, &InitialNode)| WeightedNode {
            node: NodeId(index as u32),
            weight: node.weight,
        };
        Self {
            names: initial.iter().map(|node| node.name.clone()).collect(),
            nodes: initial.iter().enumerate().map(member).collect(),
        }
    }

    /// The name of a current or former member, or `none` for any other ID.
    pub(crate) fn name(&self, node: NodeId) -> &str {
        self.names.get(node.index()).map_or("none", |name| name)
    }

    pub(crate) fn member_ids(&self) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().map(|member| member.node)
    }

    /// Refuses a change that names only non-members, or that would remove every member.
    pub(crate) fn check_change(&self, change: &PlacementChange) -> Result<(), Refusal> {
        let members: BTreeSet<&str> = self.member_ids().map(|node| self.name(node)).collect();
        let lacks_member = |step: &PlacementChange| {
            step.required_member().is_some_and(|name| !members.contains(name))
        };
        if change.steps().iter().all(lacks_member) {
            return Err(Refusal::NotAMember);
        }
        let mut remaining = members;
        for step in change.steps() {
            if let PlacementChange::Leave(name) = step {
                remaining.remove(&**name);
                if remaining.is_empty() {
                    return Err(Refusal::LastNode);
                }
            }
        }
        Ok(())
    }

    /// The ID of the node called `name`, which is allocated if the name is new.
    fn intern_node(&mut self, name: &Rc<str>) -> NodeId {
        let index = self.names.iter().position(|known| known == name).unwrap_or_else(|| {
            self.names.push(name.clone());
            self.names.len() - 1
        });
        NodeId(index as u32)
    }

    pub(crate) fn is_member(&self, node: NodeId) -> bool {
        self.nodes.iter().any(|member| member.node == node)
    }

    fn find_member(&self, name: &str) -> Option<NodeId> {
        let index = self.names.iter().position(|known| **known == *name)?;
        Some(NodeId(index as u32)).filter(|node| self.is_member(*node))
    }

    /// Adds a member, or changes its weight.
    fn join(&mut self, name: &Rc<str>, weight: u32, placement: &mut PlacementMap) {
        let (node, weight) = (self.intern_node(name), weight.max(1));
        self.record_member(node, weight);
        placement.join_deferred(&[NodeSpec { node, name, weight }]);
    }

    fn record_member(&mut self, node: NodeId, weight: u32) {
        self.nodes.retain(|member| member.node != node);
        self.nodes.push(WeightedNode { node, weight });
    }

    /// Applies the new weights among `steps` together.
    fn set_weights(&mut self, steps: &[PlacementChange], placement: &mut PlacementMap) {
        let mut specs = Vec::new();
        for step in steps {
            if let PlacementChange::SetWeight { name, weight } = step
                && let Some(node) = self.find_member(name)
            {
                let weight = (*weight).max(1);
                self.record_member(node, weight);
                specs.push(NodeSpec { node, name, weight });
            }
        }
        placement.set_weights_deferred(&specs);
    }

    /// Applies a change to the members and to `placement`. Rebuilding its lookup tables is left to
    /// the `PlacementJob`. A batch may name a node that is not a member, such as one of a region
    /// that has partly left, and that step is skipped. Refuses a split or merge that the map's
    /// ranges do not allow.
    pub(crate) fn apply(
        &mut self,
        change: &PlacementChange,
        placement: &mut PlacementMap,
    ) -> Result<(), Refusal> {
        match change {
            PlacementChange::Initial => {}
            // A batch comes from one command, so its first step shows the kind of all. New weights
            // apply together, since a map that rebalanced after each would move keys needlessly.
            PlacementChange::Batch(steps)
                if matches!(steps.first(), Some(PlacementChange::SetWeight { .. })) =>
            {
                self.set_weights(steps, placement);
            }
            PlacementChange::Batch(steps) => {
                for step in steps {
                    self.apply(step, placement)?;
                }
            }
            PlacementChange::Join { name, weight } => self.join(name, *weight, placement),
            PlacementChange::SetWeight { .. } => self.set_weights(change.steps(), placement),
            PlacementChange::Leave(name) => {
                if let Some(node) = self.find_member(name) {
                    self.nodes.retain(|member| member.node != node);
                    placement.leave_deferred(node);
                }
            }
            PlacementChange::Assign { key, node: name } => {
                if let Some(node) = self.find_member(name) {
                    placement.assign(key.as_bytes(), node);
                }
            }
            PlacementChange::Split(key) => {
                if let PlacementMap::Range(range) = placement {
                    if !range.split(key.as_bytes()) {
                        return Err(Refusal::AlreadyABoundary);
                    }
                    // The new upper range goes to the node with the fewest ranges for its weight.
                    if let Some(node) = range.least_loaded() {
                        range.assign(key.as_bytes(), node);
                    }
                }
            }
            PlacementChange::Merge(key) => {
                if let PlacementMap::Range(range) = placement
                    && !range.merge(key.as_bytes())
                {
                    return Err(Refusal::NotABoundary);
                }
            }
        }
        Ok(())
    }
}
