//! The one-phase optimization of two-phase commit. The crate root defines the terms.
//!
//! A vote is needed only because another shard might refuse. If all accounts of a transfer are on
//! one shard, the client therefore sends it straight to that shard, which validates and applies it
//! in one step. For example, with three shards, accounts 1 and 4 are both on n1. A payment between
//! them takes one forced write instead of three, and no messages between nodes.
//!
//! Invariant: the log record also marks the attempt as begun, so no duplicate request applies it
//! again or is reported as aborted, even after a restart.

use super::clock::{NO_TIMESTAMP, TimestampSource};
use super::lock_wait::LockPolicy;
use super::message::{BankEventKind, Transfer, TransferOutcome, TxnBranch};
use super::node::{BankNode, Ctx};
use super::protocol::Protocol;
use super::settings::BankSettings;
use super::wal::WalRecord;
use alloc::rc::Rc;
use shardlab_base::NodeId;

impl BankSettings {
    /// Whether the transfer can skip the vote. A shard must hold locks during an oracle request or
    /// a commit wait. Only prepared branches hold locks here, so those timestamp sources need both
    /// phases.
    pub(crate) fn is_one_phase(&self, transfer: &Transfer) -> bool {
        self.protocol == Protocol::TwoPhase
            && self.oracle.is_none()
            && !matches!(self.clock, TimestampSource::CommitWait(_))
            && self.shards_of(&transfer.legs).len() == 1
    }
}

impl BankNode {
    pub(crate) fn begin_one_phase(
        &mut self,
        client: NodeId,
        transfer: Rc<Transfer>,
        ctx: Ctx<'_, '_>,
    ) {
        let mut participants =
            self.split_by_shard(&transfer, /* decider */ None, NO_TIMESTAMP);
        let Some(participant) = participants.pop() else { return };
        match self.rejection_reason(&participant.branch) {
            None => self.commit_one_phase(client, &transfer, ctx),
            // Waiting for a lock needs a coordinator's timeout, so this shard takes that role.
            Some(TransferOutcome::Conflict) if self.settings.locking != LockPolicy::NoWait => {
                self.begin_two_phase(client, transfer, ctx);
            }
            Some(reason) => self.reject_one_phase(client, &participant.branch, reason, ctx),
        }
    }

    fn commit_one_phase(&mut self, client: NodeId, transfer: &Rc<Transfer>, ctx: Ctx<'_, '_>) {
        let has_timestamps = matches!(self.settings.clock, TimestampSource::Hybrid(_));
        let commit_ts = if has_timestamps { self.hybrid_now(ctx.wall) } else { NO_TIMESTAMP };
        self.log_forced(
            WalRecord::OnePhaseCommitted { transfer: transfer.clone(), commit_ts },
            ctx,
        );
        self.respond(client, transfer.txn, TransferOutcome::Committed, ctx);
        self.emit(transfer.txn, BankEventKind::Decided { commit: true }, ctx);
        // All legs are on this shard, so its total balance does not change.
        let min_balance = self.state.min_balance(&transfer.legs);
        self.emit(transfer.txn, BankEventKind::Applied { delta: 0, min_balance }, ctx);
    }

    fn reject_one_phase(
        &mut self,
        client: NodeId,
        branch: &TxnBranch,
        reason: TransferOutcome,
        ctx: Ctx<'_, '_>,
    ) {
        self.respond(client, branch.txn, reason, ctx);
        self.emit(branch.txn, BankEventKind::Rejected(reason), ctx);
    }
}
