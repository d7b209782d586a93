//! Percolator's commit protocol (Peng and Dabek, 2010). The crate root defines the terms.
//!
//! In two-phase commit, prepared shards are stuck for as long as the coordinator is down.
//! Percolator moves the decision into one of the shards, so the coordinator logs nothing and is not
//! needed for recovery. The first shard of a transfer is its *primary*, and the others are
//! *secondaries*. The coordinator proceeds as follows:
//!
//! 1. It gets a start timestamp.
//! 2. It *prewrites* each branch, here with a `Prepare` message. A shard votes no if an account is
//!    locked or has changed since the start timestamp.
//! 3. It gets a commit timestamp and commits the primary.
//! 4. It responds to the client, and tells the secondaries without waiting for them.
//!
//! Invariant: a transfer is committed exactly when its primary has logged the commit.
//!
//! For example, if the coordinator crashes after step 3, a secondary times out, asks the primary
//! and commits. If it crashes after step 2, the primary's lock expires, the primary aborts, and the
//! secondary learns that instead. In the paper, later transactions clean up abandoned locks,
//! whereas here the shards use timers.

use super::bugs::Bug;
use super::clock::NO_TIMESTAMP;
use super::coordinator::{ActiveTransfer, CoordinatorPhase};
use super::message::{
    AttemptId, BankEventKind, Message, Timer, TimestampPurpose, Transfer, TransferOutcome,
};
use super::node::{BankNode, Ctx};
use super::wal::{LoggedOutcome, WalRecord};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// The shards to which a commit message goes.
#[derive(Clone, Copy)]
enum Recipients {
    Primary,
    Secondaries,
}

impl BankNode {
    /// Starts a transfer. Its branches are formed later, because they carry the start timestamp.
    pub(crate) fn begin_percolator(
        &mut self,
        client: NodeId,
        transfer: Rc<Transfer>,
        ctx: Ctx<'_, '_>,
    ) {
        let txn = transfer.txn;
        let phase = CoordinatorPhase::AwaitingStartTs;
        self.active_transfers.insert(txn, ActiveTransfer::new(transfer, client, Vec::new(), phase));
        self.request_timestamp(txn, phase, ctx);
    }

    /// Handles a request that this coordinator may already have run before it restarted. Having no
    /// log, it asks the primary for the outcome.
    pub(crate) fn look_up_percolator_outcome(
        &mut self,
        client: NodeId,
        transfer: Rc<Transfer>,
        ctx: Ctx<'_, '_>,
    ) {
        let txn = transfer.txn;
        let participants = self.split_by_shard(&transfer, /* decider */ None, NO_TIMESTAMP);
        let phase = CoordinatorPhase::QueryingPrimary;
        self.active_transfers
            .insert(txn, ActiveTransfer::new(transfer, client, participants, phase));
        // In this phase, the timeout handler sends the query to the primary.
        self.on_percolator_timeout(txn, ctx);
    }

    /// Enters `phase`, which awaits the start or the commit timestamp, and asks for that timestamp.
    /// Two-phase commit also gets its commit timestamp this way if there is an oracle.
    pub(crate) fn request_timestamp(
        &mut self,
        txn: AttemptId,
        phase: CoordinatorPhase,
        ctx: Ctx<'_, '_>,
    ) {
        let Some(active) = self.active_transfers.get_mut(&txn) else { return };
        active.phase = phase;
        let purpose = if phase == CoordinatorPhase::AwaitingStartTs {
            TimestampPurpose::Start
        } else {
            TimestampPurpose::Commit
        };
        // Without a timestamp oracle, use this node's hybrid logical clock.
        let Some(oracle) = self.settings.oracle else {
            return self.on_timestamp(txn, self.hybrid_now(ctx.wall), purpose, ctx);
        };
        self.send(oracle, Message::GetTimestamp(txn, purpose), ctx);
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
    }

    pub(crate) fn on_timestamp(
        &mut self,
        txn: AttemptId,
        timestamp: u64,
        purpose: TimestampPurpose,
        ctx: Ctx<'_, '_>,
    ) {
        let Some(active) = self.active_transfers.get(&txn) else { return };
        match active.phase {
            CoordinatorPhase::AwaitingStartTs => {
                // Without an explicit decider, the first shard takes that role as the primary.
                let participants =
                    self.split_by_shard(&active.transfer, /* decider */ None, timestamp);
                if let Some(active) = self.active_transfers.get_mut(&txn) {
                    active.participants = participants;
                }
                self.send_prepares(txn, ctx);
            }
            // The guard keeps a duplicated start timestamp from being taken for the commit
            // timestamp. Under Percolator, `commit_at` calls `commit_percolator`.
            CoordinatorPhase::AwaitingCommitTs if purpose == TimestampPurpose::Commit => {
                self.commit_at(txn, timestamp, ctx);
            }
            _ => {}
        }
    }

