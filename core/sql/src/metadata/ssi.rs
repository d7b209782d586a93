//! Serializable snapshot isolation (SSI; Cahill, Röhm and Fekete, 2008), with the commit ordering
//! and read-only optimizations of Ports and Grittner (2012).
//!
//! Snapshot isolation allows results that no serial order could produce. To prevent them, each
//! SERIALIZABLE transaction reports what it reads and writes, and the certifier looks for
//! *rw-conflicts*. A transaction that reads data without seeing a concurrent write to it has an
//! rw-conflict *out* to the writer, and must precede the writer in any serial order. Every anomaly
//! contains a *dangerous structure* `in -> pivot -> out` of two such edges in which `out` commits
//! first. The certifier aborts one of the three without looking for a whole cycle, so false
//! positives are possible.
//!
//! For example, T1 and T2 both read that two doctors are on call, and each takes a different one
//! off call. Each misses the other's write, which gives `T1 -> T2 -> T1`. When T1 commits, the
//! pivot T2 is *doomed*: its next request to the certifier fails.
//!
//! Two kinds of transaction need special treatment:
//!
//! - A transaction that commits in *one phase* gets its commit timestamp from its only shard, after
//!   the certifier has approved it. Until the gateway reports back, the certifier knows only that
//!   this timestamp lies between the approval and a deadline, which the shard enforces.
//! - A READ ONLY DEFERRABLE transaction stays out of the graph. It waits for a *safe snapshot*: one
//!   whose concurrent writers have all ended without an rw-conflict out to a commit that the
//!   snapshot sees. No dangerous structure can start at a reader of such a snapshot.
//!
//! `predicate_lock` decides whether a read and a write concern the same data.

use super::{PredicateLock, SerializableMode, WrittenRow};
use crate::txn::{Timestamp, TxnId, restart_error};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

const SERIALIZATION_FAILURE: &str =
    "could not serialize access due to read/write dependencies among transactions";

/// A node of the conflict graph.
#[derive(Clone, Debug, Default)]
struct SsiTxn {
    predicate_locks: Vec<PredicateLock>,
    writes: Vec<WrittenRow>,
    /// Readers that must serialize before this transaction.
    in_conflicts: BTreeSet<TxnId>,
    /// Writers that must serialize after this transaction.
    out_conflicts: BTreeSet<TxnId>,

    /// Set once the transaction has committed. A one-phase commit takes its timestamp from its
    /// shard, so this is then only an upper bound.
    commit_ts: Option<Timestamp>,
    /// The lower bound for a one-phase commit, like PostgreSQL's `prepareSeqNo`.
    certified_at: Option<Timestamp>,
    /// Chosen as a victim; fails at its next check.
    doomed: bool,
    /// A prepared transaction cannot be a victim and may commit at any time.
    prepared: bool,
    /// Declared READ ONLY, which excludes it from `active_writers`.
    read_only: bool,
}

/// The rw-conflict graph of active serializable transactions and the committed ones that overlap
/// them. A transaction's ID is also its snapshot.
///
/// One idle transaction keeps all later commits in the graph, so no request may scan all of it.
///
/// **Invariant:** between requests, no dangerous structure has a victim left to doom. A request
/// therefore examines only the structures that contain the transaction which it has changed.
#[derive(Clone, Debug, Default)]
pub(super) struct SsiTracker {
    txns: BTreeMap<TxnId, SsiTxn>,
    /// The members of `txns` that have not committed.
    active: BTreeSet<TxnId>,
    /// The other members, in the order of their commit timestamps.
    committed: BTreeSet<(Timestamp, TxnId)>,
    deferred: BTreeMap<TxnId, DeferredSnapshot>,
}

/// A DEFERRABLE transaction's candidate snapshot, which is safe once these writers have ended.
#[derive(Clone, Debug)]
struct DeferredSnapshot {
    snapshot: Timestamp,
    writers: Vec<TxnId>,
}

fn unknown_txn() -> SqlError {
    restart_error("the SSI certifier lost track of it")
}

impl SsiTxn {
    /// A lower bound on the commit timestamp; `None` if the commit has not begun.
    fn earliest_commit(&self) -> Option<Timestamp> {
        self.certified_at.or(self.commit_ts)
    }

    fn is_abortable(&self) -> bool {
        self.commit_ts.is_none() && !self.doomed && !self.prepared
    }

    /// Whether a transaction that reads at `snapshot` does not see this one's writes.
    fn is_invisible_at(&self, snapshot: Timestamp) -> bool {
        self.commit_ts.is_none_or(|commit| commit > snapshot)
    }
}

