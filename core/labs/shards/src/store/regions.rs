//! Routing, splits and merges of regions: shards that each hold a contiguous key range.
//!
//! A split or merge applies atomically with the Raft entry that adopts its configuration, so every
//! replica performs it at the same log index.

use super::{GroupStore, LocalShard};
use crate::app::KvService;
use crate::bugs::Bug;
use crate::configuration::{ConfigChange, Configuration, ShardId};
use crate::data::ClientRequest;
use alloc::rc::Rc;

impl KvService {
    /// The shard that must serve the request, normally found from its key. `request.region` is the
    /// shard ID that the client addressed. It is trusted under hash sharding, where a scan must say
    /// which shard to read. Under range sharding a split or merge may have made it stale.
    #[must_use]
    pub fn shard_for(store: &GroupStore, request: &ClientRequest) -> ShardId {
        let by_hash = || store.configuration().is_some_and(|it| it.regions.is_none());
        match request.region.filter(|_| by_hash() || store.state.bugs.contains(Bug::StaleRoute)) {
            Some(region) => region,
            None => store.configuration().map_or(ShardId(0), |it| it.shard(&request.operation.key)),
        }
    }

    pub(crate) fn apply_split_or_merge(store: &mut GroupStore, next: &Configuration) {
        match next.reason {
            ConfigChange::Split { left: old, right: new, .. } => Self::split(store, old, new, next),
            ConfigChange::Merge { left, absorbed } => Self::merge(store, left, absorbed),
            _ => {}
        }
    }

    fn split(store: &mut GroupStore, old: ShardId, new: ShardId, next: &Configuration) {
        let Some((split_key, _)) = next.regions.as_ref().and_then(|it| it.bounds(new)) else {
            return;
        };
        let Some(local) = store.shards.get_mut(&old) else { return };
        let (left, right) = local.data.split_at(split_key);
        let right = if store.state.bugs.contains(Bug::SplitLosesDedup) {
            right.without_dedup()
        } else {
            right
        };
        let right = if store.state.bugs.contains(Bug::SplitLosesReadTimestamp) {
            right.without_read_ts()
        } else {
            right
        };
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
