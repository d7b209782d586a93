//! Parallel commits (Taft et al., CockroachDB, 2020). Invariant: a transfer is committed exactly
//! when all participants have durably prepared, whether or not any node knows it.
//!
//! The coordinator needs no log and responds one log write earlier than in two-phase commit. In
//! exchange, an in-doubt participant must query all others; this is called *recovery*. A queried
//! participant that has not prepared logs that it never will, which aborts the transfer. A
//! coordinator that times out must query too: all may have prepared, so it cannot simply abort.
//!
//! With hybrid clocks the commit timestamp is the maximum of the logged prepare timestamps, so
//! every recovering node derives the same one, as in TiKV's async commit. CockroachDB instead
//! stages a record with a preselected timestamp and falls back to the slow path if a write is
//! pushed above it.
//!
//! A transfer is this lab's transaction, and a branch is one participant's part of it. Votes reuse
//! `TransferOutcome`: `Committed` means yes, and any other value, such as `Expired`, means no.
//! A participant `has_confirmed` once it has voted yes, and its `min_commit_ts` is its prepare
//! timestamp. `BankNode::active_transfers` holds the transfers that the node coordinates.

use super::message::{AttemptId, BankEventKind, Message, Timer, TransferOutcome, TxnBranch};
use super::node::{BankNode, Ctx};
use super::wal::{DurableState, WalRecord};
use alloc::vec::Vec;
use shardlab_base::NodeId;

impl DurableState {
    /// The prepare or commit timestamp; 0 if there is neither.
    pub(super) fn logged_timestamp(&self, txn: AttemptId) -> u64 {
        let prepare_ts = self.prepared.get(&txn).map(|it| it.min_commit_ts);
        prepare_ts.or_else(|| *self.outcomes.get(&txn)?).unwrap_or(0)
    }
}

impl BankNode {
    /// Handles a vote at the coordinator or at a recovering participant.
    pub(super) fn on_parallel_vote(
        &mut self,
        from: NodeId,
        txn: AttemptId,
        (outcome, timestamp): (TransferOutcome, u64),
        ctx: Ctx<'_, '_>,
    ) {
        let Some(active) = self.active_transfers.get_mut(&txn) else {
            return self.on_recovery_vote(from, txn, (outcome, timestamp), ctx);
        };
        active.commit_ts = active.commit_ts.max(timestamp);
        // `record_vote` returns true once all participants have voted yes.
        if self.record_vote(from, txn, outcome, ctx) {
            self.commit_implicitly(txn, ctx);
        }
    }

    /// Announces the commit without logging it, because the durable prepares already imply it.
    fn commit_implicitly(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.remove(&txn) else { return };
        ctx.cancel_timer(Timer::CoordinatorTimeout(txn));
        self.respond(active.client, txn, TransferOutcome::Committed, ctx);
        for participant in active.participants {
            self.send(
                participant.shard,
                Message::Decision { txn, commit: true, commit_ts: active.commit_ts },
                ctx,
            );
        }
        self.emit(txn, BankEventKind::Decided { commit: true }, ctx);
    }

    pub(super) fn on_parallel_timeout(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.get(&txn) else { return };
        let shards_without_vote: Vec<NodeId> = active
            .participants
            .iter()
            .filter(|participant| !participant.has_confirmed)
            .map(|participant| participant.shard)
            .collect();
        for shard in shards_without_vote {
            self.send(shard, Message::QueryVote(txn), ctx);
        }
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
    }

    /// Repeats this shard's vote, or durably aborts if it has not prepared.
    pub(super) fn on_vote_query(&mut self, from: NodeId, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let is_prepared = self.state.prepared.contains_key(&txn);
        // A logged outcome is the commit timestamp, or `None` for an abort.
        let outcome = match self.state.outcomes.get(&txn) {
            _ if is_prepared => TransferOutcome::Committed,
            Some(Some(_)) => TransferOutcome::Committed,
            Some(None) => TransferOutcome::Expired,
            None => {
                // The kept outcome makes this shard reject a prepare that arrives later.
                self.log_forced(WalRecord::Aborted { txn, keep_outcome: true }, ctx);
                TransferOutcome::Expired
            }
        };
        // The record behind this vote may not be durable yet, so wait for pending disk writes.
        ctx.fence();
        self.send_vote(from, txn, outcome, ctx);
    }

    /// Starts or retries the recovery of a branch that is prepared here and still undecided.
    pub(super) fn query_participants(&mut self, branch: &TxnBranch, ctx: Ctx<'_, '_>) {
        let txn = branch.txn;
        ctx.set_timer(Timer::InDoubt(txn), self.settings.timeout);
        if self.active_transfers.contains_key(&txn) {
            // This node is also the coordinator, which already queries.
            return;
        }
        let this_node = ctx.id;
        if *branch.shards == [this_node] {
            // A sole participant's prepare implies the commit. The timestamp 0 is a placeholder:
            // `on_recovery_vote` takes the maximum of the votes and the logged prepare timestamp.
            return self.on_recovery_vote(this_node, txn, (TransferOutcome::Committed, 0), ctx);
        }
        for shard in branch.shards.iter().filter(|shard| **shard != this_node) {
            self.send(*shard, Message::QueryVote(txn), ctx);
        }
        self.emit(txn, BankEventKind::InDoubt, ctx);
    }

    fn on_recovery_vote(
        &mut self,
        from: NodeId,
        txn: AttemptId,
        (outcome, timestamp): (TransferOutcome, u64),
        ctx: Ctx<'_, '_>,
    ) {
        let Some(branch) = self.state.prepared.get(&txn).map(|it| it.branch.clone()) else {
            return;
        };
        let votes = self.recovery_votes.entry(txn).or_default();
        votes.insert(from, timestamp);
        let others = branch.shards.iter().filter(|shard| **shard != ctx.id);
        let all_voted = others.clone().all(|shard| votes.contains_key(shard));
        if outcome == TransferOutcome::Committed && !all_voted {
            return;
        }
        // One no vote aborts the branch at once; a commit needs every other participant's yes.
        let timestamp = votes.values().copied().fold(self.state.logged_timestamp(txn), u64::max);
        if let Some(event_kind) =
            self.finish_branch(txn, (outcome == TransferOutcome::Committed, timestamp), ctx)
        {
            self.emit(txn, event_kind, ctx);
        }
    }
}
