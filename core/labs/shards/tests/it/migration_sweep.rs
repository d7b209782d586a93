//! Groups join and leave and shards move under random faults without losing data or leaving
//! copies behind.
//!
//! In the scenarios, `g1` is a Raft group, `s0` a shard and `n1` a node. `one-owner` means that at
//! most one group serves a shard, and `settled` that all migrations have finished by the end.
//! `verify` compares checksums after a migration and copies again on a mismatch. `forward` makes
//! the source forward requests instead of rejecting them.

use std::fmt::Write;

use shardlab_base::Rng;
use shardlab_lab_shards::Process;
use shardlab_lab_shards::view::heat::{CellRange, GridSize, HeatCell, HeatMap, operations};
use shardlab_runtime::session::Session;
use shardlab_testkit::{SeedReport, bugs, counters, run_headless, scale, sweep, violations};

use crate::LABS;

/// Seeds to try for a planted bug. Only some select the migration strategy that it affects.
const SEARCH_SEEDS: u64 = 600;

const TEMPLATE: &str = "\
network  latency 1ms..3ms
traffic  c: 60/s, 45% get 25% put 10% cas 20% append, keys uniform of 12, 5 clients
nemesis  MIX, every 300ms..1500ms, lasting 200ms..2s, from 1s, until 15s
end      25s
at 20s   stop-traffic c
expect   linearizable
expect   durable
expect   one-owner
expect   settled
";

/// Cluster declarations with their group and shard counts.
const CLUSTERS: [(&str, u64, u64); 5] = [
    ("shards 5 machines, 3 groups, 10 shards, snapshot every 4kB", 3, 10),
    ("shards 4 machines, 4 groups, 16 shards, poll 20ms, timeout 100ms", 4, 16),
    ("shards 3 machines, 2 groups, 2 shards, snapshot every 1kB, timeout 60ms", 2, 2),
    ("shards 6 machines, 1 group, 6 shards, 5 replicas, 5 controllers, poll 500ms", 1, 6),
    ("shards 3 machines, 3 groups, 9 shards, 1 replica, 1 controller", 3, 9),
];

/// Fault kinds that replace `MIX` in the template. The kind `mix` is a random subset of all kinds.
/// `blackout` crashes all nodes, `lose` drops messages, `tear` crashes a node with torn writes, and
/// `replay` delivers a delayed duplicate of a message.
const FAULT_MIXES: [&str; 5] = [
    "crash blackout pause partition one-way lose duplicate reorder slow skew tear replay join leave",
    "wipe crash partition join leave",
    "mix",
    "crash tear pause partition join leave",
    "lose duplicate reorder replay",
];

const MIGRATION_STRATEGIES: [&str; 5] =
    ["stop-copy", "catch-up", "on-demand", "dual-write", "atomic-slot"];

/// A scenario comment that, at the end of `extra`, enables `verify` despite a planted bug.
const FORCE_VERIFY: &str = "# verified\n";

fn random_commands(seed: u64, groups: u64, shards: u64) -> String {
    const RNG_STREAM: u64 = 0x7368;
    let mut rng = Rng::derive(seed, RNG_STREAM);
    let (mut text, mut at_ms) = (String::new(), 1_000);
    // A scenario must introduce a group before removing it.
    for group in groups + 1..=groups + 2 {
        at_ms += rng.between(100, 1_000);
        writeln!(text, "at {at_ms}ms join g{group}").expect("writing to a String cannot fail");
    }
    while at_ms < 16_000 {
        at_ms += rng.between(20, 1_500);
        let group = rng.between(1, groups + 2);
        let shard = rng.below(shards);
        let command = match rng.below(4) {
            0 => format!("join g{group}"),
            1 => format!("leave g{group}"),
            _ => format!("move s{shard} to g{group}"),
        };
        writeln!(text, "at {at_ms}ms {command}").expect("writing to a String cannot fail");
        if command.starts_with("move") {
            text += &random_intervention(&mut rng, at_ms, shard);
        }
    }
    // Resume again at the end: commands are lost while all controllers are down.
    let paused = |shard: &u64| text.contains(&format!("pause-move s{shard}\n"));
    let resumed: Vec<u64> = (0..shards).filter(paused).collect();
    for shard in resumed {
        writeln!(text, "at 17500ms resume-move s{shard}").expect("writing to a String cannot fail");
    }
    text + "at 17500ms throttle-moves off\n"
}

