//! Serializable snapshot isolation (Cahill, Röhm and Fekete, 2008; Ports and Grittner, 2012).
//!
//! Snapshot isolation lets a transaction overwrite a row that a concurrent one has read. The reader
//! must then come first in any serial order, which is an *rw edge* (rw-antidependency) from it to
//! the writer. Every non-serializable history under snapshot isolation contains two such edges in a
//! row (Fekete et al., 2005):
//!
//! ```text
//! T1 ──rw──▶ T2 (pivot) ──rw──▶ T3, commits first
//! ```
//!
//! SSI runs transactions under snapshot isolation, watches for this *dangerous structure* and
//! aborts one of the three, preferably the pivot. It finds an edge when a read passes over a
//! version that it cannot see, or when a write matches an earlier read (`read_set`). Full cycles
//! are not searched for, so some aborts are false positives.
//!
//! T1 may equal T3. For example, in write skew, A and B each read two rows and write a different
//! one, so each has an edge to the other. When A commits, B is a pivot. B is then *doomed*: it
//! fails at its next operation.

use super::engine::Engine;
use super::read_set::ReadSet;
use super::row::{Row, ValueChange};
use super::transaction::TxnState;
use super::txn_table::TxnTable;
use super::{Filter, IsolationLevel, Key, TransactionId, TxnError, Value};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use smallvec::SmallVec;

/// A small sorted set.
#[derive(Clone, Debug, Default)]
struct TxnSet(SmallVec<TransactionId, 4>);

impl TxnSet {
    fn insert(&mut self, id: TransactionId) {
        if let Err(index) = self.0.binary_search(&id) {
            self.0.insert(index, id);
        }
    }
}

/// A transaction's rw-antidependencies: `readers` are incoming, `writers` outgoing.
#[derive(Clone, Debug, Default)]
struct RwEdges {
    readers: TxnSet,
    writers: TxnSet,
}

/// The reads and rw edges of the serializable transactions.
#[derive(Clone, Debug, Default)]
pub(super) struct SsiTracker {
    /// The reads of all tracked transactions.
    read_set: ReadSet,
    /// Sparse, since most transactions have no edges.
    edges: BTreeMap<TransactionId, RwEdges>,
    /// Pivots that must abort at their next operation.
    doomed: Vec<TransactionId>,
    /// A planted bug, `Bug::TwoCyclesOnly`: detects a dangerous structure only if T1 equals T3.
    pub(super) two_cycles_only: bool,
}

fn commit_ts(id: TransactionId, txns: &TxnTable) -> Option<u64> {
    match txns[id.index()].state {
        TxnState::Committed(ts) => Some(ts),
        TxnState::Active | TxnState::Aborted => None,
    }
}

/// Whether the transaction is declared read-only, or committed without writing, and its snapshot
/// predates `ts`. Such a T1 is harmless if T3 committed at `ts`, as it can be serialized first.
fn is_read_only_before(id: TransactionId, ts: u64, txns: &TxnTable) -> bool {
    let txn = &txns[id.index()];
    let committed_without_writes = commit_ts(id, txns).is_some() && !txn.has_writes;
    let read_only = txn.read_only_safety.is_some() || committed_without_writes;
    read_only && txn.snapshot.is_some_and(|snapshot| snapshot < ts)
}

impl SsiTracker {
    /// Transactions that overwrote something `id` read.
    pub(super) fn overwriters_of_reads(&self, id: TransactionId) -> &[TransactionId] {
        self.edges.get(&id).map_or(&[], |edges| &edges.writers.0)
    }

    /// Transactions that read something `id` overwrote.
    fn readers_overwritten_by(&self, id: TransactionId) -> &[TransactionId] {
        self.edges.get(&id).map_or(&[], |edges| &edges.readers.0)
    }

    #[inline]
    fn is_doomed(&self, id: TransactionId) -> bool {
        !self.doomed.is_empty() && self.doomed.contains(&id)
    }

    #[inline(always)]
    fn check_not_doomed(&self, id: TransactionId) -> Result<(), TxnError> {
        if self.is_doomed(id) { Err(TxnError::SerializationFailure) } else { Ok(()) }
    }

