//! Statement execution without a lock table: as in PostgreSQL, an uncommitted version locks its
//! row.

use super::access::AccessKind;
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
        mut running: ActiveStatement,
    ) -> StatementStatus {
        (running.waits_for, running.lock_released) = (None, false);
        if self.takes_locks(id, running.statement) {
            return self.execute_locking(id, running);
        }
        if self.rules(id).write_policy == WritePolicy::TimestampOrdered {
            return self.execute_ordered(id, running);
        }
        if let Statement::Read(_) = running.statement {
            let rows = running.rows.iter().filter_map(|(row_id, _)| {
                let row = self.rows.get(row_id)?;
                Some((row_id.0, self.visible_version(id, row)?.value?))
            });
            let mut rows: Vec<(Key, Value)> = rows.collect();
            rows.sort();
            self.log_read(id, &mut running);
            return StatementStatus::Done(StatementOutput::Rows(rows.into()));
        }
        if let Statement::Insert(key, value) = running.statement {
            return self.insert(id, (key, value), running);
        }
        while let Some((row_id, version_id)) = running.rows.front().copied() {
            self.transactions[id.index()].current_key = row_id.0;
            let holder = self.rows.get(&row_id).and_then(|row| self.lock_holder(id, row));
            if holder.is_some()
                && let Some(by) = self.concurrent_updater(id, (row_id, version_id))
            {
                return self.fail(id, TxnError::ConcurrentUpdate(by));
            }
            match (holder, running.statement) {
                (Some((other, _)), Statement::Lock(_, WaitPolicy::NoWait)) => {
                    return self.fail(id, TxnError::Locked(other));
                }
                (Some(_), Statement::Lock(_, WaitPolicy::Skip)) => {
                    running.rows.pop_front();
                    continue;
                }
                (Some(other), _) => return self.wait(id, running, other),
                (None, _) => {}
            }
            running.rows.pop_front();
            if let Err(failure) = self.apply_to_row(id, (row_id, version_id), &mut running) {
                return self.fail(id, failure);
            }
        }
        running.result_rows.sort();
        self.log_read(id, &mut running);
        StatementStatus::Done(match running.statement {
            Statement::Read(_) | Statement::Lock(..) => {
                StatementOutput::Rows(running.result_rows.into())
            }
            Statement::Update(..) | Statement::Delete(_) | Statement::Insert(..) => {
                StatementOutput::Changed(running.affected_rows)
            }
        })
    }

    /// First-updater-wins: returns the transaction that committed a newer version of the row. Above
    /// READ COMMITTED the caller fails without waiting for the current lock holder.
    fn concurrent_updater(
        &self,
        id: TransactionId,
        (row_id, version_id): (RowId, VersionId),
    ) -> Option<TransactionId> {
        if self.transactions[id.index()].level == IsolationLevel::ReadCommitted {
            return None;
        }
        let newest = self.latest_committed(self.rows.get(&row_id)?)?;
        let is_blind = newest.value.is_none() && self.bugs.has(Bug::BlindDeletes);
        (newest.id > version_id && !is_blind).then_some(newest.writer)
    }

    /// Inserts a row. The uniqueness check waits for any active writer of the same key.
    pub(super) fn insert(
        &mut self,
        id: TransactionId,
        row: (Key, Value),
        mut running: ActiveStatement,
    ) -> StatementStatus {
        let (key, value) = row;
        let same_key =
            || self.rows.iter_from(&(key, 0)).take_while(move |((row_key, _), _)| *row_key == key);
        let optimistic = self.rules(id).write_policy == WritePolicy::Optimistic;
        let effective_version = |row: &Row| {
            if optimistic { self.visible_version(id, row) } else { row.versions.last().copied() }
        };
        let newest = || same_key().filter_map(|(_, row)| effective_version(row));
        let other = newest().find(|it| it.writer != id && self.is_active(it.writer));
        if let Some(other) = other {
            return self.wait(id, running, (other.writer, other.id));
        }
        if newest().any(|version| version.value.is_some()) {
            return self.fail(id, TxnError::Exists);
        }
        // A re-insert creates a new row, so it causes no write conflict with a concurrent delete.
        // PostgreSQL allows it while the old row is still visible, which is not serializable.
        let has_visible_row = || {
            same_key()
                .any(|(_, row)| self.visible_version(id, row).is_some_and(|it| it.value.is_some()))
        };
        if self.is_ssi_tracked(id) && has_visible_row() {
            return self.fail(id, TxnError::SerializationFailure);
        }
        let incarnation = same_key().last().map_or(0, |((_, incarnation), _)| incarnation + 1);
        let incarnation = if optimistic { 0 } else { incarnation };
        if self.access_log.is_enabled() {
            running.read_versions = newest().map(|version| ((key, 0), version.id)).collect();
            self.log_read(id, &mut running);
        }
        match self.write(id, (key, incarnation), (None, Some(value))) {
            Ok(()) => StatementStatus::Done(StatementOutput::Changed(1)),
            Err(failure) => self.fail(id, failure),
        }
    }

    /// Logs the versions that a completed statement read.
    pub(super) fn log_read(&mut self, id: TransactionId, running: &mut ActiveStatement) {
        if let Some(filter) = read_filter(running.statement)
            && self.access_log.is_enabled()
        {
            let seen = running.read_versions.drain(..).map(|((key, _), version)| (key, version));
            let is_covered = |(key, _): &(Key, VersionId)| filter.covers_key(*key);
            self.access_log.record(id, AccessKind::Read(filter, seen.filter(is_covered).collect()));
        }
    }

    /// Applies the statement to a row that no other transaction has locked.
    pub(super) fn apply_to_row(
        &mut self,
        id: TransactionId,
        (row_id, version_id): (RowId, u64),
        running: &mut ActiveStatement,
    ) -> Result<(), TxnError> {
        let optimistic = self.rules(id).write_policy == WritePolicy::Optimistic;
        let row = self.rows.get(&row_id);
        let newest = row.and_then(|row| match optimistic {
            true => self.visible_version(id, row),
            false => row.versions.last().copied(),
        });
        let Some(newest) = newest else { return Ok(()) };
        let current = newest.value;
        // `None` only locks the row; `Some(None)` writes a tombstone.
        let (filter, value) = match running.statement {
            Statement::Read(_) | Statement::Insert(..) => return Ok(()),
            Statement::Lock(filter, _) => (filter, None),
            Statement::Delete(filter) => (filter, Some(None)),
            Statement::Update(filter, change) => (filter, Some(current.map(|it| change.apply(it)))),
        };
        if let Some((_, seen)) = running.read_versions.iter_mut().find(|(row, _)| *row == row_id) {
            *seen = newest.id;
        }
        if newest.id != version_id {
            // The row changed after the statement's snapshot.
            let blind = current.is_none() && self.bugs.has(Bug::BlindDeletes);
            if blind {
                return self.resurrect_row(id, row_id, running);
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
        match value {
            None => {
                running.result_rows.extend(current.map(|value| (row_id.0, value)));
                self.lock_row(id, row_id);
                if optimistic {
                    // Optimistic locks block no one, so validate the row at commit.
                    self.transactions[id.index()].reads.push(Filter::Key(row_id.0));
                }
                Ok(())
            }
            Some(value) => {
                running.affected_rows += 1;
                self.write(id, row_id, (current, value))
            }
        }
    }

    /// Locks a row without writing a version.
    pub(super) fn lock_row(&mut self, id: TransactionId, row_id: RowId) {
        let now = self.last_version_id;
        if let Some(position) = self.rows.position(&row_id)
            && self.rows.row_at(position).locked_by.is_none_or(|(by, _)| by != id)
        {
            self.rows.update_at(position, |row| row.locked_by = Some((id, now)));
            let txn = &mut self.transactions[id.index()];
            txn.has_row_locks = true;
            txn.touched.push(row_id);
        }
    }

    /// `Bug::BlindDeletes`: updates a concurrently deleted row from its snapshot version.
    pub(super) fn resurrect_row(
        &mut self,
        id: TransactionId,
        row_id: RowId,
        running: &mut ActiveStatement,
    ) -> Result<(), TxnError> {
        let seen = self.rows.get(&row_id).and_then(|row| self.visible_version(id, row));
        if let Some(seen) = seen.filter(|seen| seen.value.is_some()) {
            running.record_read(row_id, Some(seen.id));
        }
        match (running.statement, seen.and_then(|version| version.value)) {
            (Statement::Update(_, change), Some(value)) => {
                running.affected_rows += 1;
                self.write(id, row_id, (None, Some(change.apply(value))))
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
        self.last_version_id += 1;
        self.has_reinserted_keys |= row_id.1 > 0;
        let version = Version { value: new, writer: id, id: self.last_version_id };
        let position = self.rows.find_or_insert(row_id);
        let count = self.rows.update_at(position, |row| {
            row.versions.push(version);
            row.versions.len()
        });
        if count > 1 || new.is_none() {
            self.gc_candidates.push(row_id);
        }
        let txn = &mut self.transactions[id.index()];
        txn.wrote = true;
        if txn.touched.last() != Some(&row_id) {
            txn.touched.push(row_id);
        }
        self.access_log.record(id, AccessKind::Write(row_id.0, version.id, new));
        if let Some(journal) = &mut self.journal {
            journal.record_write(id, row_id.0, [old, new]);
        }
        if self.is_ssi_tracked(id)
            && !self.ssi.on_write(id, row_id.0, (old, new), &self.transactions)
        {
            return Err(TxnError::SerializationFailure);
        }
        Ok(())
    }
}
