//! Slot assignments recorded from `valkey-cli --cluster` 9.1.0, and departures.

use std::ops::RangeInclusive;

use shardlab_base::NodeId;
use shardlab_placement::slots::SlotHash;
use shardlab_placement::{NodeSpec, Placement, PlacementMap, Strategy};

fn spec(node: u32) -> NodeSpec<'static> {
    NodeSpec { node: NodeId(node), name: "", weight: 100 }
}

fn create(nodes: u32) -> PlacementMap {
    let strategy = Strategy::Slots { count: 16_384, slot_hash: SlotHash::Redis };
    PlacementMap::with_nodes(&strategy, &(0..nodes).map(spec).collect::<Vec<_>>())
}

/// The node's inclusive slot ranges.
fn ranges(map: &PlacementMap, node: u32) -> Vec<RangeInclusive<usize>> {
    let owners = map.partition_owners();
    let slots: Vec<_> = (0..owners.len()).filter(|slot| owners[*slot] == NodeId(node)).collect();
    slots
        .chunk_by(|left, right| left + 1 == *right)
        .map(|run| run[0]..=run[run.len() - 1])
        .collect()
}

#[test]
fn create_gives_each_node_one_range() {
    let starts = |nodes| -> Vec<usize> {
        (0..nodes)
            .flat_map(|node| ranges(&create(nodes), node))
            .map(|range| *range.start())
            .collect()
    };
    assert_eq!(starts(3), [0, 5_461, 10_923]);
    assert_eq!(starts(7), [0, 2_341, 4_681, 7_022, 9_362, 11_703, 14_043]);
}

#[test]
fn rebalance_moves_the_lowest_slots() {
    let mut map = create(3);
    map.join(&spec(3));
    assert_eq!(ranges(&map, 3), [0..=1_364, 5_461..=6_826, 10_923..=12_287]);
    map.join(&spec(4));
    assert_eq!(ranges(&map, 4), [0..=819, 1_365..=2_184, 6_827..=7_646, 12_288..=13_107]);
}

#[test]
fn only_the_slots_of_a_leaving_node_move() {
    let mut map = create(7);
    for node in (0..7).map(NodeId) {
        let before = map.clone();
        map.leave(node);
        let mut owners = before.partition_owners().iter().zip(map.partition_owners());
        assert!(owners.all(|(old, new)| (old != new) == (*old == node)));
    }
    map.join(&spec(9));
    assert_eq!(ranges(&map, 9), [RangeInclusive::new(0, 16_383)]);
}
