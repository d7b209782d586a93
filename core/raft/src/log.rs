//! The Raft log: the entries that a node holds, addressed by index.
//!
//! Compaction discards a prefix, and the log remembers the id of the last discarded entry as its
//! *base*. An append that follows that entry can then still be checked. For example, a log with
//! base `5@2` and three entries holds indexes 6 to 8. It knows the terms of 5 to 8, and nothing of
//! 4.
//!
//! Both a node and its simulated disk hold a `Log`, and checkpoints of the simulation clone them,
//! so the storage is copy-on-write.

use super::entry::{Entry, Payload};
use super::entry_id::{EntryId, Index, Term};
use alloc::rc::Rc;
use shardlab_base::cow_log::CowLog;

/// The entries after `base`, the last entry discarded by compaction. Entries arrive in
/// reference-counted batches, which the log shares with messages, disk writes and its own clones,
/// so each entry is stored once.
#[derive(Clone, Debug, PartialEq)]
pub struct Log<P: Payload> {
    base: EntryId,
    entries: CowLog<Slot<P>>,
    /// Term of the last entry or of the base; cached for heartbeats.
    last_term: Term,
    bytes: u64,
}

/// An entry together with its position in the log, which the entry itself does not store.
#[derive(Debug)]
pub struct IndexedEntry<'log, P: Payload> {
    pub index: Index,
    pub entry: &'log Entry<P>,
}

/// An entry within a shared batch.
#[derive(Clone, Debug)]
struct Slot<P: Payload> {
    batch: Rc<[Entry<P>]>,
    offset: u32,
    /// Cached to avoid dereferencing `batch`.
    term: Term,
}

impl<P: Payload> Slot<P> {
    fn entry(&self) -> &Entry<P> {
        &self.batch[self.offset as usize]
    }
}

impl<P: Payload> PartialEq for Slot<P> {
    fn eq(&self, other: &Self) -> bool {
        self.entry() == other.entry()
    }
}

fn bytes_of<'s, P: Payload + 's>(slots: impl Iterator<Item = &'s Slot<P>>) -> u64 {
    slots.map(|slot| slot.entry().bytes()).sum()
}

impl<P: Payload> Default for Log<P> {
    fn default() -> Self {
        Self::with_base(EntryId::default())
    }
}

impl<P: Payload> Log<P> {
    fn with_base(base: EntryId) -> Self {
        Self { base, entries: CowLog::default(), last_term: base.term, bytes: 0 }
    }

    /// The id preceding the first entry.
    #[must_use]
    pub fn base(&self) -> EntryId {
        self.base
    }

    /// The last entry's id, or the base if the log is empty.
    #[must_use]
    pub fn last(&self) -> EntryId {
        let index = Index(self.base.index.0 + self.entries.len() as u64);
        EntryId::new(index, self.last_term)
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Converts a log index to an index into `entries`; `None` at or before the base.
    fn position(&self, index: Index) -> Option<usize> {
        index.0.checked_sub(self.base.index.0 + 1).map(|position| position as usize)
    }

    #[must_use]
    pub fn get(&self, index: Index) -> Option<&Entry<P>> {
        self.entries.get(self.position(index)?).map(Slot::entry)
    }

    /// `None` if `index` is before the base or past the end.
    #[must_use]
    pub fn term(&self, index: Index) -> Option<Term> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        if index == self.last().index {
            return Some(self.last_term);
        }
        self.entries.get(self.position(index)?).map(|slot| slot.term)
    }

    /// Whether this is the id of an entry or of the base.
    #[must_use]
    pub fn contains(&self, entry_id: EntryId) -> bool {
        self.term(entry_id.index) == Some(entry_id.term)
    }

    /// The entries from `index` on, with their indexes. Starts after the base if `index` has been
    /// compacted.
    pub fn iter_from(&self, index: Index) -> impl Iterator<Item = IndexedEntry<'_, P>> {
        let start = index.max(self.base.index.next());
        let position = self.position(start).unwrap_or(0).min(self.entries.len());
        let slots = (start.0..).map(Index).zip(self.entries.iter_from(position));
        slots.map(|(index, slot)| IndexedEntry { index, entry: slot.entry() })
    }

    /// Entries starting at `from`, up to `max_bytes` but at least one if any exists.
    #[must_use]
    pub fn slice(&self, from: Index, max_bytes: u64) -> Rc<[Entry<P>]> {
        let Some(position) = self.position(from) else { return Rc::new([]) };
        let mut bytes = 0;
        let mut count = 0;
        for slot in self.entries.iter_from(position) {
            bytes += slot.entry().bytes();
            if count > 0 && bytes > max_bytes {
                break;
            }
            count += 1;
        }
        // If the range is exactly one batch, share it instead of copying its entries.
        if let Some(first) = self.entries.get(position)
            && let Some(last) = self.entries.get(position + count - 1)
            && first.offset == 0
            && first.batch.len() == count
            && Rc::ptr_eq(&first.batch, &last.batch)
        {
            return first.batch.clone();
        }
        self.entries.iter_from(position).take(count).map(|slot| slot.entry().clone()).collect()
    }

    pub fn append(&mut self, entries: &Rc<[Entry<P>]>) {
        self.bytes += entries.iter().map(Entry::bytes).sum::<u64>();
        for (offset, entry) in (0..).zip(entries.iter()) {
            self.entries.push(Slot { batch: entries.clone(), offset, term: entry.term });
            self.last_term = entry.term;
        }
    }

    /// Discards the entries after index `after`.
    pub fn truncate(&mut self, after: Index) {
        let new_len = after.0.saturating_sub(self.base.index.0) as usize;
        if new_len < self.entries.len() {
            self.bytes -= bytes_of(self.entries.iter_from(new_len));
            self.entries.truncate(new_len);
            self.last_term = self.entries.last().map_or(self.base.term, |slot| slot.term);
        }
    }

    /// Discards entries through `upto`. Does nothing if `upto` is out of range.
    pub fn compact(&mut self, upto: Index) {
        let Some(term) = self.term(upto) else { return };
        let discarded = (upto.0 - self.base.index.0) as usize;
        self.bytes -= bytes_of(self.entries.iter_from(0).take(discarded));
        self.entries.drop_front(discarded);
        self.base = EntryId::new(upto, term);
    }

    /// Discards all entries, so that the next one follows `base`.
    pub fn reset(&mut self, base: EntryId) {
        *self = Self::with_base(base);
    }

    /// Finds where to resume after a rejected append, as in etcd. The peer's log has `term` at
    /// `index`, so its earlier terms are no higher. Returns the last local entry that could match
    /// the peer's: the last one at or before `index` whose term is at most `term`.
    #[must_use]
    pub fn find_conflict_by_term(&self, index: Index, term: Term) -> EntryId {
        let mut candidate = index.min(self.last().index);
        while candidate > self.base.index
            && self.term(candidate).is_some_and(|entry_term| entry_term > term)
        {
            candidate = candidate.prev();
        }
        EntryId::new(candidate, self.term(candidate).unwrap_or(self.base.term))
    }
}
