//! Assigns shards to replica groups in proportion to capacity, with the fewest moves.
//!
//! Moving a shard is expensive, so the new assignment should stay as close to the old one as
//! fairness allows. A group's *quota* is `shards · capacity / total capacity`, rounded down or up.
//! Groups that are already above their share are rounded up first. Each group then keeps its shards
//! up to its quota, and only the rest move.
//!
//! For example, two groups own five shards each when a third joins. All three are due 3⅓ shards, so
//! one gets a quota of 4. Giving it to an old group moves three shards instead of four.
//!
//! Invariant: the result does not depend on the order of the groups, so every replica of the shard
//! controller computes the same assignment.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;

/// A group that may own shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Member<G> {
    pub group: G,
    /// Relative capacity; 0 drains the group.
    pub capacity: u32,
}

/// A group's proportional share of the shards, before deciding which way to round it.
#[derive(Clone, Copy, Debug)]
struct FractionalShare<G> {
    group: G,
    owned_shards: u64,
    /// The group's proportional share, rounded down.
    floor: u64,
    /// The fraction lost by rounding down, times the total capacity.
    remainder: u64,
}

/// How many shards each group should have, by group.
fn quotas<G: Copy + Ord>(owners: &[Option<G>], members: &[Member<G>]) -> BTreeMap<G, usize> {
    let total_capacity: u64 = members.iter().map(|member| u64::from(member.capacity)).sum();
    let shard_count = owners.len() as u64;
    let fractional_share = |member: &Member<G>| {
        let share_numerator = shard_count * u64::from(member.capacity);
        let owned = owners.iter().filter(|owner| **owner == Some(member.group));
        FractionalShare {
            group: member.group,
            owned_shards: owned.count() as u64,
            floor: share_numerator / total_capacity,
            remainder: share_numerator % total_capacity,
        }
    };
    let mut shares: Vec<FractionalShare<G>> =
        members.iter().filter(|member| member.capacity > 0).map(fractional_share).collect();
    // Round up groups above their share first, then by largest remainder.
    shares.sort_by_key(|share| {
        let is_above_share = share.owned_shards > share.floor;
        (Reverse(is_above_share), Reverse(share.remainder), share.group)
    });
    let mut leftover = shard_count.saturating_sub(shares.iter().map(|share| share.floor).sum());
    let mut quotas = BTreeMap::new();
    for share in &shares {
        let round_up = share.remainder > 0 && leftover > 0;
        leftover -= u64::from(round_up);
        quotas.insert(share.group, (share.floor + u64::from(round_up)) as usize);
    }
    quotas
}

