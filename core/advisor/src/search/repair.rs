//! Estimates how likely the application is to have a shard key at hand for a repair.
//!
//! A repair avoids a scatter only if the code that runs the statement knows the key. A `tenant_id`
//! that many tables have and most statements give is probably part of every request, whereas an
//! `order_id` that two tables share is not. Each group therefore gets a *discount*, the part of a
//! scatter's extra cost that `routing` waives if the statement implies the group's key.
//!
//! The discount is `REPAIR_DISCOUNT` times two factors from 0 to 1. One rises with the group's
//! reach, and the other with the share of the accesses that already give its key. For example, a
//! reach of 3 is halfway from 2 to 4, and a key that 25 % of the accesses give is halfway to 50 %.
//! Such a group gets 0.9 × 0.5 × 0.5 = 0.225.
//!
//! The parent module defines repairs, groups and reach, and `statements` explains when a key is
//! given or implied.

use super::metrics::Mean;
use super::space::Space;
use super::statements::Statement;
use super::weights::REPAIR_DISCOUNT;
use crate::access::Operation;
use alloc::vec::Vec;

/// Requests do not carry a key that so few tables have, so a repair earns no discount.
const REACH_WITHOUT_DISCOUNT: f64 = 2.0;
/// The reach from which a group can earn the full discount.
const REACH_FOR_FULL_DISCOUNT: f64 = 4.0;
/// The share of the accesses that must already give a key for it to earn the full discount.
const GIVEN_SHARE_FOR_FULL_DISCOUNT: f64 = 0.5;

/// The discount of each group.
pub(super) fn discounts(space: &Space<'_>, statements: &[Statement<'_>]) -> Vec<f64> {
    let groups = space.groups.iter().zip(given_shares(space, statements));
    let discounts = groups.map(|(group, given_share)| {
        let reach_factor = (group.reach - REACH_WITHOUT_DISCOUNT)
            / (REACH_FOR_FULL_DISCOUNT - REACH_WITHOUT_DISCOUNT);
        let usage_factor = given_share / GIVEN_SHARE_FOR_FULL_DISCOUNT;
        REPAIR_DISCOUNT * reach_factor.clamp(0.0, 1.0) * usage_factor.min(1.0)
    });
    discounts.collect()
}

/// By group, the share of the accesses that give its key, among those that could. Accesses are
/// weighted by their calls, and the share is zero if no access could give the key.
fn given_shares(space: &Space<'_>, statements: &[Statement<'_>]) -> Vec<f64> {
    let mut shares: Vec<Mean> = space.groups.iter().map(|_| Mean::default()).collect();
    for statement in statements {
        for (access, routings) in statement.shape.accesses.iter().zip(&statement.routings) {
            for (key, routing) in space.keys[access.table].iter().zip(routings) {
                // An INSERT gives every key, and no other statement can give a backfilled one, so
                // neither shows what the application knows.
                if key.backfill.is_none() && access.operation != Operation::Insert {
                    shares[key.group].add(statement.share, f64::from(routing.gives_key()));
                }
            }
        }
    }
    shares.iter().map(|share| share.get().unwrap_or(0.0)).collect()
}
