//! Moves a Raft group's replica from one node to another.
//!
//! The controller only lists the nodes that should host each group. The group's leader changes the
//! Raft membership to match the configuration that it last adopted.
//!
//! For example, to move a replica from n1 to n4, n4 creates an empty replica and the leader asks
//! Raft to replace n1 with it. Raft keeps n4 as a learner until it has caught up. Meanwhile n1
//! keeps asking whether it is still a member, and deletes its replica once a leader confirms the
//! removal.
//!
//! A leader that removed itself would leave the group waiting for an election timeout. If n1 leads,
//! it therefore only adds n4 and transfers the leadership to it, and n4 then removes n1. If the
//! transfer fails, n1 removes itself after all.
//!
//! **Invariant:** a deleted replica holds no entry beyond the commit index that confirmed its
//! removal, so a late reply cannot delete a re-added member.

use super::{Handler, IMMEDIATE_REQUEST, Server, ServerContext, Task};
use crate::app::ShardsApp;
use crate::message::{ShardingEvent, ShardingMessage};
use crate::service::Service;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::Input;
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
    let is_current = members.all_nodes().all(|node| desired.contains(&node))
        && desired.iter().all(|node| members.contains(*node));
    (!is_current).then_some(desired)
}

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    /// Whether the controller may move replicas between nodes.
    pub fn moves_replicas(&self) -> bool {
        self.config.moves_replicas
    }

    /// Does nothing unless this node leads the group.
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
        if !self.has_group_left_node(group, self_id) {
            return None;
        }
        let machines = self.machines(group);
        Some(machines[op_id as usize % machines.len()])
    }

    /// Starts the membership changes that the groups led here need, and asks whether the replicas
    /// that have moved away may be deleted.
    pub(super) fn reconcile_membership(&mut self, ctx: &mut ServerContext<'_, H>) {
        if !self.moves_replicas() {
            return;
        }
        let groups: Vec<GroupId> = self.host.replicas().map(|(group, _)| group).collect();
        for group in groups {
            if let Some(replica) = self.local_leader(group) {
                // A joint membership means that an earlier change is still in progress.
                if !replica.node().members().is_joint()
                    && let Some(desired) = pending_membership(group, replica)
                {
                    let request = self.next_membership_step(group, replica, desired, ctx);
                    if matches!(request, RaftRequest::TransferLeadership(_)) {
                        let index = replica.node().membership_index();
                        self.transfer_attempts.insert(group, index);
                    }
                    self.queue_raft_request(group, request);
                }
            } else if self.has_group_left_node(group, ctx.id) {
                for member in self.machines(group).iter() {
                    ctx.send(*member, ShardingMessage::CheckMembership(group).into());
                }
            }
        }
    }

    /// The request that brings a group led by this node closer to the `desired` members.
    fn next_membership_step(
        &self,
        group: GroupId,
        replica: &GroupReplica<ShardsApp<S>>,
        desired: &[NodeId],
        ctx: &ServerContext<'_, H>,
    ) -> RaftRequest<ShardsApp<S>> {
        let change_to = |voters| RaftRequest::ChangeMembership { voters, learners: Vec::new() };
        if desired.contains(&ctx.id) {
            return change_to(desired.to_vec());
        }
        let raft = replica.node();
        let have_all_joined = raft.membership_index() <= raft.commit_index()
            && desired.iter().all(|node| raft.members().is_voter(*node));
        if !have_all_joined {
            return change_to(desired.iter().copied().chain([ctx.id]).collect());
        }
        // The balancer expects the leader's load to go where its replica goes.
        let is_replacement =
            |node: &NodeId| self.history.replica_origin(group, *node) == Some(ctx.id);
        let candidates = desired.iter().copied().filter(|node| raft.is_caught_up(*node, ctx.now));
        // A successor that reaches only this node looks healthy, but loses every election. Each
        // further attempt would interrupt the group again.
        let is_first_attempt = self.transfer_attempts.get(&group) != Some(&raft.membership_index());
        let candidate = if is_first_attempt { candidates.max_by_key(is_replacement) } else { None };
        match raft.transferee().or(candidate) {
            Some(successor) => RaftRequest::TransferLeadership(successor),
            // An election is better than a move that never ends.
            None => change_to(desired.to_vec()),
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
            .is_some_and(|replica| replica.node().log().last().index <= removal_commit_index);
        if has_no_newer_entries && self.has_group_left_node(group_id, ctx.id) {
            ctx.trace(H::wrap_event(ShardingEvent::ReplicaRemoved(group_id)));
            // Destroy in this step, before the replica can receive anything else.
            let request = host::Request::Destroy(group_id);
            self.step_host(Input::Request { id: IMMEDIATE_REQUEST, request }, None, ctx);
        }
    }
}
