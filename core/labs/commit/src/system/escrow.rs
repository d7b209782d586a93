//! Withdrawals from one shared account without coordination. The crate root defines the terms.
//!
//! If every transfer debits the same account, its lock makes them run one at a time. These
//! protocols instead divide the balance into a share per shard. A withdrawal moves money from a
//! shard's share to an account on that shard, in one local write. The shards gossip counters that
//! only grow, so lost and duplicated messages do no harm.
//!
//! Under `counters`, a shard pays as long as it believes that the whole balance suffices. Under
//! `escrow`, it pays only from its own share, and grants part of that to shards that run low. This
//! is a bounded counter (Balegas et al., 2015).
//!
//! For example, two shards hold 50 each, and each is asked for 60 at the same moment. Under
//! `counters`, both believe that 100 is left and pay, which overdraws the account by 20. Under
//! `escrow`, both refuse, although the account could have covered one of the withdrawals.

use super::message::{AttemptId, BankEventKind, Message, Timer, Transfer, TransferOutcome};
use super::node::{BankNode, Ctx};
use super::protocol::Protocol;
use super::wal::{DurableState, WalRecord};
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId};

/// Index of the shared account. Scenarios count from 1 and call it account 1.
pub const SHARED_ACCOUNT: u32 = 0;
/// Shards gossip once per timeout, but no more often than this.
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
    /// Total withdrawn at the other shards, as far as this one has heard.
    pub peers_withdrawn: i64,
    /// Grants sent minus grants received.
    pub net_granted: i64,
}

impl ShareSummary {
    /// The balance that the shard believes the shared account to have. The estimate is too high by
    /// the withdrawals that the shard has not heard of.
    #[must_use]
    pub fn estimate(&self, initial_balance: i64) -> i64 {
        initial_balance - self.withdrawn - self.peers_withdrawn
    }
}

/// The state of the shared account that a shard sends to one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ShareGossip {
    pub summary: ShareSummary,
    /// The counters that the sender keeps for the recipient.
    pub counters: PeerCounters,
}

impl DurableState {
    #[must_use]
    pub fn share_summary(&self) -> ShareSummary {
        ShareSummary {
            share: self.accounts.get(&SHARED_ACCOUNT).map_or(0, |account| account.balance),
            withdrawn: self.withdrawn,
            peers_withdrawn: self.peer_counters.values().map(|peer| peer.withdrawn).sum(),
            net_granted: self.peer_counters.values().map(|peer| peer.granted - peer.received).sum(),
        }
    }
}

impl BankNode {
    /// Pays from this shard's share and responds to the client, without contacting another shard.
    pub(crate) fn withdraw(&mut self, from: NodeId, transfer: &Rc<Transfer>, ctx: Ctx<'_, '_>) {
        let (txn, summary) = (transfer.txn, self.state.share_summary());
        let available = match self.settings.protocol {
            Protocol::Escrow => summary.share,
            _ => summary.estimate(self.settings.initial_shared_balance),
        };
        // The scenario parser accepts no other shape of transfer under these protocols.
        let (amount, credit) = match *transfer.legs {
            [debit, credit] if debit.account == SHARED_ACCOUNT => (-debit.delta, credit),
            _ => return,
        };
        // The payee's account is missing only if this shard has lost its disk.
        let refusal = if self.state.accounts.contains_key(&credit.account) {
            (amount > available).then_some(TransferOutcome::InsufficientFunds)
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

    pub(crate) fn emit_share_summary(&mut self, ctx: Ctx<'_, '_>) {
        self.emit(
            AttemptId::NONE,
            BankEventKind::ShareChanged(Rc::new(self.state.share_summary())),
            ctx,
        );
    }

    pub(crate) fn schedule_gossip(&self, ctx: Ctx<'_, '_>) {
        ctx.set_timer(Timer::Gossip, self.settings.timeout.max(MIN_GOSSIP_INTERVAL));
    }

    pub(crate) fn gossip(&mut self, ctx: Ctx<'_, '_>) {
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
        let counters = self.state.peer_counters.get(&to).copied().unwrap_or_default();
        let gossip = ShareGossip { summary: self.state.share_summary(), counters };
        self.send(to, Message::Counters(Rc::new(gossip)), ctx);
    }

    /// Merges a peer's counters and, under escrow, grants it funds if its share is under half of
    /// ours.
    pub(crate) fn reconcile(&mut self, from: NodeId, gossip: ShareGossip, ctx: Ctx<'_, '_>) {
        let ShareGossip { summary: their_summary, counters: their_counters } = gossip;
        let previous = self.state.peer_counters.get(&from).copied().unwrap_or_default();
        let mut peer = PeerCounters {
            withdrawn: previous.withdrawn.max(their_summary.withdrawn),
            received: previous.received.max(their_counters.granted),
            ..previous
        };
        // Grants in flight count toward the peer's share, so that its need is not met twice.
        let grants_in_flight = previous.granted - their_counters.received;
        let their_share = their_summary.share + grants_in_flight;
        let our_share = self.state.share_summary().share;
        if self.settings.protocol == Protocol::Escrow && their_share < our_share / 2 {
            // Other shards may be granting too, so each covers only part of the difference.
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

#[cfg(test)]
mod tests {
    use super::ShareSummary;

    #[test]
    fn an_estimate_subtracts_only_the_known_withdrawals() {
        let summary =
            ShareSummary { share: 20, withdrawn: 30, peers_withdrawn: 10, net_granted: 5 };
        assert_eq!(summary.estimate(100), 60);
    }
}
