//! Coordinator of two-phase commit with presumed abort (Mohan et al., 1986). Only commits are
//! logged. Each transaction is a transfer between bank accounts.
//!
//! Invariant: the commit record is durable before the decision is sent, and is kept until all
//! participants acknowledge it. An unknown transfer can therefore be reported as aborted.

use super::bugs::Bug;
use super::coordinator::{ActiveTransfer, CoordinatorPhase};
use super::message::{AttemptId, BankEventKind, Message, Timer, Transfer, TransferOutcome};
use super::node::{BankNode, Ctx};
use super::wal::WalRecord;
use alloc::rc::Rc;
use shardlab_base::NodeId;

impl BankNode {
    pub(super) fn begin_two_phase(
        &mut self,
        from: NodeId,
        transfer: Rc<Transfer>,
        ctx: Ctx<'_, '_>,
    ) {
        let txn = transfer.txn;
        // In-doubt participants ask the decider for the outcome. Two-phase commit takes no start
        // timestamp.
        let (decider, start_ts) = (Some(ctx.id), 0);
        let participants = self.split_by_shard(&transfer, decider, start_ts);
        self.active_transfers.insert(
            txn,
            ActiveTransfer {
                transfer,
                client: from,
                participants,
                phase: CoordinatorPhase::Voting,
                commit_ts: 0,
            },
        );
        self.send_prepares(txn, ctx);
    }

    /// Logs and announces the commit after a unanimous yes vote.
    pub(super) fn commit(&mut self, txn: AttemptId, timestamp: u64, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.remove(&txn) else { return };
        let shards: Rc<[NodeId]> =
            active.participants.iter().map(|participant| participant.shard).collect();
        let reply_before_logging = self.has_bug(Bug::CommitUnlogged);
        if reply_before_logging {
            self.broadcast_commit(txn, timestamp, active.client, &shards, ctx);
        }
        // The record adds the transfer to `unacked_commits`, and an `Ended` record removes it.
        // Messages sent after this point are held back until the record is durable.
        self.log_forced(WalRecord::CommitDecision(txn, Rc::new((shards.clone(), timestamp))), ctx);
        if !reply_before_logging {
            self.broadcast_commit(txn, timestamp, active.client, &shards, ctx);
        }
        self.emit(txn, BankEventKind::Decided { commit: true }, ctx);
        // From now on, this timer retransmits the decision.
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
        if self.has_bug(Bug::ForgetCommit) {
            // Planted bug: drops the commit record before the participants acknowledge it.
            self.append_to_wal(WalRecord::Ended(txn), ctx);
        }
    }

    fn broadcast_commit(
        &mut self,
        txn: AttemptId,
        timestamp: u64,
        client: NodeId,
        shards: &[NodeId],
        ctx: Ctx<'_, '_>,
    ) {
        self.respond(client, txn, TransferOutcome::Committed, ctx);
        for shard in shards {
            self.send(*shard, Message::Decision { txn, commit: true, commit_ts: timestamp }, ctx);
        }
    }

    pub(super) fn on_commit_ack(&mut self, from: NodeId, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some((shards, _)) = self.state.unacked_commits.get_mut(&txn) else { return };
        *shards = shards.iter().copied().filter(|shard| *shard != from).collect();
        if shards.is_empty() {
            ctx.cancel_timer(Timer::CoordinatorTimeout(txn));
            self.append_to_wal(WalRecord::Ended(txn), ctx);
        }
    }

    /// Answers an in-doubt participant; stays silent while undecided.
    pub(super) fn on_outcome_query(&mut self, from: NodeId, txn: AttemptId, ctx: Ctx<'_, '_>) {
        if self.active_transfers.contains_key(&txn) {
            return;
        }
        let timestamp = self.state.unacked_commits.get(&txn).map(|(_, commit_ts)| *commit_ts);
        // The commit record may not be durable yet; the fence holds back the reply until it is.
        ctx.fence();
        self.send(
            from,
            Message::Decision {
                txn,
                commit: timestamp.is_some(),
                commit_ts: timestamp.unwrap_or(0),
            },
            ctx,
        );
    }

    /// Aborts if votes are missing; resends the commit if acknowledgments are.
    pub(super) fn on_two_phase_timeout(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        // Does nothing if the transfer has already been decided.
        self.abort(txn, TransferOutcome::Expired, ctx);
        let Some((shards, timestamp)) = self.state.unacked_commits.get(&txn).cloned() else {
            return;
        };
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
        ctx.fence();
        for shard in &*shards {
            self.send(*shard, Message::Decision { txn, commit: true, commit_ts: timestamp }, ctx);
        }
    }
}
