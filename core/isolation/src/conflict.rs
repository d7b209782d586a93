//! Who has read what others replaced, among serializable transactions that ran at the same time.
//!
//! ```text
//! T1 ──reads what T2 replaces──▶ T2 ──reads what T3 replaces──▶ T3, committed first
//! ```
//!
//! Every history without an order has such a place, with T1 and T3 perhaps the same (Fekete et al., 2005). So it is
//! enough to refuse one of the three, and best the one in the middle. Not every such place is a history without an
//! order: that is the price of looking no further.

use super::engine::Engine;
use super::read_set::ReadSet;
use super::row::Row;
use super::table::Table;
use super::transaction::State;
use super::{Filter, Key, Level, TransactionId, Value};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use smallvec::SmallVec;

/// A few transactions in their order, each once.
#[derive(Clone, Debug, Default)]
struct Few(SmallVec<[TransactionId; 4]>);

impl Few {
    fn insert(&mut self, id: TransactionId) {
        if let Err(at) = self.0.binary_search(&id) {
            self.0.insert(at, id);
        }
    }
}

/// Who has read what a transaction replaced, and who has replaced what it read.
#[derive(Clone, Debug, Default)]
struct Known {
    readers: Few,
    writers: Few,
}

/// The dependencies of all serializable transactions.
#[derive(Clone, Debug, Default)]
pub(super) struct Conflicts {
    read_set: ReadSet,
    /// The dependencies of the transactions that have any, which few do.
    known: BTreeMap<TransactionId, Known>,
    /// The transactions that must not commit.
    doomed: Vec<TransactionId>,
    /// The mistake: only two that have read each other's rows are noticed.
    pub(super) is_near_sighted: bool,
}

/// When a transaction committed.
fn committed(of: TransactionId, all: &Table) -> Option<u64> {
    match all[of.index()].state {
        State::Committed(at) => Some(at),
        State::Active | State::Aborted => None,
    }
}

/// True if a transaction is known to write nothing, and has seen no commit from that one on.
fn only_saw_before(of: TransactionId, at: u64, all: &Table) -> bool {
    let it = &all[of.index()];
    let only_reads = it.read_only.is_some() || committed(of, all).is_some() && !it.wrote;
    only_reads && it.snapshot.is_some_and(|snapshot| snapshot < at)
}

impl Conflicts {
    /// The transactions that have replaced what one has read.
    pub(super) fn writers(&self, id: TransactionId) -> &[TransactionId] {
        self.known.get(&id).map_or(&[], |known| &known.writers.0)
    }

    fn readers(&self, id: TransactionId) -> &[TransactionId] {
        self.known.get(&id).map_or(&[], |known| &known.readers.0)
    }

    #[inline]
    fn is_doomed(&self, id: TransactionId) -> bool {
        !self.doomed.is_empty() && self.doomed.contains(&id)
    }

    /// Forgets the transactions with lower numbers.
    pub(super) fn forget(&mut self, first: TransactionId) {
        self.read_set.forget(first);
        self.doomed.retain(|id| *id >= first);
        self.known.retain(|id, known| {
            if *id >= first {
                known.readers.0.retain(|other| *other >= first);
                known.writers.0.retain(|other| *other >= first);
            }
            *id >= first
        });
    }

    /// A transaction reads, and these have written there what it does not see. False if it must fail.
    #[inline(always)]
    pub(super) fn reads(
        &mut self,
        id: TransactionId,
        filter: Filter,
        writers: &[TransactionId],
        all: &Table,
    ) -> bool {
        if self.is_doomed(id) {
            return false;
        }
        self.read_set.add(id, filter);
        writers.iter().all(|writer| self.depend(id, *writer, id, all))
    }

    /// A transaction changes a row from one value to another. False if it must fail.
    #[inline(always)]
    pub(super) fn writes(
        &mut self,
        id: TransactionId,
        key: Key,
        (old, new): (Option<Value>, Option<Value>),
        all: &Table,
    ) -> bool {
        if self.is_doomed(id) {
            return false;
        }
        self.read_set.is_alone(id, key) || self.overwrites(id, key, [old, new], all)
    }

    /// The same for a row that others may have read.
    #[inline(never)]
    fn overwrites(
        &mut self,
        id: TransactionId,
        key: Key,
        values: [Option<Value>; 2],
        all: &Table,
    ) -> bool {
        let is_beside = |other: TransactionId| {
            other != id
                && match all[other.index()].state {
                    State::Active => true,
                    State::Committed(at) => Some(at) > all[id.index()].snapshot,
                    State::Aborted => false,
                }
        };
        let mut readers = Few::default();
        self.read_set.readers(key, values, |other| {
            if is_beside(other) {
                readers.insert(other);
            }
        });
        readers.0.iter().all(|reader| self.depend(*reader, id, id, all))
    }

