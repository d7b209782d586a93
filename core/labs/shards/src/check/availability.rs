//! Finds a key that the cluster cannot serve at this moment, and says why.
//!
//! The ledger considers a key available while some group that holds it is up. A migration makes
//! that too optimistic. For example, if g1 has frozen a shard for g2 and g2 is down, the shard's
//! keys are unavailable although g1 has them all. This module therefore distinguishes three cases.
//!
//! - A group with a quorum serves the key. The key is available, even if an earlier owner is down
//!   and cannot delete its copy.
//! - The key is in a frozen shard. It counts as available unless the handoff is *blocked*.
//! - Nobody serves or has frozen the key. It is unavailable if a group that holds keys lacks a
//!   quorum.
//!
//! A handoff is blocked if the target lacks a quorum, if the source cannot reach the target, if the
//! target cannot learn of the migration from a controller, or if an operator has paused it. A group
//! adopts configurations in order, so one blocked migration also blocks the later ones to its
//! target. Only leaders send and accept chunks, so only the links between leaders matter.
//!
//! `outage` is called after every event. To keep it cheap, it examines keys only while a group that
//! holds keys lacks a quorum or some handoff is blocked.
//!
//! The [crate documentation](crate) defines the ledger and the terms of migration.

use super::invariants::ShardCheckers;
use super::metrics::ledger_id;
use crate::configuration::{CONTROLLER, ShardId};
use crate::system::chunk::CopyCursor;
use crate::system::server::Server;
use crate::system::store::GroupStore;
use crate::{KvService, Process, ReplicaState, ShardsApp};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_raft::Node;
use shardlab_raft::host::GroupId;
use shardlab_raft::invariants::{has_leader_with_quorum, has_reachable_quorum};
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ledger::ReplicaLedger;
use shardlab_sharding::store::OutgoingShard;
use shardlab_storage::Key;

const NO_QUORUM: &str = "no replica of some group reaches a majority of its voters";

/// Whether the replica serves the key's shard, and has the key.
fn serves(state: &ReplicaState, key: &Key) -> bool {
    let store = &state.store;
    let data = store.configuration().and_then(|config| store.served_shard(config.shard(key)));
    data.is_some_and(|data| data.item(key).is_some())
}

/// The running members of all groups, from which the fate of a handoff can be told.
struct RunningGroups<'w, 's> {
    cluster: ClusterView<'w, Process>,
    members: BTreeMap<GroupId, Vec<NodeId>>,
    /// The members that are on the side of their group's quorum.
    quorum_members: BTreeMap<GroupId, Vec<NodeId>>,
    /// The groups that have a quorum.
    healthy: &'s [GroupId],
    /// The state of each running replica of those groups.
    states: &'s [(GroupId, &'w ReplicaState)],
}

impl RunningGroups<'_, '_> {
    fn nodes(&self, group: GroupId) -> &[NodeId] {
        self.members.get(&group).map_or(&[], Vec::as_slice)
    }

    fn quorum_nodes(&self, group: GroupId) -> &[NodeId] {
        self.quorum_members.get(&group).map_or(&[], Vec::as_slice)
    }

    fn server(&self, node: NodeId) -> Option<&Server> {
        let Some(Process::Server(server)) = self.cluster.machine(node) else { return None };
        let server: &Server = server;
        Some(server)
    }

    fn servers(&self, group: GroupId) -> Vec<&Server> {
        self.nodes(group).iter().filter_map(|node| self.server(*node)).collect()
    }

    /// The group's leader or, during an election, every member that might become its leader.
    fn possible_leaders(&self, group: GroupId) -> Vec<NodeId> {
        let is_leader = |node: &NodeId| {
            self.server(*node).is_some_and(|server| server.local_leader(group).is_some())
        };
        let candidates = self.quorum_nodes(group);
        let leaders: Vec<NodeId> = candidates.iter().copied().filter(is_leader).collect();
        if leaders.is_empty() { candidates.to_vec() } else { leaders }
    }

    fn stores(&self, group: GroupId) -> Vec<&GroupStore> {
        let replicas = self.states.iter().filter(|(other, _)| *other == group);
        replicas.map(|(_, state)| &state.store).collect()
    }

    /// Whether the links between the two groups allow the migration of `epoch` to continue.
    fn can_transfer(&self, shard: ShardId, epoch: u32, source: GroupId, target: GroupId) -> bool {
        // The first chunk may hold the whole shard. Only if it did not must the target get through
        // to the source, to acknowledge a chunk or to fetch a key.
        let needs_reply = self.stores(target).iter().any(|store| {
            store.serves(shard) || store.copy_cursor(shard, epoch) != CopyCursor::default()
        });
        let is_cut = |from: NodeId, to: NodeId| {
            self.cluster.is_link_dead(from, to)
                || (needs_reply && self.cluster.is_link_dead(to, from))
        };
        let receivers = self.possible_leaders(target);
        let reaches_target = |from: NodeId| receivers.iter().any(|to| !is_cut(from, *to));
        self.possible_leaders(source).into_iter().any(reaches_target)
    }

