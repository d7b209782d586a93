//! Calvin's sequencer (Thomson et al., 2012). `calvin.rs` explains how the shards use its order,
//! and the crate root defines the terms.
//!
//! Shards can do without a vote if they all run the same transfers in the same order. The sequencer
//! fixes that order by logging each transfer with the next sequence number, and this record is the
//! only disk write that a client waits for. The sequencer decides no outcomes. It learns them from
//! the shards, and retransmits a transfer until every participant has logged the result.
//!
//! A shard receives only its own transfers, so a gap in the numbers tells it nothing. Each transfer
//! therefore names its predecessor on each shard. For example, if transfers 5 and 8 touch n1, but 6
//! and 7 do not, then 8 names 5. If n1 has not seen 5, it waits.
//!
//! Calvin runs a sequencer per node and merges their batches by epoch. Here there is a single
//! sequencer without epochs. It reuses the coordinator's types, and `Timer::CoordinatorTimeout` is
//! its retransmission timer.

use super::coordinator::{ActiveTransfer, CoordinatorPhase};
use super::message::{AttemptId, BankEventKind, Message, Timer, Transfer, TransferOutcome};
use super::node::{BankNode, Ctx};
use super::wal::WalRecord;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// The sequencer refuses transfers while this many are unacknowledged, so that its backlog stays
/// bounded when a shard is down.
const MAX_IN_FLIGHT: usize = 256;

/// A transfer together with its place in the global order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SequencedTransfer {
    pub transfer: Rc<Transfer>,
    /// One-based position in the global order.
    pub sequence: u64,
    /// One entry for each participating shard.
    pub predecessors: Vec<Predecessor>,
    /// The node to which the shards report their results.
    pub sequencer: NodeId,
}

/// The transfer that a shard must queue immediately before a given one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Predecessor {
    pub shard: NodeId,
    /// The sequence number of the shard's previous transfer, or 0 if there is none.
    pub sequence: u64,
}

impl BankNode {
    fn last_sequence_on(&self, shard: NodeId) -> u64 {
        self.state.last_sequence.get(&shard).copied().unwrap_or(0)
    }

    /// Gives a client's transfer the next sequence number, logs it and sends it to its shards.
    pub(crate) fn sequence_transfer(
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
        let predecessors = shards
            .iter()
            .map(|&shard| Predecessor { shard, sequence: self.last_sequence_on(shard) })
            .collect();
        // Under Calvin, `max_timestamp` holds the last sequence number.
        let sequence = self.state.max_timestamp + 1;
        let sequenced =
            Rc::new(SequencedTransfer { transfer, sequence, predecessors, sequencer: ctx.id });
        self.track_sequenced_transfer(&sequenced);
        self.log_forced(WalRecord::Sequenced(sequenced.clone()), ctx);
        for shard in shards {
            self.send(shard, Message::Execute(sequenced.clone()), ctx);
        }
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
        self.emit(txn, BankEventKind::Sequenced(sequence), ctx);
    }

    /// Starts tracking a transfer. Calvin has no votes: `Voting` means that no outcome is known
    /// yet.
    pub(crate) fn track_sequenced_transfer(&mut self, sequenced: &SequencedTransfer) {
        let transfer = sequenced.transfer.clone();
        // No decider is named, because each shard computes the outcome itself.
        let participants =
            self.split_by_shard(&transfer, /* decider */ None, sequenced.sequence);
        let client = self.settings.client_node;
        let active = ActiveTransfer::new(transfer, client, participants, CoordinatorPhase::Voting);
        self.active_transfers.insert(sequenced.transfer.txn, active);
    }

    /// Queues a transfer for the participants that have not acknowledged it.
    pub(crate) fn on_sequencer_timeout(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let sequenced = self.state.unacked_sequenced.get(&txn).cloned();
        let (Some(sequenced), Some(active)) = (sequenced, self.active_transfers.get(&txn)) else {
            return;
        };
        for shard in Vec::from_iter(active.unconfirmed_shards()) {
            self.overdue.entry(shard).or_default().insert(sequenced.sequence, sequenced.clone());
            self.resend_overdue(shard, ctx);
        }
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
    }

    /// Spends a shard's retransmission budget on its oldest transfers first. The shard answers
    /// nothing until the gap in its sequence is filled, so any other order could waste the budget.
    fn resend_overdue(&mut self, shard: NodeId, ctx: Ctx<'_, '_>) {
        while let Some(oldest) = self.overdue.get_mut(&shard).and_then(BTreeMap::first_entry)
            && self.retransmission.try_retransmit(shard, ctx.now)
        {
            let sequenced = oldest.remove();
            self.send(shard, Message::Execute(sequenced), ctx);
        }
    }

    /// Tells the client the outcome, at most once. Only insufficient funds can abort a transfer.
    pub(crate) fn report_outcome(&mut self, txn: AttemptId, commit: bool, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.get_mut(&txn) else { return };
        if active.phase != CoordinatorPhase::Voting {
            return;
        }
        active.phase = CoordinatorPhase::AwaitingAcks;
        let client = active.client;
        let outcome =
            if commit { TransferOutcome::Committed } else { TransferOutcome::InsufficientFunds };
        self.respond(client, txn, outcome, ctx);
        self.emit(txn, BankEventKind::Decided { commit }, ctx);
    }

    /// Handles a shard's report that it has logged the outcome. The report also tells the outcome,
    /// in case the read results were lost.
    pub(crate) fn on_calvin_ack(
        &mut self,
        from: NodeId,
        txn: AttemptId,
        commit: bool,
        ctx: Ctx<'_, '_>,
    ) {
        self.report_outcome(txn, commit, ctx);
        if let Some(overdue) = self.overdue.get_mut(&from) {
            overdue.retain(|_, sequenced| sequenced.transfer.txn != txn);
        }
        self.resend_overdue(from, ctx);
        let Some(active) = self.active_transfers.get_mut(&txn) else { return };
        active.confirm(from);
        if active.is_confirmed_by_all() {
            self.active_transfers.remove(&txn);
            // Forget the debited shards' reports of whether they had sufficient funds.
            self.funds_checks.remove(&txn);
            ctx.cancel_timer(Timer::CoordinatorTimeout(txn));
            self.append_to_wal(WalRecord::Ended(txn), ctx);
        }
    }

    /// Orders an audit (a read of all balances) after all transfers sequenced so far. Sends each
    /// shard's last sequence number once the log is durable.
    pub(crate) fn send_read_positions(&self, to: NodeId, audit: AttemptId, ctx: Ctx<'_, '_>) {
        let positions =
            self.settings.shards.iter().map(|shard| self.last_sequence_on(*shard)).collect();
        // The fence holds back the message until this node's pending writes are durable.
        ctx.fence();
        ctx.send(to, Message::ReadPositions(audit, Rc::new(positions)));
    }
}
