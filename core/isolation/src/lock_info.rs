//! Lists the held and requested locks, so that the transactions lab can display them.
//!
//! The list combines the lock table with the implicit locks, which are stored in the rows.

use super::TransactionId;
use super::engine::Engine;
use super::level::WritePolicy;
use super::lock_table::{LockMode, LockTarget};
use alloc::vec::Vec;

/// A lock that a transaction holds or waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LockInfo {
    pub txn: TransactionId,
    pub target: LockTarget,
    pub mode: LockMode,
    pub granted: bool,
}

impl Engine {
    /// All locks. At levels without a lock table, an uncommitted version counts as a row lock.
    #[must_use]
    pub fn list_locks(&self) -> Vec<LockInfo> {
        let mut locks: Vec<LockInfo> = self.locks.requests().collect();
        let uses_implicit_locks = |id: &TransactionId| {
            self.is_active(*id)
                && matches!(
                    self.rules(*id).write_policy,
                    WritePolicy::Mvcc | WritePolicy::TimestampOrdered
                )
        };
        let held_lock = |txn, key| LockInfo {
            txn,
            target: LockTarget::Row(key),
            mode: LockMode::Exclusive,
            granted: true,
        };
        for (row_id, row) in self.rows.iter() {
            let writer = row.versions.last().map(|version| version.writer);
            let locker = row.locked_by.map(|lock| lock.holder);
            let holder = writer.into_iter().chain(locker).find(uses_implicit_locks);
            locks.extend(holder.map(|txn| held_lock(txn, row_id.key)));
        }
        for id in self.wait_queue.iter().copied().filter(uses_implicit_locks) {
            let waiter = &self.transactions[id.index()];
            // A read-only transaction waits for a safe snapshot (see `read_only`), not for a row.
            if waiter.read_only_safety.is_none() {
                locks.push(LockInfo { granted: false, ..held_lock(id, waiter.current_key) });
            }
        }
        locks
    }
}
