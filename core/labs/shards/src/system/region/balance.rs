//! Greedy load balancing, one step at a time.
//!
//! Load changes while data moves, so a complete plan would be outdated before it was carried out.
//! The balancer instead picks the best single step that takes a region off the busiest store, and
//! is asked again after new measurements. It prefers handing ownership to an existing replica,
//! which moves no data.
//!
//! A step is taken only if the target ends up less loaded than the source was, so a hot region
//! cannot bounce forever. For example, one store has regions with loads 100 and 20, and another has
//! only 10. The region with 20 moves, which leaves 100 and 30. The one with 100 then stays, since
//! it would raise the other store to 130.
//!
//! `R` identifies a region and `S` a *store*, which is a Raft group or a node depending on the
//! caller. A region's *owner* is the store that serves it, and its *followers* hold its other
//! replicas.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;
use shardlab_sharding::cause::LoadStats;

/// A region, the stores that hold it, and the load that it puts on them.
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

/// A move of a region's ownership, or of one of its replicas, to another store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BalanceStep<R, S> {
    pub region: R,
    pub from: S,
    pub to: S,
    /// False if an existing replica becomes the owner.
    pub moves_data: bool,
}

/// The reason why the balancer takes no step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoMove {
    /// The busiest store is within `threshold_percent` of the mean.
    Balanced(LoadStats),
    /// The load is uneven, but no allowed step would reduce it enough.
    NoImprovement(LoadStats),
}

/// A step that evens out load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoadMove<R, S> {
    pub step: BalanceStep<R, S>,
    /// The stores' loads before the step.
    pub stats: LoadStats,
}

/// The best step, or the reason why there is none.
pub type BalanceResult<R, S> = Result<LoadMove<R, S>, NoMove>;

/// The two loads of a region, which are balanced separately.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LoadKind {
    Owner,
    Replica,
}

/// The margins that keep the balancer from reacting to noise.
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

/// Picks the step that best evens out the load of `stores`.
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
    shed_load(regions, &owner_loads, LoadKind::Owner, rules, allow_move).or_else(|reason| {
        // Owner load cannot be improved, so try replica load. If that fails too, the first reason
        // is reported.
        shed_load(regions, &replica_loads, LoadKind::Replica, rules, allow_move).or(Err(reason))
    })
}

/// Picks a step that takes a region off the busiest store. For replica load, only followers move,
/// which preserves the balance of owners.
fn shed_load<R: Copy + Ord, S: Copy + Ord>(
    regions: &[RegionLoad<R, S>],
    loads: &Loads<S>,
    kind: LoadKind,
    rules: &BalanceRules,
    allow_move: &dyn Fn(BalanceStep<R, S>) -> bool,
) -> BalanceResult<R, S> {
    let stats = load_stats(loads);
    let is_balanced = stats.max * 100 <= stats.mean * (100 + rules.threshold_percent);
    if is_balanced {
        return Err(NoMove::Balanced(stats));
    }
    let busiest = loads.iter().find(|(_, load)| **load == stats.max);
    let Some((&from, &source_load)) = busiest else {
        return Err(NoMove::Balanced(stats));
    };
    let mut best = None;
    for region in regions {
        let (is_on_source, load) = match kind {
            LoadKind::Owner => (region.owner == from, region.load),
            LoadKind::Replica => (region.followers.contains(&from), region.replica_load),
        };
        if !is_on_source || load == 0 {
            continue;
        }
        for (&to, &target_load) in loads {
            let moves_data = to != region.owner && !region.followers.contains(&to);
            let step = BalanceStep { region: region.id, from, to, moves_data };
            // A target that has a replica can take over ownership, but cannot take a second
            // replica.
            let is_allowed = if moves_data { allow_move(step) } else { kind == LoadKind::Owner };
            let is_improvement = target_load + load + rules.min_gain < source_load;
            if !is_allowed || !is_improvement {
                continue;
            }
            // Moving load x from a store with s to one with t lowers the sum of squared loads by
            // s² + t² - (s - x)² - (t + x)² = 2x(s - t - x). The factor 2 does not affect the rank.
            let variance_reduction =
                u128::from(load) * u128::from(source_load - target_load - load);
            // The lowest rank wins: prefer moving no data, then the largest reduction, then the
            // lowest IDs for determinism.
            let rank = (moves_data, Reverse(variance_reduction), step);
            if best.is_none_or(|best_rank| rank < best_rank) {
                best = Some(rank);
            }
        }
    }
    let (_, _, step) = best.ok_or(NoMove::NoImprovement(stats))?;
    Ok(LoadMove { step, stats })
}
