//! Finds acknowledged writes that the owner of their key lacks and is no longer waiting for.
//!
//! The ledger counts a write as safe while any group stores it, but requests reach only the shard
//! that the latest configuration names. For example, a group that skips a split keeps the right
//! half's keys in the old region, where nobody looks for them. Instead of following each such
//! history, this checker examines the owner's state. The owner must have adopted the latest
//! configuration, and must neither await nor fetch the shard. If it then lacks the write, the key
//! is lost until the owner is seen to have it again, as after a merge that undoes the split.
//!
//! Only applied state counts, because a logged entry may never commit. A later version stands in
//! for the acknowledged one, whether or not it was itself acknowledged.
//!
//! An owner that never saw the lost write counts its versions independently. For example, x = 1 is
//! lost at version 5, and the owner then stores x = 2 at version 3. Once that write is
//! acknowledged, it replaces the lost one despite its lower version. The same happens in a group
//! whose disks have all lost their latest entries, because its version counter is lost with them.
//!
//! A key is examined when its write is acknowledged. All keys are examined after a group has gained
//! or lost a shard, as often as the [`PassSchedule`] allows, and once more at the end of the run.
//!
//! The [crate documentation](crate) defines the ledger, owners and versions.

use crate::Process;
use crate::configuration::Configuration;
use crate::store::{GroupStore, ShardPhase};
use alloc::collections::{BTreeMap, BTreeSet};
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ledger::{LatestAck, ReplicaLedger};
use shardlab_sharding::applied::AppliedIndexes;
use shardlab_storage::{Item, Key, Value};

/// Decides when to make a pass over all keys.
///
/// A pass for each step of each migration would dominate a run with many keys. The passes therefore
/// examine at most one key per trace event on average. A small run is still checked at every step,
/// whereas a large one may notice a loss late, or miss one that is soon undone.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PassSchedule {
    /// Some group's shards have changed since the last pass.
    has_unchecked_change: bool,
    examined_keys: u64,
}

impl PassSchedule {
    pub(super) fn record_change(&mut self) {
        self.has_unchecked_change = true;
    }

    /// Whether a pass is needed and affordable at the trace event `seq`.
    pub(super) fn is_due(self, seq: u32) -> bool {
        self.has_unchecked_change && self.examined_keys <= u64::from(seq)
    }

    pub(super) fn record_pass(&mut self, key_count: usize) {
        self.has_unchecked_change = false;
        self.examined_keys += key_count as u64;
    }
}

/// Adds to `unreachable` those of the `keys` whose acknowledged write is out of reach under the
/// `latest` configuration, and removes those whose owner has it. A key whose owner cannot be judged
/// yet keeps its status, so that a new configuration does not hide a loss.
pub(super) fn update_unreachable_keys<'k>(
    unreachable: &mut BTreeSet<Key>,
    keys: impl Iterator<Item = &'k Key>,
    latest: &Configuration,
    stores: &BTreeMap<GroupId, &GroupStore>,
    ledger: &ReplicaLedger,
) {
    for key in keys {
        let store = latest.owner(latest.shard(key)).and_then(|owner| stores.get(&owner));
        let store = store.filter(|store| store.epoch() == latest.epoch);
        let Some((store, ack)) = store.zip(ledger.latest_ack(key)) else { continue };
        match lacks_write(store, key, ack) {
            Some(true) => {
                unreachable.insert(key.clone());
            }
            Some(false) => {
                unreachable.remove(key);
            }
            None => {}
        }
    }
}

/// Whether the owner's `store` holds `item` in place of an acknowledged write with a higher
/// version.
pub(super) fn replaces_lost_write(store: &GroupStore, item: &Item, ack: LatestAck) -> bool {
    let shard = store.configuration().and_then(|config| store.shard(config.shard(&item.key)));
    lacks_write(store, &item.key, ack) == Some(true)
        && shard.is_some_and(|shard| shard.data.item(&item.key) == Some(item))
}

/// Whether the `store` holds `item` or a later version of its key.
pub(super) fn has_write(store: &GroupStore, item: &Item) -> bool {
    let shard = store.configuration().and_then(|config| store.shard(config.shard(&item.key)));
    let stored = shard.and_then(|shard| shard.data.item(&item.key));
    stored.is_some_and(|stored| stored.version >= item.version)
}

/// Whether the store lacks the acknowledged write; `None` if the write may still be on its way.
fn lacks_write(store: &GroupStore, key: &Key, ack: LatestAck) -> Option<bool> {
    let config = store.configuration()?;
    let Some(shard) = store.shard(config.shard(key)) else { return Some(!ack.is_tombstone) };
    if shard.phase != ShardPhase::Serving {
        return None;
    }
    // A delete needs no tombstone as long as the key has no value.
    let item = shard.data.item(key);
    let has_value = item.is_some_and(|item| item.value != Value::Tombstone);
    let is_outdated = item.is_none_or(|item| item.version < ack.version);
    Some(is_outdated && (has_value || !ack.is_tombstone))
}

/// The store of each of the `groups` that has a running replica with all of the `applied` entries.
pub(super) fn up_to_date_stores<'w>(
    groups: impl Iterator<Item = GroupId>,
    applied: &AppliedIndexes,
    cluster: ClusterView<'w, Process>,
) -> BTreeMap<GroupId, &'w GroupStore> {
    let mut stores: BTreeMap<GroupId, &GroupStore> = BTreeMap::new();
    for group in groups {
        let mut replicas = cluster.nodes().filter_map(|node| match cluster.machine(node)? {
            Process::Server(server) => server.replica(group),
            Process::Client(_) => None,
        });
        // A replica that lags, or whose group has lost entries, may lack an acknowledged write.
        let highest = applied.highest(group);
        if let Some(replica) = replicas.find(|replica| replica.node().applied_index() >= highest) {
            stores.insert(group, &replica.state().store);
        }
    }
    stores
}

/// The store of the group's running replica that has applied the most entries in the latest term.
pub(super) fn newest_store(
    group: GroupId,
    cluster: ClusterView<'_, Process>,
) -> Option<&GroupStore> {
    let replicas = cluster.nodes().filter_map(|node| match cluster.machine(node)? {
        Process::Server(server) => server.replica(group),
        Process::Client(_) => None,
    });
    let newest =
        replicas.max_by_key(|replica| (replica.node().term(), replica.node().applied_index()))?;
    Some(&newest.state().store)
}
