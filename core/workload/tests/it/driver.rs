//! Tests of the driver, which run workloads on an in-process database.

use crate::harness::{Fault, Run, SHARDS, spec};
use shardlab_workload::{Traffic, TrafficEvent, TrafficInvariant, keywords};

const EXAMPLES: &[&str] = &[
    "workload bank, 100 accounts, 200/s, 16 clients",
    "workload tpcc, 4 warehouses, 100/s, 16 clients",
    "workload smallbank, 200/s, 16 clients",
    "workload ycsb-a, 500/s, 16 clients",
    "workload ycsb-b, 500/s, 16 clients",
    "workload ycsb-c, 500/s, 16 clients",
    "workload ycsb-d, 500/s, 16 clients",
    "workload ycsb-e, 100/s, 16 clients",
    "workload ycsb-f, 200/s, 16 clients",
    "workload append, 100/s, 8 clients",
    "workload 200/s, setup \"create table visits (id int primary key, page int)\", \
     80% \"insert into visits values (:id, :page)\", \
     20% \"select count(*) from visits where page = :page\", id unique, page zipf of 100",
];

#[test]
fn examples_run_without_failures() {
    for line in EXAMPLES {
        let run = Run::new(&format!("{line}, 200 transactions")).finish();
        run.assert_correct();
        assert_eq!(run.metric("commits") + run.metric("rollbacks"), 200.0, "{line}");
    }
}

#[test]
fn a_clone_continues_like_the_original() {
    let run = Run::new("tpcc, 1 warehouse, for 1s").advance(500);
    assert_eq!(run.clone().finish().events, run.finish().events);
}

#[test]
fn a_new_driver_continues_on_existing_tables() {
    for (first, second) in [
        ("tpcc, 1 warehouse", "tpcc, 2 warehouses"),
        ("bank", "bank, 10 accounts"),
        ("append", "append"),
        ("ycsb-d", "ycsb-a, 2000 records"),
    ] {
        let mut run = Run::new(&format!("{first}, for 1s")).finish();
        run.traffic = Traffic::new(spec(&format!("{second}, for 1s")), SHARDS, run.now);
        run.finish().assert_correct();
    }
}

#[test]
fn a_set_up_reports_duplicates_only_in_its_first_run() {
    let workload = "setup \"create type mood as enum ('good'); \
        create table t (id int primary key); insert into t values (1), (1)\", \
        \"select * from t\", 5 transactions";
    let is_failure = |event: &&TrafficEvent| matches!(event, TrafficEvent::SetupFailed { .. });
    let mut run = Run::new(workload).finish();
    assert_eq!(run.events.iter().filter(is_failure).count(), 1);
    run.traffic.replace(spec(workload), SHARDS);
    assert_eq!(run.finish().events.iter().filter(is_failure).count(), 1);
}

#[test]
fn a_workload_can_be_replaced_in_any_phase() {
    let mut run = Run::new("bank");
    for (millis, next) in [
        (1, "ycsb-d"),
        (510, "ycsb-d, 2 clients"),
        (200, "append"),
        (0, "bank, for 100ms"),
        (900, "ycsb-e, 200 transactions"),
    ] {
        run = run.advance(millis);
        run.traffic.replace(spec(next), SHARDS);
    }
    let run = run.finish();
    run.assert_correct();
    assert_eq!(run.metric("failed"), 0.0);
    assert_eq!(run.events.iter().filter(|event| **event == TrafficEvent::Stopped).count(), 4);
}

#[test]
fn a_parameter_has_one_value_per_transaction() {
    let mut run = Run::new(
        "setup \"create table t (id int primary key, a int, b int, c int, s text)\", \
         \"begin; insert into t values (:id, :k::int, 0, :me, ':k'); \
         update t set b = :k where id = :id; commit\", \
         id unique from 11, k uniform of 5, me client, 3 clients, 100 transactions",
    )
    .finish();
    let sql = "select count(*), min(id), min(a), max(a), max(c) from t where a = b and s = ':k'";
    assert_eq!(
        *run.cluster.run(sql).unwrap()[0].rows[0],
        [100, 11, 1, 5, 3].map(shardlab_sql::Value::Integer)
    );
    assert!(
        TrafficInvariant::ALL
            .iter()
            .all(|invariant| run.checker.evidence_gap(*invariant).is_some())
    );
}

#[test]
fn throughput_excludes_idle_time() {
    let run = Run::new("ycsb-c, 500/s, for 4s").finish();
    assert!((470.0..530.0).contains(&run.metric("throughput")));
    assert!(run.metric("longest-commit-gap") < 0.05 && run.metric("p99") < 0.01);
    assert_eq!(run.metric("starved-clients") + run.metric("unfinished-requests"), 0.0);
    for keyword in
        keywords::METRICS.iter().map(|metric| &metric.keyword).chain(keywords::CLIENT_METRICS)
    {
        assert!(run.metrics.get(keyword, run.now).is_some(), "{keyword}");
    }
}

#[test]
fn metrics_reveal_a_hung_database() {
    let mut run = Run::new("ycsb-c, 500/s, 4 clients").advance(500);
    run.inject = |_, _| Some(Fault::Hang);
    let run = run.advance(3_000);
    assert_eq!((run.metric("starved-clients"), run.metric("unfinished-requests")), (4.0, 1_004.0));
    assert!(run.metric("shed-operations") > 0.0 && run.metric("throughput") < 100.0);
    assert!(run.metric("p50") > 1.0 && run.metric("longest-commit-gap") > 2.9);
}
