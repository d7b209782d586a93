//! Parallel commits: a transfer is committed once all its shards have promised their parts, whoever knows of it.
//!
//! So the client has its answer one write earlier than under two-phase commit, and the coordinator needs no log. The price is paid
//! by those in doubt: they ask all other shards. One that has promised nothing writes down that it never will, and with that
//! the transfer is aborted. For the same reason a coordinator cannot give up because it has waited for long enough: it asks, too.
//!
//! With hybrid clocks each promise is logged with a timestamp, and the commit has the highest of them. So whoever has heard from all
//! shards finds the same one, as in TiKV's async commit. CockroachDB stages a record with a timestamp that is chosen before, and
//! takes the slow way if a write is pushed above it.

use super::books::{Books, Kept};
use super::message::{End, Message, Timer, Txn, What, Work};
use super::node::{Node, Out};
use alloc::vec::Vec;
use shardlab_base::NodeId;

impl Books {
    /// The timestamp of its promise, or of the commit that has come of it; 0 if there is none.
    pub(super) fn logged_stamp(&self, txn: Txn) -> u64 {
        let promised = self.promises.get(&txn).map(|it| it.stamp);
        promised.or_else(|| *self.outcomes.get(&txn)?).unwrap_or(0)
    }
}

impl Node {
    /// A vote comes to a coordinator, or to a shard that has asked for it.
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

    /// All have promised.
    fn commit_unlogged(&mut self, txn: Txn, turn: Out<'_, '_>) {
        let Some(open) = self.open.remove(&txn) else { return };
        turn.disarm(Timer::Waited(txn));
        self.answer(open.from, txn, End::Committed, turn);
        for (shard, ..) in open.parts {
            self.send(shard, Message::Decide(txn, true, open.stamp), turn);
        }
        self.note(txn, What::Decided(true), turn);
    }

    /// Votes are missing.
    pub(super) fn waited_parallel(&mut self, txn: Txn, turn: Out<'_, '_>) {
        let Some(open) = self.open.get(&txn) else { return };
        let missing: Vec<NodeId> =
            open.parts.iter().filter(|part| !part.2).map(|part| part.0).collect();
        for shard in missing {
            self.send(shard, Message::Recall(txn), turn);
        }
        turn.arm(Timer::Waited(txn), self.setting.timeout);
    }

    /// Somebody wants to know whether this shard has promised its part.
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
        // The record that this rests on may still be on its way.
        turn.fence();
        self.send_vote(from, txn, end, turn);
    }

    /// A shard in doubt asks all others.
    pub(super) fn ask_others(&mut self, work: &Work, turn: Out<'_, '_>) {
        let txn = work.txn;
        turn.arm(Timer::Doubt(txn), self.setting.timeout);
        if self.open.contains_key(&txn) {
            // Its own coordinator asks.
            return;
        }
        let own = turn.id;
        if *work.shards == [own] {
            // There is nobody to ask: its own promise is all of them.
            return self.recalled(own, txn, (End::Committed, 0), turn);
        }
        for shard in work.shards.iter().filter(|shard| **shard != own) {
            self.send(*shard, Message::Recall(txn), turn);
        }
        self.note(txn, What::Doubted, turn);
    }

    /// A shard in doubt hears whether another one has promised.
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
