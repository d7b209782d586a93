//! The entry points of the engine, which begin transactions, start statements and resume them.
//!
//! `Engine::execute` takes the snapshot that the transaction's level calls for, finds the
//! statement's rows and passes it on to the level's concurrency control (`execute`, `locking` or
//! `timestamp_ordering`).
//!
//! The engine has no threads and never blocks its caller. A statement that must wait returns
//! `Blocked` and is stored with its transaction. For example, if T2 updates a row that T1 has
//! written, T2's statement joins the wait queue. After T1 commits, the caller calls `resume_next`,
//! which continues that statement and returns its result.
//!
//! The crate's documentation defines the terms.

use super::access::{Access, AccessLog};
use super::bug::{Bug, Bugs};
use super::conflict_report::StatementJournal;
use super::deadlock::DeadlockPolicy;
use super::level::{IsolationRules, ReadPolicy, WritePolicy};
use super::lock_table::LockTable;
use super::read_only::SnapshotSafety;
use super::row::{RowId, RowLock};
use super::row_store::RowStore;
use super::ssi::SsiTracker;
use super::statement::read_filter;
use super::transaction::{ActiveStatement, Transaction, TxnState};
use super::txn_table::TxnTable;
use super::{
    Filter, IsolationLevel, Key, KeyValue, Statement, StatementOutput, StatementStatus,
    TransactionId, TxnError,
};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// A single multi-version table and its transactions.
#[derive(Clone, Debug, Default)]
pub struct Engine {
    pub(super) rows: RowStore,
    /// Whether a deleted key was ever inserted again, which creates a second row for that key.
    pub(super) has_reinserted_keys: bool,
    /// Rows with superseded versions or only a tombstone. May contain duplicates.
    pub(super) gc_candidates: Vec<RowId>,
    /// Versions removed inline by writers since the last garbage collection.
    pub(super) pruned_versions: usize,
    pub(super) transactions: TxnTable,
    /// Size above which the transaction table is pruned.
    pub(super) prune_threshold: usize,
    /// The timestamp of the latest commit, which a new snapshot takes as its own.
    pub(super) last_commit_ts: u64,
    /// The counter that stamps versions, row locks and savepoints.
    pub(super) last_version_id: u64,
    pub(super) ssi: SsiTracker,
    /// Blocked transactions in FIFO order.
    pub(super) wait_queue: Vec<TransactionId>,
    pub(super) locks: LockTable,
    /// The failures of transactions aborted while blocked, to be reported by `resume_next`.
    pub(super) aborted_waiters: Vec<ResumedStatement>,
    pub(super) deadlock_policy: DeadlockPolicy,
    /// Records statements for conflict reports, if enabled.
    pub(super) journal: Option<StatementJournal>,
    /// Versions superseded at or before this timestamp may have been garbage-collected.
    pub(super) gc_watermark: u64,
    /// Records the versions read and written for the isolation checker, if enabled.
    pub(super) access_log: AccessLog,
    pub(super) bugs: Bugs,
    /// Used only by `Bug::RowSnapshots`.
    row_snapshots: Vec<RowSnapshot>,
}

/// The new status of a statement that was blocked. It may be blocked again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResumedStatement {
    /// The statement's transaction.
    pub id: TransactionId,
    pub status: StatementStatus,
}

/// The timestamp at which a transaction first accessed a key.
#[derive(Clone, Copy, Debug)]
struct RowSnapshot {
    txn: TransactionId,
    key: Key,
    timestamp: u64,
}

impl Engine {
    /// Loads `rows` in transaction 0.
    #[must_use]
    pub fn new(rows: impl IntoIterator<Item = KeyValue>) -> Self {
        let mut engine = Self::default();
        let loader = engine.begin(IsolationLevel::ReadCommitted);
        for KeyValue { key, value } in rows {
            engine.execute(loader, Statement::Insert(key, value));
        }
        engine.commit(loader);
        engine
    }

    pub fn set_bugs(&mut self, bugs: Bugs) {
        self.bugs = bugs;
        self.ssi.two_cycles_only = bugs.has(Bug::TwoCyclesOnly);
    }

    /// Starts recording the versions that transactions read and write.
    pub fn enable_access_log(&mut self) {
        self.access_log.enable();
    }

