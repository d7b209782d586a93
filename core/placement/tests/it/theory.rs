//! Compares each placement strategy with its predicted balance and key movement.
//!
//! Node weights are percentages, so `[100; 100]` is 100 nodes of equal weight. A key's
//! `position` is its hash. "Logical" placement (`Strategy::Slots`) hashes keys to a fixed number of
//! shards, which it assigns to nodes.

use std::fmt::Write as _;

use shardlab_base::NodeId;
use shardlab_base::hash::mix;
use shardlab_placement::slots::SlotHash;
use shardlab_placement::{BoundedLoadRing, HashedKey, NodeSpec, Placement, PlacementMap, Strategy};

const KEYS: u64 = 200_000;

fn hashed_key(key: u64) -> HashedKey<'static> {
    HashedKey { position: mix(key), key: &[] }
}

/// Node names are prefixed with `name_salt`, so that varying it gives the nodes different hashes.
fn build_map(strategy: &Strategy, name_salt: u32, weights: &[u32]) -> PlacementMap {
    let names: Vec<String> =
        (0..weights.len()).map(|number| format!("{name_salt}/n{number}")).collect();
    let specs: Vec<NodeSpec<'_>> = (0..)
        .zip(names.iter().zip(weights))
        .map(|(number, (name, weight))| NodeSpec { node: NodeId(number), name, weight: *weight })
        .collect();
    PlacementMap::with_nodes(strategy, &specs)
}

fn nodes(count: usize) -> Vec<NodeId> {
    (0..count as u32).map(NodeId).collect()
}

struct JoinEffect {
    /// The share of keys that moved.
    moved: f64,
    /// Whether any key moved between existing nodes.
    moved_elsewhere: bool,
}

fn measure_join(strategy: &Strategy, count: usize) -> JoinEffect {
    let before = build_map(strategy, 0, &vec![100; count]);
    let newcomer = NodeId(count as u32);
    let mut after = before.clone();
    after.join(&NodeSpec { node: newcomer, name: "newcomer", weight: 100 });
    let (mut moved, mut moved_elsewhere) = (0_u32, false);
    for key in 0..KEYS {
        let (old, new) = (before.owner(hashed_key(key)), after.owner(hashed_key(key)));
        moved += u32::from(old != new);
        moved_elsewhere |= old != new && new != Some(newcomer);
    }
    JoinEffect { moved: f64::from(moved) / KEYS as f64, moved_elsewhere }
}

struct Imbalance {
    /// The coefficient of variation.
    variation: f64,
    max_to_mean: f64,
}

fn imbalance(values: &[f64]) -> Imbalance {
    let mean = values.iter().sum::<f64>() / values.len() as f64;
    let variance = values.iter().map(|value| (value - mean) * (value - mean)).sum::<f64>();
    let max = values.iter().copied().fold(0.0, f64::max);
    Imbalance { variation: (variance / values.len() as f64).sqrt() / mean, max_to_mean: max / mean }
}

fn keys_per_node(map: &PlacementMap, count: usize) -> Vec<f64> {
    let mut counts = vec![0.0; count];
    for key in 0..KEYS {
        if let Some(node) = map.owner(hashed_key(key)) {
            counts[node.0 as usize] += 1.0;
        }
    }
    counts
}

/// A text table of predicted and measured values.
struct Table(String);

impl Table {
    fn check_row(&mut self, claim: &str, theory: f64, measured: f64, tolerance: f64) {
        let _ = writeln!(self.0, "{claim:<58} {theory:>9.4} {measured:>9.4}");
        assert!(
            (measured - theory).abs() <= tolerance,
            "{claim}: {measured} is not within {tolerance} of {theory}"
        );
    }
}

