//! Tests of the checker, against a database into which faults are injected.

use crate::harness::{Fault, Run, error};
use shardlab_base::{Duration, Rng};
use shardlab_sql::{Reply, SqlState};
use shardlab_workload::TrafficInvariant::{ConsistentTables, IsolatedTransactions};

const WRITERS: [&str; 6] = [
    "bank, 10 accounts",
    "tpcc, 2 warehouses",
    "smallbank, 10 accounts",
    "append",
    "ycsb-a",
    "ycsb-f",
];

fn commits(sql: &str) -> bool {
    sql == "commit" || sql.starts_with("update usertable")
}

#[test]
fn workloads_pass_at_every_level() {
    for workload in WRITERS {
        for level in ["read committed", "repeatable read", "serializable"] {
            let run = Run::new(&format!("{workload}, isolation {level}, for 2s")).finish();
            run.assert_correct();
            assert_eq!(run.checker.evidence_gap(ConsistentTables), None);
            assert_eq!(
                run.checker.evidence_gap(IsolatedTransactions).is_some(),
                workload.starts_with("tpcc")
            );
            assert_eq!(run.metric("failed"), 0.0, "{workload}, {level}");
            assert_eq!(
                run.metric("retries") == 0.0,
                level == "read committed",
                "{workload}, {level}"
            );
        }
    }
}

fn honest_fault(_: &str, rng: &mut Rng) -> Option<Fault> {
    match rng.below(60) {
        0 => Some(Fault::Abort(error(SqlState::ConnectionFailure))),
        1 => Some(Fault::Abort(error(SqlState::QueryCanceled))),
        2 => Some(Fault::Abort(error(SqlState::TransactionResolutionUnknown))),
        3 | 4 => Some(Fault::Misreport(error(SqlState::TransactionResolutionUnknown))),
        _ => None,
    }
}

#[test]
fn honestly_reported_faults_are_not_violations() {
    for workload in WRITERS {
        let run = Run::with_faults(&format!("{workload}, for 3s"), honest_fault).advance(2_000);
        run.assert_correct();
        let run = run.finish();
        run.assert_correct();
        assert!(run.metric("unknown-commits") > 0.0 && run.metric("failed") > 0.0, "{workload}");
    }
}

#[test]
fn a_commit_tagged_rollback_did_not_commit() {
    let run = Run::with_faults("bank, for 1s", |sql, _| {
        commits(sql).then(|| Fault::Rewrite("rollback".into()))
    })
    .finish();
    run.assert_correct();
    assert!(run.metric("failed") > 0.0);
}

#[test]
fn lost_commits_are_caught() {
    for workload in WRITERS.into_iter().filter(|name| *name != "ycsb-a") {
        let run = Run::with_faults(&format!("{workload}, for 1s"), |sql, rng| {
            (sql == "commit" && rng.below(20) == 0).then(|| Fault::Abort(Ok(Reply::default())))
        });
        run.finish().assert_violates(ConsistentTables, "results imply");
    }
}

#[test]
fn commits_reported_as_failed_are_caught() {
    for workload in WRITERS {
        let run = Run::with_faults(&format!("{workload}, for 1s"), |sql, rng| {
            (commits(sql) && rng.below(10) == 0)
                .then(|| Fault::Misreport(error(SqlState::QueryCanceled)))
        })
        .finish();
        run.assert_violates(ConsistentTables, "results imply");
        if !workload.starts_with("tpcc") {
            run.assert_violates(IsolatedTransactions, "G1a");
        }
    }
}

#[test]
fn half_transfers_are_caught() {
    for workload in ["bank", "bank, 500 accounts", "smallbank"] {
        let run = Run::with_faults(&format!("{workload}, for 1s"), |sql, rng| {
            (rng.below(20) == 0).then(|| Fault::Rewrite(sql.replace("+ -", "+ 0 * ")))
        });
        run.finish().assert_violates(ConsistentTables, "total");
    }
}

