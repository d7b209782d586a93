//! Keeps the ledger truthful when nodes fail and disks are damaged.
//!
//! The ledger treats a group as one holder, identified by `ledger_id`, and assumes that it keeps
//! whatever it has stored. Faults, however, strike single nodes. This module tells the ledger that
//! a group is down when a majority of its voters is. After damage to a disk, it replays the
//! surviving logs, and tells the ledger which writes are gone.
//!
//! For example, n1 and n2 commit x = 1 while n3 is down. Wiping n1 loses nothing, but wiping n2 as
//! well loses the write, although n3 still has a replica of the group.
//!
//! The [crate documentation](crate) defines the ledger and preloaded keys.

use super::ShardCheckers;
use crate::check::metrics::ledger_id;
use crate::check::preload::{initial_copy, record_holders};
use crate::check::replication::{
    LostDelete, SurvivingLogs, acknowledged_disk, lost_deletes, lost_keys, raft_membership,
};
use crate::configuration::CONTROLLER;
use crate::{Config, Process};
use shardlab_base::NodeId;
use shardlab_raft::Index;
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::{ClusterView, MonitorResult};
use shardlab_runtime::metric::CommonMetrics;
use shardlab_sim::Fault;

fn is_majority_up(machines: &[NodeId], cluster: &ClusterView<'_, Process>) -> bool {
    2 * machines.iter().filter(|node| cluster.machine(**node).is_some()).count() > machines.len()
}

impl ShardCheckers {
    /// A group is up while a majority of its Raft voters is. The `machines` that the controller has
    /// assigned to it stand in for them until it has started. A paused node counts as up here;
    /// `availability` finds the groups that pauses or partitions deprive of a quorum.
    pub(super) fn is_up(
        &self,
        group: GroupId,
        machines: &[NodeId],
        cluster: &ClusterView<'_, Process>,
    ) -> bool {
        match raft_membership(cluster, group) {
            Some(members) => {
                is_majority_up(&members.voters, cluster)
                    && (!members.is_joint() || is_majority_up(&members.outgoing, cluster))
            }
            None => self.applied.highest(group) == Index(0) && is_majority_up(machines, cluster),
        }
    }

    /// Tells the ledger which groups are up.
    fn update_liveness(&self, cluster: &ClusterView<'_, Process>, common: &mut CommonMetrics) {
        for (group, machines) in &self.group_nodes {
            let is_up = self.is_up(*group, machines, cluster);
            common.ledger.set_running(ledger_id(*group), is_up, cluster.now());
        }
    }

    /// Tells the ledger how a fault of `node` affects the groups and their keys.
    pub(super) fn on_fault(
        &mut self,
        node: NodeId,
        fault: Fault,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> MonitorResult {
        // The start of a node counts as a fault, so the first calls also learn the initial layout.
        if let Some(Config::Server(config)) = cluster.config(node) {
            if self.group_nodes.is_empty() {
                let groups = config.sharding.layout.initial_config.groups.iter();
                self.group_nodes = groups.map(|group| (group.id, group.machines.clone())).collect();
            }
            if self.preload_node.is_none() && !config.preloaded.is_empty() {
                self.preload_node = Some(node);
                record_holders(cluster, &config.sharding, &config.preloaded, &mut common.ledger);
            }
        }
        // The preload node stores no keys, so it must not hide a loss at their real holders.
        if let Some(holder) = self.preload_node.filter(|node| common.ledger.usage(*node).keys > 0) {
            common.ledger.reset_from_disk(holder, core::iter::empty(), cluster.now());
        }
        match fault {
            Fault::Started | Fault::Paused | Fault::Resumed => {
                self.update_liveness(cluster, common);
            }
            Fault::Crashed | Fault::Halted => {
                self.update_liveness(cluster, common);
                if self.corrupt_nodes.remove(&node) {
                    self.drop_lost_keys(cluster, common);
                }
            }
            Fault::Wiped => {
                self.on_wipe(cluster, common);
                self.drop_lost_keys(cluster, common);
            }
            Fault::Corrupted => {
                self.corrupt_nodes.insert(node);
                self.drop_lost_keys(cluster, common);
            }
            Fault::UnsyncedWritesLost { .. } => {
                self.has_silent_loss = true;
                self.drop_lost_keys(cluster, common);
            }
            _ => return MonitorResult::default(),
        }
        MonitorResult { violated: false, metrics_changed: true }
    }

    /// After damage to a disk, marks as lost each key whose acknowledged version no replica has.
    pub(super) fn drop_lost_keys(
        &mut self,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) {
        self.has_damaged_disk = true;
        let (logs, now) = (SurvivingLogs::read(cluster), cluster.now());
        let mut states = logs.data_states();
        for group in self.group_nodes.keys() {
            states.extend(cluster.nodes().filter_map(|node| initial_copy(cluster, node, *group)));
        }
        for key in lost_keys(&states, &common.ledger) {
            for group in self.group_nodes.keys() {
                common.ledger.drop_key(ledger_id(*group), &key, now);
            }
        }
        for LostDelete { tombstone, old_value } in lost_deletes(&states, &common.ledger) {
            // The ledger counts a delete as lost if a tombstone was stored and only older values
            // remain. Which group holds them does not matter for that.
            for holder in self.group_nodes.keys().copied().map(ledger_id) {
                common.ledger.record_versioned_replica(holder, &tombstone, now);
                common.ledger.drop_key(holder, &tombstone.key, now);
            }
            if let Some(group) = self.group_nodes.keys().next() {
                common.ledger.record_replica(ledger_id(*group), &old_value, now);
            }
        }
        self.has_lost_configurations |=
            logs.last_index(CONTROLLER) < self.applied.highest(CONTROLLER);
        for group in self.group_nodes.keys() {
            if logs.last_index(*group) < self.applied.highest(*group) {
                self.truncated_groups.insert(*group);
            }
        }
    }

    /// Marks a group's keys as lost if no node still has the group's replica on disk. During a
    /// replica move, the only such node may be one that the latest configuration no longer names.
    fn on_wipe(&self, cluster: &ClusterView<'_, Process>, common: &mut CommonMetrics) {
        for group in self.group_nodes.keys() {
            let has_replica = |node: &NodeId| {
                let disk = acknowledged_disk(cluster, *node);
                disk.is_some_and(|disk| disk.groups.contains_key(group))
                    || initial_copy(cluster, *node, *group).is_some()
            };
            if !cluster.nodes().any(|node| has_replica(&node)) {
                common.ledger.reset_from_disk(
                    ledger_id(*group),
                    core::iter::empty(),
                    cluster.now(),
                );
            }
        }
    }
}
