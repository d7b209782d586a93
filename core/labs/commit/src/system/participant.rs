//! The participant: a shard's side of the commit protocols. The crate root defines the terms.
//!
//! A yes vote is a promise to commit on request, whatever happens in between. To keep it, a shard
//! checks that its branch can succeed, locks the accounts and logs the branch before it votes. From
//! then on it may not decide alone. It keeps the locks until the decision arrives, and asks for the
//! outcome whenever its timer fires.
//!
//! For example, n1 prepares a debit of 30 from an account that holds 40. A second transfer from
//! that account conflicts with the lock, so the money is still there when the decision arrives. If
//! the coordinator is down for a minute, the account stays locked for that minute.
//!
//! A saga takes no locks. Its steps commit at once, and are compensated if the saga fails.
//!
//! Requests can be duplicated and reordered, so every handler is idempotent. A repeated reply
//! follows a fence, because the record behind the first reply may not be durable yet.

use super::bugs::Bug;
use super::clock::NO_TIMESTAMP;
use super::message::{AttemptId, BankEventKind, Message, Timer, TransferOutcome, TxnBranch};
use super::node::{BankNode, Ctx};
use super::protocol::Protocol;
use super::wal::{LoggedOutcome, PreparedTxn, SagaStepStatus, WalRecord};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// How long a prepared shard waits for the decision, relative to the coordinator's timeout. The
/// wait is longer, so that a coordinator that misses a vote can abort before the shards ask.
const IN_DOUBT_TIMEOUT_PERCENT: u32 = 200;

/// How a prepared branch is to end.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Decision {
    pub(crate) commit: bool,
    /// `NO_TIMESTAMP` if the protocol uses none. Ignored for an abort.
    pub(crate) commit_ts: u64,
}

impl BankNode {
    /// Why this shard cannot run the branch now; `None` if it can.
    pub(crate) fn rejection_reason(&self, branch: &TxnBranch) -> Option<TransferOutcome> {
        // This planted bug lets a second transfer spend the money that a prepared one has promised.
        let checks_locks = !self.has_bug(Bug::UnlockAtPrepare);
        for leg in &*branch.legs {
            if checks_locks && self.state.lock_holder(leg.account).is_some() {
                return Some(TransferOutcome::Conflict);
            }
            let Some(account) = self.state.accounts.get(&leg.account) else {
                return Some(TransferOutcome::AccountMissing);
            };
            // Under snapshot isolation, the first committer wins.
            if branch.start_ts != NO_TIMESTAMP && account.commit_ts > branch.start_ts {
                return Some(TransferOutcome::Conflict);
            }
            if leg.is_debit() && account.balance + leg.delta < 0 {
                return Some(TransferOutcome::InsufficientFunds);
            }
        }
        None
    }

