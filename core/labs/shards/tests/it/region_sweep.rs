//! Regions split, merge and move under random faults without violating an invariant.
//!
//! A *region* is a shard that covers a key range, as in TiKV. `one-owner` expects that at most one
//! group serves a shard at a time, and `settled` that all migrations have finished by the end.
//! `stable-snapshots` expects a snapshot read to see exactly the writes up to its timestamp.
//!
//! `split-load` and `split-size` are the thresholds at which a region splits, `moves` selects the
//! migration strategy, and `versions` is the MVCC retention time. Among the faults, `lose` drops
//! messages, `replay` delivers a late duplicate, `tear` is a crash with torn writes, and `blackout`
//! crashes all nodes.
//! `poll` is how often nodes ask the controller for a new configuration, and `balance` selects the
//! automatic balancing policy. `s0` names a region, `g1` a Raft group, and `k{n2}` the keys `k00`,
//! `k01` and so on.
//!
//! `scale::seeds(n, range)` yields only `n` of the seeds in a quick test run; `scale::is_replay()`
//! means that a single seed is being rerun. `sweep` fails on any violation and returns the sums of
//! the counts. `assert_found_failure_shrinks` checks that a failing scenario can be minimized.

use std::fmt::Write;

use shardlab_base::Rng;
use shardlab_lab_shards::Process;
use shardlab_lab_shards::view::inspect;
use shardlab_testkit::{SeedReport, bugs, counters, run, run_headless, scale, sweep, violations};

use crate::LABS;

/// `nemesis` injects random faults; `MIX` is replaced by a list of fault kinds.
const TEMPLATE: &str = "\
network  latency 1ms..3ms
load     12 keys \"k{n2}\"
traffic  c: 60/s, 45% get 25% put 10% cas 20% append, keys uniform of 12, 5 clients
nemesis  MIX, every 300ms..1500ms, lasting 200ms..2s, from 1s, until 12s
end      40s
at 14s   stop-traffic c
expect   linearizable
expect   durable
expect   one-owner
expect   settled
";

const STORES: [&str; 4] = [
    "shards 5 machines, 3 groups, 1 region, split-load 15/s, snapshot every 4kB",
    "shards 4 machines, 4 groups, 6 regions, split-load 10/s, poll 20ms, timeout 100ms",
    "shards 3 machines, 2 groups, 2 regions, split-size 500B, timeout 60ms, balance count",
    "shards 3 machines, 3 groups, 3 regions, 1 replica, 1 controller, split-load 20/s",
];

const FAULT_MIXES: [&str; 3] = [
    "crash blackout pause partition one-way lose duplicate reorder slow skew tear replay join leave",
    "crash tear pause partition",
    "lose duplicate reorder replay",
];

const MIGRATION_STRATEGIES: [&str; 5] =
    ["stop-copy", "catch-up", "on-demand", "dual-write", "atomic-slot"];

fn random_commands(seed: u64) -> String {
    let mut rng = Rng::derive(seed, /* stream */ 0x7267);
    let (mut text, mut at_ms) = (String::new(), 1_000);
    while at_ms < 13_000 {
        at_ms += rng.between(20, 1_200);
        let (key, shard, group) = (rng.below(12), rng.below(8), rng.between(1, 2));
        let command = match rng.below(8) {
            0..3 => format!("split \"k{key:02}\""),
            3..5 => format!("merge \"k{key:02}\""),
            5 => format!("cancel-move s{shard}"),
            _ => format!("move s{shard} to g{group}"),
        };
        writeln!(text, "at {at_ms}ms {command}").expect("writing to a String cannot fail");
    }
    text
}

pub(crate) fn scenario(seed: u64, extra_statements: &str) -> String {
    let store = STORES[(seed % STORES.len() as u64) as usize];
    let mix = FAULT_MIXES[(seed / STORES.len() as u64 % FAULT_MIXES.len() as u64) as usize];
    // Adding `seed / 5` rotates the order of the five strategies after every five seeds.
    let strategy =
        MIGRATION_STRATEGIES[((seed + seed / 5) % MIGRATION_STRATEGIES.len() as u64) as usize];
    format!(
        "seed {seed}\n{store}, moves {strategy}\n{extra_statements}{}{}",
        TEMPLATE.replace("MIX", mix),
        random_commands(seed)
    )
}

/// Returns split, merge, move and operation counts, and the violations.
fn run_seed(seed: u64, extra_statements: &str) -> SeedReport<4> {
    run_scenario(&scenario(seed, extra_statements))
}

