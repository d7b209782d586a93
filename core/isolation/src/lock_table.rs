//! A lock table for row and gap locks, which grants them in the order of their requests.
//!
//! The table is one list of requests, granted or waiting. A request must wait for the conflicting
//! holders, and also for the conflicting requests that wait ahead of it. For example, if T1 holds a
//! shared lock and T2 waits for an exclusive one, T3's shared request queues behind T2. Otherwise a
//! stream of readers could starve the writer.
//!
//! Upgrades are an exception. If T1 now upgrades its lock to exclusive, queueing behind T2 would be
//! a deadlock, since T2 waits for T1. A request therefore skips the waiters that its own
//! transaction blocks, unless its `Queueing` is `Strict`.
//!
//! A *gap lock* keeps other transactions from inserting between two rows, and conflicts with
//! nothing else. It is the other exception, since it never queues behind a waiting insert. The scan
//! that requests it has already passed the gap, and would miss the row if the insert went first.
//!
//! The table wakes nobody. A waiting statement repeats its request once `waits_for` is empty.

use super::{Key, LockInfo, TransactionId};
use alloc::vec::Vec;

/// The strength of a lock, from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockMode {
    Shared,
    /// Compatible with `Shared`, but not with another `Update`.
    Update,
    Exclusive,
}

/// The part of the table that a lock protects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockTarget {
    Row(Key),
    /// An open key interval; blocks inserts. `Key::MIN` and `Key::MAX` stand for unbounded ends.
    Gap {
        low: Key,
        high: Key,
    },
    /// Announces an insert of this key, and conflicts with the gap locks that contain it.
    InsertIntention(Key),
}

/// Which earlier waiters a request queues behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Queueing {
    /// All conflicting ones, as in InnoDB.
    Strict,
    /// Only those that its own transaction does not block.
    Relaxed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Lock {
    target: LockTarget,
    mode: LockMode,
}

