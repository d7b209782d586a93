//! Commit and rollback, with the checks that a commit must pass.
//!
//! A transaction's versions are already in the table when it commits. The commit gives it the next
//! timestamp, which makes all of them visible to later snapshots at once. A rollback removes them.
//!
//! Some levels must first check that the transaction may commit. SSI may have marked it for abort
//! (see `ssi`). Timestamp ordering has its own checks and chooses the timestamp differently (see
//! `timestamp_ordering`).
//!
//! An optimistic transaction took no locks, so it is *validated* now: it fails if a transaction
//! that committed after its snapshot wrote a row that it depends on. For example, if T1 and T2 both
//! increment `x`, neither waits, but the second to commit fails. A transaction that passes moves
//! its versions to the ends of their chains, so that the chains stay in commit order.
//!
//! The crate's documentation defines the terms.

use super::bug::Bug;
use super::engine::Engine;
use super::level::WritePolicy;
use super::lock_table::LockTarget;
use super::row::{Row, RowId, Version};
use super::transaction::TxnState;
use super::{AccessKind, Key, StatementOutput, StatementStatus, TransactionId, TxnError};
use alloc::collections::BTreeSet;

/// The transaction and the row that keep another transaction from committing.
#[derive(Clone, Copy, Debug)]
pub(super) struct CommitConflict {
    pub(super) other: TransactionId,
    pub(super) key: Key,
}

impl Engine {
    /// Commits and releases locks. A failed transaction is rolled back instead.
    pub fn commit(&mut self, id: TransactionId) -> StatementStatus {
        match self.transactions.get_mut(id.index()) {
            Some(txn) if !txn.ended_by_client && txn.active_statement.is_none() => {
                txn.ended_by_client = true;
            }
            Some(_) | None => return StatementStatus::Failed(TxnError::InvalidState),
        }
        if self.transactions[id.index()].has_failed_statement {
            self.roll_back(id);
        }
        if !self.is_active(id) {
            // An abort that happened between statements has not been reported to the client yet.
            let pending_failure = self.transactions[id.index()].pending_failure.take();
            return pending_failure.map_or(
                StatementStatus::Done(StatementOutput::Ended { committed: false }),
                StatementStatus::Failed,
            );
        }
        if self.is_ssi_tracked(id)
            && let Err(failure) = self.ssi.on_commit(id, &self.transactions)
        {
            self.report_rw_dependency(id);
            self.roll_back(id);
            return StatementStatus::Failed(failure);
        }
        if self.rules(id).write_policy == WritePolicy::TimestampOrdered
            && self.rules(id).validates_reads
        {
            return self.commit_timestamp_ordered(id);
        }
        if self.rules(id).write_policy == WritePolicy::Optimistic {
            if let Err(failure) = self.validate_optimistic(id) {
                self.roll_back(id);
                return StatementStatus::Failed(failure);
            }
            self.publish_writes(id);
        }
        // Discard old finished transactions while this one is still active. It must survive,
        // because the caller may ask for its write set after the commit.
        self.maybe_prune_transactions();
        self.last_commit_ts += 1;
        self.transactions[id.index()].state = TxnState::Committed(self.last_commit_ts);
        self.release_locks(id);
        if self.bugs.has(Bug::EarlyGc) {
            // This planted bug discards versions that open snapshots still need.
            self.prune_versions(self.last_commit_ts);
        }
        StatementStatus::Done(StatementOutput::Ended { committed: true })
    }

    /// Fails if an optimistic transaction conflicts with a concurrent commit or with a lock.
    fn validate_optimistic(&mut self, id: TransactionId) -> Result<(), TxnError> {
        if let Some(conflict) = self.validation_conflict(id) {
            self.report_validation_failure(id, conflict);
            return Err(TxnError::ConcurrentUpdate(conflict.other));
        }
        if let Some(conflict) = self.lock_conflict(id) {
            self.report_validation_failure(id, conflict);
            return Err(TxnError::Locked(conflict.other));
        }
        Ok(())
    }