    /// Drops all state of transactions below `first_retained`.
    pub(super) fn prune(&mut self, first_retained: TransactionId) {
        self.read_set.prune(first_retained);
        self.doomed.retain(|id| *id >= first_retained);
        self.edges.retain(|id, edges| {
            if *id >= first_retained {
                edges.readers.0.retain(|other| *other >= first_retained);
                edges.writers.0.retain(|other| *other >= first_retained);
            }
            *id >= first_retained
        });
    }

    /// Records a read of the rows that match `filter`, which cannot see the versions of `writers`.
    /// Fails if the reader must abort.
    #[inline(always)]
    pub(super) fn on_read(
        &mut self,
        id: TransactionId,
        filter: Filter,
        writers: &[TransactionId],
        txns: &TxnTable,
    ) -> Result<(), TxnError> {
        self.check_not_doomed(id)?;
        self.read_set.add(id, filter);
        writers.iter().try_for_each(|writer| self.add_rw_edge(id, *writer, id, txns))
    }

    /// Checks a write against tracked reads. Fails if the writer must abort.
    #[inline(always)]
    pub(super) fn on_write(
        &mut self,
        id: TransactionId,
        key: Key,
        change: ValueChange,
        txns: &TxnTable,
    ) -> Result<(), TxnError> {
        self.check_not_doomed(id)?;
        if self.read_set.is_sole_reader(id, key) {
            return Ok(());
        }
        self.check_readers(id, key, change, txns)
    }

    /// Slow path of `on_write`: adds an edge from each concurrent reader.
    #[inline(never)]
    fn check_readers(
        &mut self,
        id: TransactionId,
        key: Key,
        change: ValueChange,
        txns: &TxnTable,
    ) -> Result<(), TxnError> {
        let is_concurrent = |other: TransactionId| {
            other != id
                && match txns[other.index()].state {
                    TxnState::Active => true,
                    TxnState::Committed(ts) => Some(ts) > txns[id.index()].snapshot,
                    TxnState::Aborted => false,
                }
        };
        let mut readers = TxnSet::default();
        self.read_set.for_each_reader(key, change, |other| {
            if is_concurrent(other) {
                readers.insert(other);
            }
        });
        readers.0.iter().try_for_each(|reader| self.add_rw_edge(*reader, id, id, txns))
    }

    /// Adds the edge `reader` → `writer` if they are distinct and both at the `Serializable` level.
    /// Fails if `actor`, the one now executing, must abort.
    fn add_rw_edge(
        &mut self,
        reader: TransactionId,
        writer: TransactionId,
        actor: TransactionId,
        txns: &TxnTable,
    ) -> Result<(), TxnError> {
        let is_tracked = |id: TransactionId| txns[id.index()].level == IsolationLevel::Serializable;
        if reader == writer || !is_tracked(reader) || !is_tracked(writer) {
            return Ok(());
        }
        self.edges.entry(reader).or_default().writers.insert(writer);
        self.edges.entry(writer).or_default().readers.insert(reader);
        if !self.is_writer_pivot(reader, writer, txns)
            && !self.is_reader_pivot(reader, writer, txns)
        {
            return Ok(());
        }
        // The actor aborts if it is the writer (and so the pivot) or the writer has committed.
        // Otherwise the actor is T1 and the writer is an active pivot, which is doomed instead.
        if actor == writer || commit_ts(writer, txns).is_some() {
            return Err(TxnError::SerializationFailure);
        }
        self.doomed.push(writer);
        Ok(())
    }

    /// Whether the edge `reader` → `writer` is the first of a dangerous structure, because the
    /// writer has an edge to a T3 that committed before both.
    ///
    /// In a real cycle, T3 is the first of the three to commit, so any other order is harmless. T3
    /// may be the reader itself, which is why equal timestamps count as committing later.
    fn is_writer_pivot(
        &self,
        reader: TransactionId,
        writer: TransactionId,
        txns: &TxnTable,
    ) -> bool {
        self.overwriters_of_reads(writer).iter().any(|&t3| {
            let Some(t3_commit) = commit_ts(t3, txns) else { return false };
            let commits_later = |id| commit_ts(id, txns).is_none_or(|ts| ts >= t3_commit);
            self.can_detect(reader, t3)
                && commits_later(reader)
                && commits_later(writer)
                && !is_read_only_before(reader, t3_commit, txns)
        })
    }

