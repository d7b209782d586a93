//! The transaction engine: begins transactions, dispatches statements, and suspends and resumes
//! waiters.
//!
//! `Bug` variants are planted bugs, which can be enabled to show that the checkers detect them.
//! Those used here make a retry read at its aborted attempt's timestamp (`ReusedTimestamp`), take
//! a snapshot per row or statement at any level (`RowSnapshots`, `SnapshotPerStatement`), and make
//! serializable snapshot isolation (SSI) overlook predicate reads (`UntrackedPredicateReads`) or
//! conflicts among three transactions (`TwoCyclesOnly`).
//!
//! `read_filter` gives the predicate by which any statement, including a write, selects its rows.
//! A transaction reads at its `snapshot` timestamp unless `read_ts` overrides it. Some isolation
//! levels wait in the lock table; at the others, an uncommitted row version acts as the lock.

use super::access::{Access, AccessLog, VersionId};
use super::bug::{Bug, Bugs};
use super::conflict_report::StatementJournal;
use super::deadlock::DeadlockPolicy;
use super::level::{IsolationRules, ReadPolicy, WritePolicy};
use super::lock_table::LockTable;
use super::read_only::SnapshotSafety;
use super::row::RowId;
use super::row_store::RowStore;
use super::ssi::SsiTracker;
use super::statement::read_filter;
use super::transaction::{ActiveStatement, Transaction, TxnState};
use super::txn_table::TxnTable;
use super::{
    Filter, IsolationLevel, Key, Statement, StatementOutput, StatementStatus, TransactionId,
    TxnError, Value,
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
    pub(super) last_commit_ts: u64,
    pub(super) last_version_id: u64,
    pub(super) ssi: SsiTracker,
    /// Blocked transactions in FIFO order.
    pub(super) wait_queue: Vec<TransactionId>,
    pub(super) locks: LockTable,
    /// Transactions aborted while blocked, to be reported by `resume_next`.
    pub(super) aborted_waiters: Vec<(TransactionId, TxnError)>,
    pub(super) deadlock_policy: DeadlockPolicy,
    /// Records statements for conflict reports, if enabled.
    pub(super) journal: Option<StatementJournal>,
    /// Versions superseded at or before this timestamp may have been garbage-collected.
    pub(super) gc_watermark: u64,
    /// Records the versions read and written for the isolation checker, if enabled.
    pub(super) access_log: AccessLog,
    pub(super) bugs: Bugs,
    /// `Bug::RowSnapshots`: the timestamp of each transaction's first access to each key.
    row_snapshots: Vec<(TransactionId, Key, u64)>,
}

impl Engine {
    /// Loads `rows` in transaction 0.
    #[must_use]
    pub fn new(rows: impl IntoIterator<Item = (Key, Value)>) -> Self {
        let mut engine = Self::default();
        let loader = engine.begin(IsolationLevel::ReadCommitted);
        for (key, value) in rows {
            engine.execute(loader, Statement::Insert(key, value));
        }
        engine.commit(loader);
        engine
    }

    pub fn set_bugs(&mut self, bugs: Bugs) {
        self.bugs = bugs;
        self.ssi.two_cycles_only = bugs.has(Bug::TwoCyclesOnly);
    }

    pub fn enable_access_log(&mut self) {
        self.access_log.enable();
    }

    pub fn take_accesses(&mut self) -> Vec<Access> {
        self.access_log.take()
    }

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
        let last_commit_ts = self.last_commit_ts;
        let row_snapshot =
            self.bugs.has(Bug::RowSnapshots).then(|| self.snapshot_for_row(id, statement));
        let Some(transaction) = self.transactions.get_mut(id.index()) else {
            return StatementStatus::Failed(TxnError::InvalidState);
        };
        if transaction.ended_by_client || transaction.active_statement.is_some() {
            return StatementStatus::Failed(TxnError::InvalidState);
        }
        if transaction.state != TxnState::Active || transaction.has_failed_statement {
            // `pending_failure` is the cause of an abort that happened between statements.
            return StatementStatus::Failed(
                transaction.pending_failure.take().unwrap_or(TxnError::Aborted),
            );
        }
        let rules = transaction.level.rules();
        if rules.first_writer_wins {
            // Reads see the latest commits; the original snapshot still decides write conflicts.
            transaction.read_ts = Some(last_commit_ts);
        } else if rules.read_policy == ReadPolicy::StatementSnapshot
            || self.bugs.has(Bug::SnapshotPerStatement)
        {
            transaction.snapshot = None;
        } else if row_snapshot.is_some() {
            transaction.snapshot = row_snapshot;
        }
        let takes_snapshot = match rules.write_policy {
            WritePolicy::Mvcc
            | WritePolicy::FirstUpdaterWins
            | WritePolicy::Optimistic
            | WritePolicy::TimestampOrdered => true,
            // Writes see the latest versions; the first plain read takes the snapshot.
            WritePolicy::Locking(_) => matches!(statement, Statement::Read(_)),
        };
        if takes_snapshot {
            transaction.snapshot.get_or_insert(last_commit_ts);
        }
        if let (WritePolicy::Optimistic, Some(filter)) =
            (rules.write_policy, read_filter(statement))
            && rules.validates_reads
        {
            transaction.read_predicates.push(filter);
        }
        if let Statement::Insert(key, _) = statement {
            transaction.current_key = key;
        }
        if let Some(journal) = &mut self.journal {
            journal.record_statement(id, statement);
        }
        if transaction.read_only_safety.is_some()
            && let Some(status) = self.reject_or_defer_read_only(id, statement)
        {
            return status;
        }
        let uses_lock_table = self.uses_lock_table(id, statement);
        // A plain read that cannot block and needs no logging completes at once.
        if let Statement::Read(filter) = statement
            && !uses_lock_table
            && !self.access_log.is_enabled()
            && rules.write_policy != WritePolicy::TimestampOrdered
        {
            let tracked = self.is_ssi_tracked(id)
                && (filter.is_point_lookup() || !self.bugs.has(Bug::UntrackedPredicateReads));
            // `invisible_writers` wrote versions that the snapshot hides: SSI's rw-dependencies.
            let (rows, invisible_writers) = self.read(id, filter, tracked);
            let may_read =
                !tracked || self.ssi.on_read(id, filter, &invisible_writers, &self.transactions);
            return match may_read {
                true => StatementStatus::Done(StatementOutput::Rows(rows.into())),
                false => self.fail(id, TxnError::SerializationFailure),
            };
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
        match self.track_ssi_read(id, statement) {
            true => self.run_statement(id, active_statement),
            false => self.fail(id, TxnError::SerializationFailure),
        }
    }

