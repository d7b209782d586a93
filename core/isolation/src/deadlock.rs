//! Deadlock prevention: wound-wait and wait-die (Rosenkrantz, Stearns and Lewis, 1978).
//!
//! A deadlock is a cycle of transactions that wait for each other. Instead of searching for cycles,
//! these policies allow waits in only one direction of age, so that none can form. Where a wait
//! would go the other way, the younger transaction is aborted.
//!
//! For example, let the older T1 and the younger T2 each request a row that the other has locked.
//! Under wound-wait, T2 may wait for T1, but T1's request aborts ("wounds") T2. Under wait-die, T1
//! may wait for T2, but T2 aborts itself ("dies") at its request.
//!
//! A retry inherits the age of its first attempt and eventually becomes the oldest, which prevents
//! starvation.

use super::engine::Engine;
use super::transaction::ActiveStatement;
use super::{StatementStatus, TransactionId, TxnError};

/// How the engine keeps transactions from waiting for each other forever.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DeadlockPolicy {
    /// Searches the wait-for graph for a cycle and aborts one member.
    #[default]
    Detect,
    /// An older requester aborts the holder; a younger one waits.
    WoundWait,
    /// An older transaction waits; a younger one aborts itself.
    WaitDie,
}

impl Engine {
    pub fn set_deadlock_policy(&mut self, policy: DeadlockPolicy) {
        self.deadlock_policy = policy;
    }

    /// Gives a retry the age of its first attempt.
    pub fn inherit_age(&mut self, id: TransactionId, first_attempt: TransactionId) {
        self.transactions[id.index()].first_attempt = Some(first_attempt);
    }

    /// The first of `blockers` that the policy forbids `id` to wait for.
    pub(super) fn first_forbidden_blocker(
        &self,
        id: TransactionId,
        blockers: &[TransactionId],
    ) -> Option<TransactionId> {
        let start_order =
            |txn: TransactionId| (self.transactions[txn.index()].first_attempt.unwrap_or(txn), txn);
        blockers.iter().copied().find(|other| match self.deadlock_policy {
            DeadlockPolicy::Detect => false,
            DeadlockPolicy::WoundWait => start_order(id) < start_order(*other),
            DeadlockPolicy::WaitDie => start_order(id) > start_order(*other),
        })
    }

    /// Aborts the younger of the requester `id` and the lock holder `other`, in place of a
    /// forbidden wait. If the requester survives, its `active_statement` resumes.
    pub(super) fn abort_younger(
        &mut self,
        id: TransactionId,
        active_statement: ActiveStatement,
        other: TransactionId,
    ) -> StatementStatus {
        if self.deadlock_policy == DeadlockPolicy::WaitDie {
            return self.fail(id, TxnError::Died(other));
        }
        self.report_wound(other, id);
        // A victim with a statement in progress is blocked, and that statement fails. An idle
        // victim learns of the abort from its next statement.
        match self.transactions[other.index()].active_statement {
            Some(_) => self.fail_waiter(other, TxnError::Wounded(id)),
            None => self.transactions[other.index()].pending_failure = Some(TxnError::Wounded(id)),
        }
        self.roll_back(other);
        self.run_statement(id, active_statement)
    }
}
