//! Swarm testing (Groce et al., ISSTA 2012): each seed picks a configuration and random faults, and
//! drives the quorum store directly in the simulator.
//!
//! Every second seed adds *extra faults* of disks, clocks, clients and messages; half of those
//! seeds also spread the cluster over several regions. Membership is fixed.

mod cluster;
mod faults;

use cluster::{Coverage, SwarmRun};
use shardlab_lab_quorum::check::invariants::QuorumInvariant;
use shardlab_lab_quorum::system::bugs::Bug;
use shardlab_testkit::scale;

const INVARIANTS: [QuorumInvariant; 4] = [
    QuorumInvariant::ReadsLatestWrite,
    QuorumInvariant::Durability,
    QuorumInvariant::Converged,
    QuorumInvariant::NoResurrection,
];

#[test]
fn invariants_hold_under_random_faults() {
    let mut totals = Coverage::default();
    let mut failures = Vec::new();
    // A quick test run samples 16 seeds from the range; a soak run uses all.
    let seeds = scale::seeds(16, 0..=299);
    for &seed in &seeds {
        let planted_bugs = [];
        let run = SwarmRun::simulate(seed, &planted_bugs);
        for invariant in INVARIANTS {
            if !run.checker.holds(invariant) {
                let summary = run.checker.summary(invariant);
                let divergent: Vec<&str> =
                    run.checker.divergent_keys().map(shardlab_storage::Key::text).collect();
                failures.push(format!(
                    "seed {seed}: {invariant:?}: {summary} {divergent:?}; {:?}",
                    run.spec
                ));
            }
        }
        let coverage = run.coverage;
        for (sum, value) in [
            (&mut totals.checked_reads, coverage.checked_reads),
            (&mut totals.lost_copies, coverage.lost_copies),
            (&mut totals.reconverged, coverage.reconverged),
            (&mut totals.reads_after_delete, coverage.reads_after_delete),
            (&mut totals.siblings, coverage.siblings),
            (&mut totals.read_repairs, coverage.read_repairs),
            (&mut totals.hints, coverage.hints),
            (&mut totals.hints_delivered, coverage.hints_delivered),
            (&mut totals.merkle_tree_diffs, coverage.merkle_tree_diffs),
            (&mut totals.tombstones_purged, coverage.tombstones_purged),
            (&mut totals.quorum_failures, coverage.quorum_failures),
            (&mut totals.disk_wipes, coverage.disk_wipes),
            (&mut totals.local_quorum_reads, coverage.local_quorum_reads),
            (&mut totals.events, coverage.events),
        ] {
            *sum += value;
        }
        for (sum, value) in totals.extra_faults.iter_mut().zip(coverage.extra_faults) {
            *sum += value;
        }
    }
    println!("{totals:?}");
    assert!(
        failures.is_empty(),
        "{} of {:?}\n{}",
        failures.len(),
        seeds.len(),
        failures.join("\n")
    );
    // Unless a single seed is being replayed, the runs must have exercised every mechanism.
    if !scale::is_replay() {
        let runs = seeds.len() as u64;
        let counts = [
            totals.checked_reads,
            totals.lost_copies,
            totals.reconverged,
            totals.reads_after_delete,
            totals.siblings,
            totals.read_repairs,
        ];
        assert!(counts.iter().all(|count| *count > runs / 3), "{totals:?}");
        let counts = [
            totals.hints,
            totals.hints_delivered,
            totals.merkle_tree_diffs,
            totals.tombstones_purged,
            totals.quorum_failures,
            totals.disk_wipes,
        ];
        assert!(counts.iter().all(|count| *count > runs / 3), "{totals:?}");
        assert!(
            totals.local_quorum_reads > runs / 3
                && totals.extra_faults.iter().all(|count| *count > runs / 10),
            "{totals:?}"
        );
    }
}

#[test]
#[ignore = "slow: searches seeds for the bugs whose failing cases are pinned in `tests/bugs`"]
fn every_planted_bug_is_found_by_some_seed() {
    for bug in
        [Bug::NoTombstones, Bug::DropHints, Bug::RepairIgnoresVersions, Bug::HintsCountAsReplicas]
    {
        let found = (0..400)
            .find_map(|seed| Some((seed, SwarmRun::simulate(seed, &[bug]).first_violation()?)));
        println!("{bug:?}: {found:?}");
        assert!(found.is_some(), "{bug:?}");
    }
}
