//! Two-key transactions under random splits and faults are atomic and leave no locks.
//!
//! In scenario text, a *pair* is a two-key transaction, and `pairs 80%` is their share of all puts.
//! A *region* is a key range. `versions` enables MVCC, `forward` makes a shard's old owner forward
//! requests, and `moves` selects the migration strategy. `expect fresh` forbids stale reads;
//! `unlocked` and `settled` require that no lock or migration remains at the end.
//!
//! A transaction commits at its first key, the *primary*. Once a lock is older than `lock-ttl`, it
//! is rolled forward or back according to the primary's status. `c1` is a client, `g1` a Raft group
//! and `s0` a shard. `scale::seeds(n, range)` yields only `n` of the seeds in a quick test run, and
//! `scale::is_replay()` means that a single seed is being rerun.
//!
//! `atomic-pairs` requires that a transaction writes both of its keys or neither. The *full tier*
//! is `cargo xtask test --full`.

use shardlab_runtime::session::Session;
use shardlab_testkit::{bugs, counters, run_headless, scale, sweep, violations};

use crate::LABS;
use crate::region_sweep;

/// Coverage counters that guard against vacuous passes.
/// The last two count the locks that a split or a migration carried along.
const COUNTERS: [&str; 6] = [
    "committed-pairs",
    "lock-conflicts",
    "locks-rolled-forward",
    "locks-rolled-back",
    "locks-split",
    "locks-moved",
];

/// Cycles through snapshot reads under clock skew, MVCC and no MVCC. A client always crashes.
/// Coprime moduli vary the other options independently. `3kB` raises the region split size.
fn scenario(seed: u64, extra: &str) -> String {
    let text = match seed % 3 {
        0 => region_sweep::mvcc_scenario(seed, extra),
        variant => {
            let versions = if variant == 1 { ", versions 1s" } else { "" };
            let forward = if seed % 7 < 3 { ", forward" } else { "" };
            let text = region_sweep::scenario(seed, extra)
                .replace("45% get", "35% get 5% scan 5% delete")
                + "expect fresh\n";
            text.replace(", moves", &format!("{versions}{forward}, moves")).replace("500B", "3kB")
        }
    };
    let ttl = [500, 40][seed as usize % 11 % 2];
    // The prime multiplier scatters the crash between 2 s and 11 s.
    let crash_at = 2_000 + seed * 977 % 9_000;
    let text = text.replace(", moves", &format!(", pairs 80%, lock-ttl {ttl}ms, moves"));
    format!("{text}at {crash_at}ms crash c2\nexpect atomic-pairs\nexpect unlocked\n")
}

/// Returns the values of `COUNTERS`, and the violations.
fn run_scenario(text: &str) -> ([u64; 6], Vec<String>) {
    let session = run_headless(LABS, text);
    let mut violated = violations(&session);
    violated.extend(
        (counters(&session, ["checksum-mismatches"]) != [0])
            .then(|| "migration checksum mismatch".into()),
    );
    (counters(&session, COUNTERS), violated)
}

#[test]
fn transactions_are_atomic_and_release_locks() {
    let seeds = scale::seeds(17, 1..=30);
    let totals = sweep(&seeds, |seed| run_scenario(&scenario(seed, "")));
    // Each counted event must occur more than once per six seeds on average.
    assert!(scale::is_replay() || totals.iter().all(|total| *total > seeds.len() as u64 / 6));
}

#[test]
fn atomic_under_hash_sharding_and_replica_moves() {
    let mut migrated_locks = 0;
    // Multiples of 3 select snapshot reads, which the cluster below does not enable.
    for seed in scale::seeds(6, 1..=30).into_iter().filter(|seed| seed % 3 > 0) {
        let store =
            ["8 shards, balance count", "3 regions, balance group-per-shard"][seed as usize % 2];
        let text = scenario(seed, "");
        // Replace the cluster statement, and drop the commands that address a region by key.
        let is_kept = |line: &&str| {
            !line.starts_with("shards") && !line.contains("\"k0") && !line.contains("\"k1")
        };
        let lines: Vec<&str> = text.lines().filter(is_kept).collect();
        let text =
            format!("shards 5 machines, 2 groups, {store}, pairs 80%\n{}\n", lines.join("\n"));
        let (counts, violated) = run_scenario(&text);
        let [committed_pairs, .., locks_moved] = counts;
        assert!(committed_pairs > 10 && violated.is_empty(), "{text}\n{counts:?} {violated:?}");
        migrated_locks += locks_moved;
    }
    assert!(scale::is_replay() || migrated_locks > 0);
}

