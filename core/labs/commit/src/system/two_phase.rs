//! The coordinator of two-phase commit with presumed abort (Mohan et al., 1986). The other side is
//! in `participant.rs`, and the crate root defines the terms.
//!
//! Several shards cannot change their disks at the same instant, so the protocol makes a single
//! write decide. In the first phase, every shard locks its accounts, logs that it is able to
//! commit, and votes. If all vote yes, the coordinator logs the commit. In the second phase, it
//! repeats that decision until every shard has acknowledged it. A no vote or a missing vote aborts
//! the transfer. Aborts are never logged, because a transfer without a record is *presumed* to have
//! aborted.
//!
//! For example, suppose that n1 and n2 vote yes and the coordinator crashes. Both shards keep their
//! locks and ask for the outcome until it is back. If its commit record reached the disk, it
//! answers "commit". Otherwise it knows nothing of the transfer and answers "abort".
//!
//! Invariant: the commit record is durable before the decision is sent, and is kept until all
//! participants acknowledge it. An unknown transfer can therefore be reported as aborted.

use super::bugs::Bug;
use super::clock::NO_TIMESTAMP;
use super::coordinator::{ActiveTransfer, CoordinatorPhase};
use super::message::{AttemptId, BankEventKind, Message, Timer, Transfer, TransferOutcome};
use super::node::{BankNode, Ctx};
use super::wal::{UnackedCommit, WalRecord};
use alloc::rc::Rc;
use shardlab_base::NodeId;

impl BankNode {
    /// Starts the voting phase, with this node as the decider. `node.rs` collects the votes.
    pub(crate) fn begin_two_phase(
        &mut self,
        client: NodeId,
        transfer: Rc<Transfer>,
        ctx: Ctx<'_, '_>,
    ) {
        let txn = transfer.txn;
        let participants = self.split_by_shard(&transfer, Some(ctx.id), NO_TIMESTAMP);
        let active = ActiveTransfer::new(transfer, client, participants, CoordinatorPhase::Voting);
        self.active_transfers.insert(txn, active);
        self.send_prepares(txn, ctx);
    }

    /// Logs and announces the commit after a unanimous yes vote.
    pub(crate) fn commit(&mut self, txn: AttemptId, timestamp: u64, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.remove(&txn) else { return };
        let shards: Rc<[NodeId]> =
            active.participants.iter().map(|participant| participant.shard).collect();
        let reply_before_logging = self.has_bug(Bug::CommitUnlogged);
        if reply_before_logging {
            self.broadcast_commit(txn, timestamp, active.client, &shards, ctx);
        }
        // This is the commit point: the transfer is decided once this record is durable, and messages
        // sent after this point are held back until then. The record adds the transfer to
        // `unacked_commits`, and an `Ended` record removes it.
        let commit = UnackedCommit { shards: shards.clone(), commit_ts: timestamp };
        self.log_forced(WalRecord::CommitDecision(txn, Rc::new(commit)), ctx);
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

    /// Forgets the commit once every participant has acknowledged it. Single acknowledgments are
    /// not logged, so a restarted coordinator announces the commit to all participants again.
    pub(crate) fn on_commit_ack(&mut self, from: NodeId, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(UnackedCommit { shards, .. }) = self.state.unacked_commits.get_mut(&txn) else {
            return;
        };
        *shards = shards.iter().copied().filter(|shard| *shard != from).collect();
        if shards.is_empty() {
            ctx.cancel_timer(Timer::CoordinatorTimeout(txn));
            self.append_to_wal(WalRecord::Ended(txn), ctx);
        }
    }

    /// Answers an in-doubt participant; stays silent while undecided.
    pub(crate) fn on_outcome_query(&mut self, from: NodeId, txn: AttemptId, ctx: Ctx<'_, '_>) {
        if self.active_transfers.contains_key(&txn) {
            return;
        }
        let timestamp = self.state.unacked_commits.get(&txn).map(|commit| commit.commit_ts);
        // The commit record may not be durable yet; the fence holds back the reply until it is.
        ctx.fence();
        self.send(
            from,
            Message::Decision {
                txn,
                commit: timestamp.is_some(),
                commit_ts: timestamp.unwrap_or(NO_TIMESTAMP),
            },
            ctx,
        );
    }

    /// Aborts if votes are missing; resends the commit if acknowledgments are.
    pub(crate) fn on_two_phase_timeout(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        // Does nothing if the transfer has already been decided.
        self.abort(txn, TransferOutcome::Expired, ctx);
        let Some(commit) = self.state.unacked_commits.get(&txn) else { return };
        let UnackedCommit { shards, commit_ts } = commit.clone();
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
        // On a slow disk, the timer can fire before the commit record is durable.
        ctx.fence();
        for shard in &*shards {
            self.send(*shard, Message::Decision { txn, commit: true, commit_ts }, ctx);
        }
    }
}
