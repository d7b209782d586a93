//! Predicts the fraction of keys that a change moves, for comparison with the measured fraction.
//!
//! Most strategies move only the keys that must move, so the fraction is the sum of all increases
//! in the nodes' shares. For example, a fifth node of equal weight gains a fifth of the key space.
//! Modulo hashing and jump hash have formulas of their own. Where no formula holds, the fraction is
//! estimated by looking up random keys in both maps.
//!
//! All fractions are in millionths.

use alloc::collections::{BTreeMap, BTreeSet};
use shardlab_base::NodeId;
use shardlab_base::hash::mix;
use shardlab_placement::ring::HashSpace;
use shardlab_placement::{
    DEFAULT_WEIGHT, HashedKey, Placement, PlacementMap, Strategy, WeightedNode,
};

/// The number of keys in a sampled estimate, for a standard error of about 0.3 percentage points.
const SAMPLE_SIZE: u64 = 20_000;

/// A cluster on one side of a change.
#[derive(Clone, Copy)]
pub(crate) struct Topology<'a> {
    pub(crate) nodes: &'a [WeightedNode],
    pub(crate) map: &'a PlacementMap,
}

/// The fraction of keys that should move between two topologies; 0 for strategies that assign keys
/// explicitly.
pub(crate) fn predict_ppm(strategy: &Strategy, before: Topology<'_>, after: Topology<'_>) -> u32 {
    if !has_formula(strategy, before.nodes, after.nodes) {
        return sampled_movement(before.map, after.map);
    }
    let (old, new) = (before.nodes.len() as u64, after.nodes.len() as u64);
    match strategy {
        Strategy::Range { .. } | Strategy::List { .. } | Strategy::Directory => 0,
        // With as many nodes as before, at most weights have changed, which these ignore.
        _ if old == new && !strategy.supports_weights() => 0,
        Strategy::Modulo => modulo_movement(before.nodes, after.nodes),
        // The last node takes over the removed bucket's number, so its own keys move too.
        Strategy::Jump if new < old && !removes_last_bucket(before.map, after.nodes) => {
            // With n = `old`, the removed node's 1/n moves. The last bucket's 1/n spreads over the
            // n-1 remaining buckets, one of which is the same node, so (n-2)/(n-1) of it moves.
            // The sum is (2n-3) / (n(n-1)).
            fraction_ppm(2 * old - 3, old * (old - 1).max(1))
        }
        Strategy::Jump | Strategy::MultiProbe { .. } | Strategy::Anchor { .. } => {
            fraction_ppm(old.abs_diff(new), old.max(new))
        }
        _ => gained_shares(strategy, before.nodes, after.nodes),
    }
}

fn fraction_ppm(part: u64, total: u64) -> u32 {
    (part * 1_000_000 / total.max(1)) as u32
}

/// Whether the node in the last bucket of a jump hash map is missing from `remaining`.
fn removes_last_bucket(map: &PlacementMap, remaining: &[WeightedNode]) -> bool {
    let PlacementMap::Jump(jump) = map else { return false };
    jump.last_node().is_some_and(|last| remaining.iter().all(|member| member.node != last))
}

/// Whether the expected key movement has a closed form.
fn has_formula(strategy: &Strategy, before: &[WeightedNode], after: &[WeightedNode]) -> bool {
    let (old_node_count, new_node_count) = (before.len(), after.len());
    match strategy {
        // In tree-based rendezvous hashing, every change alters the weights of whole branches. Keys
        // therefore also move between unchanged nodes, in numbers that depend on the tree's shape.
        Strategy::Skeleton { .. } => false,
        // Each removal under jump hashing may renumber a node that a later one removes. The formula
        // therefore covers any number of joins, but only one removal.
        Strategy::Jump => new_node_count + 1 >= old_node_count,
        // AnchorHash has `capacity` buckets. Exceeding that doubles them and reassigns all keys.
        Strategy::Anchor { capacity } => new_node_count <= old_node_count.max(*capacity as usize),
        // Cassandra's tokens bisect the longest arcs, so a node's share depends on the layout.
        Strategy::Ring { space: HashSpace::Cassandra | HashSpace::CassandraRandom, .. } => false,
        // libketama gives a node points in proportion to its share of the total weight. Unless all
        // weights are equal, a change therefore adds or removes points of the other nodes too.
        Strategy::Ring { space: HashSpace::Ketama, .. } => [before, after].iter().all(|nodes| {
            let weights: BTreeSet<u32> = nodes.iter().map(|member| member.weight).collect();
            weights.len() <= 1
        }),
        // Nodes that are reweighted together may also take keys from each other, which shares do
        // not show.
        Strategy::Ring { .. } | Strategy::Rendezvous => count_changed_weights(before, after) <= 1,
        _ => true,
    }
}