    /// The accesses since the last call.
    pub fn take_accesses(&mut self) -> Vec<Access> {
        self.access_log.take()
    }

    /// Begins a transaction. It takes no snapshot before its first statement.
    pub fn begin(&mut self, level: IsolationLevel) -> TransactionId {
        let id = TransactionId(self.transactions.next_id() as u32);
        self.transactions.push(Transaction::new(level));
        id
    }

    /// Begins the next transaction of a session. `previous` matters only to `Bug::ReusedTimestamp`.
    pub fn begin_after(&mut self, previous: TransactionId, level: IsolationLevel) -> TransactionId {
        let id = self.begin(level);
        let previous = &self.transactions[previous.index()];
        if self.bugs.has(Bug::ReusedTimestamp)
            && previous.state == TxnState::Aborted
            && level.rules().read_policy == ReadPolicy::TransactionSnapshot
        {
            self.transactions[id.index()].read_ts = previous.read_ts.or(previous.snapshot);
        }
        id
    }

    /// Runs a statement. Simple reads and updates of one key take a fast path.
    #[inline]
    pub fn execute(&mut self, id: TransactionId, statement: Statement) -> StatementStatus {
        self.try_fast_path(id, statement).unwrap_or_else(|| self.execute_general(id, statement))
    }

    fn execute_general(&mut self, id: TransactionId, statement: Statement) -> StatementStatus {
        let row_snapshot =
            self.bugs.has(Bug::RowSnapshots).then(|| self.snapshot_for_row(id, statement));
        if let Err(failure) = self.check_ready(id) {
            return StatementStatus::Failed(failure);
        }
        self.take_snapshot(id, statement, row_snapshot);
        self.note_statement(id, statement);
        if self.transactions[id.index()].read_only_safety.is_some()
            && let Some(status) = self.reject_or_defer_read_only(id, statement)
        {
            return status;
        }

        // A plain read completes at once, unless it needs an `ActiveStatement`: to wait for a lock,
        // to collect versions for the log, or to wait for a writer under timestamp ordering.
        let rules = self.rules(id);
        let uses_lock_table = self.uses_lock_table(id, statement);
        if let Statement::Read(filter) = statement
            && !uses_lock_table
            && !self.access_log.is_enabled()
            && rules.write_policy != WritePolicy::TimestampOrdered
        {
            return self.read_snapshot(id, filter);
        }

        // Statements that use the lock table find their rows later, as they scan and lock.
        let rows = match statement {
            _ if uses_lock_table => VecDeque::new(),
            Statement::Read(filter)
            | Statement::Lock(filter, _)
            | Statement::Update(filter, _)
            | Statement::Delete(filter) => self.matching_rows(id, filter),
            Statement::Insert(..) => VecDeque::new(),
        };
        // `FirstUpdaterWins` uses the lock table, but still finds its rows in the snapshot.
        let logs_snapshot_reads = self.access_log.is_enabled()
            && (!uses_lock_table || rules.write_policy == WritePolicy::FirstUpdaterWins);
        let read_versions =
            if logs_snapshot_reads { self.visible_versions(id, statement) } else { Vec::new() };
        let active_statement =
            ActiveStatement { rows, read_versions, ..ActiveStatement::new(statement) };
        // SSI learns of the read before any row is written, and may abort the reader at once.
        let filter = read_filter(statement);
        if self.is_read_tracked(id, filter)
            && let Err(failure) = self.track_read(id, filter)
        {
            return self.fail(id, failure);
        }
        self.run_statement(id, active_statement)
    }

    /// Fails unless the transaction can start a statement.
    fn check_ready(&mut self, id: TransactionId) -> Result<(), TxnError> {
        let transaction = self.transactions.get_mut(id.index()).ok_or(TxnError::InvalidState)?;
        if transaction.ended_by_client || transaction.active_statement.is_some() {
            return Err(TxnError::InvalidState);
        }
        if transaction.state != TxnState::Active || transaction.has_failed_statement {
            return Err(transaction.pending_failure.take().unwrap_or(TxnError::Aborted));
        }
        Ok(())
    }

