//! The lock table for rows and unique keys, held centrally by the gateway (the node that
//! coordinates SQL statements). It has PostgreSQL's four row lock modes, ordered
//! `KeyShare < Share < NoKeyUpdate < Update`.
//!
//! Locks are not handed to waiters; the gateway retries their statements in arrival order. Until
//! then, a released lock is *reserved*: newcomers cannot take it ahead of a waiter. A wait that
//! would close a cycle in the waits-for graph is rejected immediately.

use crate::parse::ast::LockStrength;
use crate::shard::TxnId;
use crate::value::Value;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LockTarget {
    Row {
        table: Rc<str>,
        row_id: i64,
    },
    /// A key of a unique index.
    Key {
        table: Rc<str>,
        /// Which of the table's indexes the key belongs to.
        index_position: usize,
        key: Vec<Value>,
    },
}

#[derive(Clone, Copy, Debug)]
struct Lock {
    txn_id: TxnId,
    strength: LockStrength,
    /// The holder also modifies the row.
    modifies_row: bool,
    /// Acquisition order, for releasing back to a savepoint.
    sequence: u64,
}

/// Granted locks and the waits-for graph.
#[derive(Clone, Debug, Default)]
pub(super) struct LockTable {
    granted: BTreeMap<LockTarget, Vec<Lock>>,
    waits_for: BTreeMap<TxnId, Vec<TxnId>>,
    /// The lock that each waiting transaction requested.
    queued: BTreeMap<TxnId, (LockTarget, LockStrength)>,
    /// The latest denied request; `try_wait` moves it to `queued`.
    last_denied: Option<(TxnId, LockTarget, LockStrength)>,
    last_sequence: u64,
}

fn conflicts(first: LockStrength, second: LockStrength) -> bool {
    let (weak, strong) = (first.min(second), first.max(second));
    match strong {
        LockStrength::Update => true,
        LockStrength::NoKeyUpdate => weak > LockStrength::KeyShare,
        LockStrength::Share | LockStrength::KeyShare => false,
    }
}

impl LockTable {
    /// Acquires a lock, or returns the blocking transactions.
    pub(super) fn try_acquire(
        &mut self,
        txn_id: TxnId,
        target: LockTarget,
        strength: LockStrength,
        modifies_row: bool,
    ) -> Result<(), Vec<TxnId>> {
        let blockers = self.blockers(txn_id, &target, strength);
        if !blockers.is_empty() {
            self.last_denied = Some((txn_id, target, strength));
            return Err(blockers);
        }
        let granted = self.granted.entry(target).or_default();
        let subsumes = |lock: &Lock| {
            lock.txn_id == txn_id
                && lock.strength >= strength
                && (lock.modifies_row || !modifies_row)
        };
        if !granted.iter().any(subsumes) {
            self.last_sequence += 1;
            granted.push(Lock { txn_id, strength, modifies_row, sequence: self.last_sequence });
        }
        Ok(())
    }

    /// Records a request as if `try_acquire` had denied it, so that the next `try_wait` queues for
    /// that lock. Used by a caller that found its blocker through `other_writer`.
    pub(super) fn record_denied(
        &mut self,
        txn_id: TxnId,
        target: LockTarget,
        strength: LockStrength,
    ) {
        self.last_denied = Some((txn_id, target, strength));
    }

    fn conflicting_holders(
        &self,
        txn_id: TxnId,
        target: &LockTarget,
        strength: LockStrength,
    ) -> Vec<TxnId> {
        let granted = self.granted.get(target).into_iter().flatten();
        let others = granted.filter(|it| it.txn_id != txn_id && conflicts(it.strength, strength));
        others.map(|it| it.txn_id).collect()
    }

    /// Returns the conflicting holders, or else the waiters for which the lock is reserved.
    fn blockers(&self, txn_id: TxnId, target: &LockTarget, strength: LockStrength) -> Vec<TxnId> {
        let holders = self.conflicting_holders(txn_id, target, strength);
        let is_holder = self
            .granted
            .get(target)
            .is_some_and(|granted| granted.iter().any(|it| it.txn_id == txn_id));
        // Reservations block only newcomers, not a holder that upgrades or a waiter that retries.
        if !holders.is_empty() || is_holder || self.queued.contains_key(&txn_id) {
            return holders;
        }
        let waiters = self.queued.iter().filter(|(_, (requested_target, requested_strength))| {
            requested_target == target && conflicts(*requested_strength, strength)
        });
        let unblocked = waiters.filter(|(waiter, (_, requested_strength))| {
            self.conflicting_holders(**waiter, target, *requested_strength).is_empty()
        });
        unblocked.map(|(waiter, _)| *waiter).collect()
    }

    /// Returns another transaction that is modifying the target.
    pub(super) fn other_writer(&self, txn_id: TxnId, target: &LockTarget) -> Option<TxnId> {
        let granted = self.granted.get(target)?;
        granted.iter().find(|it| it.txn_id != txn_id && it.modifies_row).map(|it| it.txn_id)
    }

    pub(super) fn next_sequence(&self) -> u64 {
        self.last_sequence + 1
    }

