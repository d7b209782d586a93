//! The coordinator of a saga (Garcia-Molina and Salem, 1987). The crate root defines the terms.
//!
//! A saga avoids holding locks across shards by giving up isolation. It runs a transfer as a series
//! of *steps*, each a local transaction that commits at once. If a step fails, the earlier ones are
//! *compensated*, that is, undone in reverse order. In between, readers see a partial transfer.
//!
//! For example, accounts on n1 and n2 each pay 10 to an account on n3. The debit on n1 commits, but
//! n2 lacks the funds. The coordinator then has n1 refund its 10, and n3 is never contacted.
//!
//! The coordinator logs only the start, the switch to compensation and the end. After a crash it
//! resends the steps from the last logged point, and the shards deduplicate them. It stores each
//! step as a `Participant`, which is a shard and the legs that it executes.
//!
//! Invariant: a credit is never compensated, because it may already be spent. Steps with debits,
//! which can fail, therefore run first. Only the last of them (the pivot) may also credit, since no
//! later step can fail. The pivot, if it credits, is retried until it is answered, and each later
//! step until it succeeds.

use super::clock::NO_TIMESTAMP;
use super::coordinator::{ActiveTransfer, CoordinatorPhase, Participant};
use super::message::{
    AttemptId, BankEventKind, Leg, Message, SagaStepId, Timer, Transfer, TransferOutcome, TxnBranch,
};
use super::node::{BankNode, Ctx};
use super::protocol::Protocol;
use super::wal::{Compensation, WalRecord};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

fn has_debit(step: &Participant) -> bool {
    step.branch.legs.iter().any(|leg| leg.is_debit())
}

/// The step that the saga is executing or compensating.
fn current_step(saga: &ActiveTransfer) -> Option<&Participant> {
    match saga.phase {
        CoordinatorPhase::Executing { step_index, .. }
        | CoordinatorPhase::Compensating { step_index, .. } => saga.participants.get(step_index),
        _ => None,
    }
}

/// Moves the credits of all debiting shards but the last into separate final steps, so that no
/// credit precedes a step that can fail. Debiting shards already come first.
///
/// For example, the steps "n1: debit a, credit c" and "n2: debit b" become "n1: debit a",
/// "n2: debit b" and "n1: credit c".
fn order_steps(mut steps: Vec<Participant>) -> Vec<Participant> {
    let debit_steps = steps.iter().filter(|step| has_debit(step)).count();
    let mut deferred_credits = Vec::new();
    for Participant { shard, branch, .. } in steps.iter_mut().take(debit_steps.saturating_sub(1)) {
        let (debits, credits): (Vec<Leg>, Vec<Leg>) =
            branch.legs.iter().copied().partition(|leg| leg.is_debit());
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
    pub(crate) fn begin_saga(&mut self, client: NodeId, transfer: Rc<Transfer>, ctx: Ctx<'_, '_>) {
        self.log_forced(WalRecord::SagaStarted { client, transfer: transfer.clone() }, ctx);
        let txn = transfer.txn;
        let phase = CoordinatorPhase::Executing { step_index: 0, is_recovered: false };
        self.activate_saga(client, transfer, phase);
        self.send_current_step(txn, ctx);
    }

    /// Divides the transfer into steps. They need not be logged, because the division is
    /// deterministic.
    fn activate_saga(&mut self, client: NodeId, transfer: Rc<Transfer>, phase: CoordinatorPhase) {
        let txn = transfer.txn;
        let steps =
            order_steps(self.split_by_shard(&transfer, /* decider */ None, NO_TIMESTAMP));
        self.active_transfers.insert(txn, ActiveTransfer::new(transfer, client, steps, phase));
    }

    /// Restores the sagas in the log. Each one resumes when its timer fires.
    pub(crate) fn recover_sagas(&mut self) {
        for saga in self.state.sagas.clone().values() {
            let phase = match saga.compensation {
                Some(Compensation { step_index, reason }) => {
                    CoordinatorPhase::Compensating { step_index, reason }
                }
                None => CoordinatorPhase::Executing { step_index: 0, is_recovered: true },
            };
            self.activate_saga(saga.client, saga.transfer.clone(), phase);
        }
    }

    /// Asks the shard of the current step to execute or to compensate it, depending on the phase.
    fn send_current_step(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.get(&txn) else { return };
        let Some(Participant { shard, branch, .. }) = current_step(active).cloned() else { return };
        let message = match active.phase {
            CoordinatorPhase::Compensating { .. } => Message::Compensate(branch),
            _ => Message::ExecuteStep(branch),
        };
        self.send(shard, message, ctx);
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
    }

    /// The saga, if `step` is its current step. `None` means that a reply for `step` is stale.
    fn saga_at_step(&self, step: SagaStepId) -> Option<&ActiveTransfer> {
        let active = self.active_transfers.get(&step.txn)?;
        (current_step(active)?.branch.step_id() == step).then_some(active)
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

    pub(crate) fn on_step_result(
        &mut self,
        step: SagaStepId,
        outcome: TransferOutcome,
        ctx: Ctx<'_, '_>,
    ) {
        let Some(active) = self.saga_at_step(step) else { return };
        let txn = step.txn;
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
            // Only a shard that has lost its accounts refuses a credit. Earlier credits may be
            // spent and the client may have its response, so the saga stays unfinished, as it would
            // if the shard were down.
            _ if !has_debit(&active.participants[index]) => {}
            // The step failed and changed nothing, so only the steps before it need undoing.
            _ if index == 0 => self.end_saga(txn, outcome, ctx),
            _ => self.start_compensation(txn, index - 1, outcome, ctx),
        }
    }

    pub(crate) fn on_compensated(&mut self, step: SagaStepId, ctx: Ctx<'_, '_>) {
        let Some(active) = self.saga_at_step(step) else { return };
        let txn = step.txn;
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
    pub(crate) fn on_saga_timeout(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.get(&txn) else { return };
        match active.phase {
            CoordinatorPhase::Executing { step_index: index, is_recovered: false }
                if active.participants[index].branch.legs.iter().all(|leg| leg.is_debit()) =>
            {
                // The unanswered step may have run, so it is compensated too.
                self.start_compensation(txn, index, TransferOutcome::Expired, ctx);
            }
            _ => self.send_current_step(txn, ctx),
        }
    }
}
