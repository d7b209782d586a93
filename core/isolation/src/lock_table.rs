//! A FIFO lock table for row and gap locks.
//!
//! A request waits for conflicting holders and earlier waiters. It skips those waiters that its own
//! transaction already blocks, as in a lock upgrade, since queueing behind them would deadlock.
//! `strict_fifo` disables this exception, to model InnoDB.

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
    Gap {
        low: Key,
        high: Key,
    },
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
fn conflicts(left: (LockTarget, LockMode), right: (LockTarget, LockMode)) -> bool {
    let ((left_target, left_mode), (right_target, right_mode)) = (left, right);
    match (left_target, right_target) {
        (LockTarget::Row(left_key), LockTarget::Row(right_key)) => {
            let compatible = match left_mode.max(right_mode) {
                LockMode::Shared => true,
                LockMode::Update => left_mode != right_mode,
                LockMode::Exclusive => false,
            };
            left_key == right_key && !compatible
        }
        (LockTarget::Gap { low, high }, LockTarget::InsertIntention(key))
        | (LockTarget::InsertIntention(key), LockTarget::Gap { low, high }) => {
            low < key && key < high
        }
        (LockTarget::Row(_) | LockTarget::Gap { .. } | LockTarget::InsertIntention(_), _) => false,
    }
}

