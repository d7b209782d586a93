//! Multi-version timestamp ordering, after CockroachDB.
//!
//! A serializable transaction commits at its snapshot timestamp, unless it writes a key that was
//! read at that timestamp or later. It is then *pushed*: it gets a timestamp after all commits, and
//! must *refresh* its reads, that is, check that they are still valid at that timestamp.
//! Readers wait for write intents with earlier timestamps.
//!
//! Weaker levels share the write path: a statement finds all its rows, then writes once none is
//! locked. Among the rules of a level, `validates_reads` selects the serializable behavior above.
//! Under `first_writer_wins`, each statement reads the latest commits, but writing a row changed
//! since the first statement aborts the writer; `snapshot` keeps that statement's timestamp.
//! Under `no_wait`, a lock conflict aborts the requester.
//!
//! A `RowId` is a key (`row_id.0`) and an incarnation number, which tells a reinserted row from its
//! deleted predecessor. Inserts here reuse the deleted row, so the incarnation is always 0.
//!
//! A transaction's `current_key` is the key that its statement is processing or waiting for.
//! A `Bug` is a defect that can be enabled on purpose, to test the checkers.

use super::access::SKIPPED_VERSION;
use super::bug::Bug;
use super::engine::Engine;
use super::level::ReadPolicy;
use super::lock_table::LockTarget;
use super::row::RowId;
use super::statement::read_filter;
use super::transaction::{ActiveStatement, TxnState};
use super::{
    Filter, IsolationLevel, Key, Statement, StatementOutput, StatementStatus, TransactionId,
    TxnError, Value, VersionId, WaitPolicy,
};
use alloc::vec::Vec;

impl Engine {
    /// Runs a whole statement, restarting it after a wait.
    pub(super) fn execute_timestamp_ordered(
        &mut self,
        id: TransactionId,
        mut active_statement: ActiveStatement,
    ) -> StatementStatus {
        let (rules, statement) = (self.rules(id), active_statement.statement);
        // Writes have a read filter too: they read the rows that they target.
        let Some(filter) = read_filter(statement) else {
            return StatementStatus::Failed(TxnError::InvalidState);
        };
        if rules.read_policy == ReadPolicy::StatementSnapshot && !rules.first_writer_wins {
            self.transactions[id.index()].snapshot = Some(self.last_commit_ts);
        }
        if rules.validates_reads
            && let Some((key, writer_and_version)) = self.earlier_intent(id, filter)
        {
            self.transactions[id.index()].current_key = key;
            return self.wait(id, active_statement, writer_and_version);
        }
        if self.access_log.is_enabled() {
            active_statement.read_versions = self.visible_versions(id, statement);
        }
        let changes = match statement {
            Statement::Insert(key, value) => self.prepare_insert(id, key).map(|row_id| {
                let (old_value, new_value) = (None, Some(value));
                Vec::from([(row_id, old_value, new_value)])
            }),
            Statement::Read(_) => Ok(Vec::new()),
            _ => self.prepare_writes(id, filter, &mut active_statement),
        };
        let changes = match changes {
            Ok(changes) => changes,
            Err(Interruption::Blocked((holder, _))) if rules.no_wait => {
                return self.fail(id, TxnError::Locked(holder));
            }
            Err(Interruption::Blocked(other)) => return self.wait(id, active_statement, other),
            Err(Interruption::Failed(failure)) => return self.fail(id, failure),
        };
        if let Statement::Read(_) = statement {
            let rows = self.matching_rows(id, filter);
            let row = |(row_id, _): &(RowId, VersionId)| {
                Some((row_id.0, self.visible_version(id, self.rows.get(row_id)?)?.value?))
            };
            active_statement.result_rows = rows.iter().filter_map(row).collect();
        }
        // A serializable writer could later commit at a timestamp below this reader's snapshot and
        // so change what the snapshot contains. A repeatable-read reader does not wait for intents,
        // so it pushes their writers instead.
        let pushes_writers =
            self.transactions[id.index()].level == IsolationLevel::CockroachRepeatableRead;
        if pushes_writers {
            self.push_writers(filter);
        }
        if rules.validates_reads || pushes_writers {
            self.transactions[id.index()].read_predicates.push(filter);
        }
        active_statement.affected_rows = changes.len() as u32;
        for (row_id, old, new) in changes {
            if self.write(id, row_id, (old, new)).is_ok()
                && self.was_read_at_or_after_write_ts(id, row_id.0)
            {
                self.transactions[id.index()].is_commit_ts_pushed = true;
            }
        }
        active_statement.result_rows.sort();
        self.log_read(id, &mut active_statement);
        StatementStatus::Done(match statement {
            Statement::Read(_) | Statement::Lock(..) => {
                StatementOutput::Rows(active_statement.result_rows.into())
            }
            _ => StatementOutput::RowsAffected(active_statement.affected_rows),
        })
    }

