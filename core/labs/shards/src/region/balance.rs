//! Greedy load balancing, one step at a time.
//!
//! A step is taken only if the target ends up less loaded than the source was, so a hot region
//! cannot bounce forever. Transferring ownership to an existing replica is preferred to moving
//! data.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Region<R, S> {
    pub id: R,
    /// Load on the owner, such as operations per second.
    pub load: u64,
    /// Load on every replica, including the owner.
    pub shared: u64,
    pub owner: S,
    pub others: Vec<S>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Step<R, S> {
    pub region: R,
    pub from: S,
    pub to: S,
    /// False if an existing replica becomes the owner.
    pub moves: bool,
}

#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Spread {
    pub most: u64,
    pub mean: u64,
    pub least: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stay {
    Even(Spread),
    Useless(Spread),
}

pub type Advice<R, S> = Result<(Step<R, S>, Spread), Stay>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// Tolerated excess over the mean, in percent.
    pub threshold: u64,
    /// The target must end up more than this below the source's previous load.
    pub least: u64,
}

type Loads<S> = BTreeMap<S, u64>;

fn spread<S: Ord>(loads: &Loads<S>) -> Spread {
    let all = || loads.values().copied();
    let (most, least) = (all().max().unwrap_or(0), all().min().unwrap_or(0));
    Spread { most, mean: all().sum::<u64>() / (loads.len() as u64).max(1), least }
}

pub fn balance<R: Copy + Ord, S: Copy + Ord>(
    regions: &[Region<R, S>],
    stores: &[S],
    rules: &Rules,
) -> Advice<R, S> {
    balance_where(regions, stores, rules, &|_| true)
}

/// Like `balance`, with `allow_move` restricting data moves.
pub fn balance_where<R: Copy + Ord, S: Copy + Ord>(
    regions: &[Region<R, S>],
    stores: &[S],
    rules: &Rules,
    may: &dyn Fn(Step<R, S>) -> bool,
) -> Advice<R, S> {
    let (mut owned, mut held) = (Loads::new(), Loads::new());
    for store in stores {
        owned.insert(*store, 0);
        held.insert(*store, 0);
    }
    let add = |loads: &mut Loads<S>, store: &S, load| {
        if let Some(sum) = loads.get_mut(store) {
            *sum += load;
        }
    };
    for it in regions {
        add(&mut owned, &it.owner, it.load);
        for store in it.others.iter().chain([&it.owner]) {
            add(&mut held, store, it.shared);
        }
    }
    let first = relieve(regions, &owned, (rules, may), true);
    match first {
        Ok(_) => first,
        // Owner load cannot be improved, so try replica load.
        Err(why) => relieve(regions, &held, (rules, may), false).or(Err(why)),
    }
}

/// One round of MongoDB's size balancer. Pairs the fullest store with the emptiest, and so on
/// inwards, while they differ by more than `gap` bytes, so each store has at most one migration.
/// Returns each step with both stores' sizes.
pub fn round<R: Copy + Ord, S: Copy + Ord>(
    regions: &[Region<R, S>],
    stores: &[S],
    gap: u64,
) -> Vec<(Step<R, S>, [u64; 2])> {
    let own = |store: S| regions.iter().filter(move |it| it.owner == store);
    let mut sizes: Vec<(u64, S)> =
        stores.iter().map(|it| (own(*it).map(|it| it.load).sum(), *it)).collect();
    sizes.sort();
    let mut steps = Vec::new();
    for (&(least, to), &(most, from)) in sizes.iter().zip(sizes.iter().rev()) {
        if most <= least.saturating_add(gap) {
            break;
        }
        let region =
            own(from).filter(|it| it.load > 0 && it.load < most - least).max_by_key(|it| it.load);
        steps.extend(
            region.map(|it| (Step { region: it.id, from, to, moves: true }, [most, least])),
        );
    }
    steps
}

/// Moves a region off the busiest store. If `owners` is false only followers move, which preserves
/// the owner balance.
fn relieve<R: Copy + Ord, S: Copy + Ord>(
    regions: &[Region<R, S>],
    loads: &Loads<S>,
    (rules, may): (&Rules, &dyn Fn(Step<R, S>) -> bool),
    owners: bool,
) -> Advice<R, S> {
    let seen = spread(loads);
    let is_even = seen.most * 100 <= seen.mean * (100 + rules.threshold);
    let fullest = loads.iter().find(|(_, load)| **load == seen.most);
    let Some((from, most)) = fullest.filter(|_| !is_even) else { return Err(Stay::Even(seen)) };
    let mut best = None;
    for region in regions {
        let (is_here, load) = match owners {
            true => (region.owner == *from, region.load),
            false => (region.others.contains(from), region.shared),
        };
        for (to, bears) in loads.iter().filter(|_| is_here && load > 0) {
            let is_there = *to == region.owner || region.others.contains(to);
            let step = Step { region: region.id, from: *from, to: *to, moves: true };
            let can = if is_there { owners } else { may(step) };
            if !can || bears + load + rules.least >= *most {
                continue;
            }
            // Rank by no data movement, then by gain, then by ID for determinism.
            let gain = u128::from(load) * u128::from(most - bears - load);
            let rank = (!is_there, u128::MAX - gain, region.id, *to);
            if best.is_none_or(|least| rank < least) {
                best = Some(rank);
            }
        }
    }
    let (moves, _, region, to) = best.ok_or(Stay::Useless(seen))?;
    Ok((Step { region, from: *from, to, moves }, seen))
}
