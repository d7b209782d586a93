//! Calvin's sequencer (Thomson et al., 2012). It logs each bank transfer with a sequence number.
//! That log record is the only disk write that a client waits for.
//!
//! The sequencer decides no outcomes. It retransmits a transfer until every participant has logged
//! the result. Calvin runs a sequencer per node and merges their batches by epoch; here there is
//! a single sequencer without epochs, which leaves any batching of log writes to its disk.
//!
//! The sequencer reuses the two-phase commit coordinator's types. `Timer::CoordinatorTimeout` is
//! its retransmission timer.

use super::coordinator::{ActiveTransfer, CoordinatorPhase};
use super::message::{AttemptId, BankEventKind, Message, Timer, Transfer, TransferOutcome};
use super::node::{BankNode, Ctx};
use super::wal::WalRecord;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

const MAX_IN_FLIGHT: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SequencedTransfer {
    pub transfer: Rc<Transfer>,
    /// One-based position in the global order.
    pub sequence: u64,
    /// Each participating shard with the sequence number of its previous transfer, or 0. A shard
    /// receives only its own transfers, so it needs this to detect a missing one.
    pub predecessors: Vec<(NodeId, u64)>,
    pub sequencer: NodeId,
}

impl BankNode {
    fn last_sequence_on(&self, shard: NodeId) -> u64 {
        self.state.last_sequence.get(&shard).copied().unwrap_or(0)
    }

    pub(super) fn sequence_transfer(
        &mut self,
        from: NodeId,
        transfer: Rc<Transfer>,
        ctx: Ctx<'_, '_>,
    ) {
        let txn = transfer.txn;
        if self.active_transfers.len() >= MAX_IN_FLIGHT {
            // Overload is reported to the client like a timeout.
            return self.respond(from, txn, TransferOutcome::Expired, ctx);
        }
        let shards = self.settings.shards_of(&transfer.legs);
        let predecessors =
            shards.iter().map(|shard| (*shard, self.last_sequence_on(*shard))).collect();
        // Under Calvin, `max_timestamp` holds the last sequence number.
        let sequence = self.state.max_timestamp + 1;
        let sequenced =
            Rc::new(SequencedTransfer { transfer, sequence, predecessors, sequencer: ctx.id });
        self.track_sequenced_transfer(&sequenced);
        self.log_forced(WalRecord::Sequenced(sequenced), ctx);
        self.send_sequenced(txn, ctx);
        self.emit(txn, BankEventKind::Sequenced(sequence), ctx);
    }

    /// Starts tracking a transfer. Calvin has no votes: `Voting` means that no outcome is known
    /// yet.
    pub(super) fn track_sequenced_transfer(&mut self, sequenced: &SequencedTransfer) {
        let (transfer, client) = (sequenced.transfer.clone(), self.settings.client_node);
        // No node is named to resolve in-doubt outcomes, because each shard computes them itself.
        let (decider, start_ts) = (None, sequenced.sequence);
        let participants = self.split_by_shard(&transfer, decider, start_ts);
        self.active_transfers.insert(
            transfer.txn,
            ActiveTransfer {
                transfer,
                client,
                participants,
                phase: CoordinatorPhase::Voting,
                commit_ts: 0,
            },
        );
    }

    /// Sends a transfer to the participants that have not acknowledged it.
    pub(super) fn send_sequenced(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let sequenced = self.state.unacked_sequenced.get(&txn).cloned();
        let (Some(sequenced), Some(active)) = (sequenced, self.active_transfers.get(&txn)) else {
            return;
        };
        for participant in
            active.participants.clone().into_iter().filter(|participant| !participant.has_confirmed)
        {
            self.send(participant.shard, Message::Execute(sequenced.clone()), ctx);
        }
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
    }

    /// Tells the client the outcome, at most once. Only insufficient funds can abort a transfer.
    pub(super) fn report_outcome(&mut self, txn: AttemptId, commit: bool, ctx: Ctx<'_, '_>) {
        let Some(active) =
            self.active_transfers.get_mut(&txn).filter(|it| it.phase == CoordinatorPhase::Voting)
        else {
            return;
        };
        active.phase = CoordinatorPhase::AwaitingAcks;
        let (client, outcome) = (
            active.client,
            if commit { TransferOutcome::Committed } else { TransferOutcome::InsufficientFunds },
        );
        self.respond(client, txn, outcome, ctx);
        self.emit(txn, BankEventKind::Decided { commit }, ctx);
    }

    pub(super) fn on_calvin_ack(
        &mut self,
        from: NodeId,
        txn: AttemptId,
        commit: bool,
        ctx: Ctx<'_, '_>,
    ) {
        self.report_outcome(txn, commit, ctx);
        let Some(active) = self.active_transfers.get_mut(&txn) else { return };
        for participant in &mut active.participants {
            participant.has_confirmed |= participant.shard == from;
        }
        if active.participants.iter().all(|participant| participant.has_confirmed) {
            self.active_transfers.remove(&txn);
            // Forget the debited shards' reports of whether they had sufficient funds.
            self.funds_checks.remove(&txn);
            ctx.cancel_timer(Timer::CoordinatorTimeout(txn));
            self.append_to_wal(WalRecord::Ended(txn), ctx);
        }
    }

    /// Orders an audit (a read of all balances) after all transfers sequenced so far. Sends each
    /// shard's last sequence number once the log is durable.
    pub(super) fn send_read_positions(&self, to: NodeId, audit: AttemptId, ctx: Ctx<'_, '_>) {
        let positions =
            self.settings.shards.iter().map(|shard| self.last_sequence_on(*shard)).collect();
        // The fence holds back the message until this node's pending writes are durable.
        ctx.fence();
        ctx.send(to, Message::ReadPositions(audit, Rc::new(positions)));
    }
}
