//! Balancing cases from the TiKV PD and CockroachDB simulators.
//!
//! As in TiKV, a region is a key range and a store is a node. A region's `load` falls on its owner
//! (the leader) alone, and its `replica_load` on every replica.

use crate::system::region::balance::{BalanceRules, LoadMove, NoMove, RegionLoad, balance};
use alloc::vec::Vec;
use shardlab_base::Rng;

/// Region IDs and store IDs are both `u32`.
type Regions = Vec<RegionLoad<u32, u32>>;

/// Tolerates stores up to 10 % above the mean load, and accepts any improvement, however small.
const RULES: BalanceRules = BalanceRules { threshold_percent: 10, min_gain: 0 };

/// Regions with three random replicas. The first `hot` regions have load 1 and are owned by store
/// 0; the others are idle.
fn random_regions(count: u32, hot: u32, stores: u32, rng: &mut Rng) -> Regions {
    let region = |id: u32| {
        let mut store_ids: Vec<u32> = (0..stores).collect();
        for index in 0..3 {
            let other = index + rng.below(store_ids.len() as u64 - index as u64) as usize;
            store_ids.swap(index, other);
        }
        if id < hot
            && let Some(first) = store_ids.iter().position(|store| *store == 0)
        {
            store_ids.swap(0, first);
        }
        let load = u64::from(id < hot);
        RegionLoad {
            id,
            load,
            replica_load: 0,
            owner: store_ids[0],
            followers: store_ids[1..3].to_vec(),
        }
    };
    (0..count).map(region).collect()
}

/// The number of steps of each kind that the balancer took.
struct StepCounts {
    /// Transfers of ownership to a follower, which copy no data.
    transfers: usize,
    moved: usize,
}

/// Applies balancer moves until none is left.
fn converge(regions: &mut Regions, stores: u32, rules: &BalanceRules) -> StepCounts {
    let store_ids: Vec<u32> = (0..stores).collect();
    let (mut transfers, mut moved) = (0, 0);
    while let Ok(LoadMove { step, .. }) = balance(regions, &store_ids, rules) {
        let region = regions
            .iter_mut()
            .find(|region| region.id == step.region)
            .expect("step should name an existing region");
        assert_ne!(step.from, step.to);
        if region.followers.contains(&step.to) {
            assert!(!step.moves_data && region.owner == step.from);
            region.followers.retain(|store| *store != step.to);
            region.followers.push(step.from);
            region.owner = step.to;
            transfers += 1;
        } else {
            assert!(step.moves_data);
            if region.owner == step.from {
                region.owner = step.to;
            } else {
                region.followers.retain(|store| *store != step.from);
                region.followers.push(step.to);
            }
            moved += 1;
        }
        assert!(transfers + moved < 10_000, "balancer did not converge");
    }
    StepCounts { transfers, moved }
}

/// A measure of how unevenly the stores share the hot regions.
struct HotSpreads {
    owner_spread: usize,
    replica_spread: usize,
}

/// The spread (maximum minus minimum) across stores of hot regions owned, and of hot replicas held.
fn hot_count_spreads(regions: &Regions, hot: u32, stores: u32) -> HotSpreads {
    let hot: Vec<_> = regions.iter().filter(|region| region.id < hot).collect();
    let owned = |store: &u32| hot.iter().filter(|region| region.owner == *store).count();
    let replicas = |store: &u32| {
        hot.iter()
            .filter(|region| region.owner == *store || region.followers.contains(store))
            .count()
    };
    let range = |counts: Vec<usize>| {
        counts.iter().max().expect("at least one store")
            - counts.iter().min().expect("at least one store")
    };
    HotSpreads {
        owner_spread: range((0..stores).map(|store| owned(&store)).collect()),
        replica_spread: range((0..stores).map(|store| replicas(&store)).collect()),
    }
}

#[test]
fn hot_reads_balance_owner_counts_within_one() {
    let (regions, hot, stores) = (200, 24, 6);
    for seed in 0..20 {
        let mut cluster =
            random_regions(regions, hot, stores, &mut Rng::derive(seed, /* stream */ 1));
        converge(&mut cluster, stores, &RULES);
        let HotSpreads { owner_spread, .. } = hot_count_spreads(&cluster, hot, stores);
        assert!(owner_spread < 2, "seed {seed}");
    }
}

