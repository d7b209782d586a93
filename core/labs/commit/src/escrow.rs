//! Coordination-free withdrawals. Every shard holds a share of account 1 and credits its local
//! accounts from it in one write.
//!
//! Shards gossip grow-only counters, which tolerate loss and duplication. Under `counters`, a shard
//! pays while it believes that the global balance suffices, so the account can be overdrawn. Under
//! `escrow`, it pays only from its own share and grants part of it to shards that run low: a
//! bounded counter (Balegas et al., 2015). A withdrawal may then fail although other shards have
//! funds.

use super::books::{Books, Kept};
use super::message::{End, Message, Timer, Transfer, Txn, What};
use super::node::{Node, Out};
use super::spec::Protocol;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Span};

/// Account 1 in scenarios, which count from 1.
pub const STOCK: u32 = 0;
const SOONEST: Span = Span::millis(20);

/// Grow-only counters that a shard keeps for one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Peer {
    /// Total withdrawn at the peer.
    pub sold: i64,
    /// Total granted to the peer.
    pub given: i64,
    /// Total received from the peer.
    pub got: i64,
}

/// One shard's view of the shared account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Tally {
    pub share: i64,
    pub sold: i64,
    pub heard: i64,
    /// Grants sent minus grants received.
    pub lent: i64,
}

impl Books {
    #[must_use]
    pub fn tally(&self) -> Tally {
        Tally {
            share: self.accounts.get(&STOCK).map_or(0, |it| it.balance),
            sold: self.sold,
            heard: self.peers.values().map(|peer| peer.sold).sum(),
            lent: self.peers.values().map(|peer| peer.given - peer.got).sum(),
        }
    }
}

impl Node {
    pub(super) fn sell(&mut self, from: NodeId, transfer: &Rc<Transfer>, turn: Out<'_, '_>) {
        let (txn, tally) = (transfer.txn, self.books.tally());
        let left = match self.setting.protocol {
            Protocol::Escrow => tally.share,
            _ => self.setting.stock - tally.sold - tally.heard,
        };
        let (taken, added) = match *transfer.legs {
            [taken, added] if taken.account == STOCK => (-taken.by, added),
            _ => return,
        };
        if taken > left {
            self.answer(from, txn, End::Short, turn);
            return self.note(txn, What::Refused(End::Short), turn);
        }
        self.force(Kept::Sold(transfer.clone()), turn);
        self.answer(from, txn, End::Committed, turn);
        self.note(txn, What::Applied(0, self.books.least(&[added])), turn);
        self.note_tally(turn);
    }

    pub(super) fn note_tally(&mut self, turn: Out<'_, '_>) {
        self.note(Txn::NONE, What::Tallied(Rc::new(self.books.tally())), turn);
    }

    pub(super) fn reconcile_later(&self, turn: Out<'_, '_>) {
        turn.arm(Timer::Reconcile, self.setting.timeout.max(SOONEST));
    }

    pub(super) fn gossip(&mut self, turn: Out<'_, '_>) {
        self.reconcile_later(turn);
        turn.fence();
        for shard in &*self.setting.shards.clone() {
            if *shard != turn.id {
                self.send_counters(*shard, turn);
            }
        }
    }

    fn send_counters(&mut self, to: NodeId, turn: Out<'_, '_>) {
        let peer = self.books.peers.get(&to).copied().unwrap_or_default();
        self.send(to, Message::Counters(Rc::new((self.books.tally(), peer))), turn);
    }

    /// Merges a peer's counters and, under escrow, grants it funds if its share is under half of
    /// ours.
    pub(super) fn reconcile(&mut self, from: NodeId, counters: (Tally, Peer), turn: Out<'_, '_>) {
        let (theirs, of_us) = counters;
        let known = self.books.peers.get(&from).copied().unwrap_or_default();
        let mut peer =
            Peer { sold: known.sold.max(theirs.sold), got: known.got.max(of_us.given), ..known };
        // Grants in flight count toward the peer's share.
        let (own, other) = (self.books.tally().share, theirs.share + known.given - of_us.got);
        if self.setting.protocol == Protocol::Escrow && other < own / 2 {
            peer.given += (own - other) / self.setting.shards.len() as i64;
        }
        if peer == known {
            return;
        }
        self.jot(Kept::Reconciled(from, Rc::new(peer)), turn);
        if peer.given > known.given {
            self.send_counters(from, turn);
        }
        self.note_tally(turn);
    }
}
