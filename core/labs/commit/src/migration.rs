//! Online account migration as a two-phase commit, like the final transaction of Spanner's Movedir.
//!
//! The source shard prepares first and returns the balance with its vote; the destination then
//! prepares with that balance. A migration therefore respects locks and can be in doubt like any
//! transfer, and an audit counts the money once. There is no directory: the source keeps a
//! forwarding address and redirects clients.
//!
//! A *leg* debits or credits one account, and a *branch* holds a transaction's legs on one shard.
//! An *audit* sums all balances. A *planted bug* is a deliberate defect that a scenario enables.
//!
//! Invariant: two shards may both store an account while a migration commits, but at most one of
//! the copies is unlocked.

use super::message::{AttemptId, Leg, Message, TransferOutcome, TxnBranch};
use super::node::{BankNode, Ctx};
use super::wal::DurableState;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// Prevents overflow when a planted locking bug doubles the money on each migration. A correct run
/// never reaches this balance.
const MAX_MIGRATED_BALANCE: i64 = 1 << 32;

/// Where the client believes an account to be, or how it migrates. Shards are given by index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AccountLocation {
    /// The shard that held the account at the start of the run.
    #[default]
    Initial,
    At {
        shard: u8,
    },
    /// The source's leg of a migration. If `from` equals `to`, the client believes that the account
    /// is already at its target; nothing moves, and the shard only confirms that it has the
    /// account.
    Outgoing {
        from: u8,
        to: u8,
    },
    /// The destination's leg of a migration.
    Incoming {
        shard: u8,
    },
}

impl Leg {
    /// `None` unless the account leaves its shard.
    pub(super) fn destination(&self) -> Option<u8> {
        match self.location {
            AccountLocation::Outgoing { from, to } if from != to => Some(to),
            _ => None,
        }
    }
}

/// The legs of a migration request. `from` is a placeholder until `route_legs` fills it in.
pub(super) fn migration_legs(account: u32, to: u8) -> Rc<[Leg]> {
    [Leg { account, delta: 0, location: AccountLocation::Outgoing { from: to, to } }].into()
}

/// The requested shard if `legs` are a migration, even if the account is already there.
pub(super) fn migration_target(legs: &[Leg]) -> Option<u8> {
    match legs.first()?.location {
        AccountLocation::Outgoing { to, .. } => Some(to),
        _ => None,
    }
}

/// Addresses each leg to the shard that the client has cached for its account, or else to the
/// initial one. Adds the incoming leg of a migration.
pub(super) fn route_legs(
    legs: &[Leg],
    settings: &super::settings::BankSettings,
    cached_shard: impl Fn(u32) -> Option<u8>,
) -> Rc<[Leg]> {
    let mut routed = Vec::new();
    for leg in legs {
        let cached_shard = cached_shard(leg.account);
        let AccountLocation::Outgoing { to, .. } = leg.location else {
            routed.push(Leg {
                location: cached_shard
                    .map_or(AccountLocation::Initial, |shard| AccountLocation::At { shard }),
                ..*leg
            });
            continue;
        };
        let from = cached_shard.unwrap_or(settings.initial_shard_index(leg.account) as u8);
        routed.push(Leg { location: AccountLocation::Outgoing { from, to }, ..*leg });
        routed.extend(
            (from != to)
                .then_some(Leg { location: AccountLocation::Incoming { shard: to }, ..*leg }),
        );
    }
    routed.into()
}

fn with_delta(branch: &TxnBranch, delta: i64) -> Rc<TxnBranch> {
    Rc::new(TxnBranch {
        legs: branch.legs.iter().map(|leg| Leg { delta, ..*leg }).collect(),
        ..branch.clone()
    })
}