    /// Releases the transaction's locks with sequence numbers of at least `first_sequence`.
    pub(super) fn release_since(&mut self, txn_id: TxnId, first_sequence: u64) {
        self.stop_waiting(txn_id);
        self.granted.retain(|_, granted| {
            granted.retain(|it| it.txn_id != txn_id || it.sequence < first_sequence);
            !granted.is_empty()
        });
    }

    /// Adds waits-for edges and queues the transaction for the lock that it was last denied.
    /// Returns false, changing nothing, if the edges would form a cycle.
    pub(super) fn try_wait(&mut self, txn_id: TxnId, blockers: Vec<TxnId>) -> bool {
        let (mut stack, mut seen) = (blockers.clone(), Vec::new());
        while let Some(next) = stack.pop() {
            if next == txn_id {
                return false;
            }
            if !seen.contains(&next) {
                seen.push(next);
                stack.extend(self.waits_for.get(&next).into_iter().flatten());
            }
        }
        self.waits_for.insert(txn_id, blockers);
        if let Some((_, target, strength)) =
            self.last_denied.take().filter(|(denied_txn, ..)| *denied_txn == txn_id)
        {
            self.queued.insert(txn_id, (target, strength));
        }
        true
    }

    /// Forgets an earlier statement's denied request, so that `try_wait` cannot queue for it.
    pub(super) fn begin_statement(&mut self) {
        self.last_denied = None;
    }

    pub(super) fn stop_waiting(&mut self, txn_id: TxnId) {
        self.waits_for.remove(&txn_id);
        self.queued.remove(&txn_id);
    }

    pub(super) fn waits_for(&self, txn_id: TxnId) -> &[TxnId] {
        self.waits_for.get(&txn_id).map_or(&[], Vec::as_slice)
    }
}

#[cfg(test)]
mod tests {
    use super::{LockTable, LockTarget, TxnId};
    use crate::parse::ast::LockStrength::{KeyShare, NoKeyUpdate, Share, Update};
    use alloc::vec;

    const T1: TxnId = TxnId(1);
    const T2: TxnId = TxnId(2);
    const T3: TxnId = TxnId(3);
    const T4: TxnId = TxnId(4);
    /// Values of `modifies_row`.
    const LOCK_ONLY: bool = false;
    const MODIFY: bool = true;
    /// The `first_sequence` that releases every lock.
    const ALL_LOCKS: u64 = 0;

    #[test]
    fn conflict_matrix_matches_postgresql() {
        let strengths = [KeyShare, Share, NoKeyUpdate, Update];
        let compatible = [
            [true, true, true, false],
            [true, true, false, false],
            [true, false, false, false],
            [false; 4],
        ];
        for (first, compatible) in strengths.into_iter().zip(compatible) {
            for (second, compatible) in strengths.into_iter().zip(compatible) {
                let mut locks = LockTable::default();
                let row = || LockTarget::Row { table: "t".into(), row_id: 1 };
                assert_eq!(locks.try_acquire(T1, row(), first, LOCK_ONLY), Ok(()));
                assert_eq!(
                    locks.try_acquire(T2, row(), second, LOCK_ONLY).is_ok(),
                    compatible,
                    "{first:?} {second:?}"
                );
            }
        }
    }

    #[test]
    fn own_locks_never_conflict() {
        let (mut locks, row) =
            (LockTable::default(), || LockTarget::Row { table: "t".into(), row_id: 1 });
        for strength in [Share, Update, KeyShare] {
            assert_eq!(locks.try_acquire(T1, row(), strength, MODIFY), Ok(()));
        }
        assert_eq!(locks.try_acquire(T2, row(), KeyShare, LOCK_ONLY), Err(vec![T1]));
        locks.release_since(T1, ALL_LOCKS);
        assert_eq!(locks.try_acquire(T2, row(), Update, LOCK_ONLY), Ok(()));
    }

    #[test]
    fn released_lock_is_reserved_for_waiter() {
        let (mut locks, row) =
            (LockTable::default(), || LockTarget::Row { table: "t".into(), row_id: 1 });
        assert_eq!(locks.try_acquire(T1, row(), Share, LOCK_ONLY), Ok(()));
        assert_eq!(locks.try_acquire(T2, row(), Update, MODIFY), Err(vec![T1]));
        assert!(locks.try_wait(T2, vec![T1]));
        // Transaction 2 is still blocked, so the lock is not yet reserved.
        assert_eq!(locks.try_acquire(T3, row(), Share, LOCK_ONLY), Ok(()));
        locks.release_since(T3, ALL_LOCKS);
        locks.release_since(T1, ALL_LOCKS);
        assert_eq!(locks.try_acquire(T4, row(), Share, LOCK_ONLY), Err(vec![T2]));
        assert_eq!(locks.try_acquire(T2, row(), Update, MODIFY), Ok(()));
    }

    #[test]
    fn detects_deadlock() {
        let mut locks = LockTable::default();
        assert!(locks.try_wait(T1, vec![T2]));
        assert!(locks.try_wait(T2, vec![T3, T4]));
        assert!(!locks.try_wait(T4, vec![T1]));
        locks.release_since(T2, ALL_LOCKS);
        assert!(locks.try_wait(T4, vec![T1]));
    }
}
