//! Serializable snapshot isolation (Cahill, Röhm and Fekete, 2008; Ports and Grittner, 2012).
//!
//! ```text
//! T1 ──rw──▶ T2 (pivot) ──rw──▶ T3, commits first
//! ```
//!
//! Every non-serializable history under snapshot isolation contains this dangerous structure, where
//! T1 may equal T3 (Fekete et al., 2005). Aborting one of the three, preferably the pivot,
//! suffices. Full cycles are not searched for, so some aborts are false positives.

use super::engine::Engine;
use super::read_set::ReadSet;
use super::row::Row;
use super::table::Table;
use super::transaction::State;
use super::{Filter, Key, Level, TransactionId, Value};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use smallvec::SmallVec;

/// A small sorted set.
#[derive(Clone, Debug, Default)]
struct Few(SmallVec<[TransactionId; 4]>);

impl Few {
    fn insert(&mut self, id: TransactionId) {
        if let Err(at) = self.0.binary_search(&id) {
            self.0.insert(at, id);
        }
    }
}

/// A transaction's rw-antidependencies: `readers` are incoming, `writers` outgoing.
#[derive(Clone, Debug, Default)]
struct Known {
    readers: Few,
    writers: Few,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Conflicts {
    read_set: ReadSet,
    /// Sparse, since most transactions have no edges.
    known: BTreeMap<TransactionId, Known>,
    /// Pivots that must abort at their next operation.
    doomed: Vec<TransactionId>,
    /// Set by `Bug::NearSighted`.
    pub(super) is_near_sighted: bool,
}

fn committed(of: TransactionId, all: &Table) -> Option<u64> {
    match all[of.index()].state {
        State::Committed(at) => Some(at),
        State::Active | State::Aborted => None,
    }
}

/// Whether the transaction is known to be read-only and its snapshot predates `ts`.
fn only_saw_before(of: TransactionId, at: u64, all: &Table) -> bool {
    let it = &all[of.index()];
    let only_reads = it.read_only.is_some() || committed(of, all).is_some() && !it.wrote;
    only_reads && it.snapshot.is_some_and(|snapshot| snapshot < at)
}

impl Conflicts {
    /// Transactions that overwrote something `id` read.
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

    /// Drops all state of transactions below `first`.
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

    /// Records a read that cannot see the versions of `writers`. Returns false if the reader must
    /// abort.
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

    /// Checks a write against tracked reads. Returns false if the writer must abort.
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

    /// Slow path of `on_write`: adds an edge from each concurrent reader.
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

    /// Adds the edge `reader` → `writer`. Returns false if `actor`, the one now executing, must
    /// abort.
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
        // The writer is the pivot if it has an edge to a transaction that committed first.
        let after = |at: u64| {
            reads_at.is_none_or(|reader| at <= reader)
                && writes_at.is_none_or(|writer| at <= writer)
                && !only_saw_before(reader, at, all)
        };
        let near = self.is_near_sighted;
        let beyond = self.writers(writer).iter().copied();
        let beyond = beyond.filter(|it| !near || *it == reader);
        let mut danger = beyond.filter_map(|it| committed(it, all)).any(after);
        // The reader is the pivot if it has an incoming edge and the writer committed first.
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
        // The actor aborts, unless it is T1 and the pivot is still active: then the pivot is
        // doomed.
        if by == writer || writes_at.is_some() {
            return false;
        }
        self.doomed.push(writer);
        true
    }

    /// Pre-commit check. Dooms the pivot of each dangerous structure in which `id` is T3.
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

    /// Records a read and its rw-antidependencies. Returns false if the reader must abort.
    pub(super) fn reads(&mut self, id: TransactionId, filter: Filter) -> bool {
        let snapshot = self.transactions[id.index()].snapshot.unwrap_or(self.commits);
        let mut writers = Vec::new();
        self.about(filter).for_each(|((key, _), row)| {
            self.unseen(id, snapshot, filter, (*key, row), &mut writers);
        });
        self.conflicts.reads(id, filter, &writers, &self.transactions)
    }

    /// Appends the writers of invisible versions whose old or new value matches `filter`.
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
