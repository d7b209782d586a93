//! Multi-version timestamp ordering, after CockroachDB.
//!
//! A serializable transaction reads and commits at one timestamp, that of its snapshot, so the
//! timestamps are the serial order. Two rules protect that order. A reader waits for the *write
//! intents* (uncommitted versions) with earlier timestamps, since it must see them if they commit.
//! And a writer may not change what has already been read at its timestamp or later. It is *pushed*
//! instead: it gets a timestamp after all commits, and must *refresh* its reads, that is, check
//! that they are still valid at that timestamp.
//!
//! For example, let T1 and T2 both read `x` and `y`, and then let T1 write `x` and T2 write `y`.
//! Both are pushed. T1 commits, since nothing that it read has changed yet. T2's refresh then finds
//! T1's write of `x`, so T2 aborts, which prevents write skew.
//!
//! Only CockroachDB's serializable level, which has the rule `validates_reads`, works in this way.
//! The weaker levels of CockroachDB and YugabyteDB, and Memgraph's, also run here, but their reads
//! do not wait and their commits do not refresh. They share the write path: a statement finds all
//! its rows, and writes them once none is locked.
//!
//! An insert of a deleted key reuses its row, so every row here is its key's first incarnation. The
//! crate's documentation defines the other terms.

use super::access::SKIPPED_VERSION;
use super::bug::Bug;
use super::engine::Engine;
use super::level::ReadPolicy;
use super::lock_table::LockTarget;
use super::row::{RowId, RowLock, SeenVersion, ValueChange};
use super::statement::read_filter;
use super::transaction::{ActiveStatement, TxnState};
use super::{
    Filter, IsolationLevel, Key, KeyValue, Statement, StatementOutput, StatementStatus,
    TransactionId, TxnError, WaitPolicy,
};
use alloc::vec::Vec;

/// A write that has passed its checks, and is made once the statement's other rows have too.
struct PreparedWrite {
    row_id: RowId,
    change: ValueChange,
}

/// An uncommitted write of `key`.
struct WriteIntent {
    key: Key,
    lock: RowLock,
}

/// The reason why a statement cannot make its writes.
enum Interruption {
    Blocked(RowLock),
    Failed(TxnError),
}

impl Engine {
    /// Runs a whole statement, restarting it after a wait.
    pub(super) fn execute_timestamp_ordered(
        &mut self,
        id: TransactionId,
        mut active_statement: ActiveStatement,
    ) -> StatementStatus {
        let (rules, statement) = (self.rules(id), active_statement.statement);
        // Writes have a read filter too: they read the rows that they target.
        let filter = read_filter(statement);
        // A statement that restarts after a wait takes a new snapshot, and so sees what its blocker
        // committed. Under `first_writer_wins`, the old snapshot must stay to reveal that conflict.
        if rules.read_policy == ReadPolicy::StatementSnapshot && !rules.first_writer_wins {
            self.transactions[id.index()].snapshot = Some(self.last_commit_ts);
        }
        if rules.validates_reads
            && let Some(WriteIntent { key, lock }) = self.earlier_intent(id, filter)
        {
            self.transactions[id.index()].current_key = key;
            match statement {
                Statement::Lock(_, WaitPolicy::NoWait) => {
                    return self.fail(id, TxnError::Locked(lock.holder));
                }
                // The statement passes over the intents, so they must commit above its timestamp.
                Statement::Lock(_, WaitPolicy::Skip) => self.push_writers(filter),
                _ => return self.wait(id, active_statement, lock),
            }
        }
        if self.access_log.is_enabled() {
            active_statement.read_versions = self.visible_versions(id, statement);
        }
        // Check all rows before writing any, so that a statement that waits can start afresh.
        let prepared = match statement {
            Statement::Insert(key, value) => self.prepare_insert(id, key).map(|row_id| {
                Vec::from([PreparedWrite {
                    row_id,
                    change: ValueChange { old: None, new: Some(value) },
                }])
            }),
            Statement::Read(_) => Ok(Vec::new()),
            _ => self.prepare_writes(id, filter, &mut active_statement),
        };
        let writes = match prepared {
            Ok(writes) => writes,
            Err(Interruption::Blocked(lock)) if rules.no_wait => {
                return self.fail(id, TxnError::Locked(lock.holder));
            }
            Err(Interruption::Blocked(lock)) => return self.wait(id, active_statement, lock),
            Err(Interruption::Failed(failure)) => return self.fail(id, failure),
        };
        if let Statement::Read(_) = statement {
            active_statement.result_rows = self.visible_values(id, &self.matching_rows(id, filter));
        }

        self.protect_read(id, filter);
        active_statement.affected_rows = writes.len() as u32;
        for PreparedWrite { row_id, change } in writes {
            // `write` fails only under SSI, which the levels of this family do not use.
            if self.write(id, row_id, change).is_ok()
                && self.was_read_at_or_after_write_ts(id, row_id.key)
            {
                self.transactions[id.index()].is_commit_ts_pushed = true;
            }
        }
        self.finish_statement(id, active_statement)
    }

