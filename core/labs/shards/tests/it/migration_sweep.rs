//! Groups join and leave and shards move under random faults without losing or leaking data.

use std::fmt::Write;

use shardlab_base::Rng;
use shardlab_lab_shards::Process;
use shardlab_lab_shards::heat::{Count, Map, operations};
use shardlab_runtime::session::Session;
use shardlab_testkit::{bugs, counters, run_headless, scale, sweep, violations};

use crate::LABS;

const DAY: &str = "\
network  latency 1ms..3ms
traffic  c: 60/s, 45% get 25% put 10% cas 20% append, keys uniform of 12, 5 clients
nemesis  MIX, every 300ms..1500ms, lasting 200ms..2s, from 1s, until 15s
end      25s
at 20s   quiet c
expect   linearizable
expect   durable
expect   one-owner
expect   settled
";

/// Cluster declarations with their group and shard counts.
const STORES: [(&str, u64, u64); 5] = [
    ("shards 5 machines, 3 groups, 10 shards, snapshot every 4kB", 3, 10),
    ("shards 4 machines, 4 groups, 16 shards, poll 20ms, timeout 100ms", 4, 16),
    ("shards 3 machines, 2 groups, 2 shards, snapshot every 1kB, timeout 60ms", 2, 2),
    ("shards 6 machines, 1 group, 6 shards, 5 replicas, 5 controllers, poll 500ms", 1, 6),
    ("shards 3 machines, 3 groups, 9 shards, 1 replica, 1 controller", 3, 9),
];

const MIXES: [&str; 5] = [
    "crash blackout pause cut one-way lose duplicate reorder slow skew tear double join leave",
    "wipe crash cut join leave",
    "mix",
    "crash tear pause cut join leave",
    "lose duplicate reorder double",
];

const WAYS: [&str; 5] = ["stop-copy", "catch-up", "on-demand", "dual-write", "atomic-slot"];

/// Suffix that enables verification despite a planted bug.
const CURED: &str = "# verified\n";

fn orders(seed: u64, groups: u64, shards: u64) -> String {
    let mut rng = Rng::derive(seed, 0x7368);
    let (mut text, mut at) = (String::new(), 1_000);
    // A scenario must introduce a group before removing it.
    for group in groups + 1..=groups + 2 {
        at += rng.between(100, 1_000);
        writeln!(text, "at {at}ms join g{group}").expect("a string takes it");
    }
    while at < 16_000 {
        at += rng.between(20, 1_500);
        let group = rng.between(1, groups + 2);
        let shard = rng.below(shards);
        let order = match rng.below(4) {
            0 => format!("join g{group}"),
            1 => format!("leave g{group}"),
            _ => format!("move s{shard} to g{group}"),
        };
        writeln!(text, "at {at}ms {order}").expect("a string takes it");
        if order.starts_with("move") {
            text += &second_thoughts(&mut rng, at, shard);
        }
    }
    // Resume again at the end: commands are lost while all controllers are down.
    let paused = |shard: &u64| text.contains(&format!("pause-move s{shard}\n"));
    let resumed: Vec<u64> = (0..shards).filter(paused).collect();
    for shard in resumed {
        writeln!(text, "at 17500ms resume-move s{shard}").expect("a string takes it");
    }
    text + "at 17500ms throttle-moves off\n"
}

/// Sometimes cancels, pauses or throttles a migration.
fn second_thoughts(rng: &mut Rng, at: u64, shard: u64) -> String {
    let soon = at + rng.between(1, 80);
    let later = soon + rng.between(50, 900);
    match rng.below(8) {
        0 | 1 => format!("at {soon}ms cancel-move s{shard}\n"),
        2 => format!("at {soon}ms pause-move s{shard}\nat {later}ms resume-move s{shard}\n"),
        3 => format!(
            "at {soon}ms pause-move s{shard}\nat {later}ms cancel-move s{shard}\n\
             at {later}ms resume-move s{shard}\n"
        ),
        4 => format!("at {at}ms throttle-moves 2kB/s\nat {later}ms throttle-moves off\n"),
        _ => String::new(),
    }
}

fn day(seed: u64, more: &str) -> String {
    let (store, groups, shards) = STORES[(seed % STORES.len() as u64) as usize];
    let mix = MIXES[(seed / STORES.len() as u64 % MIXES.len() as u64) as usize];
    // Vary the strategy independently of cluster and faults.
    let way = WAYS[((seed + seed / 5 + seed / 25) % WAYS.len() as u64) as usize];
    let day = DAY.replace("MIX", mix);
    // Verification would mask planted bugs.
    let verify = if more.is_empty() && seed.is_multiple_of(2) || more.ends_with(CURED) {
        ", verify"
    } else {
        ""
    };
    let forward = if more.is_empty() && seed.is_multiple_of(3) { ", forward" } else { "" };
    format!(
        "seed {seed}\n{store}, moves {way}{verify}{forward}\n{more}{day}{}",
        orders(seed, groups, shards)
    )
}

