//! Statement execution with implicit locks, as in PostgreSQL.
//!
//! A writer first finds its rows in its snapshot, and then processes them one at a time. If another
//! transaction has locked a row, the statement waits for that transaction to end. The row may then
//! have a newer version than the one that was found. READ COMMITTED rechecks the filter on the new
//! version and continues with it. The stronger levels cannot use a version outside their snapshot,
//! so they abort (first updater wins).
//!
//! For example, let T1 and T2 both add 1 to a row that holds 10. T2 waits until T1 commits its
//! result of 11. At READ COMMITTED it then writes 12, and at REPEATABLE READ it fails.
//!
//! Optimistic transactions also run here, but they ignore locks and work on the version that they
//! see. `run_statement` hands off the statements that need the lock table or timestamp ordering.
//! The crate's documentation defines the terms.

use super::access::{AccessKind, SKIPPED_VERSION};
use super::bug::Bug;
use super::engine::Engine;
use super::level::WritePolicy;
use super::row::{Row, RowId, RowLock, SeenVersion, ValueChange, Version};
use super::statement::read_filter;
use super::transaction::ActiveStatement;
use super::{
    Filter, IsolationLevel, Key, KeyValue, Statement, StatementOutput, StatementStatus,
    TransactionId, TxnError, Value, WaitPolicy,
};

impl Engine {
    /// Starts or resumes a statement.
    pub(super) fn run_statement(
        &mut self,
        id: TransactionId,
        mut active_statement: ActiveStatement,
    ) -> StatementStatus {
        // A resumed statement is no longer waiting for a lock.
        active_statement.waits_for = None;
        active_statement.lock_released = false;
        if self.uses_lock_table(id, active_statement.statement) {
            return self.execute_locking(id, active_statement);
        }
        if self.rules(id).write_policy == WritePolicy::TimestampOrdered {
            return self.execute_timestamp_ordered(id, active_statement);
        }
        match active_statement.statement {
            Statement::Read(_) => {
                active_statement.result_rows = self.visible_values(id, &active_statement.rows);
                self.finish_statement(id, active_statement)
            }
            Statement::Insert(key, value) => self.insert(id, key, value, active_statement),
            Statement::Lock(..) | Statement::Update(..) | Statement::Delete(_) => {
                self.process_rows(id, active_statement)
            }
        }
    }

    /// Locks or writes the statement's remaining rows, until one of them makes it wait or fail.
    fn process_rows(
        &mut self,
        id: TransactionId,
        mut active_statement: ActiveStatement,
    ) -> StatementStatus {
        while let Some(seen) = active_statement.rows.front().copied() {
            let row_id = seen.row_id;
            self.transactions[id.index()].current_key = row_id.key;
            if let Some(lock) = self.rows.get(&row_id).and_then(|row| self.blocking_lock(id, row)) {
                // Waiting is pointless if an earlier commit already dooms this statement.
                if let Some(updater) = self.concurrent_updater(id, seen) {
                    return self.fail(id, TxnError::ConcurrentUpdate(updater));
                }
                match active_statement.statement {
                    Statement::Lock(_, WaitPolicy::NoWait) => {
                        return self.fail(id, TxnError::Locked(lock.holder));
                    }
                    Statement::Lock(_, WaitPolicy::Skip) => {
                        active_statement.record_read(row_id, Some(SKIPPED_VERSION));
                    }
                    _ => return self.wait(id, active_statement, lock),
                }
            } else if let Err(failure) = self.apply_to_row(id, seen, &mut active_statement) {
                return self.fail(id, failure);
            }
            active_statement.rows.pop_front();
        }
        self.finish_statement(id, active_statement)
    }

    /// Logs what a successful statement read, and returns its result.
    pub(super) fn finish_statement(
        &mut self,
        id: TransactionId,
        mut active_statement: ActiveStatement,
    ) -> StatementStatus {
        self.log_read(id, &mut active_statement);
        StatementStatus::Done(match active_statement.statement {
            Statement::Read(_) | Statement::Lock(..) => {
                active_statement.result_rows.sort();
                StatementOutput::Rows(active_statement.result_rows.into())
            }
            Statement::Update(..) | Statement::Delete(_) | Statement::Insert(..) => {
                StatementOutput::RowsAffected(active_statement.affected_rows)
            }
        })
    }

