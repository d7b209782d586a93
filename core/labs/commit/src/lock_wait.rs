//! Lock waiting and distributed deadlocks.
//!
//! A branch is one shard's part of a bank transfer; each of its legs locks one account.
//!
//! A shard acquires all locks of a branch at once, so every deadlock spans shards and is invisible
//! to each of them. The coordinator's timeout breaks it. Preparing shards in a global order
//! prevents deadlocks, at one round trip per shard.

use super::message::{AttemptId, BankEventKind, Timer, TxnBranch};
use super::node::{BankNode, Ctx};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LockPolicy {
    /// Vote no on a conflict.
    #[default]
    NoWait,
    Wait,
    /// Wait, and acquire locks in shard order.
    Ordered,
}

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
        if self.settings.locking == LockPolicy::NoWait || self.state.has_seen(branch.txn) {
            return false;
        }
        let holder = branch.legs.iter().find_map(|leg| self.state.lock_holder(leg.account));
        let Some(holder) = holder else { return false };
        if self.waiters.iter().all(|it| it.branch.txn != branch.txn) {
            self.waiters.push(LockWaiter { from, branch: branch.clone(), holder });
            self.emit(branch.txn, BankEventKind::LockWait(holder), ctx);
        }
        true
    }

    /// Drops aborted waiters and retries the first whose blocker has finished.
    pub(super) fn wake_next_waiter(&mut self, ctx: Ctx<'_, '_>) {
        // `has_seen` is true once this attempt, or a later one by the same client, has prepared or
        // aborted on this shard. Merely waiting does not count.
        self.waiters.retain(|it| !self.state.has_seen(it.branch.txn));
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

/// The global waits-for graph. Used for metrics only; no node can see it.
#[derive(Clone, Debug, Default)]
pub(super) struct WaitsForGraph {
    /// Maps a waiter and shard to the lock holder.
    edges: BTreeMap<(AttemptId, NodeId), AttemptId>,
    /// Number of deadlocks; `None` if no transfer ever waited.
    pub(super) deadlock_count: Option<u64>,
}

impl WaitsForGraph {
    pub(super) fn observe(&mut self, txn: AttemptId, shard: NodeId, kind: &BankEventKind) {
        match kind {
            BankEventKind::LockWait(holder) => {
                self.edges.insert((txn, shard), *holder);
                self.deadlock_count =
                    Some(self.deadlock_count.unwrap_or(0) + u64::from(self.has_path(*holder, txn)));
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

    pub(super) fn remove_shard(&mut self, shard: NodeId) {
        self.edges.retain(|(_, edge_shard), _| *edge_shard != shard);
    }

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

    /// One (waiter, holder) edge of a current cycle, if any.
    pub(super) fn deadlock(&self) -> Option<(AttemptId, AttemptId)> {
        let mut edges = self.edges.iter().map(|((waiter, _), holder)| (*waiter, *holder));
        edges.find(|(waiter, holder)| self.has_path(*holder, *waiter))
    }
}
