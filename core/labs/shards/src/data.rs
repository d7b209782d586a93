//! What a shard holds: keys and values, and what each client was told last.
//!
//! Both travel together. A client that asks again after the shard has moved gets the first answer, and
//! nothing happens twice.

mod ending;
mod locks;
mod parts;
mod past;

pub use ending::{Clients, Ending};
pub use locks::{Fate, Lock, PairId, Step};
pub use past::{Backdated, Stamp, Window, is_next};

use super::configuration::ShardId;
use super::copy::Mark;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::Fold;
use shardlab_base::layered::Layered;
use shardlab_runtime::client::{Op, Outcome, scan};
use shardlab_storage::{CowMap, Item, Key, Value, Version};

/// Who asks: a client, in one of its lives.
pub type ClientId = u64;

/// What a client wants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// Who.
    pub client: ClientId,
    /// Its number among the client's: a second try has the same.
    pub op: u32,
    /// What.
    pub what: Op,
    /// In which region the key lies, as far as the client knows. Where keys go by their hashes only a scan names a shard.
    pub region: Option<ShardId>,
    /// Where versions are kept: the moment that a read is about, or what the leader's clock showed for a write.
    pub at: Option<Stamp>,
    /// What it does to its key, if it is a part of a write of two keys.
    pub step: Option<Rc<Step>>,
}

impl Call {
    /// How many bytes it takes beside who asks.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.what.bytes() + self.at.map_or(0, |_| 8) + self.step.as_deref().map_or(0, Step::bytes)
    }
}

impl Hash for Call {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.client, self.op, &self.what).hash(state);
        if let Some(region) = self.region {
            region.hash(state);
        }
        if let Some(at) = self.at {
            at.hash(state);
        }
        if let Some(step) = &self.step {
            step.hash(state);
        }
    }
}

/// The content of a shard.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Data {
    /// Answers share the items.
    items: CowMap<Rc<Item>>,
    past: Option<Rc<past::Past>>,
    locks: Option<Rc<locks::Locks>>,
    window: Window,
    told: Layered<(u32, Outcome)>,
    /// Writes so far: the version of the last one. It goes on at the next owner.
    version: u64,
    bytes: u64,
    digest: u64,
}

/// What a call came to.
#[derive(Clone, Debug, PartialEq)]
pub enum Done {
    /// This, now.
    Now(Outcome),
    /// It had been done before: this was the answer.
    Before(Outcome),
    /// The client has gone on since then, and waits for nothing.
    Stale,
    /// This lock is in the way, and nothing was done.
    Locked(Rc<Lock>),
}

