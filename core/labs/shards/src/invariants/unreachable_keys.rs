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
//! A key is examined when its write is acknowledged. It is examined again whenever its shard has
//! changed (see [`PendingChecks`]), and once more at the end of the run.
//!
//! The [crate documentation](crate) defines the ledger, owners and versions.

use crate::Process;
use crate::app::ApplyResult;
use crate::configuration::{Configuration, ShardId};
use crate::store::{GroupStore, ShardPhase};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ledger::{LatestAck, ReplicaLedger};
use shardlab_sharding::applied::AppliedIndexes;
use shardlab_storage::{Item, Key, Value};

/// The shards and keys that must be examined as soon as their owner can be judged.
///
/// Examining every key at each step of each migration would dominate a large run. However, a key
/// stays within reach as long as nothing happens to its shard. For example, a move of s0 makes only
/// s0 pending, and its keys are examined once, when the new owner has received all of them.
#[derive(Clone, Debug, Default)]
pub(super) struct PendingChecks {
    shards: BTreeSet<ShardId>,
    /// Keys whose owner could not be judged when their write was acknowledged.
    keys: BTreeSet<Key>,
}

impl PendingChecks {
    /// Notes the shards that an entry of `group` affects. `latest` is the configuration before it.
    pub(super) fn record_entry(
        &mut self,
        group: GroupId,
        result: &ApplyResult,
        latest: &Configuration,
    ) {
        // A change in another group matters only once a configuration makes that group the owner.
        let mut add_if_owned = |shard: ShardId| {
            if latest.owner(shard) == Some(group) {
                self.shards.insert(shard);
            }
        };
        match result {
            ApplyResult::Configured(next) => {
                self.shards.retain(|shard| next.owner(*shard).is_some());
                self.shards
                    .extend(next.shards().filter(|shard| is_reassigned(*shard, latest, next)));
            }
            ApplyResult::Adopted(transition) => {
                transition
                    .started
                    .iter()
                    .chain(&transition.stopped)
                    .copied()
                    .for_each(add_if_owned);
            }
            ApplyResult::Installed(installed) => add_if_owned(installed.chunk.shard),
            ApplyResult::Copied(chunk) | ApplyResult::ChecksumMismatch(chunk) => {
                add_if_owned(chunk.shard);
            }
            ApplyResult::Released { outgoing, .. } => add_if_owned(outgoing.shard),
            ApplyResult::IncomingAborted { shard, .. }
            | ApplyResult::OutgoingAborted { shard, .. } => add_if_owned(*shard),
            ApplyResult::NoOp
            | ApplyResult::Rejected(..)
            | ApplyResult::Bootstrapped(_)
            | ApplyResult::Service(_) => {}
        }
    }

    /// Notes the key of an acknowledged write, unless its owner can be judged at once.
    pub(super) fn record_write(
        &mut self,
        key: &Key,
        latest: &Configuration,
        stores: &BTreeMap<GroupId, &GroupStore>,
    ) {
        if !can_judge(latest.shard(key), latest, stores) {
            self.keys.insert(key.clone());
        }
    }

    /// Removes the checks whose owner can now be judged, and returns the keys that they cover.
    pub(super) fn take_ready(
        &mut self,
        latest: &Configuration,
        stores: &BTreeMap<GroupId, &GroupStore>,
        ledger: &ReplicaLedger,
    ) -> Vec<Key> {
        let is_ready = |shard: ShardId| can_judge(shard, latest, stores);
        let mut keys: Vec<Key> =
            self.keys.extract_if(.., |key| is_ready(latest.shard(key))).collect();
        let shards: BTreeSet<ShardId> =
            self.shards.extract_if(.., |shard| is_ready(*shard)).collect();
        if !shards.is_empty() {
            let all_keys = ledger.acked_versions().map(|(key, _)| key);
            keys.extend(all_keys.filter(|key| shards.contains(&latest.shard(key))).cloned());
        }
        keys
    }
}

/// Whether `next` gives the shard another owner or another range of keys.
fn is_reassigned(shard: ShardId, previous: &Configuration, next: &Configuration) -> bool {
    let tables = previous.regions.as_ref().zip(next.regions.as_ref());
    previous.owner(shard) != next.owner(shard)
        || tables.is_some_and(|(before, after)| before.bounds(shard) != after.bounds(shard))
}

/// Whether the shard's owner has adopted the `latest` configuration and expects no more data for it.
fn can_judge(
    shard: ShardId,
    latest: &Configuration,
    stores: &BTreeMap<GroupId, &GroupStore>,
) -> bool {
    latest.owner(shard).and_then(|owner| stores.get(&owner)).is_some_and(|store| {
        store.epoch() == latest.epoch
            && store.shard(shard).is_none_or(|local| local.phase == ShardPhase::Serving)
    })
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