    /// Keeps serializable writers from committing below the snapshot of this read. Only
    /// CockroachDB's repeatable-read and serializable levels get this protection.
    fn protect_read(&mut self, id: TransactionId, filter: Filter) {
        // A serializable writer could later commit at a timestamp below this reader's snapshot and
        // so change what the snapshot contains. A repeatable-read reader does not wait for intents,
        // so it pushes their writers instead.
        let pushes_writers =
            self.transactions[id.index()].level == IsolationLevel::CockroachRepeatableRead;
        if pushes_writers {
            self.push_writers(filter);
        }
        // Remember the read, so that a later writer of these keys is pushed past it.
        if self.rules(id).validates_reads || pushes_writers {
            self.transactions[id.index()].read_predicates.push(filter);
        }
    }

    /// Finds an uncommitted write covered by `filter`, at or below the reader's timestamp. A writer
    /// that has been pushed will commit above it, and does not count.
    fn earlier_intent(&self, id: TransactionId, filter: Filter) -> Option<WriteIntent> {
        let read_ts = self.transactions[id.index()].snapshot;
        let is_earlier_writer = |writer: TransactionId| {
            let other = &self.transactions[writer.index()];
            writer != id
                && other.state == TxnState::Active
                && !other.is_commit_ts_pushed
                && other.snapshot <= read_ts
        };
        self.covered_rows(filter).find_map(|(row_id, row)| {
            let version = row.versions.iter().find(|version| is_earlier_writer(version.writer))?;
            Some(WriteIntent { key: row_id.key, lock: version.lock() })
        })
    }

    /// A conflicting lock in the lock table, which YugabyteDB's serializable level uses. No
    /// rollback to a savepoint releases such a lock, so it is dated before all savepoints.
    fn lock_table_blocker(&self, id: TransactionId, target: LockTarget) -> Option<RowLock> {
        self.locks.write_blocker(id, target).map(|holder| RowLock { holder, since: 0 })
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
        let gap_lock = self.lock_table_blocker(id, LockTarget::InsertIntention(key));
        if let Some(lock) = gap_lock.or(self.lock_table_blocker(id, LockTarget::Row(key))) {
            return Err(Interruption::Blocked(lock));
        }
        let row_id = RowId::first(key);
        let Some(row) = self.rows.get(&row_id) else { return Ok(row_id) };
        if let Some(lock) = self.blocking_lock(id, row) {
            return Err(Interruption::Blocked(lock));
        }
        let newest = row.versions.last().copied();
        if newest.is_some_and(|version| version.value.is_some()) {
            return Err(Interruption::Failed(TxnError::DuplicateKey));
        }
        // The key is deleted. If the snapshot lacks that deletion, the insert conflicts with it.
        let visible_id = self.visible_version(id, row).map(|version| version.id);
        match newest.filter(|newest| Some(newest.id) != visible_id) {
            Some(newest) => Err(Interruption::Failed(TxnError::ConcurrentUpdate(newest.writer))),
            None => Ok(row_id),
        }
    }