impl Data {
    /// A shard that holds these from the start.
    pub fn loaded<'i>(items: impl Iterator<Item = &'i Item>) -> Self {
        let mut data = Self::default();
        for item in items {
            data.version = data.version.max(item.version.0);
            data.put(item.clone());
        }
        data
    }

    /// All keys that it knows, deleted ones among them.
    pub fn items(&self) -> impl Iterator<Item = &Item> {
        self.items.iter().map(|item| &**item)
    }

    /// How many keys it knows.
    #[must_use]
    pub fn keys(&self) -> u64 {
        self.items.len()
    }

    /// How many clients it remembers.
    #[must_use]
    pub fn clients(&self) -> usize {
        self.told.len()
    }

    /// How many bytes it takes on a disk or on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let locks = self.locks.as_ref().map_or(0, |it| it.bytes());
        16 + locks + self.bytes + self.kept().1 + ending::TOLD * self.told.len() as u64
    }

    /// A number that tells two contents apart.
    #[must_use]
    pub fn digest(&self) -> u64 {
        Fold::of(&(self.digest, self.version, self.bytes, self.told.len()))
    }

    /// The same without a memory of clients.
    #[must_use]
    pub fn without_clients(&self) -> Self {
        Self { told: Layered::default(), ..self.clone() }
    }

    /// Writes so far.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// A key, if it was ever written.
    #[must_use]
    pub fn item(&self, key: &Key) -> Option<&Item> {
        self.items.get(key).map(|item| &**item)
    }

    /// What a copy lacks next that has come so far, of about so many bytes, and how far it is then. Nothing if
    /// somebody who knew more has made the copy, and this replica has not heard of that yet.
    #[must_use]
    pub fn lacking(&self, copy: &Mark, room: u64) -> Option<(Vec<Item>, Mark)> {
        if copy.upto > self.version {
            return None;
        }
        let upto = if copy.cursor.is_some() { copy.upto } else { self.version };
        let passed = |item: &Item| copy.cursor.as_ref().is_some_and(|cursor| item.key <= *cursor);
        let (mut items, mut bytes): (Vec<Item>, u64) = (Vec::new(), 0);
        for item in self.items().filter(|it| it.version.0 >= copy.from && !passed(it)) {
            // The versions of a key go together.
            let versions = self.versions(item).filter(|it| it.version.0 >= copy.from);
            let size: u64 = versions.clone().map(Item::bytes).sum();
            if !items.is_empty() && bytes + size > room {
                let cursor = items.last().map(|last| last.key.clone());
                return Some((items, Mark { upto, cursor, ..copy.clone() }));
            }
            bytes += size;
            items.extend(versions.cloned());
        }
        Some((items, Mark { round: copy.round + 1, from: upto + 1, upto, cursor: None, ..*copy }))
    }

    /// Takes what has come from an old owner. What was written here since is newer; what is older stays, too, if it `keeps` versions.
    pub fn merge(&mut self, items: &[Item], backdated: &[Backdated], keeps: bool) {
        backdated.iter().for_each(|it| self.backdate(it));
        for item in items {
            let older = match self.item(&item.key).map(|held| held.version) {
                Some(held) if held == item.version => None,
                Some(held) if held > item.version => Some(item.clone()),
                _ => {
                    self.digest = Fold::of(&(self.digest, &item.key, item.version.0));
                    self.put(item.clone()).map(Rc::unwrap_or_clone)
                }
            };
            if let Some(older) = older.filter(|_| keeps) {
                self.keep(older);
                self.trim(&item.key);
            }
        }
    }

    /// Its first so many keys from one on.
    pub fn scan(&mut self, from: &Key, count: u16) -> Vec<Item> {
        scan::read(&mut self.items, (from, count), None, &|_| true)
    }

    /// Does what a client wants, once.
    pub fn apply(&mut self, call: &Call) -> Done {
        if let Some((op, outcome)) = self.told.get(&call.client) {
            if *op == call.op {
                return Done::Before(outcome.clone());
            }
            if *op > call.op {
                return Done::Stale;
            }
        }
        if let Some(lock) = self.lock(&call.what.key) {
            return Done::Locked(lock.clone());
        }
        let outcome = self.act(&call.what, call.at);
        self.told.insert(call.client, (call.op, outcome.clone()));
        self.digest = Fold::of(&(self.digest, call));
        Done::Now(outcome)
    }

    fn act(&mut self, op: &Op, at: Option<Stamp>) -> Outcome {
        let item = self.items.get(&op.key);
        let item = item.filter(|item| item.value != Value::Gone);
        let now = item.map(|item| &item.value);
        if let Some(outcome) = op.hindered(now) {
            return outcome;
        }
        let Some(value) = op.written(now) else {
            return item.map_or(Outcome::Absent, |item| Outcome::Found(item.clone()));
        };
        Outcome::Written(self.write(&op.key, value, at))
    }

    /// Gives a key its next version, by a leader whose clock shows that if versions are kept.
    fn write(&mut self, key: &Key, value: Value, at: Option<Stamp>) -> Rc<Item> {
        self.version = at.map_or(self.version + 1, |now| self.next_version(now));
        let item = Rc::new(Item { key: key.clone(), version: Version(self.version), value });
        if let Some(older) = self.put(item.clone()).filter(|_| at.is_some()) {
            self.keep(Rc::unwrap_or_clone(older));
        }
        item
    }

    /// Makes an item the newest of its key, and gives the one that was.
    fn put(&mut self, item: impl Into<Rc<Item>>) -> Option<Rc<Item>> {
        let item = item.into();
        self.bytes += item.bytes();
        let old = self.items.put(item)?;
        self.bytes -= old.bytes();
        Some(old)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_runtime::client::Verb;

    fn call(op: u32, verb: Verb, value: Option<&str>, expected: Option<&str>) -> Call {
        let text = |value: &str| Value::Text(value.into());
        let what =
            Op { verb, key: Key::new("x"), value: value.map(text), expected: expected.map(text) };
        Call { client: 1, op, what, region: None, at: None, step: None }
    }

    #[test]
    fn a_second_try_at_the_next_owner_gets_the_first_answer() {
        let mut data = Data::default();
        let append = call(1, Verb::Append, Some("a"), None);
        let Done::Now(first) = data.apply(&append) else { panic!() };
        let mut moved = data.clone();
        assert_eq!(moved.apply(&append), Done::Before(first));
        assert!(matches!(moved.apply(&call(2, Verb::Get, None, None)), Done::Now(_)));
        assert_eq!(moved.apply(&append), Done::Stale);
        // Without the memory of clients it happens again.
        assert!(matches!(data.without_clients().apply(&append), Done::Now(_)));
    }

    #[test]
    fn cas_compares_with_nothing_too() {
        let mut data = Data::default();
        let differs = data.apply(&call(1, Verb::Cas, Some("b"), Some("a")));
        assert_eq!(differs, Done::Now(Outcome::Differs(Value::Gone)));
        assert!(matches!(
            data.apply(&call(2, Verb::Cas, Some("b"), None)),
            Done::Now(Outcome::Written(_))
        ));
        assert_eq!((data.keys(), data.clients()), (1, 1));
    }
}