    /// Finds a write that committed after the transaction's snapshot, to a row that the transaction
    /// depends on. At a level that validates reads, those are all rows that its statements covered.
    /// At the other levels, they are the rows that it wrote or read for update.
    ///
    /// A transaction without writes can be serialized at its snapshot, so it always passes.
    pub(super) fn validation_conflict(&self, id: TransactionId) -> Option<CommitConflict> {
        let txn = &self.transactions[id.index()];
        if !txn.has_writes {
            return None;
        }
        let snapshot = txn.snapshot?;
        let validates_reads = self.rules(id).validates_reads;
        let ignores_deletes = self.bugs.has(Bug::IgnoreConcurrentDeletes);
        let has_own_write = |row: &Row| row.versions.iter().any(|version| version.writer == id);
        // A level that validates reads lists every statement in `read_predicates`, including the
        // writes. At the others it holds only reads for update, so written rows are added here.
        let needs_validation = |key: Key, row: &Row| {
            let was_read = txn.read_predicates.iter().any(|filter| filter.covers_key(key));
            was_read || (!validates_reads && has_own_write(row))
        };
        let is_after_snapshot = |version: &&Version| {
            let TxnState::Committed(commit_ts) = self.state(version.writer) else { return false };
            commit_ts > snapshot && (!ignores_deletes || version.value.is_some())
        };
        let mut rows = self.rows.iter().filter(|(row_id, row)| needs_validation(row_id.key, row));
        rows.find_map(|(row_id, row)| {
            let version = row.versions.iter().find(is_after_snapshot)?;
            Some(CommitConflict { other: version.writer, key: row_id.key })
        })
    }

    /// A pessimistic transaction that has locked a row which an optimistic one wants to commit.
    fn lock_conflict(&self, id: TransactionId) -> Option<CommitConflict> {
        let mut touched = self.transactions[id.index()].touched_rows.iter();
        touched.find_map(|&RowId { key, .. }| {
            let other = self.locks.write_blocker(id, LockTarget::Row(key))?;
            Some(CommitConflict { other, key })
        })
    }

    /// Moves an optimistic transaction's last version of each row to the end of its chain. Other
    /// transactions may have committed versions since it was written, and chains must be in commit
    /// order.
    pub(super) fn publish_writes(&mut self, id: TransactionId) {
        // Sort and deduplicate.
        let touched: BTreeSet<RowId> =
            self.transactions[id.index()].touched_rows.iter().copied().collect();
        for row_id in touched {
            let Some(position) = self.rows.position(&row_id) else { continue };
            let own_version =
                self.rows.row_at(position).versions.iter().rfind(|version| version.writer == id);
            let Some(last) = own_version.copied() else { continue };
            self.last_version_id += 1;
            let version = Version { id: self.last_version_id, ..last };
            self.rows.update_at(position, |row| {
                row.versions.retain(|version| version.writer != id);
                row.versions.push(version);
            });
            self.access_log.record(id, AccessKind::Write(row_id.key, version.id, last.value));
        }
    }

    /// Rolls the transaction back at its client's request.
    pub fn abort(&mut self, id: TransactionId) {
        if let Some(transaction) = self.transactions.get_mut(id.index()) {
            transaction.ended_by_client = true;
            self.roll_back(id);
        }
    }

    /// Discards the transaction's versions and releases its locks.
    pub(super) fn roll_back(&mut self, id: TransactionId) {
        let transaction = &mut self.transactions[id.index()];
        if transaction.state != TxnState::Active {
            return;
        }
        transaction.state = TxnState::Aborted;
        transaction.active_statement = None;
        self.wait_queue.retain(|waiting| *waiting != id);
        for row_id in self.transactions[id.index()].touched_rows.clone() {
            let is_empty = self.rows.update(&row_id, |row| {
                row.versions.retain(|version| version.writer != id);
                row.versions.is_empty()
            });
            if is_empty == Some(true) {
                self.rows.remove(&row_id);
            }
        }
        self.release_locks(id);
    }

    /// Releases the transaction's entries in the lock table and the locks recorded in rows.
    pub(super) fn release_locks(&mut self, id: TransactionId) {
        self.locks.release_all(id);
        if !self.transactions[id.index()].has_row_locks {
            return;
        }
        for row_id in self.transactions[id.index()].touched_rows.clone() {
            self.rows.update(&row_id, |row| {
                row.locked_by = row.locked_by.filter(|lock| lock.holder != id);
            });
        }
    }
}