/// One of the three transactions of a `Structure`.
#[derive(Clone, Copy)]
struct Member<'t> {
    id: TxnId,
    txn: &'t SsiTxn,
}

/// Two consecutive rw-conflicts, `reader -> pivot -> writer`. The papers call the ends `in` and
/// `out`. Both ends may be the same transaction.
struct Structure<'t> {
    reader: Member<'t>,
    pivot: Member<'t>,
    writer: Member<'t>,
}

impl Structure<'_> {
    /// Whether the order of the commits allows the two edges to be part of a cycle.
    fn is_dangerous(&self) -> bool {
        let (reader, pivot) = (self.reader.txn, self.pivot.txn);
        // If the writer is uncommitted, `MAX` orders it after every committed transaction but ties
        // with the uncommitted ones, which it may still precede.
        let writer_commit = self.writer.txn.earliest_commit().unwrap_or(Timestamp::MAX);
        let precedes_writer =
            |txn: &SsiTxn| txn.commit_ts.is_some_and(|commit| commit < writer_commit);
        let writer_may_commit_first = !precedes_writer(pivot) && !precedes_writer(reader);
        // A cycle can enter a read-only transaction only through a commit that it sees. It is
        // therefore safe unless the writer committed before its snapshot, which is its ID.
        let has_committed_without_writes = reader.commit_ts.is_some() && reader.writes.is_empty();
        let is_read_only = reader.read_only || has_committed_without_writes;
        let is_safe_reader = is_read_only && writer_commit > self.reader.id;
        writer_may_commit_first && !is_safe_reader
    }

    /// The transaction to abort now, if any. The pivot is preferred, because its retry will see the
    /// writer's commit and so cannot meet the same conflict again.
    fn victim(&self) -> Option<TxnId> {
        let (reader, pivot, writer) = (self.reader, self.pivot, self.writer);
        if writer.txn.is_abortable() {
            // The structure is harmless until the writer commits, so normally wait. But prepared
            // transactions cannot be aborted. If the pivot is prepared, and the reader is too or is
            // the writer itself, no victim would be left by then.
            let is_last_chance =
                pivot.txn.prepared && (reader.txn.prepared || reader.id == writer.id);
            return is_last_chance.then_some(writer.id);
        }
        if pivot.txn.is_abortable() {
            return Some(pivot.id);
        }
        reader.txn.is_abortable().then_some(reader.id)
    }
}

impl SsiTracker {
    pub(super) fn register(&mut self, txn_id: TxnId, mode: SerializableMode) {
        if mode == SerializableMode::Deferrable {
            self.deferred.insert(
                txn_id,
                DeferredSnapshot { snapshot: txn_id, writers: self.active_writers() },
            );
        } else {
            self.active.insert(txn_id);
            self.txns.insert(
                txn_id,
                SsiTxn { read_only: mode == SerializableMode::ReadOnly, ..SsiTxn::default() },
            );
        }
    }

    /// A snapshot on which a DEFERRABLE transaction can neither suffer nor cause a serialization
    /// failure; `None` if it must keep waiting.
    pub(super) fn safe_snapshot(&self, txn_id: TxnId) -> SqlResult<Option<Timestamp>> {
        let deferred = self.deferred.get(&txn_id).ok_or_else(unknown_txn)?;
        let is_safe = self.active_writers().iter().all(|writer| !deferred.writers.contains(writer));
        Ok(is_safe.then_some(deferred.snapshot))
    }

    /// Returns the uncommitted transactions that are allowed to write, even if they have not yet.
    pub(super) fn active_writers(&self) -> Vec<TxnId> {
        self.active.iter().copied().filter(|txn_id| !self.txns[txn_id].read_only).collect()
    }

    /// Returns the commit timestamps of the transaction's committed out-conflicts.
    pub(super) fn out_conflict_commits(&self, txn_id: TxnId) -> Vec<Timestamp> {
        let writers = self.txns.get(&txn_id).into_iter().flat_map(|txn| &txn.out_conflicts);
        writers.filter_map(|writer| self.txns.get(writer)?.earliest_commit()).collect()
    }

    /// Runs the last check that can fail this transaction. Later conflicts abort other transactions
    /// instead.
    pub(super) fn prepare(&mut self, txn_id: TxnId) -> SqlResult<()> {
        self.check_serializable(txn_id)?;
        if let Some(txn) = self.txns.get_mut(&txn_id) {
            txn.prepared = true;
        }
        // Check again: now that this transaction cannot be the victim, another may have to be.
        self.check_serializable(txn_id)
    }

