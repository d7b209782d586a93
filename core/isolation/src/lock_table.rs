//! A FIFO lock table for row and gap locks.
//!
//! A request waits for conflicting holders and earlier waiters. An upgrade skips the waiters that
//! its own transaction blocks, unless `strict_fifo` is set, as for InnoDB.

use super::{Key, LockInfo, TransactionId};
use alloc::vec::Vec;

/// Ordered by strength.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockMode {
    Shared,
    /// Compatible with `Shared`, but not with another `Update`.
    Update,
    Exclusive,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockTarget {
    Row(Key),
    /// An open key interval; blocks inserts.
    Gap(Key, Key),
    /// Conflicts with gap locks that contain the key.
    InsertIntention(Key),
}

#[derive(Clone, Copy, Debug)]
struct LockRequest {
    txn: TransactionId,
    target: LockTarget,
    mode: LockMode,
    granted: bool,
    /// Queues even behind waiters that this transaction blocks.
    strict_fifo: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct LockTable(Vec<LockRequest>);

/// True if two locks of different transactions cannot be held at once.
fn conflicts(one: (LockTarget, LockMode), other: (LockTarget, LockMode)) -> bool {
    match (one.0, other.0) {
        (LockTarget::Row(one_key), LockTarget::Row(other_key)) => {
            let compatible = match one.1.max(other.1) {
                LockMode::Shared => true,
                LockMode::Update => one.1 != other.1,
                LockMode::Exclusive => false,
            };
            one_key == other_key && !compatible
        }
        (LockTarget::Gap(low, high), LockTarget::InsertIntention(key))
        | (LockTarget::InsertIntention(key), LockTarget::Gap(low, high)) => low < key && key < high,
        (LockTarget::Row(_) | LockTarget::Gap(..) | LockTarget::InsertIntention(_), _) => false,
    }
}

impl LockTable {
    pub(super) fn all(&self) -> impl Iterator<Item = LockInfo> {
        self.0.iter().map(|&LockRequest { txn, target, mode, granted, .. }| LockInfo {
            txn,
            target,
            mode,
            granted,
        })
    }

    /// Transactions that block the request at `index`.
    fn blockers(&self, index: usize) -> Vec<TransactionId> {
        let LockRequest { txn, target, mode, strict_fifo, .. } = self.0[index];
        let is_blocked_by_requester = |waiting: &LockRequest| {
            let mut granted = self.0.iter().filter(|it| it.granted && it.txn == txn);
            granted.any(|lock| conflicts((lock.target, lock.mode), (waiting.target, waiting.mode)))
        };
        // The gap has already been scanned, so its lock does not queue behind pending inserts.
        let is_gap = matches!(target, LockTarget::Gap(..));
        let has_precedence = |(position, it): &(usize, &LockRequest)| {
            it.granted
                || *position < index && !is_gap && (strict_fifo || !is_blocked_by_requester(it))
        };
        let others =
            self.0.iter().enumerate().filter(|(_, it)| it.txn != txn).filter(has_precedence);
        let others = others.filter(|(_, it)| conflicts((it.target, it.mode), (target, mode)));
        others.map(|(_, it)| it.txn).collect()
    }

    /// True if a transaction holds such a lock or a stronger one.
    pub(super) fn holds(&self, txn: TransactionId, target: LockTarget, mode: LockMode) -> bool {
        self.0
            .iter()
            .any(|it| it.granted && it.txn == txn && it.target == target && it.mode >= mode)
    }

    /// Requests a lock. Returns the blocking transactions; empty if granted.
    pub(super) fn acquire(
        &mut self,
        txn: TransactionId,
        (target, mode): (LockTarget, LockMode),
        strict_fifo: bool,
    ) -> Vec<TransactionId> {
        if self.holds(txn, target, mode) {
            return Vec::new();
        }
        let is_pending = |it: &LockRequest| {
            !it.granted && it.txn == txn && it.target == target && it.mode == mode
        };
        let index = self.0.iter().position(is_pending).unwrap_or_else(|| {
            self.0.push(LockRequest { txn, target, mode, granted: false, strict_fifo });
            self.0.len() - 1
        });
        let others = self.blockers(index);
        self.0[index].granted = others.is_empty();
        others
    }

    pub(super) fn waits_for(&self, txn: TransactionId) -> Vec<TransactionId> {
        let all = self.0.iter().enumerate();
        let own = all.filter(|(_, it)| it.txn == txn && !it.granted);
        own.flat_map(|(index, _)| self.blockers(index)).collect()
    }

