//! The participant role: prepares branches, holds their locks until the decision, and executes saga
//! steps.

use super::books::{Kept, Mark, Promise};
use super::bugs::Bug;
use super::message::{End, Leg, Message, Timer, Txn, What, Work};
use super::moving::Place;
use super::node::{Node, Out};
use super::spec::Protocol;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

impl Node {
    pub(super) fn holder(&self, leg: &Leg) -> Option<Txn> {
        let is_blind = self.has(Bug::MoveLocked) && leg.goes_to().is_some();
        self.books.holder(leg.account).filter(|_| !is_blind)
    }

    pub(super) fn hinders(&self, work: &Work) -> Option<End> {
        let locks = !self.has(Bug::UnlockAtPrepare);
        for leg in &*work.legs {
            if locks && self.holder(leg).is_some() {
                return Some(End::Conflict);
            }
            let Some(account) = self.books.accounts.get(&leg.account) else {
                return match leg.place {
                    Place::Arrives(_) => None,
                    _ if self.books.left.contains_key(&leg.account) => Some(End::Moved),
                    _ => Some(End::Missing),
                };
            };
            if work.start > 0 && account.stamp > work.start {
                return Some(End::Conflict);
            }
            if leg.by < 0 && account.balance + leg.by < 0 {
                return Some(End::Short);
            }
        }
        None
    }

    pub(super) fn prepare(&mut self, from: NodeId, work: &Rc<Work>, turn: Out<'_, '_>) {
        let txn = work.txn;
        if self.books.promises.contains_key(&txn) {
            turn.fence();
            return self.send_vote(from, txn, End::Committed, turn);
        }
        if self.setting.protocol == Protocol::Parallel && self.books.outcomes.contains_key(&txn) {
            return self.recall(from, txn, turn);
        }
        if self.waits(from, work, turn) {
            return;
        }
        let late = self.books.has_seen(txn).then_some(End::Late);
        if let Some(why) = late.or_else(|| self.hinders(work)) {
            if self.setting.protocol == Protocol::Parallel {
                // Other participants act on this no vote, so it must survive a crash.
                self.force(Kept::Dropped(txn, true), turn);
            }
            self.books.see(txn);
            if why == End::Moved {
                self.redirect(work, turn);
            }
            self.send_vote(from, txn, why, turn);
            return self.note(txn, What::Refused(why), turn);
        }
        let (work, stamp) = (self.books.filled(work), self.promise_stamp(turn.wall));
        let promise = Kept::Promised(Promise { work, since: turn.now, stamp });
        if self.has(Bug::PrepareUnlogged) {
            self.books.write(&promise);
        } else {
            self.force(promise, turn);
        }
        turn.arm(Timer::Doubt(txn), self.setting.timeout.scaled(200));
        self.send_vote(from, txn, End::Committed, turn);
        self.note(txn, What::Prepared, turn);
    }

    /// Whether other nodes may query this shard for the outcome.
    fn decides(&self, work: &Work, turn: Out<'_, '_>) -> bool {
        match self.setting.protocol {
            Protocol::Parallel | Protocol::Calvin => true,
            Protocol::Percolator => work.decider == turn.id,
            _ => false,
        }
    }

    pub(super) fn decide(
        &mut self,
        from: NodeId,
        txn: Txn,
        (commit, stamp): (bool, u64),
        turn: Out<'_, '_>,
    ) {
        let ended = self.end(txn, (commit, stamp), turn);
        let is_known = ended.is_some();
        if commit && !is_known {
            turn.fence();
        } else if !is_known {
            // The abort may have overtaken the prepare, which must then be rejected.
            self.books.see(txn);
        }
        let counts = match self.setting.protocol {
            Protocol::Parallel => false,
            Protocol::Percolator => {
                self.books.outcomes.contains_key(&txn) || self.has(Bug::PrimaryLast)
            }
            _ => true,
        };
        if commit && counts {
            // A primary may have aborted in the meantime.
            let ok = is_known || self.books.outcomes.get(&txn) != Some(&None);
            self.send(from, Message::Done(txn, ok), turn);
        }
        if let Some(what) = ended {
            self.note(txn, what, turn);
        }
    }

