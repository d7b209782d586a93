//! Lock-based execution: statements lock the rows they scan and act on the latest versions.
//!
//! Rows are addressed by `(key, incarnation)`; the incarnation tells a re-inserted key from its
//! deleted predecessor. Under locking, a re-insert reuses the row, so the incarnation is always 0.
//!
//! `LockScope` is ordered by strength. `Short` locks are released once the row is read, `Rows`
//! keeps matching rows locked until the transaction ends, and `Ranges` keeps all scanned rows and
//! their gaps. `Statement::Lock` is `SELECT ... FOR UPDATE`. With `strict_fifo`, a lock request
//! queues even behind waiters that its own transaction blocks.

use super::access::SKIPPED_VERSION;
use super::engine::Engine;
use super::level::{IsolationRules, LockScope, ReadPolicy, WritePolicy};
use super::lock_table::{LockMode, LockTarget};
use super::row::Version;
use super::statement::read_filter;
use super::transaction::ActiveStatement;
use super::{
    DeadlockPolicy, Filter, Key, KeySet, Statement, StatementOutput, StatementStatus,
    TransactionId, TxnError, Value, WaitPolicy,
};
use alloc::vec::Vec;

enum Interruption {
    Blocked(Vec<TransactionId>),
    AbortTransaction(TxnError),
    AbortStatement(TxnError),
}

/// Lock modes and scope of a statement: `scan_mode` to examine a row, `write_mode` to change a
/// match.
#[derive(Clone, Copy)]
struct LockPlan {
    rules: IsolationRules,
    scan_mode: LockMode,
    write_mode: Option<LockMode>,
    scope: LockScope,
}

impl LockPlan {
    fn new(rules: IsolationRules, statement: Statement) -> Self {
        let for_update_mode =
            if rules.uses_update_locks { LockMode::Update } else { LockMode::Exclusive };
        let (scan_mode, write_mode, scope) =
            match (statement, rules.read_policy, rules.write_policy) {
                (Statement::Read(_), ReadPolicy::Locking(scope), _) => {
                    (LockMode::Shared, None, scope)
                }
                (Statement::Lock(..), _, WritePolicy::Locking(scope)) => {
                    (for_update_mode, None, scope)
                }
                (_, _, WritePolicy::Locking(scope)) => {
                    (for_update_mode, Some(LockMode::Exclusive), scope)
                }
                (Statement::Lock(..), ..) => (for_update_mode, None, LockScope::Rows),
                _ => (for_update_mode, Some(LockMode::Exclusive), LockScope::Rows),
            };
        Self { rules, scan_mode, write_mode, scope }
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
        // `current_key` is the row on which the statement blocked. If its inserter rolled back, the
        // scan will not revisit it, so the queued lock request must be withdrawn here.
        let current_key = self.transactions[id.index()].current_key;
        if !matches!(active_statement.statement, Statement::Insert(..))
            && !self.rows.contains_key(&(current_key, 0))
        {
            self.locks.cancel_waits(id);
        }
        let result = match active_statement.statement {
            Statement::Insert(key, value) => {
                self.insert_locking(id, (key, value), &mut active_statement)
            }
            statement => match read_filter(statement) {
                Some(filter) => self.scan_locking(id, filter, &mut active_statement),
                None => Ok(()),
            },
        };
        match result {
            Ok(()) => self.locks.cancel_waits(id),
            Err(Interruption::Blocked(blockers)) if self.rules(id).no_wait => {
                self.locks.cancel_waits(id);
                return self.fail(id, TxnError::Locked(blockers.first().copied().unwrap_or(id)));
            }
            Err(Interruption::Blocked(blockers)) => {
                return self.wait_for_locks(id, active_statement, &blockers);
            }
            Err(Interruption::AbortStatement(failure))
                if !self.transactions[id.index()].level.survives_statement_error() =>
            {
                self.locks.cancel_waits(id);
                return self.fail(id, failure);
            }
            Err(Interruption::AbortTransaction(failure)) => return self.fail(id, failure),
            Err(Interruption::AbortStatement(failure)) => {
                if let TxnError::Locked(other) = failure {
                    self.report_conflict(id, other);
                }
                self.locks.cancel_waits(id);
                return StatementStatus::Failed(failure);
            }
        }
        // Record the versions read, for the anomaly checker.
        self.log_read(id, &mut active_statement);
        StatementStatus::Done(match active_statement.statement {
            Statement::Read(_) | Statement::Lock(..) => {
                StatementOutput::Rows(active_statement.result_rows.into())
            }
            _ => StatementOutput::RowsAffected(active_statement.affected_rows),
        })
    }

