//! Finds keys that depend on a group which waits for a shard that nobody will send.
//!
//! A source hands off a shard under the epoch that it adopts, and the target accepts only the epoch
//! that it has adopted itself. The two can disagree under the planted bug `skip-configuration`. For
//! example, if g2 adopts epoch 2 and awaits s0, but g1 jumps from epoch 1 to 3, no handoff of epoch
//! 2 will ever exist. g2 is then *stuck*: it cannot advance, so it receives no later shard either.
//!
//! The [crate documentation](crate) defines epochs, handoffs and planted bugs.

use crate::configuration::{Configuration, ShardId};
use crate::system::store::{GroupStore, ShardPhase};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_raft::host::GroupId;
use shardlab_storage::Key;

/// The up-to-date store of each group.
type Stores<'w> = BTreeMap<GroupId, &'w GroupStore>;

/// A shard that `target` awaits in vain under `epoch`.
struct FutileWait {
    target: GroupId,
    shard: ShardId,
    epoch: u32,
}

/// Whether some group has frozen the shard under `epoch`, or may still do so.
fn may_arrive(stores: &Stores<'_>, shard: ShardId, epoch: u32, source: GroupId) -> bool {
    let may_send = |store: &&GroupStore| {
        store.outgoing_shards().any(|handoff| handoff.shard == shard && handoff.epoch == epoch)
            || (store.epoch() < epoch && store.shard(shard).is_some())
    };
    stores.get(&source).is_none_or(|store| store.epoch() < epoch) || stores.values().any(may_send)
}

fn futile_waits(stores: &Stores<'_>) -> Vec<FutileWait> {
    let mut waits = Vec::new();
    for (target, store) in stores {
        for (shard, local) in store.shards() {
            if let ShardPhase::Awaited(source) = local.phase
                && !may_arrive(stores, shard, store.epoch(), source)
            {
                waits.push(FutileWait { target: *target, shard, epoch: store.epoch() });
            }
        }
    }
    waits
}

/// Whether one of the `keys` is served by no group, and only a stuck group could serve it next.
pub(super) fn has_stuck_key<'k>(
    mut keys: impl Iterator<Item = &'k Key>,
    latest: &Configuration,
    stores: &Stores<'_>,
) -> bool {
    let waits = futile_waits(stores);
    // A group whose state is unknown might serve or send any shard.
    if waits.is_empty() || latest.groups.iter().any(|group| !stores.contains_key(&group.id)) {
        return false;
    }
    keys.any(|key| {
        let shard_in = |store: &GroupStore| store.configuration().map(|config| config.shard(key));
        let is_served =
            stores.values().any(|store| shard_in(store).is_some_and(|shard| store.serves(shard)));
        let newest_handoff = stores
            .values()
            .flat_map(|store| store.outgoing_shards())
            .filter(|handoff| handoff.data.item(key).is_some())
            .max_by_key(|handoff| handoff.epoch);
        // A frozen key is blocked if its target is stuck at an earlier epoch. Any other key is
        // blocked if it lies in the very shard that is awaited in vain.
        let blocks_key = |wait: &FutileWait| match newest_handoff {
            Some(handoff) => handoff.to == wait.target && handoff.epoch > wait.epoch,
            None => shard_in(stores[&wait.target]) == Some(wait.shard),
        };
        !is_served && waits.iter().any(blocks_key)
    })
}
