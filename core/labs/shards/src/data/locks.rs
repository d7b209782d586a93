//! Two-key transactions after Percolator (Peng and Dabek, 2010).
//!
//! The client prewrites the primary, then the secondary; committing the primary is the commit
//! point. A lock holds the new value and blocks other requests. Releasing it leaves a record, which
//! makes late or duplicate steps harmless. Locks and records follow their keys through splits,
//! merges and migrations.
//!
//! A client runs one transaction at a time, so a prewrite fences off its earlier transactions and
//! drops their records, except those it lists as unresolved. State therefore grows with clients,
//! not transactions.
//!
//! The commit timestamp is the larger `min_commit_ts` of the two locks. Unlike in TiKV, the
//! versions may be later, because migration needs increasing versions per region; they are
//! backdated (`mvcc`).
//!
//! **Invariant:** `min_commit_ts` is ordered after all earlier reads and writes in the region.
//!
//! **Invariant:** a committed primary keeps its record while its secondary is locked.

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

pub type PairId = (ClientId, u32);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Carries the primary key and the client's unresolved transactions.
    Lock(Key, Rc<[u32]>),
    Commit(Stamp),
    /// Sent by a leader about the primary, or by the client about the secondary.
    Check,
    /// A leader commits the secondary at the primary's commit timestamp.
    RollForward(Stamp),
    /// A leader removes an uncommitted lock.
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
    #[must_use]
    pub fn bytes(&self) -> u64 {
        16 + if let Self::Lock(_, unsettled) = self { 4 * unsettled.len() as u64 } else { 0 }
    }
}

/// Status of one key of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fate {
    /// Carries the minimum commit timestamp.
    Locked(Stamp),
    Committed(Stamp, Version),
    RolledBack,
    /// The record was dropped: the transaction either can never commit or has written both keys.
    Forgotten,
}

tagged!(Fate {
    0 Locked(a),
    1 Committed(a, b),
    2 RolledBack,
    3 Forgotten,
});

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Lock {
    pub pair: PairId,
    pub key: Key,
    pub primary: Key,
    pub value: Value,
    pub at: Stamp,
}

impl Lock {
    #[must_use]
    pub fn is_primary(&self) -> bool {
        self.key == self.primary
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Record {
    op: u32,
    key: Key,
    fate: Fate,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Writer {
    /// Latest prewritten transaction. Earlier ones cannot lock any more.
    newest: u32,
    records: Vec<Record>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Locks {
    held: Vec<Rc<Lock>>,
    writers: BTreeMap<ClientId, Writer>,
}

impl Locks {
    pub(super) fn bytes(&self) -> u64 {
        self.sizes().map(|(_, bytes)| bytes).sum()
    }

    pub(super) fn sizes(&self) -> impl Iterator<Item = (ClientId, u64)> {
        let keys = |it: &Lock| (it.key.text().len() + it.primary.text().len()) as u64;
        let held = self.held.iter().map(move |it| (it.pair.0, 20 + keys(it) + it.value.bytes()));
        held.chain(self.writers.iter().map(|(id, it)| (*id, 12 + 28 * it.records.len() as u64)))
    }

    pub(super) fn retain(&mut self, is_kept: &dyn Fn(ClientId) -> bool) {
        self.held.retain(|it| is_kept(it.pair.0));
        self.writers.retain(|client, _| is_kept(*client));
    }

    /// Status of a key that the transaction has not locked; `None` if it may still do so.
    fn ended(&self, (client, op): PairId, key: &Key) -> Option<Fate> {
        let writer = self.writers.get(&client)?;
        let record = writer.records.iter().find(|it| it.op == op && it.key == *key);
        record.map(|it| it.fate).or((op < writer.newest).then_some(Fate::Forgotten))
    }
}

impl Data {
    #[must_use]
    pub fn locks(&self) -> &[Rc<Lock>] {
        self.locks.as_ref().map_or(&[], |it| &it.held)
    }

    #[must_use]
    pub fn lock(&self, key: &Key) -> Option<&Rc<Lock>> {
        self.locks().iter().find(|it| it.key == *key)
    }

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

    /// Applies a step idempotently. Returns the key's status and the lock acquired or released.
    ///
    /// # Errors
    /// The conflicting lock of another transaction.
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
            // Nothing to commit without a lock. The rollback record rejects a late prewrite.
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