    fn scan_locking(
        &mut self,
        id: TransactionId,
        filter: Filter,
        active_statement: &mut ActiveStatement,
    ) -> Result<(), Interruption> {
        let plan = LockPlan::new(self.rules(id), active_statement.statement);
        while let Some(key) = self.next_key(active_statement.cursor, filter) {
            self.transactions[id.index()].current_key = key;
            self.visit_row(id, key, (filter, plan), active_statement)?;
            active_statement.cursor = Some(key);
        }
        if plan.scope == LockScope::Ranges
            && self.rules(id).write_policy != WritePolicy::FirstUpdaterWins
        {
            self.lock_remaining_gaps(id, filter, plan.scan_mode);
        }
        Ok(())
    }

    /// The next existing key after `after` that `filter` covers.
    fn next_key(&self, after: Option<Key>, filter: Filter) -> Option<Key> {
        let (first, last) = filter.bounds();
        let from = after.map_or(Some(first), |after| after.checked_add(1))?;
        let keys = self.rows.iter_from(&(from, 0)).map(|((key, _), _)| *key);
        keys.take_while(|key| *key <= last).find(|key| filter.covers_key(*key))
    }

    /// Exclusive bounds of the gap containing `key`, or the gap before it if the row exists.
    fn gap(&self, key: Key) -> (Key, Key) {
        let before = self.rows.last_before(&(key, 0)).map_or(Key::MIN, |((key, _), _)| *key);
        let after = self.rows.iter_from(&(key, 0)).next().map_or(Key::MAX, |((key, _), _)| *key);
        (before, after)
    }

    /// Locks the gaps that the scan did not, because no visited row follows them: those around
    /// missing keys, around the upper end of a range, or after the last row.
    fn lock_remaining_gaps(&mut self, id: TransactionId, filter: Filter, mode: LockMode) {
        let (mut gaps, keys): (Vec<(Key, Key)>, Vec<Key>) = match filter {
            Filter::Key(key) => (Vec::new(), Vec::from([key])),
            Filter::Keys(key_set) => {
                (Vec::new(), (0..KeySet::CAPACITY).filter(|key| key_set.contains(*key)).collect())
            }
            Filter::Range { .. } => (Vec::new(), Vec::from([filter.bounds().1])),
            Filter::All | Filter::ValueEquals(_) | Filter::MultipleOf(_) => {
                let last = self.rows.last().map_or(Key::MIN, |((key, _), _)| *key);
                (Vec::from([(last, Key::MAX)]), Vec::new())
            }
        };
        let missing = keys.into_iter().filter(|key| !self.rows.contains_key(&(*key, 0)));
        gaps.extend(missing.map(|key| self.gap(key)));
        let strict_fifo = false;
        for (low, high) in gaps {
            self.locks.acquire(id, (LockTarget::Gap { low, high }, mode), strict_fifo);
        }
    }

    fn acquire_lock(
        &mut self,
        id: TransactionId,
        target: LockTarget,
        mode: LockMode,
    ) -> Result<(), Interruption> {
        // `no_wait` models a YugabyteDB level, which fails instead of waiting. A concurrent
        // transaction at a weaker level bypasses the lock table: its uncommitted version acts as
        // the row lock, so `lock_holder` looks for one in the row itself.
        if let (LockTarget::Row(key), true) = (target, self.rules(id).no_wait)
            && let Some((other, _)) =
                self.rows.get(&(key, 0)).and_then(|row| self.lock_holder(id, row))
        {
            return Err(Interruption::Blocked(Vec::from([other])));
        }
        let strict_fifo = self.rules(id).innodb_locking;
        let blockers = self.locks.acquire(id, (target, mode), strict_fifo);
        if blockers.is_empty() { Ok(()) } else { Err(Interruption::Blocked(blockers)) }
    }

