//! A shard's side of Calvin (Thomson et al., 2012). The crate root defines the terms.
//!
//! Shards normally have to vote because each may abort for reasons of its own, such as a deadlock
//! or a crash. Calvin removes those reasons. A sequencer first logs all transfers in one order
//! (`sequencer.rs`), and every shard grants its locks in that order. Conflicts then cause neither
//! deadlocks nor aborts, and the outcome depends only on the balances.
//!
//! Each debited shard broadcasts a *read result*, which says whether it has the funds, and every
//! participant derives the outcome from those. Unlike a vote, a read result need not be durable,
//! because replaying the same order after a crash reproduces it.
//!
//! For example, transfer 7 pays from n1 to n2, and transfer 8 pays on from the same account of n2.
//! Even if 8 arrives first, n2 holds it back. It commits 7 when n1 reports sufficient funds, and
//! only then checks the funds for 8.
//!
//! A transfer moves from the `reorder_buffer` to the `execution_queue` once its predecessor on this
//! shard is queued, and is `prepared` while it holds its locks and awaits read results. Its
//! sequence number serves as its timestamp, so `state.max_timestamp` is the last number queued
//! here.

use super::clock::NO_TIMESTAMP;
use super::message::{AttemptId, BankEventKind, Message, Timer, Transfer, TransferOutcome};
use super::node::{BankNode, Ctx};
use super::participant::Decision;
use super::sequencer::SequencedTransfer;
use super::wal::{PreparedTxn, WalRecord};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// A trace event that is held back until the batch of records behind it has been written.
struct DeferredEvent {
    txn: AttemptId,
    kind: BankEventKind,
}

impl BankNode {
    /// Debited shards whose read result has not arrived.
    fn missing_reads(&self, transfer: &Transfer) -> Vec<NodeId> {
        let mut shards = self.settings.debited_shards(&transfer.legs);
        let results = self.funds_checks.get(&transfer.txn);
        shards.retain(|shard| results.is_none_or(|results| !results.contains_key(shard)));
        shards
    }

    /// Whether the transfer commits; `None` while other shards' reads are missing. A shard must
    /// check its own funds before calling this.
    fn calvin_outcome(&self, transfer: &Transfer, this_node: NodeId) -> Option<bool> {
        let results = self.funds_checks.get(&transfer.txn);
        // One shard without funds settles the outcome, whatever the others will report.
        if results.is_some_and(|results| results.values().any(|has_funds| !has_funds)) {
            return Some(false);
        }
        // A shard sends itself no read result. Had it lacked the funds, it would have aborted.
        self.missing_reads(transfer).iter().all(|shard| *shard == this_node).then_some(true)
    }

    /// Accepts a transfer from the sequencer, tolerating duplicates and reordering.
    pub(crate) fn enqueue(&mut self, sequenced: Rc<SequencedTransfer>, ctx: Ctx<'_, '_>) {
        let txn = sequenced.transfer.txn;
        if let Some(outcome) = self.state.outcomes.get(&txn).copied() {
            // Hold back the acknowledgment until the outcome is durable.
            ctx.fence();
            return self.send(
                sequenced.sequencer,
                Message::Ack { txn, committed: outcome.is_committed() },
                ctx,
            );
        }
        // A copy of a queued transfer needs no answer, since a lost read result has its own timer.
        if sequenced.sequence > self.state.max_timestamp
            && let Some(&predecessor) =
                sequenced.predecessors.iter().find(|predecessor| predecessor.shard == ctx.id)
        {
            // Hold the transfer until the previous one that involves this shard has been queued.
            self.reorder_buffer.insert(predecessor.sequence, sequenced);
        }
        self.run_queue(ctx);
    }

    pub(crate) fn on_read_result(
        &mut self,
        from: NodeId,
        txn: AttemptId,
        has_funds: bool,
        ctx: Ctx<'_, '_>,
    ) {
        if let Some(active) = self.active_transfers.get(&txn) {
            // This node is the transfer's sequencer, which reports the outcome to the client.
            self.funds_checks.entry(txn).or_default().insert(from, has_funds);
            if let Some(commit) = self.calvin_outcome(&active.transfer, ctx.id) {
                self.report_outcome(txn, commit, ctx);
            }
        } else if self.settings.shards.contains(&ctx.id) && !self.state.outcomes.contains_key(&txn)
        {
            // This node is a shard that has yet to finish the transfer, or even to receive it.
            self.funds_checks.entry(txn).or_default().insert(from, has_funds);
            self.run_queue(ctx);
        }
    }

    pub(crate) fn request_missing_reads(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let mut queue = self.state.execution_queue.iter();
        let Some(sequenced) = queue.find(|queued| queued.transfer.txn == txn) else {
            return;
        };
        for shard in self.missing_reads(&sequenced.transfer) {
            if shard != ctx.id {
                self.send(shard, Message::QueryReadResult(txn), ctx);
            }
        }
    }