    /// The version on which a write builds: the row's newest or, if the transaction is optimistic,
    /// the one that it sees.
    fn base_version(&self, id: TransactionId, row: &Row) -> Option<Version> {
        if self.rules(id).write_policy == WritePolicy::Optimistic {
            self.visible_version(id, row)
        } else {
            row.versions.last().copied()
        }
    }

    /// First-updater-wins: returns the transaction that committed a newer version of the row, so
    /// that the caller can fail without waiting for the current lock holder. Always `None` at READ
    /// COMMITTED, which waits and then rechecks the row.
    fn concurrent_updater(&self, id: TransactionId, seen: SeenVersion) -> Option<TransactionId> {
        if self.transactions[id.index()].level == IsolationLevel::ReadCommitted {
            return None;
        }
        let newest = self.latest_committed(self.rows.get(&seen.row_id)?)?;
        let ignores_delete = newest.value.is_none() && self.bugs.has(Bug::IgnoreConcurrentDeletes);
        (newest.id > seen.version_id && !ignores_delete).then_some(newest.writer)
    }

    /// Inserts a row. The uniqueness check waits for any active writer of the same key.
    fn insert(
        &mut self,
        id: TransactionId,
        key: Key,
        value: Value,
        mut active_statement: ActiveStatement,
    ) -> StatementStatus {
        let same_key = || self.covered_rows(Filter::Key(key));
        let base_versions = || same_key().filter_map(|(_, row)| self.base_version(id, row));
        let uncommitted =
            base_versions().find(|version| version.writer != id && self.is_active(version.writer));
        if let Some(version) = uncommitted {
            return self.wait(id, active_statement, version.lock());
        }
        if base_versions().any(|version| version.value.is_some()) {
            return self.fail(id, TxnError::DuplicateKey);
        }
        // If this transaction still sees a row with the key, a concurrent one has deleted it. The
        // insert creates a new row and so has no write conflict with that delete. PostgreSQL allows
        // this, but no serial order lets a transaction both see a key and insert it, so
        // serializable snapshot isolation (SSI) rejects it here.
        let is_visible = |row: &Row| {
            self.visible_version(id, row).is_some_and(|version| version.value.is_some())
        };
        if self.is_ssi_tracked(id) && same_key().any(|(_, row)| is_visible(row)) {
            return self.fail(id, TxnError::SerializationFailure);
        }
        // Optimistic writers of a key all use the same row. They cannot see each other's inserts,
        // and validation finds a concurrent one only among the versions of a row that they wrote.
        let incarnation = if self.rules(id).write_policy == WritePolicy::Optimistic {
            0
        } else {
            same_key().last().map_or(0, |(row_id, _)| row_id.incarnation + 1)
        };
        // Log the uniqueness check as a read. The log ignores incarnations.
        if self.access_log.is_enabled() {
            let seen = |version: Version| SeenVersion {
                row_id: RowId::first(key),
                version_id: version.id,
            };
            active_statement.read_versions = base_versions().map(seen).collect();
            self.log_read(id, &mut active_statement);
        }
        match self.write(
            id,
            RowId { key, incarnation },
            ValueChange { old: None, new: Some(value) },
        ) {
            Ok(()) => StatementStatus::Done(StatementOutput::RowsAffected(1)),
            Err(failure) => self.fail(id, failure),
        }
    }

    /// Logs the versions that a completed statement read.
    fn log_read(&mut self, id: TransactionId, active_statement: &mut ActiveStatement) {
        if self.access_log.is_enabled() {
            let filter = read_filter(active_statement.statement);
            let seen = core::mem::take(&mut active_statement.read_versions);
            self.access_log.record_read(id, active_statement.statement, filter, &seen);
        }
    }

