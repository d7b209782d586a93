//! Collects what is left of the database at the end of a run, from memory or else from the disks.
//!
//! A shard that does not answer may merely be down, or its data may be gone. Clients cannot tell
//! the difference, but a checker can: it recovers the shard's Raft group from the most up-to-date
//! disk, as a restart would. For example, after `crash n2` the rows are all in n2's log, whereas
//! after `wipe n2` no disk has them.

use crate::Process;
use crate::system::service::SqlService;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_raft::host::GroupId;
use shardlab_raft::{App, Durable, EntryData, Index, IndexedEntry};
use shardlab_runtime::lab::ClusterView;
use shardlab_sharding::app::{ReplicaState, ShardsApp};
use shardlab_sharding::configuration::Configuration;
use shardlab_sharding::controller::Controller;
use shardlab_sharding::store::GroupStore;
use shardlab_sql::metadata::Metadata;
use shardlab_sql::shard::ShardStore;

type Application = ShardsApp<SqlService>;

/// Where the state of a replica was found, from the least to the most authoritative.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    /// The best disk of a group that has lost committed log entries.
    IncompleteDisk,
    Disk,
    /// A running replica that has applied its group's whole log.
    Memory,
}

#[derive(Debug)]
struct Replica {
    source: Source,
    state: Rc<ReplicaState<SqlService>>,
}

/// The copies of each shard that still exists somewhere. No list is empty.
pub(super) type ShardCopies = BTreeMap<usize, Vec<ShardStore>>;

/// All up-to-date running replicas, and one recovered replica of each group that has none.
#[derive(Debug)]
pub(super) struct FinalState {
    replicas: Vec<Replica>,
    /// The last log entry that each group is known to have committed.
    applied: BTreeMap<GroupId, Index>,
}

impl FinalState {
    /// `applied` has the last log entry that each group is known to have committed.
    pub(super) fn collect(
        cluster: &ClusterView<'_, Process>,
        applied: &BTreeMap<GroupId, Index>,
    ) -> Self {
        let mut replicas = Vec::new();
        let mut missing = applied.clone();
        for node in cluster.nodes() {
            let Some(Process::Server(server)) = cluster.machine(node) else { continue };
            for (group, replica) in server.replicas() {
                let index = replica.node().applied_index();
                let is_up_to_date = applied.get(&group).is_none_or(|committed| index >= *committed);
                if is_up_to_date {
                    let state = Rc::clone(replica.state());
                    replicas.push(Replica { source: Source::Memory, state });
                    missing.remove(&group);
                }
            }
        }
        for (group, committed) in missing {
            replicas.extend(best_disk(cluster, group).map(|disk| replay(&disk, committed)));
        }
        Self { replicas, applied: applied.clone() }
    }

    /// The state of `cluster` at some time after this one, in which a replica may have fallen
    /// behind.
    pub(super) fn collect_later(&self, cluster: &ClusterView<'_, Process>) -> Self {
        let mut applied = self.applied.clone();
        for node in cluster.nodes() {
            let Some(Process::Server(server)) = cluster.machine(node) else { continue };
            for (group, replica) in server.replicas() {
                let index = applied.entry(group).or_default();
                *index = replica.node().applied_index().max(*index);
            }
        }
        Self::collect(cluster, &applied)
    }

    /// The state of each running replica and each group that is down, unless its disk has lost
    /// committed log entries.
    pub(super) fn complete_groups(&self) -> impl Iterator<Item = &GroupStore<SqlService>> {
        let complete =
            self.replicas.iter().filter(|replica| replica.source > Source::IncompleteDisk);
        complete.map(|replica| &replica.state.store)
    }

    pub(super) fn running_groups(&self) -> impl Iterator<Item = &GroupStore<SqlService>> {
        let running = self.replicas.iter().filter(|replica| replica.source == Source::Memory);
        running.map(|replica| &replica.state.store)
    }