#[test]
fn hot_writes_balance_owner_and_replica_counts_within_two() {
    let (regions, hot, stores) = (200, 12, 6);
    for seed in 0..20 {
        let mut cluster =
            random_regions(regions, hot, stores, &mut Rng::derive(seed, /* stream */ 1));
        for region in &mut cluster {
            region.replica_load = region.load;
        }
        converge(&mut cluster, stores, &RULES);
        let HotSpreads { owner_spread, replica_spread } = hot_count_spreads(&cluster, hot, stores);
        assert!(
            owner_spread <= 2 && replica_spread <= 2,
            "seed {seed}: {owner_spread} {replica_spread}"
        );
    }
}

#[test]
fn no_store_ends_more_than_15_percent_above_mean_load() {
    // Seven stores and 7,000 operations a second, all of them on one store at first.
    for seed in 0..20 {
        let mut rng = Rng::derive(seed, /* stream */ 1);
        let region = |id| RegionLoad {
            id,
            load: rng.between(20, 80),
            replica_load: 0,
            owner: 0,
            followers: Vec::new(),
        };
        let mut cluster: Regions = (0..140).map(region).collect();
        let StepCounts { transfers, moved } =
            converge(&mut cluster, 7, &BalanceRules { threshold_percent: 15, min_gain: 0 });
        let load = |store| {
            cluster
                .iter()
                .filter(|region| region.owner == store)
                .map(|region| region.load)
                .sum::<u64>()
        };
        let loads: Vec<u64> = (0..7).map(load).collect();
        let mean = loads.iter().sum::<u64>() / 7;
        assert!(loads.iter().all(|load| *load * 100 <= mean * 115), "seed {seed}: {loads:?}");
        // Only the excess moves: about six sevenths of the 140 regions.
        assert!(transfers == 0 && moved <= 130, "{moved}");
    }
}

#[test]
fn region_moves_only_if_balance_improves() {
    let region =
        |id, load, owner| RegionLoad { id, load, replica_load: 0, owner, followers: Vec::new() };
    let stores = [1, 2];
    let cluster = [region(1, 100, 1), region(2, 10, 2)];
    assert!(matches!(balance(&cluster, &stores, &RULES), Err(NoMove::NoImprovement(_))));
    // A cooler region on the same store does move.
    let cluster = [region(1, 100, 1), region(2, 10, 2), region(3, 20, 1)];
    let LoadMove { step, stats } =
        balance(&cluster, &stores, &RULES).expect("moving the cooler region should help");
    assert_eq!((step.region, step.from, step.to), (3, 1, 2));
    // `stats` describes the stores' loads before the move.
    assert_eq!((stats.max, stats.mean, stats.min), (120, 65, 10));
    assert!(matches!(
        balance(&[region(1, 10, 1), region(2, 10, 2)], &stores, &RULES),
        Err(NoMove::Balanced(_))
    ));
}

#[test]
fn growing_region_spreads_over_all_stores() {
    // PD's region-split case: 8 MB written per tick, split above 128 MB.
    let (stores, ticks) = (6, 1_000);
    let unit_load_region =
        |id, owner| RegionLoad { id, load: 1, replica_load: 0, owner, followers: Vec::new() };
    let mut cluster: Regions = Vec::from([unit_load_region(0, 1)]);
    let mut sizes = Vec::from([1_u64]);
    for _ in 0..ticks {
        // All writes hit the first region.
        sizes[0] += 8;
        if sizes[0] > 128 {
            let half = sizes[0] / 2;
            sizes[0] -= half;
            cluster.push(unit_load_region(sizes.len() as u32, cluster[0].owner));
            sizes.push(half);
        }
        converge(&mut cluster, stores, &RULES);
    }
    let owned = |store| cluster.iter().filter(|region| region.owner == store).count();
    assert!((0..stores).all(|store| owned(store) >= 5), "{}", cluster.len());
}