    /// Stays silent if this shard has not executed the read yet. A finished transfer's outcome
    /// stands in for the read result, because it leads the asking shard to the same outcome.
    pub(crate) fn resend_read_result(&mut self, from: NodeId, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let has_funds = match self.state.outcomes.get(&txn) {
            Some(outcome) => outcome.is_committed(),
            // A branch prepares only if it has the funds.
            None if self.state.prepared.contains_key(&txn) => true,
            None => return,
        };
        self.send(from, Message::ReadResult { txn, has_funds }, ctx);
    }

    /// Executes every unblocked transfer in one batched write. Read results do not wait for that
    /// write; acknowledgments do.
    pub(crate) fn run_queue(&mut self, ctx: Ctx<'_, '_>) {
        self.begin_batch();
        // Each `Queued` record raises `max_timestamp`, which may release the next transfer.
        while let Some(next) = self.reorder_buffer.remove(&self.state.max_timestamp) {
            self.append_to_wal(WalRecord::Queued(next), ctx);
        }
        // A transfer may overtake an unfinished earlier one only if they share no account here.
        let mut accounts_of_earlier_transfers = Vec::new();
        let mut events = Vec::new();
        let mut acks = Vec::new();
        let (settings, this_node) = (self.settings.clone(), ctx.id);
        for sequenced in self.state.execution_queue.clone() {
            let accounts = sequenced.transfer.legs.iter().map(|leg| leg.account);
            let accounts = accounts.filter(|account| settings.shard_of(*account) == this_node);
            let is_blocked =
                accounts.clone().any(|account| accounts_of_earlier_transfers.contains(&account));
            if !is_blocked && let Some(commit) = self.execute(&sequenced, &mut events, ctx) {
                self.funds_checks.remove(&sequenced.transfer.txn);
                acks.push((
                    sequenced.sequencer,
                    Message::Ack { txn: sequenced.transfer.txn, committed: commit },
                ));
            } else {
                accounts_of_earlier_transfers.extend(accounts);
            }
        }
        self.end_batch(ctx);
        for (sequencer, ack) in acks {
            self.send(sequencer, ack, ctx);
        }
        for DeferredEvent { txn, kind } in events {
            self.emit(txn, kind, ctx);
        }
    }

    /// Advances an unblocked transfer. Returns whether it committed, or `None` if it is unfinished.
    fn execute(
        &mut self,
        sequenced: &SequencedTransfer,
        events: &mut Vec<DeferredEvent>,
        ctx: Ctx<'_, '_>,
    ) -> Option<bool> {
        let (txn, this_node) = (sequenced.transfer.txn, ctx.id);
        if !self.state.prepared.contains_key(&txn) {
            // On the first visit, check the funds, announce the result and take the locks.
            let participants =
                self.split_by_shard(&sequenced.transfer, /* decider */ None, NO_TIMESTAMP);
            let branch =
                participants.into_iter().find(|participant| participant.shard == this_node)?.branch;
            let rejection = self.rejection_reason(&branch);
            if rejection == Some(TransferOutcome::Conflict) {
                // An account is still locked, so the transfer stays queued.
                return None;
            }
            // To the other nodes, an account that was lost with the disk is one without funds.
            let has_funds = rejection.is_none();
            if branch.legs.iter().any(|leg| leg.is_debit()) {
                let other_shards = branch.shards.iter().filter(|shard| **shard != this_node);
                for to in other_shards.chain([&sequenced.sequencer]) {
                    self.send(*to, Message::ReadResult { txn, has_funds }, ctx);
                }
            }
            if let Some(reason) = rejection {
                self.append_to_wal(WalRecord::Aborted { txn, keep_outcome: true }, ctx);
                let kind = BankEventKind::Rejected(reason);
                events.push(DeferredEvent { txn, kind });
                return Some(false);
            }
            let prepared =
                PreparedTxn { branch, prepared_at: ctx.now, min_commit_ts: NO_TIMESTAMP };
            self.append_to_wal(WalRecord::Prepared(prepared), ctx);
            // If this timer fires, the shard asks again for the read results that it lacks.
            ctx.set_timer(Timer::InDoubt(txn), self.settings.timeout);
            events.push(DeferredEvent { txn, kind: BankEventKind::Prepared });
        }
        let commit = self.calvin_outcome(&sequenced.transfer, this_node)?;
        let decision = Decision { commit, commit_ts: sequenced.sequence };
        if let Some(kind) = self.finish_branch(txn, decision, ctx) {
            events.push(DeferredEvent { txn, kind });
        }
        Some(commit)
    }
}
