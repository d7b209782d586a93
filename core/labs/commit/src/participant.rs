//! The participant role: prepares branches, holds their locks until the decision, and executes saga
//! steps.
//!
//! A branch is one shard's part of a bank transfer, and a leg debits or credits one account. A vote
//! of `TransferOutcome::Committed` means yes. `ctx.fence()` holds back a repeated reply until the
//! log record behind it is durable.
//!
//! `state.outcomes` maps a finished transfer to its commit timestamp, or to `None` if it aborted.
//! `Protocol::Parallel` is parallel commits, where a transfer is committed once every branch is
//! prepared. `has_bug` tests for a planted bug, a deliberate mistake that the checkers must detect.
//!
//! A branch's `decider` is the node that knows the outcome: the coordinator or, under Percolator,
//! the primary shard. `emit` records a trace event; `min_balance` in one is the lowest balance among
//! the branch's accounts.

use super::bugs::Bug;
use super::message::{AttemptId, BankEventKind, Message, Timer, TransferOutcome, TxnBranch};
use super::node::{BankNode, Ctx};
use super::spec::Protocol;
use super::wal::{PreparedTxn, SagaStepStatus, WalRecord};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// How long a prepared shard waits for the decision, relative to the coordinator's timeout.
const IN_DOUBT_TIMEOUT_PERCENT: u32 = 200;

impl BankNode {
    pub(super) fn rejection_reason(&self, branch: &TxnBranch) -> Option<TransferOutcome> {
        let checks_locks = !self.has_bug(Bug::UnlockAtPrepare);
        for leg in &*branch.legs {
            if checks_locks && self.state.lock_holder(leg.account).is_some() {
                return Some(TransferOutcome::Conflict);
            }
            let Some(account) = self.state.accounts.get(&leg.account) else {
                return Some(TransferOutcome::AccountMissing);
            };
            // First committer wins. A `start_ts` of 0 disables this check.
            if branch.start_ts > 0 && account.commit_ts > branch.start_ts {
                return Some(TransferOutcome::Conflict);
            }
            if leg.delta < 0 && account.balance + leg.delta < 0 {
                return Some(TransferOutcome::InsufficientFunds);
            }
        }
        None
    }

    pub(super) fn prepare(&mut self, from: NodeId, branch: &Rc<TxnBranch>, ctx: Ctx<'_, '_>) {
        let txn = branch.txn;
        if self.state.prepared.contains_key(&txn) {
            ctx.fence();
            return self.send_vote(from, txn, TransferOutcome::Committed, ctx);
        }
        if self.settings.protocol == Protocol::Parallel && self.state.outcomes.contains_key(&txn) {
            // The attempt has already finished here, so repeat the vote.
            return self.on_vote_query(from, txn, ctx);
        }
        if self.wait_if_locked(from, branch, ctx) {
            return;
        }
        // The attempt is stale if it, or a later one by the same client, was already handled.
        let expired = self.state.has_seen(txn).then_some(TransferOutcome::Expired);
        if let Some(reason) = expired.or_else(|| self.rejection_reason(branch)) {
            if self.settings.protocol == Protocol::Parallel {
                // Other participants act on this no vote, so it must survive a crash.
                self.log_forced(WalRecord::Aborted { txn, keep_outcome: true }, ctx);
            }
            self.state.mark_seen(txn);
            self.send_vote(from, txn, reason, ctx);
            return self.emit(txn, BankEventKind::Rejected(reason), ctx);
        }
        let prepared = WalRecord::Prepared(PreparedTxn {
            branch: branch.clone(),
            prepared_at: ctx.now,
            min_commit_ts: self.prepare_timestamp(ctx.wall),
        });
        if self.has_bug(Bug::PrepareUnlogged) {
            self.state.apply(&prepared);
        } else {
            self.log_forced(prepared, ctx);
        }
        ctx.set_timer(Timer::InDoubt(txn), self.settings.timeout.scaled(IN_DOUBT_TIMEOUT_PERCENT));
        self.send_vote(from, txn, TransferOutcome::Committed, ctx);
        if self.has_bug(Bug::PrepareUnlogged) {
            // The checkers rely on the order of a shard's events. Without a write to wait for, this
            // one would overtake the event of a commit that the shard has already applied.
            ctx.fence();
        }
        self.emit(txn, BankEventKind::Prepared, ctx);
    }