    /// A reader has read what a writer replaces; `by` is the one of them that acts, and must fail if this is false.
    fn depend(
        &mut self,
        reader: TransactionId,
        writer: TransactionId,
        by: TransactionId,
        all: &Table,
    ) -> bool {
        let followed = |id: TransactionId| all[id.index()].level == Level::Serializable;
        if reader == writer || !followed(reader) || !followed(writer) {
            return true;
        }
        self.known.entry(reader).or_default().writers.insert(writer);
        self.known.entry(writer).or_default().readers.insert(reader);
        let (reads_at, writes_at) = (committed(reader, all), committed(writer, all));
        // The writer is in the middle: somebody who committed first has replaced what it read.
        let after = |at: u64| {
            reads_at.is_none_or(|reader| at <= reader)
                && writes_at.is_none_or(|writer| at <= writer)
                && !only_saw_before(reader, at, all)
        };
        let near = self.is_near_sighted;
        let beyond = self.writers(writer).iter().copied();
        let beyond = beyond.filter(|it| !near || *it == reader);
        let mut danger = beyond.filter_map(|it| committed(it, all)).any(after);
        // The reader is: the writer has committed first, and somebody has read what the reader replaced.
        if let Some(at) = writes_at {
            danger |= self.readers(reader).iter().copied().any(|first| {
                let gone = all[first.index()].state == State::Aborted || self.is_doomed(first);
                let late = committed(first, all).is_none_or(|first| first >= at);
                let counts = !near || first == writer;
                counts && !gone && late && !only_saw_before(first, at, all)
            });
        }
        if !danger {
            return true;
        }
        // Whoever acts fails, unless it is the one behind the middle: then that one does, as soon as it acts.
        if by == writer || writes_at.is_some() {
            return false;
        }
        self.doomed.push(writer);
        true
    }

    /// Whether a transaction may commit. If it is the first of a dangerous three, the one in the middle may not.
    #[inline]
    pub(super) fn may_commit(&mut self, id: TransactionId, all: &Table) -> bool {
        if self.is_doomed(id) {
            return false;
        }
        let Some(known) = self.known.get(&id) else { return true };
        for middle in known.readers.0.iter().copied() {
            if all[middle.index()].state != State::Active || self.is_doomed(middle) {
                continue;
            }
            let dangerous = self.readers(middle).iter().copied().any(|first| {
                first == id
                    || !self.is_near_sighted
                        && all[first.index()].state == State::Active
                        && all[first.index()].read_only.is_none()
                        && !self.is_doomed(first)
            });
            if dangerous {
                self.doomed.push(middle);
            }
        }
        true
    }
}

impl Engine {
    /// How many reads SSI has tracked so far.
    #[must_use]
    pub fn tracked_reads(&self) -> u64 {
        self.conflicts.read_set.count()
    }

    /// Follows what a transaction reads: whoever has written there what it does not see comes after it. False if that
    /// cannot be.
    pub(super) fn reads(&mut self, id: TransactionId, filter: Filter) -> bool {
        let snapshot = self.transactions[id.index()].snapshot.unwrap_or(self.commits);
        let mut writers = Vec::new();
        self.about(filter).for_each(|((key, _), row)| {
            self.unseen(id, snapshot, filter, (*key, row), &mut writers);
        });
        self.conflicts.reads(id, filter, &writers, &self.transactions)
    }

    /// Adds whoever has written a version of a row that a transaction looks for, and does not see.
    #[inline]
    pub(super) fn unseen(
        &self,
        id: TransactionId,
        snapshot: u64,
        filter: Filter,
        (key, row): (Key, &Row),
        writers: &mut Vec<TransactionId>,
    ) {
        if row.versions.last().is_some_and(|last| self.transactions.is_past(last.by)) {
            return;
        }
        let fits = |value: Option<Value>| value.is_some_and(|value| filter.fits(key, value));
        let mut fitted = false;
        for version in &row.versions {
            let is_unseen = || match self.state(version.by) {
                State::Committed(at) => at > snapshot,
                State::Active => version.by != id,
                State::Aborted => false,
            };
            let fits = fits(version.value);
            if (fitted || fits) && is_unseen() {
                writers.push(version.by);
            }
            fitted = fits;
        }
    }
}
