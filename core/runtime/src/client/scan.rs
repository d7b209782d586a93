//! A scan: the first so many keys that have a value, from one on, in the order of their texts.
//!
//! It goes in rounds. Where keys lie in ranges, a round asks who has the range, and the answer says where the next one
//! begins. Where they lie by their hashes, a round asks every part for all that is wanted, and keeps the first of them.
//! Each key is read at some moment of the scan; all together are no snapshot.

use super::{Heard, Op, Outcome, Verb};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::Fold;
use shardlab_storage::{CowMap, Item, Key, Keyed, Value};

/// A scan wants at most so many keys.
pub const SCAN_MAX: u16 = 1_000;

/// What a scan has found, or one of those that it asked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rows {
    /// From which key on.
    pub from: Key,
    /// The keys with their values, in order.
    pub items: Vec<Item>,
    /// From this key on it says nothing.
    pub next: Option<Key>,
    /// The parts of the store that it speaks for, where several are asked.
    pub parts: Vec<u32>,
    digest: u64,
}

impl Hash for Rows {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}

impl Rows {
    /// These.
    #[must_use]
    pub fn new(from: &Key, items: Vec<Item>, next: Option<Key>, parts: Vec<u32>) -> Rc<Self> {
        let digest = Fold::of(&(from, &items, &next, &parts));
        Rc::new(Self { from: from.clone(), items, next, parts, digest })
    }

    /// How many bytes they take.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        8 + 2 * self.parts.len() as u64 + self.items.iter().map(Item::bytes).sum::<u64>()
    }

    /// True if a scan that wanted so many has come by a key, which does not lie before its first.
    #[must_use]
    pub fn reaches(&self, wanted: u16, key: &Key) -> bool {
        let last = self.items.last().filter(|_| self.items.len() >= usize::from(wanted));
        last.is_none_or(|last| key.text() <= last.key.text())
    }

    /// What was found of a key.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&Item> {
        self.items.get(self.items.binary_search_by(|it| it.key.text().cmp(key.text())).ok()?)
    }
}

/// What a node has for a scan, before `end`, of the keys that it answers for.
pub fn read<T: Keyed + Borrow<Item>>(
    items: &mut CowMap<T>,
    (from, count): (&Key, u16),
    end: Option<&Key>,
    is_own: &dyn Fn(&Key) -> bool,
) -> Vec<Item> {
    let within = |item: &&Item| end.is_none_or(|end| item.key.text() < end.text());
    let counts = |item: &&Item| item.value != Value::Gone && is_own(&item.key);
    items
        .by_text(from.text())
        .map(T::borrow)
        .take_while(within)
        .filter(counts)
        .take(count.into())
        .cloned()
        .collect()
}

/// Adds what another part has found, and keeps the first so many keys.
pub fn merge(items: &mut Vec<Item>, more: &[Item], count: u16) {
    let count = usize::from(count);
    for item in more {
        match items.binary_search_by(|it| it.key.text().cmp(item.key.text())) {
            Ok(_) => {}
            Err(at) if at < count => items.insert(at, item.clone()),
            Err(_) => break,
        }
    }
    items.truncate(count);
}

/// A scan under way, at its client.
#[derive(Clone, Debug)]
pub struct Scan {
    first: Key,
    /// What the rounds before have found.
    found: Vec<Item>,
    /// Where this round begins.
    pub from: Key,
    /// How many keys are still wanted.
    pub count: u16,
    round: Vec<Item>,
    /// The parts that have answered in this round, in order.
    heard: Vec<u32>,
}

impl Scan {
    /// The beginning of an operation, if it is a scan.
    #[must_use]
    pub fn of(op: &Op) -> Option<Box<Self>> {
        let Verb::Scan(count) = op.verb else { return None };
        let (first, from) = (op.key.clone(), op.key.clone());
        Some(
            Self { first, found: Vec::new(), from, count, round: Vec::new(), heard: Vec::new() }
                .into(),
        )
    }

    /// True if a part has answered in this round.
    #[must_use]
    pub fn has(&self, part: u32) -> bool {
        self.heard.binary_search(&part).is_ok()
    }

    /// Forgets what this round has brought: the parts are others now.
    pub fn again(&mut self) {
        self.round.clear();
        self.heard.clear();
    }

    /// Takes an answer in; nothing if it is to an earlier round.
    pub fn hear(&mut self, rows: &Rows) -> Option<()> {
        (rows.from == self.from).then(|| {
            merge(&mut self.round, &rows.items, self.count);
            self.heard.extend_from_slice(&rows.parts);
            self.heard.sort();
        })
    }

    /// Ends a round with its last answer.
    pub fn turn<A: From<[Outcome; 1]>>(&mut self, last: &Rows) -> Heard<A> {
        self.count -= self.round.len() as u16;
        self.found.append(&mut self.round);
        self.again();
        if let Some(next) = last.next.as_ref().filter(|_| self.count > 0) {
            self.from = next.clone();
            return Heard::Further;
        }
        let found = core::mem::take(&mut self.found);
        Heard::Ended([Outcome::Rows(Rows::new(&self.first, found, None, Vec::new()))].into())
    }
}