    /// Whether other nodes may query this shard for the outcome.
    fn keeps_outcome(&self, branch: &TxnBranch, ctx: Ctx<'_, '_>) -> bool {
        match self.settings.protocol {
            Protocol::Parallel | Protocol::Calvin => true,
            Protocol::Percolator => branch.decider == ctx.id,
            _ => false,
        }
    }

    pub(super) fn on_decision(
        &mut self,
        from: NodeId,
        txn: AttemptId,
        (commit, commit_ts): (bool, u64),
        ctx: Ctx<'_, '_>,
    ) {
        let finish_event = self.finish_branch(txn, (commit, commit_ts), ctx);
        let was_prepared = finish_event.is_some();
        if commit && !was_prepared {
            // A repeated commit is acknowledged only once the first one's record is durable.
            ctx.fence();
        } else if !was_prepared {
            // The abort may have overtaken the prepare, which must then be rejected.
            self.state.mark_seen(txn);
        }
        let needs_ack = match self.settings.protocol {
            Protocol::Parallel => false,
            Protocol::Percolator => {
                // Only the primary, which alone keeps outcomes, acknowledges. The planted bug
                // commits the secondaries first, so it needs their acknowledgments too.
                self.state.outcomes.contains_key(&txn) || self.has_bug(Bug::PrimaryLast)
            }
            _ => true,
        };
        if commit && needs_ack {
            // A Percolator primary may have aborted in the meantime; `outcomes` then holds `None`.
            let committed = was_prepared || self.state.outcomes.get(&txn) != Some(&None);
            self.send(from, Message::Ack { txn, committed }, ctx);
        }
        if let Some(kind) = finish_event {
            self.emit(txn, kind, ctx);
        }
    }

    /// Commits or aborts a prepared branch. Returns the event to emit, or `None` if it was not
    /// prepared.
    pub(super) fn finish_branch(
        &mut self,
        txn: AttemptId,
        (commit, commit_ts): (bool, u64),
        ctx: Ctx<'_, '_>,
    ) -> Option<BankEventKind> {
        let branch = self.state.prepared.get(&txn)?.branch.clone();
        ctx.cancel_timer(Timer::InDoubt(txn));
        // Under parallel commits, an in-doubt shard collects the other shards' votes here.
        self.recovery_votes.remove(&txn);
        self.schedule_lock_waiter_wakeup(ctx);
        let keeps_outcome = self.keeps_outcome(&branch, ctx);
        if !commit {
            self.append_to_wal(WalRecord::Aborted { txn, keep_outcome: keeps_outcome }, ctx);
            return Some(BankEventKind::Aborted);
        }
        let commit_record = WalRecord::Committed { txn, commit_ts, keep_outcome: keeps_outcome };
        let is_secondary = self.settings.protocol == Protocol::Percolator && !keeps_outcome;
        if is_secondary || matches!(self.settings.protocol, Protocol::Parallel | Protocol::Calvin) {
            // No forced write is needed. If a crash loses this record, the branch recovers as
            // prepared and learns the outcome from the other shards again.
            self.append_to_wal(commit_record, ctx);
        } else {
            self.log_forced(commit_record, ctx);
        }
        let delta = branch.legs.iter().map(|leg| leg.delta).sum();
        Some(BankEventKind::Applied { delta, min_balance: self.state.min_balance(&branch.legs) })
    }