fn run_scenario(text: &str) -> SeedReport<4> {
    let session = run_headless(LABS, text);
    let mut violated = violations(&session);
    violated.extend(
        (counters(&session, ["checksum-mismatches"]) != [0])
            .then(|| "migration checksum mismatch".into()),
    );
    SeedReport {
        counts: counters(&session, ["region-splits", "region-merges", "shard-moves", "operations"]),
        violations: violated,
    }
}

#[test]
fn splits_and_merges_lose_no_data() {
    let seeds = scale::seeds(8, 1..=12);
    let [splits, merges, moves, _] = sweep(&seeds, |seed| run_seed(seed, ""));
    let runs = seeds.len() as u64;
    assert!(scale::is_replay() || splits > runs && merges > runs / 2 && moves > runs);
}

#[test]
#[ignore = "slow: searches for seeds that expose bugs; `tests/bugs` replays known cases"]
fn finds_each_region_bug() {
    // The first planted bug drops the new region's deduplication table. With the second, a group
    // trusts the client's region ID without checking the key range.
    for bug_name in ["split-loses-dedup", "stale-route"] {
        let bug = format!("bug {bug_name}\n");
        // Lower seeds find only one of the bugs.
        let found = (30..=90).find(|seed| !run_seed(*seed, &bug).violations.is_empty());
        println!("{bug_name}: found with seed {found:?}");
        let seed = found.unwrap_or_else(|| panic!("no seed exposed {bug_name}"));
        bugs::assert_found_failure_shrinks(LABS, &scenario(seed, &bug));
    }
}

/// Adds snapshot reads, scans and clock skew. Coprime moduli vary the options independently:
/// `verify` checksums each migration, and `forward` makes its source forward requests.
pub(crate) fn mvcc_scenario(seed: u64, extra_statements: &str) -> String {
    let (staleness_ms, verify) =
        ([0, 300, 900][(seed % 7 % 3) as usize], extra_statements.is_empty() && seed % 11 < 5);
    let options = format!(
        ", versions 1s, reads snapshot {staleness_ms}ms ago{}{}, moves",
        if verify { ", verify" } else { "" },
        if seed % 13 < 6 { ", forward" } else { "" }
    );
    let text = scenario(seed, extra_statements)
        .replace(", moves", &options)
        .replace("45% get", "30% get 15% scan");
    // Reads of past snapshots are not linearizable, so the expectation changes. The second
    // replacement raises `split-size`.
    text.replace("linearizable", "stable-snapshots").replace("500B", "3kB")
        + "skew n1 -400ms\nskew c1 300ms\n"
}

#[test]
fn snapshots_are_consistent() {
    let totals = sweep(&scale::seeds(8, 1..=12), |seed| run_scenario(&mvcc_scenario(seed, "")));
    assert!(scale::is_replay() || totals.iter().all(|total| *total > 5));
}

#[test]
#[ignore = "slow: searches for seeds that expose bugs; `tests/bugs` replays known cases"]
fn finds_each_mvcc_bug() {
    // With these planted bugs, a migration or split drops the old versions or the highest timestamp
    // at which the region has been read.
    for bug_name in ["lose-versions", "lose-read-timestamps", "split-loses-read-timestamps"] {
        let text = |seed| mvcc_scenario(seed, &format!("bug {bug_name}\n"));
        let found = (1..=60).find(|seed| {
            run_scenario(&text(*seed))
                .violations
                .iter()
                .any(|violation| violation.contains("stable-snapshots"))
        });
        println!("{bug_name}: found with seed {found:?}");
        let seed = found.unwrap_or_else(|| panic!("no seed exposed {bug_name}"));
        bugs::assert_found_failure_shrinks(LABS, &text(seed));
    }
}

/// Half of a migrated region returns to the source, which may not have deleted its old copy yet.
const RETURNING_HALF: &str = "\
network  latency 1ms..3ms
shards   6 machines, 2 groups, 1 region, balance off, poll 20ms, timeout 100ms
load     10 keys \"k{n2}\"
traffic  c: 60/s, 50% get 50% append, keys uniform of 10, 4 clients
at 1s    lose 40%
at 1s    move \"k00\" to g2
at 1001ms split \"k05\"
at 1002ms move \"k05\" to g1
at 1600ms lose 0%
at 3s    stop-traffic c
end      8s
expect   linearizable
expect   durable
expect   settled
";

