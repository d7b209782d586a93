//! Serializable snapshot isolation (SSI; Cahill, Röhm and Fekete, 2008), with the commit ordering
//! and read-only optimizations of Ports and Grittner (2012).
//!
//! A transaction that reads data without seeing a concurrent write to it has an rw-conflict out to
//! the writer. Every serialization anomaly contains a dangerous structure `in -> pivot -> out` of
//! two such edges in which `out` commits first. One of the three is aborted, so false positives are
//! possible.
//!
//! Unlike PostgreSQL's tuple and page locks, predicate locks here are the scan predicates
//! themselves. They also match rows that are inserted later, which catches phantoms.

use super::Gateway;
use crate::SqlState;
use crate::dialect::Dialect;
use crate::error::{SqlError, SqlResult};
use crate::executor::{Executor, PhysicalExpr, ResourceMeter};
use crate::limits;
use crate::optimizer::compile_scalar;
use crate::plan::{LogicalOp, LogicalPlan, PlanExpr};
use crate::shard::{CommitSeq, Snapshot, TxnId};
use crate::value::Row;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

const SERIALIZATION_FAILURE: &str =
    "could not serialize access due to read/write dependencies among transactions";

/// A SIREAD lock on the rows of a table that satisfy all conditions.
#[derive(Clone, Debug)]
pub(super) struct PredicateLock {
    table: Rc<str>,
    conditions: Vec<PhysicalExpr>,
}

/// A table and a row's before or after image. `None` is an unknown row and matches every predicate.
type WrittenRow = (Rc<str>, Option<Row>);

#[derive(Clone, Debug, Default)]
struct SsiTxn {
    snapshot: Snapshot,
    predicate_locks: Vec<PredicateLock>,
    writes: Vec<WrittenRow>,
    /// Readers that must serialize before this transaction.
    in_conflicts: Vec<TxnId>,
    /// Writers that must serialize after this transaction.
    out_conflicts: Vec<TxnId>,
    /// Commit sequence number, once committed.
    commit_seq: Option<CommitSeq>,
    /// Chosen as a victim; fails at its next check.
    doomed: bool,
    /// A prepared transaction cannot be a victim and may commit at any time.
    prepared: bool,
    /// Declared READ ONLY, which excludes it from `active_writers`.
    read_only: bool,
}

/// The rw-conflict graph of active serializable transactions and the committed ones that overlap
/// them.
#[derive(Clone, Debug, Default)]
pub(super) struct SsiTracker(BTreeMap<TxnId, SsiTxn>);

/// Returns one lock for each table scan in the plan, including subqueries.
pub(super) fn predicate_locks(plan: &LogicalPlan) -> Vec<PredicateLock> {
    let mut locks = Vec::new();
    collect_locks(plan, &mut locks);
    locks
}

fn collect_locks(plan: &LogicalPlan, locks: &mut Vec<PredicateLock>) {
    let lock = |table: &str, conditions| PredicateLock { table: table.into(), conditions };
    match &plan.operation {
        LogicalOp::Scan(table) => locks.push(lock(&table.name, Vec::new())),
        LogicalOp::Filter(input, conditions) => match &input.operation {
            LogicalOp::Scan(table) => {
                // A condition with a subquery does not compile. Dropping it is safe: it only widens
                // the lock.
                let predicates =
                    conditions.iter().filter_map(|it| compile_scalar(it, &input.columns).ok());
                locks.push(lock(&table.name, predicates.collect()));
            }
            _ => collect_locks(input, locks),
        },
        _ => plan.for_each_input(&mut |input| collect_locks(input, locks)),
    }
    plan.for_each_expr(&mut |expr| collect_subquery_locks(expr, locks));
}

fn collect_subquery_locks(expr: &PlanExpr, locks: &mut Vec<PredicateLock>) {
    if let Some(query) = expr.subquery() {
        collect_locks(query, locks);
    }
    expr.for_each_child(&mut |child| collect_subquery_locks(child, locks));
}

impl PredicateLock {
    fn covers(&self, (table, row): &WrittenRow) -> bool {
        if self.table != *table {
            return false;
        }
        let Some(row) = row else { return true };
        // The conditions read only `row`, so the executor needs no tables or other query results.
        let meter = ResourceMeter::new(limits::DEFAULT_WORK_LIMIT);
        let dialect = Dialect::Postgres;
        let executor =
            Executor { dialect, store: None, stage_outputs: &[], outer: None, meter: &meter };
        // Conservatively treat an evaluation error as a match.
        self.conditions
            .iter()
            .all(|it| executor.evaluate_predicate(it, row).map_or(true, |it| it == Some(true)))
    }
}

