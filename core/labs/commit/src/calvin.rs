//! Calvin's deterministic scheduler (Thomson et al., 2012). Shards grant locks in sequence order,
//! so conflicts cause neither deadlocks nor aborts.
//!
//! Each debited shard broadcasts whether it has the funds, and every participant derives the
//! outcome. This is a read result, not a vote, and needs no sync: replaying the same order after a
//! crash reproduces it.

use super::books::{Kept, Promise};
use super::message::{End, Message, Timer, Transfer, Txn, What};
use super::node::{Node, Out};
use super::sequencer::Ordered;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

impl Node {
    /// Debited shards whose read result has not arrived.
    fn unread(&self, transfer: &Transfer) -> Vec<NodeId> {
        let mut shards = self.setting.payers(&transfer.legs);
        let heard = self.covered.get(&transfer.txn);
        shards.retain(|shard| heard.is_none_or(|heard| !heard.contains_key(shard)));
        shards
    }

    /// Whether the transfer commits; `None` while reads are missing. Assumes that `this_node` has
    /// sufficient funds.
    fn outcome(&self, transfer: &Transfer, own: NodeId) -> Option<bool> {
        if self.covered.get(&transfer.txn).is_some_and(|heard| heard.values().any(|it| !it)) {
            return Some(false);
        }
        self.unread(transfer).iter().all(|shard| *shard == own).then_some(true)
    }

    /// Accepts a transfer from the sequencer, tolerating duplicates and reordering.
    pub(super) fn enqueue(&mut self, ordered: Rc<Ordered>, turn: Out<'_, '_>) {
        let txn = ordered.transfer.txn;
        if let Some(outcome) = self.books.outcomes.get(&txn).copied() {
            turn.fence();
            return self.send(ordered.sequencer, Message::Done(txn, outcome.is_some()), turn);
        }
        if ordered.number <= self.books.stamps {
            self.ask_unread(txn, turn);
        } else if let Some(&(_, before)) = ordered.after.iter().find(|it| it.0 == turn.id) {
            self.ahead.insert(before, ordered);
        }
        self.schedule(turn);
    }

    pub(super) fn hear_read(&mut self, from: NodeId, txn: Txn, has: bool, turn: Out<'_, '_>) {
        if let Some(open) = self.open.get(&txn) {
            self.covered.entry(txn).or_default().insert(from, has);
            if let Some(commit) = self.outcome(&open.transfer, turn.id) {
                self.report(txn, commit, turn);
            }
        } else if self.setting.shards.contains(&turn.id) && !self.books.outcomes.contains_key(&txn)
        {
            self.covered.entry(txn).or_default().insert(from, has);
            self.schedule(turn);
        }
    }

    pub(super) fn ask_unread(&mut self, txn: Txn, turn: Out<'_, '_>) {
        let Some(ordered) = self.books.queue.iter().find(|it| it.transfer.txn == txn) else {
            return;
        };
        for shard in self.unread(&ordered.transfer) {
            if shard != turn.id {
                self.send(shard, Message::Reread(txn), turn);
            }
        }
    }

    /// Stays silent if this shard has not executed the read yet.
    pub(super) fn reread(&mut self, from: NodeId, txn: Txn, turn: Out<'_, '_>) {
        let ended = self.books.outcomes.get(&txn).map(Option::is_some);
        if let Some(has) = ended.or(self.books.promises.get(&txn).map(|_| true)) {
            self.send(from, Message::Covered(txn, has), turn);
        }
    }

    /// Executes every unblocked transfer in one batched write. Read results do not wait for that
    /// write; acknowledgments do.
    pub(super) fn schedule(&mut self, turn: Out<'_, '_>) {
        self.begin_batch();
        while let Some(next) = self.ahead.remove(&self.books.stamps) {
            self.jot(Kept::Queued(next), turn);
        }
        let (mut wanted, mut notes, mut ended) = (Vec::new(), Vec::new(), Vec::new());
        let (setting, own) = (self.setting.clone(), turn.id);
        for ordered in self.books.queue.clone() {
            let accounts = ordered.transfer.legs.iter().map(|leg| leg.account);
            let accounts = accounts.filter(|account| setting.shard(*account) == own);
            let waits = accounts.clone().any(|account| wanted.contains(&account));
            if !waits && let Some(commit) = self.execute(&ordered, &mut notes, turn) {
                self.covered.remove(&ordered.transfer.txn);
                ended.push((ordered.sequencer, Message::Done(ordered.transfer.txn, commit)));
            } else {
                wanted.extend(accounts);
            }
        }
        self.end_batch(turn);
        for (sequencer, done) in ended {
            self.send(sequencer, done, turn);
        }
        for (txn, what) in notes {
            self.note(txn, what, turn);
        }
    }

    /// Advances an unblocked transfer. Returns whether it committed, or `None` if it is unfinished.
    fn execute(
        &mut self,
        ordered: &Ordered,
        notes: &mut Vec<(Txn, What)>,
        turn: Out<'_, '_>,
    ) -> Option<bool> {
        let (txn, own) = (ordered.transfer.txn, turn.id);
        if !self.books.promises.contains_key(&txn) {
            let parts = self.parts(&ordered.transfer, None, 0);
            let (_, work, _) = parts.into_iter().find(|part| part.0 == own)?;
            let has = match self.hinders(&work) {
                Some(End::Conflict) => return None,
                why => why.is_none(),
            };
            if work.legs.iter().any(|leg| leg.by < 0) {
                for to in work.shards.iter().filter(|it| **it != own).chain([&ordered.sequencer]) {
                    self.send(*to, Message::Covered(txn, has), turn);
                }
            }
            if !has {
                self.jot(Kept::Dropped(txn, true), turn);
                notes.push((txn, What::Refused(End::Short)));
                return Some(false);
            }
            self.jot(Kept::Promised(Promise { work, since: turn.now, stamp: 0 }), turn);
            turn.arm(Timer::Doubt(txn), self.setting.timeout);
            notes.push((txn, What::Prepared));
        }
        let commit = self.outcome(&ordered.transfer, own)?;
        notes.extend(self.end(txn, (commit, ordered.number), turn).map(|what| (txn, what)));
        Some(commit)
    }
}
