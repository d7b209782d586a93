//! Splits and merges apply atomically with the entry that adopts their configuration, so every
//! replica performs them at the same log index.

use super::{Shard, Store};
use crate::bugs::Bug;
use crate::configuration::{Configuration, Reason, ShardId};
use crate::data::Call;
use alloc::rc::Rc;

impl Store {
    #[must_use]
    pub fn meant(&self, call: &Call) -> ShardId {
        let by_hash = || self.configuration().is_some_and(|it| it.regions.is_none());
        match call.region.filter(|_| by_hash() || self.bugs.has(Bug::StaleRoute)) {
            Some(region) => region,
            None => self.configuration().map_or(ShardId(0), |it| it.shard(&call.what.key)),
        }
    }

    pub(super) fn reshape(&mut self, next: &Configuration) {
        match next.reason {
            Reason::Split(old, new, _) => self.cut(old, new, next),
            Reason::Merge(left, gone) => self.join(left, gone),
            _ => {}
        }
    }

    fn cut(&mut self, old: ShardId, new: ShardId, next: &Configuration) {
        let Some((first, _)) = next.regions.as_ref().and_then(|it| it.stretch(new)) else { return };
        let Some(held) = self.shards.get_mut(&old) else { return };
        let (left, right) = held.data.cut(first);
        let right = if self.bugs.has(Bug::SplitForgets) { right.without_clients() } else { right };
        let right = if self.bugs.has(Bug::SplitUnseals) { right.unsealed() } else { right };
        let right = if self.bugs.has(Bug::SplitUnlocks) { right.unlocked() } else { right };
        held.data = Rc::new(left);
        let part = Shard { phase: held.phase, data: Rc::new(right) };
        self.shards.insert(new, part);
    }

    fn join(&mut self, left: ShardId, gone: ShardId) {
        let Some(other) = self.shards.remove(&gone) else { return };
        let Some(held) = self.shards.get_mut(&left) else { return };
        Rc::make_mut(&mut held.data).join(&other.data);
    }
}
