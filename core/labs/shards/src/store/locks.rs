//! What a group does about locks: the steps of pairs, and reads that meet a lock.

use super::{Snapshot, Store};
use crate::app::Happened;
use crate::configuration::ShardId;
use crate::data::{Call, Fate, Lock, Stamp, Step};
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_runtime::client::{Op, Outcome, Verb};
use shardlab_storage::{Item, Key};

/// What a step of a pair came to.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub struct Stepped {
    /// In which shard.
    pub shard: ShardId,
    /// The step.
    pub call: Rc<Call>,
    /// What has become of its key.
    pub fate: Fate,
    /// The lock that it has set or ended, if any.
    pub lock: Option<Rc<Lock>>,
}

impl Stepped {
    /// What it has written, and as of which moment.
    #[must_use]
    pub fn written(&self) -> Option<(Item, Stamp)> {
        let (Fate::Committed(at, version), Some(lock)) = (self.fate, &self.lock) else {
            return None;
        };
        Some((Item { key: lock.key.clone(), version, value: lock.value.clone() }, at))
    }

    /// True if a leader has ended a lock by it, and not the client.
    #[must_use]
    pub fn resolves(&self) -> bool {
        let step = self.call.step.as_deref();
        self.lock.is_some() && matches!(step, Some(Step::RollForward(_) | Step::RollBack))
    }
}

/// True if the outcome of a read says what a key holds.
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
    /// True if it says what a key held.
    #[must_use]
    pub fn covers(&self, key: &Key) -> bool {
        self.outcome != Outcome::Refused && covers(&self.what, &self.outcome, key)
    }
}

impl Store {
    /// The locks of the shards that it serves.
    pub fn locks(&self) -> impl Iterator<Item = &Rc<Lock>> {
        let locked = self
            .shards()
            .filter(|(id, it)| self.had_lock && !it.data.locks().is_empty() && self.serves(*id));
        locked.flat_map(|(_, it)| it.data.locks())
    }

    /// Does a step of a pair, if its key is here.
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

    /// A scan or a read of a moment does not count if it came by a lock. One that is younger than the moment hides nothing.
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
