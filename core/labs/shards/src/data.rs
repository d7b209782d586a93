//! Shard contents: keys, versions, locks and the deduplication table.
//!
//! These migrate together, so a retry at the new owner returns the original outcome.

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

/// Identifies one incarnation of a client.
pub type ClientId = u64;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    pub client: ClientId,
    /// Per-client sequence number, reused by retries.
    pub op: u32,
    pub what: Op,
    /// The region by the client's configuration. Under hash sharding only scans set it.
    pub region: Option<ShardId>,
    /// With MVCC: the read timestamp, or the leader's clock for a write.
    pub at: Option<Stamp>,
    /// Set if the request is part of a two-key transaction.
    pub step: Option<Rc<Step>>,
}

impl Call {
    /// Size excluding client ID and sequence number.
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

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Data {
    /// Items are shared with replies.
    items: CowMap<Rc<Item>>,
    past: Option<Rc<past::Past>>,
    locks: Option<Rc<locks::Locks>>,
    window: Window,
    told: Layered<(u32, Outcome)>,
    /// Version of the latest write; continues across migrations.
    version: u64,
    bytes: u64,
    digest: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Done {
    Now(Outcome),
    Before(Outcome),
    /// The client has since issued a later request.
    Stale,
    Locked(Rc<Lock>),
}

impl Data {
    pub fn loaded<'i>(items: impl Iterator<Item = &'i Item>) -> Self {
        let mut data = Self::default();
        for item in items {
            data.version = data.version.max(item.version.0);
            data.put(item.clone());
        }
        data
    }

    /// Newest version of each key, including tombstones.
    pub fn items(&self) -> impl Iterator<Item = &Item> {
        self.items.iter().map(|item| &**item)
    }

    #[must_use]
    pub fn keys(&self) -> u64 {
        self.items.len()
    }

    #[must_use]
    pub fn clients(&self) -> usize {
        self.told.len()
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        let locks = self.locks.as_ref().map_or(0, |it| it.bytes());
        16 + locks + self.bytes + self.kept().1 + ending::TOLD * self.told.len() as u64
    }

    #[must_use]
    pub fn digest(&self) -> u64 {
        Fold::of(&(self.digest, self.version, self.bytes, self.told.len()))
    }

    #[must_use]
    pub fn without_clients(&self) -> Self {
        Self { told: Layered::default(), ..self.clone() }
    }

    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    #[must_use]
    pub fn item(&self, key: &Key) -> Option<&Item> {
        self.items.get(key).map(|item| &**item)
    }

    /// The next batch of about `max_bytes` after the cursor, and the advanced cursor. `None` if the
    /// cursor is ahead of this replica.
    #[must_use]
    pub fn lacking(&self, copy: &Mark, room: u64) -> Option<(Vec<Item>, Mark)> {
        if copy.upto > self.version {
            return None;
        }
        let upto = if copy.cursor.is_some() { copy.upto } else { self.version };
        let passed = |item: &Item| copy.cursor.as_ref().is_some_and(|cursor| item.key <= *cursor);
        let (mut items, mut bytes): (Vec<Item>, u64) = (Vec::new(), 0);
        for item in self.items().filter(|it| it.version.0 >= copy.from && !passed(it)) {
            // Never split the versions of one key across batches.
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

    /// Adds migrated items without overwriting newer local writes.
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

    pub fn scan(&mut self, from: &Key, count: u16) -> Vec<Item> {
        scan::read(&mut self.items, (from, count), None, &|_| true)
    }

    /// Executes a request at most once.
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

    /// Writes the key's next version. With MVCC, `at` is the leader's clock.
    fn write(&mut self, key: &Key, value: Value, at: Option<Stamp>) -> Rc<Item> {
        self.version = at.map_or(self.version + 1, |now| self.next_version(now));
        let item = Rc::new(Item { key: key.clone(), version: Version(self.version), value });
        if let Some(older) = self.put(item.clone()).filter(|_| at.is_some()) {
            self.keep(Rc::unwrap_or_clone(older));
        }
        item
    }

    /// Returns the replaced version.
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
        // Without the deduplication table the append runs twice.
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
