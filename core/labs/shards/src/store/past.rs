//! Snapshot reads and MVCC garbage collection.

use super::{Phase, Store};
use crate::configuration::ShardId;
use crate::data::{Call, Stamp, Window};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_runtime::client::{Op, Outcome, Rows, Verb};

#[derive(Clone, Debug, PartialEq)]
pub struct Snapshot {
    pub shard: ShardId,
    pub what: Op,
    pub at: Stamp,
    /// Refused if `at` is below the GC horizon.
    pub outcome: Outcome,
    pub horizon: Stamp,
}

impl core::hash::Hash for Snapshot {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        (self.shard, self.at, &self.outcome).hash(state);
    }
}

impl Store {
    /// Fails with the shard ID if the data is not here. Snapshot reads need no deduplication.
    pub fn read(&mut self, call: &Call, at: Stamp) -> Result<Snapshot, ShardId> {
        let (shard, key) = (self.meant(call), &call.what.key);
        let next = self.key_behind(shard);
        let is_here = self.serves(shard) && self.lacks(shard, key).is_none();
        let held = self.shards.get_mut(&shard).filter(|_| is_here).ok_or(shard)?;
        let data = Rc::make_mut(&mut held.data);
        let found = match call.what.verb {
            Verb::Scan(_) if matches!(held.phase, Phase::Fetching(_)) => return Err(shard),
            Verb::Scan(count) => data.scan_at(key, count, at).map(|items| {
                Outcome::Rows(Rows::new(key, items, next, Vec::from([shard.0.into()])))
            }),
            _ => data.get_at(key, at),
        };
        let (outcome, horizon) = (found.unwrap_or(Outcome::Refused), data.window().horizon);
        Ok(Snapshot { shard, what: call.what.clone(), at, outcome, horizon })
    }

    #[must_use]
    pub fn has_garbage(&self, horizon: Stamp) -> bool {
        self.shards.values().any(|it| it.data.kept().0 > 0 && it.data.window().horizon < horizon)
    }

    /// Returns the number of versions dropped.
    pub fn collect(&mut self, horizon: Stamp) -> u64 {
        let window = Window { horizon, sealed: horizon };
        let old = self.shards.values_mut().filter(|it| it.data.kept().0 > 0);
        old.map(|it| Rc::make_mut(&mut it.data).collect(window)).sum()
    }
}
