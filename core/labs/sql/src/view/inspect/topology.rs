//! Nodes, Raft groups and the placement of logical shards, for the cluster diagram.

use super::key_ranges::key_ranges;
use super::state::{ClusterState, running_servers};
use crate::Process;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, NodeId, Role, Time};
use shardlab_raft::host::GroupId;
use shardlab_sharding::configuration::{ReplicaGroup, ShardId};
use shardlab_sharding::display::group_name;
use shardlab_sql::shard::ShardStore;

/// A node's name and status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct NodeView {
    /// The name in scenario commands, such as `n3` or `a.n3`.
    pub name: String,
    pub is_up: bool,
    /// Whether the node leads the group under which it is listed.
    pub is_leader: bool,
    /// Whether the node acts as that group's leader, which a deposed leader may still do.
    pub claims_leadership: bool,
    /// The committed log entries of that group that the node lacks. `None` if the group has no
    /// leader, or if the node runs no replica of it.
    pub entries_behind: Option<u64>,
    /// Whether an operator has asked to move all replicas off the node.
    pub is_marked_for_drain: bool,
}

/// A Raft group, with its nodes and the shards that it holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct GroupView {
    pub name: String,
    /// False while the group is joining or leaving.
    pub accepts_shards: bool,
    pub replicas: Vec<NodeView>,
    /// Indexes into `SqlClusterView::shards`.
    pub shards: Vec<usize>,
}

/// The location and size of a shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ShardView {
    /// A moving shard stays in its source group until the target serves it.
    pub group: String,
    /// Rows of all tables and global indexes; `None` if no running node has the shard.
    pub rows: Option<u64>,
    /// A merge has given all keys of this shard to another.
    pub is_merged: bool,
    /// The keys that the shard holds, such as `10 ≤ id < 20`; empty if they have no short form.
    pub key_ranges: Vec<String>,
    pub last_move: Option<FinishedMove>,
}

/// The arrival of a shard in another group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct FinishedMove {
    pub at: Time,
    /// The time for which neither group served the shard, if its start was observed.
    pub downtime: Option<Duration>,
}

impl ClusterState<'_> {
    pub(super) fn node_view(&self, node: NodeId) -> NodeView {
        NodeView {
            name: self.view.cluster.node_table().name(node),
            is_up: self.view.cluster.machine(node).is_some(),
            is_leader: false,
            claims_leadership: false,
            entries_behind: None,
            is_marked_for_drain: self.configuration().topology.is_marked_for_drain(node),
        }
    }

    pub(super) fn leader_of(&self, group: GroupId) -> Option<NodeId> {
        // A deposed leader may not know of its successor yet, so the highest term wins.
        let claims = running_servers(self.view.cluster)
            .filter_map(|running| Some((running.server.leader_term(group)?, running.node)));
        claims.max().map(|(_, node)| node)
    }

    pub(super) fn replica_views(&self, group: GroupId, members: &[NodeId]) -> Vec<NodeView> {
        let leader = self.leader_of(group);
        // A drained node keeps leading until its replacement has caught up.
        let departing = leader.filter(|node| !members.contains(node));
        let raft_on = |node: NodeId| match self.view.cluster.machine(node)? {
            Process::Server(server) => Some(server.replica(group)?.node()),
            _ => None,
        };
        let entries_behind = |node: NodeId| Some(raft_on(node)?.entries_behind(raft_on(leader?)?));
        let view = |node: NodeId| NodeView {
            is_leader: leader == Some(node),
            claims_leadership: raft_on(node)
                .is_some_and(|raft| raft.role() == shardlab_raft::Role::Leader),
            entries_behind: entries_behind(node),
            ..self.node_view(node)
        };
        members.iter().copied().chain(departing).map(view).collect()
    }

    /// The group that has the shard's data, even if that group is down.
    pub(super) fn group_of(&self, shard: ShardId) -> Option<GroupId> {
        let holder = self.holders.get(&shard).map(|holder| holder.group);
        let source = || self.unfinished_move(shard).map(|unfinished| unfinished.from);
        holder.or_else(source).or(self.configuration().owner(shard))
    }

    pub(super) fn shard_views(&self) -> Vec<ShardView> {
        let ranges = self.catalog().map_or_default(|catalog| key_ranges(catalog));
        let view = |shard: ShardId| ShardView {
            key_ranges: ranges
                .iter()
                .filter(|range| range.shard == shard.index())
                .map(|range| range.text.clone())
                .collect(),
            last_move: self.view.lab_metrics().and_then(|metrics| metrics.last_move(shard)),
            group: self.group_of(shard).map_or_default(group_name),
            rows: self.shard(shard).map(ShardStore::row_count),
            is_merged: self
                .catalog()
                .is_some_and(|catalog| catalog.layout.heir(shard.index()) != shard.index()),
        };
        self.shard_ids().map(view).collect()
    }

    /// The configured groups, then those that have left but still hold a shard.
    pub(super) fn groups(&self) -> Vec<&ReplicaGroup> {
        let mut groups: Vec<_> = self.configuration().groups.iter().collect();
        for holder in self.configuration().shards().filter_map(|shard| self.group_of(shard)) {
            if groups.iter().all(|group| group.id != holder) {
                let mut newest_first = self.configurations.iter().rev();
                groups.extend(newest_first.find_map(|configuration| configuration.group(holder)));
            }
        }
        groups
    }

    pub(super) fn group_views(&self, shards: &[ShardView]) -> Vec<GroupView> {
        let view = |group: &ReplicaGroup| {
            let name = group_name(group.id);
            GroupView {
                accepts_shards: self
                    .configuration()
                    .group(group.id)
                    .is_some_and(|configured| configured.capacity > 0),
                replicas: self.replica_views(group.id, &group.machines),
                shards: (0..shards.len()).filter(|shard| shards[*shard].group == name).collect(),
                name,
            }
        };
        self.groups().into_iter().map(view).collect()
    }

    pub(super) fn spare_machines(&self) -> Vec<NodeView> {
        let (cluster, groups) = (self.view.cluster, self.groups());
        let is_spare = |node: &NodeId| {
            cluster.node_table().get(*node).is_some_and(|entry| entry.role == Role::Storage)
                && groups.iter().all(|group| !group.machines.contains(node))
        };
        cluster.nodes().filter(is_spare).map(|node| self.node_view(node)).collect()
    }
}
