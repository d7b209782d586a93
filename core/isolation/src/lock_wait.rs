//! Waits for locks in the lock table, and detects the deadlocks that such waits create.
//!
//! Transactions that wait for each other in a cycle would wait forever. Before a statement blocks,
//! the engine therefore searches the *wait-for graph*, which has an edge from each waiter to each
//! of its blockers, for a path back to the statement's transaction. If there is one, a member of
//! that cycle is aborted.
//!
//! For example, let T1 lock `x`, T2 lock `y`, and T1 wait for `y`. T2's request for `x` then closes
//! a cycle, so T2 is aborted and T1 resumes. Only InnoDB may abort T1 instead, if that is cheaper.
//!
//! The policies in `deadlock` prevent cycles, so they need no search.

use super::engine::Engine;
use super::row::Version;
use super::transaction::ActiveStatement;
use super::{DeadlockPolicy, StatementStatus, TransactionId, TxnError};
use alloc::vec::Vec;

impl Engine {
    /// Blocks, or aborts a victim if waiting would deadlock.
    pub(super) fn wait_for_locks(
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
        // The cost is the number of versions written plus that of the distinct lock modes used.
        let rollback_cost = |txn: TransactionId| {
            let is_written_by_txn = |version: &&Version| version.writer == txn;
            let versions = self.rows.iter().flat_map(|(_, row)| &row.versions);
            versions.filter(is_written_by_txn).count() + self.locks.lock_mode_count(txn)
        };
        let aborts_waiter =
            self.rules(id).innodb_locking && rollback_cost(waiter) < rollback_cost(id);
        if !aborts_waiter {
            self.report_deadlock(id, blockers);
            return self.fail(id, TxnError::Deadlock);
        }
        self.report_deadlock(waiter, &[id]);
        self.roll_back(waiter);
        self.fail_waiter(waiter, TxnError::Deadlock);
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
