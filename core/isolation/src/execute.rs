//! Statement execution without a lock table: as in PostgreSQL, an uncommitted version locks its
//! row. `run_statement` hands off statements that need the lock table or timestamp ordering.
//!
//! A `RowId` is `(key, incarnation)`: re-inserting a deleted key creates a row with the next
//! incarnation. A version whose value is `None` is a tombstone.
//!
//! `ActiveStatement::rows` holds the rows still to process, each with the version that was visible
//! when the statement began. `access_log` feeds the isolation checker, and `journal` feeds conflict
//! reports. `Bug::IgnoreConcurrentDeletes` is a planted bug, enabled to test that checker.
//!
//! An *optimistic* transaction keeps its writes private and validates them at commit, so it works
//! on the version that it sees rather than on the row's newest.

use super::access::{AccessKind, SKIPPED_VERSION};
use super::bug::Bug;
use super::engine::Engine;
use super::level::WritePolicy;
use super::row::{Row, RowId, Version};
use super::statement::read_filter;
use super::transaction::ActiveStatement;
use super::{
    Filter, IsolationLevel, Key, Statement, StatementOutput, StatementStatus, TransactionId,
    TxnError, Value, VersionId, WaitPolicy,
};
use alloc::vec::Vec;

impl Engine {
    pub(super) fn run_statement(
        &mut self,
        id: TransactionId,
        mut active_statement: ActiveStatement,
    ) -> StatementStatus {
        // A resumed statement is no longer waiting for a lock.
        (active_statement.waits_for, active_statement.lock_released) = (None, false);
        if self.uses_lock_table(id, active_statement.statement) {
            return self.execute_locking(id, active_statement);
        }
        if self.rules(id).write_policy == WritePolicy::TimestampOrdered {
            return self.execute_timestamp_ordered(id, active_statement);
        }
        if let Statement::Read(_) = active_statement.statement {
            let rows = active_statement.rows.iter().filter_map(|(row_id, _)| {
                let row = self.rows.get(row_id)?;
                Some((row_id.0, self.visible_version(id, row)?.value?))
            });
            let mut rows: Vec<(Key, Value)> = rows.collect();
            rows.sort();
            self.log_read(id, &mut active_statement);
            return StatementStatus::Done(StatementOutput::Rows(rows.into()));
        }
        if let Statement::Insert(key, value) = active_statement.statement {
            return self.insert(id, (key, value), active_statement);
        }
        while let Some((row_id, version_id)) = active_statement.rows.front().copied() {
            self.transactions[id.index()].current_key = row_id.0;
            // `holder` pairs the locking transaction with the latest version ID at the time it took
            // the lock, which tells whether a savepoint rollback releases it.
            let holder = self.rows.get(&row_id).and_then(|row| self.lock_holder(id, row));
            if holder.is_some()
                && let Some(updater) = self.concurrent_updater(id, (row_id, version_id))
            {
                return self.fail(id, TxnError::ConcurrentUpdate(updater));
            }
            match (holder, active_statement.statement) {
                (Some((other, _)), Statement::Lock(_, WaitPolicy::NoWait)) => {
                    return self.fail(id, TxnError::Locked(other));
                }
                (Some(_), Statement::Lock(_, WaitPolicy::Skip)) => {
                    active_statement.record_read(row_id, Some(SKIPPED_VERSION));
                    active_statement.rows.pop_front();
                    continue;
                }
                (Some(other), _) => return self.wait(id, active_statement, other),
                (None, _) => {}
            }
            active_statement.rows.pop_front();
            if let Err(failure) = self.apply_to_row(id, (row_id, version_id), &mut active_statement)
            {
                return self.fail(id, failure);
            }
        }
        active_statement.result_rows.sort();
        self.log_read(id, &mut active_statement);
        StatementStatus::Done(match active_statement.statement {
            Statement::Read(_) | Statement::Lock(..) => {
                StatementOutput::Rows(active_statement.result_rows.into())
            }
            Statement::Update(..) | Statement::Delete(_) | Statement::Insert(..) => {
                StatementOutput::RowsAffected(active_statement.affected_rows)
            }
        })
    }