impl SsiTracker {
    /// Starts tracking a transaction when it takes its snapshot.
    pub(super) fn register(&mut self, txn_id: TxnId, snapshot: &Snapshot, read_only: bool) {
        let txn = || SsiTxn { snapshot: snapshot.clone(), read_only, ..SsiTxn::default() };
        self.0.entry(txn_id).or_insert_with(txn);
    }

    /// Returns the uncommitted transactions that are allowed to write, even if they have not yet.
    pub(super) fn active_writers(&self) -> Vec<TxnId> {
        self.0
            .iter()
            .filter(|(_, it)| it.commit_seq.is_none() && !it.read_only)
            .map(|(txn_id, _)| *txn_id)
            .collect()
    }

    /// Returns the commit sequence numbers of the transaction's committed out-conflicts.
    pub(super) fn out_conflict_commits(&self, txn_id: TxnId) -> Vec<CommitSeq> {
        let out_conflicts = self.0.get(&txn_id).map_or(&[][..], |it| &it.out_conflicts);
        out_conflicts.iter().filter_map(|it| self.0.get(it)?.commit_seq).collect()
    }

    /// Runs the last check that can fail this transaction. Later conflicts abort other transactions
    /// instead.
    pub(super) fn prepare(&mut self, txn_id: TxnId) -> SqlResult<()> {
        self.check_serializable(txn_id)?;
        if let Some(txn) = self.0.get_mut(&txn_id) {
            txn.prepared = true;
        }
        // Check again: now that this transaction cannot be the victim, another may have to be.
        self.check_serializable(txn_id)
    }

    pub(super) fn is_tracked(&self, txn_id: TxnId) -> bool {
        self.0.contains_key(&txn_id)
    }

    /// Returns the other transactions that are invisible to this one's snapshot.
    fn concurrent(&self, txn_id: TxnId) -> Vec<TxnId> {
        let Some(txn) = self.0.get(&txn_id) else { return Vec::new() };
        let is_concurrent =
            |it: &SsiTxn| it.commit_seq.is_none_or(|commit| !txn.snapshot.sees(commit));
        let others = self.0.iter().filter(|(other, it)| **other != txn_id && is_concurrent(it));
        others.map(|(other, _)| *other).collect()
    }

    fn add_rw_conflict(&mut self, reader: TxnId, writer: TxnId) {
        for (endpoint, other, is_reader) in [(reader, writer, true), (writer, reader, false)] {
            if let Some(txn) = self.0.get_mut(&endpoint) {
                let list = if is_reader { &mut txn.out_conflicts } else { &mut txn.in_conflicts };
                if !list.contains(&other) {
                    list.push(other);
                }
            }
        }
    }

    pub(super) fn record_reads(
        &mut self,
        txn_id: TxnId,
        predicate_locks: Vec<PredicateLock>,
    ) -> SqlResult<()> {
        for other in self.concurrent(txn_id) {
            let writes = self.0.get(&other).map_or(&[][..], |it| &it.writes);
            if writes.iter().any(|row| predicate_locks.iter().any(|lock| lock.covers(row))) {
                self.add_rw_conflict(txn_id, other);
            }
        }
        if let Some(txn) = self.0.get_mut(&txn_id) {
            txn.predicate_locks.extend(predicate_locks);
        }
        self.check_serializable(txn_id)
    }

    fn record_writes(&mut self, txn_id: TxnId, writes: Vec<WrittenRow>) -> SqlResult<()> {
        for other in self.concurrent(txn_id) {
            let predicate_locks = self.0.get(&other).map_or(&[][..], |it| &it.predicate_locks);
            if predicate_locks.iter().any(|lock| writes.iter().any(|row| lock.covers(row))) {
                self.add_rw_conflict(other, txn_id);
            }
        }
        if let Some(txn) = self.0.get_mut(&txn_id) {
            txn.writes.extend(writes);
        }
        self.check_serializable(txn_id)
    }

    /// Dooms a victim in every dangerous structure.
    fn doom_victims(&mut self) {
        while let Some(victim) = self.find_victim() {
            if let Some(txn) = self.0.get_mut(&victim) {
                txn.doomed = true;
            }
        }
    }

    /// Dooms victims, and fails if this transaction is one of them.
    pub(super) fn check_serializable(&mut self, txn_id: TxnId) -> SqlResult<()> {
        self.doom_victims();
        match self.0.get(&txn_id) {
            Some(txn) if txn.doomed => {
                Err(SqlError::new(SqlState::SerializationFailure, SERIALIZATION_FAILURE)
                    .hint("the transaction might succeed if retried"))
            }
            _ => Ok(()),
        }
    }