#[test]
fn split_half_moved_back_to_its_source_group_loses_no_data() {
    sweep(&scale::seeds(8, 1..=40), |seed| run_scenario(&format!("seed {seed}\n{RETURNING_HALF}")));
}

/// The merge removes a region whose migration is paused. No command can name that region
/// afterwards, so the migration must finish without `resume-move`.
const PAUSED_MERGE: &str = "\
network  latency 1ms..3ms
shards   3 machines, 2 groups, 1 region, balance off
load     10 keys \"k{n2}\"
traffic  c: 60/s, 50% get 50% append, keys uniform of 10, 4 clients
at 1s    split \"k05\"
at 1500ms pause-move k05
at 2s    move \"k05\" to g2
at 2s    move \"k00\" to g2
at 3s    merge \"k05\"
end      8s
expect   linearizable
expect   settled
";

#[test]
fn paused_region_can_merge() {
    let SeedReport { counts: [splits, merges, moves, _], violations: violated } =
        run_scenario(&format!("seed 1\n{PAUSED_MERGE}"));
    assert_eq!((splits, merges, moves, violated), (1, 1, 2, Vec::new()));
}

/// Clusters to run with one Raft group per shard, each with its replication factor.
const GROUP_PER_SHARD: [(&str, usize); 3] = [
    ("shards 6 machines, 1 group, 3 regions, split-load 25/s, snapshot every 4kB", 3),
    ("shards 5 machines, 2 groups, 4 shards, poll 20ms, timeout 100ms", 3),
    ("shards 4 machines, 1 group, 5 shards, 1 replica, 1 controller", 1),
];

#[test]
fn leader_and_replica_moves_lose_no_data() {
    let seeds = scale::seeds(4, 1..=9);
    let (mut leader_moves, mut replica_moves) = (0, 0);
    for seed in seeds {
        let (store, replication_factor) = GROUP_PER_SHARD[seed as usize % GROUP_PER_SHARD.len()];
        let mixes = [
            "crash tear pause partition join",
            FAULT_MIXES[2],
            if replication_factor > 1 { "wipe crash partition" } else { "crash" },
        ];
        let scenario =
            TEMPLATE.replace("MIX", mixes[seed as usize / GROUP_PER_SHARD.len() % mixes.len()]);
        // Space the faults out, and postpone the end of the faults, the traffic and the run by 10
        // s.
        let scenario = scenario
            .replace("every 300ms..1500ms", "every 1s..4s")
            .replace("until 12s", "until 22s");
        let (scenario, strategy) = (
            scenario.replace("at 14s", "at 24s").replace("40s", "50s"),
            MIGRATION_STRATEGIES[seed as usize % MIGRATION_STRATEGIES.len()],
        );
        // `drain` moves all leaders and replicas off a node.
        let drain =
            ["", "at 5s drain n1\n", "at 3s drain n2\nat 9s undrain n2\n", ""][seed as usize % 4];
        let text = format!(
            "seed {seed}\n{store}, balance group-per-shard, moves {strategy}\n{scenario}{drain}"
        );
        let mut session = run(LABS, &text);
        // An expectation is untested if the run never exercised it.
        let violated = session
            .verdicts()
            .into_iter()
            .find(|verdict| verdict.holds != Some(true) && !verdict.is_untested());
        assert_eq!(violated, None, "{text}");
        // Metric values are in millionths.
        for metric in session.final_metrics() {
            leader_moves +=
                if metric.name == "leader-moves" { metric.value / 1_000_000 } else { 0 };
            replica_moves +=
                if metric.name == "replica-moves" { metric.value / 1_000_000 } else { 0 };
        }
        // Every group in the final configuration (`is_member`) has one shard and no surplus
        // replica. The view lists a group's shards as `tiles`.
        session.seek(session.end());
        let view = session
            .lab_views::<Process>()
            .next()
            .and_then(inspect::store)
            .expect("scenario should have a sharded store");
        for group in view.groups.iter().filter(|group| group.is_member) {
            let all_replicas = view.machines.iter().flat_map(|machine| &machine.replicas);
            let replica_count = all_replicas.filter(|replica| replica.group == group.name).count();
            assert_eq!(
                (group.tiles.len(), replica_count),
                (1, replication_factor),
                "{} in\n{text}",
                group.name
            );
        }
    }
    println!("{leader_moves} leaders and {replica_moves} replicas moved");
    assert!(scale::is_replay() || leader_moves > 2 && replica_moves > 2);
}
