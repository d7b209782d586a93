//! Raft under random faults: invariants hold, reads are fresh and a healed cluster makes progress.

mod cluster;
mod replica;

use cluster::{Outcome, SwarmRun};
use shardlab_raft::Bug;
use shardlab_raft::bug::Bugs;
use shardlab_test_scale as scale;

const FAULTS_PER_RUN: u32 = 60;

type Counter = fn(&Outcome) -> u32;

#[test]
fn safe_and_live_under_random_faults() {
    // The quick test tier runs as many as 100 of the 200 seeds, so that the rarest faults occur.
    let seeds = scale::seeds(100, 0..=199);
    let runs = scale::par_map(&seeds, |&seed| {
        (seed, SwarmRun::new(seed, Bugs::default()).run_with_faults(FAULTS_PER_RUN))
    });
    let failed: Vec<_> = runs.iter().filter(|(_, run)| !run.violations.is_empty()).collect();
    let reports: Vec<String> = failed
        .iter()
        .take(5)
        .map(|(seed, run)| format!("seed {seed}: {:#?}", run.violations))
        .collect();
    assert!(
        failed.is_empty(),
        "{} of {} runs failed:\n{}",
        failed.len(),
        runs.len(),
        reports.join("\n")
    );
    if scale::is_replay() {
        // A single replayed seed cannot meet the coverage checks below.
        return;
    }
    let total = |count: Counter| runs.iter().map(|(_, run)| count(run)).sum::<u32>();
    // A run that loses more disks than Raft tolerates cannot progress, so liveness is unchecked.
    let quorum_lost = runs.iter().filter(|(_, run)| run.quorum_lost).count();
    println!("runs that lost a quorum of disks: {quorum_lost}");
    assert!(quorum_lost * 2 < runs.len(), "{quorum_lost} runs skipped the liveness check");
    // Every coverage counter must be hit in some run.
    let counters: [(&str, Counter); 29] = [
        ("leaders", |run| run.coverage.leaders_elected),
        ("leader changes", |run| run.coverage.leaders_elected.saturating_sub(1)),
        ("candidates", |run| run.coverage.elections_started),
        ("pre-candidates", |run| run.coverage.pre_votes_started),
        ("votes", |run| run.coverage.votes),
        ("leaders that lost contact with a quorum", |run| run.coverage.quorums_lost),
        ("appends", |run| run.coverage.appends),
        ("log truncations", |run| run.coverage.truncations),
        ("commits", |run| run.coverage.commits as u32),
        ("compactions", |run| run.coverage.compactions),
        ("snapshots sent", |run| run.coverage.snapshots_sent),
        ("snapshots installed", |run| run.coverage.snapshots_installed),
        ("memberships", |run| run.coverage.membership_changes),
        ("joint memberships", |run| run.coverage.joint_memberships),
        ("transfers", |run| run.coverage.leadership_transfers),
        ("restarts", |run| run.coverage.restarts_with_log),
        ("reads", |run| run.reads),
        ("reads on followers", |run| run.follower_reads),
        ("torn writes", |run| run.torn_writes),
        ("disks full", |run| run.full_disks),
        ("disks wiped", |run| run.wiped_disks),
        ("disks corrupted", |run| run.corrupted_disks),
        ("replicas with data loss", |run| run.coverage.disks_lost),
        ("data losses detected by leaders", |run| run.coverage.losses_detected),
        ("leaders isolated during a campaign", |run| run.isolated_leaders),
        ("interrupted snapshots", |run| run.interrupted_snapshots),
        ("delayed duplicate chunks", |run| run.delayed_chunks),
        ("crashes during recovery", |run| run.recovery_crash_faults),
        ("nodes down in minority outages", |run| run.minority_outage_nodes),
    ];
    for (name, count) in counters {
        println!("{name}: {}", total(count));
        assert!(total(count) > 0, "{name}: not covered by any run");
    }
}

#[test]
fn runs_are_deterministic() {
    for seed in scale::seeds(/* quick tier count */ 2, 0..=4) {
        let first = SwarmRun::new(seed, Bugs::default()).run_with_faults(FAULTS_PER_RUN);
        let second = SwarmRun::new(seed, Bugs::default()).run_with_faults(FAULTS_PER_RUN);
        assert_eq!(
            (first.trace_hash, first.event_count),
            (second.trace_hash, second.event_count),
            "seed {seed}"
        );
    }
}

/// Bugs that random search finds quickly. See `invariants::planted_bugs` for scripted cases.
const SHALLOW_BUGS: [Bug; 8] = [
    Bug::SkipUpToDateCheck,
    Bug::AckUnsynced,      // Acknowledges an append before it is durable.
    Bug::EarlyRead,        // Serves reads before committing an entry in the current term.
    Bug::TruncateMatching, // Truncates the log on append even without a conflict.
    Bug::ForgetMembers,    // Stores the initial membership in snapshots.
    Bug::SkipJointConsensus,
    Bug::StaleAppend,           // Accepts appends from an earlier term.
    Bug::CountLearnersInQuorum, // Counts learners toward the commit quorum.
];

#[test]
#[ignore = "full tier: slow seed search; the Raft lab tests these bugs with fixed seeds"]
fn random_faults_find_planted_bugs() {
    for bug in SHALLOW_BUGS {
        let mut seeds = 0..1_000;
        let found = seeds.find(|seed| {
            !SwarmRun::new(*seed, Bugs::default().with(bug))
                .run_with_faults(FAULTS_PER_RUN)
                .violations
                .is_empty()
        });
        let seed = found.unwrap_or_else(|| panic!("{bug:?} was not detected in 1,000 seeds"));
        println!("{bug:?}: seed {seed}");
        let without_bug = SwarmRun::new(seed, Bugs::default()).run_with_faults(FAULTS_PER_RUN);
        assert!(without_bug.violations.is_empty(), "seed {seed}: {:#?}", without_bug.violations);
    }
}