    /// Whether the edge `reader` → `writer` is the second of a dangerous structure, because the
    /// writer has committed, and did so before a T1 that has an edge to the reader. A T1 that has
    /// aborted, or is doomed to, cannot be part of a cycle.
    fn is_reader_pivot(
        &self,
        reader: TransactionId,
        writer: TransactionId,
        txns: &TxnTable,
    ) -> bool {
        let Some(t3_commit) = commit_ts(writer, txns) else { return false };
        self.readers_overwritten_by(reader).iter().any(|&t1| {
            let aborts = txns[t1.index()].state == TxnState::Aborted || self.is_doomed(t1);
            let commits_later = commit_ts(t1, txns).is_none_or(|ts| ts >= t3_commit);
            self.can_detect(t1, writer)
                && !aborts
                && commits_later
                && !is_read_only_before(t1, t3_commit, txns)
        })
    }

    /// Whether a dangerous structure with these ends is noticed, which only the planted bug
    /// prevents.
    fn can_detect(&self, t1: TransactionId, t3: TransactionId) -> bool {
        !self.two_cycles_only || t1 == t3
    }

    /// Pre-commit check: fails if `id` is doomed. Otherwise dooms the pivot of each
    /// dangerous structure in which `id` is T3.
    #[inline]
    pub(super) fn on_commit(&mut self, id: TransactionId, txns: &TxnTable) -> Result<(), TxnError> {
        self.check_not_doomed(id)?;
        let Some(edges) = self.edges.get(&id) else { return Ok(()) };
        for pivot in edges.readers.0.iter().copied() {
            // A pivot that has committed did so before T3, which is harmless. One that has aborted
            // or is doomed needs no further action.
            if txns[pivot.index()].state != TxnState::Active || self.is_doomed(pivot) {
                continue;
            }
            // T1 is dangerous if it is `id` itself, or may still commit after it. One that is
            // declared read-only is harmless, since its snapshot predates this commit.
            let dangerous = self.readers_overwritten_by(pivot).iter().copied().any(|t1| {
                let txn = &txns[t1.index()];
                let may_commit_writes = txn.state == TxnState::Active
                    && txn.read_only_safety.is_none()
                    && !self.is_doomed(t1);
                self.can_detect(t1, id) && (t1 == id || may_commit_writes)
            });
            if dangerous {
                self.doomed.push(pivot);
            }
        }
        Ok(())
    }
}

impl Engine {
    /// Total number of reads that SSI has tracked.
    #[must_use]
    pub fn ssi_read_count(&self) -> u64 {
        self.ssi.read_set.total_added()
    }

    /// Records a read and its rw-antidependencies. Fails if the reader must abort.
    pub(super) fn track_read(&mut self, id: TransactionId, filter: Filter) -> Result<(), TxnError> {
        let snapshot = self.transactions[id.index()].snapshot.unwrap_or(self.last_commit_ts);
        let mut writers = Vec::new();
        self.covered_rows(filter).for_each(|(row_id, row)| {
            self.collect_invisible_writers(id, snapshot, filter, row_id.key, row, &mut writers);
        });
        self.ssi.on_read(id, filter, &writers, &self.transactions)
    }

    /// Appends the writers of invisible versions whose old or new value matches `filter`.
    #[inline]
    pub(super) fn collect_invisible_writers(
        &self,
        id: TransactionId,
        snapshot: u64,
        filter: Filter,
        key: Key,
        row: &Row,
        writers: &mut Vec<TransactionId>,
    ) {
        // A frozen writer is so old that every snapshot sees its versions.
        if row.versions.last().is_some_and(|last| self.transactions.is_frozen(last.writer)) {
            return;
        }
        let matches = |value: Option<Value>| value.is_some_and(|value| filter.matches(key, value));
        // A write conflicts with the read if it changes a row that matched or makes one match. The
        // value that a version replaced is that of its predecessor in the chain.
        let mut previous_matched = false;
        for version in &row.versions {
            let is_invisible = || match self.state(version.writer) {
                TxnState::Committed(ts) => ts > snapshot,
                TxnState::Active => version.writer != id,
                TxnState::Aborted => false,
            };
            let is_match = matches(version.value);
            if (previous_matched || is_match) && is_invisible() {
                writers.push(version.writer);
            }
            previous_matched = is_match;
        }
    }
}
