//! Property tests of key placement for any nodes, weights and replication factor.

use std::collections::BTreeSet;
use std::rc::Rc;

use proptest::prelude::*;
use shardlab_base::NodeId;
use shardlab_base::hash::mix;
use shardlab_placement::failure_domain::{FailureDomain, spread_replicas};
use shardlab_placement::layered::{PartitionLevel, PartitionMethod};
use shardlab_placement::prune::{parse_conditions, prune};
use shardlab_placement::slots::SlotHash;
use shardlab_placement::{
    HashedKey, Layered, NodeSpec, Placement, PlacementMap, Range, Strategy as PlacementStrategy,
};
use shardlab_test_scale as scale;

/// Keys tried against every drawn cluster.
const KEYS: u64 = 500;

/// Names and weights of the nodes of a cluster.
fn nodes() -> impl Strategy<Value = Vec<(String, u32)>> {
    prop::collection::vec(prop_oneof![Just(100), 1..400_u32], 1..24).prop_map(|weights| {
        weights.into_iter().enumerate().map(|(n, weight)| (format!("n{}", n + 1), weight)).collect()
    })
}

fn node_specs(nodes: &[(String, u32)]) -> Vec<NodeSpec<'_>> {
    let numbered = nodes.iter().zip(0..);
    numbered
        .map(|((name, weight), n)| NodeSpec { node: NodeId(n), name, weight: *weight })
        .collect()
}

fn hashed_key(key: u64) -> HashedKey<'static> {
    HashedKey { position: mix(key), key: &[] }
}

fn owners(placement: &PlacementMap, key: u64, count: usize) -> BTreeSet<NodeId> {
    placement.owners(hashed_key(key), count).as_slice().iter().copied().collect()
}

/// Strategies that move keys only to a joining node.
fn minimal_strategy() -> impl Strategy<Value = PlacementStrategy> {
    prop_oneof![
        (1..200_u32).prop_map(PlacementStrategy::ring),
        Just(PlacementStrategy::Rendezvous),
        Just(PlacementStrategy::Jump),
        Just(PlacementStrategy::Anchor { capacity: 64 }),
        (1..30_u32).prop_map(|probes| PlacementStrategy::MultiProbe { probes }),
        (1..2_000_u32)
            .prop_map(|count| PlacementStrategy::Slots { count, slotting: SlotHash::Even }),
    ]
}