    /// Whether the group has the configuration of `epoch`, or can ask a controller for it. A
    /// controller that is cut off from its quorum can supply only what it already has.
    fn can_learn(&self, group: GroupId, epoch: u32) -> bool {
        let has_epoch = |node: NodeId| {
            self.server(node).is_some_and(|server| server.latest_config().epoch >= epoch)
        };
        let can_ask = |node: NodeId, controller: NodeId| {
            !self.cluster.are_disconnected(node, controller)
                && (has_epoch(controller) || self.quorum_nodes(CONTROLLER).contains(&controller))
        };
        self.possible_leaders(group).into_iter().any(|node| {
            has_epoch(node)
                || self.nodes(CONTROLLER).iter().any(|controller| can_ask(node, *controller))
        })
    }

    fn is_paused(&self, shard: ShardId, source: GroupId) -> bool {
        self.servers(source).iter().all(|server| server.is_migration_paused(shard))
    }

    /// Whether `target` cannot advance to `epoch`, because it awaits a shard that cannot arrive.
    fn is_stalled_before(&self, target: GroupId, epoch: u32) -> bool {
        let (mut stores, servers) = (self.stores(target), self.servers(target));
        let current_epoch = stores.iter().map(|store| store.epoch()).max().unwrap_or(epoch);
        if current_epoch >= epoch {
            return false;
        }
        // Only the most advanced replicas tell what the group awaits. The source of each awaited
        // shard is its owner in the configuration before theirs.
        stores.retain(|store| store.epoch() == current_epoch);
        let mut history = servers.iter().flat_map(|server| server.configurations());
        let Some(previous) = history.find(|config| config.epoch + 1 == current_epoch) else {
            return false;
        };
        let is_blocked = |shard: ShardId, source: GroupId| {
            !self.healthy.contains(&source)
                || !self.can_transfer(shard, current_epoch, source, target)
                || !self.can_learn(source, current_epoch)
                || self.is_paused(shard, source)
        };
        previous.shards().any(|shard| {
            stores.iter().all(|store| store.awaits(shard))
                && previous.owner(shard).is_some_and(|source| is_blocked(shard, source))
        })
    }

    /// The reason why the frozen shard cannot reach its target; `None` if it is on its way.
    fn obstacle(&self, handoff: &OutgoingShard<KvService>) -> Option<&'static str> {
        if !self.healthy.contains(&handoff.to) {
            Some(NO_QUORUM)
        } else if !self.can_transfer(handoff.shard, handoff.epoch, handoff.from, handoff.to) {
            Some("a shard is frozen for a migration, but its source cannot reach its target")
        } else if !self.can_learn(handoff.to, handoff.epoch) {
            Some("a shard is frozen for a migration, but its target cannot reach a controller")
        } else if self.is_stalled_before(handoff.to, handoff.epoch) {
            Some("a shard is frozen for a migration, but an earlier one to its target is blocked")
        } else {
            // A target that already serves the shard fetches keys on demand, even during a pause.
            let is_served = self.stores(handoff.to).iter().any(|store| store.serves(handoff.shard));
            (!is_served && self.is_paused(handoff.shard, handoff.from))
                .then_some("a shard is frozen for a migration that is paused")
        }
    }

    /// The reason why one of the ledger's keys cannot be served; `None` if all can.
    /// `is_holder_down` says whether some group that holds keys lacks a quorum.
    fn unavailable_key(
        &self,
        ledger: &ReplicaLedger,
        is_holder_down: bool,
    ) -> Option<&'static str> {
        // A replica that has yet to adopt its group's configuration may believe that it still
        // serves.
        let is_current = |group: GroupId, epoch: u32| {
            self.states.iter().all(|(other, state)| *other != group || state.store.epoch() <= epoch)
        };
        let current_states: Vec<&ReplicaState> = self
            .states
            .iter()
            .filter(|(group, state)| is_current(*group, state.store.epoch()))
            .map(|(_, state)| *state)
            .collect();
        // A key that nobody serves depends on its latest handoff or, without one, on a group that
        // is down.
        let key_outage = |key: &Key| {
            if current_states.iter().any(|state| serves(state, key)) {
                return None;
            }
            let handoffs = self.states.iter().flat_map(|(_, state)| state.store.outgoing_shards());
            let with_key = handoffs.filter(|handoff| handoff.data.item(key).is_some());
            match with_key.max_by_key(|handoff| handoff.epoch) {
                Some(handoff) => self.obstacle(handoff),
                None => is_holder_down.then_some(NO_QUORUM),
            }
        };
        ledger.live_versions().find_map(|(key, _)| key_outage(key))
    }
}