    /// First-updater-wins: returns the transaction that committed a newer version of the row, so
    /// that the caller can fail without waiting for the current lock holder. Always `None` at READ
    /// COMMITTED, which waits and then rechecks the row.
    fn concurrent_updater(
        &self,
        id: TransactionId,
        (row_id, version_id): (RowId, VersionId),
    ) -> Option<TransactionId> {
        if self.transactions[id.index()].level == IsolationLevel::ReadCommitted {
            return None;
        }
        let newest = self.latest_committed(self.rows.get(&row_id)?)?;
        let ignores_delete = newest.value.is_none() && self.bugs.has(Bug::IgnoreConcurrentDeletes);
        (newest.id > version_id && !ignores_delete).then_some(newest.writer)
    }

    /// Inserts a row. The uniqueness check waits for any active writer of the same key.
    pub(super) fn insert(
        &mut self,
        id: TransactionId,
        row: (Key, Value),
        mut active_statement: ActiveStatement,
    ) -> StatementStatus {
        let (key, value) = row;
        let same_key =
            || self.rows.iter_from(&(key, 0)).take_while(move |((row_key, _), _)| *row_key == key);
        let optimistic = self.rules(id).write_policy == WritePolicy::Optimistic;
        let effective_version = |row: &Row| {
            if optimistic { self.visible_version(id, row) } else { row.versions.last().copied() }
        };
        let effective_versions = || same_key().filter_map(|(_, row)| effective_version(row));
        let other = effective_versions().find(|it| it.writer != id && self.is_active(it.writer));
        if let Some(other) = other {
            return self.wait(id, active_statement, (other.writer, other.id));
        }
        if effective_versions().any(|version| version.value.is_some()) {
            return self.fail(id, TxnError::DuplicateKey);
        }
        // If this transaction still sees a row with the key, a concurrent one has deleted it. The
        // insert creates a new row and so has no write conflict with that delete. PostgreSQL allows
        // this, but no serial order lets a transaction both see a key and insert it, so
        // serializable snapshot isolation (SSI) rejects it here.
        let has_visible_row = || {
            same_key()
                .any(|(_, row)| self.visible_version(id, row).is_some_and(|it| it.value.is_some()))
        };
        if self.is_ssi_tracked(id) && has_visible_row() {
            return self.fail(id, TxnError::SerializationFailure);
        }
        let incarnation = same_key().last().map_or(0, |((_, incarnation), _)| incarnation + 1);
        // Optimistic writers of a key all use the same row.
        let incarnation = if optimistic { 0 } else { incarnation };
        // Log the uniqueness check as a read. The log ignores incarnations, so 0 is a placeholder.
        if self.access_log.is_enabled() {
            active_statement.read_versions =
                effective_versions().map(|version| ((key, 0), version.id)).collect();
            self.log_read(id, &mut active_statement);
        }
        match self.write(id, (key, incarnation), (None, Some(value))) {
            Ok(()) => StatementStatus::Done(StatementOutput::RowsAffected(1)),
            Err(failure) => self.fail(id, failure),
        }
    }

    /// Logs the versions that a completed statement read.
    pub(super) fn log_read(&mut self, id: TransactionId, active_statement: &mut ActiveStatement) {
        if let Some(filter) = read_filter(active_statement.statement)
            && self.access_log.is_enabled()
        {
            let versions =
                active_statement.read_versions.drain(..).map(|((key, _), version)| (key, version));
            let is_covered = |(key, _): &(Key, VersionId)| filter.covers_key(*key);
            let visible = versions.filter(is_covered).collect();
            self.access_log.record_read(id, active_statement.statement, filter, visible);
        }
    }

