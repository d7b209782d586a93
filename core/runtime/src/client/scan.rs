//! Distributed range scans with a row limit.
//!
//! A scan proceeds in rounds. With range partitioning, each round queries one range, whose response
//! names the next. With hash partitioning, a round scatters to all partitions and merges the
//! results. Each key is read at some point during the scan; the result is not a snapshot.

use super::{Heard, Op, Outcome, Verb};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::Fold;
use shardlab_storage::{CowMap, Item, Key, Keyed, Value};

pub const SCAN_MAX: u16 = 1_000;

/// The result of a scan, or one node's part of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rows {
    /// Inclusive start key.
    pub from: Key,
    /// Sorted by key.
    pub items: Vec<Item>,
    /// The key at which the scan must resume.
    pub next: Option<Key>,
    /// The partitions that this response covers in a scatter-gather round.
    pub parts: Vec<u32>,
    digest: u64,
}

impl Hash for Rows {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}

impl Rows {
    #[must_use]
    pub fn new(from: &Key, items: Vec<Item>, next: Option<Key>, parts: Vec<u32>) -> Rc<Self> {
        let digest = Fold::of(&(from, &items, &next, &parts));
        Rc::new(Self { from: from.clone(), items, next, parts, digest })
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        8 + 2 * self.parts.len() as u64 + self.items.iter().map(Item::bytes).sum::<u64>()
    }

    /// Whether a scan with this limit got as far as `key`, which must not precede the start key.
    #[must_use]
    pub fn reaches(&self, wanted: u16, key: &Key) -> bool {
        let last = self.items.last().filter(|_| self.items.len() >= usize::from(wanted));
        last.is_none_or(|last| key.text() <= last.key.text())
    }

    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&Item> {
        self.items.get(self.items.binary_search_by(|it| it.key.text().cmp(key.text())).ok()?)
    }
}

/// Returns up to `count` live, owned items in `from..end`.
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

/// Merges sorted items, keeping the first `count` keys.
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

/// Client-side state of a scan.
#[derive(Clone, Debug)]
pub struct Scan {
    first: Key,
    /// Results of earlier rounds.
    found: Vec<Item>,
    /// Start key of the current round.
    pub from: Key,
    pub count: u16,
    round: Vec<Item>,
    /// Sorted partitions that have responded in this round.
    heard: Vec<u32>,
}

impl Scan {
    #[must_use]
    pub fn of(op: &Op) -> Option<Box<Self>> {
        let Verb::Scan(count) = op.verb else { return None };
        let (first, from) = (op.key.clone(), op.key.clone());
        Some(
            Self { first, found: Vec::new(), from, count, round: Vec::new(), heard: Vec::new() }
                .into(),
        )
    }

    #[must_use]
    pub fn has(&self, part: u32) -> bool {
        self.heard.binary_search(&part).is_ok()
    }

    /// Discards the current round, for example after the partition map changed.
    pub fn again(&mut self) {
        self.round.clear();
        self.heard.clear();
    }

    /// Returns `None` if the response belongs to an earlier round.
    pub fn hear(&mut self, rows: &Rows) -> Option<()> {
        (rows.from == self.from).then(|| {
            merge(&mut self.round, &rows.items, self.count);
            self.heard.extend_from_slice(&rows.parts);
            self.heard.sort();
        })
    }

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