#[test]
fn each_tpcc_condition_detects_damage() {
    let loaded = Run::new("tpcc, 1 warehouse, 0.001/s").advance(300);
    for (damage, condition, is_periodic) in [
        ("update district set d_ytd = 0", "condition 1 ", true),
        ("delete from orders where o_id = 2", "condition 2 ", true),
        ("delete from new_order where no_o_id = 9", "condition 3 ", true),
        ("delete from order_line where ol_number = 2", "condition 4 ", true),
        ("update orders set o_carrier_id = 1", "condition 5 ", true),
        ("update customer set c_balance = 0", "condition 12 ", true),
        ("update customer set c_balance = 0, c_ytd_payment = 0", "made and received", true),
        ("delete from history where h_c_id = 1", "condition 8 ", false),
        ("update stock set s_ytd = 1", "stock sold", false),
    ] {
        let mut run = loaded.clone();
        run.cluster.run(damage).unwrap();
        if !is_periodic {
            run.traffic.stop();
        }
        run.advance(1_000).assert_violates(ConsistentTables, condition);
    }
}

#[test]
fn a_weaker_level_than_declared_is_caught() {
    let run = Run::with_faults("append, 4 lists, for 3s", |sql, _| {
        Some(Fault::Rewrite(sql.replace("serializable", "repeatable read")))
    });
    run.finish().assert_violates(IsolatedTransactions, "G2-item");
    let run = Run::new("append, isolation read committed, check repeatable read, for 2s");
    run.finish().assert_violates(IsolatedTransactions, "snapshot-isolation");
    let run = Run::with_faults("ycsb-f, for 1s", |sql, _| {
        Some(Fault::Rewrite(sql.replace(" for update", "")))
    });
    run.finish().assert_violates(IsolatedTransactions, "lost-update");
}

#[test]
fn stale_reads_must_be_declared() {
    let run_with_follower = |max_staleness| {
        let mut run = Run::new("ycsb-a, for 1s");
        run.traffic = run.traffic.with_max_staleness(max_staleness);
        run = run.advance(200);
        run.assert_correct();
        run.follower = Some(run.cluster.clone());
        run.finish()
    };
    run_with_follower(Some(Duration::seconds(1))).assert_correct();
    run_with_follower(Some(Duration::millis(100)))
        .assert_violates(IsolatedTransactions, "realtime");
    run_with_follower(None).assert_violates(IsolatedTransactions, "realtime");
}

#[test]
fn windows_raise_no_false_alarm_and_state_their_coverage() {
    for workload in ["bank, 10 accounts", "smallbank, 10 accounts", "append", "ycsb-a"] {
        let run = Run::with_faults(&format!("{workload}, 10/s, for 50s"), honest_fault).finish();
        run.assert_correct();
        let description = run.checker.describe(IsolatedTransactions);
        assert!(description.contains("overlapping windows"), "{workload}: {description}");
    }
}

#[test]
fn an_anomaly_after_several_windows_is_reported_during_the_run() {
    let mut run = Run::new("bank, 10 accounts, 10/s, for 100s").advance(45_000);
    run.assert_correct();
    run.inject = |sql, _| commits(sql).then(|| Fault::Misreport(error(SqlState::QueryCanceled)));
    run = run.advance(1_000);
    run.inject = |_, _| None;
    run = run.advance(6_000);
    assert!(run.checker.has_violating_window());
    run.advance(20_000).assert_violates(IsolatedTransactions, "violates");
}

#[test]
fn a_read_from_several_windows_ago_is_stale() {
    let run = Run::new("ycsb-a, 20/s, for 55s").advance(15_000);
    let outdated = run.cluster.clone();
    let mut run = run.advance(36_000);
    run.assert_correct();
    run.follower = Some(outdated);
    run.finish().assert_violates(IsolatedTransactions, "a stale or aborted read");
}