    /// Certifies a one-phase commit, whose shard chooses a timestamp above the returned one.
    pub(super) fn prepare_one_phase(
        &mut self,
        txn_id: TxnId,
        now: Timestamp,
    ) -> SqlResult<Timestamp> {
        self.prepare(txn_id)?;
        let txn = self.txns.get_mut(&txn_id).ok_or_else(unknown_txn)?;
        let certified_at = *txn.certified_at.get_or_insert(now);
        self.doom_victims_around(txn_id);
        Ok(certified_at)
    }

    pub(super) fn is_tracked(&self, txn_id: TxnId) -> bool {
        self.txns.contains_key(&txn_id)
    }

    /// Returns the other transactions that are invisible to this one's snapshot.
    fn concurrent(&self, txn_id: TxnId) -> Vec<TxnId> {
        let later_commits = self.committed.iter().rev().take_while(|(commit, _)| *commit > txn_id);
        let others = self.active.iter().chain(later_commits.map(|(_, other)| other));
        others.copied().filter(|other| *other != txn_id).collect()
    }

    /// Records the edge at both of its ends.
    fn add_rw_conflict(&mut self, reader: TxnId, writer: TxnId) {
        if let Some(txn) = self.txns.get_mut(&reader) {
            txn.out_conflicts.insert(writer);
        }
        if let Some(txn) = self.txns.get_mut(&writer) {
            txn.in_conflicts.insert(reader);
        }
    }

    /// Records new reads and writes of a transaction, with the rw-conflicts that they cause. Fails
    /// if the transaction is doomed.
    pub(super) fn certify(
        &mut self,
        txn_id: TxnId,
        reads: &[PredicateLock],
        writes: &[WrittenRow],
    ) -> SqlResult<()> {
        let txn = self.txns.get_mut(&txn_id).ok_or_else(unknown_txn)?;
        txn.predicate_locks.extend_from_slice(reads);
        txn.writes.extend_from_slice(writes);
        let overlap = |locks: &[PredicateLock], rows: &[WrittenRow]| {
            locks.iter().any(|lock| rows.iter().any(|row| lock.covers(row)))
        };
        for other in self.concurrent(txn_id) {
            if overlap(reads, &self.txns[&other].writes) {
                self.add_rw_conflict(txn_id, other);
            }
            if overlap(&self.txns[&other].predicate_locks, writes) {
                self.add_rw_conflict(other, txn_id);
            }
        }
        self.check_serializable(txn_id)
    }

    /// Dooms a victim in every dangerous structure that contains this transaction.
    fn doom_victims_around(&mut self, txn_id: TxnId) {
        while let Some(victim) = self.find_victim(txn_id) {
            if let Some(txn) = self.txns.get_mut(&victim) {
                txn.doomed = true;
            }
        }
    }

    /// Dooms victims, and fails if this transaction is one of them.
    pub(super) fn check_serializable(&mut self, txn_id: TxnId) -> SqlResult<()> {
        self.doom_victims_around(txn_id);
        match self.txns.get(&txn_id) {
            Some(txn) if txn.doomed => {
                Err(SqlError::new(SqlState::SerializationFailure, SERIALIZATION_FAILURE)
                    .hint("the transaction might succeed if retried"))
            }
            Some(_) => Ok(()),
            None => Err(unknown_txn()),
        }
    }