    /// The latest version, ignoring private writes of optimistic transactions.
    fn current_version(&self, key: Key) -> Option<Version> {
        let is_private = |writer| {
            self.is_active(writer) && self.rules(writer).write_policy == WritePolicy::Optimistic
        };
        self.rows
            .get(&(key, 0))?
            .versions
            .iter()
            .rfind(|version| !is_private(version.writer))
            .copied()
    }

    fn visit_row(
        &mut self,
        id: TransactionId,
        key: Key,
        (filter, plan): (Filter, LockPlan),
        active_statement: &mut ActiveStatement,
    ) -> Result<(), Interruption> {
        let (row_id, target) = ((key, 0), LockTarget::Row(key));
        let matches = |value: Option<Value>| value.is_some_and(|value| filter.matches(key, value));
        let first_updater_wins = plan.rules.write_policy == WritePolicy::FirstUpdaterWins;
        // Under first-updater-wins, only rows that match in the transaction's snapshot are locked.
        let visible = self.rows.get(&row_id).and_then(|row| self.visible_version(id, row));
        if first_updater_wins && !matches(visible.and_then(|version| version.value)) {
            return Ok(());
        }
        let already_held = self.locks.holds(id, target, plan.scan_mode);
        if let Err(interruption) = self.acquire_lock(id, target, plan.scan_mode) {
            let Interruption::Blocked(blockers) = interruption else { return Err(interruption) };
            let committed = self.rows.get(&row_id).and_then(|row| self.latest_committed(row));
            let skip_row = match active_statement.statement {
                // InnoDB's semi-consistent read: without gap locks, skip a locked row whose
                // committed version does not match.
                Statement::Update(..) => {
                    plan.rules.innodb_locking
                        && plan.scope < LockScope::Ranges
                        && !filter.is_point_lookup()
                        && !matches(committed.and_then(|version| version.value))
                }
                Statement::Lock(_, WaitPolicy::Skip) => true,
                Statement::Lock(_, WaitPolicy::NoWait) => {
                    return Err(Interruption::AbortStatement(TxnError::Locked(blockers[0])));
                }
                _ => false,
            };
            if !skip_row {
                return Err(Interruption::Blocked(blockers));
            }
            self.locks.cancel_waits(id);
            let examined = match active_statement.statement {
                Statement::Lock(..) => Some(SKIPPED_VERSION),
                _ => committed.map(|version| version.id),
            };
            active_statement.record_read(row_id, examined);
            return Ok(());
        }
        if plan.scope == LockScope::Ranges && !filter.is_point_lookup() {
            let (before, _) = self.gap(key);
            let strict_fifo = false;
            self.locks.acquire(
                id,
                (LockTarget::Gap { low: before, high: key }, plan.scan_mode),
                strict_fifo,
            );
        }
        let Some(newest) = self.current_version(key) else {
            if !already_held {
                self.locks.release(id, target, plan.scan_mode);
            }
            return Ok(());
        };
        if first_updater_wins
            && newest.writer != id
            && Some(newest.id) != visible.map(|version| version.id)
        {
            return Err(Interruption::AbortTransaction(TxnError::ConcurrentUpdate(newest.writer)));
        }
        active_statement.record_read(row_id, Some(newest.id));
        let (is_match, value) = (matches(newest.value), newest.value);
        if let (true, Some(value)) = (is_match, value) {
            if let Some(mode) = plan.write_mode {
                self.acquire_lock(id, target, mode)?;
            }
            let new_value = match active_statement.statement {
                Statement::Update(_, assignment) => Some(assignment.apply(value)),
                Statement::Delete(_) => None,
                _ => {
                    active_statement.result_rows.push((key, value));
                    // A short lock is released as soon as the row has been read.
                    if plan.scope == LockScope::Short && !already_held {
                        self.locks.release(id, target, plan.scan_mode);
                    }
                    return Ok(());
                }
            };
            active_statement.affected_rows += 1;
            return self
                .write(id, row_id, (Some(value), new_value))
                .map_err(Interruption::AbortTransaction);
        }
        if plan.scope < LockScope::Ranges && !already_held {
            self.locks.release(id, target, plan.scan_mode);
        }
        Ok(())
    }

