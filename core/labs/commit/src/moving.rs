//! Accounts that move while transfers run. A move is a transfer of its own, under two-phase commit: one shard gives up the account
//! with all that is in it, and another one gets both. Spanner's Movedir copies in the background, and ends with such a transaction.
//!
//! ```text
//! coordinator ─Prepare─▶ old shard: locks the account ─Leaves, with 70─▶ coordinator ─Prepare, with 70─▶ new shard ─Vote─▶ …
//! ```
//!
//! So a move heeds locks and can be in doubt like any transfer, and an audit sees the money on one side.
//! Nobody keeps a map of accounts: the old shard has a forwarding address, which it tells to clients that still come to it.
//!
//! **Invariant:** at most one shard has an account without a lock on it.

use super::books::Books;
use super::message::{End, Leg, Message, Txn, Work};
use super::node::{Node, Out};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// No move carries more, and no right bank has as much. Where locks are not heeded each move can double the money, which must
/// not outgrow its numbers.
const CARRIED_MAX: i64 = 1 << 32;

/// Where the account of a leg lies as far as its client knows, or that it moves. A shard is named by its index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Place {
    /// Where it lay at the start.
    #[default]
    First,
    /// On that shard.
    At(u8),
    /// It goes from one to the other; if these are the same, the move only makes sure that it is there.
    Leaves(u8, u8),
    /// It comes to that shard.
    Arrives(u8),
}

impl Leg {
    /// The shard to which its account goes away, if it does.
    pub(super) fn goes_to(&self) -> Option<u8> {
        match self.place {
            Place::Leaves(from, to) if from != to => Some(to),
            _ => None,
        }
    }
}

/// The wish that an account lies on a shard; [`addressed`] says from where.
pub(super) fn wish(account: u32, to: u8) -> Rc<[Leg]> {
    [Leg { account, by: 0, place: Place::Leaves(to, to) }].into()
}

/// The shard on which an account is to lie, if these are the legs of a move.
pub(super) fn goal(legs: &[Leg]) -> Option<u8> {
    match legs.first()?.place {
        Place::Leaves(_, to) => Some(to),
        _ => None,
    }
}

/// Gives each leg the shard on which its client believes the account to lie; a move gets its second leg.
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

/// The part of a move, with what its shard gains by it.
fn carrying(work: &Work, by: i64) -> Rc<Work> {
    Rc::new(Work { legs: work.legs.iter().map(|leg| Leg { by, ..*leg }).collect(), ..work.clone() })
}

impl Books {
    /// Adds the money of a leg. An account that arrives is opened for it, and one that leaves is closed.
    pub(super) fn book(&mut self, leg: &Leg, sign: i64, stamp: u64) {
        if let Place::Arrives(_) = leg.place {
            self.left.remove(&leg.account);
            self.accounts.entry(leg.account).or_default();
        }
        self.add(leg.account, sign * leg.by, stamp);
        if let Some(to) = leg.goes_to() {
            // Nothing is left in it, unless its lock was not heeded.
            self.sum -= self.accounts.remove(&leg.account).map_or(0, |it| it.balance);
            self.left.insert(leg.account, to);
        }
    }

    /// A part as it is promised: an account that leaves gives all that it has.
    pub(super) fn filled(&self, work: &Rc<Work>) -> Rc<Work> {
        let leaves = work.legs.first().filter(|leg| leg.goes_to().is_some());
        let account = leaves.and_then(|leg| self.accounts.get(&leg.account));
        account.map_or_else(
            || work.clone(),
            |account| carrying(work, -account.balance.clamp(-CARRIED_MAX, CARRIED_MAX)),
        )
    }

    /// How many accounts it has, once those of its promises are kept that are committed.
    pub(super) fn count(&self, is_committed: impl Fn(Txn) -> bool) -> i64 {
        let kept = self.promises.iter().filter(|(txn, _)| txn.is_move() && is_committed(**txn));
        let gain = |leg: &Leg| match leg.place {
            Place::Arrives(_) => 1,
            _ => -i64::from(leg.goes_to().is_some()),
        };
        let gained: i64 = kept.flat_map(|(_, it)| it.work.legs.iter()).map(gain).sum();
        self.accounts.len() as i64 + gained
    }

    /// What is in the account that a promise gives away.
    pub(super) fn given(&self, txn: Txn) -> Option<i64> {
        let leg = self.promises.get(&txn)?.work.legs.first()?;
        leg.goes_to().map(|_| -leg.by)
    }
}

impl Node {
    /// Tells the clients where the accounts of a part have gone.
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

    /// The old shard of an account votes yes: now the new one can be asked.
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