    /// Gives the transaction the snapshot that its level prescribes for this statement.
    /// `row_snapshot` is set only by `Bug::RowSnapshots`.
    fn take_snapshot(
        &mut self,
        id: TransactionId,
        statement: Statement,
        row_snapshot: Option<u64>,
    ) {
        let transaction = &mut self.transactions[id.index()];
        let rules = transaction.level.rules();
        if rules.first_writer_wins {
            // Reads see the latest commits; the original snapshot still decides write conflicts.
            transaction.read_ts = Some(self.last_commit_ts);
        } else if rules.read_policy == ReadPolicy::StatementSnapshot
            || self.bugs.has(Bug::SnapshotPerStatement)
        {
            // Drop the previous statement's snapshot, so that a new one is taken below.
            transaction.snapshot = None;
        } else if row_snapshot.is_some() {
            transaction.snapshot = row_snapshot;
        }
        let needs_snapshot = match rules.write_policy {
            WritePolicy::Mvcc
            | WritePolicy::FirstUpdaterWins
            | WritePolicy::Optimistic
            | WritePolicy::TimestampOrdered => true,
            // Writes see the latest versions; the first plain read takes the snapshot.
            WritePolicy::Locking(_) => matches!(statement, Statement::Read(_)),
        };
        if needs_snapshot {
            transaction.snapshot.get_or_insert(self.last_commit_ts);
        }
    }

    /// Records what validation and conflict reports will later need to know about a statement.
    fn note_statement(&mut self, id: TransactionId, statement: Statement) {
        let transaction = &mut self.transactions[id.index()];
        let rules = transaction.level.rules();
        if rules.write_policy == WritePolicy::Optimistic && rules.validates_reads {
            transaction.read_predicates.push(read_filter(statement));
        }
        if let Statement::Insert(key, _) = statement {
            transaction.current_key = key;
        }
        if let Some(journal) = &mut self.journal {
            journal.record_statement(id, statement);
        }
    }

    /// Answers a plain read from the snapshot, unless SSI finds that the reader must abort.
    fn read_snapshot(&mut self, id: TransactionId, filter: Filter) -> StatementStatus {
        let is_tracked = self.is_read_tracked(id, filter);
        let scan = self.read(id, filter, is_tracked);
        if is_tracked
            && let Err(failure) =
                self.ssi.on_read(id, filter, &scan.invisible_writers, &self.transactions)
        {
            return self.fail(id, failure);
        }
        StatementStatus::Done(StatementOutput::Rows(scan.rows.into()))
    }

    /// The timestamp at which the transaction first accessed the statement's key.
    fn snapshot_for_row(&mut self, id: TransactionId, statement: Statement) -> u64 {
        let Filter::Key(key) = read_filter(statement) else { return self.last_commit_ts };
        let mut snapshots = core::mem::take(&mut self.row_snapshots);
        snapshots.retain(|snapshot| self.is_open(snapshot.txn));
        self.row_snapshots = snapshots;
        let is_for_row = |snapshot: &&RowSnapshot| snapshot.txn == id && snapshot.key == key;
        if let Some(existing) = self.row_snapshots.iter().find(is_for_row) {
            return existing.timestamp;
        }
        self.row_snapshots.push(RowSnapshot { txn: id, key, timestamp: self.last_commit_ts });
        self.last_commit_ts
    }

    /// Whether SSI must learn of a read with this filter.
    fn is_read_tracked(&self, id: TransactionId, filter: Filter) -> bool {
        let is_overlooked =
            self.bugs.has(Bug::UntrackedPredicateReads) && !filter.is_point_lookup();
        self.is_ssi_tracked(id) && !is_overlooked
    }

    /// Reports an aborted waiter, or resumes the longest-waiting unblocked statement. Call until it
    /// returns `None` whenever locks may have been released.
    pub fn resume_next(&mut self) -> Option<ResumedStatement> {
        if !self.aborted_waiters.is_empty() {
            return Some(self.aborted_waiters.remove(0));
        }
        let can_resume = |id: &TransactionId| {
            let Some(active_statement) = &self.transactions[id.index()].active_statement else {
                return false;
            };
            if self.uses_lock_table(*id, active_statement.statement) {
                // Also resume if a lock granted meanwhile has created a wait that wound-wait or
                // wait-die forbids, so that the statement runs again and one side is aborted.
                let blockers = self.locks.waits_for(*id);
                return blockers.is_empty()
                    || self.first_forbidden_blocker(*id, &blockers).is_some();
            }
            // An implicit lock ends with a rollback to a savepoint or with its transaction.
            active_statement.lock_released
                || active_statement.waits_for.is_some_and(|other| !self.is_active(other))
        };
        let index = self.wait_queue.iter().position(can_resume)?;
        let id = self.wait_queue.remove(index);
        let active_statement = self.transactions[id.index()].active_statement.take()?;
        // A deferrable read-only transaction waited for a snapshot that is safe from SSI anomalies,
        // not for a lock. Its statement has not started yet.
        let safety = self.transactions[id.index()].read_only_safety;
        let status = if safety == Some(SnapshotSafety::Deferred) {
            self.execute_general(id, active_statement.statement)
        } else {
            self.run_statement(id, *active_statement)
        };
        Some(ResumedStatement { id, status })
    }

