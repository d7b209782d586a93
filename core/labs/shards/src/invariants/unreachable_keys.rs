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

use crate::configuration::Configuration;
use crate::store::{GroupStore, ShardPhase};
use crate::{Process, ReplicaState};
use alloc::collections::{BTreeMap, BTreeSet};
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ledger::{LatestAck, ReplicaLedger};
use shardlab_sharding::applied::AppliedIndexes;
use shardlab_storage::{Key, Value};

/// Adds to `unreachable` those of the `keys` whose acknowledged write is out of reach under the
/// `latest` configuration, and removes those whose owner has it. A key whose owner cannot be judged
/// yet keeps its status, so that a new configuration does not hide a loss.
pub(super) fn update_unreachable_keys<'k>(
    unreachable: &mut BTreeSet<Key>,
    keys: impl Iterator<Item = &'k Key>,
    latest: &Configuration,
    applied: &AppliedIndexes,
    cluster: &ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) {
    let mut stores = up_to_date_stores(applied, *cluster);
    stores.retain(|_, store| store.epoch() == latest.epoch);
    for key in keys {
        let store = latest.owner(latest.shard(key)).and_then(|owner| stores.get(&owner));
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

/// Whether the store lacks the acknowledged write; `None` if the write may still be on its way.
fn lacks_write(store: &GroupStore, key: &Key, ack: LatestAck) -> Option<bool> {
    let config = store.configuration()?;
    let Some(shard) = store.shard(config.shard(key)) else { return Some(!ack.is_tombstone) };
    // A lock may hold the write, which a former owner has already committed.
    if shard.phase != ShardPhase::Serving || shard.data.lock(key).is_some() {
        return None;
    }
    // A delete needs no tombstone as long as the key has no value.
    let item = shard.data.item(key);
    let has_value = item.is_some_and(|item| item.value != Value::Tombstone);
    Some(item.is_none_or(|item| item.version < ack.version) && (has_value || !ack.is_tombstone))
}

/// The store of each group that has a running replica with all of the `applied` entries.
pub(super) fn up_to_date_stores<'w>(
    applied: &AppliedIndexes,
    cluster: ClusterView<'w, Process>,
) -> BTreeMap<GroupId, &'w GroupStore> {
    let mut stores: BTreeMap<GroupId, &GroupStore> = BTreeMap::new();
    for node in cluster.nodes() {
        let Some(Process::Server(server)) = cluster.machine(node) else { continue };
        for (group, replica) in server.replicas() {
            let state: &ReplicaState = replica.state();
            // A replica that lags, or whose group has lost entries, may lack an acknowledged write.
            if replica.node().applied_index() >= applied.highest(group) {
                stores.insert(group, &state.store);
            }
        }
    }
    stores
}