    /// The transaction with this ID, unless it is doomed and so can be part of no anomaly.
    fn undoomed(&self, txn_id: TxnId) -> Option<Member<'_>> {
        let txn = self.txns.get(&txn_id)?;
        (!txn.doomed).then_some(Member { id: txn_id, txn })
    }

    /// The undoomed transactions at the other ends of these edges.
    fn members<'t>(&'t self, edges: &'t BTreeSet<TxnId>) -> impl Iterator<Item = Member<'t>> {
        edges.iter().filter_map(|txn_id| self.undoomed(*txn_id))
    }

    /// Returns a transaction that must be aborted to break a dangerous structure in which this one
    /// is the pivot, the writer or the reader.
    fn find_victim(&self, txn_id: TxnId) -> Option<TxnId> {
        let own = self.undoomed(txn_id)?;
        let as_pivot = self.members(&own.txn.in_conflicts).flat_map(|reader| {
            let writers = self.members(&own.txn.out_conflicts);
            writers.map(move |writer| Structure { reader, pivot: own, writer })
        });
        let as_writer = self.members(&own.txn.in_conflicts).flat_map(|pivot| {
            let readers = self.members(&pivot.txn.in_conflicts);
            readers.map(move |reader| Structure { reader, pivot, writer: own })
        });
        let as_reader = self.members(&own.txn.out_conflicts).flat_map(|pivot| {
            let writers = self.members(&pivot.txn.out_conflicts);
            writers.map(move |writer| Structure { reader: own, pivot, writer })
        });
        let structures = as_pivot.chain(as_writer).chain(as_reader);
        structures.filter(Structure::is_dangerous).find_map(|structure| structure.victim())
    }

    /// Commits at `now`, or returns the timestamp of an earlier attempt.
    pub(super) fn commit(&mut self, txn_id: TxnId, now: Timestamp) -> SqlResult<Timestamp> {
        self.check_serializable(txn_id)?;
        let txn = self.txns.get_mut(&txn_id).ok_or_else(unknown_txn)?;
        if let Some(timestamp) = txn.commit_ts {
            return Ok(timestamp);
        }
        txn.commit_ts = Some(now);
        self.active.remove(&txn_id);
        self.committed.insert((now, txn_id));
        self.doom_victims_around(txn_id);
        // A deferred snapshot is unsafe if it misses this transaction but sees one that must
        // serialize after it. It then starts over.
        let (out_commits, writers) = (self.out_conflict_commits(txn_id), self.active_writers());
        for deferred in
            self.deferred.values_mut().filter(|deferred| deferred.writers.contains(&txn_id))
        {
            if out_commits.iter().any(|commit| *commit <= deferred.snapshot) {
                *deferred = DeferredSnapshot { snapshot: now, writers: writers.clone() };
            }
        }
        self.collect_garbage();
        Ok(now)
    }

    /// Calls `abort` for every transaction that is no longer live.
    pub(super) fn abort_unless(&mut self, is_live: impl Fn(TxnId) -> bool, clock: &mut Timestamp) {
        self.deferred.retain(|id, _| is_live(*id));
        let ended: Vec<TxnId> = self.active.iter().copied().filter(|id| !is_live(*id)).collect();
        ended.into_iter().for_each(|id| self.abort(id, clock));
    }

    /// Forgets an uncommitted transaction. Does nothing for a committed one.
    ///
    /// A certified one-phase commit may still happen. It counts as committed instead, and the clock
    /// moves to its deadline so that it precedes all later snapshots.
    pub(super) fn abort(&mut self, txn_id: TxnId, clock: &mut Timestamp) {
        if let Some(SsiTxn { commit_ts: None, certified_at: Some(certified_at), .. }) =
            self.txns.get(&txn_id)
        {
            *clock = certified_at.commit_deadline().max(*clock);
            // A prepared transaction cannot fail to commit.
            let _ = self.commit(txn_id, *clock);
        } else if self.active.remove(&txn_id) {
            self.remove(txn_id);
            self.collect_garbage();
        }
    }

    /// Removes a transaction and its edges from the graph.
    fn remove(&mut self, txn_id: TxnId) {
        let Some(removed) = self.txns.remove(&txn_id) else { return };
        for neighbor in removed.in_conflicts.union(&removed.out_conflicts) {
            if let Some(neighbor) = self.txns.get_mut(neighbor) {
                neighbor.in_conflicts.remove(&txn_id);
                neighbor.out_conflicts.remove(&txn_id);
            }
        }
    }

    /// Drops the committed transactions that can no longer be part of a dangerous structure. A
    /// commit that every active snapshot sees can gain no new rw-conflict.
    fn collect_garbage(&mut self) {
        let oldest_snapshot = self.active.first().copied().unwrap_or(Timestamp::MAX);
        // Such a commit stays while a concurrent transaction has an out-conflict to it, because a
        // new reader can still make that transaction a pivot, with the commit as `out`.
        let is_concurrent = |txn_id: &TxnId| self.txns[txn_id].is_invisible_at(oldest_snapshot);
        let is_garbage = |(_, txn_id): &(Timestamp, TxnId)| {
            !self.txns[txn_id].in_conflicts.iter().any(is_concurrent)
        };
        let visible_to_all = ..=(oldest_snapshot, TxnId::MAX);
        let garbage: Vec<_> = self.committed.extract_if(visible_to_all, is_garbage).collect();
        garbage.into_iter().for_each(|(_, txn_id)| self.remove(txn_id));
    }
}