/// The number of nodes that remain members, but with another weight.
fn count_changed_weights(before: &[WeightedNode], after: &[WeightedNode]) -> usize {
    let old_weights: BTreeMap<NodeId, u32> =
        before.iter().map(|member| (member.node, member.weight)).collect();
    let has_changed = |member: &&WeightedNode| {
        old_weights.get(&member.node).is_some_and(|old| *old != member.weight)
    };
    after.iter().filter(has_changed).count()
}

/// Monte Carlo estimate of the fraction of keys moved, in millionths.
fn sampled_movement(before: &PlacementMap, after: &PlacementMap) -> u32 {
    let key_moves = |number: &u64| {
        let key = mix(*number).to_le_bytes();
        before.owner(HashedKey::new(&key)) != after.owner(HashedKey::new(&key))
    };
    fraction_ppm((0..SAMPLE_SIZE).filter(key_moves).count() as u64, SAMPLE_SIZE)
}

/// The sum of all increases in the nodes' shares, which is the least fraction that must move.
fn gained_shares(strategy: &Strategy, before: &[WeightedNode], after: &[WeightedNode]) -> u32 {
    let weight = |member: &WeightedNode| {
        u64::from(if strategy.supports_weights() { member.weight } else { DEFAULT_WEIGHT })
    };
    let old_total: u64 = before.iter().map(weight).sum();
    let new_total: u64 = after.iter().map(weight).sum();
    let mut gained = 0;
    for member in after {
        let old_weight = before.iter().find(|old| old.node == member.node).map_or(0, weight);
        let old_share = fraction_ppm(old_weight, old_total);
        let new_share = fraction_ppm(weight(member), new_total);
        gained += new_share.saturating_sub(old_share);
    }
    gained
}

/// The fraction of keys, in millionths, that modulo hashing moves.
///
/// Members are numbered in the order of their IDs. A key stays on a node if its hash leaves that
/// node's old number and its new number as the two remainders. By the Chinese remainder theorem,
/// one hash in `lcm(old, new)` does so if the numbers agree modulo `gcd(old, new)`, and otherwise
/// none does. For example, 4 in 20 keys stay when 4 nodes grow to 5, and 4 in 8 when they double.
fn modulo_movement(before: &[WeightedNode], after: &[WeightedNode]) -> u32 {
    let number_members = |nodes: &[WeightedNode]| -> BTreeMap<NodeId, u64> {
        let sorted: BTreeSet<NodeId> = nodes.iter().map(|member| member.node).collect();
        sorted.into_iter().zip(0..).collect()
    };
    let (old_numbers, new_numbers) = (number_members(before), number_members(after));
    let (old, new) = (before.len() as u64, after.len() as u64);
    let divisor = greatest_common_divisor(old, new).max(1);
    let period = old / divisor * new;
    let keeps_keys = |(node, old_number): &(&NodeId, &u64)| {
        let new_number = new_numbers.get(*node);
        new_number.is_some_and(|new_number| new_number % divisor == *old_number % divisor)
    };
    let staying = old_numbers.iter().filter(keeps_keys).count() as u64;
    fraction_ppm(period - staying, period)
}

fn greatest_common_divisor(left: u64, right: u64) -> u64 {
    if right == 0 { left } else { greatest_common_divisor(right, left % right) }
}
