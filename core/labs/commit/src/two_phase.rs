//! Coordinator of two-phase commit with presumed abort (Mohan et al., 1986). Only commits are
//! logged.
//!
//! Invariant: the commit record is durable before the decision is sent, and is kept until all
//! participants acknowledge it. An unknown transfer can therefore be reported as aborted.

use super::books::Kept;
use super::bugs::Bug;
use super::message::{End, Message, Timer, Transfer, Txn, What};
use super::node::{Node, Out};
use super::open::{Open, Phase};
use alloc::rc::Rc;
use shardlab_base::NodeId;

impl Node {
    pub(super) fn begin(&mut self, from: NodeId, transfer: Rc<Transfer>, turn: Out<'_, '_>) {
        let txn = transfer.txn;
        let parts = self.parts(&transfer, Some(turn.id), 0);
        self.open.insert(txn, Open { transfer, from, parts, phase: Phase::Voting, stamp: 0 });
        self.ask_all(txn, turn);
    }

    /// Logs and announces the commit after a unanimous yes vote.
    pub(super) fn commit(&mut self, txn: Txn, stamp: u64, turn: Out<'_, '_>) {
        let Some(open) = self.open.remove(&txn) else { return };
        let shards: Rc<[NodeId]> = open.parts.iter().map(|part| part.0).collect();
        let early = self.has(Bug::CommitUnlogged);
        if early {
            self.tell(txn, stamp, open.from, &shards, turn);
        }
        self.force(Kept::Commit(txn, Rc::new((shards.clone(), stamp))), turn);
        if !early {
            self.tell(txn, stamp, open.from, &shards, turn);
        }
        self.note(txn, What::Decided(true), turn);
        turn.arm(Timer::Waited(txn), self.setting.timeout);
        if self.has(Bug::ForgetCommit) {
            self.jot(Kept::Forgotten(txn), turn);
        }
    }

    fn tell(&mut self, txn: Txn, stamp: u64, client: NodeId, shards: &[NodeId], turn: Out<'_, '_>) {
        self.answer(client, txn, End::Committed, turn);
        for shard in shards {
            self.send(*shard, Message::Decide(txn, true, stamp), turn);
        }
    }

    pub(super) fn confirmed(&mut self, from: NodeId, txn: Txn, turn: Out<'_, '_>) {
        let Some((shards, _)) = self.books.commits.get_mut(&txn) else { return };
        *shards = shards.iter().copied().filter(|shard| *shard != from).collect();
        if shards.is_empty() {
            turn.disarm(Timer::Waited(txn));
            self.jot(Kept::Forgotten(txn), turn);
        }
    }

    /// Answers an in-doubt participant; stays silent while undecided.
    pub(super) fn asked(&mut self, from: NodeId, txn: Txn, turn: Out<'_, '_>) {
        if self.open.contains_key(&txn) {
            return;
        }
        let stamp = self.books.commits.get(&txn).map(|commit| commit.1);
        // The commit record may not be durable yet.
        turn.fence();
        self.send(from, Message::Decide(txn, stamp.is_some(), stamp.unwrap_or(0)), turn);
    }

    /// Aborts if votes are missing; resends the commit if acknowledgments are.
    pub(super) fn waited(&mut self, txn: Txn, turn: Out<'_, '_>) {
        self.give_up(txn, End::Late, turn);
        let Some((shards, stamp)) = self.books.commits.get(&txn).cloned() else { return };
        turn.arm(Timer::Waited(txn), self.setting.timeout);
        turn.fence();
        for shard in &*shards {
            self.send(*shard, Message::Decide(txn, true, stamp), turn);
        }
    }
}