    /// Finds an uncommitted write covered by `filter`, at or below the reader's timestamp. Returns
    /// its key, writer and version.
    fn earlier_intent(
        &self,
        id: TransactionId,
        filter: Filter,
    ) -> Option<(Key, (TransactionId, VersionId))> {
        let read_ts = self.transactions[id.index()].snapshot;
        let is_earlier_writer = |writer: TransactionId| {
            let other = &self.transactions[writer.index()];
            writer != id
                && other.state == TxnState::Active
                && !other.is_commit_ts_pushed
                && other.snapshot <= read_ts
        };
        self.covered_rows(filter).find_map(|((key, _), row)| {
            let version = row.versions.iter().find(|version| is_earlier_writer(version.writer))?;
            Some((*key, (version.writer, version.id)))
        })
    }

    /// A conflicting holder in the lock table, which YugabyteDB's serializable level uses. Such
    /// locks last until the transaction ends. They belong to no row version, so the version is 0.
    fn lock_table_blocker(
        &self,
        id: TransactionId,
        target: LockTarget,
    ) -> Option<(TransactionId, VersionId)> {
        self.locks.write_blocker(id, target).map(|other| (other, 0))
    }

    /// Pushes the active writers of keys that `filter` covers.
    fn push_writers(&mut self, filter: Filter) {
        let writers = self
            .covered_rows(filter)
            .flat_map(|(_, row)| &row.versions)
            .map(|version| version.writer);
        let active_writers: Vec<TransactionId> =
            writers.filter(|writer| self.is_active(*writer)).collect();
        for writer in active_writers {
            self.transactions[writer.index()].is_commit_ts_pushed = true;
        }
    }

    /// Checks an insert for lock, uniqueness and write conflicts.
    fn prepare_insert(&self, id: TransactionId, key: Key) -> Result<RowId, Interruption> {
        if let Some(other) = self
            .lock_table_blocker(id, LockTarget::InsertIntention(key))
            .or(self.lock_table_blocker(id, LockTarget::Row(key)))
        {
            return Err(Interruption::Blocked(other));
        }
        let Some(row) = self.rows.get(&(key, 0)) else { return Ok((key, 0)) };
        if let Some(other) = self.lock_holder(id, row) {
            return Err(Interruption::Blocked(other));
        }
        let newest = row.versions.last().copied();
        if newest.is_some_and(|version| version.value.is_some()) {
            return Err(Interruption::Failed(TxnError::DuplicateKey));
        }
        let visible_id = self.visible_version(id, row).map(|version| version.id);
        match newest.filter(|newest| Some(newest.id) != visible_id) {
            Some(newest) => Err(Interruption::Failed(TxnError::ConcurrentUpdate(newest.writer))),
            None => Ok((key, 0)),
        }
    }