    /// Computes the statement's writes, provided none of its rows is locked or concurrently
    /// updated.
    fn prepare_writes(
        &mut self,
        id: TransactionId,
        filter: Filter,
        active_statement: &mut ActiveStatement,
    ) -> Result<Vec<PreparedWrite>, Interruption> {
        let (mut writes, mut to_lock) = (Vec::new(), Vec::new());
        active_statement.result_rows.clear();
        for SeenVersion { row_id, version_id } in self.matching_rows(id, filter) {
            self.transactions[id.index()].current_key = row_id.key;
            let Some(row) = self.rows.get(&row_id) else { continue };
            let table_lock = self.lock_table_blocker(id, LockTarget::Row(row_id.key));
            if let Some(lock) = self.blocking_lock(id, row).or(table_lock) {
                match active_statement.statement {
                    Statement::Lock(_, WaitPolicy::NoWait) => {
                        return Err(Interruption::Failed(TxnError::Locked(lock.holder)));
                    }
                    Statement::Lock(_, WaitPolicy::Skip) => {
                        active_statement.record_read(row_id, Some(SKIPPED_VERSION));
                        continue;
                    }
                    _ => return Err(Interruption::Blocked(lock)),
                }
            }

            // Under `first_writer_wins`, the statement sees the latest commits, but `snapshot` is
            // still that of the first statement and decides what counts as concurrent.
            let Some(newest) = row.versions.last() else { continue };
            let is_after_snapshot = match self.state(newest.writer) {
                TxnState::Committed(commit_ts) => {
                    Some(commit_ts) > self.transactions[id.index()].snapshot
                }
                TxnState::Active | TxnState::Aborted => false,
            };
            if newest.id != version_id || (is_after_snapshot && self.rules(id).first_writer_wins) {
                return Err(Interruption::Failed(TxnError::ConcurrentUpdate(newest.writer)));
            }

            let Some(value) = newest.value else { continue };
            let write_of =
                |new| PreparedWrite { row_id, change: ValueChange { old: Some(value), new } };
            match active_statement.statement {
                Statement::Update(_, assignment) => {
                    writes.push(write_of(Some(assignment.apply(value))));
                }
                Statement::Delete(_) => writes.push(write_of(None)),
                Statement::Read(_) | Statement::Lock(..) | Statement::Insert(..) => {
                    active_statement.result_rows.push(KeyValue { key: row_id.key, value });
                    to_lock.push(row_id);
                }
            }
        }
        for row_id in to_lock {
            self.lock_row(id, row_id);
        }
        Ok(writes)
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
        // Without a push, the reads and writes are both valid at the snapshot. A transaction
        // without writes has nothing that a push could move.
        if !txn.is_commit_ts_pushed || !txn.has_writes {
            let commit_ts = txn.snapshot.unwrap_or(self.last_commit_ts);
            self.transactions[id.index()].state = TxnState::Committed(commit_ts);
            self.release_locks(id);
            return StatementStatus::Done(StatementOutput::Ended { committed: true });
        }
        if let Some(conflict) = self.validation_conflict(id)
            && !self.bugs.has(Bug::SkipReadRefresh)
        {
            self.report_validation_failure(id, conflict);
            self.roll_back(id);
            return StatementStatus::Failed(TxnError::SerializationFailure);
        }
        self.last_commit_ts += 1;
        let commit_ts = self.last_commit_ts;
        let txn = &mut self.transactions[id.index()];
        txn.state = TxnState::Committed(commit_ts);
        txn.snapshot = Some(commit_ts);
        // The reads now count as made at `commit_ts` and did not see uncommitted writes. Push the
        // writers of those keys, so that they commit after `commit_ts`.
        for filter in txn.read_predicates.clone() {
            self.push_writers(filter);
        }
        self.release_locks(id);
        StatementStatus::Done(StatementOutput::Ended { committed: true })
    }
}
