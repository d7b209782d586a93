//! Distributed range scans with a row limit.
//!
//! A scan proceeds in rounds. With range partitioning, each round queries one range, whose response
//! names the next. With hash partitioning, a round scatters to all partitions and merges the
//! results. Each key is read at some point during the scan; the result is not a snapshot.

use super::{Op, OpKind, Outcome, ResponseAction};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::StableHasher;
use shardlab_storage::{CowMap, Item, Key, Keyed, Value};

pub const MAX_SCAN_ROWS: u16 = 1_000;

/// The result of a scan, or one node's part of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanRows {
    /// Inclusive start key.
    pub from: Key,
    /// Sorted by key.
    pub items: Vec<Item>,
    /// The key at which the scan must resume.
    pub next: Option<Key>,
    /// The partitions that this response covers in a scatter-gather round.
    pub partitions: Vec<u32>,
    /// Precomputed hash of the other fields.
    digest: u64,
}

impl Hash for ScanRows {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}

impl ScanRows {
    #[must_use]
    pub fn new(from: &Key, items: Vec<Item>, next: Option<Key>, partitions: Vec<u32>) -> Rc<Self> {
        let digest = StableHasher::of(&(from, &items, &next, &partitions));
        Rc::new(Self { from: from.clone(), items, next, partitions, digest })
    }

    /// Simulated wire size: an 8-byte header, 2 bytes per partition, and the items.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        8 + 2 * self.partitions.len() as u64 + self.items.iter().map(Item::bytes).sum::<u64>()
    }

    /// Whether a scan with this limit got as far as `key`, which must not precede the start key.
    #[must_use]
    pub fn covers(&self, limit: u16, key: &Key) -> bool {
        let last = self.items.last().filter(|_| self.items.len() >= usize::from(limit));
        last.is_none_or(|last| key.text() <= last.key.text())
    }

    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&Item> {
        self.items.get(self.items.binary_search_by(|it| it.key.text().cmp(key.text())).ok()?)
    }
}

/// Returns up to `count` live, owned items in `from..end`.
pub fn scan_local<T: Keyed + Borrow<Item>>(
    items: &mut CowMap<T>,
    (from, count): (&Key, u16),
    end: Option<&Key>,
    is_owned: &dyn Fn(&Key) -> bool,
) -> Vec<Item> {
    let within = |item: &&Item| end.is_none_or(|end| item.key.text() < end.text());
    let is_visible = |item: &&Item| item.value != Value::Tombstone && is_owned(&item.key);
    items
        .iter_in_text_order(from.text())
        .map(T::borrow)
        .take_while(within)
        .filter(is_visible)
        .take(count.into())
        .cloned()
        .collect()
}

/// Merges sorted items, keeping the first `count` keys.
pub fn merge(items: &mut Vec<Item>, new_items: &[Item], count: u16) {
    let count = usize::from(count);
    for item in new_items {
        match items.binary_search_by(|it| it.key.text().cmp(item.key.text())) {
            Ok(_) => {}
            Err(index) if index < count => items.insert(index, item.clone()),
            Err(_) => break,
        }
    }
    items.truncate(count);
}

/// Client-side state of a scan.
#[derive(Clone, Debug)]
pub struct ScanCursor {
    start_key: Key,
    /// Results of earlier rounds.
    found: Vec<Item>,
    /// Start key of the current round.
    pub from: Key,
    pub remaining_rows: u16,
    round_items: Vec<Item>,
    /// Sorted partitions that have responded in this round.
    responded: Vec<u32>,
}

impl ScanCursor {
    #[must_use]
    pub fn for_op(op: &Op) -> Option<Box<Self>> {
        let OpKind::Scan(count) = op.kind else { return None };
        let (start_key, from) = (op.key.clone(), op.key.clone());
        Some(
            Self {
                start_key,
                found: Vec::new(),
                from,
                remaining_rows: count,
                round_items: Vec::new(),
                responded: Vec::new(),
            }
            .into(),
        )
    }

    #[must_use]
    pub fn has_responded(&self, partition: u32) -> bool {
        self.responded.binary_search(&partition).is_ok()
    }

    /// Discards the current round, for example after the partition map changed.
    pub fn reset_round(&mut self) {
        self.round_items.clear();
        self.responded.clear();
    }

    /// Returns `None` if the response belongs to an earlier round.
    pub fn add_response(&mut self, rows: &ScanRows) -> Option<()> {
        (rows.from == self.from).then(|| {
            merge(&mut self.round_items, &rows.items, self.remaining_rows);
            self.responded.extend_from_slice(&rows.partitions);
            self.responded.sort();
        })
    }

    /// Starts the next round, or completes the scan. `A` is the client's result type, a list
    /// of outcomes.
    pub fn finish_round<A: From<[Outcome; 1]>>(
        &mut self,
        last_response: &ScanRows,
    ) -> ResponseAction<A> {
        self.remaining_rows -= self.round_items.len() as u16;
        self.found.append(&mut self.round_items);
        self.reset_round();
        if let Some(next) = last_response.next.as_ref().filter(|_| self.remaining_rows > 0) {
            self.from = next.clone();
            return ResponseAction::Continue;
        }
        let found = core::mem::take(&mut self.found);
        ResponseAction::Complete(
            [Outcome::Rows(ScanRows::new(&self.start_key, found, None, Vec::new()))].into(),
        )
    }
}