    /// Locks and logs the branch and votes yes, or else votes no. Depending on the lock policy, a
    /// branch that meets a lock waits instead.
    pub(crate) fn prepare(&mut self, from: NodeId, branch: &Rc<TxnBranch>, ctx: Ctx<'_, '_>) {
        let txn = branch.txn;
        if self.state.prepared.contains_key(&txn) {
            // The request is a duplicate, so repeat the yes vote.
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

    /// Carries out a decision, and acknowledges a commit if the protocol asks for that.
    pub(crate) fn on_decision(
        &mut self,
        from: NodeId,
        txn: AttemptId,
        decision: Decision,
        ctx: Ctx<'_, '_>,
    ) {
        let commit = decision.commit;
        let finish_event = self.finish_branch(txn, decision, ctx);
        let was_prepared = finish_event.is_some();
        if !was_prepared {
            if commit {
                // A repeated commit is acknowledged only once the first one's record is durable.
                ctx.fence();
            } else {
                // The abort may have overtaken the prepare, which must then be rejected.
                self.state.mark_seen(txn);
            }
        }
        let needs_ack = match self.settings.protocol {
            // The coordinator has no record to discard, since the prepares imply the outcome.
            Protocol::Parallel => false,
            Protocol::Percolator => {
                // Only the primary, which alone keeps outcomes, acknowledges. The planted bug
                // commits the secondaries first, so it needs their acknowledgments too.
                self.state.outcomes.contains_key(&txn) || self.has_bug(Bug::PrimaryLast)
            }
            _ => true,
        };
        if commit && needs_ack {
            let committed = was_prepared || !self.has_rolled_back(txn);
            self.send(from, Message::Ack { txn, committed }, ctx);
        }
        if let Some(kind) = finish_event {
            self.emit(txn, kind, ctx);
        }
    }

    /// Whether a branch that is no longer prepared was rolled back before its commit arrived, as
    /// happens in Percolator when the primary lock expires.
    fn has_rolled_back(&self, txn: AttemptId) -> bool {
        match self.state.outcomes.get(&txn) {
            Some(outcome) => *outcome == LoggedOutcome::Aborted,
            // A Percolator secondary keeps no outcome. As in the paper, a missing lock means a
            // rollback unless a committed version has taken its place.
            None => {
                self.settings.protocol == Protocol::Percolator
                    && self.state.recent_commits.iter().all(|commit| commit.txn != txn)
            }
        }
    }

    /// Commits or aborts a prepared branch. Returns the event to emit, or `None` if it was not
    /// prepared.
    pub(crate) fn finish_branch(
        &mut self,
        txn: AttemptId,
        decision: Decision,
        ctx: Ctx<'_, '_>,
    ) -> Option<BankEventKind> {
        let Decision { commit, commit_ts } = decision;
        let branch = self.state.prepared.get(&txn)?.branch.clone();
        ctx.cancel_timer(Timer::InDoubt(txn));
        // Under parallel commits, an in-doubt shard collects the other shards' votes here.
        self.recovery_votes.remove(&txn);
        self.schedule_lock_waiter_wakeup(ctx);
        let keeps_outcome = self.keeps_outcome(&branch, ctx);
        if !commit {
            // An abort is not forced. If a crash loses it, the branch is in doubt again and aborts.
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
        let min_balance = self.state.min_balance(&branch.legs);
        Some(BankEventKind::Applied { delta: branch.net_delta(), min_balance })
    }

    /// Queries the outcome, or aborts if this shard is the Percolator primary.
    pub(crate) fn on_in_doubt_timeout(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(branch) = self.state.prepared.get(&txn).map(|prepared| prepared.branch.clone())
        else {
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
            let abort = Decision { commit: false, commit_ts: NO_TIMESTAMP };
            if let Some(kind) = self.finish_branch(txn, abort, ctx) {
                self.emit(txn, kind, ctx);
            }
            return;
        }
        ctx.set_timer(Timer::InDoubt(txn), self.settings.timeout);
        self.send(branch.decider, Message::QueryOutcome(txn), ctx);
        self.emit(txn, BankEventKind::InDoubt, ctx);
    }

    /// Applies an operator's decision to all prepared branches, which may violate atomicity.
    pub(crate) fn resolve_heuristically(&mut self, commit: bool, ctx: Ctx<'_, '_>) {
        let txns: Vec<AttemptId> = self.state.prepared.keys().copied().collect();
        if txns.is_empty() {
            return self.emit(AttemptId::NONE, BankEventKind::NothingToResolve, ctx);
        }
        let decision = Decision { commit, commit_ts: NO_TIMESTAMP };
        // The outcomes are traced after the batch, so that their events wait for its write.
        let mut finished = Vec::new();
        self.begin_batch();
        for txn in txns {
            self.emit(txn, BankEventKind::HeuristicDecision { commit }, ctx);
            if let Some(kind) = self.finish_branch(txn, decision, ctx) {
                finished.push((txn, kind));
            }
        }
        self.end_batch(ctx);
        for (txn, kind) in finished {
            self.emit(txn, kind, ctx);
        }
    }

    /// Commits a saga step immediately. Idempotent.
    pub(crate) fn execute_step(&mut self, from: NodeId, branch: &Rc<TxnBranch>, ctx: Ctx<'_, '_>) {
        let txn = branch.txn;
        if self.state.expired.covers(txn) {
            // The saga has ended, so nobody waits for an answer to this late request.
            return;
        }
        if let Some(status) = self.state.saga_steps.get(&branch.step_id()) {
            let outcome = match status {
                SagaStepStatus::Applied => TransferOutcome::Committed,
                SagaStepStatus::Compensated => TransferOutcome::Expired,
            };
            ctx.fence();
            return self.send(from, Message::StepResult(branch.step_id(), outcome), ctx);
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
        let min_balance = self.state.min_balance(&branch.legs);
        self.emit(txn, BankEventKind::Applied { delta: branch.net_delta(), min_balance }, ctx);
    }

    /// Undoes a saga step, or bars it if it has not run. Idempotent.
    pub(crate) fn compensate_step(
        &mut self,
        from: NodeId,
        branch: &Rc<TxnBranch>,
        ctx: Ctx<'_, '_>,
    ) {
        let txn = branch.txn;
        if self.state.expired.covers(txn) {
            // The saga has ended, so nobody waits for an answer to this late request.
            return;
        }
        let status = self.state.saga_steps.get(&branch.step_id()).copied();
        if status == Some(SagaStepStatus::Compensated) && !self.has_bug(Bug::CompensateTwice) {
            ctx.fence();
            return self.send(from, Message::Compensated(branch.step_id()), ctx);
        }
        self.log_forced(WalRecord::StepCompensated(branch.clone()), ctx);
        self.send(from, Message::Compensated(branch.step_id()), ctx);
        // A step that never ran has changed no balance.
        if status.is_some() {
            let delta = -branch.net_delta();
            let min_balance = self.state.min_balance(&branch.legs);
            self.emit(txn, BankEventKind::Compensated { delta, min_balance }, ctx);
        }
    }
}
