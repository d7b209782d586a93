//! Transfers that wait for locks in place of voting no, and the deadlocks that come of it.
//!
//! A shard takes all locks of a transfer at once, so each deadlock spans shards and none of them can see it. The coordinator's
//! timeout ends it. If shards are asked one after the other in one order there is none, at the price of a round trip for each.

use super::message::{Timer, Txn, What, Work};
use super::node::{Node, Out};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span};

/// What a transfer does that finds a lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Locking {
    /// The shard votes no.
    #[default]
    Refuse,
    /// It waits.
    Wait,
    /// It waits, and all take their locks in the order of the shards.
    InOrder,
}

/// A part that waits for a lock.
#[derive(Clone, Debug)]
pub(super) struct Waiter {
    from: NodeId,
    work: Rc<Work>,
    holder: Txn,
}

impl Node {
    /// Lets a part wait if one of its accounts is locked; true if it does.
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

    /// Takes the first waiter whose holder has gone, and forgets those that were aborted.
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

/// Who waits for whom, on all shards together: only an observer has this graph.
#[derive(Clone, Debug, Default)]
pub(super) struct WaitsFor {
    /// For a transfer at a shard, the holder of the lock.
    edges: BTreeMap<(Txn, NodeId), Txn>,
    /// How many deadlocks there were; nothing if nobody ever waited.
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

    /// A shard has lost its memory.
    pub(super) fn forget(&mut self, shard: NodeId) {
        self.edges.retain(|(_, at), _| *at != shard);
    }

    /// True if one transfer waits for another one, perhaps through others.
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

    /// Two transfers of a deadlock, if there is one now.
    pub(super) fn deadlock(&self) -> Option<(Txn, Txn)> {
        let mut edges = self.edges.iter().map(|((waiter, _), holder)| (*waiter, *holder));
        edges.find(|(waiter, holder)| self.leads(*holder, *waiter))
    }
}
