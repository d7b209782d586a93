//! Counts the copies of each key for the `replicated` invariant.
//!
//! The ledger treats a Raft group as one holder, so copies are counted on the disks instead. The
//! disk of a crashed node still counts.

use super::configuration::CONTROLLER;
use super::{Config, Process, ReplicaState, ShardsApp};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_raft::host::GroupId;
use shardlab_raft::{App, Durable, EntryData, Index, Log};
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ledger::ReplicaLedger;
use shardlab_storage::{Key, Version};

/// The number of live keys whose acknowledged version no group stores on enough disks.
pub(super) fn under_replicated(
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) -> Option<u64> {
    let replicas = cluster.nodes().find_map(|node| match cluster.config(node)? {
        Config::Server(config) => {
            Some(config.sharding.layout.initial_config.groups.first()?.machines.len())
        }
        Config::Client(_) => None,
    })?;
    let groups: Vec<_> =
        disks_by_group(cluster).values().map(|disks| replay_group(disks)).collect();
    let lacks_copies = |(key, version): &(&Key, Version)| {
        groups
            .iter()
            .all(|states| states.iter().filter(|it| stores(it, key, *version)).count() < replicas)
    };
    Some(ledger.live_versions().filter(lacks_copies).count() as u64)
}

/// The persistent state of each data replica, without its corrupt records.
fn disks_by_group(cluster: ClusterView<'_, Process>) -> BTreeMap<GroupId, Vec<Durable<ShardsApp>>> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let replicas =
        cluster.nodes().filter_map(|node| cluster.durable(node)).flat_map(|it| &it.groups);
    for (group, storage) in replicas.filter(|(group, _)| **group != CONTROLLER) {
        groups.entry(*group).or_default().push(storage.disk.recover().durable);
    }
    groups
}

fn replay_group(disks: &[Durable<ShardsApp>]) -> Vec<Rc<ReplicaState>> {
    let Some(newest) = disks.iter().max_by_key(|disk| disk.log.last()) else { return Vec::new() };
    disks.iter().map(|disk| replay(disk, &newest.log)).collect()
}

/// Applies the disk's log to its snapshot, up to the first entry that conflicts with `newest`.
fn replay(disk: &Durable<ShardsApp>, newest: &Log<ShardsApp>) -> Rc<ReplicaState> {
    let (applied, mut state) = match &disk.snapshot {
        Some(snapshot) => (snapshot.last_included.index, snapshot.state.clone()),
        None => (Index(0), ShardsApp::initial_state()),
    };
    for (index, entry) in disk.log.iter_from(applied.next()) {
        if newest.term(index).is_some_and(|term| term != entry.term) {
            break;
        }
        if let EntryData::Command(command) = &entry.data {
            ShardsApp::apply(&mut state, index, command, &());
        }
    }
    state
}

fn stores(state: &ReplicaState, key: &Key, version: Version) -> bool {
    let store = &state.store;
    let local = store.configuration().and_then(|config| store.shard(config.shard(key)));
    let shards = store.outgoing_shards().map(|it| &it.data).chain(local.map(|it| &it.data));
    shards.filter_map(|data| data.item(key)).any(|item| item.version >= version)
}