fn play(seed: u64, more: &str) -> ([u64; 5], Vec<String>) {
    let session = run_headless(LABS, &day(seed, more));
    let names = ["shard-moves", "operations", "cancelled-moves", "verified-moves", "bad-copies"];
    (counters(&session, names), violations(&session))
}

#[test]
fn whatever_the_seed_nothing_is_lost_and_nothing_left_behind() {
    let seeds = scale::seeds(8, 1..=100);
    let [moves, operations, cancelled, verified, bad] = sweep(&seeds, |seed| play(seed, ""));
    assert_eq!(bad, 0, "copies differed from their source");
    if !scale::is_replay() {
        let runs = seeds.len() as u64;
        assert!(moves > runs * 5 && operations > runs * 300);
        assert!(cancelled > runs / 10 && verified > runs * 2);
    }
}

#[test]
#[ignore = "full tier: searches seeds for bugs that `tests/bugs` pins"]
fn each_mistake_is_found() {
    let mistakes = [
        "serve-early",
        "keep-serving",
        "lose-dedup",
        "skip-configuration",
        "delete-early",
        "early-double",
        "cut-stream",
    ];
    for mistake in mistakes {
        // This bug needs a lost reply just before a migration: about 1% of runs without extra loss.
        let weather = if mistake == "lose-dedup" { "network loss 5%\n" } else { "\n" };
        let bug = format!("bug {mistake}\n{weather}");
        let found = (1..=120).find(|seed| !play(*seed, &bug).1.is_empty());
        println!("{mistake}: found with seed {found:?}");
        let seed = found.unwrap_or_else(|| panic!("{mistake} was not found in 120 days"));
        assert_eq!(play(seed, weather).1, Vec::<String>::new(), "the day fails without {mistake}");
        bugs::assert_shrinks_when_soaking(LABS, &day(seed, &bug));
    }
}

#[test]
fn what_a_migration_loses_is_copied_again_if_copies_are_verified() {
    for (mistake, way) in [("early-double", "dual-write"), ("cut-stream", "atomic-slot")] {
        let bug = format!("bug {mistake}\n{CURED}");
        let mut days =
            (1..=120).filter(|seed| day(*seed, "").contains(way)).map(|seed| play(seed, &bug));
        let cured = days.find(|(counts, broken)| {
            assert!(broken.is_empty(), "{mistake}: {broken:?}");
            counts[4] > 0
        });
        assert!(cured.is_some(), "{mistake} never spoiled a copy");
    }
}

#[test]
fn the_cells_of_a_heat_map_have_the_operations_that_they_count() {
    for parts in ["6 shards", "3 regions"] {
        let mut session = Session::open(
            LABS,
            &format!(
                "shards 3 machines, 2 groups, {parts}, deadline 1s\nload 60 keys\n\
             at 1s traffic c: 100/s, 50% get 50% put, 8 clients\nat 2s crash n1\nat 2s crash n2\n\
             at 4s restart n1\nat 6s quiet c\nend 8s"
            ),
        );
        session.seek(session.end());
        let view = session.views::<Process>().next().expect("there is a store");
        let sum = |map: &Map| {
            map.rows
                .iter()
                .flat_map(|row| &row.counts)
                .fold(Count::default(), |all, it| all.and(*it))
        };
        let whole = Map::now(view, (8, 4), None).expect("there is a map");
        let all = sum(&whole);
        assert!(all.failed > 10 && all.answered > 100, "{parts}: {all:?}");
        let last = whole.columns() - 1;
        let (mut closer, mut behind) = (Count::default(), 0);
        for row in 0..whole.rows.len() {
            let area = whole.area([0, row], [last, row]).expect("it is on the map");
            assert_eq!(whole.cells(&area), [0..last + 1, row..row + 1]);
            closer = closer.and(sum(&Map::now(view, (8, 4), Some(&area)).expect("there is a map")));
            let slowest = session.story(|past| {
                let found = operations(past, view, &area, 3);
                behind += found.0;
                found.1
            });
            assert!(slowest.len() == 3 && slowest[0].text.contains(" after "), "{slowest:?}");
        }
        assert_eq!((closer, behind), (all, (all.answered + all.failed) as usize), "{parts}");
    }
}
