//! Online account migration as a two-phase commit, like the final transaction of Spanner's Movedir.
//!
//! The source shard prepares first and returns the balance with its vote; the destination then
//! prepares with that balance. A migration therefore respects locks and can be in doubt like any
//! transfer, and an audit counts the money once. There is no directory: the source keeps a
//! forwarding address and redirects clients.
//!
//! Invariant: at most one shard holds an account unlocked.

use super::books::Books;
use super::message::{End, Leg, Message, Txn, Work};
use super::node::{Node, Out};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// Prevents overflow when a planted locking bug doubles the money on each migration. A correct run
/// never reaches it.
const CARRIED_MAX: i64 = 1 << 32;

/// Where the client believes an account to be, or how it migrates. Shards are given by index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Place {
    #[default]
    First,
    At(u8),
    /// Source and destination. If they are equal, the migration only verifies the location.
    Leaves(u8, u8),
    Arrives(u8),
}

impl Leg {
    /// `None` unless the account leaves its shard.
    pub(super) fn goes_to(&self) -> Option<u8> {
        match self.place {
            Place::Leaves(from, to) if from != to => Some(to),
            _ => None,
        }
    }
}

/// An unrouted migration request; `route_legs` fills in the source.
pub(super) fn wish(account: u32, to: u8) -> Rc<[Leg]> {
    [Leg { account, by: 0, place: Place::Leaves(to, to) }].into()
}

pub(super) fn goal(legs: &[Leg]) -> Option<u8> {
    match legs.first()?.place {
        Place::Leaves(_, to) => Some(to),
        _ => None,
    }
}

/// Addresses each leg to its cached shard, and adds the incoming leg of a migration.
pub(super) fn addressed(
    legs: &[Leg],
    setting: &super::setting::Setting,
    known: impl Fn(u32) -> Option<u8>,
) -> Rc<[Leg]> {
    let mut all = Vec::new();
    for leg in legs {
        let known = known(leg.account);
        let Place::Leaves(_, to) = leg.place else {
            all.push(Leg { place: known.map_or(Place::First, Place::At), ..*leg });
            continue;
        };
        let from = known.unwrap_or(setting.first_place(leg.account) as u8);
        all.push(Leg { place: Place::Leaves(from, to), ..*leg });
        all.extend((from != to).then_some(Leg { place: Place::Arrives(to), ..*leg }));
    }
    all.into()
}

fn carrying(work: &Work, by: i64) -> Rc<Work> {
    Rc::new(Work { legs: work.legs.iter().map(|leg| Leg { by, ..*leg }).collect(), ..work.clone() })
}

impl Books {
    /// Applies the balance change, creating an incoming account or removing an outgoing one.
    pub(super) fn book(&mut self, leg: &Leg, sign: i64, stamp: u64) {
        if let Place::Arrives(_) = leg.place {
            self.left.remove(&leg.account);
            self.accounts.entry(leg.account).or_default();
        }
        self.add(leg.account, sign * leg.by, stamp);
        if let Some(to) = leg.goes_to() {
            // The balance is zero by now, unless a planted bug ignored the lock.
            self.sum -= self.accounts.remove(&leg.account).map_or(0, |it| it.balance);
            self.left.insert(leg.account, to);
        }
    }

    /// Makes an outgoing leg debit the account's entire balance.
    pub(super) fn filled(&self, work: &Rc<Work>) -> Rc<Work> {
        let leaves = work.legs.first().filter(|leg| leg.goes_to().is_some());
        let account = leaves.and_then(|leg| self.accounts.get(&leg.account));
        account.map_or_else(
            || work.clone(),
            |account| carrying(work, -account.balance.clamp(-CARRIED_MAX, CARRIED_MAX)),
        )
    }

    /// The number of accounts once all committed migrations are applied here.
    pub(super) fn count(&self, is_committed: impl Fn(Txn) -> bool) -> i64 {
        let kept = self.promises.iter().filter(|(txn, _)| txn.is_move() && is_committed(**txn));
        let gain = |leg: &Leg| match leg.place {
            Place::Arrives(_) => 1,
            _ => -i64::from(leg.goes_to().is_some()),
        };
        let gained: i64 = kept.flat_map(|(_, it)| it.work.legs.iter()).map(gain).sum();
        self.accounts.len() as i64 + gained
    }

    pub(super) fn given(&self, txn: Txn) -> Option<i64> {
        let leg = self.promises.get(&txn)?.work.legs.first()?;
        leg.goes_to().map(|_| -leg.by)
    }
}

impl Node {
    /// Sends clients the forwarding addresses of the branch's migrated accounts.
    pub(super) fn redirect(&mut self, work: &Work, turn: Out<'_, '_>) {
        for leg in &*work.legs {
            if let Some(to) = self.books.left.get(&leg.account).copied() {
                self.send(
                    self.setting.clients,
                    Message::Elsewhere(work.txn, leg.account, to),
                    turn,
                );
            }
        }
    }

    /// Copies the source's balance into the destination's branch, then counts the vote.
    pub(super) fn leaves(
        &mut self,
        from: NodeId,
        txn: Txn,
        (balance, stamp): (i64, u64),
        turn: Out<'_, '_>,
    ) {
        if let Some((_, work, _)) = self.open.get_mut(&txn).and_then(|it| it.parts.get_mut(1)) {
            *work = carrying(work, balance);
        }
        self.hear(from, Message::VoteAt(txn, End::Committed, stamp), turn);
    }
}
