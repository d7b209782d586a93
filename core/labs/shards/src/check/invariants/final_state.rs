//! What the cluster's disks say at the end of the run.
//!
//! The other checkers follow trace events, and so learn only of what has happened. A wiped disk or
//! a forgotten command emits no such event. Without a last look at the disks, a cluster would still
//! count as settled after it had lost every replica. A disk that loses its latest writes can also
//! undo what the events reported, such as the installation of a shard.
//!
//! The [crate documentation](crate) defines groups, epochs and migrations.

use crate::check::replication::{SurvivingLogs, raft_membership};
use crate::configuration::CONTROLLER;
use crate::controller::ControllerCommand;
use crate::{Config, Process, ReplicaState};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::ClusterView;

/// The findings about the final state. The default, which applies during the run, has none.
#[derive(Clone, Debug, Default)]
pub(super) struct FinalState {
    /// The epoch that each group's disks have reached; `None` if no disk is in doubt.
    pub(super) stored_epochs: Option<BTreeMap<GroupId, u32>>,
    /// A group whose disks show a shard that it has yet to receive or to delete.
    pub(super) migrating_group: Option<GroupId>,
    /// Groups of which no majority is up. A paused node counts as up.
    pub(super) down_groups: Vec<GroupId>,
    /// The nodes that store each group or are still its Raft members.
    replica_nodes: BTreeMap<GroupId, Vec<NodeId>>,
    /// Operator commands that the controllers have no record of executing or rejecting.
    pub(super) unexecuted_commands: Vec<Rc<ControllerCommand>>,
}

impl FinalState {
    /// Records the nodes on which each of the `groups` still exists.
    pub(super) fn find_replicas(
        &mut self,
        groups: impl Iterator<Item = GroupId>,
        cluster: &ClusterView<'_, Process>,
    ) {
        for group in groups {
            let members = raft_membership(cluster, group);
            let has_replica = |node: &NodeId| {
                cluster.durable(*node).is_some_and(|disk| disk.groups.contains_key(&group))
                    || members.as_ref().is_some_and(|members| members.contains(*node))
            };
            self.replica_nodes.insert(group, cluster.nodes().filter(has_replica).collect());
        }
    }

    /// Whether `node` is known to have no replica of `group`. A wiped node never reports a
    /// deletion, because it has nothing left to delete.
    pub(super) fn is_replica_gone(&self, group: GroupId, node: NodeId) -> bool {
        self.replica_nodes.get(&group).is_some_and(|nodes| !nodes.contains(&node))
    }

    /// Examines the state that each group's disks hold.
    pub(super) fn inspect_disks(&mut self, states: &BTreeMap<GroupId, Rc<ReplicaState>>) {
        let epochs = states.iter().map(|(group, state)| (*group, state.store.epoch()));
        self.stored_epochs = Some(epochs.collect());
        for (group, state) in states {
            if !state.store.is_settled() || state.store.outgoing_shards().next().is_some() {
                self.migrating_group = Some(*group);
            }
        }
    }
}

/// The `issued` commands, given by ID, that the controller group has not committed.
pub(super) fn unexecuted_commands(
    issued: &BTreeMap<u64, Rc<ControllerCommand>>,
    cluster: &ClusterView<'_, Process>,
    logs: &SurvivingLogs,
) -> Vec<Rc<ControllerCommand>> {
    let controller_count = cluster.nodes().find_map(|node| match cluster.config(node)? {
        Config::Server(config) => Some(config.sharding.layout.controllers.len()),
        Config::Client(_) => None,
    });
    let running_replica = |node| match cluster.machine(node)? {
        Process::Server(server) => server.replica(CONTROLLER),
        Process::Client(_) => None,
    };
    let stored = logs.states(CONTROLLER);
    // A command counts if a majority of the disks, or any running replica, has processed it.
    let is_executed = |id: u64| {
        let mut running = cluster.nodes().filter_map(running_replica);
        let copies = stored.iter().filter(|state| state.controller.has_processed(id)).count();
        2 * copies > controller_count.unwrap_or(0)
            || running.any(|replica| replica.state().controller.has_processed(id))
    };
    let unexecuted = issued.iter().filter(|(id, _)| !is_executed(**id));
    unexecuted.map(|(_, command)| command.clone()).collect()
}