fn any_strategy() -> impl Strategy<Value = PlacementStrategy> {
    prop_oneof![
        minimal_strategy(),
        Just(PlacementStrategy::Modulo),
        (2..9_u32).prop_map(|fan| PlacementStrategy::Skeleton { fanout: fan }),
        (7..3_000_u32).prop_map(|size| PlacementStrategy::Maglev { size }),
        (1..50_u32).prop_map(|vnodes| PlacementStrategy::Bounded { vnodes, slack_percent: 25 }),
        Just(PlacementStrategy::Slots { count: 16_384, slotting: SlotHash::Redis }),
        Just(PlacementStrategy::Range {
            splits: Rc::from([]),
            ranges_per_node: 2,
            split_threshold: None
        }),
        Just(PlacementStrategy::List { values: Rc::from([]) }),
        Just(PlacementStrategy::Directory),
        Just(PlacementStrategy::Ring {
            vnodes: 1,
            space: shardlab_placement::ring::HashSpace::Ketama
        }),
        Just(PlacementStrategy::Ring {
            vnodes: 1,
            space: shardlab_placement::ring::HashSpace::Cassandra
        }),
        Just(PlacementStrategy::Ring {
            vnodes: 9,
            space: shardlab_placement::ring::HashSpace::Md5
        }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::count(16, 300) as u32))]

    #[test]
    fn keys_move_only_to_the_joining_node(way in minimal_strategy(), nodes in nodes()) {
        // Equal weights: by slots, rounding may move one between others.
        let nodes: Vec<(String, u32)> = nodes.into_iter().map(|(name, _)| (name, 100)).collect();
        let before = PlacementMap::with_nodes(&way, &node_specs(&nodes));
        let newcomer = NodeId(nodes.len() as u32);
        let mut after = before.clone();
        after.join(&NodeSpec { node: newcomer, name: "newcomer", weight: 100 });
        for key in 0..KEYS {
            let (was, is) = (before.owner(hashed_key(key)), after.owner(hashed_key(key)));
            prop_assert!(was == is || is == Some(newcomer), "{way:?}: {was:?} became {is:?}");
        }
        // Undoing the join restores all owners, except with slots.
        prop_assume!(!matches!(way, PlacementStrategy::Slots { .. }));
        after.leave(newcomer);
        for key in 0..KEYS {
            prop_assert_eq!(before.owner(hashed_key(key)), after.owner(hashed_key(key)), "{:?}", way);
        }
    }

    #[test]
    fn weighted_ring_and_rendezvous_replace_at_most_one_replica(
        ring in any::<bool>(), nodes in nodes(), weight in 1..400_u32, copies in 1..6_usize,
    ) {
        let way = if ring { PlacementStrategy::ring(60) } else { PlacementStrategy::Rendezvous };
        let before = PlacementMap::with_nodes(&way, &node_specs(&nodes));
        let newcomer = NodeId(nodes.len() as u32);
        let mut after = before.clone();
        after.join(&NodeSpec { node: newcomer, name: "newcomer", weight });
        // Rendezvous draws by weight only where weights differ, and then other numbers.
        let even = |weights: &mut dyn Iterator<Item = u32>| {
            let all: BTreeSet<u32> = weights.collect();
            all.len() == 1
        };
        let was_even = even(&mut nodes.iter().map(|(_, weight)| *weight));
        let is_even = even(&mut nodes.iter().map(|(_, weight)| *weight).chain([weight]));
        prop_assume!(ring || was_even == is_even);
        for key in 0..KEYS {
            let (was, is) = (owners(&before, key, copies), owners(&after, key, copies));
            let came: Vec<NodeId> = is.difference(&was).copied().collect();
            prop_assert!(came.is_empty() || came == [newcomer], "{was:?} became {is:?}");
            prop_assert!(was.difference(&is).count() <= 1, "one node takes the place of one");
        }
    }

    #[test]
    fn only_the_keys_of_a_leaving_node_move(way in minimal_strategy(), nodes in nodes(), pick in any::<u32>()) {
        prop_assume!(way != PlacementStrategy::Jump && nodes.len() > 1);
        let nodes: Vec<(String, u32)> = nodes.into_iter().map(|(name, _)| (name, 100)).collect();
        let before = PlacementMap::with_nodes(&way, &node_specs(&nodes));
        let gone = NodeId(pick % nodes.len() as u32);
        let mut after = before.clone();
        after.leave(gone);
        for key in 0..KEYS {
            let (was, is) = (before.owner(hashed_key(key)), after.owner(hashed_key(key)));
            prop_assert!(is != Some(gone) && is.is_some());
            prop_assert!(was == is || was == Some(gone), "{way:?}: {was:?} became {is:?}");
        }
    }

    #[test]
    fn requested_replicas_are_on_distinct_nodes(
        way in any_strategy(), nodes in nodes(), copies in 1..6_usize,
    ) {
        let placed = PlacementMap::with_nodes(&way, &node_specs(&nodes));
        for key in 0..KEYS {
            let text = format!("t{}:{key}", key % 7);
            let spot = HashedKey::new(text.as_bytes());
            let of_key = placed.owners(spot, copies);
            let distinct: BTreeSet<NodeId> = of_key.as_slice().iter().copied().collect();
            prop_assert_eq!(distinct.len(), of_key.len());
            prop_assert_eq!(placed.owner(spot), of_key.as_slice().first().copied(), "{:?}", way);
            // A light node may have no slot of a small table, or no point of a weighed ring.
            let all = !matches!(way, PlacementStrategy::Maglev { .. } | PlacementStrategy::Slots { .. } | PlacementStrategy::Ring { .. });
            prop_assert!(!all || of_key.len() == copies.min(nodes.len()), "{way:?}");
            prop_assert!(!of_key.is_empty());
        }
    }

    #[test]
    fn replicas_maximize_region_and_rack_diversity(
        way in any_strategy(), seed in any::<u64>(), count in 2..40_u32, regions in 1..5_u64,
        racks in 1..6_u64, copies in 2..6_usize,
    ) {
        let names: Vec<(String, u32)> = (0..count).map(|n| (format!("n{n}"), 100)).collect();
        let placed = PlacementMap::with_nodes(&way, &node_specs(&names));
        // Uneven on purpose: most nodes stand together, a few apart.
        let drawn = |node: NodeId, of: u64, salt: u64| {
            let drawn = mix(seed ^ salt ^ mix(u64::from(node.0)));
            if drawn.is_multiple_of(4) { (drawn >> 8) % of } else { 0 }
        };
        let site = |node: NodeId| {
            let region = drawn(node, regions, 1) as u16;
            FailureDomain { region, rack: region * 10 + drawn(node, racks, 2) as u16 }
        };
        let all = || (0..count).map(NodeId);
        // A light node may have no point on a ring or no slot of a small table: it holds nothing.
        let holders: Vec<NodeId> = placed.preference_list(hashed_key(0), all());
        let different = |nodes: &mut dyn Iterator<Item = NodeId>| {
            let sites: BTreeSet<FailureDomain> = nodes.map(site).collect();
            let regions: BTreeSet<u16> = sites.iter().map(|site| site.region).collect();
            (regions.len(), sites.len())
        };
        let (most_regions, most_racks) = different(&mut holders.iter().copied());
        for key in 0..60 {
            let text = format!("t{}:{key}", key % 7);
            let spot = HashedKey::new(text.as_bytes());
            let owners = spread_replicas(&placed, spot, copies, all(), site);
            let wanted = copies.min(holders.len());
            prop_assert_eq!(owners.len(), wanted, "{:?}", way);
            prop_assert_eq!(owners.as_slice().first().copied(), placed.owner(spot), "{:?}", way);
            let (regions, racks) = different(&mut owners.as_slice().iter().copied());
            prop_assert_eq!(regions, most_regions.min(wanted), "{:?}: {:?}", way, owners);
            prop_assert_eq!(racks, most_racks.min(wanted), "{:?}: {:?}", way, owners);
        }
    }

    #[test]
    fn replicas_move_only_to_the_joining_node(
        ring in any::<bool>(), count in 12..40_u32, seed in any::<u64>(), copies in 2..5_usize,
    ) {
        // One region of nearly all, and one of two nodes far behind in most walks.
        let way = if ring { PlacementStrategy::ring(40) } else { PlacementStrategy::Rendezvous };
        let names: Vec<(String, u32)> = (0..=count).map(|n| (format!("n{n}"), 100)).collect();
        let all = node_specs(&names);
        let before = PlacementMap::with_nodes(&way, &all[..count as usize]);
        let after = PlacementMap::with_nodes(&way, &all);
        let apart = (seed % u64::from(count)) as u32;
        let site = |node: NodeId| FailureDomain { region: u16::from(node.0 == apart), rack: 0 };
        for key in 0..100 {
            let owners = |placed: &PlacementMap, count| -> BTreeSet<NodeId> {
                let owners = spread_replicas(placed, hashed_key(key), copies, (0..count).map(NodeId), site);
                owners.as_slice().iter().copied().collect()
            };
            let (was, is) = (owners(&before, count), owners(&after, count + 1));
            let came: Vec<NodeId> = is.difference(&was).copied().collect();
            prop_assert!(came.is_empty() || came == [NodeId(count)], "{was:?} became {is:?}");
        }
    }

    #[test]
    fn shares_cover_the_hash_space(way in any_strategy(), nodes in nodes()) {
        let placed = PlacementMap::with_nodes(&way, &node_specs(&nodes));
        let ids: Vec<NodeId> = (0..nodes.len() as u32).map(NodeId).collect();
        let sum: u32 = placed.shares(&ids).iter().sum();
        // A list without values and a directory without tenants own nothing yet.
        let empty = matches!(way, PlacementStrategy::List { .. } | PlacementStrategy::Directory);
        prop_assert!(empty || (999_000..=1_000_000).contains(&sum), "{way:?}: {sum}");
    }

    #[test]
    fn keys_have_an_owner_unless_the_cluster_is_empty(
        way in any_strategy(), steps in prop::collection::vec((0..6_u32, 0..3_u32, any::<u32>()), 1..40),
    ) {
        let mut placed = PlacementMap::new(&way);
        let mut there = BTreeSet::new();
        for (number, what, weight) in steps {
            let node = NodeId(number);
            let name = format!("n{number}");
            if what == 0 {
                placed.leave(node);
                there.remove(&node);
            } else {
                // Weights of nought and of a thousand million, twice the same name: all of it.
                let weight = if weight % 3 == 0 { weight % 1_000_000_000 } else { weight % 500 };
                placed.join(&NodeSpec { node, name: &name, weight });
                there.insert(node);
            }
            for key in 0..20 {
                match placed.owner(hashed_key(key)) {
                    Some(owner) => prop_assert!(there.contains(&owner), "{way:?}"),
                    None => prop_assert!(there.is_empty() || matches!(way, PlacementStrategy::Ring { .. }), "{way:?}"),
                }
            }
        }
    }

    #[test]
    fn splits_and_merges_lose_no_key(
        steps in prop::collection::vec((any::<bool>(), 0..60_u32), 1..60),
    ) {
        let mut range = Range::new(&[], 1);
        range.join(&NodeSpec { node: NodeId(0), name: "n1", weight: 100 });
        range.join(&NodeSpec { node: NodeId(1), name: "n2", weight: 100 });
        for (split, at) in steps {
            let key = format!("{at:02}");
            let before = range.partitions().len();
            let done = if split { range.split(key.as_bytes()) } else { range.merge(key.as_bytes()) };
            let change = isize::from(done) * if split { 1 } else { -1 };
            prop_assert_eq!(range.partitions().len() as isize, before as isize + change);
            prop_assert!(range.partitions().windows(2).all(|two| two[0].start < two[1].start));
            prop_assert!(range.partitions()[0].start.is_empty());
            for key in ["", "00", "15", "59", "99", "~"] {
                prop_assert!(range.owner(HashedKey::new(key.as_bytes())).is_some());
            }
        }
    }

    #[test]
    fn pruned_partitions_hold_no_matches(
        low in 0..12_u32, high in 0..12_u32, regions in prop::collection::vec(0..4_usize, 0..3),
        user in 0..50_u32, ask_user in any::<bool>(),
    ) {
        const REGIONS: [&str; 4] = ["eu", "us", "ap", "br"];
        let texts = |values: &[&str]| values.iter().map(|value| Rc::from(*value)).collect();
        let levels: Rc<[PartitionLevel]> = Rc::from([
            PartitionLevel { column: "region".into(), part: Some(0), method: PartitionMethod::Values(texts(&REGIONS[..3])) },
            PartitionLevel { column: "month".into(), part: Some(1), method: PartitionMethod::From(texts(&["03", "06", "09"])) },
            PartitionLevel { column: "user".into(), part: Some(2), method: PartitionMethod::Hash(5) },
        ]);
        let wanted: Vec<&str> = regions.iter().map(|at| REGIONS[*at]).collect();
        let mut text = format!("month >= {low:02} and month < {high:02}");
        if !wanted.is_empty() {
            text = format!("{text} and region in ({})", wanted.join(", "));
        }
        if ask_user {
            text = format!("{text} and user = {user}");
        }
        let found = prune(&levels, &parse_conditions(&text).expect("a question"));
        let layered = Layered::new(&levels);
        for month in 0..12 {
            for region in REGIONS {
                for of in [user, user + 1] {
                    let holds = (low..high).contains(&month)
                        && (wanted.is_empty() || wanted.contains(&region))
                        && (!ask_user || of == user);
                    let mut rest = layered.partition(format!("{region}:{month:02}:{of}").as_bytes());
                    let mut read = true;
                    for (level, left) in levels.iter().zip(&found.levels).rev() {
                        let number = rest % level.len() as usize;
                        rest /= level.len() as usize;
                        read &= left.remaining.iter().any(|(kept, _)| *kept as usize == number);
                    }
                    prop_assert!(read || !holds, "{text}: {region}:{month:02}:{of}");
                }
            }
        }
    }
}

