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
//! A client writes one pair at a time. So its next lock ends the records of its earlier pairs, which get no lock from then on. Only
//! those stay that it names as *unsettled*: a secondary may still be locked, whose leader will ask. So this grows with clients, not with pairs.
//!
//! Both keys count from one moment, the later one of their locks. Unlike in TiKV their versions may be later than that: a copy
//! needs the versions of a region to grow. So these versions are backdated (`past`).
//!
//! **Invariant:** the moment of a lock is behind all that was read or written in its region before.
//!
//! **Invariant:** a committed primary has its record for as long as its secondary is locked.

#[cfg(test)]
mod tests;

use super::{Backdated, Call, ClientId, Data, Stamp};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::Fold;
use shardlab_base::hash::tagged;
use shardlab_storage::{Key, Value, Version};

/// A pair goes by its client, and by that one's number for it.
pub type PairId = (ClientId, u32);

/// What a call does to one key of a pair.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// The client locks it (prewrite). It names the primary, and the numbers of its pairs that are unsettled.
    Lock(Key, Rc<[u32]>),
    /// The client commits it as of that moment.
    Commit(Stamp),
    /// A leader asks what became of the primary, or the client what became of the secondary.
    Check,
    /// A leader commits the secondary, as the primary was committed as of that moment.
    RollForward(Stamp),
    /// A leader takes the lock away, unless it was committed.
    RollBack,
}

tagged!(Step {
    0 Lock(a, b),
    1 Commit(a),
    2 Check,
    3 RollForward(a),
    4 RollBack,
});

impl Step {
    /// How many bytes it takes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        16 + if let Self::Lock(_, unsettled) = self { 4 * unsettled.len() as u64 } else { 0 }
    }
}

/// What has become of one key of a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fate {
    /// It is locked, and can be committed as of that moment or a later one.
    Locked(Stamp),
    /// It is written as of that moment, with that version.
    Committed(Stamp, Version),
    /// It is never written.
    RolledBack,
    /// It has no lock, gets none, and has no record: the pair is never committed, or both its keys are written.
    Forgotten,
}

tagged!(Fate {
    0 Locked(a),
    1 Committed(a, b),
    2 RolledBack,
    3 Forgotten,
});

/// A lock on a key.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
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

impl Lock {
    /// True if its own commit decides.
    #[must_use]
    pub fn is_primary(&self) -> bool {
        self.key == self.primary
    }
}

/// How a lock has ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Record {
    op: u32,
    key: Key,
    fate: Fate,
}

/// What a shard knows of the pairs of one client.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Writer {
    /// The last one that has got a lock. No earlier one gets any.
    newest: u32,
    records: Vec<Record>,
}

/// The locks of a shard, and the records of those that have ended.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Locks {
    held: Vec<Rc<Lock>>,
    writers: BTreeMap<ClientId, Writer>,
}

impl Locks {
    /// How many bytes they take.
    pub(super) fn bytes(&self) -> u64 {
        self.sizes().map(|(_, bytes)| bytes).sum()
    }

    /// The bytes of each lock and each writer, and whose they are.
    pub(super) fn sizes(&self) -> impl Iterator<Item = (ClientId, u64)> {
        let keys = |it: &Lock| (it.key.text().len() + it.primary.text().len()) as u64;
        let held = self.held.iter().map(move |it| (it.pair.0, 20 + keys(it) + it.value.bytes()));
        held.chain(self.writers.iter().map(|(id, it)| (*id, 12 + 28 * it.records.len() as u64)))
    }

    /// Forgets those of all other clients.
    pub(super) fn retain(&mut self, is_kept: &dyn Fn(ClientId) -> bool) {
        self.held.retain(|it| is_kept(it.pair.0));
        self.writers.retain(|client, _| is_kept(*client));
    }

    /// The fate of a key that a pair has no lock on, unless it may still get one.
    fn ended(&self, (client, op): PairId, key: &Key) -> Option<Fate> {
        let writer = self.writers.get(&client)?;
        let record = writer.records.iter().find(|it| it.op == op && it.key == *key);
        record.map(|it| it.fate).or((op < writer.newest).then_some(Fate::Forgotten))
    }
}

