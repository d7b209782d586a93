//! Waiting for locks, and the distributed deadlocks that result. The crate root defines the terms.
//!
//! By default, a shard votes no when a branch meets a lock, and the client retries. Under the other
//! policies, the shard queues the branch and tries it again when the lock's holder finishes.
//!
//! A shard acquires all locks of a branch at once, so every deadlock spans shards and is invisible
//! to each of them. For example, transfer A holds an account on n1 and waits on n2, while B holds
//! the account on n2 and waits on n1. Each shard sees just one ordinary wait, and only the
//! coordinator's timeout ends the deadlock. Preparing the shards in a global order prevents this,
//! at the price of one round trip per shard. `waits_for.rs` counts the deadlocks.

use super::message::{AttemptId, BankEventKind, Timer, TxnBranch};
use super::node::{BankNode, Ctx};
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId};

/// What a shard does with a branch that needs a locked account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LockPolicy {
    /// Vote no on a conflict.
    #[default]
    NoWait,
    /// Wait for the lock, at the risk of a deadlock.
    Wait,
    /// Wait, and acquire locks in shard order.
    Ordered,
}

/// A prepare request that is queued behind a lock.
#[derive(Clone, Debug)]
pub(crate) struct LockWaiter {
    /// The sender of the blocked prepare request.
    from: NodeId,
    branch: Rc<TxnBranch>,
    holder: AttemptId,
}

impl BankNode {
    /// Returns true if the branch is queued behind a lock.
    pub(crate) fn wait_if_locked(
        &mut self,
        from: NodeId,
        branch: &Rc<TxnBranch>,
        ctx: Ctx<'_, '_>,
    ) -> bool {
        // A stale attempt is about to be rejected, so it has nothing to wait for.
        if self.settings.locking == LockPolicy::NoWait || self.state.has_seen(branch.txn) {
            return false;
        }
        let holder = branch.legs.iter().find_map(|leg| self.state.lock_holder(leg.account));
        let Some(holder) = holder else { return false };
        // A duplicate request keeps the place of the first in the queue.
        if self.waiters.iter().all(|waiter| waiter.branch.txn != branch.txn) {
            self.waiters.push(LockWaiter { from, branch: branch.clone(), holder });
            self.emit(branch.txn, BankEventKind::LockWait(holder), ctx);
        }
        true
    }

    /// Drops aborted waiters and retries the first whose blocker has finished. The queue is not
    /// fair: a waiter that meets another lock goes to the back.
    pub(crate) fn wake_next_waiter(&mut self, ctx: Ctx<'_, '_>) {
        // `has_seen` is true once this attempt, or a later one by the same client, has prepared or
        // aborted on this shard. Merely waiting does not count.
        self.waiters.retain(|waiter| !self.state.has_seen(waiter.branch.txn));
        let is_unblocked = |waiter: &LockWaiter| !self.state.prepared.contains_key(&waiter.holder);
        let Some(index) = self.waiters.iter().position(is_unblocked) else { return };
        let LockWaiter { from, branch, .. } = self.waiters.remove(index);
        // The remaining waiters are retried one per timer event.
        self.schedule_lock_waiter_wakeup(ctx);
        self.prepare(from, &branch, ctx);
    }

    pub(crate) fn schedule_lock_waiter_wakeup(&self, ctx: Ctx<'_, '_>) {
        if !self.waiters.is_empty() {
            ctx.set_timer(Timer::WakeWaiters, Duration::ZERO);
        }
    }
}
