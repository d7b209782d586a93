//! Statement execution with the lock table (two-phase locking).
//!
//! A statement visits the rows that its filter covers in key order. It locks each row before it
//! examines it, and then acts on the latest version, which the lock keeps from changing. If a lock
//! is not granted, the statement waits (see `lock_wait`) and later resumes after the last row that
//! it finished. It therefore also visits any row inserted between those two during the wait.
//!
//! If a transaction keeps all its locks until it ends, nothing that it has read or written can
//! change before its commit, so the order of the commits is a serial order. The weaker levels give
//! up that guarantee by releasing some locks early (see `LockScope`).
//!
//! Row locks cannot stop an insert, so the strongest scope also locks the *gaps* between the rows.
//! For example, a scan of keys 1 to 9 that finds rows 2 and 7 locks both rows and the gaps around
//! them. An insert of key 5 then waits, instead of becoming a phantom.
//!
//! **Invariant:** under that scope, a scan locks a gap before its cursor moves past it. The scan
//! may wait at any later row, and would never see a row inserted behind the cursor meanwhile.
//!
//! An insert of a deleted key reuses its row, so every row here is its key's first incarnation. The
//! crate's documentation defines the terms.

use super::access::SKIPPED_VERSION;
use super::engine::Engine;
use super::level::{IsolationRules, LockScope, ReadPolicy, WritePolicy};
use super::lock_table::{LockMode, LockTarget, Queueing};
use super::row::{RowId, ValueChange, Version};
use super::statement::read_filter;
use super::transaction::ActiveStatement;
use super::{
    Filter, Key, KeyBounds, KeySet, KeyValue, Statement, StatementStatus, TransactionId, TxnError,
    Value, WaitPolicy,
};
use alloc::vec::Vec;

/// The reason why a statement stops before its end.
enum Interruption {
    /// A lock was not granted because of these transactions.
    Blocked(Vec<TransactionId>),
    AbortTransaction(TxnError),
    /// The statement fails, but the transaction continues if its level allows that.
    AbortStatement(TxnError),
}

/// Which rows a statement locks, and how.
#[derive(Clone, Copy)]
struct LockPlan {
    rules: IsolationRules,
    filter: Filter,
    /// The mode in which a row is examined.
    scan_mode: LockMode,
    scope: LockScope,
}

impl LockPlan {
    fn new(rules: IsolationRules, statement: Statement, filter: Filter) -> Self {
        if let (Statement::Read(_), ReadPolicy::Locking(scope)) = (statement, rules.read_policy) {
            return Self { rules, filter, scan_mode: LockMode::Shared, scope };
        }
        let scan_mode =
            if rules.uses_update_locks { LockMode::Update } else { LockMode::Exclusive };
        let scope = match rules.write_policy {
            WritePolicy::Locking(scope) => scope,
            _ => LockScope::Rows,
        };
        Self { rules, filter, scan_mode, scope }
    }

    fn matches(self, key: Key, version: Option<Version>) -> bool {
        let value = version.and_then(|version| version.value);
        value.is_some_and(|value| self.filter.matches(key, value))
    }
}

impl Engine {
    /// Whether the statement uses the lock table at this transaction's level.
    pub(super) fn uses_lock_table(&self, id: TransactionId, statement: Statement) -> bool {
        let rules = self.rules(id);
        match statement {
            Statement::Read(_) => matches!(rules.read_policy, ReadPolicy::Locking(_)),
            _ => matches!(
                rules.write_policy,
                WritePolicy::Locking(_) | WritePolicy::FirstUpdaterWins
            ),
        }
    }

    /// Starts or resumes a statement, locking rows in key order.
    pub(super) fn execute_locking(
        &mut self,
        id: TransactionId,
        mut active_statement: ActiveStatement,
    ) -> StatementStatus {
        let result = match active_statement.statement {
            Statement::Insert(key, value) => {
                self.insert_locking(id, key, value, &mut active_statement)
            }
            statement => self.scan_locking(id, read_filter(statement), &mut active_statement),
        };
        if let Err(Interruption::Blocked(blockers)) = &result
            && !self.rules(id).no_wait
        {
            return self.wait_for_locks(id, active_statement, blockers);
        }
        // The statement ends here, so a request that it left in a queue would only block others.
        self.locks.cancel_waits(id);
        match result {
            Ok(()) => self.finish_statement(id, active_statement),
            Err(Interruption::Blocked(blockers)) => {
                self.fail(id, TxnError::Locked(blockers.first().copied().unwrap_or(id)))
            }
            // Only the statement fails. The transaction keeps its earlier writes and locks.
            Err(Interruption::AbortStatement(failure))
                if self.transactions[id.index()].level.survives_statement_error() =>
            {
                if let TxnError::Locked(other) = failure {
                    self.report_conflict(id, other);
                }
                StatementStatus::Failed(failure)
            }
            Err(
                Interruption::AbortStatement(failure) | Interruption::AbortTransaction(failure),
            ) => self.fail(id, failure),
        }
    }

