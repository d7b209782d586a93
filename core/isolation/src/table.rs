//! The transaction table.

use super::transaction::{State, Transaction};
use super::{Level, TransactionId};
use alloc::collections::VecDeque;
use core::ops::{Index, IndexMut};

/// Transactions by ID. A pruned ID is frozen: it counts as committed before all others.
#[derive(Clone, Debug)]
pub(super) struct Table {
    first: usize,
    all: VecDeque<Transaction>,
    past: Transaction,
}

impl Default for Table {
    fn default() -> Self {
        Self { first: 0, all: VecDeque::new(), past: Self::past() }
    }
}

impl Table {
    fn past() -> Transaction {
        let mut past = Transaction::new(Level::ReadCommitted);
        (past.state, past.ended) = (State::Committed(1), true);
        past
    }

    pub(super) fn next(&self) -> usize {
        self.first + self.all.len()
    }

    /// The lowest retained ID.
    pub(super) fn first(&self) -> usize {
        self.first
    }

    /// Whether the transaction was pruned, making its writes visible to every snapshot.
    pub(super) fn is_past(&self, id: TransactionId) -> bool {
        id.index() < self.first
    }

    pub(super) fn push(&mut self, transaction: Transaction) {
        self.all.push_back(transaction);
    }

    pub(super) fn get(&self, at: usize) -> Option<&Transaction> {
        self.all.get(at.checked_sub(self.first)?)
    }

    pub(super) fn get_mut(&mut self, at: usize) -> Option<&mut Transaction> {
        self.all.get_mut(at.checked_sub(self.first)?)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = (TransactionId, &Transaction)> {
        (self.first as u32..).map(TransactionId).zip(&self.all)
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = &Transaction> {
        self.all.iter()
    }

    /// Drops finished transactions from the front, up to the first that overlapped one that is
    /// active or committed after `watermark`.
    pub(super) fn forget(&mut self, oldest: u64) {
        let matters = |it: &&Transaction| match it.state {
            State::Active => true,
            State::Committed(at) => at > oldest,
            State::Aborted => false,
        };
        let snapshots = self.all.iter().filter(matters).filter_map(|it| it.snapshot);
        let beside = snapshots.min().unwrap_or(oldest).min(oldest);
        // Under timestamp ordering, reads at an equal timestamp still conflict.
        let is_timed = |it: &Transaction| it.level == Level::CockroachSerializable;
        let is_past = |it: &Transaction| match it.state {
            State::Active => false,
            State::Committed(at) => at < beside || at == beside && !is_timed(it),
            State::Aborted => it.ended,
        };
        while self.all.front().is_some_and(is_past) {
            self.all.pop_front();
            self.first += 1;
        }
    }
}

impl Index<usize> for Table {
    type Output = Transaction;

    fn index(&self, at: usize) -> &Transaction {
        self.get(at).unwrap_or(&self.past)
    }
}

impl IndexMut<usize> for Table {
    fn index_mut(&mut self, at: usize) -> &mut Transaction {
        match at.checked_sub(self.first).filter(|at| *at < self.all.len()) {
            Some(at) => &mut self.all[at],
            None => {
                self.past = Self::past();
                &mut self.past
            }
        }
    }
}
