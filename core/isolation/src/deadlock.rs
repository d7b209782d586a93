//! Deadlock prevention: wound-wait and wait-die (Rosenkrantz, Stearns and Lewis, 1978).
//!
//! All waits are ordered by age, so no cycle can form. A retry inherits the age of its first
//! attempt and eventually becomes the oldest, which prevents starvation.

use super::engine::Engine;
use super::transaction::Running;
use super::{Failure, Step, TransactionId};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Deadlocks {
    /// Searches the wait-for graph for a cycle and aborts one member.
    #[default]
    Detect,
    /// An older requester aborts the holder; a younger one waits.
    WoundWait,
    /// An older transaction waits; a younger one aborts itself.
    WaitDie,
}

impl Engine {
    pub fn handle(&mut self, deadlocks: Deadlocks) {
        self.deadlocks = deadlocks;
    }

    /// Gives a retry the age of its first attempt.
    pub fn keep_age(&mut self, id: TransactionId, first_try: TransactionId) {
        self.transactions[id.index()].first_try = Some(first_try);
    }

    /// The first of `blockers` that the policy forbids `id` to wait for.
    pub(super) fn forbidden(
        &self,
        id: TransactionId,
        others: &[TransactionId],
    ) -> Option<TransactionId> {
        let birth = |of: TransactionId| (self.transactions[of.index()].first_try.unwrap_or(of), of);
        others.iter().copied().find(|other| match self.deadlocks {
            Deadlocks::Detect => false,
            Deadlocks::WoundWait => birth(id) < birth(*other),
            Deadlocks::WaitDie => birth(id) > birth(*other),
        })
    }

    /// Aborts the younger of two transactions in place of a forbidden wait.
    pub(super) fn prevent(
        &mut self,
        id: TransactionId,
        running: Running,
        other: TransactionId,
    ) -> Step {
        if self.deadlocks == Deadlocks::WaitDie {
            return self.fail(id, Failure::Died(other));
        }
        self.explain_wound(other, id);
        match self.transactions[other.index()].running {
            Some(_) => self.failed.push((other, Failure::Wounded(id))),
            None => self.transactions[other.index()].untold = Some(Failure::Wounded(id)),
        }
        self.undo(other);
        self.proceed(id, running)
    }
}
