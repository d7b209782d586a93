//! Metrics and the durability checker account for unfinished transactions.

use shardlab_testkit::{assert_holds, run_headless};

use crate::LABS;

#[track_caller]
fn check(scenario: &str) {
    assert_holds(&run_headless(LABS, scenario));
}

#[test]
fn latency_includes_starved_clients() {
    let session = run_headless(
        LABS,
        "network latency 1ms\n\
         node message 20us\n\
         database like locking, 1 rows, 32 clients increment, backoff 2ms..64ms\n\
         end 8s\n\
         expect latency > 100ms\n\
         expect starved-transactions > 20\n\
         expect unfinished-transactions = 32",
    );
    assert_holds(&session);
    // An upper bound in an `expect` would be untested, because the starved clients are still
    // waiting.
    let metrics = session.final_metrics();
    let latency = metrics.iter().find(|metric| metric.name == "latency").unwrap();
    assert!(latency.value < 200_000, "{}", latency.formatted);
}

#[test]
fn unacknowledged_commit_may_survive() {
    check(
        "seed 1\n\
         disk sync 100ms\n\
         database serializable, x = 10\n\
         at 1s t1: write x = 11\n\
         at 2s t1: commit\n\
         at 2050ms tear n1\n\
         at 2050ms crash n1\n\
         at 3s restart n1\n\
         end 5s\n\
         expect total = 11\n\
         expect recovered\n\
         expect commits(t1) = 1",
    );
}

#[test]
fn unacknowledged_commit_may_be_lost() {
    check(
        "seed 1\n\
         disk sync 100ms\n\
         database serializable, x = 10\n\
         at 1s t1: write x = 11\n\
         at 2s t1: commit\n\
         at 2050ms crash n1\n\
         at 3s restart n1\n\
         end 5s\n\
         expect total = 10\n\
         expect recovered\n\
         expect commits(t1) = 0",
    );
}

#[test]
fn pending_commit_excuses_no_lost_commit() {
    check(
        "disk sync 100ms\n\
         database serializable, x = 10\n\
         at 500ms disk n1 lie 5s\n\
         at 1s t1: write x = 11\n\
         at 1s t1: commit\n\
         at 2s t1: write x = 12\n\
         at 2s t1: commit\n\
         at 2050ms crash n1\n\
         at 3s restart n1\n\
         end 4s\n\
         expect not recovered",
    );
}

#[test]
fn torn_workload_commits_are_not_data_loss() {
    for seed in 1..=20 {
        check(&format!(
            "seed {seed}\n\
             disk sync 20ms\n\
             database serializable, 20 rows = 100, 8 clients increment\n\
             at 300ms tear n1\n\
             at 300ms crash n1\n\
             at 400ms restart n1\n\
             end 500ms\n\
             expect recovered\n\
             expect drift = 0"
        ));
    }
}
