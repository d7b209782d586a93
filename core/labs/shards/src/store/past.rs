//! What a group does with the versions of its regions: it reads them as of a moment, and collects them.

use super::{Phase, Store};
use crate::configuration::ShardId;
use crate::data::{Call, Stamp, Window};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_runtime::client::{Op, Outcome, Rows, Verb};

/// A read of a moment.
#[derive(Clone, Debug, PartialEq)]
pub struct Snapshot {
    /// In which region.
    pub shard: ShardId,
    /// What was wanted.
    pub what: Op,
    /// Of which moment.
    pub at: Stamp,
    /// What was found. It is refused if the versions of that moment are not kept.
    pub outcome: Outcome,
    /// The first moment of which the region has them.
    pub horizon: Stamp,
}

impl core::hash::Hash for Snapshot {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        (self.shard, self.at, &self.outcome).hash(state);
    }
}

impl Store {
    /// Reads a key or a part of a region as of a moment; nothing if that is not here. It changes no key, so a second try
    /// needs no memory of the first.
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

    /// True if a region has old versions, and was not collected up to a moment.
    #[must_use]
    pub fn has_garbage(&self, horizon: Stamp) -> bool {
        self.shards.values().any(|it| it.data.kept().0 > 0 && it.data.window().horizon < horizon)
    }

    /// Lets go of what no read from a moment on finds, and says how many versions these were.
    pub fn collect(&mut self, horizon: Stamp) -> u64 {
        let window = Window { horizon, sealed: horizon };
        let old = self.shards.values_mut().filter(|it| it.data.kept().0 > 0);
        old.map(|it| Rc::make_mut(&mut it.data).collect(window)).sum()
    }
}
