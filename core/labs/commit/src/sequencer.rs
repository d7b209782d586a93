//! Calvin's sequencer (Thomson et al., 2012). It logs each transfer with a sequence number, the
//! only write that a client waits for.
//!
//! The sequencer decides no outcomes. It retransmits a transfer until every participant has logged
//! the result. Calvin runs a sequencer per node and merges their batches by epoch; here there is
//! one, and its disk does the batching.

use super::books::Kept;
use super::message::{End, Message, Timer, Transfer, Txn, What};
use super::node::{Node, Out};
use super::open::{Open, Phase};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

const OPEN_MAX: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Ordered {
    pub transfer: Rc<Transfer>,
    /// One-based position in the global order.
    pub number: u64,
    /// Each participant with the sequence number of its previous transfer.
    pub after: Vec<(NodeId, u64)>,
    pub sequencer: NodeId,
}

impl Node {
    fn last_on(&self, shard: NodeId) -> u64 {
        self.books.last.get(&shard).copied().unwrap_or(0)
    }

    pub(super) fn sequence(&mut self, from: NodeId, transfer: Rc<Transfer>, turn: Out<'_, '_>) {
        let txn = transfer.txn;
        if self.open.len() >= OPEN_MAX {
            return self.answer(from, txn, End::Late, turn);
        }
        let shards = self.setting.shards_of(&transfer.legs);
        let after = shards.iter().map(|shard| (*shard, self.last_on(*shard))).collect();
        let number = self.books.stamps + 1;
        let ordered = Rc::new(Ordered { transfer, number, after, sequencer: turn.id });
        self.open_ordered(&ordered);
        self.force(Kept::Ordered(ordered), turn);
        self.send_ordered(txn, turn);
        self.note(txn, What::Sequenced(number), turn);
    }

    pub(super) fn open_ordered(&mut self, ordered: &Ordered) {
        let (transfer, from) = (ordered.transfer.clone(), self.setting.clients);
        let parts = self.parts(&transfer, None, ordered.number);
        self.open
            .insert(transfer.txn, Open { transfer, from, parts, phase: Phase::Voting, stamp: 0 });
    }

    /// Sends a transfer to the participants that have not acknowledged it.
    pub(super) fn send_ordered(&mut self, txn: Txn, turn: Out<'_, '_>) {
        let ordered = self.books.ordered.get(&txn).cloned();
        let (Some(ordered), Some(open)) = (ordered, self.open.get(&txn)) else { return };
        for (shard, ..) in open.parts.clone().into_iter().filter(|part| !part.2) {
            self.send(shard, Message::Run(ordered.clone()), turn);
        }
        turn.arm(Timer::Waited(txn), self.setting.timeout);
    }

    /// Responds to the client, at most once.
    pub(super) fn report(&mut self, txn: Txn, commit: bool, turn: Out<'_, '_>) {
        let Some(open) = self.open.get_mut(&txn).filter(|it| it.phase == Phase::Voting) else {
            return;
        };
        open.phase = Phase::Answered;
        let (client, end) = (open.from, if commit { End::Committed } else { End::Short });
        self.answer(client, txn, end, turn);
        self.note(txn, What::Decided(commit), turn);
    }

    pub(super) fn ran(&mut self, from: NodeId, txn: Txn, commit: bool, turn: Out<'_, '_>) {
        self.report(txn, commit, turn);
        let Some(open) = self.open.get_mut(&txn) else { return };
        for part in &mut open.parts {
            part.2 |= part.0 == from;
        }
        if open.parts.iter().all(|part| part.2) {
            self.open.remove(&txn);
            self.covered.remove(&txn);
            turn.disarm(Timer::Waited(txn));
            self.jot(Kept::Forgotten(txn), turn);
        }
    }

    /// Orders an audit after all transfers sequenced so far.
    pub(super) fn give_cut(&self, to: NodeId, audit: Txn, turn: Out<'_, '_>) {
        let cut = self.setting.shards.iter().map(|shard| self.last_on(*shard)).collect();
        turn.fence();
        turn.send(to, Message::Cut(audit, Rc::new(cut)));
    }
}