impl DurableState {
    /// Applies the balance change, creating an incoming account or removing an outgoing one.
    /// `sign` multiplies the balance change: 1 applies it and -1 reverses it.
    pub(super) fn apply_leg(&mut self, leg: &Leg, sign: i64, timestamp: u64) {
        if let AccountLocation::Incoming { .. } = leg.location {
            self.forwarding_shards.remove(&leg.account);
            self.accounts.entry(leg.account).or_default();
        }
        self.adjust_balance(leg.account, sign * leg.delta, timestamp);
        if let Some(to) = leg.destination() {
            // The leg has just emptied the account, so this subtracts zero, unless a planted bug
            // let another transfer ignore the lock.
            self.total_balance -= self.accounts.remove(&leg.account).map_or(0, |it| it.balance);
            self.forwarding_shards.insert(leg.account, to);
        }
    }

    /// The transfer whose write is lost if `txn` applies `leg` now. That is `txn` itself if the
    /// account has left this shard. If the account leaves with an outdated balance, it is the
    /// account's last writer.
    pub(super) fn write_discarded_by(&self, txn: AttemptId, leg: &Leg) -> Option<AttemptId> {
        let Some(account) = self.accounts.get(&leg.account) else {
            return (!txn.is_migration() && leg.delta != 0).then_some(txn);
        };
        if leg.destination().is_none() || account.balance + leg.delta == 0 {
            return None;
        }
        let mut newest_first = self.applied_legs.iter_from(0).rev();
        newest_first.find(|applied| applied.account == leg.account).map(|applied| applied.txn)
    }

    /// Makes an outgoing leg debit the account's entire balance.
    pub(super) fn with_migrated_balance(&self, branch: &Rc<TxnBranch>) -> Rc<TxnBranch> {
        let outgoing = branch.legs.first().filter(|leg| leg.destination().is_some());
        let account = outgoing.and_then(|leg| self.accounts.get(&leg.account));
        account.map_or_else(
            || branch.clone(),
            |account| {
                with_delta(
                    branch,
                    -account.balance.clamp(-MAX_MIGRATED_BALANCE, MAX_MIGRATED_BALANCE),
                )
            },
        )
    }

    /// The number of accounts once all committed migrations are applied here.
    pub(super) fn eventual_account_count(&self, is_committed: impl Fn(AttemptId) -> bool) -> i64 {
        let committed =
            self.prepared.iter().filter(|(txn, _)| txn.is_migration() && is_committed(**txn));
        let count_delta = |leg: &Leg| match leg.location {
            AccountLocation::Incoming { .. } => 1,
            _ => -i64::from(leg.destination().is_some()),
        };
        let net_incoming: i64 =
            committed.flat_map(|(_, it)| it.branch.legs.iter()).map(count_delta).sum();
        self.accounts.len() as i64 + net_incoming
    }

    /// The balance that the prepared migration `txn` takes from this shard, if this is its source.
    pub(super) fn migrated_balance(&self, txn: AttemptId) -> Option<i64> {
        let leg = self.prepared.get(&txn)?.branch.legs.first()?;
        leg.destination().map(|_| -leg.delta)
    }
}

impl BankNode {
    /// Tells the client where each of the branch's accounts has gone, if it has left this shard.
    pub(super) fn send_forwarding_addresses(&mut self, branch: &TxnBranch, ctx: Ctx<'_, '_>) {
        for leg in &*branch.legs {
            if let Some(to) = self.state.forwarding_shards.get(&leg.account).copied() {
                self.send(
                    self.settings.client_node,
                    Message::Redirect { txn: branch.txn, account: leg.account, shard_index: to },
                    ctx,
                );
            }
        }
    }

    /// Copies the source's balance into the destination's branch, then counts the vote.
    pub(super) fn on_migration_vote(
        &mut self,
        from: NodeId,
        txn: AttemptId,
        (balance, min_commit_ts): (i64, u64),
        ctx: Ctx<'_, '_>,
    ) {
        // A migration's participants are its source and then its destination.
        if let Some(destination) =
            self.active_transfers.get_mut(&txn).and_then(|it| it.participants.get_mut(1))
        {
            destination.branch = with_delta(&destination.branch, balance);
        }
        self.on_message(
            from,
            // A vote for `Committed` is a yes vote.
            Message::TimestampedVote { txn, outcome: TransferOutcome::Committed, min_commit_ts },
            ctx,
        );
    }
}