    /// Commits or aborts a prepared branch. Returns the event to emit, or `None` if it was not
    /// prepared.
    pub(super) fn end(
        &mut self,
        txn: Txn,
        (commit, stamp): (bool, u64),
        turn: Out<'_, '_>,
    ) -> Option<What> {
        let work = self.books.promises.get(&txn)?.work.clone();
        turn.disarm(Timer::Doubt(txn));
        self.recalled.remove(&txn);
        self.wake_soon(turn);
        let decides = self.decides(&work, turn);
        if !commit {
            self.jot(Kept::Dropped(txn, decides), turn);
            return Some(What::Dropped);
        }
        let applied = Kept::Applied(txn, stamp, decides);
        let of_primary = self.setting.protocol == Protocol::Percolator && !decides;
        if of_primary || matches!(self.setting.protocol, Protocol::Parallel | Protocol::Calvin) {
            // No forced write is needed: the prepare record stands until this one is durable.
            self.jot(applied, turn);
        } else {
            self.force(applied, turn);
        }
        let by = work.legs.iter().map(|leg| leg.by).sum();
        Some(What::Applied(by, self.books.least(&work.legs)))
    }

    /// Queries the outcome, or aborts if this shard is the Percolator primary.
    pub(super) fn doubt(&mut self, txn: Txn, turn: Out<'_, '_>) {
        let Some(work) = self.books.promises.get(&txn).map(|it| it.work.clone()) else { return };
        if self.setting.protocol == Protocol::Parallel {
            return self.ask_others(&work, turn);
        }
        if self.setting.protocol == Protocol::Calvin {
            turn.arm(Timer::Doubt(txn), self.setting.timeout);
            self.ask_unread(txn, turn);
            return self.note(txn, What::Doubted, turn);
        }
        if self.decides(&work, turn) {
            if let Some(what) = self.end(txn, (false, 0), turn) {
                self.note(txn, what, turn);
            }
            return;
        }
        turn.arm(Timer::Doubt(txn), self.setting.timeout);
        self.send(work.decider, Message::Doubt(txn), turn);
        self.note(txn, What::Doubted, turn);
    }

    /// Applies an operator's decision to all prepared branches, which may violate atomicity.
    pub(super) fn resolve(&mut self, commit: bool, turn: Out<'_, '_>) {
        let all: Vec<Txn> = self.books.promises.keys().copied().collect();
        if all.is_empty() {
            return self.note(Txn::NONE, What::NoDoubt, turn);
        }
        let mut ended = Vec::new();
        self.begin_batch();
        for txn in all {
            self.note(txn, What::ByHand(commit), turn);
            ended.extend(self.end(txn, (commit, 0), turn).map(|what| (txn, what)));
        }
        self.end_batch(turn);
        for (txn, what) in ended {
            self.note(txn, what, turn);
        }
    }

    /// Commits a saga step immediately. Idempotent.
    pub(super) fn do_step(&mut self, from: NodeId, work: &Rc<Work>, turn: Out<'_, '_>) {
        let txn = work.txn;
        match self.books.marks.get(&work.step()) {
            Some(Mark::Done) => {
                turn.fence();
                return self.send(from, Message::Stepped(work.step(), End::Committed), turn);
            }
            Some(Mark::Undone) => {
                turn.fence();
                return self.send(from, Message::Stepped(work.step(), End::Late), turn);
            }
            None => {}
        }
        if let Some(why) = self.hinders(work) {
            // Log the rejection, or a duplicate could succeed once funds arrive.
            self.force(Kept::Undone(work.clone()), turn);
            self.send(from, Message::Stepped(work.step(), why), turn);
            return self.note(txn, What::Refused(why), turn);
        }
        self.force(Kept::Stepped(work.clone()), turn);
        self.send(from, Message::Stepped(work.step(), End::Committed), turn);
        let by = work.legs.iter().map(|leg| leg.by).sum();
        self.note(txn, What::Applied(by, self.books.least(&work.legs)), turn);
    }

    /// Undoes a saga step, or bars it if it has not run. Idempotent.
    pub(super) fn undo_step(&mut self, from: NodeId, work: &Rc<Work>, turn: Out<'_, '_>) {
        let txn = work.txn;
        let mark = self.books.marks.get(&work.step()).copied();
        if mark == Some(Mark::Undone) && !self.has(Bug::UndoTwice) {
            turn.fence();
            return self.send(from, Message::Undone(work.step()), turn);
        }
        self.force(Kept::Undone(work.clone()), turn);
        self.send(from, Message::Undone(work.step()), turn);
        if mark.is_some() {
            let by: i64 = work.legs.iter().map(|leg| leg.by).sum();
            self.note(txn, What::Undone(-by, self.books.least(&work.legs)), turn);
        }
    }
}
