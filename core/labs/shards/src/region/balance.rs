//! Greedy load balancing, one step at a time.
//!
//! A step is taken only if the target ends up less loaded than the source was, so a hot region
//! cannot bounce forever. Transferring ownership to an existing replica is preferred to moving
//! data.
//!
//! `R` identifies a region (a key range) and `S` a store, which is a Raft group or a node depending
//! on the caller. A region's *owner* is the store that serves it; *followers* hold other replicas.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_sharding::cause::LoadStats;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegionLoad<R, S> {
    pub id: R,
    /// Load on the owner, such as operations per second.
    pub load: u64,
    /// Load that every replica bears, including the owner. It is balanced separately from `load`.
    pub replica_load: u64,
    pub owner: S,
    pub followers: Vec<S>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BalanceStep<R, S> {
    pub region: R,
    pub from: S,
    pub to: S,
    /// False if an existing replica becomes the owner.
    pub moves_data: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoMove {
    /// The busiest store is within `threshold_percent` of the mean.
    Balanced(LoadStats),
    /// The load is uneven, but no allowed step would reduce it enough.
    NoImprovement(LoadStats),
}

pub type BalanceResult<R, S> = Result<(BalanceStep<R, S>, LoadStats), NoMove>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BalanceRules {
    /// Tolerated excess over the mean, in percent.
    pub threshold_percent: u64,
    /// A step requires `target load after + min_gain < source load before`.
    pub min_gain: u64,
}

type Loads<S> = BTreeMap<S, u64>;

fn load_stats<S: Ord>(loads: &Loads<S>) -> LoadStats {
    let values = || loads.values().copied();
    let (max, min) = (values().max().unwrap_or(0), values().min().unwrap_or(0));
    LoadStats { max, mean: values().sum::<u64>() / (loads.len() as u64).max(1), min }
}

pub fn balance<R: Copy + Ord, S: Copy + Ord>(
    regions: &[RegionLoad<R, S>],
    stores: &[S],
    rules: &BalanceRules,
) -> BalanceResult<R, S> {
    balance_where(regions, stores, rules, /* allow_move */ &|_| true)
}

/// Like `balance`, with `allow_move` restricting data moves.
pub fn balance_where<R: Copy + Ord, S: Copy + Ord>(
    regions: &[RegionLoad<R, S>],
    stores: &[S],
    rules: &BalanceRules,
    allow_move: &dyn Fn(BalanceStep<R, S>) -> bool,
) -> BalanceResult<R, S> {
    let (mut owner_loads, mut replica_loads) = (Loads::new(), Loads::new());
    for store in stores {
        owner_loads.insert(*store, 0);
        replica_loads.insert(*store, 0);
    }
    let add = |loads: &mut Loads<S>, store: &S, load| {
        if let Some(sum) = loads.get_mut(store) {
            *sum += load;
        }
    };
    for region in regions {
        add(&mut owner_loads, &region.owner, region.load);
        for store in region.followers.iter().chain([&region.owner]) {
            add(&mut replica_loads, store, region.replica_load);
        }
    }
    let owner_result =
        shed_load(regions, &owner_loads, (rules, allow_move), /* balance_owners */ true);
    match owner_result {
        Ok(_) => owner_result,
        // Owner load cannot be improved, so try replica load.
        Err(reason) => {
            shed_load(regions, &replica_loads, (rules, allow_move), /* balance_owners */ false)
                .or(Err(reason))
        }
    }
}

/// One round of MongoDB's size balancer. Pairs the fullest store with the emptiest, and so on
/// inwards, while they differ by more than `gap` bytes, so each store has at most one migration.
/// Here a region's `load` is its size. Returns each step with the source's and target's sizes.
/// A pair is skipped if its source has no nonempty region smaller than their difference.
pub fn size_balancing_round<R: Copy + Ord, S: Copy + Ord>(
    regions: &[RegionLoad<R, S>],
    stores: &[S],
    gap: u64,
) -> Vec<(BalanceStep<R, S>, [u64; 2])> {
    let regions_of = |store: S| regions.iter().filter(move |it| it.owner == store);
    let mut sizes: Vec<(u64, S)> =
        stores.iter().map(|it| (regions_of(*it).map(|it| it.load).sum(), *it)).collect();
    sizes.sort();
    let mut steps = Vec::new();
    for (&(min, to), &(max, from)) in sizes.iter().zip(sizes.iter().rev()) {
        if max <= min.saturating_add(gap) {
            break;
        }
        let region = regions_of(from)
            .filter(|it| it.load > 0 && it.load < max - min)
            .max_by_key(|it| it.load);
        steps.extend(
            region
                .map(|it| (BalanceStep { region: it.id, from, to, moves_data: true }, [max, min])),
        );
    }
    steps
}

/// Picks a step that takes a region off the busiest store. If `balance_owners` is false, only
/// followers move, which preserves the owner balance.
fn shed_load<R: Copy + Ord, S: Copy + Ord>(
    regions: &[RegionLoad<R, S>],
    loads: &Loads<S>,
    (rules, allow_move): (&BalanceRules, &dyn Fn(BalanceStep<R, S>) -> bool),
    balance_owners: bool,
) -> BalanceResult<R, S> {
    let stats = load_stats(loads);
    let is_balanced = stats.max * 100 <= stats.mean * (100 + rules.threshold_percent);
    let fullest = loads.iter().find(|(_, load)| **load == stats.max);
    let Some((from, max)) = fullest.filter(|_| !is_balanced) else {
        return Err(NoMove::Balanced(stats));
    };
    let mut best = None;
    for region in regions {
        let (on_source, load) = match balance_owners {
            true => (region.owner == *from, region.load),
            false => (region.followers.contains(from), region.replica_load),
        };
        for (to, target_load) in loads.iter().filter(|_| on_source && load > 0) {
            let target_has_replica = *to == region.owner || region.followers.contains(to);
            let step = BalanceStep { region: region.id, from: *from, to: *to, moves_data: true };
            // A target that has a replica can take over ownership, but cannot take a second
            // replica.
            let is_allowed = if target_has_replica { balance_owners } else { allow_move(step) };
            if !is_allowed || target_load + load + rules.min_gain >= *max {
                continue;
            }
            // The lowest rank wins: prefer moving no data, then the largest drop in the sum of
            // squared loads (half of which is computed here), then the lowest IDs for determinism.
            let variance_reduction = u128::from(load) * u128::from(max - target_load - load);
            let rank = (!target_has_replica, u128::MAX - variance_reduction, region.id, *to);
            if best.is_none_or(|best_rank| rank < best_rank) {
                best = Some(rank);
            }
        }
    }
    let (moves_data, _, region, to) = best.ok_or(NoMove::NoImprovement(stats))?;
    Ok((BalanceStep { region, from: *from, to, moves_data }, stats))
}
