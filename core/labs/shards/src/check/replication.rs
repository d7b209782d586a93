//! Finds writes that are lost or have too few copies, by reading the cluster's disks.
//!
//! The ledger treats a Raft group as one holder and learns only from trace events. That is not
//! enough once a disk is lost. For example, if n3 is down during a write and the disks of n1 and n2
//! are then wiped, the group still has a replica, but not the write. This module therefore rebuilds
//! each replica's state, by replaying its log on its snapshot, and looks for the write there. A
//! member that has yet to log the preloaded keys counts with its initial copy of them
//! (`preload.rs`).
//!
//! A write is *lost* if no replica has it, not even one on a crashed node (`SurvivingLogs`). A
//! write is *under-replicated* if fewer running nodes have it than a group has replicas.
//!
//! Raft acknowledges a write once a majority has it, so a run that ends under load usually catches
//! some follower a few entries behind. To tell that from a failure, `under_replicated` also names
//! the groups in which the missing copies can still arrive. All members of those groups are running
//! and connected. Their logs are intact too, which matters because a node repairs corruption only
//! when it restarts. `ShardCheckers::is_replicating` gives these groups a second to catch up.
//!
//! The [crate documentation](crate) defines the ledger and preloaded keys.

use super::preload::initial_copy;
use crate::configuration::{CONTROLLER, ReplicaGroup};
use crate::system::data::ShardData;
use crate::{Config, Process, ReplicaState, ShardsApp};
use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::{self, GroupId};
use shardlab_raft::{App, Durable, EntryData, Index, IndexedEntry, Log, Membership};
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ledger::ReplicaLedger;
use shardlab_storage::{Item, Key, Value, Version};

/// A key whose acknowledged version no group stores on enough running nodes.
pub(crate) struct UnderReplicatedKey {
    /// When the key's latest acknowledged write began.
    pub(crate) written_at: Time,
    /// The groups that have the version, and whose missing copies nothing prevents from arriving.
    pub(crate) replicating_groups: Vec<GroupId>,
}

/// The node's disk, including the writes that a lying disk has acknowledged but not yet synced. The
/// node cannot tell those from durable ones, and only a crash loses them.
pub(crate) fn acknowledged_disk<'w>(
    cluster: &ClusterView<'w, Process>,
    node: NodeId,
) -> Option<Cow<'w, host::Durable<ShardsApp>>> {
    let unsynced = cluster.acked_unsynced_state(node).map(Cow::Owned);
    unsynced.or_else(|| cluster.durable(node).map(Cow::Borrowed))
}

/// Whether `replicas` running nodes host the group and can all reach each other.
fn is_fully_connected(cluster: ClusterView<'_, Process>, group: GroupId, replicas: usize) -> bool {
    let is_member = |node: &NodeId| match cluster.running_machine(*node) {
        Some(Process::Server(server)) => server.replica(group).is_some(),
        Some(Process::Client(_)) | None => false,
    };
    let members: Vec<NodeId> = cluster.nodes().filter(is_member).collect();
    let reaches_all = |from: &NodeId| {
        members.iter().all(|to| to == from || !cluster.are_disconnected(*from, *to))
    };
    members.len() >= replicas && members.iter().all(reaches_all)
}

/// Whether some running replica of the group has a log that corruption has cut short.
fn has_corrupt_log(cluster: ClusterView<'_, Process>, group: GroupId) -> bool {
    let running = cluster.nodes().filter(|node| cluster.running_machine(*node).is_some());
    running.filter_map(|node| acknowledged_disk(&cluster, node)).any(|disk| {
        disk.groups.get(&group).is_some_and(|storage| storage.disk.loses_entries_on_recovery())
    })
}

/// The Raft membership in the most up-to-date log of the group's running or paused replicas; `None`
/// if none of them knows it. The controller's configuration is no substitute, because it names the
/// destination of a replica move before that node has any data.
pub(crate) fn raft_membership(
    cluster: &ClusterView<'_, Process>,
    group: GroupId,
) -> Option<Rc<Membership>> {
    let replicas = cluster.nodes().filter_map(|node| match cluster.machine(node)? {
        Process::Server(server) => server.replica(group),
        Process::Client(_) => None,
    });
    let newest = replicas.max_by_key(|replica| replica.node().log().last())?;
    let members = newest.node().members();
    (!members.voters.is_empty()).then(|| Rc::clone(members))
}