/// `owners` holds each shard's current group, if any. Returns each shard's new owner; all `None` if
/// no group has capacity.
#[must_use]
pub fn rebalance<G: Copy + Ord>(owners: &[Option<G>], members: &[Member<G>]) -> Vec<Option<G>> {
    let mut unfilled_quotas = quotas(owners, members);
    // Each group keeps its shards up to its quota.
    let mut after = owners.to_vec();
    for owner in &mut after {
        let Some(group) = *owner else { continue };
        match unfilled_quotas.get_mut(&group) {
            Some(remaining) if *remaining > 0 => *remaining -= 1,
            _ => *owner = None,
        }
    }
    // The other shards fill the open quotas.
    let mut vacancies = unfilled_quotas
        .iter()
        .flat_map(|(group, remaining)| core::iter::repeat_n(*group, *remaining));
    for owner in after.iter_mut().filter(|owner| owner.is_none()) {
        *owner = vacancies.next();
    }
    after
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;
    use shardlab_base::Rng;

    type Owners = Vec<Option<u32>>;

    fn members(capacities: &[u32]) -> Vec<Member<u32>> {
        (1..)
            .zip(capacities)
            .map(|(group, capacity)| Member { group, capacity: *capacity })
            .collect()
    }

    fn moves(before: &[Option<u32>], after: &[Option<u32>]) -> usize {
        before.iter().zip(after).filter(|(old, new)| old != new).count()
    }

    /// Every group has its fair share, rounded down or up.
    fn is_fair(owners: &[Option<u32>], members: &[Member<u32>]) -> bool {
        let total_capacity: usize = members.iter().map(|member| member.capacity as usize).sum();
        members.iter().all(|member| {
            let current = owners.iter().filter(|owner| **owner == Some(member.group)).count();
            let share_numerator = owners.len() * member.capacity as usize;
            (share_numerator / total_capacity..=share_numerator.div_ceil(total_capacity))
                .contains(&current)
        }) && owners.iter().all(|owner| members.iter().any(|member| Some(member.group) == *owner))
    }

    struct Case {
        before: Owners,
        members: Vec<Member<u32>>,
    }

    fn random_case(rng: &mut Rng, max_shards: u64, groups: u64) -> Case {
        // Includes unassigned shards and owners that are no longer members.
        let owner = |rng: &mut Rng| Some(rng.below(groups + 2) as u32).filter(|group| *group > 0);
        let owners = (0..rng.between(1, max_shards)).map(|_| owner(rng)).collect();
        let half_ppm = 500_000;
        let capacities: Vec<u32> = (0..groups)
            .map(|_| if rng.bernoulli(half_ppm) { 1 } else { rng.below(4) as u32 })
            .collect();
        Case { before: owners, members: members(&capacities) }
    }

    /// The fewest moves to any fair assignment, by exhaustive search.
    fn min_moves(before: &[Option<u32>], members: &[Member<u32>]) -> usize {
        let base = members.len();
        // Each digit of `number`, in base `members.len()`, selects one shard's owner.
        let assignments = (0..base.pow(before.len() as u32)).map(|number| {
            let mut remainder = number;
            let owners: Owners = before
                .iter()
                .map(|_| {
                    let group = members[remainder % base].group;
                    remainder /= base;
                    Some(group)
                })
                .collect();
            owners
        });
        let fair = assignments.filter(|owners| is_fair(owners, members));
        fair.map(|owners| moves(before, &owners)).min().expect("some state is fair")
    }

    #[test]
    fn moves_are_minimal() {
        let mut rng = Rng::derive(/* seed */ 7, /* stream */ 1);
        let mut moved = 0;
        for _ in 0..400 {
            let Case { before, members } = random_case(&mut rng, 6, 3);
            if members.iter().all(|member| member.capacity == 0) {
                continue;
            }
            let after = rebalance(&before, &members);
            assert!(is_fair(&after, &members), "{before:?} {members:?} {after:?}");
            let (actual, minimum) = (moves(&before, &after), min_moves(&before, &members));
            assert_eq!(actual, minimum, "{before:?} {members:?} {after:?}");
            moved += actual;
        }
        assert!(moved > 400, "the cases should average more than one move");
    }

    #[test]
    fn result_is_fair_and_order_independent() {
        let mut rng = Rng::derive(/* seed */ 7, /* stream */ 2);
        for _ in 0..300 {
            let Case { before, mut members } = random_case(&mut rng, 200, 12);
            if members.iter().all(|member| member.capacity == 0) {
                continue;
            }
            let after = rebalance(&before, &members);
            assert!(is_fair(&after, &members));
            // Rebalancing is idempotent.
            assert_eq!(rebalance(&after, &members), after);
            for index in 0..members.len() {
                let other = rng.below(members.len() as u64) as usize;
                members.swap(index, other);
            }
            assert_eq!(rebalance(&before, &members), after);
        }
    }

    #[test]
    fn joins_and_leaves_move_only_necessary_shards() {
        let mut owners: Owners = vec![None; 10];
        owners = rebalance(&owners, &members(&[1]));
        assert!(owners.iter().all(|owner| *owner == Some(1)));
        let two_groups = rebalance(&owners, &members(&[1, 1]));
        assert_eq!(moves(&owners, &two_groups), 5);
        let three_groups = rebalance(&two_groups, &members(&[1, 1, 1]));
        assert_eq!(moves(&two_groups, &three_groups), 3);
        // Draining group 2 moves only its own shards.
        let drained = rebalance(&three_groups, &members(&[1, 0, 1]));
        let group_2_shards = three_groups.iter().filter(|owner| **owner == Some(2)).count();
        assert_eq!(moves(&three_groups, &drained), group_2_shards);
        assert_eq!(rebalance(&drained, &[]), vec![None; 10]);
    }

    #[test]
    fn shard_counts_follow_capacity() {
        let owners = rebalance(&[None; 12], &members(&[1, 2, 3]));
        let count = |group| owners.iter().filter(|owner| **owner == Some(group)).count();
        assert_eq!([count(1), count(2), count(3)], [2, 4, 6]);
    }
}
