//! Moves a Raft group's replica from one node to another.
//!
//! The controller's *configuration* lists the nodes (`machines`) that should host each group. The
//! new node creates an empty replica, and the leader changes the Raft membership to match the
//! configuration that its group last applied. Raft itself keeps a requested voter as a learner
//! until it has caught up. The old node deletes its replica once a leader confirms the removal.
//!
//! **Invariant:** a deleted replica holds no entry beyond the commit index that confirmed its
//! removal, so a late reply cannot delete a re-added member.

use super::{Handler, Server, ServerContext, Task};
use crate::app::ShardsApp;
use crate::message::{ShardingEvent, ShardingMessage};
use crate::service::Service;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::{Input, RequestId};
use shardlab_raft::Index;
use shardlab_raft::host::{self, GroupId, GroupReplica};
use shardlab_raft::machine::Request as RaftRequest;

/// The configured nodes, if they differ from the Raft membership.
pub fn pending_membership<S: Service>(
    group: GroupId,
    replica: &GroupReplica<ShardsApp<S>>,
) -> Option<&[NodeId]> {
    let desired = &replica.state().store.configuration()?.group(group)?.machines;
    let members = replica.node().members();
    let is_current = members.all_nodes().all(|it| desired.contains(&it))
        && desired.iter().all(|it| members.contains(*it));
    (!is_current).then_some(desired)
}

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    /// Whether the controller may move replicas between nodes.
    pub fn moves_replicas(&self) -> bool {
        self.config.moves_replicas
    }

    pub(super) fn queue_raft_request(
        &mut self,
        group: GroupId,
        request: RaftRequest<ShardsApp<S>>,
    ) {
        if self.local_leader(group).is_some() {
            self.tasks.push_back(Task::Host(host::Request::Group(group, request)));
        }
    }

    /// Whether the configuration places `group` only on other nodes.
    pub(super) fn has_group_left_node(&self, group: GroupId, self_id: NodeId) -> bool {
        let configured_nodes = self.machines(group);
        self.moves_replicas()
            && !configured_nodes.is_empty()
            && !configured_nodes.contains(&self_id)
    }

    /// A node to which to redirect a client of a group that has left this node. The client's
    /// operation ID spreads the redirects over the group's nodes.
    pub fn redirect_target(&self, group: GroupId, op_id: u32, self_id: NodeId) -> Option<NodeId> {
        let machines = self.has_group_left_node(group, self_id).then(|| self.machines(group))?;
        Some(machines[op_id as usize % machines.len()])
    }

    pub(super) fn reconcile_membership(&mut self, ctx: &mut ServerContext<'_, H>) {
        if !self.moves_replicas() {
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
                    .for_each(|it| ctx.send(*it, ShardingMessage::CheckMembership(group).into()));
            }
        }
    }

    /// Tells `from` to delete its replica if a committed membership entry has removed it.
    pub(super) fn on_check_membership(
        &self,
        from: NodeId,
        group: GroupId,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let Some(node) = self.local_leader(group).map(GroupReplica::node) else { return };
        if !node.members().contains(from) && node.membership_index() <= node.commit_index() {
            ctx.send(from, ShardingMessage::RemoveReplica(group, node.commit_index()).into());
        }
    }

    pub(super) fn on_remove_replica(
        &mut self,
        group_id: GroupId,
        removal_commit_index: Index,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let has_no_newer_entries = self
            .host
            .replica(group_id)
            .is_some_and(|it| it.node().log().last().index <= removal_commit_index);
        if has_no_newer_entries && self.has_group_left_node(group_id, ctx.id) {
            ctx.trace(H::wrap_event(ShardingEvent::ReplicaRemoved(group_id)));
            // Destroy in this step, before the replica can receive anything else.
            let request = host::Request::Destroy(group_id);
            let (placeholder_id, client) = (RequestId(0), None);
            self.step_host(Input::Request { id: placeholder_id, request }, client, ctx);
        }
    }
}
