//! The transaction table, which maps the writer of a version to its state.
//!
//! Visibility depends on whether and when a version's writer committed, but the table cannot keep
//! every transaction forever. Once all snapshots include a commit, its exact timestamp no longer
//! matters, so the transaction is pruned and counts as *frozen* from then on. IDs are sequential
//! and only the oldest are pruned. The table is therefore a queue, and one comparison tells whether
//! an ID is frozen. Aborted transactions can be pruned too, because their versions are already
//! gone.
//!
//! For example, if the queue holds the transactions 7 to 9, a version that 5 wrote is visible
//! without a lookup. For one that 8 wrote, the second entry decides.

use super::transaction::{Transaction, TxnState};
use super::{IsolationLevel, TransactionId};
use alloc::collections::VecDeque;
use core::ops::{Index, IndexMut};

/// Commit timestamp of the initial load, which every snapshot sees.
pub(super) const INITIAL_LOAD_TS: u64 = 1;

/// Transactions by `TransactionId::index`. Indexing with a pruned ID yields a transaction that
/// committed before all others, whereas `get` returns `None`.
#[derive(Clone, Debug)]
pub(super) struct TxnTable {
    first_retained: usize,
    retained: VecDeque<Transaction>,
    /// Placeholder returned for pruned IDs.
    frozen: Transaction,
    /// Absorbs writes to pruned IDs. They must not reach `frozen`, which all those IDs share.
    scratch: Transaction,
}

impl Default for TxnTable {
    fn default() -> Self {
        Self {
            first_retained: 0,
            retained: VecDeque::new(),
            frozen: Self::frozen(),
            scratch: Self::frozen(),
        }
    }
}

impl TxnTable {
    fn frozen() -> Transaction {
        let mut frozen = Transaction::new(IsolationLevel::ReadCommitted);
        frozen.state = TxnState::Committed(INITIAL_LOAD_TS);
        frozen.ended_by_client = true;
        frozen
    }

    pub(super) fn next_id(&self) -> usize {
        self.first_retained + self.retained.len()
    }

    /// The lowest retained ID.
    pub(super) fn first_retained(&self) -> usize {
        self.first_retained
    }

    /// Whether the transaction was pruned, making its writes visible to every snapshot.
    pub(super) fn is_frozen(&self, id: TransactionId) -> bool {
        id.index() < self.first_retained
    }

    pub(super) fn push(&mut self, transaction: Transaction) {
        self.retained.push_back(transaction);
    }

    pub(super) fn get(&self, index: usize) -> Option<&Transaction> {
        self.retained.get(index.checked_sub(self.first_retained)?)
    }

    pub(super) fn get_mut(&mut self, index: usize) -> Option<&mut Transaction> {
        self.retained.get_mut(index.checked_sub(self.first_retained)?)
    }

    /// The retained transactions with their IDs, oldest first.
    pub(super) fn entries(&self) -> impl Iterator<Item = (TransactionId, &Transaction)> {
        (self.first_retained as u32..).map(TransactionId).zip(&self.retained)
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = &Transaction> {
        self.retained.iter()
    }

    /// Drops finished transactions from the front, up to the first that may still be in a conflict.
    /// `watermark` is the oldest active snapshot. A transaction is *live* if it is active or
    /// committed after `watermark`; a commit is dropped only if every live snapshot includes it.
    pub(super) fn prune(&mut self, watermark: u64) {
        let is_live = |txn: &&Transaction| match txn.state {
            TxnState::Active => true,
            TxnState::Committed(commit_ts) => commit_ts > watermark,
            TxnState::Aborted => false,
        };
        // The horizon may lie below the watermark. For example, a pivot that committed after the
        // watermark can still complete a dangerous structure under SSI, so the transactions that
        // were concurrent with it must stay, although every active snapshot includes them.
        let snapshots = self.retained.iter().filter(is_live).filter_map(|txn| txn.snapshot);
        let horizon = snapshots.min().unwrap_or(watermark).min(watermark);
        // Under timestamp ordering, a committed transaction's reads still conflict with writes at
        // the same timestamp, so it is kept until `horizon` has passed its commit.
        let is_timestamp_ordered =
            |txn: &Transaction| txn.level == IsolationLevel::CockroachSerializable;
        let can_prune = |txn: &Transaction| match txn.state {
            TxnState::Active => false,
            TxnState::Committed(commit_ts) => {
                commit_ts < horizon || (commit_ts == horizon && !is_timestamp_ordered(txn))
            }
            // An aborted transaction is kept until its client has called commit or abort.
            TxnState::Aborted => txn.ended_by_client,
        };
        while self.retained.front().is_some_and(can_prune) {
            self.retained.pop_front();
            self.first_retained += 1;
        }
    }
}

impl Index<usize> for TxnTable {
    type Output = Transaction;

    fn index(&self, index: usize) -> &Transaction {
        self.get(index).unwrap_or(&self.frozen)
    }
}

impl IndexMut<usize> for TxnTable {
    fn index_mut(&mut self, index: usize) -> &mut Transaction {
        match index.checked_sub(self.first_retained).filter(|index| *index < self.retained.len()) {
            Some(index) => &mut self.retained[index],
            None => {
                // The caller may read as well, so earlier writes are discarded.
                self.scratch = Self::frozen();
                &mut self.scratch
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_to_pruned_id_leaves_others_frozen() {
        let mut table = TxnTable { first_retained: 2, ..TxnTable::default() };
        table[0].state = TxnState::Aborted;
        assert_eq!(table[1].state, TxnState::Committed(INITIAL_LOAD_TS));
    }
}