/// Negative control for `keys_move_only_to_the_joining_node`.
#[test]
fn a_modulo_moves_keys_between_old_nodes() {
    let names: Vec<(String, u32)> = (0..5).map(|n| (format!("n{n}"), 100)).collect();
    let before = PlacementMap::with_nodes(&PlacementStrategy::Modulo, &node_specs(&names[..4]));
    let after = PlacementMap::with_nodes(&PlacementStrategy::Modulo, &node_specs(&names));
    let moved_between_old_nodes = (0..KEYS).filter(|key| {
        let (was, is) = (owners(&before, *key, 1), owners(&after, *key, 1));
        was != is && !is.contains(&NodeId(4))
    });
    assert!(moved_between_old_nodes.count() > 100);
}

#[test]
fn owners_are_independent_of_join_order() {
    let names: Vec<(String, u32)> = (0..9).map(|n| (format!("n{n}"), 60 + 20 * n)).collect();
    let forward = node_specs(&names);
    let backward: Vec<NodeSpec<'_>> = forward.iter().cloned().rev().collect();
    for way in [
        PlacementStrategy::ring(40),
        PlacementStrategy::Rendezvous,
        PlacementStrategy::Maglev { size: 4_099 },
        PlacementStrategy::Modulo,
    ] {
        let (one, other) =
            (PlacementMap::with_nodes(&way, &forward), PlacementMap::with_nodes(&way, &backward));
        for key in 0..KEYS {
            assert_eq!(one.owners(hashed_key(key), 3), other.owners(hashed_key(key), 3), "{way:?}");
        }
    }
}
