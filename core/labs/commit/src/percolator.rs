//! Percolator's commit protocol (Peng and Dabek, 2010). The coordinator logs nothing.
//!
//! Invariant: a transfer is committed exactly when its primary, the first shard, has logged the
//! commit. A shard rejects the prewrite if an account changed after the start timestamp. The client
//! gets its response once the primary commits; secondaries commit asynchronously.
//!
//! In the paper, later transactions clean up abandoned locks. Here a secondary queries the primary
//! on a timer, and the primary aborts expired locks.
//!
//! A *transfer* is a transaction that moves money between accounts. Prewrites are sent as the
//! prepare messages of two-phase commit. Only the planted bug `Bug::PrimaryLast`, which commits the
//! secondaries before the primary, enters the phase `CommittingSecondaries`.

use super::bugs::Bug;
use super::coordinator::{ActiveTransfer, CoordinatorPhase};
use super::message::{
    AttemptId, BankEventKind, Message, Timer, TimestampPurpose, Transfer, TransferOutcome,
};
use super::node::{BankNode, Ctx};
use super::wal::WalRecord;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

#[derive(Clone, Copy)]
enum Recipients {
    Primary,
    Secondaries,
}

impl BankNode {
    /// Starts coordinating a transfer for the client `from`. `is_new` is false if the request is a
    /// retransmission that this coordinator may have handled before it restarted. Having no log, it
    /// then only asks the primary for the outcome.
    pub(super) fn begin_percolator(
        &mut self,
        from: NodeId,
        transfer: Rc<Transfer>,
        is_new: bool,
        ctx: Ctx<'_, '_>,
    ) {
        let txn = transfer.txn;
        // A new transfer is divided among its shards later, once it has a start timestamp. An
        // outcome query only needs to find the primary, so its timestamp is a placeholder. Without
        // an explicit decider (the node that knows the outcome), the first shard takes that role.
        let participants = if is_new {
            Vec::new()
        } else {
            self.split_by_shard(&transfer, /* decider */ None, /* start_ts */ 0)
        };
        self.active_transfers.insert(
            txn,
            ActiveTransfer {
                transfer,
                client: from,
                participants,
                phase: CoordinatorPhase::QueryingPrimary,
                commit_ts: 0,
            },
        );
        if is_new {
            self.request_timestamp(txn, CoordinatorPhase::AwaitingStartTs, ctx);
        } else {
            // In this phase, the timeout handler sends the query to the primary.
            self.on_percolator_timeout(txn, ctx);
        }
    }

    pub(super) fn request_timestamp(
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

    pub(super) fn on_timestamp(
        &mut self,
        txn: AttemptId,
        timestamp: u64,
        purpose: TimestampPurpose,
        ctx: Ctx<'_, '_>,
    ) {
        let Some(active) = self.active_transfers.get(&txn) else { return };
        match active.phase {
            CoordinatorPhase::AwaitingStartTs => {
                let participants = self.split_by_shard(
                    &active.transfer.clone(),
                    /* decider */ None,
                    timestamp,
                );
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

    pub(super) fn commit_percolator(&mut self, txn: AttemptId, timestamp: u64, ctx: Ctx<'_, '_>) {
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
    pub(super) fn on_percolator_ack(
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
    pub(super) fn on_primary_query(&mut self, from: NodeId, txn: AttemptId, ctx: Ctx<'_, '_>) {
        if self.state.prepared.contains_key(&txn) {
            // Undecided. The primary's own timer aborts the transfer if no commit arrives.
            return;
        }
        // A known outcome is the commit timestamp, or `None` for an abort.
        let outcome = self.state.outcomes.get(&txn).copied();
        match outcome {
            // The primary never saw the transfer. Log a rollback and keep it in `outcomes`, so that
            // a delayed prewrite cannot succeed.
            None => self.log_forced(WalRecord::Aborted { txn, keep_outcome: true }, ctx),
            // The fence holds back the reply until earlier writes, including the outcome, are
            // durable.
            Some(_) => ctx.fence(),
        }
        let timestamp = outcome.flatten();
        let is_from_secondary = from != ctx.id && self.settings.shards.contains(&from);
        let reply = match is_from_secondary {
            true => Message::Decision {
                txn,
                commit: timestamp.is_some(),
                commit_ts: timestamp.unwrap_or(0),
            },
            false => Message::Ack { txn, committed: timestamp.is_some() },
        };
        self.send(from, reply, ctx);
    }

    pub(super) fn on_percolator_timeout(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.get(&txn) else { return };
        match active.phase {
            CoordinatorPhase::QueryingPrimary => {
                let Some(primary) =
                    active.participants.first().map(|participant| participant.shard)
                else {
                    return;
                };
                self.send(primary, Message::QueryOutcome(txn), ctx);
            }
            // The primary may have committed, so aborting is unsafe.
            CoordinatorPhase::CommittingPrimary => self.send_commit(txn, Recipients::Primary, ctx),
            CoordinatorPhase::CommittingSecondaries => {
                self.send_commit(txn, Recipients::Secondaries, ctx);
            }
            _ => return self.abort(txn, TransferOutcome::Expired, ctx),
        }
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
    }
}