    /// Applies the statement to a row that no other transaction has locked.
    pub(super) fn apply_to_row(
        &mut self,
        id: TransactionId,
        (row_id, version_id): (RowId, VersionId),
        active_statement: &mut ActiveStatement,
    ) -> Result<(), TxnError> {
        let optimistic = self.rules(id).write_policy == WritePolicy::Optimistic;
        let row = self.rows.get(&row_id);
        let effective_version = row.and_then(|row| match optimistic {
            true => self.visible_version(id, row),
            false => row.versions.last().copied(),
        });
        let Some(newest) = effective_version else {
            // The row went away while the statement waited, so the statement has found it absent.
            active_statement.record_read(row_id, /* version */ None);
            return Ok(());
        };
        let current = newest.value;
        // `None` only locks the row; `Some(None)` writes a tombstone.
        let (filter, write_value) = match active_statement.statement {
            Statement::Read(_) | Statement::Insert(..) => return Ok(()),
            Statement::Lock(filter, _) => (filter, None),
            Statement::Delete(filter) => (filter, Some(None)),
            Statement::Update(filter, assignment) => {
                (filter, Some(current.map(|it| assignment.apply(it))))
            }
        };
        if let Some((_, read_version)) =
            active_statement.read_versions.iter_mut().find(|(row, _)| *row == row_id)
        {
            *read_version = newest.id;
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
            if !current.is_some_and(|value| filter.matches(row_id.0, value)) {
                // PostgreSQL keeps the lock it took for the recheck (EvalPlanQual).
                if current.is_some() {
                    self.lock_row(id, row_id);
                }
                return Ok(());
            }
        }
        match write_value {
            None => {
                active_statement.result_rows.extend(current.map(|value| (row_id.0, value)));
                self.lock_row(id, row_id);
                if optimistic {
                    // Optimistic locks block no one, so validate the row at commit.
                    self.transactions[id.index()].read_predicates.push(Filter::Key(row_id.0));
                }
                Ok(())
            }
            Some(value) => {
                active_statement.affected_rows += 1;
                self.write(id, row_id, (current, value))
            }
        }
    }

    /// Locks a row without writing a version.
    pub(super) fn lock_row(&mut self, id: TransactionId, row_id: RowId) {
        // The version counter dates the lock, so that a savepoint rollback can tell whether to
        // release it.
        let held_since = self.last_version_id;
        if let Some(position) = self.rows.position(&row_id)
            && self.rows.row_at(position).locked_by.is_none_or(|(holder, _)| holder != id)
        {
            self.rows.update_at(position, |row| row.locked_by = Some((id, held_since)));
            let txn = &mut self.transactions[id.index()];
            txn.has_row_locks = true;
            txn.touched_rows.push(row_id);
        }
    }

    /// `Bug::IgnoreConcurrentDeletes`: updates a concurrently deleted row from its snapshot
    /// version.
    pub(super) fn resurrect_row(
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
                self.write(id, row_id, (None, Some(assignment.apply(value))))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn write(
        &mut self,
        id: TransactionId,
        row_id: RowId,
        (old, new): (Option<Value>, Option<Value>),
    ) -> Result<(), TxnError> {
        let (key, incarnation) = row_id;
        self.last_version_id += 1;
        self.has_reinserted_keys |= incarnation > 0;
        let version = Version { value: new, writer: id, id: self.last_version_id };
        let position = self.rows.find_or_insert(row_id);
        let version_count = self.rows.update_at(position, |row| {
            row.versions.push(version);
            row.versions.len()
        });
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
            journal.record_write(id, key, [old, new]);
        }
        // `on_write` returns false if serializable snapshot isolation (SSI) must abort the writer.
        if self.is_ssi_tracked(id) && !self.ssi.on_write(id, key, (old, new), &self.transactions) {
            return Err(TxnError::SerializationFailure);
        }
        Ok(())
    }
}
