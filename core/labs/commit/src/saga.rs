//! Saga coordinator (Garcia-Molina and Salem, 1987). Steps commit one at a time; if one fails, the
//! earlier ones are compensated in reverse order.
//!
//! A bank transfer consists of *legs*, each a debit or credit of one account. A step is stored as a
//! `Participant`: a shard and its *branch*, the legs that it executes.
//!
//! The coordinator logs only the start, the switch to compensation and the end. Recovery resends
//! steps from the last logged point, and shards deduplicate them.
//!
//! Invariant: a credit is never compensated, because it may already be spent. Steps with debits,
//! which can fail, therefore run first. Only the last of them (the pivot) may also credit, since no
//! later step can fail. A step with a credit is retried until it is answered.

use super::coordinator::{ActiveTransfer, CoordinatorPhase, Participant};
use super::message::{
    AttemptId, BankEventKind, Leg, Message, SagaStepId, Timer, Transfer, TransferOutcome, TxnBranch,
};
use super::node::{BankNode, Ctx};
use super::spec::Protocol;
use super::wal::WalRecord;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

fn has_debit(step: &Participant) -> bool {
    step.branch.legs.iter().any(|leg| leg.delta < 0)
}

/// Moves the credits of all debiting shards but the last into separate final steps. Debiting shards
/// already come first.
fn order_steps(mut steps: Vec<Participant>) -> Vec<Participant> {
    let debit_steps = steps.iter().filter(|step| has_debit(step)).count();
    let mut deferred_credits = Vec::new();
    for Participant { shard, branch, .. } in steps.iter_mut().take(debit_steps.saturating_sub(1)) {
        let (debits, credits): (Vec<Leg>, Vec<Leg>) =
            branch.legs.iter().partition(|leg| leg.delta < 0);
        if !credits.is_empty() {
            let step =
                |legs: Vec<Leg>| Rc::new(TxnBranch { legs: legs.into(), ..(**branch).clone() });
            deferred_credits.push(Participant {
                shard: *shard,
                branch: step(credits),
                has_confirmed: false,
            });
            *branch = step(debits);
        }
    }
    steps.extend(deferred_credits);
    steps
}

impl BankNode {
    pub(super) fn begin_saga(&mut self, from: NodeId, transfer: Rc<Transfer>, ctx: Ctx<'_, '_>) {
        self.log_forced(WalRecord::SagaStarted { client: from, transfer: transfer.clone() }, ctx);
        let txn = transfer.txn;
        self.activate_saga(
            from,
            transfer,
            CoordinatorPhase::Executing { step_index: 0, is_recovered: false },
        );
        self.send_current_step(txn, ctx);
    }

    fn activate_saga(&mut self, from: NodeId, transfer: Rc<Transfer>, phase: CoordinatorPhase) {
        // Other commit protocols name the node that in-doubt participants ask for the outcome, and
        // a snapshot timestamp. A saga needs neither.
        let (decider, start_ts) = (None, 0);
        let steps = order_steps(self.split_by_shard(&transfer, decider, start_ts));
        self.active_transfers.insert(
            transfer.txn,
            ActiveTransfer { transfer, client: from, participants: steps, phase, commit_ts: 0 },
        );
    }

    pub(super) fn recover_sagas(&mut self) {
        for saga in self.state.sagas.clone().values() {
            let compensating = saga.compensation.map(|(index, reason)| {
                CoordinatorPhase::Compensating { step_index: index, reason }
            });
            let phase = compensating
                .unwrap_or(CoordinatorPhase::Executing { step_index: 0, is_recovered: true });
            self.activate_saga(saga.client, saga.transfer.clone(), phase);
        }
    }

    fn send_current_step(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.get(&txn) else { return };
        let (index, message): (usize, fn(_) -> Message) = match active.phase {
            CoordinatorPhase::Compensating { step_index: index, .. } => {
                (index, Message::Compensate)
            }
            CoordinatorPhase::Executing { step_index: index, .. } => (index, Message::ExecuteStep),
            _ => return,
        };
        let Some(Participant { shard, branch, .. }) = active.participants.get(index).cloned()
        else {
            return;
        };
        self.send(shard, message(branch), ctx);
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
    }