    /// Queries the outcome, or aborts if this shard is the Percolator primary.
    pub(super) fn on_in_doubt_timeout(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(branch) = self.state.prepared.get(&txn).map(|it| it.branch.clone()) else {
            return;
        };
        if self.settings.protocol == Protocol::Parallel {
            return self.query_participants(&branch, ctx);
        }
        if self.settings.protocol == Protocol::Calvin {
            // Calvin has no votes: each shard derives the outcome from the shards' read results.
            ctx.set_timer(Timer::InDoubt(txn), self.settings.timeout);
            self.request_missing_reads(txn, ctx);
            return self.emit(txn, BankEventKind::InDoubt, ctx);
        }
        if self.keeps_outcome(&branch, ctx) {
            // With the other protocols handled above, this shard is the Percolator primary.
            let (commit, commit_ts) = (false, 0);
            if let Some(kind) = self.finish_branch(txn, (commit, commit_ts), ctx) {
                self.emit(txn, kind, ctx);
            }
            return;
        }
        ctx.set_timer(Timer::InDoubt(txn), self.settings.timeout);
        self.send(branch.decider, Message::QueryOutcome(txn), ctx);
        self.emit(txn, BankEventKind::InDoubt, ctx);
    }

    /// Applies an operator's decision to all prepared branches, which may violate atomicity.
    pub(super) fn resolve_heuristically(&mut self, commit: bool, ctx: Ctx<'_, '_>) {
        let txns: Vec<AttemptId> = self.state.prepared.keys().copied().collect();
        if txns.is_empty() {
            return self.emit(AttemptId::NONE, BankEventKind::NothingToResolve, ctx);
        }
        let mut finished = Vec::new();
        self.begin_batch();
        for txn in txns {
            self.emit(txn, BankEventKind::HeuristicDecision { commit }, ctx);
            // A heuristic decision has no commit timestamp, so it passes 0.
            finished.extend(self.finish_branch(txn, (commit, 0), ctx).map(|kind| (txn, kind)));
        }
        self.end_batch(ctx);
        for (txn, kind) in finished {
            self.emit(txn, kind, ctx);
        }
    }

    /// Commits a saga step immediately. Idempotent.
    pub(super) fn execute_step(&mut self, from: NodeId, branch: &Rc<TxnBranch>, ctx: Ctx<'_, '_>) {
        let txn = branch.txn;
        match self.state.saga_steps.get(&branch.step_id()) {
            Some(SagaStepStatus::Applied) => {
                ctx.fence();
                return self.send(
                    from,
                    Message::StepResult(branch.step_id(), TransferOutcome::Committed),
                    ctx,
                );
            }
            Some(SagaStepStatus::Compensated) => {
                ctx.fence();
                return self.send(
                    from,
                    Message::StepResult(branch.step_id(), TransferOutcome::Expired),
                    ctx,
                );
            }
            None => {}
        }
        if let Some(reason) = self.rejection_reason(branch) {
            // Log the step as compensated, which bars it. Otherwise a duplicate request could
            // succeed once funds arrive.
            self.log_forced(WalRecord::StepCompensated(branch.clone()), ctx);
            self.send(from, Message::StepResult(branch.step_id(), reason), ctx);
            return self.emit(txn, BankEventKind::Rejected(reason), ctx);
        }
        self.log_forced(WalRecord::StepApplied(branch.clone()), ctx);
        self.send(from, Message::StepResult(branch.step_id(), TransferOutcome::Committed), ctx);
        let delta = branch.legs.iter().map(|leg| leg.delta).sum();
        self.emit(
            txn,
            BankEventKind::Applied { delta, min_balance: self.state.min_balance(&branch.legs) },
            ctx,
        );
    }

    /// Undoes a saga step, or bars it if it has not run. Idempotent.
    pub(super) fn compensate_step(
        &mut self,
        from: NodeId,
        branch: &Rc<TxnBranch>,
        ctx: Ctx<'_, '_>,
    ) {
        let txn = branch.txn;
        let status = self.state.saga_steps.get(&branch.step_id()).copied();
        if status == Some(SagaStepStatus::Compensated) && !self.has_bug(Bug::CompensateTwice) {
            ctx.fence();
            return self.send(from, Message::Compensated(branch.step_id()), ctx);
        }
        self.log_forced(WalRecord::StepCompensated(branch.clone()), ctx);
        self.send(from, Message::Compensated(branch.step_id()), ctx);
        if status.is_some() {
            let delta: i64 = branch.legs.iter().map(|leg| leg.delta).sum();
            self.emit(
                txn,
                BankEventKind::Compensated {
                    delta: -delta,
                    min_balance: self.state.min_balance(&branch.legs),
                },
                ctx,
            );
        }
    }
}
