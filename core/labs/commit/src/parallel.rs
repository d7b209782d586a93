//! Parallel commits. Invariant: a transfer is committed exactly when all participants have durably
//! prepared, whether or not any node knows it.
//!
//! The coordinator needs no log and responds one write earlier than in two-phase commit. In
//! exchange, an in-doubt participant must query all others. One that has not prepared logs that it
//! never will, which aborts the transfer. Likewise, a coordinator that times out must query instead
//! of aborting.
//!
//! With hybrid clocks the commit timestamp is the maximum of the logged prepare timestamps, so
//! every recovering node derives the same one, as in TiKV's async commit. CockroachDB instead
//! stages a record with a preselected timestamp and falls back to the slow path if a write is
//! pushed above it.

use super::books::{Books, Kept};
use super::message::{End, Message, Timer, Txn, What, Work};
use super::node::{Node, Out};
use alloc::vec::Vec;
use shardlab_base::NodeId;

impl Books {
    /// The prepare or commit timestamp; 0 if there is neither.
    pub(super) fn logged_stamp(&self, txn: Txn) -> u64 {
        let promised = self.promises.get(&txn).map(|it| it.stamp);
        promised.or_else(|| *self.outcomes.get(&txn)?).unwrap_or(0)
    }
}

impl Node {
    /// Handles a vote at the coordinator or at a recovering participant.
    pub(super) fn vote_parallel(
        &mut self,
        from: NodeId,
        txn: Txn,
        (end, stamp): (End, u64),
        turn: Out<'_, '_>,
    ) {
        let Some(open) = self.open.get_mut(&txn) else {
            return self.recalled(from, txn, (end, stamp), turn);
        };
        open.stamp = open.stamp.max(stamp);
        if self.vote(from, txn, end, turn) {
            self.commit_unlogged(txn, turn);
        }
    }

    fn commit_unlogged(&mut self, txn: Txn, turn: Out<'_, '_>) {
        let Some(open) = self.open.remove(&txn) else { return };
        turn.disarm(Timer::Waited(txn));
        self.answer(open.from, txn, End::Committed, turn);
        for (shard, ..) in open.parts {
            self.send(shard, Message::Decide(txn, true, open.stamp), turn);
        }
        self.note(txn, What::Decided(true), turn);
    }

    pub(super) fn waited_parallel(&mut self, txn: Txn, turn: Out<'_, '_>) {
        let Some(open) = self.open.get(&txn) else { return };
        let missing: Vec<NodeId> =
            open.parts.iter().filter(|part| !part.2).map(|part| part.0).collect();
        for shard in missing {
            self.send(shard, Message::Recall(txn), turn);
        }
        turn.arm(Timer::Waited(txn), self.setting.timeout);
    }

    /// Repeats this shard's vote, or durably aborts if it has not prepared.
    pub(super) fn recall(&mut self, from: NodeId, txn: Txn, turn: Out<'_, '_>) {
        let has = self.books.promises.contains_key(&txn);
        let end = match self.books.outcomes.get(&txn) {
            _ if has => End::Committed,
            Some(Some(_)) => End::Committed,
            Some(None) => End::Late,
            None => {
                self.force(Kept::Dropped(txn, true), turn);
                End::Late
            }
        };
        // The record behind this vote may not be durable yet.
        turn.fence();
        self.send_vote(from, txn, end, turn);
    }

    pub(super) fn ask_others(&mut self, work: &Work, turn: Out<'_, '_>) {
        let txn = work.txn;
        turn.arm(Timer::Doubt(txn), self.setting.timeout);
        if self.open.contains_key(&txn) {
            // This node is also the coordinator, which already queries.
            return;
        }
        let own = turn.id;
        if *work.shards == [own] {
            // A sole participant's prepare implies the commit.
            return self.recalled(own, txn, (End::Committed, 0), turn);
        }
        for shard in work.shards.iter().filter(|shard| **shard != own) {
            self.send(*shard, Message::Recall(txn), turn);
        }
        self.note(txn, What::Doubted, turn);
    }

    fn recalled(&mut self, from: NodeId, txn: Txn, (end, stamp): (End, u64), turn: Out<'_, '_>) {
        let Some(work) = self.books.promises.get(&txn).map(|it| it.work.clone()) else { return };
        let known = self.recalled.entry(txn).or_default();
        known.insert(from, stamp);
        let others = work.shards.iter().filter(|shard| **shard != turn.id);
        let all = others.clone().all(|shard| known.contains_key(shard));
        if end == End::Committed && !all {
            return;
        }
        let stamp = known.values().copied().fold(self.books.logged_stamp(txn), u64::max);
        if let Some(what) = self.end(txn, (end == End::Committed, stamp), turn) {
            self.note(txn, what, turn);
        }
    }
}