    /// Computes the statement's writes, provided none of its rows is locked or concurrently
    /// updated.
    fn prepare_writes(
        &mut self,
        id: TransactionId,
        filter: Filter,
        active_statement: &mut ActiveStatement,
    ) -> Result<Vec<RowChange>, Interruption> {
        let (mut changes, mut to_lock) = (Vec::new(), Vec::new());
        active_statement.result_rows.clear();
        for (row_id, version_id) in self.matching_rows(id, filter) {
            self.transactions[id.index()].current_key = row_id.0;
            let Some(row) = self.rows.get(&row_id) else { continue };
            match (
                self.lock_holder(id, row)
                    .or(self.lock_table_blocker(id, LockTarget::Row(row_id.0))),
                active_statement.statement,
            ) {
                (Some((other, _)), Statement::Lock(_, WaitPolicy::NoWait)) => {
                    return Err(Interruption::Failed(TxnError::Locked(other)));
                }
                (Some(_), Statement::Lock(_, WaitPolicy::Skip)) => {
                    active_statement.record_read(row_id, Some(SKIPPED_VERSION));
                    continue;
                }
                (Some(other), _) => return Err(Interruption::Blocked(other)),
                (None, _) => {}
            }
            let Some(newest) = row.versions.last() else { continue };
            let start_ts = self.transactions[id.index()].snapshot;
            let is_newer = matches!(self.state(newest.writer), TxnState::Committed(commit_ts) if Some(commit_ts) > start_ts);
            if newest.id != version_id || is_newer && self.rules(id).first_writer_wins {
                return Err(Interruption::Failed(TxnError::ConcurrentUpdate(newest.writer)));
            }
            let Some(value) = newest.value else { continue };
            match active_statement.statement {
                Statement::Update(_, assignment) => {
                    changes.push((row_id, Some(value), Some(assignment.apply(value))));
                }
                Statement::Delete(_) => changes.push((row_id, Some(value), None)),
                Statement::Read(_) | Statement::Lock(..) | Statement::Insert(..) => {
                    active_statement.result_rows.push((row_id.0, value));
                    to_lock.push(row_id);
                }
            }
        }
        for row_id in to_lock {
            self.lock_row(id, row_id);
        }
        Ok(changes)
    }

    /// Whether another transaction read `key` at or after this one's timestamp (the timestamp cache
    /// check).
    fn was_read_at_or_after_write_ts(&self, id: TransactionId, key: Key) -> bool {
        if self.bugs.has(Bug::SkipTimestampPush) {
            return false;
        }
        let write_ts = self.transactions[id.index()].snapshot;
        let mut others = self.transactions.entries();
        others.any(|(other, txn)| {
            let is_later_reader =
                other != id && txn.state != TxnState::Aborted && txn.snapshot >= write_ts;
            is_later_reader && txn.read_predicates.iter().any(|filter| filter.covers_key(key))
        })
    }

    /// Commits at the snapshot timestamp or, if pushed, at a new one after a read refresh.
    pub(super) fn commit_timestamp_ordered(&mut self, id: TransactionId) -> StatementStatus {
        let txn = &self.transactions[id.index()];
        if !txn.is_commit_ts_pushed || !txn.has_writes {
            let commit_ts = txn.snapshot.unwrap_or(self.last_commit_ts);
            self.transactions[id.index()].state = TxnState::Committed(commit_ts);
            self.release_locks(id);
            return StatementStatus::Done(StatementOutput::Ended { committed: true });
        }
        if let Some((other, key)) = self.validation_conflict(id)
            && !self.bugs.has(Bug::SkipReadRefresh)
        {
            self.report_validation_failure(id, other, key);
            self.roll_back(id);
            return StatementStatus::Failed(TxnError::SerializationFailure);
        }
        self.last_commit_ts += 1;
        let commit_ts = self.last_commit_ts;
        let txn = &mut self.transactions[id.index()];
        (txn.state, txn.snapshot) = (TxnState::Committed(commit_ts), Some(commit_ts));
        // The reads now count as made at `commit_ts` and did not see uncommitted writes. Push the
        // writers of those keys, so that they commit after `commit_ts`.
        for filter in txn.read_predicates.clone() {
            self.push_writers(filter);
        }
        self.release_locks(id);
        StatementStatus::Done(StatementOutput::Ended { committed: true })
    }
}

/// Row, old value and new value.
type RowChange = (RowId, Option<Value>, Option<Value>);

enum Interruption {
    /// The lock holder, and the latest version ID at the time it took the lock. IDs increase, so
    /// this tells whether the holder's rollback to a savepoint releases the lock.
    Blocked((TransactionId, VersionId)),
    Failed(TxnError),
}
