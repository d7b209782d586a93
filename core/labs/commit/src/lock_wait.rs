//! Waiting for locks, and the distributed deadlocks that result. The crate root defines the terms.
//!
//! By default, a shard votes no when a branch meets a lock, and the client retries. Under the other
//! policies, the shard queues the branch and tries it again when the lock's holder finishes.
//!
//! A shard acquires all locks of a branch at once, so every deadlock spans shards and is invisible
//! to each of them. For example, transfer A holds an account on n1 and waits on n2, while B holds
//! the account on n2 and waits on n1. Each shard sees just one ordinary wait, and only the
//! coordinator's timeout ends the deadlock. Preparing the shards in a global order prevents this,
//! at the price of one round trip per shard.

use super::message::{AttemptId, BankEventKind, Timer, TxnBranch};
use super::node::{BankNode, Ctx};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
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
pub(super) struct LockWaiter {
    /// The sender of the blocked prepare request.
    from: NodeId,
    branch: Rc<TxnBranch>,
    holder: AttemptId,
}

impl BankNode {
    /// Returns true if the branch is queued behind a lock.
    pub(super) fn wait_if_locked(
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

    /// Drops aborted waiters and retries the first whose blocker has finished.
    pub(super) fn wake_next_waiter(&mut self, ctx: Ctx<'_, '_>) {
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

    pub(super) fn schedule_lock_waiter_wakeup(&self, ctx: Ctx<'_, '_>) {
        if !self.waiters.is_empty() {
            ctx.set_timer(Timer::WakeWaiters, Duration::ZERO);
        }
    }
}

/// An edge of the waits-for graph.
#[derive(Clone, Copy, Debug)]
pub(super) struct LockWait {
    pub(super) waiter: AttemptId,
    pub(super) holder: AttemptId,
}

/// The global waits-for graph. Used for metrics only; no node can see it.
#[derive(Clone, Debug, Default)]
pub(super) struct WaitsForGraph {
    /// Maps a waiter and shard to the lock holder.
    edges: BTreeMap<(AttemptId, NodeId), AttemptId>,
    /// Number of deadlocks; `None` if no transfer ever waited.
    pub(super) deadlock_count: Option<u64>,
}

impl WaitsForGraph {
    /// Updates the graph for an event that `shard` emitted about `txn`.
    pub(super) fn observe(&mut self, txn: AttemptId, shard: NodeId, kind: &BankEventKind) {
        match kind {
            BankEventKind::LockWait(holder) => {
                self.edges.insert((txn, shard), *holder);
                let closes_cycle = self.has_path(*holder, txn);
                *self.deadlock_count.get_or_insert(0) += u64::from(closes_cycle);
            }
            BankEventKind::Prepared | BankEventKind::Rejected(_) => {
                self.edges.remove(&(txn, shard));
            }
            BankEventKind::Decided { .. }
            | BankEventKind::Applied { .. }
            | BankEventKind::Aborted => {
                self.edges.retain(|(waiter, _), holder| *waiter != txn && *holder != txn);
            }
            _ => {}
        }
    }

    /// Forgets the waits on a shard that has lost its queue in a crash or failover.
    pub(super) fn remove_shard(&mut self, shard: NodeId) {
        self.edges.retain(|(_, edge_shard), _| *edge_shard != shard);
    }

    /// Whether `from` waits for `to`, directly or indirectly. This is a breadth-first search.
    fn has_path(&self, from: AttemptId, to: AttemptId) -> bool {
        let (mut reached, mut index) = (Vec::from([from]), 0);
        while let Some(next) = reached.get(index).copied() {
            for ((waiter, _), holder) in self.edges.iter() {
                if *waiter == next && !reached.contains(holder) {
                    reached.push(*holder);
                }
            }
            index += 1;
        }
        reached.contains(&to)
    }

    /// One edge of a current cycle, if there is any.
    pub(super) fn deadlock(&self) -> Option<LockWait> {
        let mut waits =
            self.edges.iter().map(|(&(waiter, _), &holder)| LockWait { waiter, holder });
        waits.find(|wait| self.has_path(wait.holder, wait.waiter))
    }
}