    /// Finds a dangerous structure and returns the transaction to abort, preferring the pivot.
    fn find_victim(&self) -> Option<TxnId> {
        let is_abortable = |it: &SsiTxn| it.commit_seq.is_none() && !it.doomed && !it.prepared;
        for (pivot_id, pivot) in self.0.iter().filter(|(_, it)| !it.doomed) {
            for out_id in &pivot.out_conflicts {
                let Some(out_txn) = self.0.get(out_id).filter(|it| !it.doomed) else { continue };
                // If `out_txn` is uncommitted, `MAX` orders it after every committed transaction
                // but ties with the uncommitted ones, which it may still precede.
                let out_commit = out_txn.commit_seq.unwrap_or(CommitSeq::MAX);
                if pivot.commit_seq.is_some_and(|it| it < out_commit) {
                    continue;
                }
                for in_id in &pivot.in_conflicts {
                    let Some(in_txn) = self.0.get(in_id).filter(|it| !it.doomed) else { continue };
                    let commits_after_out = in_txn.commit_seq.is_none_or(|it| it >= out_commit);
                    // A read-only transaction is safe unless `out_txn` committed before its
                    // snapshot.
                    let committed_without_writes =
                        in_txn.commit_seq.is_some() && in_txn.writes.is_empty();
                    if !commits_after_out
                        || committed_without_writes && !in_txn.snapshot.sees(out_commit)
                    {
                        continue;
                    }
                    if is_abortable(out_txn) {
                        // The structure is harmless until `out_txn` commits, so normally wait. But
                        // prepared transactions cannot be aborted. If the pivot is prepared, and
                        // `in_txn` is too or is `out_txn` itself, no victim would be left by then.
                        if pivot.prepared && (in_txn.prepared || in_id == out_id) {
                            return Some(*out_id);
                        }
                        continue;
                    }
                    if is_abortable(pivot) {
                        return Some(*pivot_id);
                    }
                    if is_abortable(in_txn) {
                        return Some(*in_id);
                    }
                }
            }
        }
        None
    }

    pub(super) fn commit(&mut self, txn_id: TxnId, commit: CommitSeq) {
        if let Some(txn) = self.0.get_mut(&txn_id) {
            txn.commit_seq = Some(commit);
            self.doom_victims();
        }
        self.collect_garbage();
    }

    /// Forgets an uncommitted transaction. Does nothing for a committed one.
    pub(super) fn abort(&mut self, txn_id: TxnId) {
        if self.0.get(&txn_id).is_some_and(|it| it.commit_seq.is_none()) {
            self.0.remove(&txn_id);
            for txn in self.0.values_mut() {
                txn.in_conflicts.retain(|it| *it != txn_id);
                txn.out_conflicts.retain(|it| *it != txn_id);
            }
            self.collect_garbage();
        }
    }

    /// Drops committed transactions that every active snapshot sees, except as noted below.
    fn collect_garbage(&mut self) {
        let active_snapshots: Vec<Snapshot> = self
            .0
            .values()
            .filter(|it| it.commit_seq.is_none())
            .map(|it| it.snapshot.clone())
            .collect();
        let is_concurrent = |txn: &SsiTxn| {
            txn.commit_seq
                .is_none_or(|commit| !active_snapshots.iter().all(|snapshot| snapshot.sees(commit)))
        };
        // Also keep the writers to which a retained transaction has an out-conflict: a new reader
        // can still make that transaction a pivot, with such a writer as `out`.
        let concurrent = self.0.values().filter(|it| is_concurrent(it));
        let out_conflicts: Vec<TxnId> =
            concurrent.flat_map(|it| it.out_conflicts.iter().copied()).collect();
        self.0.retain(|txn_id, it| is_concurrent(it) || out_conflicts.contains(txn_id));
    }
}

impl Gateway {
    pub(super) fn is_serializable(&self) -> bool {
        self.current_txn.is_some_and(|txn| self.transactions.ssi.is_tracked(txn))
    }

    /// Records the before and after images of a write. `has_unknown_rows` means that some images
    /// are unavailable.
    pub(super) fn track_ssi_writes(
        &mut self,
        table: &str,
        rows: &[&[Row]],
        has_unknown_rows: bool,
    ) -> SqlResult<()> {
        let Some(txn) = self.current_txn.filter(|_| self.is_serializable()) else { return Ok(()) };
        let table: Rc<str> = table.into();
        let rows = rows.iter().copied().flatten().map(|row| Some(Rc::clone(row)));
        let rows = rows.chain(has_unknown_rows.then_some(None));
        let writes = rows.map(|row| (Rc::clone(&table), row)).collect();
        self.transactions.ssi.record_writes(txn, writes)
    }
}
