//! Moves a Raft group's replica from one node to another.
//!
//! The controller's *configuration* lists the nodes (`machines`) that should host each group. The
//! new node creates an empty replica, and the leader changes the Raft membership to match the
//! configuration that its group last applied. Raft itself keeps a requested voter as a learner
//! until it has caught up. The old node deletes its replica once a leader confirms the removal.
//!
//! **Invariant:** a deleted replica holds no entry beyond the commit index that confirmed its
//! removal, so a late reply cannot delete a re-added member.

use super::{Server, Task};
use crate::app::ShardsApp;
use crate::machine::ProcessContext;
use crate::message::{Message, ShardEvent};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::{Input, RequestId};
use shardlab_raft::Index;
use shardlab_raft::host::{GroupId, GroupReplica, Request};
use shardlab_raft::machine::Request as RaftRequest;

/// The configured nodes, if they differ from the Raft membership.
pub(super) fn pending_membership(
    group: GroupId,
    replica: &GroupReplica<ShardsApp>,
) -> Option<&[NodeId]> {
    let desired = &replica.state().store.configuration()?.group(group)?.machines;
    let members = replica.node().members();
    let is_current = members.all_nodes().all(|it| desired.contains(&it))
        && desired.iter().all(|it| members.contains(*it));
    (!is_current).then_some(desired)
}

impl Server {
    /// Whether each shard has its own Raft group. Replicas move only in this mode.
    pub(super) fn group_per_shard(&self) -> bool {
        self.config.features.group_per_shard
    }

    pub(super) fn queue_raft_request(&mut self, group: GroupId, request: RaftRequest<ShardsApp>) {
        if self.local_leader(group).is_some() {
            self.tasks.push_back(Task::Host(Request::Group(group, request)));
        }
    }

    /// Whether the configuration places `group` only on other nodes.
    pub(super) fn has_group_left_node(&self, group: GroupId, self_id: NodeId) -> bool {
        let configured_nodes = self.machines(group);
        self.group_per_shard()
            && !configured_nodes.is_empty()
            && !configured_nodes.contains(&self_id)
    }

    /// A node to which to redirect a client of a group that has left this node. The client's
    /// operation ID spreads the redirects over the group's nodes.
    pub(super) fn redirect_target(
        &self,
        group: GroupId,
        op_id: u32,
        self_id: NodeId,
    ) -> Option<NodeId> {
        let machines = self.has_group_left_node(group, self_id).then(|| self.machines(group))?;
        Some(machines[op_id as usize % machines.len()])
    }

    pub(super) fn reconcile_membership(&mut self, ctx: &mut ProcessContext<'_>) {
        if !self.group_per_shard() {
            return;
        }
        let groups: Vec<GroupId> = self.host.replicas().map(|(group, _)| group).collect();
        for group in groups {
            if let Some(replica) = self.local_leader(group) {
                let desired = pending_membership(group, replica)
                    .filter(|_| !replica.node().members().is_joint());
                if let Some(voters) = desired.map(<[NodeId]>::to_vec) {
                    self.queue_raft_request(
                        group,
                        RaftRequest::ChangeMembership { voters, learners: Vec::new() },
                    );
                }
            } else if self.has_group_left_node(group, ctx.id) {
                self.machines(group)
                    .iter()
                    .for_each(|it| ctx.send(*it, Message::CheckMembership(group)));
            }
        }
    }

    /// Tells `from` to delete its replica if a committed membership entry has removed it.
    pub(super) fn on_check_membership(
        &self,
        from: NodeId,
        group: GroupId,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(node) = self.local_leader(group).map(GroupReplica::node) else { return };
        if !node.members().contains(from) && node.membership_index() <= node.commit_index() {
            ctx.send(from, Message::RemoveReplica(group, node.commit_index()));
        }
    }

    pub(super) fn on_remove_replica(
        &mut self,
        group_id: GroupId,
        removal_commit_index: Index,
        ctx: &mut ProcessContext<'_>,
    ) {
        let has_no_newer_entries = self
            .host
            .replica(group_id)
            .is_some_and(|it| it.node().log().last().index <= removal_commit_index);
        if has_no_newer_entries && self.has_group_left_node(group_id, ctx.id) {
            ctx.trace(ShardEvent::ReplicaRemoved(group_id));
            // Destroy in this step, before the replica can receive anything else.
            let request = Request::Destroy(group_id);
            let (placeholder_id, client) = (RequestId(0), None);
            self.step_host(Input::Request { id: placeholder_id, request }, client, ctx);
        }
    }
}
