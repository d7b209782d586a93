//! Finds a key that cannot be served, because a group on which it depends lacks a quorum.
//!
//! A key depends on the group that holds it, and during a handoff also on the group that is to
//! receive it. For example, if g1 has frozen a shard for g2 and g2 is down, the shard's keys are
//! unavailable although g1 has them all. Conversely, once g2 serves them, it does not matter that g1
//! is down and cannot delete its copy. A partition between the two groups blocks a handoff too, as does
//! a pause, or a target that cannot learn of the handoff because it reaches no controller.
//!
//! The invariant asks after every event, so keys are examined only while some group lacks a quorum
//! or some handoff is blocked.

use super::configuration::{CONTROLLER, ShardId};
use super::metrics::ledger_id;
use super::{KvService, Process, ReplicaState};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_raft::host::GroupId;
use shardlab_raft::invariants::has_reachable_quorum;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ledger::ReplicaLedger;
use shardlab_sharding::store::OutgoingShard;
use shardlab_storage::Key;

const NO_QUORUM: &str = "no replica of some group reaches a majority of its voters";

fn serves(state: &ReplicaState, key: &Key) -> bool {
    let store = &state.store;
    let data = store.configuration().and_then(|config| store.served_shard(config.shard(key)));
    data.is_some_and(|data| data.item(key).is_some())
}

pub(super) fn outage(
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) -> Option<&'static str> {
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
    let nodes_of = |group: GroupId| {
        running_by_group.get(&group).into_iter().flat_map(|running| running.keys().copied())
    };
    let can_reach = |source: GroupId, target: GroupId| {
        let reaches_target = |from| nodes_of(target).any(|to| !cluster.are_disconnected(from, to));
        nodes_of(source).any(reaches_target)
    };
    let servers_of = |group: GroupId| {
        nodes_of(group).filter_map(|node| match cluster.machine(node)? {
            Process::Server(server) => Some(server),
            Process::Client(_) => None,
        })
    };
    let can_learn = |target: GroupId, epoch: u32| {
        let reaches_controller =
            |from| nodes_of(CONTROLLER).any(|to| !cluster.are_disconnected(from, to));
        servers_of(target).any(|server| server.latest_config().epoch >= epoch)
            || nodes_of(target).any(reaches_controller)
    };
    // A target that already serves the shard fetches missing keys on demand, even during a pause.
    let is_paused = |shard: ShardId, source: GroupId, target: GroupId| {
        servers_of(source).all(|server| server.is_migration_paused(shard))
            && !states.iter().any(|(group, state)| *group == target && state.store.serves(shard))
    };
    let obstacle = |handoff: &OutgoingShard<KvService>| {
        if !healthy_groups.contains(&handoff.to) {
            Some(NO_QUORUM)
        } else if !can_reach(handoff.from, handoff.to) {
            Some("a shard is frozen for a migration, but its source cannot reach its target")
        } else if !can_learn(handoff.to, handoff.epoch) {
            Some("a shard is frozen for a migration, but its target cannot reach a controller")
        } else {
            is_paused(handoff.shard, handoff.from, handoff.to)
                .then_some("a shard is frozen for a migration that is paused")
        }
    };
    if !is_holder_down && handoffs().all(|handoff| obstacle(handoff).is_none()) {
        return None;
    }

    // A replica that has yet to adopt its group's configuration may believe that it still serves.
    let is_current = |group: GroupId, epoch: u32| {
        states.iter().all(|(other, state)| *other != group || state.store.epoch() <= epoch)
    };
    let current_states: Vec<&ReplicaState> = states
        .iter()
        .filter(|(group, state)| is_current(*group, state.store.epoch()))
        .map(|(_, state)| *state)
        .collect();
    let key_outage = |key: &Key| {
        if current_states.iter().any(|state| serves(state, key)) {
            return None;
        }
        let with_key = handoffs().filter(|handoff| handoff.data.item(key).is_some());
        match with_key.max_by_key(|handoff| handoff.epoch) {
            Some(handoff) => obstacle(handoff),
            None => is_holder_down.then_some(NO_QUORUM),
        }
    };
    ledger.live_versions().find_map(|(key, _)| key_outage(key))
}
