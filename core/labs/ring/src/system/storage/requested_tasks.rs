//! The topology changes that a node asks the controller for, until its map reflects them.
//!
//! A request may be lost, and the controller sends no reply. The node therefore repeats each
//! request until it receives a cluster map that shows the result.
//!
//! A map can seem to show a result too early. For example, a node that is told to leave while it is
//! still joining is not in the map, but it has not left either. Two rules prevent that mistake:
//!
//! - The node's own changes form a queue. Only the first is requested and compared with the map.
//! - A leave or a change of weight that is ordered while the node is not a member waits until it is
//!   one. If the node is ordered to join during that wait, the waiting changes are cancelled.
//!
//! The [crate documentation](crate) defines the terms.

use crate::system::map::{OwnershipMap, TableEdit, TopologyTask};
use alloc::collections::VecDeque;
use shardlab_base::NodeId;

/// The changes that a node has asked for and its map does not show yet.
#[derive(Clone, Debug, Default)]
pub(super) struct RequestedTasks {
    /// Changes to this node's membership and weight, in the order of the operator's commands.
    own_changes: VecDeque<TopologyTask>,
    /// The first of `own_changes` was ordered while the node was not a member, and waits until it
    /// is one.
    awaits_membership: bool,
    /// The split of a range that has outgrown its limit.
    pub(super) split: Option<TableEdit>,
}

impl RequestedTasks {
    pub(super) fn has_own_changes(&self) -> bool {
        !self.own_changes.is_empty()
    }

    pub(super) fn push_own_change(&mut self, task: TopologyTask, is_member: bool) {
        let is_join = matches!(task, TopologyTask::Join { .. });
        if is_join && self.awaits_membership {
            // The join supersedes the waiting changes. It need not be queued itself, because a node
            // that is not a member asks to join by sending `Hello`.
            self.own_changes.clear();
            self.awaits_membership = false;
            return;
        }
        if self.own_changes.is_empty() {
            self.awaits_membership = !is_member && !is_join;
        }
        self.own_changes.push_back(task);
    }

    /// The tasks to request now.
    pub(super) fn due(&self) -> impl Iterator<Item = TopologyTask> {
        let own_change = if self.awaits_membership { None } else { self.own_changes.front() };
        let split = self.split.clone().map(TopologyTask::Edit);
        own_change.cloned().into_iter().chain(split)
    }

    /// Drops the completed tasks, so that a node that rejoins does not ask to leave again.
    pub(super) fn prune(&mut self, map: &OwnershipMap, me: NodeId) {
        // A split is finished once applying it fails or changes nothing.
        self.split = self.split.take().filter(|split| map.edited(split).is_some());
        self.awaits_membership &= map.member(me).is_none();
        let is_done = |task: &TopologyTask| task.is_reflected_in(map);
        while !self.awaits_membership && self.own_changes.front().is_some_and(is_done) {
            self.own_changes.pop_front();
        }
    }
}