/// Those `running` members of a group with a quorum that are on the quorum's side of a partition.
fn members_with_quorum(
    running: &BTreeMap<NodeId, &Node<ShardsApp>>,
    cluster: ClusterView<'_, Process>,
) -> Vec<NodeId> {
    // A member is on the quorum's side if the members that it reaches form a quorum. If it reaches
    // all of them, that is known already.
    let is_with_quorum = |node: &NodeId| {
        let mut reachable = running.clone();
        reachable.retain(|peer, _| peer == node || !cluster.are_disconnected(*node, *peer));
        reachable.len() == running.len()
            || has_reachable_quorum(&reachable, |from, to| cluster.are_disconnected(from, to))
    };
    running.keys().copied().filter(is_with_quorum).collect()
}

/// Whether a group that holds keys could elect a leader, but has none. A group without a quorum is
/// left to `outage`, which knows whether another group has taken over its keys.
pub(crate) fn awaits_leader(cluster: ClusterView<'_, Process>, ledger: &ReplicaLedger) -> bool {
    let mut running_by_group: BTreeMap<GroupId, BTreeMap<_, _>> = BTreeMap::new();
    for node in cluster.nodes() {
        let Some(Process::Server(server)) = cluster.running_machine(node) else { continue };
        for (group, replica) in server.replicas() {
            running_by_group.entry(group).or_default().insert(node, replica.node());
        }
    }
    let are_disconnected = |from, to| cluster.are_disconnected(from, to);
    running_by_group.iter().any(|(group, running)| {
        !has_leader_with_quorum(running, are_disconnected)
            && has_reachable_quorum(running, are_disconnected)
            && ledger.usage(ledger_id(*group)).keys > 0
    })
}

/// The reason why some key cannot be served now; `None` if all keys are available.
pub(crate) fn outage(
    monitor: &ShardCheckers,
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) -> Option<&'static str> {
    if monitor.has_lost_misplaced_value() {
        return Some("an acknowledged write went to the wrong place, and no group can serve it");
    }
    if monitor.has_unreachable_value(ledger) {
        return Some("the owner of a key lacks its acknowledged value, and is not waiting for it");
    }
    if monitor.has_stuck_key {
        return Some("a key depends on a group that waits for a shard which nobody will send");
    }
    quorum_or_handoff_outage(cluster, ledger)
}

/// The reason why a lost quorum or a blocked handoff makes some key unavailable, if one does.
fn quorum_or_handoff_outage(
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) -> Option<&'static str> {
    // Collect the running replicas of each group.
    let mut running_by_group: BTreeMap<GroupId, BTreeMap<_, _>> = BTreeMap::new();
    let mut states: Vec<(GroupId, &ReplicaState)> = Vec::new();
    for node in cluster.nodes() {
        let Some(Process::Server(server)) = cluster.machine(node) else { continue };
        for (group, replica) in server.replicas() {
            let running = running_by_group.entry(group).or_default();
            if cluster.running_machine(node).is_some() {
                running.insert(node, replica.node());
                let state: &ReplicaState = replica.state();
                states.push((group, state));
            }
        }
    }
    // Find the groups that have a quorum, and note whether any other group holds keys.
    let mut healthy_groups: Vec<GroupId> = Vec::new();
    let mut is_holder_down = false;
    for (group, running) in &running_by_group {
        if has_reachable_quorum(running, |from, to| cluster.are_disconnected(from, to)) {
            healthy_groups.push(*group);
        } else {
            is_holder_down |= ledger.usage(ledger_id(*group)).keys > 0;
        }
    }
    states.retain(|(group, _)| healthy_groups.contains(group));
    let handoffs = || states.iter().flat_map(|(_, state)| state.store.outgoing_shards());
    if !is_holder_down && handoffs().next().is_none() {
        return None;
    }
    // Some group is down or some shard is frozen. Find out which nodes could carry a handoff on.
    let members = running_by_group
        .iter()
        .map(|(group, running)| (*group, running.keys().copied().collect()))
        .collect();
    let quorum_members = healthy_groups
        .iter()
        .map(|group| (*group, members_with_quorum(&running_by_group[group], cluster)))
        .collect();
    let groups = RunningGroups {
        cluster,
        members,
        quorum_members,
        healthy: &healthy_groups,
        states: &states,
    };
    if !is_holder_down && handoffs().all(|handoff| groups.obstacle(handoff).is_none()) {
        return None;
    }
    groups.unavailable_key(ledger, is_holder_down)
}
