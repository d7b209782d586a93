//! Scenarios with random faults: invariants hold and replicas converge.

use shardlab_testkit::{SeedReport, counters, run_headless, scale, sweep, violations};

use crate::LABS;

/// `traffic d` creates clients `d1` and `d2`. The slow links of `d1` make its deletes arrive late.
const SCENARIO_TEMPLATE: &str = "\
network  latency 1ms..3ms
traffic  c: 40/s, 50% get 40% put 10% delete, keys uniform of 6, 5 clients
traffic  d: 4/s, 100% delete, keys uniform of 6, 2 clients
link     d1 -> n1 n2 latency 900ms
nemesis  MIX, every 300ms..1500ms, lasting 200ms..2s, from 1s, until 15s
end      27s
at 16s   stop-traffic c
at 16s   stop-traffic d
expect   quorum-intersection
expect   no-lost-writes
expect   no-resurrection
expect   converged
";

const CLUSTERS: [&str; 5] = [
    "quorum 5 nodes, 3 replicas, tombstones keep 2s",
    "quorum 3 nodes, 3 replicas, lww, no hints",
    "quorum 6 nodes, 3 replicas, sloppy, tombstones keep 2s",
    "quorum 5 nodes, 5 replicas, read 3, write 3, anti-entropy every 300ms",
    "quorum 6 nodes, 3 replicas, sloppy, lww, tombstones keep 1s",
];

/// Fault lists for `nemesis`: all faults, a seed-dependent subset (`mix`), or repeated disk wipes.
///
/// `blackout` crashes all nodes, `lose` drops messages, `skew` and `jump` shift a wall clock by up
/// to 200 ms and a minute, `tear` tears in-flight writes, `full` fills a disk, `lie` acknowledges
/// writes before they are durable, and `replay` delivers a late duplicate of a message. Seeds take
/// the lists in turn, so half of them use `mix`.
const FAULT_MIXES: [&str; 4] = [
    "crash blackout pause wipe partition one-way lose duplicate reorder slow skew jump corrupt tear full lie replay",
    "mix",
    "mix",
    "wipe crash partition wipe",
];

fn scenario(seed: u64) -> String {
    let cluster = CLUSTERS[(seed % CLUSTERS.len() as u64) as usize];
    let mix = FAULT_MIXES[(seed % FAULT_MIXES.len() as u64) as usize];
    format!("seed {seed}\n{cluster}\n{}", SCENARIO_TEMPLATE.replace("MIX", mix))
}

#[test]
fn invariants_hold_in_random_scenarios() {
    let (quick_run_count, full_run_seeds) = (8, 1..=300);
    let seeds = scale::seeds(quick_run_count, full_run_seeds);
    let totals = sweep(&seeds, |seed| {
        let session = run_headless(LABS, &scenario(seed));
        assert_eq!(session.diagnostics(), []);
        let names = [
            "checked-reads",
            "repaired-records",
            "tombstones-purged",
            "hints-delivered",
            "operations",
        ];
        let verdicts = session.verdicts();
        // An invariant is untested if the run never exercised it. `sweep` sums the counts of all
        // seeds and fails on any violation.
        let untested = ["quorum-intersection", "no-resurrection", "converged", "no-lost-writes"]
            .map(|name| {
                u64::from(
                    verdicts.iter().any(|verdict| verdict.text == name && verdict.is_untested()),
                )
            });
        let counts = [&counters(&session, names)[..], &untested].concat();
        SeedReport {
            counts: <[u64; 9]>::try_from(counts).expect("nine counters"),
            violations: violations(&session),
        }
    });
    if scale::is_replay() {
        // A single seed is being rerun, which is too little for the coverage thresholds below.
        return;
    }
    let [
        checked_reads,
        repaired_records,
        purged_tombstones,
        delivered_hints,
        operations,
        untested @ ..,
        durability_untested,
    ] = totals;
    let runs = seeds.len() as u64;
    assert!(checked_reads > runs * 100 && repaired_records > runs && purged_tombstones > runs);
    assert!(delivered_hints > runs && operations > runs * 300);
    // Each invariant other than `no-lost-writes` is exercised in over 90% of the runs.
    assert!(untested.iter().all(|count| 10 * count < runs));
    // Only the minority of schedules that lose a disk exercise `no-lost-writes`.
    assert!(10 * durability_untested < 9 * runs);
}