/// The keys whose acknowledged version is on fewer running nodes than a group has replicas. A
/// deleted key counts only while some replica still has an older value. `None` if the cluster has
/// no data group.
pub(crate) fn under_replicated(
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) -> Option<Vec<UnderReplicatedKey>> {
    let initial_groups = cluster.nodes().find_map(|node| match cluster.config(node)? {
        Config::Server(config) => Some(&config.sharding.layout.initial_config.groups),
        Config::Client(_) => None,
    })?;
    let replicas = initial_groups.first()?.machines.len();
    let groups = running_states(cluster, initial_groups);
    let has_value = |key: &Key| {
        let shards = groups.values().flatten().flat_map(|state| shard_contents(state));
        shards.filter_map(|data| data.item(key)).any(|item| item.value != Value::Tombstone)
    };
    let lacks_copies = |(key, version): &(&Key, Version)| {
        let has_enough = groups.values().any(|states| {
            states.iter().filter(|state| stores(state, key, *version)).count() >= replicas
        });
        // The value that replaced a misplaced write may be older and yet have a higher version, so
        // a lost write can appear to have enough copies.
        let is_missing = !has_enough || ledger.is_reported_lost(key);
        // A missing tombstone does harm only if there is an old value that could come back.
        let is_deleted = ledger.latest_ack(key).is_some_and(|ack| ack.is_tombstone);
        is_missing && (!is_deleted || has_value(key))
    };
    // In these groups, a missing copy is merely on its way.
    let healthy: Vec<GroupId> = groups
        .keys()
        .copied()
        .filter(|group| is_fully_connected(cluster, *group, replicas))
        .filter(|group| !has_corrupt_log(cluster, *group))
        .collect();
    let describe = |(key, version): (&Key, Version)| {
        let has_version =
            |group: &GroupId| groups[group].iter().any(|state| stores(state, key, version));
        UnderReplicatedKey {
            written_at: ledger.latest_ack(key).map_or(Time::ZERO, |ack| ack.last_write_start),
            replicating_groups: healthy.iter().copied().filter(has_version).collect(),
        }
    };
    Some(ledger.acked_versions().filter(lacks_copies).map(describe).collect())
}

/// The state of every running data replica, rebuilt from its disk or from its initial copy.
fn running_states(
    cluster: ClusterView<'_, Process>,
    initial_groups: &[ReplicaGroup],
) -> BTreeMap<GroupId, Vec<Rc<ReplicaState>>> {
    let mut groups: BTreeMap<GroupId, Vec<Rc<ReplicaState>>> = disks_by_group(cluster)
        .iter()
        .map(|(group, disks)| (*group, replay_group(disks)))
        .collect();
    for group in initial_groups {
        let running =
            group.machines.iter().filter(|node| cluster.running_machine(**node).is_some());
        let copies = running.filter_map(|node| initial_copy(&cluster, *node, group.id));
        groups.entry(group.id).or_default().extend(copies);
    }
    groups
}

/// The persistent state of each running data replica, without its corrupt records.
fn disks_by_group(cluster: ClusterView<'_, Process>) -> BTreeMap<GroupId, Vec<Durable<ShardsApp>>> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let running = cluster.nodes().filter(|node| cluster.running_machine(*node).is_some());
    for disk in running.filter_map(|node| acknowledged_disk(&cluster, node)) {
        for (group, storage) in disk.groups.iter().filter(|(group, _)| **group != CONTROLLER) {
            groups.entry(*group).or_default().push(storage.disk.recover().durable);
        }
    }
    groups
}

/// The logs from which each group, including the controller, could still recover its state.
pub(crate) struct SurvivingLogs(BTreeMap<GroupId, Vec<Durable<ShardsApp>>>);

