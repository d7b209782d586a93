//! Transaction steps and read-lock conflicts.

use super::{Snapshot, Store};
use crate::app::Happened;
use crate::configuration::ShardId;
use crate::data::{Call, Fate, Lock, Stamp, Step};
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_runtime::client::{Op, Outcome, Verb};
use shardlab_storage::{Item, Key};

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub struct Stepped {
    pub shard: ShardId,
    pub call: Rc<Call>,
    pub fate: Fate,
    /// The lock acquired or released.
    pub lock: Option<Rc<Lock>>,
}

impl Stepped {
    /// The committed item and its commit timestamp.
    #[must_use]
    pub fn written(&self) -> Option<(Item, Stamp)> {
        let (Fate::Committed(at, version), Some(lock)) = (self.fate, &self.lock) else {
            return None;
        };
        Some((Item { key: lock.key.clone(), version, value: lock.value.clone() }, at))
    }

    /// True if a leader, rather than the client, released the lock.
    #[must_use]
    pub fn resolves(&self) -> bool {
        let step = self.call.step.as_deref();
        self.lock.is_some() && matches!(step, Some(Step::RollForward(_) | Step::RollBack))
    }
}

/// True if the read observed `key` or its absence.
fn covers(what: &Op, outcome: &Outcome, key: &Key) -> bool {
    match (outcome, what.verb) {
        (Outcome::Rows(rows), Verb::Scan(count)) => {
            key.text() >= rows.from.text()
                && rows.next.as_ref().is_none_or(|next| key.text() < next.text())
                && rows.reaches(count, key)
        }
        _ => *key == what.key,
    }
}

impl Snapshot {
    #[must_use]
    pub fn covers(&self, key: &Key) -> bool {
        self.outcome != Outcome::Refused && covers(&self.what, &self.outcome, key)
    }
}

impl Store {
    pub fn locks(&self) -> impl Iterator<Item = &Rc<Lock>> {
        let locked = self
            .shards()
            .filter(|(id, it)| self.had_lock && !it.data.locks().is_empty() && self.serves(*id));
        locked.flat_map(|(_, it)| it.data.locks())
    }

    pub fn step(&mut self, call: &Rc<Call>, step: &Step) -> Happened {
        let shard = self.meant(call);
        let is_here = self.serves(shard) && self.lacks(shard, &call.what.key).is_none();
        let Some(held) = self.shards.get_mut(&shard).filter(|_| is_here) else {
            return Happened::NotServed(shard);
        };
        self.had_lock = true;
        match Rc::make_mut(&mut held.data).step(call, step) {
            Ok((fate, lock)) => {
                Happened::Stepped(Rc::new(Stepped { shard, call: call.clone(), fate, lock }))
            }
            Err(lock) => Happened::Locked(lock),
        }
    }

    /// Turns a scan or snapshot read that covers a lock into a conflict. Snapshots ignore locks
    /// above their timestamp.
    #[must_use]
    pub fn unless_locked(&self, call: &Call, done: Happened) -> Happened {
        let met = match &done {
            Happened::Read(read) => {
                self.locks().find(|it| it.at <= read.at && read.covers(&it.key))
            }
            Happened::Done { outcome: rows @ Outcome::Rows(_), .. } => {
                self.locks().find(|it| covers(&call.what, rows, &it.key))
            }
            _ => None,
        };
        met.cloned().map_or(done, Happened::Locked)
    }
}
