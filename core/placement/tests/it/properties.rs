//! Property tests of key placement for any nodes, weights and replication factor.
//!
//! `Strategy` is proptest's input generator; a placement algorithm is a `PlacementStrategy`.
//! `scale::count(quick, full)` picks the number of cases for a quick or a full test run.
//!
//! `Anchor` is AnchorHash, `Skeleton` is hierarchical rendezvous hashing, and `Bounded` is
//! consistent hashing with bounded loads. `Slots` maps keys to a fixed number of hash slots, which
//! under `SlotHash::Even` are equal ranges of the hash space.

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

/// Number of keys checked against each generated cluster.
const KEYS: u64 = 500;

/// A generated node, which owns the name that its `NodeSpec` borrows.
#[derive(Clone, Debug)]
struct WeightedNode {
    name: String,
    weight: u32,
}

/// Names and weights of the nodes of a cluster. Weights are in hundredths; 100 is the default.
fn nodes() -> impl Strategy<Value = Vec<WeightedNode>> {
    prop::collection::vec(prop_oneof![Just(100), 1..400_u32], 1..24).prop_map(|weights| {
        weights
            .into_iter()
            .enumerate()
            .map(|(number, weight)| WeightedNode { name: format!("n{}", number + 1), weight })
            .collect()
    })
}

fn node_specs(nodes: &[WeightedNode]) -> Vec<NodeSpec<'_>> {
    let numbered = nodes.iter().zip(0..);
    numbered
        .map(|(WeightedNode { name, weight }, number)| NodeSpec {
            node: NodeId(number),
            name,
            weight: *weight,
        })
        .collect()
}

/// A key with a pseudorandom hash (`position`) and no text.
fn hashed_key(key: u64) -> HashedKey<'static> {
    HashedKey { position: mix(key), key: &[] }
}

fn owners(placement: &PlacementMap, key: u64, count: usize) -> BTreeSet<NodeId> {
    placement.owners(hashed_key(key), count).as_slice().iter().copied().collect()
}

/// Strategies that move keys only to a joining node.
fn minimal_movement_strategy() -> impl Strategy<Value = PlacementStrategy> {
    prop_oneof![
        (1..200_u32).prop_map(PlacementStrategy::ring),
        Just(PlacementStrategy::Rendezvous),
        Just(PlacementStrategy::Jump),
        Just(PlacementStrategy::Anchor { capacity: 64 }),
        (1..30_u32).prop_map(|probes| PlacementStrategy::MultiProbe { probes }),
        (1..2_000_u32)
            .prop_map(|count| PlacementStrategy::Slots { count, slot_hash: SlotHash::Even }),
    ]
}

