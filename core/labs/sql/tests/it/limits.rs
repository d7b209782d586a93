//! Templates, throttles, pools, retries and limited memory.

use crate::LABS;
use crate::cases::{ACCOUNTS, check};
use shardlab_testkit::{SeedReport, counters, run_headless, scale, sweep, violations};

#[test]
fn a_cluster_that_queues_gets_the_same_requests() {
    check(
        r#"sql fast: 2 shards
        sql slow: 1 shard
        disk slow.n1 sync 30ms
        at 100ms ann: run "create table t (v bigint)"
        workload 400/s, from 1s, 80 transactions, k hot 50% of 99, t time, add "insert into t values (:k * :t)"
        at 3s bob: run "select sum(v) from t"
        end 4s
        expect p99(slow) > 150ms
        expect commits(slow.add) = 80
        expect result(fast.bob) = result(slow.bob)"#,
    );
}

#[test]
fn a_retry_does_not_repeat_a_committed_transaction() {
    check(&format!(
        r#"sql 4 shards
        {ACCOUNTS}
        workload from 300ms, 20 transactions, both "update a set v = v + 1 where id = 1;" "begin isolation level repeatable read; update a set v = v + 1 where id = 2; commit"
        at 2s bob: run "select sum(v) from a"
        end 3s
        expect retries(both) > 0
        expect shards-per-request(both) = 2
        expect result(bob) = 440"#
    ));
}

#[test]
fn adaptive_capacity_stops_at_the_hard_limit() {
    check(&format!(
        r#"sql 4 shards, 2 gateways
        {ACCOUNTS}
        throttle quota, reads 50/s, provisioned 1000/s, adaptive
        workload 200/s, from 300ms, 32 clients, "select v from a where id = 1"
        end 2s
        expect commits in 94..100"#
    ));
}

#[test]
fn a_filtered_scan_of_a_large_table_misses_memory() {
    check(
        r#"sql 1 shard, memory 4kB
        at 100ms ann: run "create table t (v int); insert into t select generate_series(1, 600)"
        workload 10/s, from 500ms, for 1s, "select count(*) from t where v = 1"
        end 3s
        expect memory-hit-rate < 50%"#,
    );
}

fn scenario(seed: u64) -> String {
    let workload = ["ycsb-a, 40 records", "bank, 40 accounts"][seed as usize % 2];
    let mode = ["", ", burst 2s", ", adaptive"][seed as usize % 3];
    format!(
        "seed {seed}
sql 3 shards, 3 machines, 3 replicas, 2 gateways, timeout 300ms, memory 500B
throttle quota, writes 15/s, provisioned 30/s{mode}
pool backend, size 1
retry driver, budget 30%
workload {workload}, 80/s, 12 clients
nemesis mix, from 1s, every 150ms..600ms, lasting 100ms..800ms, until 3s
at 2s admin: run \"alter cluster add shard\"
at 4s workload off
end 9s
expect within-capacity
expect bounded-connections
expect consistent-tables
expect isolated-transactions
expect cleaned-up
expect memory-hit-rate < 100%
"
    )
}

#[test]
fn limits_hold_under_faults() {
    let totals = sweep(&scale::seeds(3, 1..=100), |seed| {
        let session = run_headless(LABS, &scenario(seed));
        SeedReport {
            counts: counters(&session, ["commits", "throttled", "denied-retries"]),
            violations: violations(&session),
        }
    });
    assert!(scale::is_replay() || totals.iter().all(|total| *total > 0), "{totals:?}");
}
