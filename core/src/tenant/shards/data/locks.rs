//! Locks: a write of two keys (a *pair*), which may lie in different groups, as in Percolator and TiKV.
//!
//! ```text
//!   primary     lock ────────────── commit ──▶ the client is answered
//!   secondary          lock ─────────────────── commit, by the client or by a leader that has asked the primary
//! ```
//!
//! A lock holds the new value, and no call passes it. The commit of the primary decides. A lock that ends leaves a record, so a
//! step that comes late or twice changes nothing. Locks and records go with their keys through cuts, joins and moves.
//!
//! Both keys count from one moment, the later one of their locks. Unlike in TiKV their versions may be later than that: a copy
//! needs the versions of a region to grow. So a read of a moment goes by the record, as by Percolator's write column.
//!
//! **Invariant:** the moment of a lock is behind all that was read or written in its region before.

#[cfg(test)]
mod tests;

use super::{Call, ClientId, Data, Stamp};
use crate::base::carry::carried;
use crate::base::hash::Fold;
use crate::base::vec_map::VecMap;
use crate::store::{Item, Key, Value, Version};
use alloc::sync::Arc;
use alloc::vec::Vec;

/// A pair goes by its client, and by that one's number for it.
pub type PairId = (ClientId, u32);

/// What a call does to one key of a pair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The client locks it (prewrite), and names the primary.
    Lock(Key),
    /// The client commits it as of that moment.
    Commit(Stamp),
    /// A leader asks what became of the primary.
    Check,
    /// A leader commits the secondary, as the primary was committed as of that moment.
    RollForward(Stamp),
    /// A leader takes the lock away, unless it was committed.
    RollBack,
}

carried!(hashed Step {
    0 Lock(a),
    1 Commit(a),
    2 Check,
    3 RollForward(a),
    4 RollBack,
});

/// What has become of one key of a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It is locked, and can be committed as of that moment or a later one.
    Locked(Stamp),
    /// It is written as of that moment, with that version.
    Committed(Stamp, Version),
    /// It is never written.
    RolledBack,
}

carried!(hashed Fate {
    0 Locked(a),
    1 Committed(a, b),
    2 RolledBack,
});

/// A lock on a key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Lock {
    /// Whose it is.
    pub pair: PairId,
    /// On which key.
    pub key: Key,
    /// The key whose commit decides.
    pub primary: Key,
    /// What the key is to hold.
    pub value: Value,
    /// It is not committed as of an earlier moment.
    pub at: Stamp,
}

carried!(struct Lock { pair, key, primary, value, at });

impl Lock {
    /// True if its own commit decides.
    #[must_use]
    pub fn is_primary(&self) -> bool {
        self.key == self.primary
    }
}

/// The locks of a shard, and the records of those that have ended.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Locks {
    held: Vec<Arc<Lock>>,
    records: VecMap<Key, Vec<(PairId, Fate)>>,
    /// How many records these are.
    count: u64,
}

carried!(struct Locks { held, records, count });

impl Locks {
    /// How many bytes they take.
    pub(super) fn bytes(&self) -> u64 {
        let keys = |it: &Lock| (it.key.text().len() + it.primary.text().len()) as u64;
        28 * self.count + self.held.iter().map(|it| 20 + keys(it) + it.value.bytes()).sum::<u64>()
    }

    /// The records of a key, the newest first.
    fn records(&self, key: &Key) -> impl Iterator<Item = &(PairId, Fate)> {
        self.records.get(key).map_or(&[][..], Vec::as_slice).iter().rev()
    }
}

/// True if a version counts at a moment.
pub(super) fn counts(locks: Option<&Locks>, item: &Item, at: Stamp) -> bool {
    let committed = |(_, fate): &(PairId, Fate)| match *fate {
        Fate::Committed(moment, version) if version <= item.version => Some((moment, version)),
        _ => None,
    };
    Stamp::of(item.version) <= at
        || locks
            .and_then(|it| it.records(&item.key).find_map(committed))
            .is_some_and(|(moment, version)| version == item.version && moment <= at)
}

impl Data {
    /// The locks that stand.
    #[must_use]
    pub fn locks(&self) -> &[Arc<Lock>] {
        self.locks.as_ref().map_or(&[], |it| &it.held)
    }

    /// The lock on a key.
    #[must_use]
    pub fn lock(&self, key: &Key) -> Option<&Arc<Lock>> {
        self.locks().iter().find(|it| it.key == *key)
    }

    /// The same without the locks that stand.
    #[must_use]
    pub fn unlocked(mut self) -> Self {
        if let Some(locks) = &mut self.locks {
            Arc::make_mut(locks).held.clear();
        }
        self
    }

    fn locks_mut(&mut self) -> &mut Locks {
        Arc::make_mut(self.locks.get_or_insert_default())
    }

    /// Takes the locks and records of some keys of another one.
    pub(super) fn take_locks(&mut self, other: &Self, is_own: &dyn Fn(&Key) -> bool) {
        let Some(other) = &other.locks else { return };
        let own = self.locks_mut();
        own.held.extend(other.held.iter().filter(|it| is_own(&it.key)).cloned());
        for (key, records) in other.records.iter().filter(|(key, _)| is_own(key)) {
            own.count += records.len() as u64;
            own.records.of(key.clone()).extend(records);
        }
    }

    /// Does a step once. Gives the fate of its key, and the lock that it has set or ended.
    ///
    /// # Errors
    /// The lock of another pair, if that is in the way.
    pub fn step(
        &mut self,
        call: &Call,
        step: &Step,
    ) -> Result<(Fate, Option<Arc<Lock>>), Arc<Lock>> {
        let (pair, key) = ((call.client, call.op), &call.what.key);
        let held = self.lock(key).cloned();
        let own = held.clone().filter(|it| it.pair == pair);
        let record = |it: &Arc<Locks>| it.records(key).find(|it| it.0 == pair).map(|it| it.1);
        if let Some(fate) = self.locks.as_ref().filter(|_| own.is_none()).and_then(record) {
            return Ok((fate, None));
        }
        let fate = match (step, &own) {
            (Step::Lock(_) | Step::Check, Some(lock)) => return Ok((Fate::Locked(lock.at), None)),
            (Step::Lock(primary), None) => {
                return held.map_or_else(|| Ok(self.set_lock(call, primary)), Err);
            }
            (Step::Commit(at) | Step::RollForward(at), Some(lock)) => {
                let now = call.at.map(|now| now.max(*at));
                Fate::Committed(*at, self.write(key, lock.value.clone(), now).version)
            }
            // Without a lock there is nothing to commit, and the record keeps a late one out.
            _ => Fate::RolledBack,
        };
        self.digest = Fold::of(&(self.digest, call));
        let locks = self.locks_mut();
        locks.held.retain(|it| it.pair != pair || it.key != *key);
        locks.records.of(key.clone()).push((pair, fate));
        locks.count += 1;
        Ok((fate, own))
    }

    fn set_lock(&mut self, call: &Call, primary: &Key) -> (Fate, Option<Arc<Lock>>) {
        let at = call.at.map_or(Stamp(0), |now| Stamp::of(Version(self.next_version(now))));
        let lock = Arc::new(Lock {
            pair: (call.client, call.op),
            key: call.what.key.clone(),
            primary: primary.clone(),
            value: call.what.written(None).unwrap_or(Value::Gone),
            at,
        });
        self.digest = Fold::of(&(self.digest, call));
        self.locks_mut().held.push(lock.clone());
        (Fate::Locked(at), Some(lock))
    }
}
