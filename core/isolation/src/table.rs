//! The transactions of an engine by their numbers, without those that nothing depends on any more.

use super::transaction::{State, Transaction};
use super::{Level, TransactionId};
use alloc::collections::VecDeque;
use core::ops::{Index, IndexMut};

/// Transactions by their numbers. Whoever is forgotten counts as one that was committed before all others.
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

    /// The number that the next transaction gets.
    pub(super) fn next(&self) -> usize {
        self.first + self.all.len()
    }

    /// The number of the first one that is known.
    pub(super) fn first(&self) -> usize {
        self.first
    }

    /// True if a transaction is forgotten: everybody sees what it has written.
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

    /// All with their numbers.
    pub(super) fn all(&self) -> impl Iterator<Item = (TransactionId, &Transaction)> {
        (self.first as u32..).map(TransactionId).zip(&self.all)
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = &Transaction> {
        self.all.iter()
    }

    /// Forgets the oldest ones that have ended, up to the first that ran beside somebody who still matters: one that is
    /// active, or has committed since the oldest snapshot.
    pub(super) fn forget(&mut self, oldest: u64) {
        let matters = |it: &&Transaction| match it.state {
            State::Active => true,
            State::Committed(at) => at > oldest,
            State::Aborted => false,
        };
        let snapshots = self.all.iter().filter(matters).filter_map(|it| it.snapshot);
        let beside = snapshots.min().unwrap_or(oldest).min(oldest);
        // Where transactions have places in time, it matters who has read at the same one.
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