impl Data {
    /// The locks that stand.
    #[must_use]
    pub fn locks(&self) -> &[Rc<Lock>] {
        self.locks.as_ref().map_or(&[], |it| &it.held)
    }

    /// The lock on a key.
    #[must_use]
    pub fn lock(&self, key: &Key) -> Option<&Rc<Lock>> {
        self.locks().iter().find(|it| it.key == *key)
    }

    /// The same without the locks that stand.
    #[must_use]
    pub fn unlocked(mut self) -> Self {
        if let Some(locks) = &mut self.locks {
            Rc::make_mut(locks).held.clear();
        }
        self
    }

    fn locks_mut(&mut self) -> &mut Locks {
        Rc::make_mut(self.locks.get_or_insert_default())
    }

    /// Takes the locks and records of some keys of another one.
    pub(super) fn take_locks(&mut self, other: Option<&Locks>, is_own: &dyn Fn(&Key) -> bool) {
        let Some(other) = other else { return };
        let own = self.locks_mut();
        own.held.extend(other.held.iter().filter(|it| is_own(&it.key)).cloned());
        for (client, Writer { newest, records }) in other.writers.iter() {
            let writer = own.writers.entry(*client).or_default();
            writer.newest = writer.newest.max(*newest);
            writer.records.extend(records.iter().filter(|it| is_own(&it.key)).cloned());
        }
    }

    /// Does a step once. Gives the fate of its key, and the lock that it has set or ended.
    ///
    /// # Errors
    /// The lock of another pair, if that is in the way.
    pub fn step(&mut self, call: &Call, step: &Step) -> Result<(Fate, Option<Rc<Lock>>), Rc<Lock>> {
        let (pair, key) = ((call.client, call.op), &call.what.key);
        let held = self.lock(key).cloned();
        let own = held.clone().filter(|it| it.pair == pair);
        let ended = |it: &Rc<Locks>| it.ended(pair, key);
        if let Some(fate) = self.locks.as_ref().filter(|_| own.is_none()).and_then(ended) {
            return Ok((fate, None));
        }
        let fate = match (step, &own) {
            (Step::Lock(..) | Step::Check, Some(lock)) => return Ok((Fate::Locked(lock.at), None)),
            (Step::Lock(primary, unsettled), None) => {
                return held.map_or_else(|| Ok(self.set_lock(call, primary, unsettled)), Err);
            }
            (Step::Commit(at) | Step::RollForward(at), Some(lock)) => {
                let now = call.at.map(|now| now.max(*at));
                let version = self.write(key, lock.value.clone(), now).version;
                if now.is_some() {
                    self.backdate(&Backdated { key: key.clone(), version, at: *at });
                }
                Fate::Committed(*at, version)
            }
            // Without a lock there is nothing to commit, and the record keeps a late one out.
            _ => Fate::RolledBack,
        };
        self.digest = Fold::of(&(self.digest, call));
        let locks = self.locks_mut();
        locks.held.retain(|it| it.pair != pair || it.key != *key);
        locks.writers.entry(call.client).or_default().records.push(Record {
            op: call.op,
            key: key.clone(),
            fate,
        });
        Ok((fate, own))
    }

    fn set_lock(
        &mut self,
        call: &Call,
        primary: &Key,
        unsettled: &[u32],
    ) -> (Fate, Option<Rc<Lock>>) {
        let at = call.at.map_or(Stamp(0), |now| Stamp::of(Version(self.next_version(now))));
        let lock = Rc::new(Lock {
            pair: (call.client, call.op),
            key: call.what.key.clone(),
            primary: primary.clone(),
            value: call.what.written(None).unwrap_or(Value::Gone),
            at,
        });
        self.digest = Fold::of(&(self.digest, call));
        let locks = self.locks_mut();
        locks.held.push(lock.clone());
        let writer = locks.writers.entry(call.client).or_default();
        writer.newest = call.op;
        writer.records.retain(|it| it.op >= call.op || unsettled.contains(&it.op));
        (Fate::Locked(at), Some(lock))
    }
}
