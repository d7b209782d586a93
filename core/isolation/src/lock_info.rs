//! Lists held and requested locks for display.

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
        let lock = |txn, key, granted| LockInfo {
            txn,
            target: LockTarget::Row(key),
            mode: LockMode::Exclusive,
            granted,
        };
        for ((key, _), row) in self.rows.iter() {
            let writer =
                row.versions.last().map(|version| version.writer).filter(uses_implicit_locks);
            let holder = writer.or(row.locked_by.map(|(txn, _)| txn).filter(uses_implicit_locks));
            let granted = true;
            locks.extend(holder.map(|txn| lock(txn, *key, granted)));
        }
        for id in self.wait_queue.iter().copied().filter(uses_implicit_locks) {
            let waiter = &self.transactions[id.index()];
            // `read_only_safety` is set for a transaction declared read-only, which waits for a snapshot
            // that is safe from serialization anomalies, not for a row.
            let (waits_for_row, granted) = (waiter.read_only_safety.is_none(), false);
            locks.extend(waits_for_row.then(|| lock(id, waiter.current_key, granted)));
        }
        locks
    }
}