    /// Applies the statement to a row that no other transaction has locked.
    fn apply_to_row(
        &mut self,
        id: TransactionId,
        SeenVersion { row_id, version_id }: SeenVersion,
        active_statement: &mut ActiveStatement,
    ) -> Result<(), TxnError> {
        let Some(newest) = self.rows.get(&row_id).and_then(|row| self.base_version(id, row)) else {
            // The row went away while the statement waited, so the statement has found it absent.
            active_statement.record_read(row_id, /* version */ None);
            return Ok(());
        };
        let current = newest.value;
        // A statement without a change only locks the row.
        let change_to = |new| Some(ValueChange { old: current, new });
        let (filter, change) = match active_statement.statement {
            Statement::Read(_) | Statement::Insert(..) => return Ok(()),
            Statement::Lock(filter, _) => (filter, None),
            Statement::Delete(filter) => (filter, change_to(None)),
            Statement::Update(filter, assignment) => {
                (filter, change_to(current.map(|value| assignment.apply(value))))
            }
        };
        // The statement acts on the newest version, so that is the one that it has read.
        if let Some(read) =
            active_statement.read_versions.iter_mut().find(|read| read.row_id == row_id)
        {
            read.version_id = newest.id;
        }
        if newest.id != version_id {
            // The row changed after the statement's snapshot.
            let ignores_delete = current.is_none() && self.bugs.has(Bug::IgnoreConcurrentDeletes);
            if ignores_delete {
                return self.resurrect_row(id, row_id, active_statement);
            }
            if self.transactions[id.index()].level != IsolationLevel::ReadCommitted {
                return Err(TxnError::ConcurrentUpdate(newest.writer));
            }
            // READ COMMITTED rechecks the filter on the new version (PostgreSQL's EvalPlanQual).
            let still_matches = current.is_some_and(|value| filter.matches(row_id.key, value));
            if !still_matches {
                // The row is left out, but PostgreSQL keeps the lock that it took for the recheck.
                if current.is_some() {
                    self.lock_row(id, row_id);
                }
                return Ok(());
            }
        }
        match change {
            None => {
                active_statement
                    .result_rows
                    .extend(current.map(|value| KeyValue { key: row_id.key, value }));
                self.lock_row(id, row_id);
                if self.rules(id).write_policy == WritePolicy::Optimistic {
                    // Optimistic locks block no one, so validate the row at commit.
                    self.transactions[id.index()].read_predicates.push(Filter::Key(row_id.key));
                }
                Ok(())
            }
            Some(change) => {
                active_statement.affected_rows += 1;
                self.write(id, row_id, change)
            }
        }
    }

    /// Locks a row without writing a version.
    pub(super) fn lock_row(&mut self, id: TransactionId, row_id: RowId) {
        let lock = RowLock { holder: id, since: self.last_version_id };
        if let Some(position) = self.rows.position(&row_id)
            && self.rows.row_at(position).locked_by.is_none_or(|existing| existing.holder != id)
        {
            self.rows.update_at(position, |row| row.locked_by = Some(lock));
            let txn = &mut self.transactions[id.index()];
            txn.has_row_locks = true;
            txn.touched_rows.push(row_id);
        }
    }

    /// `Bug::IgnoreConcurrentDeletes`: updates a concurrently deleted row from its snapshot
    /// version.
    fn resurrect_row(
        &mut self,
        id: TransactionId,
        row_id: RowId,
        active_statement: &mut ActiveStatement,
    ) -> Result<(), TxnError> {
        let visible = self.rows.get(&row_id).and_then(|row| self.visible_version(id, row));
        match (active_statement.statement, visible.and_then(|version| version.value)) {
            (Statement::Update(_, assignment), Some(value)) => {
                // Only an update builds on the snapshot. Other statements have seen the deletion.
                active_statement.record_read(row_id, visible.map(|version| version.id));
                active_statement.affected_rows += 1;
                self.write(
                    id,
                    row_id,
                    ValueChange { old: None, new: Some(assignment.apply(value)) },
                )
            }
            _ => Ok(()),
        }
    }

    /// Appends a version to a row, which is created if necessary. Fails if SSI must abort the
    /// writer.
    pub(super) fn write(
        &mut self,
        id: TransactionId,
        row_id: RowId,
        change: ValueChange,
    ) -> Result<(), TxnError> {
        let RowId { key, incarnation } = row_id;
        let new = change.new;
        self.last_version_id += 1;
        self.has_reinserted_keys |= incarnation > 0;
        let version = Version { value: new, writer: id, id: self.last_version_id };
        let position = self.rows.find_or_insert(row_id);
        let version_count = self.rows.update_at(position, |row| {
            row.versions.push(version);
            row.versions.len()
        });
        // A superseded version or a tombstone will eventually be garbage.
        if version_count > 1 || new.is_none() {
            self.gc_candidates.push(row_id);
        }
        let txn = &mut self.transactions[id.index()];
        txn.has_writes = true;
        if txn.touched_rows.last() != Some(&row_id) {
            txn.touched_rows.push(row_id);
        }
        self.access_log.record(id, AccessKind::Write(key, version.id, new));
        if let Some(journal) = &mut self.journal {
            journal.record_write(id, key, change);
        }
        if self.is_ssi_tracked(id) {
            self.ssi.on_write(id, key, change, &self.transactions)?;
        }
        Ok(())
    }
}
