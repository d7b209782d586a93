//! Parallel commits (Taft et al., CockroachDB, 2020). The crate root defines the terms.
//!
//! Two-phase commit makes the client wait for two log writes in a row: the prepares, and then the
//! decision. But the decision follows from the votes, so this protocol does not log it.
//!
//! Invariant: a transfer is committed exactly when all participants have durably prepared, whether
//! or not any node knows it.
//!
//! In exchange, an in-doubt participant must query all the others, which is called *recovery*. A
//! queried participant that has not prepared logs that it never will, and so aborts the transfer. A
//! coordinator that times out must query too. It cannot simply abort, because all participants may
//! have prepared.
//!
//! For example, suppose that n1 prepares and the coordinator crashes. When n1 times out, it asks n2
//! for its vote. If n2 has prepared, n1 commits. Otherwise n2 logs an abort and votes no, and it
//! will reject the `Prepare` should that still arrive.
//!
//! With hybrid clocks the commit timestamp is the maximum of the logged prepare timestamps, so
//! every recovering node derives the same one, as in TiKV's async commit. CockroachDB instead
//! stages a record with a preselected timestamp and falls back to the slow path if a write is
//! pushed above it.

use super::clock::NO_TIMESTAMP;
use super::coordinator::Vote;
use super::message::{AttemptId, BankEventKind, Message, Timer, TransferOutcome, TxnBranch};
use super::node::{BankNode, Ctx};
use super::participant::Decision;
use super::wal::{DurableState, LoggedOutcome, WalRecord};
use alloc::vec::Vec;
use shardlab_base::NodeId;

impl DurableState {
    /// The timestamp with which this shard prepared or committed `txn`, or else `NO_TIMESTAMP`.
    pub(crate) fn logged_timestamp(&self, txn: AttemptId) -> u64 {
        if let Some(prepared) = self.prepared.get(&txn) {
            return prepared.min_commit_ts;
        }
        self.outcomes.get(&txn).and_then(|outcome| outcome.commit_ts()).unwrap_or(NO_TIMESTAMP)
    }
}

impl BankNode {
    /// Handles a vote at the coordinator or at a recovering participant.
    pub(crate) fn on_parallel_vote(
        &mut self,
        from: NodeId,
        txn: AttemptId,
        vote: Vote,
        ctx: Ctx<'_, '_>,
    ) {
        let Some(active) = self.active_transfers.get_mut(&txn) else {
            return self.on_recovery_vote(from, txn, vote, ctx);
        };
        active.commit_ts = active.commit_ts.max(vote.min_commit_ts);
        // `record_vote` returns true once all participants have voted yes.
        if self.record_vote(from, txn, vote.outcome, ctx) {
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

    /// Asks for the missing votes, which forces each silent participant to take a side.
    pub(crate) fn on_parallel_timeout(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.get(&txn) else { return };
        let shards_without_vote: Vec<NodeId> = active.unconfirmed_shards().collect();
        for shard in shards_without_vote {
            self.send(shard, Message::QueryVote(txn), ctx);
        }
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
    }

    /// Repeats this shard's vote, or durably aborts if it has not prepared.
    pub(crate) fn on_vote_query(&mut self, from: NodeId, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let is_prepared = self.state.prepared.contains_key(&txn);
        // A vote of `Committed` means yes, and `Expired` means no.
        let outcome = match self.state.outcomes.get(&txn) {
            _ if is_prepared => TransferOutcome::Committed,
            Some(LoggedOutcome::Committed { .. }) => TransferOutcome::Committed,
            Some(LoggedOutcome::Aborted) => TransferOutcome::Expired,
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
    pub(crate) fn query_participants(&mut self, branch: &TxnBranch, ctx: Ctx<'_, '_>) {
        let txn = branch.txn;
        ctx.set_timer(Timer::InDoubt(txn), self.settings.timeout);
        if self.active_transfers.contains_key(&txn) {
            // This node is also the coordinator, which already queries.
            return;
        }
        let this_node = ctx.id;
        if *branch.shards == [this_node] {
            // A sole participant's prepare implies the commit, at its logged prepare timestamp.
            let yes = Vote { outcome: TransferOutcome::Committed, min_commit_ts: NO_TIMESTAMP };
            return self.on_recovery_vote(this_node, txn, yes, ctx);
        }
        for shard in branch.shards.iter().filter(|shard| **shard != this_node) {
            self.send(*shard, Message::QueryVote(txn), ctx);
        }
        self.emit(txn, BankEventKind::InDoubt, ctx);
    }

    /// Handles another participant's vote during recovery. One no vote aborts the branch at once,
    /// whereas a commit needs a yes from every other participant.
    fn on_recovery_vote(&mut self, from: NodeId, txn: AttemptId, vote: Vote, ctx: Ctx<'_, '_>) {
        let Some(branch) = self.state.prepared.get(&txn).map(|prepared| prepared.branch.clone())
        else {
            return;
        };
        let timestamps = self.recovery_votes.entry(txn).or_default();
        timestamps.insert(from, vote.min_commit_ts);
        let mut other_shards = branch.shards.iter().filter(|shard| **shard != ctx.id);
        let all_voted = other_shards.all(|shard| timestamps.contains_key(shard));
        let commit = vote.outcome == TransferOutcome::Committed;
        if commit && !all_voted {
            return;
        }
        let own_timestamp = self.state.logged_timestamp(txn);
        let commit_ts = timestamps.values().copied().fold(own_timestamp, u64::max);
        if let Some(event_kind) = self.finish_branch(txn, Decision { commit, commit_ts }, ctx) {
            self.emit(txn, event_kind, ctx);
        }
    }
}