impl SurvivingLogs {
    pub(crate) fn read(cluster: &ClusterView<'_, Process>) -> Self {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for node in cluster.nodes() {
            // A running node still has in memory what its disk has not synced or has corrupted.
            let is_running = cluster.machine(node).is_some();
            let Some(disk) = acknowledged_disk(cluster, node) else { continue };
            for (group, storage) in &disk.groups {
                let log =
                    if is_running { storage.disk.clone() } else { storage.disk.recover().durable };
                groups.entry(*group).or_default().push(log);
            }
        }
        Self(groups)
    }

    /// The state of each surviving replica of the group.
    pub(crate) fn states(&self, group: GroupId) -> Vec<Rc<ReplicaState>> {
        self.0.get(&group).map_or_else(Vec::new, |disks| replay_group(disks))
    }

    /// The state of each data group according to its most up-to-date log.
    pub(crate) fn newest_states(&self) -> BTreeMap<GroupId, Rc<ReplicaState>> {
        let newest_state = |group: GroupId| {
            let newest = self.newest_disk(group)?;
            Some((group, replay(newest, &newest.log)))
        };
        self.data_groups().filter_map(newest_state).collect()
    }

    fn newest_disk(&self, group: GroupId) -> Option<&Durable<ShardsApp>> {
        self.0.get(&group)?.iter().max_by_key(|disk| disk.log.last())
    }

    /// The last index of the group's most up-to-date log; zero if it has none.
    pub(crate) fn last_index(&self, group: GroupId) -> Index {
        let last_entries = self.0.get(&group).into_iter().flatten().map(|disk| disk.log.last());
        last_entries.max().map_or(Index(0), |entry| entry.index)
    }

    /// The state of every surviving replica of every data group.
    pub(crate) fn data_states(&self) -> Vec<Rc<ReplicaState>> {
        self.data_groups().flat_map(|group| self.states(group)).collect()
    }

    fn data_groups(&self) -> impl Iterator<Item = GroupId> {
        self.0.keys().copied().filter(|group| *group != CONTROLLER)
    }
}

/// The live keys whose acknowledged version none of the `states` has.
pub(crate) fn lost_keys(states: &[Rc<ReplicaState>], ledger: &ReplicaLedger) -> Vec<Key> {
    let is_lost =
        |(key, version): &(&Key, Version)| !states.iter().any(|state| stores(state, key, *version));
    ledger.live_versions().filter(is_lost).map(|(key, _)| key.clone()).collect()
}

/// An acknowledged delete that no replica has, so that the deleted value has come back.
pub(crate) struct LostDelete {
    pub(crate) tombstone: Item,
    pub(crate) old_value: Item,
}

/// The acknowledged deletes that none of the `states` has, although some still has the old value.
pub(crate) fn lost_deletes(states: &[Rc<ReplicaState>], ledger: &ReplicaLedger) -> Vec<LostDelete> {
    let lost_delete = |item: &Item| {
        let ack = ledger.latest_ack(&item.key).filter(|ack| ack.is_tombstone)?;
        let is_lost = item.value != Value::Tombstone
            && !states.iter().any(|state| stores(state, &item.key, ack.version));
        is_lost.then(|| LostDelete {
            tombstone: Item {
                key: item.key.clone(),
                version: ack.version,
                value: Value::Tombstone,
            },
            old_value: item.clone(),
        })
    };
    let shards = states.iter().flat_map(|state| shard_contents(state));
    shards.flat_map(ShardData::items).filter_map(lost_delete).collect()
}

/// The shards that a replica serves or has yet to hand over. A region that is left over from a
/// skipped merge is omitted, because no request reaches it.
fn shard_contents(state: &ReplicaState) -> impl Iterator<Item = &ShardData> {
    let range_config = state.store.configuration().filter(|config| config.regions.is_some());
    let is_left_over = move |id| range_config.is_some_and(|config| config.owner(id).is_none());
    let reachable = state.store.shards().filter(move |(id, _)| !is_left_over(*id));
    let local = reachable.map(|(_, shard)| &*shard.data);
    local.chain(state.store.outgoing_shards().map(|outgoing| &*outgoing.data))
}

/// The state of each of one group's replicas, without the entries that its newest log has replaced.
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
    for IndexedEntry { index, entry } in disk.log.iter_from(applied.next()) {
        if newest.term(index).is_some_and(|term| term != entry.term) {
            break;
        }
        if let EntryData::Command(command) = &entry.data {
            ShardsApp::apply(&mut state, index, command, &());
        }
    }
    state
}

/// Whether the replica has this version of the key or a later one, even in a frozen shard.
fn stores(state: &ReplicaState, key: &Key, version: Version) -> bool {
    let store = &state.store;
    let local = store.configuration().and_then(|config| store.shard(config.shard(key)));
    let shards = store
        .outgoing_shards()
        .map(|outgoing| &outgoing.data)
        .chain(local.map(|shard| &shard.data));
    shards.filter_map(|data| data.item(key)).any(|item| item.version >= version)
}
