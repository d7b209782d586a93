//! Distributed range scans with a row limit.
//!
//! A scan asks for the first keys from some start key on, but these may lie on several nodes. The
//! client therefore collects them in rounds. With range partitioning, each round queries one range,
//! whose response names the next. With hash partitioning, any partition may hold the next key, so a
//! single round asks all of them for the full limit and merges their results.
//!
//! For example, a scan of 3 keys from `a` gets `a, d, g` from one hash partition and `b, c, k` from
//! the other, and returns `a, b, c`. With ranges split at `c`, it gets `a, b` from the first range,
//! and then asks the second for one more key.
//!
//! Each key is read at some point during the scan, so the result is not a snapshot.

use super::{Op, OpKind, Outcome, ResponseAction};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::StableHasher;
use shardlab_storage::{CowMap, Item, Key, Keyed, Value};

/// The largest row limit that a scenario can give a scan.
pub const MAX_SCAN_ROWS: u16 = 1_000;

/// The result of a scan, or one node's part of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanRows {
    /// Inclusive start key.
    pub from: Key,
    /// Sorted by key.
    pub items: Vec<Item>,
    /// The key at which the scan must resume; `None` if no further range follows.
    pub next: Option<Key>,
    /// The partitions that this response covers in a scatter-gather round.
    pub partitions: Vec<u32>,
    /// The hash of the other fields. It is computed once, because the trace hashes the rows at
    /// every hop.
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
        // A scan that stayed below its limit has reached the end of the key space.
        self.items.len() < usize::from(limit)
            || self.items.last().is_none_or(|last| key.text() <= last.key.text())
    }

    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&Item> {
        let index = self.items.binary_search_by(|item| item.key.text().cmp(key.text())).ok()?;
        self.items.get(index)
    }
}

/// Serves one node's part of a scan: up to `count` items in `from..end` that the node owns and that
/// are not deleted.
pub fn scan_local<T: Keyed + Borrow<Item>>(
    items: &mut CowMap<T>,
    from: &Key,
    count: u16,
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
        match items.binary_search_by(|known| known.key.text().cmp(item.key.text())) {
            // A duplicate response repeats keys.
            Ok(_) => {}
            Err(index) if index < count => items.insert(index, item.clone()),
            Err(_) => break,
        }
    }
    items.truncate(count);
}

/// Client-side state of a scan.
///
/// The router asks for `remaining_rows` keys starting at `from`, and passes each response to
/// `add_response`. Once every partition that it asked has responded, it calls `finish_round`.
#[derive(Clone, Debug)]
pub struct ScanCursor {
    start_key: Key,
    /// Results of earlier rounds.
    found: Vec<Item>,
    /// Start key of the current round.
    pub from: Key,
    /// The row limit of the current round.
    pub remaining_rows: u16,
    /// The merged responses of the current round.
    round_items: Vec<Item>,
    /// Sorted partitions that have responded in this round.
    responded: Vec<u32>,
}

impl ScanCursor {
    /// Starts a scan; `None` if the operation is of another kind.
    #[must_use]
    pub fn for_op(op: &Op) -> Option<Box<Self>> {
        let OpKind::Scan(count) = op.kind else { return None };
        let (start_key, from) = (op.key.clone(), op.key.clone());
        Some(Box::new(Self {
            start_key,
            found: Vec::new(),
            from,
            remaining_rows: count,
            round_items: Vec::new(),
            responded: Vec::new(),
        }))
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

    /// Merges a response into the current round. Returns false, and ignores the response, if it
    /// has another start key. A round that `reset_round` discarded has the same start key as its
    /// repetition, so the router must filter out the responses to that round itself.
    #[must_use]
    pub fn add_response(&mut self, rows: &ScanRows) -> bool {
        if rows.from != self.from {
            return false;
        }
        merge(&mut self.round_items, &rows.items, self.remaining_rows);
        self.responded.extend_from_slice(&rows.partitions);
        self.responded.sort();
        true
    }

    /// Starts the next round, or completes the scan. `A` is the client's result type, a list
    /// of outcomes.
    pub fn finish_round<A: From<[Outcome; 1]>>(
        &mut self,
        last_response: &ScanRows,
    ) -> ResponseAction<A> {
        // `merge` keeps at most `remaining_rows` items, so this cannot underflow.
        self.remaining_rows -= self.round_items.len() as u16;
        self.found.append(&mut self.round_items);
        self.reset_round();
        if self.remaining_rows > 0
            && let Some(next) = &last_response.next
        {
            self.from = next.clone();
            return ResponseAction::Continue;
        }
        let found = core::mem::take(&mut self.found);
        let rows = ScanRows::new(&self.start_key, found, /* next */ None, Vec::new());
        ResponseAction::Complete([Outcome::Rows(rows)].into())
    }
}