fn any_strategy() -> impl Strategy<Value = PlacementStrategy> {
    prop_oneof![
        minimal_movement_strategy(),
        Just(PlacementStrategy::Modulo),
        (2..9_u32).prop_map(|fanout| PlacementStrategy::Skeleton { fanout }),
        (7..3_000_u32).prop_map(|size| PlacementStrategy::Maglev { size }),
        (1..50_u32).prop_map(|vnodes| PlacementStrategy::Bounded { vnodes, slack_percent: 25 }),
        Just(PlacementStrategy::Slots { count: 16_384, slot_hash: SlotHash::Redis }),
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
    fn keys_move_only_to_the_joining_node(strategy in minimal_movement_strategy(), nodes in nodes()) {
        // Use equal weights; otherwise rounding the slots per node can move one between old nodes.
        let nodes: Vec<WeightedNode> =
            nodes.into_iter().map(|node| WeightedNode { weight: 100, ..node }).collect();
        let before = PlacementMap::with_nodes(&strategy, &node_specs(&nodes));
        let newcomer = NodeId(nodes.len() as u32);
        let mut after = before.clone();
        after.join(&NodeSpec { node: newcomer, name: "newcomer", weight: 100 });
        for key in 0..KEYS {
            let (old, new) = (before.owner(hashed_key(key)), after.owner(hashed_key(key)));
            prop_assert!(old == new || new == Some(newcomer), "{strategy:?}: {old:?} became {new:?}");
        }
        // Undoing the join restores all owners, except with slots.
        prop_assume!(!matches!(strategy, PlacementStrategy::Slots { .. }));
        after.leave(newcomer);
        for key in 0..KEYS {
            prop_assert_eq!(before.owner(hashed_key(key)), after.owner(hashed_key(key)), "{:?}", strategy);
        }
    }

    #[test]
    fn weighted_ring_and_rendezvous_replace_at_most_one_replica(
        ring in any::<bool>(), nodes in nodes(), weight in 1..400_u32, replicas in 1..6_usize,
    ) {
        let strategy = if ring { PlacementStrategy::ring(60) } else { PlacementStrategy::Rendezvous };
        let before = PlacementMap::with_nodes(&strategy, &node_specs(&nodes));
        let newcomer = NodeId(nodes.len() as u32);
        let mut after = before.clone();
        after.join(&NodeSpec { node: newcomer, name: "newcomer", weight });
        // Rendezvous ranks nodes by raw hash if all weights are equal, and by a weighted score
        // otherwise. Skip joins that switch from one ranking to the other.
        let all_equal = |weights: &mut dyn Iterator<Item = u32>| {
            let all: BTreeSet<u32> = weights.collect();
            all.len() == 1
        };
        let equal_before = all_equal(&mut nodes.iter().map(|node| node.weight));
        let equal_after = all_equal(&mut nodes.iter().map(|node| node.weight).chain([weight]));
        prop_assume!(ring || equal_before == equal_after);
        for key in 0..KEYS {
            let (old, new) = (owners(&before, key, replicas), owners(&after, key, replicas));
            let added: Vec<NodeId> = new.difference(&old).copied().collect();
            prop_assert!(added.is_empty() || added == [newcomer], "{old:?} became {new:?}");
            prop_assert!(old.difference(&new).count() <= 1, "a join should replace at most one replica");
        }
    }

    #[test]
    fn only_the_keys_of_a_leaving_node_move(strategy in minimal_movement_strategy(), nodes in nodes(), pick in any::<u32>()) {
        // Jump hashing moves the minimum only if the last node leaves.
        prop_assume!(strategy != PlacementStrategy::Jump && nodes.len() > 1);
        let nodes: Vec<WeightedNode> =
            nodes.into_iter().map(|node| WeightedNode { weight: 100, ..node }).collect();
        let before = PlacementMap::with_nodes(&strategy, &node_specs(&nodes));
        let removed = NodeId(pick % nodes.len() as u32);
        let mut after = before.clone();
        after.leave(removed);
        for key in 0..KEYS {
            let (old, new) = (before.owner(hashed_key(key)), after.owner(hashed_key(key)));
            prop_assert!(new != Some(removed) && new.is_some());
            prop_assert!(old == new || old == Some(removed), "{strategy:?}: {old:?} became {new:?}");
        }
    }

    #[test]
    fn requested_replicas_are_on_distinct_nodes(
        strategy in any_strategy(), nodes in nodes(), replicas in 1..6_usize,
    ) {
        let map = PlacementMap::with_nodes(&strategy, &node_specs(&nodes));
        for key in 0..KEYS {
            // The prefix is one of seven tenants, by which list and directory placement assign
            // keys.
            let text = format!("t{}:{key}", key % 7);
            let hashed = HashedKey::new(text.as_bytes());
            let key_owners = map.owners(hashed, replicas);
            let distinct: BTreeSet<NodeId> = key_owners.as_slice().iter().copied().collect();
            prop_assert_eq!(distinct.len(), key_owners.len());
            prop_assert_eq!(map.owner(hashed), key_owners.as_slice().first().copied(), "{:?}", strategy);
            // A low-weight node may own no slot or ring point, which leaves fewer replicas.
            let all_nodes_own_keys = !matches!(strategy, PlacementStrategy::Maglev { .. } | PlacementStrategy::Slots { .. } | PlacementStrategy::Ring { .. });
            prop_assert!(!all_nodes_own_keys || key_owners.len() == replicas.min(nodes.len()), "{strategy:?}");
            prop_assert!(!key_owners.is_empty());
        }
    }

    #[test]
    fn replicas_maximize_region_and_rack_diversity(
        strategy in any_strategy(), seed in any::<u64>(), count in 2..40_u32, regions in 1..5_u64,
        racks in 1..6_u64, replicas in 2..6_usize,
    ) {
        let names: Vec<WeightedNode> =
            (0..count).map(|number| WeightedNode { name: format!("n{number}"), weight: 100 }).collect();
        let map = PlacementMap::with_nodes(&strategy, &node_specs(&names));
        // Deliberately skewed: most nodes share region 0 and rack 0.
        let skewed_choice = |node: NodeId, bound: u64, salt: u64| {
            let hash = mix(seed ^ salt ^ mix(u64::from(node.0)));
            if hash.is_multiple_of(4) { (hash >> 8) % bound } else { 0 }
        };
        let domain_of = |node: NodeId| {
            let region = skewed_choice(node, regions, /* salt */ 1) as u16;
            FailureDomain { region, rack: region * 10 + skewed_choice(node, racks, /* salt */ 2) as u16 }
        };
        let all_nodes = || (0..count).map(NodeId);
        // Excludes nodes that own no ring point.
        let candidates: Vec<NodeId> = map.preference_list(hashed_key(0), all_nodes());
        let count_regions_and_racks = |nodes: &mut dyn Iterator<Item = NodeId>| {
            let domains: BTreeSet<FailureDomain> = nodes.map(domain_of).collect();
            let regions: BTreeSet<u16> = domains.iter().map(|domain| domain.region).collect();
            (regions.len(), domains.len())
        };
        let (max_regions, max_racks) = count_regions_and_racks(&mut candidates.iter().copied());
        for key in 0..60 {
            let text = format!("t{}:{key}", key % 7);
            let hashed = HashedKey::new(text.as_bytes());
            let owners = spread_replicas(&map, hashed, replicas, all_nodes(), domain_of);
            let wanted = replicas.min(candidates.len());
            prop_assert_eq!(owners.len(), wanted, "{:?}", strategy);
            prop_assert_eq!(owners.as_slice().first().copied(), map.owner(hashed), "{:?}", strategy);
            let (regions, racks) = count_regions_and_racks(&mut owners.as_slice().iter().copied());
            prop_assert_eq!(regions, max_regions.min(wanted), "{:?}: {:?}", strategy, owners);
            prop_assert_eq!(racks, max_racks.min(wanted), "{:?}: {:?}", strategy, owners);
        }
    }

    #[test]
    fn replicas_move_only_to_the_joining_node(
        ring in any::<bool>(), count in 12..40_u32, seed in any::<u64>(), replicas in 2..5_usize,
    ) {
        // One node is alone in its region, so it often comes from deep in the preference list.
        let strategy = if ring { PlacementStrategy::ring(40) } else { PlacementStrategy::Rendezvous };
        let names: Vec<WeightedNode> =
            (0..=count).map(|number| WeightedNode { name: format!("n{number}"), weight: 100 }).collect();
        let all = node_specs(&names);
        let before = PlacementMap::with_nodes(&strategy, &all[..count as usize]);
        let after = PlacementMap::with_nodes(&strategy, &all);
        let remote_node = (seed % u64::from(count)) as u32;
        let domain_of = |node: NodeId| FailureDomain { region: u16::from(node.0 == remote_node), rack: 0 };
        for key in 0..100 {
            let owners = |map: &PlacementMap, count| -> BTreeSet<NodeId> {
                let owners = spread_replicas(map, hashed_key(key), replicas, (0..count).map(NodeId), domain_of);
                owners.as_slice().iter().copied().collect()
            };
            let (old, new) = (owners(&before, count), owners(&after, count + 1));
            let added: Vec<NodeId> = new.difference(&old).copied().collect();
            prop_assert!(added.is_empty() || added == [NodeId(count)], "{old:?} became {new:?}");
        }
    }

    #[test]
    fn shares_cover_the_hash_space(strategy in any_strategy(), nodes in nodes()) {
        let map = PlacementMap::with_nodes(&strategy, &node_specs(&nodes));
        let ids: Vec<NodeId> = (0..nodes.len() as u32).map(NodeId).collect();
        let sum: u32 = map.shares_ppm(&ids).iter().sum();
        // A list without values and a directory without tenants own nothing yet.
        let empty = matches!(strategy, PlacementStrategy::List { .. } | PlacementStrategy::Directory);
        prop_assert!(empty || (999_000..=1_000_000).contains(&sum), "{strategy:?}: {sum}");
    }

    #[test]
    fn keys_are_owned_only_by_current_members(
        strategy in any_strategy(), steps in prop::collection::vec((0..6_u32, 0..3_u32, any::<u32>()), 1..40),
    ) {
        let mut map = PlacementMap::new(&strategy);
        let mut members = BTreeSet::new();
        for (number, action, weight) in steps {
            let node = NodeId(number);
            let name = format!("n{number}");
            // One step in three is a leave; the others are joins.
            if action == 0 {
                map.leave(node);
                members.remove(&node);
            } else {
                // Include zero and huge weights, and repeated joins of the same node.
                let weight = if weight % 3 == 0 { weight % 1_000_000_000 } else { weight % 500 };
                map.join(&NodeSpec { node, name: &name, weight });
                members.insert(node);
            }
            for key in 0..20 {
                match map.owner(hashed_key(key)) {
                    Some(owner) => prop_assert!(members.contains(&owner), "{strategy:?}"),
                    // On a ring, the members' weights may be too low to give them any point.
                    None => prop_assert!(members.is_empty() || matches!(strategy, PlacementStrategy::Ring { .. }), "{strategy:?}"),
                }
            }
        }
    }

    #[test]
    fn splits_and_merges_lose_no_key(
        steps in prop::collection::vec((any::<bool>(), 0..60_u32), 1..60),
    ) {
        let mut range = Range::new(/* splits */ &[], /* ranges_per_node */ 1);
        range.join(&NodeSpec { node: NodeId(0), name: "n1", weight: 100 });
        range.join(&NodeSpec { node: NodeId(1), name: "n2", weight: 100 });
        for (split, at) in steps {
            let key = format!("{at:02}");
            let before = range.partitions().len();
            let applied = if split { range.split(key.as_bytes()) } else { range.merge(key.as_bytes()) };
            let change = isize::from(applied) * if split { 1 } else { -1 };
            prop_assert_eq!(range.partitions().len() as isize, before as isize + change);
            prop_assert!(range.partitions().windows(2).all(|pair| pair[0].start < pair[1].start));
            prop_assert!(range.partitions()[0].start.is_empty());
            for key in ["", "00", "15", "59", "99", "~"] {
                prop_assert!(range.owner(HashedKey::new(key.as_bytes())).is_some());
            }
        }
    }

    #[test]
    fn pruned_partitions_hold_no_matches(
        low in 0..12_u32, high in 0..12_u32, regions in prop::collection::vec(0..4_usize, 0..3),
        user in 0..50_u32, filter_by_user in any::<bool>(),
    ) {
        const REGIONS: [&str; 4] = ["eu", "us", "ap", "br"];
        let texts = |values: &[&str]| values.iter().map(|value| Rc::from(*value)).collect();
        // `key_part_index` is the column's position in a key of the form `region:month:user`.
        let levels: Rc<[PartitionLevel]> = Rc::from([
            PartitionLevel { column: "region".into(), key_part_index: Some(0), method: PartitionMethod::List(texts(&REGIONS[..3])) },
            PartitionLevel { column: "month".into(), key_part_index: Some(1), method: PartitionMethod::Range(texts(&["03", "06", "09"])) },
            PartitionLevel { column: "user".into(), key_part_index: Some(2), method: PartitionMethod::Hash(5) },
        ]);
        let queried_regions: Vec<&str> = regions.iter().map(|at| REGIONS[*at]).collect();
        let mut text = format!("month >= {low:02} and month < {high:02}");
        if !queried_regions.is_empty() {
            text = format!("{text} and region in ({})", queried_regions.join(", "));
        }
        if filter_by_user {
            text = format!("{text} and user = {user}");
        }
        let plan = prune(&levels, &parse_conditions(&text).expect("conditions should parse"));
        let layered = Layered::new(&levels);
        for month in 0..12 {
            for region in REGIONS {
                for row_user in [user, user + 1] {
                    let row_matches = (low..high).contains(&month)
                        && (queried_regions.is_empty() || queried_regions.contains(&region))
                        && (!filter_by_user || row_user == user);
                    // A partition index is a mixed-radix number with one digit per level.
                    let mut rest = layered.partition(format!("{region}:{month:02}:{row_user}").as_bytes());
                    let mut is_scanned = true;
                    for (level, level_plan) in levels.iter().zip(&plan.levels).rev() {
                        let index_in_level = rest % level.len() as usize;
                        rest /= level.len() as usize;
                        is_scanned &= level_plan.remaining.iter().any(|kept| kept.index as usize == index_in_level);
                    }
                    prop_assert!(is_scanned || !row_matches, "{text}: {region}:{month:02}:{row_user}");
                }
            }
        }
    }
}

/// Negative control for `keys_move_only_to_the_joining_node`.
#[test]
fn modulo_moves_keys_between_old_nodes() {
    let names: Vec<WeightedNode> =
        (0..5).map(|number| WeightedNode { name: format!("n{number}"), weight: 100 }).collect();
    let before = PlacementMap::with_nodes(&PlacementStrategy::Modulo, &node_specs(&names[..4]));
    let after = PlacementMap::with_nodes(&PlacementStrategy::Modulo, &node_specs(&names));
    let moved_between_old_nodes = (0..KEYS).filter(|key| {
        let (old, new) = (owners(&before, *key, 1), owners(&after, *key, 1));
        old != new && !new.contains(&NodeId(4))
    });
    assert!(moved_between_old_nodes.count() > 100);
}

#[test]
fn owners_are_independent_of_join_order() {
    let names: Vec<WeightedNode> = (0..9)
        .map(|number| WeightedNode { name: format!("n{number}"), weight: 60 + 20 * number })
        .collect();
    let forward = node_specs(&names);
    let backward: Vec<NodeSpec<'_>> = forward.iter().cloned().rev().collect();
    for strategy in [
        PlacementStrategy::ring(40),
        PlacementStrategy::Rendezvous,
        PlacementStrategy::Maglev { size: 4_099 },
        PlacementStrategy::Modulo,
    ] {
        let (forward_map, backward_map) = (
            PlacementMap::with_nodes(&strategy, &forward),
            PlacementMap::with_nodes(&strategy, &backward),
        );
        for key in 0..KEYS {
            assert_eq!(
                forward_map.owners(hashed_key(key), 3),
                backward_map.owners(hashed_key(key), 3),
                "{strategy:?}"
            );
        }
    }
}