/// Sometimes cancels, pauses or throttles a migration.
fn random_intervention(rng: &mut Rng, at_ms: u64, shard: u64) -> String {
    let start_ms = at_ms + rng.between(1, 80);
    let end_ms = start_ms + rng.between(50, 900);
    match rng.below(8) {
        0 | 1 => format!("at {start_ms}ms cancel-move s{shard}\n"),
        2 => format!("at {start_ms}ms pause-move s{shard}\nat {end_ms}ms resume-move s{shard}\n"),
        3 => format!(
            "at {start_ms}ms pause-move s{shard}\nat {end_ms}ms cancel-move s{shard}\n\
             at {end_ms}ms resume-move s{shard}\n"
        ),
        4 => format!("at {at_ms}ms throttle-moves 2kB/s\nat {end_ms}ms throttle-moves off\n"),
        _ => String::new(),
    }
}

/// `extra` holds additional scenario lines. Any content, even a blank line, turns off the random
/// `verify` and `forward` options, so that runs with and without a planted bug are comparable.
/// Ending `extra` with `FORCE_VERIFY` turns `verify` on regardless.
fn scenario(seed: u64, extra: &str) -> String {
    let (cluster, groups, shards) = CLUSTERS[(seed % CLUSTERS.len() as u64) as usize];
    let mix = FAULT_MIXES[(seed / CLUSTERS.len() as u64 % FAULT_MIXES.len() as u64) as usize];
    // Summing the seed's base-5 digits varies the strategy independently of cluster and faults.
    let strategy = MIGRATION_STRATEGIES
        [((seed + seed / 5 + seed / 25) % MIGRATION_STRATEGIES.len() as u64) as usize];
    let scenario = TEMPLATE.replace("MIX", mix);
    // Verification would mask planted bugs.
    let verify = if extra.is_empty() && seed.is_multiple_of(2) || extra.ends_with(FORCE_VERIFY) {
        ", verify"
    } else {
        ""
    };
    let forward = if extra.is_empty() && seed.is_multiple_of(3) { ", forward" } else { "" };
    format!(
        "seed {seed}\n{cluster}, moves {strategy}{verify}{forward}\n{extra}{scenario}{}",
        random_commands(seed, groups, shards)
    )
}

/// Returns the counters listed in the body, in that order, and the violated expectations.
fn run_seed(seed: u64, extra: &str) -> SeedReport<5> {
    let session = run_headless(LABS, &scenario(seed, extra));
    let names =
        ["shard-moves", "operations", "cancelled-moves", "verified-moves", "checksum-mismatches"];
    SeedReport { counts: counters(&session, names), violations: violations(&session) }
}

#[test]
fn migrations_neither_lose_nor_leak_data() {
    // A quick test run samples a few of the seeds; a soak run uses all.
    let quick_seed_count = 8;
    let seeds = scale::seeds(quick_seed_count, 1..=100);
    // `sweep` fails on any violation, and sums the counters over all seeds.
    let [moves, operations, cancelled, verified, mismatches] =
        sweep(&seeds, |seed| run_seed(seed, ""));
    assert_eq!(mismatches, 0, "copies differed from their source");
    // Check that the sweep exercised enough, unless only one seed is being replayed.
    if !scale::is_replay() {
        let runs = seeds.len() as u64;
        assert!(moves > runs * 5 && operations > runs * 300);
        assert!(cancelled > runs / 10 && verified > runs * 2);
    }
}