    /// Whether the transaction is active and its client has called neither commit nor abort.
    #[must_use]
    pub fn is_open(&self, id: TransactionId) -> bool {
        self.transactions
            .get(id.index())
            .is_some_and(|txn| txn.state == TxnState::Active && !txn.ended_by_client)
    }

    pub(super) fn state(&self, id: TransactionId) -> TxnState {
        self.transactions[id.index()].state
    }

    pub(super) fn is_active(&self, id: TransactionId) -> bool {
        self.state(id) == TxnState::Active
    }

    pub(super) fn rules(&self, id: TransactionId) -> IsolationRules {
        self.transactions[id.index()].level.rules()
    }

    /// Whether SSI watches the transaction. A read-only one with a safe snapshot is exempt.
    pub(super) fn is_ssi_tracked(&self, id: TransactionId) -> bool {
        let txn = &self.transactions[id.index()];
        txn.level == IsolationLevel::Serializable
            && txn.read_only_safety != Some(SnapshotSafety::Safe)
    }

    /// Fails the current statement and rolls back the whole transaction. The exception is a level
    /// that, like PostgreSQL, recovers from errors only through savepoints: if there is one, only
    /// the work after it is undone, and statements fail until the client rolls back to a savepoint.
    /// Either way, the client must still end the transaction.
    pub(super) fn fail(&mut self, id: TransactionId, failure: TxnError) -> StatementStatus {
        match failure {
            TxnError::ConcurrentUpdate(other) | TxnError::Locked(other) | TxnError::Died(other) => {
                self.report_conflict(id, other);
            }
            TxnError::SerializationFailure => self.report_rw_dependency(id),
            _ => {}
        }
        let transaction = &mut self.transactions[id.index()];
        match transaction.savepoints.last().copied() {
            Some(savepoint) if !transaction.level.survives_statement_error() => {
                transaction.has_failed_statement = true;
                self.roll_back_to(id, savepoint);
            }
            _ => self.roll_back(id),
        }
        StatementStatus::Failed(failure)
    }

    /// Blocks on an implicit lock, unless that would deadlock or violate wound-wait or wait-die.
    pub(super) fn wait(
        &mut self,
        id: TransactionId,
        mut active_statement: ActiveStatement,
        lock: RowLock,
    ) -> StatementStatus {
        let other = lock.holder;
        if self.first_forbidden_blocker(id, &[other]).is_some() {
            return self.abort_younger(id, active_statement, other);
        }
        // Each statement waits for at most one transaction, so a cycle is found by following them.
        let mut next = Some(other);
        while let Some(waited_for) = next {
            if waited_for == id {
                self.report_deadlock(id, &[other]);
                return self.fail(id, TxnError::Deadlock);
            }
            let active_statement = self.transactions[waited_for.index()].active_statement.as_ref();
            next = active_statement.and_then(|active_statement| active_statement.waits_for);
        }
        active_statement.waits_for = Some(other);
        active_statement.blocker_lock_version = lock.since;
        self.enqueue_waiter(id, active_statement);
        StatementStatus::Blocked(other)
    }

    /// Has `resume_next` report that the blocked statement of `id` failed.
    pub(super) fn fail_waiter(&mut self, id: TransactionId, failure: TxnError) {
        self.aborted_waiters
            .push(ResumedStatement { id, status: StatementStatus::Failed(failure) });
    }

    pub(super) fn enqueue_waiter(&mut self, id: TransactionId, active_statement: ActiveStatement) {
        self.transactions[id.index()].active_statement = Some(Box::new(active_statement));
        self.wait_queue.push(id);
    }
}
