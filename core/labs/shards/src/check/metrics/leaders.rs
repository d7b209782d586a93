//! Tracks the leader of each Raft group, and reports to the `OutageTracker` when a group has none.
//!
//! A leader that crashes or is cut off emits no event in which it steps down. Besides changes of
//! role, this module therefore follows faults and partitions. For example, an outage begins when
//! the leader's node is paused, and ends when it resumes or a leader of a later term is elected.

use super::{Leader, ShardMetrics};
use crate::configuration::Configuration;
use crate::{Config, Process};
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_raft::{Role, Term};
use shardlab_runtime::lab::ClusterView;
use shardlab_sim::Fault;
use shardlab_storage::Key;

impl ShardMetrics {
    /// Notes the initial owners of shards, which are unavailable until their first election.
    pub(crate) fn on_startup(&mut self, initial_config: &Configuration) {
        let owners = initial_config.owners.iter().flatten().copied();
        self.outages.begin_startup(owners.filter(|group| !self.groups.contains_key(group)));
    }

    pub(super) fn on_role_change(
        &mut self,
        node: NodeId,
        group: GroupId,
        role: Role,
        term: Term,
        at: Time,
    ) {
        let current_leader = self.leaders.get(&group).copied();
        if role == Role::Leader {
            if current_leader.is_none_or(|leader| leader.term < term) {
                self.leaders.insert(group, Leader { term, node });
                // The outage ends only if the check that follows finds the new leader reachable.
                self.groups_with_unreachable_leader.push(group);
                self.needs_partition_check = true;
                // Count a leader move if a requested leadership transfer had this node as target.
                let requested_leader = self.pending_transfers.remove(&group);
                self.leader_moves += u64::from(requested_leader == Some(node));
            }
        } else if current_leader.is_some_and(|leader| leader.node == node) {
            self.leaders.remove(&group);
            self.begin_outage(group, at);
        }
    }

    /// Marks the keys of the shards that the group serves as unavailable.
    fn begin_outage(&mut self, group: GroupId, at: Time) {
        let Some(status) = self.groups.get(&group).filter(|status| !status.serving.is_empty())
        else {
            return;
        };
        let adopted = self.config_of_epoch(status.epoch).cloned();
        let serves_key = |key: &Key| {
            adopted.as_ref().is_some_and(|adopted| status.serving.contains(&adopted.shard(key)))
        };
        self.outages.begin(group, serves_key, at);
    }

    /// A leader counts as absent if it reaches no running quorum, or none of the clients (if any).
    #[cold]
    pub fn update_partitioned_leaders(&mut self, cluster: &ClusterView<'_, Process>) {
        let mut partitioned = Vec::new();
        for (group, leader) in &self.leaders {
            if Self::is_cut_off(*group, leader.node, cluster) {
                partitioned.push(*group);
            }
        }
        for group in &partitioned {
            self.begin_outage(*group, cluster.now());
        }
        let previously_partitioned =
            core::mem::replace(&mut self.groups_with_unreachable_leader, partitioned);
        for group in previously_partitioned {
            if self.has_reachable_leader(group) {
                self.outages.end(group, cluster.now());
            }
        }
    }

    fn is_cut_off(group: GroupId, leader: NodeId, cluster: &ClusterView<'_, Process>) -> bool {
        let is_unreachable =
            |node: &NodeId| *node != leader && cluster.are_disconnected(leader, *node);
        let Some(Process::Server(server)) = cluster.machine(leader) else { return true };
        let Some(replica) = server.replica(group) else { return false };
        let can_vote =
            |node: &&NodeId| cluster.running_machine(**node).is_some() && !is_unreachable(node);
        let lacks_majority =
            |voters: &[NodeId]| 2 * voters.iter().filter(can_vote).count() <= voters.len();
        // During a replica move, Raft's voters differ from the machines in the configuration.
        let members = replica.node().members();
        let lacks_quorum = lacks_majority(&members.voters)
            || (members.is_joint() && lacks_majority(&members.outgoing));
        let is_client = |node: &NodeId| matches!(cluster.config(*node), Some(Config::Client(_)));
        let mut clients = cluster.nodes().filter(is_client).peekable();
        lacks_quorum || (clients.peek().is_some() && clients.all(|client| is_unreachable(&client)))
    }

    /// True if the leader is running and reachable.
    pub(super) fn has_reachable_leader(&self, group: GroupId) -> bool {
        let is_running = self
            .leaders
            .get(&group)
            .is_some_and(|leader| !self.paused_nodes.contains(&leader.node));
        is_running && !self.groups_with_unreachable_leader.contains(&group)
    }

    /// Begins or ends an outage for each group that `node` leads.
    pub fn on_fault(&mut self, node: NodeId, fault: Fault, at: Time) {
        let led_groups = self.leaders.iter().filter(|(_, leader)| leader.node == node);
        let led_groups: Vec<GroupId> = led_groups.map(|(group, _)| *group).collect();
        match fault {
            Fault::Paused => self.paused_nodes.push(node),
            Fault::Resumed | Fault::Crashed | Fault::Halted => {
                self.paused_nodes.retain(|other| *other != node);
            }
            _ => return,
        }
        for group in led_groups {
            if matches!(fault, Fault::Resumed) {
                // The outage continues if a partition still cuts the leader off.
                if self.has_reachable_leader(group) {
                    self.outages.end(group, at);
                }
                continue;
            }
            // A paused node still leads when it resumes, whereas a stopped one restarts as a
            // follower.
            if matches!(fault, Fault::Crashed | Fault::Halted) {
                self.leaders.remove(&group);
            }
            self.begin_outage(group, at);
        }
    }
}