#[test]
fn strategies_match_theoretical_predictions() {
    let mut table = Table(format!("{:<58} {:>9} {:>9}\n", "claim", "theory", "measured"));
    for count in [4, 10, 100] {
        let n = count as f64;
        let JoinEffect { moved, moved_elsewhere } = measure_join(&Strategy::Modulo, count);
        table.check_row(
            &format!("modulo, {count} to {}: moved", count + 1),
            n / (n + 1.0),
            moved,
            0.003,
        );
        assert!(moved_elsewhere);
        for (name, strategy, relative_tolerance) in [
            ("ring, 150 vnodes", Strategy::ring(150), 0.35),
            ("rendezvous", Strategy::Rendezvous, 0.06),
            ("jump", Strategy::Jump, 0.06),
            ("anchor", Strategy::Anchor { capacity: 2 * count as u32 + 2 }, 0.06),
            ("multi-probe, 21 probes", Strategy::MultiProbe { probes: 21 }, 0.6),
            (
                "logical, 10,000 shards",
                Strategy::Slots { count: 10_000, slot_hash: SlotHash::Even },
                0.06,
            ),
        ] {
            let JoinEffect { moved, moved_elsewhere } = measure_join(&strategy, count);
            let expected = 1.0 / (n + 1.0);
            table.check_row(
                &format!("{name}, {count} to {}: moved", count + 1),
                expected,
                moved,
                expected * relative_tolerance,
            );
            assert!(!moved_elsewhere, "{name}: keys moved between old nodes");
        }
    }
    for vnodes in [1_u32, 10, 50, 100, 150, 200, 500, 1_000] {
        const SAMPLED_RINGS: u32 = 8;
        let mut sum = 0.0;
        for name_salt in 0..SAMPLED_RINGS {
            let ring = build_map(&Strategy::ring(vnodes), name_salt, &[100; 100]);
            let shares: Vec<f64> =
                ring.shares_ppm(&nodes(100)).into_iter().map(f64::from).collect();
            let Imbalance { variation, .. } = imbalance(&shares);
            sum += variation;
        }
        // With n nodes of v vnodes each, stddev/mean is √((n - 1) / (nv + 1)).
        let theory = (99.0 / (100.0 * f64::from(vnodes) + 1.0)).sqrt();
        let claim = format!("ring, 100 nodes, {vnodes} vnodes: stddev/mean");
        table.check_row(&claim, theory, sum / f64::from(SAMPLED_RINGS), theory * 0.12);
    }
    let Imbalance { variation, .. } =
        imbalance(&keys_per_node(&build_map(&Strategy::Jump, 0, &[100; 100]), 100));
    // The prediction is √((n - 1) / KEYS).
    table.check_row("jump, 100 nodes: stddev/mean (binomial)", 0.0222, variation, 0.005);
    // Bounded loads cap each node at (1 + slack) times the mean. With one vnode per node, the ring
    // is uneven enough that some node reaches the cap.
    for (slack_percent, theory) in [(10, 1.1), (25, 1.25), (50, 1.5), (100, 2.0)] {
        let mut ring = BoundedLoadRing::new(/* vnodes */ 1, slack_percent);
        for node in 0..100 {
            let name = format!("n{node}");
            ring.join(&NodeSpec { node: NodeId(node), name: &name, weight: 100 });
        }
        let bound = ring.load_bound(KEYS as u32);
        for key in 0..KEYS {
            ring.assign_key(mix(key), bound);
        }
        let max = ring.loads().values().max().copied().unwrap_or(0);
        assert!(max <= ring.load_bound(KEYS as u32));
        let claim = format!("bounded, {slack_percent} % slack, one vnode: max/mean");
        table.check_row(&claim, theory, f64::from(max) * 100.0 / KEYS as f64, 0.001);
    }
    // With k probes, the predicted max/mean is k / (k - 1).
    for (probes, theory) in [(3, 1.5), (5, 1.25), (11, 1.1), (21, 1.05)] {
        let salted_map =
            |name_salt| build_map(&Strategy::MultiProbe { probes }, name_salt, &[100; 100]);
        let peak = |name_salt| imbalance(&keys_per_node(&salted_map(name_salt), 100)).max_to_mean;
        let claim = format!("multi-probe, {probes} probes: max/mean");
        // With 2,000 keys per node, sampling noise raises the peak by a few percent.
        table.check_row(&claim, theory, (0..6).map(peak).sum::<f64>() / 6.0, 0.12);
    }
    let weighted = build_map(&Strategy::Rendezvous, 0, &[100, 200, 300, 400]);
    for (node, count) in keys_per_node(&weighted, 4).into_iter().enumerate() {
        let theory = (node + 1) as f64 / 10.0;
        let claim = format!("rendezvous, weights 1 2 3 4: share of n{}", node + 1);
        table.check_row(&claim, theory, count / KEYS as f64, 0.004);
    }
    insta::assert_snapshot!("theory", table.0);
}

/// A join under Maglev also moves a few slots between old nodes. No formula predicts how many, so
/// the expected shares come from a separate NumPy simulation of the algorithm.
#[test]
fn maglev_matches_an_independent_simulation() {
    const RELATIVE_TOLERANCE: f64 = 0.25;
    for (count, size, simulated) in
        [(10, 65_537, 0.0024), (100, 65_537, 0.0055), (100, 655_373, 0.0015)]
    {
        let before = build_map(&Strategy::Maglev { size }, 0, &vec![100; count]);
        let old_owners = before.partition_owners();
        let slots: Vec<usize> = nodes(count)
            .iter()
            .map(|node| old_owners.iter().filter(|owner| *owner == node).count())
            .collect();
        let difference = slots.iter().max().unwrap_or(&0) - slots.iter().min().unwrap_or(&0);
        assert!(difference <= 1, "slots differ by {difference}");

        let (mut after, newcomer) = (before.clone(), NodeId(count as u32));
        after.join(&NodeSpec { node: newcomer, name: "newcomer", weight: 100 });
        let new_owners = after.partition_owners();
        // Counting slots instead of sampled keys avoids noise as large as the effect itself.
        let owner_pairs = old_owners.iter().zip(new_owners.iter());
        let needless_moves = owner_pairs.filter(|(old, new)| old != new && **new != newcomer);
        let measured = needless_moves.count() as f64 / f64::from(size);
        assert!(
            (measured - simulated).abs() <= simulated * RELATIVE_TOLERANCE,
            "{count} nodes, {size} slots: {measured} moved between old nodes, not {simulated}"
        );
        let received = new_owners.iter().filter(|owner| **owner == newcomer).count();
        assert!(received.abs_diff(size as usize / (count + 1)) <= 1, "{received} slots received");
    }
}