#[test]
#[ignore = "slow: searches for failing seeds; `tests/bugs` replays a known one for each bug"]
fn finds_each_planted_migration_bug() {
    let bug_names = [
        "serve-early",          // The target serves a shard before its data arrives.
        "keep-serving",         // The source keeps serving after the handoff.
        "lose-dedup",           // A shard migrates without its deduplication table.
        "skip-configuration",   // A group skips intermediate shard assignments.
        "delete-early",         // The source deletes a shard before the target acknowledges it.
        "early-dual-write-ack", // A dual write is acknowledged before the target commits it.
        "early-cutover",        // The target takes over before the write stream is drained.
    ];
    for bug_name in bug_names {
        // Exposing `lose-dedup` takes a lost reply just before a migration, which happens in only
        // about 1% of runs without extra loss.
        let faults = if bug_name == "lose-dedup" { "network loss 5%\n" } else { "\n" };
        let bug = format!("bug {bug_name}\n{faults}");
        let found = (1..=SEARCH_SEEDS).find(|seed| !run_seed(*seed, &bug).violations.is_empty());
        println!("{bug_name}: found with seed {found:?}");
        let seed =
            found.unwrap_or_else(|| panic!("{bug_name} was not found in {SEARCH_SEEDS} seeds"));
        assert_eq!(
            run_seed(seed, faults).violations,
            Vec::<String>::new(),
            "the scenario also fails without {bug_name}"
        );
        bugs::assert_found_failure_shrinks(LABS, &scenario(seed, &bug));
    }
}

#[test]
fn verification_repairs_lossy_migration() {
    for (bug_name, strategy) in
        [("early-dual-write-ack", "dual-write"), ("early-cutover", "atomic-slot")]
    {
        let bug = format!("bug {bug_name}\n{FORCE_VERIFY}");
        let mut runs = (1..=SEARCH_SEEDS)
            .filter(|seed| scenario(*seed, "").contains(strategy))
            .map(|seed| run_seed(seed, &bug));
        let repaired =
            runs.find(|SeedReport { counts: [.., checksum_mismatches], violations: violated }| {
                assert!(violated.is_empty(), "{bug_name}: {violated:?}");
                *checksum_mismatches > 0
            });
        assert!(repaired.is_some(), "{bug_name} never caused a checksum mismatch");
    }
}

/// A heat map counts operations by shard or key range (rows) and time (columns). Zooming into each
/// row, and listing each row's operations, must both add up to the totals of the whole map.
#[test]
fn heat_map_counts_match_listed_operations() {
    let (max_size, max_listed) = (GridSize { columns: 8, rows: 4 }, 3);
    for sharding in ["6 shards", "3 regions"] {
        let mut session = Session::open(
            LABS,
            &format!(
                "shards 3 machines, 2 groups, {sharding}, deadline 1s\nload 60 keys\n\
             at 1s traffic c: 100/s, 50% get 50% put, 8 clients\nat 2s crash n1\nat 2s crash n2\n\
             at 4s restart n1\nat 6s stop-traffic c\nend 8s"
            ),
        );
        session.seek(session.end());
        let view =
            session.lab_views::<Process>().next().expect("scenario should have a sharded store");
        let sum = |map: &HeatMap| {
            map.grid.rows.iter().flatten().copied().fold(HeatCell::default(), HeatCell::combine)
        };
        let full_map =
            HeatMap::build(view, max_size, /* area */ None).expect("heat map should exist");
        let total = sum(&full_map);
        assert!(total.failed > 10 && total.completed > 100, "{sharding}: {total:?}");
        let size = full_map.grid.size();
        let (mut zoomed, mut listed) = (HeatCell::default(), 0);
        for row in 0..size.rows {
            let cells = CellRange { columns: 0..size.columns, rows: row..row + 1 };
            let area = full_map.area(&cells).expect("area should be within the map");
            assert_eq!(full_map.cells(&area), cells);
            zoomed =
                zoomed
                    .combine(sum(&HeatMap::build(view, max_size, Some(&area))
                        .expect("heat map should exist")));
            // `explain` lends the event trace. `operations` counts the area's operations and
            // describes the slowest ones as "<operation>: <outcome> after <latency>".
            let slowest = session.explain(|trace| {
                let found = operations(trace, view, &area, max_listed);
                listed += found.count;
                found.slowest
            });
            assert!(
                slowest.len() == max_listed && slowest[0].text.contains(" after "),
                "{slowest:?}"
            );
        }
        assert_eq!(
            (zoomed, listed),
            (total, (total.completed + total.failed) as usize),
            "{sharding}"
        );
    }
}
