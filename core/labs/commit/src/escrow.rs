//! No coordination: every shard has a share of account 1, the stock, and pays its own accounts from that with one write.
//!
//! Shards reconcile later, by counters that only grow, so a message may be lost or come twice. With `counters` a shard pays as long
//! as it believes that anything is left anywhere, and the stock can be oversold. With `escrow` it pays from its own share only, and
//! grants some of it to shards that run low: a bounded counter (Balegas and others, 2015). Then a client may be refused although
//! there is money elsewhere.

use super::books::{Books, Kept};
use super::message::{End, Message, Timer, Transfer, Txn, What};
use super::node::{Node, Out};
use super::spec::Protocol;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Span};

/// The account that is shared.
pub const STOCK: u32 = 0;
/// Shards reconcile once a timeout, and not more often than this.
const SOONEST: Span = Span::millis(20);

/// What a shard knows of another one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Peer {
    /// What that one has paid out.
    pub sold: i64,
    /// What this one has granted to it.
    pub given: i64,
    /// What this one has got from it.
    pub got: i64,
}

/// How the stock stands at a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Tally {
    /// Its share.
    pub share: i64,
    /// What it has paid out.
    pub sold: i64,
    /// What it knows the others to have paid out.
    pub heard: i64,
    /// What it has granted, less what it has got.
    pub lent: i64,
}

impl Books {
    /// How the stock stands here.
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

    /// Tells all other shards its counters.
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

    /// Merges the counters of another shard: its own, and what it knows of this one.
    pub(super) fn reconcile(&mut self, from: NodeId, counters: (Tally, Peer), turn: Out<'_, '_>) {
        let (theirs, of_us) = counters;
        let known = self.books.peers.get(&from).copied().unwrap_or_default();
        let mut peer =
            Peer { sold: known.sold.max(theirs.sold), got: known.got.max(of_us.given), ..known };
        // A grant that is still on its way counts as theirs.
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