impl LockTable {
    pub(super) fn requests(&self) -> impl Iterator<Item = LockInfo> {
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
            let mut granted = self.0.iter().filter(|request| request.granted && request.txn == txn);
            granted.any(|lock| conflicts((lock.target, lock.mode), (waiting.target, waiting.mode)))
        };
        // A gap lock is requested after its range was scanned. If a waiting insert went first, the
        // scan would have missed that row, so a gap lock does not queue behind waiters.
        let is_gap = matches!(target, LockTarget::Gap { .. });
        let has_precedence = |(position, request): &(usize, &LockRequest)| {
            request.granted
                || *position < index
                    && !is_gap
                    && (strict_fifo || !is_blocked_by_requester(request))
        };
        let others = self
            .0
            .iter()
            .enumerate()
            .filter(|(_, request)| request.txn != txn)
            .filter(has_precedence);
        let others =
            others.filter(|(_, request)| conflicts((request.target, request.mode), (target, mode)));
        others.map(|(_, request)| request.txn).collect()
    }

    /// True if a transaction holds such a lock or a stronger one.
    pub(super) fn holds(&self, txn: TransactionId, target: LockTarget, mode: LockMode) -> bool {
        self.0.iter().any(|request| {
            request.granted
                && request.txn == txn
                && request.target == target
                && request.mode >= mode
        })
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
        let is_pending = |request: &LockRequest| {
            !request.granted
                && request.txn == txn
                && request.target == target
                && request.mode == mode
        };
        let index = self.0.iter().position(is_pending).unwrap_or_else(|| {
            self.0.push(LockRequest { txn, target, mode, granted: false, strict_fifo });
            self.0.len() - 1
        });
        let blockers = self.blockers(index);
        self.0[index].granted = blockers.is_empty();
        blockers
    }

    pub(super) fn waits_for(&self, txn: TransactionId) -> Vec<TransactionId> {
        let requests = self.0.iter().enumerate();
        let own_requests = requests.filter(|(_, request)| request.txn == txn && !request.granted);
        own_requests.flat_map(|(index, _)| self.blockers(index)).collect()
    }

    pub(super) fn cancel_waits(&mut self, txn: TransactionId) {
        self.0.retain(|request| request.txn != txn || request.granted);
    }

    /// Another transaction whose granted lock prevents writing `target`.
    pub(super) fn write_blocker(
        &self,
        txn: TransactionId,
        target: LockTarget,
    ) -> Option<TransactionId> {
        let mut others = self.0.iter().filter(|request| request.granted && request.txn != txn);
        others
            .find(|request| {
                conflicts((request.target, request.mode), (target, LockMode::Exclusive))
            })
            .map(|request| request.txn)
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
        self.0.retain(|request| {
            request.txn != txn || request.target != target || request.mode != mode
        });
    }

    pub(super) fn release_all(&mut self, txn: TransactionId) {
        self.0.retain(|request| request.txn != txn);
    }

    /// Number of distinct lock modes held or requested. The InnoDB model weighs a transaction by
    /// this plus the number of versions that it wrote, and aborts the lighter one in a deadlock.
    pub(super) fn lock_mode_count(&self, txn: TransactionId) -> usize {
        let modes = [LockMode::Shared, LockMode::Update, LockMode::Exclusive];
        let has_mode = |mode: &LockMode| {
            self.0.iter().any(|request| request.txn == txn && request.mode == *mode)
        };
        modes.iter().filter(|mode| has_mode(mode)).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDS: [TransactionId; 3] = [TransactionId(1), TransactionId(2), TransactionId(3)];
    // Values of `acquire`'s `strict_fifo` argument.
    const STRICT_FIFO: bool = true;
    const RELAXED_FIFO: bool = false;

    #[test]
    fn locks_are_granted_in_fifo_order() {
        let ([t1, t2, t3], mut locks) = (IDS, LockTable::default());
        assert!(locks.acquire(t1, (LockTarget::Row(1), LockMode::Shared), RELAXED_FIFO).is_empty());
        assert_eq!(
            locks.acquire(t2, (LockTarget::Row(1), LockMode::Exclusive), RELAXED_FIFO),
            [t1]
        );
        assert_eq!(
            locks.acquire(t3, (LockTarget::Row(1), LockMode::Shared), RELAXED_FIFO),
            [t2],
            "a later reader must not starve the queued writer"
        );
        locks.release_all(t1);
        assert!(locks.waits_for(t2).is_empty());
        assert!(
            locks.acquire(t2, (LockTarget::Row(1), LockMode::Exclusive), RELAXED_FIFO).is_empty()
        );
        assert_eq!(locks.waits_for(t3), [t2]);
    }

    #[test]
    fn gap_locks_block_only_inserts() {
        let ([t1, t2, t3], mut locks) = (IDS, LockTable::default());
        assert!(
            locks
                .acquire(t1, (LockTarget::Gap { low: 2, high: 9 }, LockMode::Shared), RELAXED_FIFO)
                .is_empty()
        );
        assert!(
            locks
                .acquire(
                    t2,
                    (LockTarget::Gap { low: 2, high: 5 }, LockMode::Exclusive),
                    RELAXED_FIFO
                )
                .is_empty()
        );
        assert!(
            locks
                .acquire(t2, (LockTarget::InsertIntention(9), LockMode::Exclusive), RELAXED_FIFO)
                .is_empty()
        );
        assert_eq!(
            locks.acquire(t2, (LockTarget::InsertIntention(3), LockMode::Exclusive), RELAXED_FIFO),
            [t1]
        );
        // A pending insert does not block a new gap lock.
        assert!(
            locks
                .acquire(t3, (LockTarget::Gap { low: 2, high: 4 }, LockMode::Shared), RELAXED_FIFO)
                .is_empty()
        );
        assert_eq!(
            locks.acquire(t1, (LockTarget::InsertIntention(6), LockMode::Exclusive), RELAXED_FIFO),
            [] as [TransactionId; 0]
        );
    }

    #[test]
    fn update_locks_block_each_other_but_not_readers() {
        let ([t1, t2, t3], mut locks) = (IDS, LockTable::default());
        assert!(locks.acquire(t1, (LockTarget::Row(1), LockMode::Update), RELAXED_FIFO).is_empty());
        assert_eq!(locks.acquire(t2, (LockTarget::Row(1), LockMode::Update), RELAXED_FIFO), [t1]);
        assert!(locks.acquire(t3, (LockTarget::Row(1), LockMode::Shared), RELAXED_FIFO).is_empty());
        // The upgrade skips `t2`, which is waiting for `t1`.
        assert_eq!(
            locks.acquire(t1, (LockTarget::Row(1), LockMode::Exclusive), RELAXED_FIFO),
            [t3]
        );
        locks.cancel_waits(t1);
        // With `strict_fifo`, the same upgrade also queues behind `t2`.
        assert_eq!(
            locks.acquire(t1, (LockTarget::Row(1), LockMode::Exclusive), STRICT_FIFO),
            [t2, t3]
        );
    }
}
