//! Which region should go elsewhere, so that no store bears much more than the others.
//!
//! ```text
//!   mean 40, threshold 15 %     s1 ███████ 70   s2 ████ 40   s3 █ 10
//!                               a region of 30 goes from s1 to s3: 40 40 40, and everything stays
//! ```
//!
//! One step at a time is enough, as whoever asks again gets the next one. A step is only taken if the store that gets
//! the region then bears less than the other one did, so a hot region does not go round for ever. Another owner among
//! the replicas is free; only if that does not help does a replica move, with its data.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// A region with its replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Region<R, S> {
    /// Which.
    pub id: R,
    /// What its owner bears, such as operations a second.
    pub load: u64,
    /// What each replica bears of that, the owner's among them: writes, but no reads.
    pub shared: u64,
    /// The store that answers for it.
    pub owner: S,
    /// The stores with its other replicas.
    pub others: Vec<S>,
}

/// A change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Step<R, S> {
    /// Which region.
    pub region: R,
    /// The store that bears too much.
    pub from: S,
    /// The one that gets it.
    pub to: S,
    /// Its data moves, too. Otherwise a replica that is there becomes the owner.
    pub moves: bool,
}

/// What stores bear: the most, the mean and the least.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Spread {
    /// The most.
    pub most: u64,
    /// The mean.
    pub mean: u64,
    /// The least.
    pub least: u64,
}

/// Why nothing moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stay {
    /// No store bears much more than the mean.
    Even(Spread),
    /// Whatever region went, its new store would bear as much as the old one did.
    Useless(Spread),
}

/// A step with its reason, or why there is none.
pub type Advice<R, S> = Result<(Step<R, S>, Spread), Stay>;

/// Rules of a balance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// A store may bear so many hundredths more than the mean.
    pub threshold: u64,
    /// The store that gets a region must bear less than the old one did by more than that.
    pub least: u64,
}

/// What each store bears, by one way to count.
type Loads<S> = BTreeMap<S, u64>;

fn spread<S: Ord>(loads: &Loads<S>) -> Spread {
    let all = || loads.values().copied();
    let (most, least) = (all().max().unwrap_or(0), all().min().unwrap_or(0));
    Spread { most, mean: all().sum::<u64>() / (loads.len() as u64).max(1), least }
}

/// The next step of a balance over these stores.
pub fn balance<R: Copy + Ord, S: Copy + Ord>(
    regions: &[Region<R, S>],
    stores: &[S],
    rules: &Rules,
) -> Advice<R, S> {
    balance_where(regions, stores, rules, &|_| true)
}

/// The same, where data may only move by some steps.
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
        // What owners bear is even, or cannot be: so it is about what every replica bears.
        Err(why) => relieve(regions, &held, (rules, may), false).or(Err(why)),
    }
}

/// A round of MongoDB's balancer, where a load is bytes: the fullest store gives its largest region to the emptiest, the
/// second to the second, and so on while they differ by more than `gap`. So no store has two moves at a time. With each
/// step come the sizes of both.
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

/// Takes a region from the store that bears most. `owners` if what owners bear is counted; otherwise owners stay, as that
/// would bring back what was made even before.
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
            // What is free comes first; then what brings both nearest to each other; then the same answer on every machine.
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
