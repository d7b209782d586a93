//! Routing, splits and merges of regions: shards that each hold a contiguous key range.
//!
//! A split or merge applies atomically with the Raft entry that adopts its configuration, so every
//! replica performs it at the same log index. `self.bugs` holds the enabled planted bugs.

use super::{GroupStore, LocalShard};
use crate::bugs::Bug;
use crate::configuration::{ConfigChange, Configuration, ShardId};
use crate::data::ClientRequest;
use alloc::rc::Rc;

impl GroupStore {
    /// The shard that must serve the request, normally found from its key. `request.region` is the
    /// shard ID that the client addressed. It is trusted under hash sharding, where a scan must say
    /// which shard to read. Under range sharding a split or merge may have made it stale.
    #[must_use]
    pub fn shard_for(&self, request: &ClientRequest) -> ShardId {
        let by_hash = || self.configuration().is_some_and(|it| it.regions.is_none());
        match request.region.filter(|_| by_hash() || self.bugs.contains(Bug::StaleRoute)) {
            Some(region) => region,
            None => self.configuration().map_or(ShardId(0), |it| it.shard(&request.operation.key)),
        }
    }

    pub(super) fn apply_split_or_merge(&mut self, next: &Configuration) {
        match next.reason {
            ConfigChange::Split { left: old, right: new, .. } => self.split(old, new, next),
            ConfigChange::Merge { left, absorbed } => self.merge(left, absorbed),
            _ => {}
        }
    }

    fn split(&mut self, old: ShardId, new: ShardId, next: &Configuration) {
        let Some((split_key, _)) = next.regions.as_ref().and_then(|it| it.bounds(new)) else {
            return;
        };
        let Some(local) = self.shards.get_mut(&old) else { return };
        let (left, right) = local.data.split_at(split_key);
        let right =
            if self.bugs.contains(Bug::SplitLosesDedup) { right.without_dedup() } else { right };
        let right = if self.bugs.contains(Bug::SplitLosesReadTimestamp) {
            right.without_read_ts()
        } else {
            right
        };
        let right =
            if self.bugs.contains(Bug::SplitLosesLocks) { right.without_locks() } else { right };
        local.data = Rc::new(left);
        let right_shard = LocalShard { phase: local.phase, data: Rc::new(right) };
        self.shards.insert(new, right_shard);
    }

    fn merge(&mut self, left: ShardId, absorbed: ShardId) {
        let Some(other) = self.shards.remove(&absorbed) else { return };
        let Some(local) = self.shards.get_mut(&left) else { return };
        Rc::make_mut(&mut local.data).absorb(&other.data);
    }
}
