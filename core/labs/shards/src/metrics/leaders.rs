//! Tracks the leader of each Raft group, and the outages during which a group has none.

use super::ShardMetrics;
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
    pub(crate) fn on_startup(&mut self, initial_config: &Configuration) {
        let owners = initial_config.owners.iter().flatten().copied();
        self.outages.begin_startup(owners.filter(|group| !self.groups.contains_key(group)));
    }

    pub(super) fn on_role_change(
        &mut self,
        node: NodeId,
        (group, role, term): (GroupId, Role, Term),
        at: Time,
    ) {
        let current_leader = self.leaders.get(&group).copied();
        if role == Role::Leader {
            if current_leader.is_none_or(|(leader_term, _)| leader_term < term) {
                self.leaders.insert(group, (term, node));
                self.needs_partition_check = true;
                self.outages.end(group, at);
                // Count a leader move if a requested leadership transfer had this node as target.
                self.leader_moves += u64::from(self.pending_transfers.remove(&group) == Some(node));
            }
        } else if current_leader.is_some_and(|(_, leader)| leader == node) {
            self.leaders.remove(&group);
            self.begin_outage(group, at);
        }
    }

    /// Marks the keys of the shards that the group serves as unavailable.
    fn begin_outage(&mut self, group: GroupId, at: Time) {
        let Some(status) = self.groups.get(&group).filter(|it| it.serving.keys().next().is_some())
        else {
            return;
        };
        // `configurations` holds every (time, shard configuration) in order, from epoch 1.
        let config = self.configurations.get((status.epoch as usize).wrapping_sub(1));
        let serves_key = |key: &Key| {
            config.is_some_and(|(_, config)| status.serving.contains_key(&config.shard(key)))
        };
        self.outages.begin(group, serves_key, at);
    }

    /// A leader partitioned from its quorum, or from all clients (if any), counts as absent.
    #[cold]
    pub fn update_partitioned_leaders(&mut self, cluster: &ClusterView<'_, Process>) {
        let mut partitioned = Vec::new();
        for (group, (_, leader)) in self.leaders.iter().filter(|_| cluster.has_partitions()) {
            let is_unreachable =
                |node: &NodeId| node != leader && cluster.are_partitioned(*leader, *node);
            // A group that was removed from the configuration serves until its shards have
            // migrated, so take its members from the newest configuration that lists it.
            let replica_group =
                self.configurations.iter().rev().find_map(|(_, it)| it.group(*group));
            let lacks_quorum = replica_group.is_some_and(|it| {
                2 * it.machines.iter().filter(|it| is_unreachable(it)).count() >= it.machines.len()
            });
            let is_client = |it: &NodeId| matches!(cluster.config(*it), Some(Config::Client(_)));
            let mut clients = cluster.nodes().filter(is_client).peekable();
            if lacks_quorum || clients.peek().is_some() && clients.all(|it| is_unreachable(&it)) {
                partitioned.push(*group);
            }
        }
        for group in &partitioned {
            self.begin_outage(*group, cluster.now());
        }
        for group in core::mem::replace(&mut self.groups_with_unreachable_leader, partitioned) {
            if self.has_reachable_leader(group) {
                self.outages.end(group, cluster.now());
            }
        }
    }

    /// True if the leader is running and reachable.
    pub(super) fn has_reachable_leader(&self, group: GroupId) -> bool {
        let is_running =
            self.leaders.get(&group).is_some_and(|(_, node)| !self.paused_nodes.contains(node));
        is_running && !self.groups_with_unreachable_leader.contains(&group)
    }

    pub fn on_fault(&mut self, node: NodeId, fault: Fault, at: Time) {
        let led_groups = self.leaders.iter().filter(|(_, (_, leader))| *leader == node);
        let led_groups: Vec<GroupId> = led_groups.map(|(group, _)| *group).collect();
        match fault {
            Fault::Paused => self.paused_nodes.push(node),
            Fault::Resumed | Fault::Crashed | Fault::Halted => {
                self.paused_nodes.retain(|other| *other != node);
            }
            _ => return,
        }
        for group in led_groups {
            match fault {
                Fault::Resumed => self.outages.end(group, at),
                Fault::Paused => self.begin_outage(group, at),
                _ => {
                    self.leaders.remove(&group);
                    self.begin_outage(group, at);
                }
            }
        }
    }
}
