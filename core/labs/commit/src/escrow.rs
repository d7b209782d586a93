//! Coordination-free withdrawals from one shared account, whose balance is divided among the
//! shards. A withdrawal moves money from a shard's share to an account on that shard, in one write.
//!
//! Shards gossip grow-only counters, which tolerate loss and duplication. In the `counters`
//! protocol, a shard pays while it believes that the global balance suffices, so the account can be
//! overdrawn. In the `escrow` protocol, it pays only from its own share and grants part of it to
//! shards that run low: a bounded counter (Balegas et al., 2015). A withdrawal may then fail
//! although other shards have funds.

use super::message::{AttemptId, BankEventKind, Message, Timer, Transfer, TransferOutcome};
use super::node::{BankNode, Ctx};
use super::spec::Protocol;
use super::wal::{DurableState, WalRecord};
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId};

/// Index of the shared account. Scenarios count from 1 and call it account 1.
pub const SHARED_ACCOUNT: u32 = 0;
const MIN_GOSSIP_INTERVAL: Duration = Duration::millis(20);

/// Grow-only counters that a shard keeps for one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct PeerCounters {
    /// Total withdrawn at the peer.
    pub withdrawn: i64,
    /// Total granted to the peer.
    pub granted: i64,
    /// Total received from the peer.
    pub received: i64,
}

/// One shard's view of the shared account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ShareSummary {
    /// This shard's remaining part of the balance.
    pub share: i64,
    /// Total withdrawn at this shard.
    pub withdrawn: i64,
    pub peers_withdrawn: i64,
    /// Grants sent minus grants received.
    pub net_granted: i64,
}

impl DurableState {
    #[must_use]
    pub fn share_summary(&self) -> ShareSummary {
        ShareSummary {
            share: self.accounts.get(&SHARED_ACCOUNT).map_or(0, |it| it.balance),
            withdrawn: self.withdrawn,
            peers_withdrawn: self.peer_counters.values().map(|peer| peer.withdrawn).sum(),
            net_granted: self.peer_counters.values().map(|peer| peer.granted - peer.received).sum(),
        }
    }
}

impl BankNode {
    pub(super) fn withdraw(&mut self, from: NodeId, transfer: &Rc<Transfer>, ctx: Ctx<'_, '_>) {
        let (txn, summary) = (transfer.txn, self.state.share_summary());
        let available = match self.settings.protocol {
            Protocol::Escrow => summary.share,
            _ => self.settings.initial_shared_balance - summary.withdrawn - summary.peers_withdrawn,
        };
        // A leg is the change to one account's balance.
        let (debit, credit) = match *transfer.legs {
            [debit, credit] if debit.account == SHARED_ACCOUNT => (-debit.delta, credit),
            _ => return,
        };
        // The payee's account is missing only if this shard has lost its disk.
        let refusal = if self.state.accounts.contains_key(&credit.account) {
            (debit > available).then_some(TransferOutcome::InsufficientFunds)
        } else {
            Some(TransferOutcome::AccountMissing)
        };
        if let Some(reason) = refusal {
            self.respond(from, txn, reason, ctx);
            return self.emit(txn, BankEventKind::Rejected(reason), ctx);
        }
        self.log_forced(WalRecord::Withdrawn(transfer.clone()), ctx);
        self.respond(from, txn, TransferOutcome::Committed, ctx);
        // The debit and the credit are on the same shard, so its net balance change is zero.
        self.emit(
            txn,
            BankEventKind::Applied { delta: 0, min_balance: self.state.min_balance(&[credit]) },
            ctx,
        );
        self.emit_share_summary(ctx);
    }

    pub(super) fn emit_share_summary(&mut self, ctx: Ctx<'_, '_>) {
        self.emit(
            AttemptId::NONE,
            BankEventKind::ShareChanged(Rc::new(self.state.share_summary())),
            ctx,
        );
    }

    pub(super) fn schedule_gossip(&self, ctx: Ctx<'_, '_>) {
        ctx.set_timer(Timer::Gossip, self.settings.timeout.max(MIN_GOSSIP_INTERVAL));
    }

    pub(super) fn gossip(&mut self, ctx: Ctx<'_, '_>) {
        self.schedule_gossip(ctx);
        // Send only durable counters: the fence holds messages until in-flight writes complete.
        ctx.fence();
        for shard in &*self.settings.shards.clone() {
            if *shard != ctx.id {
                self.send_counters(*shard, ctx);
            }
        }
    }

    fn send_counters(&mut self, to: NodeId, ctx: Ctx<'_, '_>) {
        let peer = self.state.peer_counters.get(&to).copied().unwrap_or_default();
        self.send(to, Message::Counters(Rc::new((self.state.share_summary(), peer))), ctx);
    }

    /// Merges a peer's counters and, under escrow, grants it funds if its share is under half of
    /// ours.
    pub(super) fn reconcile(
        &mut self,
        from: NodeId,
        counters: (ShareSummary, PeerCounters),
        ctx: Ctx<'_, '_>,
    ) {
        let (their_summary, their_counters) = counters;
        let previous = self.state.peer_counters.get(&from).copied().unwrap_or_default();
        let mut peer = PeerCounters {
            withdrawn: previous.withdrawn.max(their_summary.withdrawn),
            received: previous.received.max(their_counters.granted),
            ..previous
        };
        // Grants in flight count toward the peer's share.
        let (our_share, their_share) = (
            self.state.share_summary().share,
            their_summary.share + previous.granted - their_counters.received,
        );
        if self.settings.protocol == Protocol::Escrow && their_share < our_share / 2 {
            peer.granted += (our_share - their_share) / self.settings.shards.len() as i64;
        }
        if peer == previous {
            return;
        }
        // The grant is announced only after this record is durable: later sends wait for the write.
        self.append_to_wal(WalRecord::Reconciled { peer: from, counters: Rc::new(peer) }, ctx);
        if peer.granted > previous.granted {
            self.send_counters(from, ctx);
        }
        self.emit_share_summary(ctx);
    }
}