    /// The saga, if `step` is its current step. `None` means that a reply for `step` is stale.
    fn saga_at_step(&self, step: SagaStepId) -> Option<&ActiveTransfer> {
        let (txn, _first_account) = step;
        let active = self.active_transfers.get(&txn)?;
        let (CoordinatorPhase::Executing { step_index: index, .. }
        | CoordinatorPhase::Compensating { step_index: index, .. }) = active.phase
        else {
            return None;
        };
        active
            .participants
            .get(index)
            .is_some_and(|participant| participant.branch.step_id() == step)
            .then_some(active)
    }

    fn advance_saga(&mut self, txn: AttemptId, phase: CoordinatorPhase, ctx: Ctx<'_, '_>) {
        if let Some(active) = self.active_transfers.get_mut(&txn) {
            active.phase = phase;
        }
        self.send_current_step(txn, ctx);
    }

    /// Compensates steps `index` down to 0. The decision is logged first, so that a stale success
    /// reply cannot resume the saga after a crash.
    fn start_compensation(
        &mut self,
        txn: AttemptId,
        index: usize,
        reason: TransferOutcome,
        ctx: Ctx<'_, '_>,
    ) {
        self.log_forced(WalRecord::SagaAborted { txn, step_index: index, reason }, ctx);
        self.advance_saga(txn, CoordinatorPhase::Compensating { step_index: index, reason }, ctx);
    }

    pub(super) fn on_step_result(
        &mut self,
        step: SagaStepId,
        outcome: TransferOutcome,
        ctx: Ctx<'_, '_>,
    ) {
        let Some(active) = self.saga_at_step(step) else { return };
        let (txn, _) = step;
        let CoordinatorPhase::Executing { step_index: index, is_recovered } = active.phase else {
            return;
        };
        match outcome {
            TransferOutcome::Committed if index + 1 == active.participants.len() => {
                self.end_saga(txn, outcome, ctx);
            }
            TransferOutcome::Committed => {
                let is_last_debit = has_debit(&active.participants[index])
                    && !active.participants[index + 1..].iter().any(has_debit);
                if is_last_debit && self.settings.protocol == Protocol::Queued {
                    // `Queued` is the saga variant that responds before crediting, which is safe
                    // because credits cannot fail.
                    let client = active.client;
                    self.respond(client, txn, outcome, ctx);
                }
                self.advance_saga(
                    txn,
                    CoordinatorPhase::Executing { step_index: index + 1, is_recovered },
                    ctx,
                );
            }
            _ if index == 0 => self.end_saga(txn, outcome, ctx),
            _ => self.start_compensation(txn, index - 1, outcome, ctx),
        }
    }

    pub(super) fn on_compensated(&mut self, step: SagaStepId, ctx: Ctx<'_, '_>) {
        let Some(active) = self.saga_at_step(step) else { return };
        let (txn, _) = step;
        match active.phase {
            CoordinatorPhase::Compensating { step_index: 0, reason } => {
                self.end_saga(txn, reason, ctx);
            }
            CoordinatorPhase::Compensating { step_index: index, reason } => {
                self.advance_saga(
                    txn,
                    CoordinatorPhase::Compensating { step_index: index - 1, reason },
                    ctx,
                );
            }
            _ => {}
        }
    }

    fn end_saga(&mut self, txn: AttemptId, outcome: TransferOutcome, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.remove(&txn) else { return };
        ctx.cancel_timer(Timer::CoordinatorTimeout(txn));
        // The response need not wait for the end record: replaying the steps yields the same
        // outcome.
        self.respond(active.client, txn, outcome, ctx);
        self.emit(
            txn,
            BankEventKind::Decided { commit: outcome == TransferOutcome::Committed },
            ctx,
        );
        self.append_to_wal(WalRecord::Ended(txn), ctx);
    }

    /// Aborts the saga if the unanswered step only debits, and otherwise resends the step. A saga
    /// recovered from the log always resends, because later steps may have run before the crash.
    pub(super) fn on_saga_timeout(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.get(&txn) else { return };
        match active.phase {
            CoordinatorPhase::Executing { step_index: index, is_recovered: false }
                if active.participants[index].branch.legs.iter().all(|leg| leg.delta < 0) =>
            {
                // The unanswered step may have run, so it is compensated too.
                self.start_compensation(txn, index, TransferOutcome::Expired, ctx);
            }
            _ => self.send_current_step(txn, ctx),
        }
    }
}
