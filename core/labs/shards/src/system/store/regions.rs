//! Finds the shard of a request, and splits and merges the regions of one group.
//!
//! A split or merge applies atomically with the Raft entry that adopts its configuration, so every
//! replica performs it at the same log index. For example, a write to `x` that precedes a split at
//! `m` in the log goes to the old region and is carried into the new one. A later write goes
//! straight to the new region, even if its client still names the old one.

use super::{GroupStore, LocalShard};
use crate::configuration::{ConfigChange, Configuration, ShardId};
use crate::system::app::KvService;
use crate::system::bugs::Bug;
use crate::system::data::{ClientRequest, SplitHalves};
use alloc::rc::Rc;

impl KvService {
    /// The shard that must serve the request, normally found from its key. `request.region` is the
    /// shard ID that the client addressed. It is trusted under hash sharding, where a scan must say
    /// which shard to read. Under range sharding a split or merge may have made it stale.
    #[must_use]
    pub fn shard_for(store: &GroupStore, request: &ClientRequest) -> ShardId {
        let config = store.configuration();
        let is_hash_sharded = config.is_some_and(|config| config.regions.is_none());
        let trusts_client = is_hash_sharded || store.state.bugs.contains(Bug::StaleRoute);
        if trusts_client && let Some(region) = request.region {
            return region;
        }
        // A group that has not been bootstrapped serves no shard, so any ID gets a rejection.
        config.map_or(ShardId(0), |config| config.shard(&request.operation.key))
    }

    pub(crate) fn apply_split_or_merge(store: &mut GroupStore, next: &Configuration) {
        match next.reason {
            ConfigChange::Split { left: old, right: new, .. } => Self::split(store, old, new, next),
            ConfigChange::Merge { left, absorbed } => Self::merge(store, left, absorbed),
            _ => {}
        }
    }

    fn split(store: &mut GroupStore, old: ShardId, new: ShardId, next: &Configuration) {
        let Some(new_range) = next.regions.as_ref().and_then(|table| table.bounds(new)) else {
            return;
        };
        // Every group adopts the configuration, but only the owner has the region.
        let Some(local) = store.shards.get_mut(&old) else { return };
        let SplitHalves { left, mut right } = local.data.split_at(new_range.start);
        if store.state.bugs.contains(Bug::SplitLosesDedup) {
            right = right.without_dedup();
        }
        if store.state.bugs.contains(Bug::SplitLosesReadTimestamp) {
            right = right.without_read_ts();
        }
        local.data = Rc::new(left);
        let right_shard = LocalShard { phase: local.phase, data: Rc::new(right) };
        store.shards.insert(new, right_shard);
    }

    fn merge(store: &mut GroupStore, left: ShardId, absorbed: ShardId) {
        let Some(other) = store.shards.remove(&absorbed) else { return };
        let Some(local) = store.shards.get_mut(&left) else { return };
        Rc::make_mut(&mut local.data).absorb(&other.data);
    }
}
