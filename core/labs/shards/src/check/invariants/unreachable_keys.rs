//! Finds acknowledged writes that the owner of their key lacks and is no longer waiting for.
//!
//! The ledger counts a write as safe while any group stores it, but requests reach only the shard
//! that the latest configuration names. For example, a group that skips a split keeps the right
//! half's keys in the old region, where nobody looks for them.
//!
//! Many bugs can strand a key, so this checker examines their common result: the owner's state. An
//! owner is *ready* to be checked once it has adopted the latest configuration, and neither awaits
//! nor fetches the shard. No more data will then arrive, so a key is lost if a ready owner has
//! neither its acknowledged version nor a later one. The key counts as lost until the owner has it
//! again, as after a merge that undoes the split. Only applied state is examined, because a logged
//! entry may never commit.
//!
//! An owner that never saw the lost write counts its versions independently. For example, x = 1 is
//! lost at version 5, and the owner then stores x = 2 at version 3. Once that write is
//! acknowledged, it replaces the lost one despite its lower version. The same happens in a group
//! whose disks have all lost their latest entries, because its version counter is lost with them.
//!
//! A key is examined when its write is acknowledged, again whenever its shard has changed (see
//! [`PendingChecks`]), and once more at the end of the run.
//!
//! The [crate documentation](crate) defines the ledger, owners and versions.

use crate::Process;
use crate::configuration::{Configuration, ShardId};
use crate::system::app::ApplyResult;
use crate::system::store::{GroupStore, ShardPhase};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ledger::{LatestAck, ReplicaLedger};
use shardlab_sharding::applied::AppliedIndexes;
use shardlab_storage::{Item, Key, Value};

/// The shards and keys that must be examined as soon as their owner is ready.
///
/// Examining every key at each step of each migration would dominate a large run. However, a key
/// stays within reach as long as nothing happens to its shard. For example, a move of s0 makes only
/// s0 pending, and its keys are examined once, when the new owner has received all of them.
#[derive(Clone, Debug, Default)]
pub(super) struct PendingChecks {
    shards: BTreeSet<ShardId>,
    /// Keys whose owner was not ready when their write was acknowledged.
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

    /// Notes the key of an acknowledged write, unless its owner is ready already.
    pub(super) fn record_write(
        &mut self,
        key: &Key,
        latest: &Configuration,
        stores: &BTreeMap<GroupId, &GroupStore>,
    ) {
        if !is_owner_ready(latest.shard(key), latest, stores) {
            self.keys.insert(key.clone());
        }
    }

    /// Removes the checks whose owner is now ready, and returns the keys that they cover.
    pub(super) fn take_ready(
        &mut self,
        latest: &Configuration,
        stores: &BTreeMap<GroupId, &GroupStore>,
        ledger: &ReplicaLedger,
    ) -> Vec<Key> {
        let is_ready = |shard: ShardId| is_owner_ready(shard, latest, stores);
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

/// Whether the owner has adopted the `latest` configuration and expects no more of the shard.
fn is_owner_ready(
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
/// `latest` configuration, and removes those whose owner has it. A key whose owner is not ready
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
        match write_status(store, key, ack) {
            WriteStatus::Missing => {
                unreachable.insert(key.clone());
            }
            WriteStatus::Present => {
                unreachable.remove(key);
            }
            WriteStatus::Pending => {}
        }
    }
}

/// Whether the owner's `store` holds `item` in place of an acknowledged write with a higher
/// version.
pub(super) fn replaces_lost_write(store: &GroupStore, item: &Item, ack: LatestAck) -> bool {
    let shard = store.configuration().and_then(|config| store.shard(config.shard(&item.key)));
    write_status(store, &item.key, ack) == WriteStatus::Missing
        && shard.is_some_and(|shard| shard.data.item(&item.key) == Some(item))
}

/// Whether the `store` holds `item` or a later version of its key.
pub(super) fn has_write(store: &GroupStore, item: &Item) -> bool {
    let shard = store.configuration().and_then(|config| store.shard(config.shard(&item.key)));
    let stored = shard.and_then(|shard| shard.data.item(&item.key));
    stored.is_some_and(|stored| stored.version >= item.version)
}

/// The state of an acknowledged write at the owner of its key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WriteStatus {
    /// The owner reflects the write or a later one.
    Present,
    Missing,
    /// The owner has yet to receive all of the shard, so the write may still arrive.
    Pending,
}

fn write_status(store: &GroupStore, key: &Key, ack: LatestAck) -> WriteStatus {
    let Some(config) = store.configuration() else { return WriteStatus::Pending };
    let shard = store.shard(config.shard(key));
    if shard.is_some_and(|shard| shard.phase != ShardPhase::Serving) {
        return WriteStatus::Pending;
    }
    let item = shard.and_then(|shard| shard.data.item(key));
    let has_version = item.is_some_and(|item| item.version >= ack.version);
    // A delete needs no tombstone as long as the key has no value.
    let is_deleted = ack.is_tombstone && item.is_none_or(|item| item.value == Value::Tombstone);
    if has_version || is_deleted { WriteStatus::Present } else { WriteStatus::Missing }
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