    /// One running replica of each shard that has any.
    pub(super) fn running_shards(&self) -> BTreeMap<usize, &ShardStore> {
        self.running_groups().flat_map(served_shards).collect()
    }

    /// The newest metadata that any controller still has.
    pub(super) fn metadata(&self) -> Option<&Metadata> {
        let states = self.replicas.iter().map(|replica| &replica.state.store.state);
        states
            .filter_map(|state| state.metadata.as_deref())
            .max_by_key(|metadata| metadata.revision)
    }

    /// The newest assignment of shards to groups that any controller still has.
    pub(super) fn configuration(&self) -> Option<&Rc<Configuration>> {
        let controllers = self.replicas.iter().map(|replica| &replica.state.controller);
        controllers.filter_map(Controller::latest_config).max_by_key(|config| config.epoch)
    }

    /// Whether the controllers have executed or rejected the operator's command with this ID.
    pub(super) fn has_processed(&self, command: u64) -> bool {
        self.replicas.iter().any(|replica| replica.state.controller.has_processed(command))
    }

    /// The surviving copies of each shard. During a migration's handover no group serves the shard,
    /// and the source's newest frozen copy counts. An incomplete disk is the last resort, because
    /// it may predate the shard's departure.
    pub(super) fn shard_copies(&self) -> ShardCopies {
        let (complete, incomplete): (Vec<_>, Vec<_>) =
            self.replicas.iter().partition(|replica| replica.source > Source::IncompleteDisk);
        let mut copies = ShardCopies::new();
        for (shard, store) in
            complete.iter().flat_map(|replica| served_shards(&replica.state.store))
        {
            copies.entry(shard).or_default().push(store.clone());
        }
        let mut frozen: Vec<_> =
            complete.iter().flat_map(|replica| replica.state.store.outgoing_shards()).collect();
        frozen.sort_by_key(|outgoing| core::cmp::Reverse(outgoing.epoch));
        let frozen = frozen.into_iter().map(|outgoing| (outgoing.shard.index(), &*outgoing.data));
        let outdated = incomplete.iter().flat_map(|replica| served_shards(&replica.state.store));
        for (shard, store) in frozen.chain(outdated) {
            copies.entry(shard).or_insert_with(|| [store.clone()].into());
        }
        copies
    }
}

/// The shards that a group serves, by index.
fn served_shards(group: &GroupStore<SqlService>) -> BTreeMap<usize, &ShardStore> {
    group.served().filter_map(|id| Some((id.index(), group.served_shard(id)?))).collect()
}

/// The most up-to-date log of a group by Raft's election rule, without its corrupt records.
fn best_disk(cluster: &ClusterView<'_, Process>, group: GroupId) -> Option<Durable<Application>> {
    let disks = cluster.nodes().filter_map(|node| {
        let unsynced = cluster.acked_unsynced_state(node);
        let storage = unsynced.as_ref().or(cluster.durable(node))?.groups.get(&group)?;
        Some(storage.disk.recover().durable)
    });
    disks.max_by_key(|disk| disk.log.last())
}

/// Rebuilds a replica from its snapshot and the log entries up to `committed`, as a restart would.
fn replay(disk: &Durable<Application>, committed: Index) -> Replica {
    let (mut state, last_included) = match &disk.snapshot {
        Some(snapshot) => (Rc::clone(&snapshot.state), snapshot.last_included.index),
        None => (Application::initial_state(), Index(0)),
    };
    let entries = disk.log.iter_from(Index(last_included.0 + 1));
    for IndexedEntry { index, entry } in entries.take_while(|indexed| indexed.index <= committed) {
        if let EntryData::Command(command) = &entry.data {
            Application::apply(&mut state, index, command, &());
        }
    }
    let is_complete = disk.log.last().index >= committed;
    Replica { source: if is_complete { Source::Disk } else { Source::IncompleteDisk }, state }
}