#[test]
#[ignore = "full tier: searches seeds for bugs that `tests/bugs` pins"]
fn finds_split_that_drops_locks() {
    let text = |seed| scenario(seed, "bug split-loses-locks\n");
    let exposes_bug = |seed: &u64| {
        let (_, violated) = run_scenario(&text(*seed));
        // Only the prefix names the invariant, because an explanation may mention other ones.
        ["atomic-pairs:", "linearizable:"]
            .iter()
            .all(|prefix| violated.iter().any(|violation| violation.starts_with(prefix)))
    };
    let seed = (1..=60).find(exposes_bug).expect("one of 60 seeds should expose the bug");
    println!("failing scenario:\n{}---", text(seed));
    // The scenario must pass without the bug.
    let (_, violated_without_bug) = run_scenario(&scenario(seed, ""));
    assert_eq!(violated_without_bug, Vec::<String>::new());
    // The first violated expectation is the one that is shrunk, so `atomic-pairs` must come first.
    let text = format!("expect atomic-pairs\n{}", text(seed).replace("expect atomic-pairs\n", ""));
    let max_statements = 14;
    bugs::assert_shrinks(LABS, &text, max_statements);
}

fn run_verdicts(text: &str) -> Vec<shardlab_runtime::session::Verdict> {
    let mut session = Session::open(LABS, text);
    session.run_to_end();
    session.verdicts()
}

/// The primary key `a` is reassigned twice while its migration is paused, so its data stays with
/// the first owner. The read of `x` must still find the commit there.
#[test]
fn lock_resolves_while_shard_of_primary_is_two_migrations_behind() {
    let verdicts = run_verdicts(
        "\
network latency 2ms
shards 3 machines, 4 groups, 1 region, poll 20ms, balance off, moves catch-up
at 500ms split \"m\"
at 600ms move \"x\" to g4
at 1500ms pause-move s0
at 2s c1: put a new and put x new
when pair-committed crash c1
at 2200ms move \"a\" to g2
at 2300ms move \"a\" to g3
at 4s c2: get x
end 8s
expect unlocked
expect locks-rolled-forward = 1
expect failed = 0",
    );
    assert!(
        verdicts.len() == 3 && verdicts.iter().all(|it| it.holds == Some(true)),
        "{verdicts:?}"
    );
}

#[test]
fn commit_counts_both_keys_and_rollback_leaves_atomicity_vacuous() {
    let store =
        "network latency 20ms\nat 2s c1: put a 1 and put x 1\nend 4s\nshards 4 shards, poll 10ms";
    assert_eq!(run_verdicts(&format!("{store}\nexpect keys = 2\n"))[0].holds, Some(true));
    // The lock TTL is below the network latency, so the transaction rolls back. `failed` counts
    // each of its two keys, and `atomic-pairs` has no commit to check.
    let rolled_back =
        run_verdicts(&format!("{store}, lock-ttl 10ms\nexpect atomic-pairs\nexpect failed = 2\n"));
    assert!(rolled_back[0].is_untested() && rolled_back[1].holds == Some(true), "{rolled_back:?}");
    // After the rollback, only the later write of `y` counts as a key.
    let extra = "lock-ttl 10ms\nwhen failed c2: put y 1\nexpect keys = 1";
    assert_eq!(run_verdicts(&format!("{store}, {extra}\n"))[0].holds, Some(true));
}

#[test]
#[ignore = "full tier: commits 15,000 transactions"]
fn migrates_over_slow_link_after_many_transactions() {
    for (strategy, versions) in
        [("stop-copy", ""), ("on-demand", ", versions 1s"), ("catch-up", "")]
    {
        let verdicts = run_verdicts(&format!(
            "\
network latency 1ms, bandwidth 1MB/s
shards 3 machines, 2 groups, 1 region, split-load 9000/s, split-size 1GB, balance off, moves {strategy}, pairs 100%{versions}
load 100 keys
at 1s traffic c: 250/s, 100% put, 8 clients
at 25s move s0 to g2
end 29s
expect committed-pairs > 5000
expect settled
expect shard-downtime < 500ms
expect atomic-pairs"
        ));
        assert!(verdicts.iter().all(|it| it.holds == Some(true)), "{strategy}: {verdicts:?}");
    }
}

#[test]
fn rejects_unsupported_transactions() {
    let is_rejected = |operation: &str| {
        let session =
            Session::open(LABS, &format!("shards 2 regions\nat 1s c1: {operation}\nend 2s\n"));
        session
            .diagnostics()
            .iter()
            .any(|it| !it.is_warning && it.message.contains("two distinct keys"))
    };
    assert!(!is_rejected("put x 1 and delete y"));
    for operation in ["put x 1 and put x 2", "put x 1 and get y", "put x 1 and put y 1 and put z 1"]
    {
        assert!(is_rejected(operation), "{operation}");
    }
}
