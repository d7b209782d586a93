//! Under random faults the store keeps Raft's invariants, stays linearizable and recovers.
//!
//! `nemesis` injects random faults of the listed kinds: `mix` is a random subset of all kinds,
//! `members` a membership change and `transfer` a leadership transfer. `agreement` covers Raft's
//! safety invariants, `fresh` requires that reads see acknowledged writes, and `idle` is the time
//! since the last commit. `durable` requires that no acknowledged write is lost, and `replicated`
//! that every key ends up fully replicated. `pieces of` sets the snapshot chunk size.

mod membership;

use membership::find_unrequested_member_removal;
use shardlab_testkit::{SeedReport, counters, run_headless, scale, sweep};

use crate::LABS;

const TEMPLATE: &str = "\
network  latency 1ms..3ms
traffic  c: 40/s, 50% get 30% put 10% cas 10% append, keys uniform of 5, 5 clients
nemesis  {faults}, every 300ms..1500ms, lasting 200ms..2s, from 1s, until 20s
end      30s
expect   agreement
expect   linearizable
expect   fresh
expect   durable
expect   replicated
expect   idle < 1s
";

const CLUSTERS: [&str; 4] = [
    "raft 5 nodes, snapshot every 4kB",
    "raft 3 nodes, snapshot every 4kB, pieces of 200B",
    "raft 5 nodes, snapshot every 20kB, reads lease, lease 100ms",
    "raft 5 nodes, reads follower",
];

/// Mostly random mixes; every fifth seed combines membership changes with leader changes.
const FAULT_MIXES: [&str; 5] =
    ["members join partition transfer crash", "mix", "mix", "mix", "mix"];

fn scenario(seed: u64) -> String {
    let cluster = CLUSTERS[(seed % CLUSTERS.len() as u64) as usize];
    let mix = FAULT_MIXES[(seed % FAULT_MIXES.len() as u64) as usize];
    // The nemesis's last membership command can be lost while there is no leader, so request the
    // initial members again after the faults end.
    let node_count: usize = if cluster.starts_with("raft 3") { 3 } else { 5 };
    let names: Vec<String> = (1..=node_count).map(|number| format!("n{number}")).collect();
    let body = TEMPLATE.replace("{faults}", mix);
    format!("seed {seed}\n{cluster}\n{body}at 22000ms members {}\n", names.join(" "))
}

#[test]
fn invariants_hold_under_random_faults() {
    // A quick run samples 12 of the seeds. `sweep` sums their counters and reports their failures.
    let seeds = scale::seeds(12, 1..=400);
    let [elections, truncations, snapshots_installed, duplicate_commands, operations] =
        sweep(&seeds, |seed| {
            let session = run_headless(LABS, &scenario(seed));
            assert_eq!(session.diagnostics(), []);
            let failed =
                session.verdicts().into_iter().filter(|verdict| verdict.holds != Some(true));
            let failed = failed.map(|verdict| format!("{}: {}", verdict.text, verdict.reason));
            let names = ["elections", "truncated", "installed", "deduplicated", "operations"];
            SeedReport {
                counts: counters(&session, names),
                violations: failed.chain(find_unrequested_member_removal(&session)).collect(),
            }
        });
    // Check coverage, unless a single seed is being replayed.
    if !scale::is_replay() {
        let runs = seeds.len() as u64;
        assert!(
            elections > runs
                && truncations > 0
                && snapshots_installed > 0
                && duplicate_commands > 0
        );
        assert!(operations > runs * 500);
    }
}