    /// Visits the covered rows that the statement has not finished yet.
    fn scan_locking(
        &mut self,
        id: TransactionId,
        filter: Filter,
        active_statement: &mut ActiveStatement,
    ) -> Result<(), Interruption> {
        let plan = LockPlan::new(self.rules(id), active_statement.statement, filter);
        if plan.rules.write_policy == WritePolicy::FirstUpdaterWins {
            self.forget_vanished_versions(id, active_statement);
        }
        while let Some(key) = self.next_key(active_statement.cursor, filter) {
            self.transactions[id.index()].current_key = key;
            self.visit_row(id, key, plan, active_statement)?;
            active_statement.cursor = Some(key);
        }
        if plan.scope == LockScope::Ranges {
            self.lock_remaining_gaps(id, filter, plan.scan_mode);
        }
        Ok(())
    }

    /// Under first updater wins, a statement notes the versions in its snapshot when it starts, but
    /// may wait before it reaches their rows. If a version is gone by then, the scan passes over
    /// the row, and the access log must show that the statement found it absent.
    fn forget_vanished_versions(&self, id: TransactionId, active_statement: &mut ActiveStatement) {
        let cursor = active_statement.cursor;
        active_statement.read_versions.retain(|seen| {
            let is_visited = cursor.is_some_and(|cursor| seen.row_id.key <= cursor);
            is_visited || self.snapshot_version(id, seen.row_id.key).is_some()
        });
    }

    /// The next existing key after `after` that `filter` covers.
    fn next_key(&self, after: Option<Key>, filter: Filter) -> Option<Key> {
        let KeyBounds { first, last } = filter.bounds();
        let from = after.map_or(Some(first), |after| after.checked_add(1))?;
        let keys = self.rows.iter_from(&RowId::first(from)).map(|(row_id, _)| row_id.key);
        keys.take_while(|key| *key <= last).find(|key| filter.covers_key(*key))
    }

    /// The gap that contains `key`, or the gap before it if the row exists.
    fn gap(&self, key: Key) -> LockTarget {
        let row_id = RowId::first(key);
        let low = self.rows.last_id_before(&row_id).map_or(Key::MIN, |before| before.key);
        let high = self.rows.iter_from(&row_id).next().map_or(Key::MAX, |(after, _)| after.key);
        LockTarget::Gap { low, high }
    }

    /// The result is ignored, because a gap lock conflicts only with an insert intention, and that
    /// is released as soon as it is granted.
    fn lock_gap(&mut self, id: TransactionId, gap: LockTarget, mode: LockMode) {
        self.locks.acquire(id, gap, mode, Queueing::Relaxed);
    }

    /// Locks the gaps that a scan passes on its way from `cursor` to the row `key`, if its scope
    /// prevents phantoms.
    fn lock_passed_gaps(
        &mut self,
        id: TransactionId,
        cursor: Option<Key>,
        key: Key,
        plan: LockPlan,
    ) {
        if plan.scope != LockScope::Ranges {
            return;
        }
        match plan.filter {
            // No insert can add to the result of a lookup that found its only key.
            Filter::Key(_) => {}
            // The scan visits every named key that has a row, so those in between are missing.
            Filter::Keys(key_set) => {
                let passed_keys = cursor.map_or(0, |finished| finished + 1)..key;
                for missing in passed_keys.filter(|passed| key_set.contains(*passed)) {
                    self.lock_gap(id, self.gap(missing), plan.scan_mode);
                }
            }
            // Together with the row's lock, the gap before the row forms a next-key lock.
            Filter::Range { .. } | Filter::All | Filter::ValueEquals(_) | Filter::MultipleOf(_) => {
                self.lock_gap(id, self.gap(key), plan.scan_mode);
            }
        }
    }