    pub(super) fn cancel_waits(&mut self, txn: TransactionId) {
        self.0.retain(|it| it.txn != txn || it.granted);
    }

    /// Another transaction whose granted lock prevents writing `target`.
    pub(super) fn write_blocker(
        &self,
        txn: TransactionId,
        target: LockTarget,
    ) -> Option<TransactionId> {
        let mut others = self.0.iter().filter(|it| it.granted && it.txn != txn);
        others
            .find(|it| conflicts((it.target, it.mode), (target, LockMode::Exclusive)))
            .map(|it| it.txn)
    }

    /// Turns an exclusive lock into a shared one.
    pub(super) fn downgrade(&mut self, txn: TransactionId, target: LockTarget) {
        self.release(txn, target, LockMode::Exclusive);
        if !self.holds(txn, target, LockMode::Shared) {
            self.0.push(LockRequest {
                txn,
                target,
                mode: LockMode::Shared,
                granted: true,
                strict_fifo: false,
            });
        }
    }

    pub(super) fn release(&mut self, txn: TransactionId, target: LockTarget, mode: LockMode) {
        self.0.retain(|it| it.txn != txn || it.target != target || it.mode != mode);
    }

    pub(super) fn release_all(&mut self, txn: TransactionId) {
        self.0.retain(|it| it.txn != txn);
    }

    /// Number of distinct lock modes held or requested, for choosing a deadlock victim.
    pub(super) fn weight(&self, txn: TransactionId) -> usize {
        let modes = [LockMode::Shared, LockMode::Update, LockMode::Exclusive];
        let has = |mode: &LockMode| self.0.iter().any(|it| it.txn == txn && it.mode == *mode);
        modes.iter().filter(|mode| has(mode)).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDS: [TransactionId; 3] = [TransactionId(1), TransactionId(2), TransactionId(3)];

    #[test]
    fn locks_are_granted_in_fifo_order() {
        let ([one, two, three], mut locks) = (IDS, LockTable::default());
        assert!(locks.acquire(one, (LockTarget::Row(1), LockMode::Shared), false).is_empty());
        assert_eq!(locks.acquire(two, (LockTarget::Row(1), LockMode::Exclusive), false), [one]);
        assert_eq!(
            locks.acquire(three, (LockTarget::Row(1), LockMode::Shared), false),
            [two],
            "a later reader must not starve the queued writer"
        );
        locks.release_all(one);
        assert!(locks.waits_for(two).is_empty());
        assert!(locks.acquire(two, (LockTarget::Row(1), LockMode::Exclusive), false).is_empty());
        assert_eq!(locks.waits_for(three), [two]);
    }

    #[test]
    fn gap_locks_block_only_inserts() {
        let ([one, two, three], mut locks) = (IDS, LockTable::default());
        assert!(locks.acquire(one, (LockTarget::Gap(2, 9), LockMode::Shared), false).is_empty());
        assert!(locks.acquire(two, (LockTarget::Gap(2, 5), LockMode::Exclusive), false).is_empty());
        assert!(
            locks
                .acquire(two, (LockTarget::InsertIntention(9), LockMode::Exclusive), false)
                .is_empty()
        );
        assert_eq!(
            locks.acquire(two, (LockTarget::InsertIntention(3), LockMode::Exclusive), false),
            [one]
        );
        // A pending insert does not block a new gap lock.
        assert!(locks.acquire(three, (LockTarget::Gap(2, 4), LockMode::Shared), false).is_empty());
        assert_eq!(
            locks.acquire(one, (LockTarget::InsertIntention(6), LockMode::Exclusive), false),
            [] as [TransactionId; 0]
        );
    }

    #[test]
    fn update_locks_block_each_other_but_not_readers() {
        let ([one, two, three], mut locks) = (IDS, LockTable::default());
        assert!(locks.acquire(one, (LockTarget::Row(1), LockMode::Update), false).is_empty());
        assert_eq!(locks.acquire(two, (LockTarget::Row(1), LockMode::Update), false), [one]);
        assert!(locks.acquire(three, (LockTarget::Row(1), LockMode::Shared), false).is_empty());
        // The upgrade skips `two`, which is waiting for `one`.
        assert_eq!(locks.acquire(one, (LockTarget::Row(1), LockMode::Exclusive), false), [three]);
        locks.cancel_waits(one);
        assert_eq!(
            locks.acquire(one, (LockTarget::Row(1), LockMode::Exclusive), true),
            [two, three]
        );
    }
}
