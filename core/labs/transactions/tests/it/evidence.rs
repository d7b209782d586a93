//! The least evidence that each invariant of this lab accepts, and the limits of the online
//! checker.

use shardlab_runtime::session::Outcome;
use shardlab_testkit::evidence::{EmptiestRun, assert_all_need_evidence, verdict_on};

use crate::LABS;

const WRITE_THEN_READ: &str = "database x = 1\nt1: write x = 2\nt1: commit\nt2: read x\nt2: commit";

const UNTESTED_HISTORIES: &[&str] = &[
    "database x = 1\nend 2s",
    // Nothing commits.
    "database x = 1\nt1: write x = 2\nt1: abort\nt2: read x\nt2: abort",
    "database x = 1\nt1: write x = 2\nt2: read x",
    // The transactions are empty, alone, read-only, or on different rows.
    "database x = 1\nt1: begin\nt1: commit\nt2: begin\nt2: commit",
    "database x = 1\nt1: write x = 2\nt1: read x\nt1: commit",
    "database x = 1\nt1: read x\nt1: commit\nt2: read x\nt2: commit",
    "database x = 1, y = 1\nt1: write x = 2\nt1: commit\nt2: write y = 2\nt2: commit",
    "database 10 rows, 2 clients ycsb c\nend 100ms",
    // The second transaction misses the first, because the disk has lost its commit.
    "database x = 1\nat 500ms disk n1 lie 9s\nat 1s t1: write x = 2\nat 1s t1: commit\n\
     at 2s crash n1\nat 3s restart n1\nat 4s t2: read x\nat 4s t2: commit\nend 5s",
    // The workload has stopped, so the online checker never receives the scripted transactions.
    "database x = 1, 1 clients add\nat 100ms partition n1 | others\n\
     at 1s t1: write x = 2\nat 1s t1: commit\nat 2s t2: read x\nat 2s t2: commit\nend 3s",
];

#[test]
fn invariants_need_evidence() {
    let levels = [
        "read-uncommitted",
        "read-committed",
        "cursor-stability",
        "monotonic-view",
        "monotonic-snapshot-read",
        "consistent-view",
        "snapshot-isolation",
        "serializable",
        "strict-serializable",
    ];
    let level_run = |invariant| EmptiestRun {
        invariant,
        holds: WRITE_THEN_READ,
        insufficient: UNTESTED_HISTORIES,
    };
    let mut runs = levels.map(level_run).to_vec();
    runs.push(EmptiestRun {
        invariant: "recovered",
        holds: "database x = 1\nat 500ms t1: write x = 2\nat 500ms t1: commit\n\
                at 1s crash n1\nat 2s restart n1\nend 3s",
        insufficient: &[
            "database x = 1\nat 500ms t1: write x = 2\nat 500ms t1: commit\nend 3s",
            // No write is committed before the restart.
            "database serializable\nat 1s crash n1\nat 2s restart n1\nend 3s",
            "database x = 1\nat 1s crash n1\nat 2s restart n1\nend 3s",
            "database x = 1, 3 replicas\nat 2s crash leader\nend 5s",
            // The last recovery predates a crash or the loss of the disk.
            "database x = 1\nat 500ms t1: write x = 2\nat 500ms t1: commit\n\
             at 1s crash n1\nat 2s restart n1\nat 2500ms crash n1\nend 3s",
            "database x = 1\nat 500ms t1: write x = 2\nat 500ms t1: commit\n\
             at 1s crash n1\nat 2s restart n1\nat 2500ms wipe n1\nend 3s",
            // The leader steps down first, so no node that loses its disk is the primary.
            "database x = 1, 3 replicas\nat 1s crash n1 n2 n3\nat 1100ms restart n1 n2\n\
             at 3s t1: write x = 2\nat 3s t1: commit\nat 4s partition n1 | n2\nat 6s wipe n1 n2\nend 7s",
        ],
    });
    assert_all_need_evidence(LABS, &runs);
}

/// A scripted transaction reads `x` before and `y` after another has changed both, while a workload
/// commits hundreds or thousands of transactions in between.
fn long_reader(level: &str, clients: u32, seconds: u32) -> String {
    format!(
        "network latency 1ms\ndatabase {level}, 500 rows = 1, {clients} clients add\n\
         at 10ms t0: insert x = 1\nat 10ms t0: insert y = 1\nat 10ms t0: commit\n\
         at 100ms t1: read x\n\
         at 110ms t2: write x = 2\nat 110ms t2: write y = 2\nat 110ms t2: commit\n\
         at {seconds}s t1: read y\nat {seconds}s t1: commit\nend {seconds}100ms"
    )
}

#[test]
fn long_transaction_is_checked_or_reported_as_untested() {
    for (level, clients, seconds, expected) in [
        ("read-committed", 4, 1, Outcome::Failed),
        ("read-committed", 32, 1, Outcome::Failed),
        // The window has retired the writer by the time of the second read.
        ("read-committed", 32, 8, Outcome::Untested),
        ("repeatable-read", 32, 1, Outcome::Held),
    ] {
        let verdict = verdict_on(LABS, "consistent-view", &long_reader(level, clients, seconds));
        assert_eq!(verdict.outcome(), expected, "{level}, {clients}: {}", verdict.reason);
    }
}

#[test]
fn snapshot_readers_use_up_no_budget() {
    let scenario =
        "network latency 1ms\ndatabase repeatable-read, 20 rows, 32 clients sibench\nend 3s";
    let verdict = verdict_on(LABS, "serializable", scenario);
    assert_eq!(verdict.outcome(), Outcome::Held, "{}", verdict.reason);
}

#[test]
fn read_of_an_uncommitted_write_is_judged_once_the_writer_ends() {
    for (ending, invariant, expected) in [
        ("", "read-uncommitted", Outcome::Held),
        ("", "read-committed", Outcome::Untested),
        ("", "serializable", Outcome::Untested),
        ("t1: commit", "serializable", Outcome::Held),
        ("t1: abort", "read-committed", Outcome::Failed),
    ] {
        let scenario = format!(
            "database like locking read-uncommitted, x = 1\n\
             t1: write x = 2\nt2: read x\nt2: commit\n{ending}\nend 9s"
        );
        let verdict = verdict_on(LABS, invariant, &scenario);
        assert_eq!(verdict.outcome(), expected, "{invariant}: {}\n{scenario}", verdict.reason);
    }
}

#[test]
fn anomaly_count_needs_a_commit() {
    let outcome = |scenario: &str| verdict_on(LABS, "anomalies = 0", scenario).outcome();
    assert_eq!(outcome("database x = 1\nt1: write x = 2\nend 3s"), Outcome::Untested);
    assert_eq!(outcome(WRITE_THEN_READ), Outcome::Held);
}