    /// Locks the gaps that the scan did not, because no visited row follows them: those around
    /// missing keys, around the upper end of a range, or after the last row.
    fn lock_remaining_gaps(&mut self, id: TransactionId, filter: Filter, mode: LockMode) {
        let keys: Vec<Key> = match filter {
            Filter::Key(key) => Vec::from([key]),
            Filter::Keys(key_set) => {
                (0..KeySet::CAPACITY).filter(|key| key_set.contains(*key)).collect()
            }
            Filter::Range { .. } => Vec::from([filter.bounds().last]),
            Filter::All | Filter::ValueEquals(_) | Filter::MultipleOf(_) => {
                let low = self.rows.last_id().map_or(Key::MIN, |row_id| row_id.key);
                return self.lock_gap(id, LockTarget::Gap { low, high: Key::MAX }, mode);
            }
        };
        for key in keys {
            if !self.rows.contains_key(&RowId::first(key)) {
                self.lock_gap(id, self.gap(key), mode);
            }
        }
    }

    /// Requests a lock. The only error is `Interruption::Blocked`.
    fn acquire_lock(
        &mut self,
        id: TransactionId,
        target: LockTarget,
        mode: LockMode,
    ) -> Result<(), Interruption> {
        let rules = self.rules(id);
        if rules.respects_implicit_locks
            && let LockTarget::Row(key) = target
            && let Some(row) = self.rows.get(&RowId::first(key))
            && let Some(lock) = self.blocking_lock(id, row)
        {
            return Err(Interruption::Blocked(Vec::from([lock.holder])));
        }
        let queueing = if rules.innodb_locking { Queueing::Strict } else { Queueing::Relaxed };
        let blockers = self.locks.acquire(id, target, mode, queueing);
        if blockers.is_empty() { Ok(()) } else { Err(Interruption::Blocked(blockers)) }
    }

    /// The latest version, ignoring private writes of optimistic transactions.
    fn current_version(&self, key: Key) -> Option<Version> {
        let is_private = |writer| {
            self.is_active(writer) && self.rules(writer).write_policy == WritePolicy::Optimistic
        };
        let row = self.rows.get(&RowId::first(key))?;
        row.versions.iter().rfind(|version| !is_private(version.writer)).copied()
    }

    /// The version of `key` in the transaction's snapshot.
    fn snapshot_version(&self, id: TransactionId, key: Key) -> Option<Version> {
        self.visible_version(id, self.rows.get(&RowId::first(key))?)
    }

    /// Under first updater wins, aborts if `newest` is another transaction's version of `key` that
    /// the snapshot lacks.
    fn check_first_updater(
        &self,
        id: TransactionId,
        key: Key,
        newest: Version,
    ) -> Result<(), Interruption> {
        let is_concurrent_update = self.rules(id).write_policy == WritePolicy::FirstUpdaterWins
            && newest.writer != id
            && self.snapshot_version(id, key).is_none_or(|visible| visible.id != newest.id);
        if is_concurrent_update {
            return Err(Interruption::AbortTransaction(TxnError::ConcurrentUpdate(newest.writer)));
        }
        Ok(())
    }

    /// Locks one row, applies the statement to it if it matches, and releases the lock if the
    /// statement's scope does not keep it.
    fn visit_row(
        &mut self,
        id: TransactionId,
        key: Key,
        plan: LockPlan,
        active_statement: &mut ActiveStatement,
    ) -> Result<(), Interruption> {
        // Under first updater wins, only rows that match in the transaction's snapshot are locked.
        if plan.rules.write_policy == WritePolicy::FirstUpdaterWins
            && !plan.matches(key, self.snapshot_version(id, key))
        {
            return Ok(());
        }
        let target = LockTarget::Row(key);
        let already_held = self.locks.holds(id, target, plan.scan_mode);
        match self.acquire_lock(id, target, plan.scan_mode) {
            Err(Interruption::Blocked(blockers)) => {
                self.skip_or_wait(id, key, plan, blockers, active_statement)?;
                // Only the row is skipped. The statement has still found the gaps before it empty.
                self.lock_passed_gaps(id, active_statement.cursor, key, plan);
                return Ok(());
            }
            result => result?,
        }
        self.lock_passed_gaps(id, active_statement.cursor, key, plan);

        let keeps_lock = match self.current_version(key) {
            None => false,
            Some(newest) => {
                self.check_first_updater(id, key, newest)?;
                active_statement.record_read(RowId::first(key), Some(newest.id));
                match newest.value.filter(|value| plan.filter.matches(key, *value)) {
                    Some(value) => {
                        self.apply_to_match(id, key, value, active_statement)?;
                        plan.scope > LockScope::Short
                    }
                    // Another transaction could make this row match, which would be a phantom.
                    // Only the scope that prevents phantoms therefore keeps it locked.
                    None => plan.scope == LockScope::Ranges,
                }
            }
        };
        // A lock that an earlier statement took is not this one's to release.
        if !keeps_lock && !already_held {
            self.locks.release(id, target, plan.scan_mode);
        }
        Ok(())
    }

