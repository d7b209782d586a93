//! Lock waiting and distributed deadlocks.
//!
//! A shard acquires all locks of a branch at once, so every deadlock spans shards and is invisible
//! to each of them. The coordinator's timeout breaks it. Preparing shards in a global order
//! prevents deadlocks, at one round trip per shard.

use super::message::{Timer, Txn, What, Work};
use super::node::{Node, Out};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Locking {
    /// Vote no on a conflict.
    #[default]
    Refuse,
    Wait,
    /// Wait, and acquire locks in shard order.
    InOrder,
}

#[derive(Clone, Debug)]
pub(super) struct Waiter {
    from: NodeId,
    work: Rc<Work>,
    holder: Txn,
}

impl Node {
    /// Returns true if the branch is queued behind a lock.
    pub(super) fn waits(&mut self, from: NodeId, work: &Rc<Work>, turn: Out<'_, '_>) -> bool {
        if self.setting.locking == Locking::Refuse || self.books.has_seen(work.txn) {
            return false;
        }
        let holder = work.legs.iter().find_map(|leg| self.holder(leg));
        let Some(holder) = holder else { return false };
        if self.waiters.iter().all(|it| it.work.txn != work.txn) {
            self.waiters.push(Waiter { from, work: work.clone(), holder });
            self.note(work.txn, What::Waits(holder), turn);
        }
        true
    }

    /// Drops aborted waiters and retries the first whose blocker has finished.
    pub(super) fn wake(&mut self, turn: Out<'_, '_>) {
        self.waiters.retain(|it| !self.books.has_seen(it.work.txn));
        let is_free = |it: &Waiter| !self.books.promises.contains_key(&it.holder);
        let Some(at) = self.waiters.iter().position(is_free) else { return };
        let Waiter { from, work, .. } = self.waiters.remove(at);
        self.wake_soon(turn);
        self.prepare(from, &work, turn);
    }

    pub(super) fn wake_soon(&self, turn: Out<'_, '_>) {
        if !self.waiters.is_empty() {
            turn.arm(Timer::Wake, Span::ZERO);
        }
    }
}

/// The global waits-for graph. Used for metrics only; no node can see it.
#[derive(Clone, Debug, Default)]
pub(super) struct WaitsFor {
    /// Maps a waiter and shard to the lock holder.
    edges: BTreeMap<(Txn, NodeId), Txn>,
    /// Number of deadlocks; `None` if no transfer ever waited.
    pub(super) cycles: Option<u64>,
}

impl WaitsFor {
    pub(super) fn read(&mut self, txn: Txn, shard: NodeId, what: &What) {
        match what {
            What::Waits(holder) => {
                self.edges.insert((txn, shard), *holder);
                self.cycles = Some(self.cycles.unwrap_or(0) + u64::from(self.leads(*holder, txn)));
            }
            What::Prepared | What::Refused(_) => {
                self.edges.remove(&(txn, shard));
            }
            What::Decided(_) | What::Applied(..) | What::Dropped => {
                self.edges.retain(|(waiter, _), holder| *waiter != txn && *holder != txn);
            }
            _ => {}
        }
    }

    pub(super) fn forget(&mut self, shard: NodeId) {
        self.edges.retain(|(_, at), _| *at != shard);
    }

    fn leads(&self, from: Txn, to: Txn) -> bool {
        let (mut reached, mut at) = (Vec::from([from]), 0);
        while let Some(next) = reached.get(at).copied() {
            for ((waiter, _), holder) in self.edges.iter() {
                if *waiter == next && !reached.contains(holder) {
                    reached.push(*holder);
                }
            }
            at += 1;
        }
        reached.contains(&to)
    }

    /// One edge of a current cycle, if any.
    pub(super) fn deadlock(&self) -> Option<(Txn, Txn)> {
        let mut edges = self.edges.iter().map(|((waiter, _), holder)| (*waiter, *holder));
        edges.find(|(waiter, holder)| self.leads(*holder, *waiter))
    }
}
