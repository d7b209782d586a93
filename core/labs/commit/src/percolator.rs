//! Percolator's commit protocol (Peng and Dabek, 2010). The coordinator logs nothing.
//!
//! Invariant: a transfer is committed exactly when its primary, the first shard, has logged the
//! commit. A shard rejects the prewrite if an account changed after the start timestamp. The client
//! gets its response once the primary commits; secondaries commit asynchronously.
//!
//! In the paper, later transactions clean up abandoned locks. Here a secondary queries the primary
//! on a timer, and the primary aborts expired locks.

use super::books::Kept;
use super::bugs::Bug;
use super::message::{End, Message, Purpose, Timer, Transfer, Txn, What};
use super::node::{Node, Out};
use super::open::{Open, Phase};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

impl Node {
    pub(super) fn begin_stamped(
        &mut self,
        from: NodeId,
        transfer: Rc<Transfer>,
        is_new: bool,
        turn: Out<'_, '_>,
    ) {
        let txn = transfer.txn;
        let parts = if is_new { Vec::new() } else { self.parts(&transfer, None, 0) };
        self.open.insert(txn, Open { transfer, from, parts, phase: Phase::Asking, stamp: 0 });
        if is_new {
            self.ask_stamp(txn, Phase::Starting, turn);
        } else {
            self.waited_stamped(txn, turn);
        }
    }

    pub(super) fn ask_stamp(&mut self, txn: Txn, phase: Phase, turn: Out<'_, '_>) {
        let Some(open) = self.open.get_mut(&txn) else { return };
        open.phase = phase;
        let purpose = if phase == Phase::Starting { Purpose::Start } else { Purpose::Commit };
        let Some(oracle) = self.setting.oracle else {
            return self.stamped(txn, self.hybrid_now(turn.wall), purpose, turn);
        };
        self.send(oracle, Message::Stamp(txn, purpose), turn);
        turn.arm(Timer::Waited(txn), self.setting.timeout);
    }

    pub(super) fn stamped(&mut self, txn: Txn, stamp: u64, purpose: Purpose, turn: Out<'_, '_>) {
        let Some(open) = self.open.get(&txn) else { return };
        match open.phase {
            Phase::Starting => {
                let parts = self.parts(&open.transfer.clone(), None, stamp);
                if let Some(open) = self.open.get_mut(&txn) {
                    open.parts = parts;
                }
                self.ask_all(txn, turn);
            }
            // Ignore a duplicate of the start timestamp.
            Phase::Stamping if purpose == Purpose::Commit => self.commit_at(txn, stamp, turn),
            _ => {}
        }
    }

    pub(super) fn commit_stamped(&mut self, txn: Txn, stamp: u64, turn: Out<'_, '_>) {
        let late = self.has(Bug::PrimaryLast);
        let Some(open) = self.open.get_mut(&txn) else { return };
        open.stamp = stamp;
        let others = late && open.parts.len() > 1;
        open.phase = if others { Phase::CommittingOthers } else { Phase::Committing };
        self.tell_parts(txn, !others, turn);
        turn.arm(Timer::Waited(txn), self.setting.timeout);
    }

    /// Sends the commit to either the primary or the secondaries.
    fn tell_parts(&mut self, txn: Txn, primary: bool, turn: Out<'_, '_>) {
        let Some(open) = self.open.get(&txn) else { return };
        let stamp = open.stamp;
        let shards: Vec<NodeId> = open.parts.iter().map(|part| part.0).collect();
        let told = if primary { &shards[..1] } else { &shards[1..] };
        for shard in told {
            self.send(*shard, Message::Decide(txn, true, stamp), turn);
        }
    }

    pub(super) fn primary_done(&mut self, from: NodeId, txn: Txn, ok: bool, turn: Out<'_, '_>) {
        let Some(open) = self.open.get_mut(&txn) else { return };
        let client = open.from;
        let is_primary = open.parts.first().is_some_and(|part| part.0 == from);
        match open.phase {
            Phase::CommittingOthers => {
                open.phase = Phase::Committing;
                self.tell_parts(txn, true, turn);
            }
            Phase::Committing if is_primary && ok => {
                self.answer(client, txn, End::Committed, turn);
                self.tell_parts(txn, false, turn);
                self.note(txn, What::Decided(true), turn);
                turn.disarm(Timer::Waited(txn));
                self.open.remove(&txn);
            }
            Phase::Asking if is_primary => {
                let end = if ok { End::Committed } else { End::Fallen };
                self.answer(client, txn, end, turn);
                turn.disarm(Timer::Waited(txn));
                self.open.remove(&txn);
            }
            Phase::Committing if is_primary => self.give_up(txn, End::Late, turn),
            _ => {}
        }
    }

    /// At the primary: answers an outcome query from a secondary or a restarted coordinator.
    pub(super) fn primary_asked(&mut self, from: NodeId, txn: Txn, turn: Out<'_, '_>) {
        if self.books.promises.contains_key(&txn) {
            // Undecided. The primary's own timer aborts the transfer if no commit arrives.
            return;
        }
        let outcome = self.books.outcomes.get(&txn).copied();
        match outcome {
            // Log a rollback so that a delayed prewrite cannot succeed.
            None => self.force(Kept::Dropped(txn, true), turn),
            Some(_) => turn.fence(),
        }
        let stamp = outcome.flatten();
        let is_shard = from != turn.id && self.setting.shards.contains(&from);
        let told = match is_shard {
            true => Message::Decide(txn, stamp.is_some(), stamp.unwrap_or(0)),
            false => Message::Done(txn, stamp.is_some()),
        };
        self.send(from, told, turn);
    }

    pub(super) fn waited_stamped(&mut self, txn: Txn, turn: Out<'_, '_>) {
        let Some(open) = self.open.get(&txn) else { return };
        match open.phase {
            Phase::Asking => {
                let Some(primary) = open.parts.first().map(|part| part.0) else { return };
                self.send(primary, Message::Doubt(txn), turn);
            }
            // The primary may have committed, so aborting is unsafe.
            Phase::Committing => self.tell_parts(txn, true, turn),
            Phase::CommittingOthers => self.tell_parts(txn, false, turn),
            _ => return self.give_up(txn, End::Late, turn),
        }
        turn.arm(Timer::Waited(txn), self.setting.timeout);
    }
}