    /// Decides what a statement does about a row that `blockers` have locked. `Ok` skips the row.
    fn skip_or_wait(
        &mut self,
        id: TransactionId,
        key: Key,
        plan: LockPlan,
        blockers: Vec<TransactionId>,
        active_statement: &mut ActiveStatement,
    ) -> Result<(), Interruption> {
        let row_id = RowId::first(key);
        let committed = self.rows.get(&row_id).and_then(|row| self.latest_committed(row));
        // InnoDB's semi-consistent read: without gap locks, an update that scans skips a locked row
        // whose committed version does not match.
        let allows_semi_consistent_read = plan.rules.innodb_locking
            && plan.scope < LockScope::Ranges
            && !plan.filter.is_point_lookup();
        let examined = match active_statement.statement {
            Statement::Update(..)
                if allows_semi_consistent_read && !plan.matches(key, committed) =>
            {
                committed.map(|version| version.id)
            }
            Statement::Lock(_, WaitPolicy::Skip) => Some(SKIPPED_VERSION),
            Statement::Lock(_, WaitPolicy::NoWait) => {
                return Err(Interruption::AbortStatement(TxnError::Locked(blockers[0])));
            }
            _ => return Err(Interruption::Blocked(blockers)),
        };
        self.locks.cancel_waits(id);
        active_statement.record_read(row_id, examined);
        Ok(())
    }

    /// Returns a matching row to a read, or changes it under an exclusive lock.
    fn apply_to_match(
        &mut self,
        id: TransactionId,
        key: Key,
        value: Value,
        active_statement: &mut ActiveStatement,
    ) -> Result<(), Interruption> {
        let new = match active_statement.statement {
            Statement::Update(_, assignment) => Some(assignment.apply(value)),
            Statement::Delete(_) => None,
            _ => {
                active_statement.result_rows.push(KeyValue { key, value });
                return Ok(());
            }
        };
        self.acquire_lock(id, LockTarget::Row(key), LockMode::Exclusive)?;
        active_statement.affected_rows += 1;
        let change = ValueChange { old: Some(value), new };
        self.write(id, RowId::first(key), change).map_err(Interruption::AbortTransaction)
    }

    /// Inserts after acquiring the insert-intention and row locks.
    fn insert_locking(
        &mut self,
        id: TransactionId,
        key: Key,
        value: Value,
        active_statement: &mut ActiveStatement,
    ) -> Result<(), Interruption> {
        let (target, insert_intention) = (LockTarget::Row(key), LockTarget::InsertIntention(key));
        let already_held = self.locks.holds(id, target, LockMode::Exclusive);
        // The insert intention only waits out the gap locks, and need not be kept.
        self.acquire_lock(id, insert_intention, LockMode::Exclusive)?;
        self.locks.release(id, insert_intention, LockMode::Exclusive);
        self.acquire_lock(id, target, LockMode::Exclusive)?;
        let newest = self.current_version(key);
        active_statement.record_read(RowId::first(key), newest.map(|version| version.id));
        if let Some(newest) = newest {
            self.check_first_updater(id, key, newest)?;
        }
        if newest.is_some_and(|version| version.value.is_some()) {
            // A duplicate-key error reveals the row, so it is locked like a read.
            let holds_read_locks = matches!(
                self.rules(id).read_policy,
                ReadPolicy::Locking(LockScope::Rows | LockScope::Ranges)
            );
            if !already_held {
                if holds_read_locks {
                    self.locks.downgrade(id, target);
                } else {
                    self.locks.release(id, target, LockMode::Exclusive);
                }
            }
            return Err(Interruption::AbortStatement(TxnError::DuplicateKey));
        }
        active_statement.affected_rows = 1;
        let change = ValueChange { old: None, new: Some(value) };
        self.write(id, RowId::first(key), change).map_err(Interruption::AbortTransaction)
    }
}