    /// The timestamp at which the transaction first accessed the statement's key.
    fn snapshot_for_row(&mut self, id: TransactionId, statement: Statement) -> u64 {
        let Some(Filter::Key(key)) = read_filter(statement) else { return self.last_commit_ts };
        let mut snapshots = core::mem::take(&mut self.row_snapshots);
        snapshots.retain(|(txn, ..)| self.is_open(*txn));
        let existing = snapshots
            .iter()
            .find(|(txn, row_key, _)| (*txn, *row_key) == (id, key))
            .map(|(.., first_access_ts)| *first_access_ts);
        snapshots.extend(existing.is_none().then_some((id, key, self.last_commit_ts)));
        self.row_snapshots = snapshots;
        existing.unwrap_or(self.last_commit_ts)
    }

    /// Registers the statement's read with SSI, if tracked. Returns false if the transaction must
    /// abort.
    pub(super) fn track_ssi_read(&mut self, id: TransactionId, statement: Statement) -> bool {
        match read_filter(statement).filter(|_| self.is_ssi_tracked(id)) {
            Some(filter)
                if filter.is_point_lookup() || !self.bugs.has(Bug::UntrackedPredicateReads) =>
            {
                self.track_read(id, filter)
            }
            _ => true,
        }
    }

    /// Reports an aborted waiter, or resumes the longest-waiting unblocked statement. Call until it
    /// returns `None` whenever locks may have been released.
    pub fn resume_next(&mut self) -> Option<(TransactionId, StatementStatus)> {
        if !self.aborted_waiters.is_empty() {
            let (id, failure) = self.aborted_waiters.remove(0);
            return Some((id, StatementStatus::Failed(failure)));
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
            active_statement.lock_released
                || active_statement.waits_for.is_some_and(|other| !self.is_active(other))
        };
        let index = self.wait_queue.iter().position(can_resume)?;
        let id = self.wait_queue.remove(index);
        let active_statement = self.transactions[id.index()].active_statement.take()?;
        // A deferrable read-only transaction waited for a snapshot that is safe from SSI anomalies,
        // not for a lock. Its statement has not started yet.
        if self.transactions[id.index()].read_only_safety == Some(SnapshotSafety::Deferred) {
            return Some((id, self.execute_general(id, active_statement.statement)));
        }
        Some((id, self.run_statement(id, *active_statement)))
    }

    /// Like `is_active`, but also false once the client has called commit or abort.
    #[must_use]
    pub fn is_open(&self, id: TransactionId) -> bool {
        self.transactions
            .get(id.index())
            .is_some_and(|it| it.state == TxnState::Active && !it.ended_by_client)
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

    /// Blocks on `other`, which holds the row's lock, unless that would deadlock or violate
    /// wound-wait or wait-die. `held_since` is the latest version ID at the time `other` locked the
    /// row. Version IDs increase, so it shows whether `other` did so after a given savepoint, in
    /// which case rolling back to that savepoint releases the row.
    pub(super) fn wait(
        &mut self,
        id: TransactionId,
        mut active_statement: ActiveStatement,
        (other, held_since): (TransactionId, VersionId),
    ) -> StatementStatus {
        if self.first_forbidden_blocker(id, &[other]).is_some() {
            return self.abort_younger(id, active_statement, other);
        }
        let mut next = Some(other);
        while let Some(waited_for) = next {
            if waited_for == id {
                self.report_deadlock(id, &[other]);
                return self.fail(id, TxnError::Deadlock);
            }
            let active_statement = self.transactions[waited_for.index()].active_statement.as_ref();
            next = active_statement.and_then(|active_statement| active_statement.waits_for);
        }
        (active_statement.waits_for, active_statement.blocker_lock_version) =
            (Some(other), held_since);
        self.enqueue_waiter(id, active_statement);
        StatementStatus::Blocked(other)
    }

    pub(super) fn enqueue_waiter(&mut self, id: TransactionId, active_statement: ActiveStatement) {
        self.transactions[id.index()].active_statement = Some(Box::new(active_statement));
        self.wait_queue.push(id);
    }
}