impl Lock {
    /// Whether two transactions cannot hold these locks at once.
    fn conflicts_with(self, other: Self) -> bool {
        match (self.target, other.target) {
            (LockTarget::Row(key), LockTarget::Row(other_key)) => {
                let compatible = match self.mode.max(other.mode) {
                    LockMode::Shared => true,
                    LockMode::Update => self.mode != other.mode,
                    LockMode::Exclusive => false,
                };
                key == other_key && !compatible
            }
            (LockTarget::Gap { low, high }, LockTarget::InsertIntention(key))
            | (LockTarget::InsertIntention(key), LockTarget::Gap { low, high }) => {
                (low == Key::MIN || low < key) && (high == Key::MAX || key < high)
            }
            (LockTarget::Row(_) | LockTarget::Gap { .. } | LockTarget::InsertIntention(_), _) => {
                false
            }
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct LockRequest {
    txn: TransactionId,
    lock: Lock,
    granted: bool,
    queueing: Queueing,
}

/// The locks that transactions hold or wait for.
#[derive(Clone, Debug, Default)]
pub(super) struct LockTable {
    /// In order of arrival.
    requests: Vec<LockRequest>,
}

impl LockTable {
    pub(super) fn requests(&self) -> impl Iterator<Item = LockInfo> {
        self.requests.iter().map(|&LockRequest { txn, lock, granted, .. }| LockInfo {
            txn,
            target: lock.target,
            mode: lock.mode,
            granted,
        })
    }

    fn held_by(&self, txn: TransactionId) -> impl Iterator<Item = Lock> {
        let granted =
            self.requests.iter().filter(move |request| request.granted && request.txn == txn);
        granted.map(|request| request.lock)
    }

    /// Transactions that block the request at `index`.
    fn blockers(&self, index: usize) -> Vec<TransactionId> {
        let LockRequest { txn, lock, queueing, .. } = self.requests[index];
        // The module's documentation explains the two cases in which a request skips a waiter.
        let is_gap = matches!(lock.target, LockTarget::Gap { .. });
        let may_skip = |waiter: &LockRequest| {
            let waits_for_us = || self.held_by(txn).any(|held| held.conflicts_with(waiter.lock));
            is_gap || (queueing == Queueing::Relaxed && waits_for_us())
        };
        let mut blockers = Vec::new();
        for (position, other) in self.requests.iter().enumerate() {
            if other.txn == txn || !other.lock.conflicts_with(lock) {
                continue;
            }
            if other.granted || (position < index && !may_skip(other)) {
                blockers.push(other.txn);
            }
        }
        blockers
    }

    /// Whether a transaction holds such a lock or a stronger one.
    pub(super) fn holds(&self, txn: TransactionId, target: LockTarget, mode: LockMode) -> bool {
        self.held_by(txn).any(|held| held.target == target && held.mode >= mode)
    }

    /// Requests a lock, and returns the blocking transactions, which are none if it is granted. A
    /// repeated request keeps its place in the queue.
    ///
    /// **Invariant:** a transaction waits for at most one lock. A resumed statement may block on a
    /// different lock than before, and its earlier request is then withdrawn. Others would
    /// otherwise queue behind that request, which could close a false cycle in the wait-for graph.
    pub(super) fn acquire(
        &mut self,
        txn: TransactionId,
        target: LockTarget,
        mode: LockMode,
        queueing: Queueing,
    ) -> Vec<TransactionId> {
        if self.holds(txn, target, mode) {
            return Vec::new();
        }
        let lock = Lock { target, mode };
        let is_pending =
            |request: &LockRequest| !request.granted && request.txn == txn && request.lock == lock;
        let index = self.requests.iter().position(is_pending).unwrap_or_else(|| {
            self.requests.push(LockRequest { txn, lock, granted: false, queueing });
            self.requests.len() - 1
        });
        let blockers = self.blockers(index);
        self.requests[index].granted = blockers.is_empty();
        if !blockers.is_empty() {
            self.requests
                .retain(|request| request.txn != txn || request.granted || request.lock == lock);
        }
        blockers
    }

    /// The transactions that now block the waiting requests of `txn`.
    pub(super) fn waits_for(&self, txn: TransactionId) -> Vec<TransactionId> {
        let requests = self.requests.iter().enumerate();
        let own_requests = requests.filter(|(_, request)| request.txn == txn && !request.granted);
        own_requests.flat_map(|(index, _)| self.blockers(index)).collect()
    }

    pub(super) fn cancel_waits(&mut self, txn: TransactionId) {
        self.requests.retain(|request| request.txn != txn || request.granted);
    }

    /// Another transaction whose granted lock prevents writing `target`.
    pub(super) fn write_blocker(
        &self,
        txn: TransactionId,
        target: LockTarget,
    ) -> Option<TransactionId> {
        let write_lock = Lock { target, mode: LockMode::Exclusive };
        let mut others =
            self.requests.iter().filter(|request| request.granted && request.txn != txn);
        others.find(|request| request.lock.conflicts_with(write_lock)).map(|request| request.txn)
    }

    /// Turns an exclusive lock into a shared one.
    pub(super) fn downgrade(&mut self, txn: TransactionId, target: LockTarget) {
        self.release(txn, target, LockMode::Exclusive);
        if !self.holds(txn, target, LockMode::Shared) {
            let lock = Lock { target, mode: LockMode::Shared };
            self.requests.push(LockRequest {
                txn,
                lock,
                granted: true,
                queueing: Queueing::Relaxed,
            });
        }
    }

    pub(super) fn release(&mut self, txn: TransactionId, target: LockTarget, mode: LockMode) {
        let lock = Lock { target, mode };
        self.requests.retain(|request| request.txn != txn || request.lock != lock);
    }

    pub(super) fn release_all(&mut self, txn: TransactionId) {
        self.requests.retain(|request| request.txn != txn);
    }

    /// Number of distinct lock modes held or requested. The InnoDB model weighs a transaction by
    /// this plus the number of versions that it wrote, and aborts the lighter one in a deadlock.
    pub(super) fn lock_mode_count(&self, txn: TransactionId) -> usize {
        let modes = [LockMode::Shared, LockMode::Update, LockMode::Exclusive];
        let has_mode = |mode: &LockMode| {
            self.requests.iter().any(|request| request.txn == txn && request.lock.mode == *mode)
        };
        modes.iter().filter(|mode| has_mode(mode)).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDS: [TransactionId; 3] = [TransactionId(1), TransactionId(2), TransactionId(3)];

    #[test]
    fn locks_are_granted_in_fifo_order() {
        let ([t1, t2, t3], mut locks) = (IDS, LockTable::default());
        assert!(
            locks.acquire(t1, LockTarget::Row(1), LockMode::Shared, Queueing::Relaxed).is_empty()
        );
        assert_eq!(
            locks.acquire(t2, LockTarget::Row(1), LockMode::Exclusive, Queueing::Relaxed),
            [t1]
        );
        assert_eq!(
            locks.acquire(t3, LockTarget::Row(1), LockMode::Shared, Queueing::Relaxed),
            [t2],
            "a later reader must not starve the queued writer"
        );
        locks.release_all(t1);
        assert!(locks.waits_for(t2).is_empty());
        assert!(
            locks
                .acquire(t2, LockTarget::Row(1), LockMode::Exclusive, Queueing::Relaxed)
                .is_empty()
        );
        assert_eq!(locks.waits_for(t3), [t2]);
    }

    #[test]
    fn gap_locks_block_only_inserts() {
        let ([t1, t2, t3], mut locks) = (IDS, LockTable::default());
        assert!(
            locks
                .acquire(
                    t1,
                    LockTarget::Gap { low: 2, high: 9 },
                    LockMode::Shared,
                    Queueing::Relaxed
                )
                .is_empty()
        );
        assert!(
            locks
                .acquire(
                    t2,
                    LockTarget::Gap { low: 2, high: 5 },
                    LockMode::Exclusive,
                    Queueing::Relaxed
                )
                .is_empty()
        );
        assert!(
            locks
                .acquire(t2, LockTarget::InsertIntention(9), LockMode::Exclusive, Queueing::Relaxed)
                .is_empty()
        );
        assert_eq!(
            locks.acquire(
                t2,
                LockTarget::InsertIntention(3),
                LockMode::Exclusive,
                Queueing::Relaxed
            ),
            [t1]
        );
        // A pending insert does not block a new gap lock.
        assert!(
            locks
                .acquire(
                    t3,
                    LockTarget::Gap { low: 2, high: 4 },
                    LockMode::Shared,
                    Queueing::Relaxed
                )
                .is_empty()
        );
        assert_eq!(
            locks.acquire(
                t1,
                LockTarget::InsertIntention(6),
                LockMode::Exclusive,
                Queueing::Relaxed
            ),
            [] as [TransactionId; 0]
        );
    }

    #[test]
    fn update_locks_block_each_other_but_not_readers() {
        let ([t1, t2, t3], mut locks) = (IDS, LockTable::default());
        assert!(
            locks.acquire(t1, LockTarget::Row(1), LockMode::Update, Queueing::Relaxed).is_empty()
        );
        assert_eq!(
            locks.acquire(t2, LockTarget::Row(1), LockMode::Update, Queueing::Relaxed),
            [t1]
        );
        assert!(
            locks.acquire(t3, LockTarget::Row(1), LockMode::Shared, Queueing::Relaxed).is_empty()
        );
        // The upgrade skips `t2`, which is waiting for `t1`.
        assert_eq!(
            locks.acquire(t1, LockTarget::Row(1), LockMode::Exclusive, Queueing::Relaxed),
            [t3]
        );
        locks.cancel_waits(t1);
        // With strict queueing, the same upgrade also queues behind `t2`.
        assert_eq!(
            locks.acquire(t1, LockTarget::Row(1), LockMode::Exclusive, Queueing::Strict),
            [t2, t3]
        );
    }
}