    /// Inserts after acquiring the insert-intention and row locks.
    fn insert_locking(
        &mut self,
        id: TransactionId,
        (key, value): (Key, Value),
        active_statement: &mut ActiveStatement,
    ) -> Result<(), Interruption> {
        let (target, insert_intention) = (LockTarget::Row(key), LockTarget::InsertIntention(key));
        let already_held = self.locks.holds(id, target, LockMode::Exclusive);
        self.acquire_lock(id, insert_intention, LockMode::Exclusive)?;
        self.locks.release(id, insert_intention, LockMode::Exclusive);
        self.acquire_lock(id, target, LockMode::Exclusive)?;
        let newest = self.current_version(key);
        active_statement.record_read((key, 0), newest.map(|version| version.id));
        if let Some(newest) = newest.filter(|newest| newest.writer != id)
            && self.rules(id).write_policy == WritePolicy::FirstUpdaterWins
            && self
                .rows
                .get(&(key, 0))
                .and_then(|row| self.visible_version(id, row))
                .map(|version| version.id)
                != Some(newest.id)
        {
            return Err(Interruption::AbortTransaction(TxnError::ConcurrentUpdate(newest.writer)));
        }
        if newest.is_some_and(|version| version.value.is_some()) {
            // A duplicate-key error reveals the row, so it is locked like a read.
            let holds_read_locks = matches!(
                self.rules(id).read_policy,
                ReadPolicy::Locking(LockScope::Rows | LockScope::Ranges)
            );
            match (already_held, holds_read_locks) {
                (true, _) => {}
                (false, true) => self.locks.downgrade(id, target),
                (false, false) => self.locks.release(id, target, LockMode::Exclusive),
            }
            return Err(Interruption::AbortStatement(TxnError::DuplicateKey));
        }
        active_statement.affected_rows = 1;
        let (old_value, new_value) = (None, Some(value));
        self.write(id, (key, 0), (old_value, new_value)).map_err(Interruption::AbortTransaction)
    }

    /// Blocks, or aborts a victim if waiting would deadlock.
    fn wait_for_locks(
        &mut self,
        id: TransactionId,
        mut active_statement: ActiveStatement,
        blockers: &[TransactionId],
    ) -> StatementStatus {
        // Wait-die and wound-wait prevent deadlocks by forbidding some waits, by transaction age.
        if let Some(other) = self.first_forbidden_blocker(id, blockers) {
            return self.abort_younger(id, active_statement, other);
        }
        let deadlocked_waiter = if self.deadlock_policy == DeadlockPolicy::Detect {
            self.find_deadlocked_waiter(id)
        } else {
            None
        };
        let Some(waiter) = deadlocked_waiter else {
            let other = blockers.first().copied().unwrap_or(id);
            active_statement.waits_for = Some(other);
            self.enqueue_waiter(id, active_statement);
            return StatementStatus::Blocked(other);
        };
        // InnoDB aborts the transaction that is cheaper to roll back; other databases abort `id`.
        // `lock_mode_count` is the number of distinct lock modes that it holds or requests.
        let rollback_cost = |txn: TransactionId| {
            let is_written_by_txn = |version: &&Version| version.writer == txn;
            let versions = self.rows.iter().flat_map(|(_, row)| &row.versions);
            versions.filter(is_written_by_txn).count() + self.locks.lock_mode_count(txn)
        };
        if !self.rules(id).innodb_locking || rollback_cost(waiter) >= rollback_cost(id) {
            self.report_deadlock(id, blockers);
            return self.fail(id, TxnError::Deadlock);
        }
        self.report_deadlock(waiter, &[id]);
        self.roll_back(waiter);
        self.aborted_waiters.push((waiter, TxnError::Deadlock));
        self.run_statement(id, active_statement)
    }

    /// Searches the wait-for graph for a cycle through `id` and returns the member that waits for
    /// `id`.
    fn find_deadlocked_waiter(&self, id: TransactionId) -> Option<TransactionId> {
        let (mut visited, mut stack) = (Vec::from([id]), Vec::from([id]));
        while let Some(next) = stack.pop() {
            for other in self.locks.waits_for(next) {
                if other == id {
                    return Some(next);
                }
                if !visited.contains(&other) {
                    visited.push(other);
                    stack.push(other);
                }
            }
        }
        None
    }
}