    /// Asks the primary to commit. The planted bug `PrimaryLast` asks the secondaries first.
    pub(crate) fn commit_percolator(&mut self, txn: AttemptId, timestamp: u64, ctx: Ctx<'_, '_>) {
        let primary_last = self.has_bug(Bug::PrimaryLast);
        let Some(active) = self.active_transfers.get_mut(&txn) else { return };
        active.commit_ts = timestamp;
        let secondaries_first = primary_last && active.participants.len() > 1;
        active.phase = if secondaries_first {
            CoordinatorPhase::CommittingSecondaries
        } else {
            CoordinatorPhase::CommittingPrimary
        };
        let recipients =
            if secondaries_first { Recipients::Secondaries } else { Recipients::Primary };
        self.send_commit(txn, recipients, ctx);
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
    }

    fn send_commit(&mut self, txn: AttemptId, recipients: Recipients, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.get(&txn) else { return };
        let timestamp = active.commit_ts;
        let shards: Vec<NodeId> =
            active.participants.iter().map(|participant| participant.shard).collect();
        let recipients = match recipients {
            Recipients::Primary => &shards[..1],
            Recipients::Secondaries => &shards[1..],
        };
        for shard in recipients {
            self.send(*shard, Message::Decision { txn, commit: true, commit_ts: timestamp }, ctx);
        }
    }

    /// Handles a shard's reply to a commit or an outcome query; `committed` is that shard's
    /// outcome.
    pub(crate) fn on_percolator_ack(
        &mut self,
        from: NodeId,
        txn: AttemptId,
        committed: bool,
        ctx: Ctx<'_, '_>,
    ) {
        let Some(active) = self.active_transfers.get_mut(&txn) else { return };
        let client = active.client;
        let is_primary =
            active.participants.first().is_some_and(|participant| participant.shard == from);
        match active.phase {
            // Only the planted bug `PrimaryLast` reaches this phase.
            CoordinatorPhase::CommittingSecondaries => {
                active.phase = CoordinatorPhase::CommittingPrimary;
                self.send_commit(txn, Recipients::Primary, ctx);
            }
            CoordinatorPhase::CommittingPrimary if is_primary && committed => {
                self.respond(client, txn, TransferOutcome::Committed, ctx);
                self.send_commit(txn, Recipients::Secondaries, ctx);
                self.emit(txn, BankEventKind::Decided { commit: true }, ctx);
                ctx.cancel_timer(Timer::CoordinatorTimeout(txn));
                self.active_transfers.remove(&txn);
            }
            CoordinatorPhase::QueryingPrimary if is_primary => {
                let outcome = if committed {
                    TransferOutcome::Committed
                } else {
                    // The transfer aborted; this outcome tells the client why.
                    TransferOutcome::CoordinatorRestarted
                };
                self.respond(client, txn, outcome, ctx);
                ctx.cancel_timer(Timer::CoordinatorTimeout(txn));
                self.active_transfers.remove(&txn);
            }
            // The primary's lock expired, and it aborted before the commit arrived.
            CoordinatorPhase::CommittingPrimary if is_primary => {
                self.abort(txn, TransferOutcome::Expired, ctx);
            }
            _ => {}
        }
    }

    /// At the primary: answers an outcome query from a secondary or a restarted coordinator.
    pub(crate) fn on_primary_query(&mut self, from: NodeId, txn: AttemptId, ctx: Ctx<'_, '_>) {
        if self.state.prepared.contains_key(&txn) {
            // Undecided. The primary's own timer aborts the transfer if no commit arrives.
            return;
        }
        let outcome = self.state.outcomes.get(&txn).copied();
        match outcome {
            // The primary never saw the transfer. Log a rollback and keep it in `outcomes`, so that
            // a delayed prewrite cannot succeed.
            None => self.log_forced(WalRecord::Aborted { txn, keep_outcome: true }, ctx),
            // The fence holds back the reply until earlier writes, including the outcome, are
            // durable.
            Some(_) => ctx.fence(),
        }
        let commit_ts = outcome.and_then(LoggedOutcome::commit_ts);
        let committed = commit_ts.is_some();
        // A secondary must carry the outcome out, whereas a coordinator only reports it.
        let is_from_secondary = from != ctx.id && self.settings.shards.contains(&from);
        let reply = if is_from_secondary {
            let commit_ts = commit_ts.unwrap_or(NO_TIMESTAMP);
            Message::Decision { txn, commit: committed, commit_ts }
        } else {
            Message::Ack { txn, committed }
        };
        self.send(from, reply, ctx);
    }

    pub(crate) fn on_percolator_timeout(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.get(&txn) else { return };
        match active.phase {
            CoordinatorPhase::QueryingPrimary => {
                let Some(primary) = active.participants.first() else { return };
                let primary_shard = primary.shard;
                self.send(primary_shard, Message::QueryOutcome(txn), ctx);
            }
            // The primary may have committed, so aborting is unsafe.
            CoordinatorPhase::CommittingPrimary => self.send_commit(txn, Recipients::Primary, ctx),
            CoordinatorPhase::CommittingSecondaries => {
                self.send_commit(txn, Recipients::Secondaries, ctx);
            }
            // No shard has been told to commit yet.
            _ => return self.abort(txn, TransferOutcome::Expired, ctx),
        }
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
    }
}
