//! A correct database violates no invariant, whatever its users do.

use shardlab_runtime::session::Outcome;
use shardlab_testkit::{metric, run_headless, violations};

use crate::LABS;
use crate::verdicts::{TABLE, assert_verdict};

#[track_caller]
fn assert_no_alarm(scenario: &str) {
    assert_eq!(violations(&run_headless(LABS, scenario)), [""; 0], "{scenario}");
}

const REWRITES: [&str; 10] = [
    "alter table t rename column v to w",
    "alter table t alter column v type text",
    "alter table t alter column v type bigint using v + id",
    "alter table t alter column v type int using id * 2",
    "alter table t rename to u",
    "alter table t add column n serial",
    "alter table t add column g int generated always as (id * 2) stored",
    "alter table t add column r uuid default gen_random_uuid()",
    "alter table t add column p numeric(4, 1) default 1.26",
    "alter table t drop column v, add column v int default 9",
];

#[test]
fn rewrites_are_followed_and_verified() {
    for change in REWRITES {
        let table = if change.ends_with("to u") { "u" } else { "t" };
        let scenario = format!(
            "sql 2 shards\nat 100ms ann: run \"{TABLE}; {change}; select * from {table}\"\nend 500ms"
        );
        assert_verdict("correct-results", &scenario, Outcome::Held, "2 results correct.");
        assert_verdict("atomic-commits", &scenario, Outcome::Held, "2 shards audited");
        // The other two changes leave the rows on their shards.
        if !change.contains("rename column") && !change.contains("1.26") {
            let scenario = format!("{scenario}\nbug rewrite-loses-row");
            assert_verdict("atomic-commits", &scenario, Outcome::Failed, "a schema change gave");
        }
    }
}

#[test]
fn the_schema_changes_of_a_workload_are_verified_too() {
    let scenario = format!(
        "sql 2 shards\nworkload 5 transactions, \"select * from t\",
  setup \"{TABLE}; alter table t alter column v type bigint using id + 1\"\nend 500ms"
    );
    assert_verdict("atomic-commits", &scenario, Outcome::Held, "2 shards audited.");
}

#[test]
fn a_run_may_end_in_the_middle_of_a_schema_change() {
    for end in (300..325).step_by(2) {
        assert_no_alarm(&format!(
            "network latency 1ms\nsql 2 shards\nat 100ms ann: run \"{TABLE}\"
at 300ms ann: run \"alter table t alter column v type text\"\nend {end}ms"
        ));
    }
}

#[test]
fn writing_to_a_workloads_tables_is_not_the_databases_fault() {
    let scenario = |sql: &str| {
        format!(
            "sql 2 shards\nworkload bank, 10 accounts, 100/s\nat 300ms ann: run \"{sql}\"\nend 1200ms"
        )
    };
    for sql in [
        "update bank set balance = balance + 1",
        "update bank set version = 7, writes = 0",
        "delete from bank where id = 1",
        "truncate bank",
        "alter table bank alter column balance type bigint using balance * 2",
    ] {
        assert_no_alarm(&scenario(sql));
        assert_verdict("consistent-tables", &scenario(sql), Outcome::Untested, "ann changed bank");
    }
    assert_no_alarm(&scenario("drop table bank"));
    let transfer = scenario("update bank set balance = balance + 3 - 2 * id where id <= 2");
    assert_verdict("consistent-tables", &transfer, Outcome::Held, "passed");
    assert_no_alarm(
        "sql 2 shards\nworkload bank, for 200ms
at 500ms workload 5 transactions, \"update bank set balance = 0\"\nend 1s",
    );
}

#[test]
fn results_that_depend_on_the_plan_or_the_session_are_not_wrong() {
    for script in [
        "select array_agg(id), json_agg(id) from t",
        "select 1 / (id - 1) from t limit 1",
        "begin; explain analyze update t set v = 1; select sum(v) from t; commit",
        "begin; select 1; select clock_timestamp(); update t set v = 1; select statement_timestamp(); commit",
        "alter table t add c timestamptz default clock_timestamp(); begin; update t set v = 1; insert into t values (50); commit",
        "select x::text from (select distinct case when id % 2 = 0 then 1.0 else 1.00 end x from t) s",
        "create sequence s; create table u (id int default nextval('s') references t on delete set default); \
         insert into u select nextval('s') + 8; delete from t where id = 9",
        "create temp table u as select * from t limit 3; update u set v = 1; select * from u",
        "prepare q as select * from t; deallocate q; execute q",
        "create table u (id int); insert into u values (99); alter table u add foreign key (id) references t not valid",
    ] {
        assert_no_alarm(&format!(
            "sql 4 shards\nat 100ms ann: run \"{TABLE}; {script}\"\nend 500ms"
        ));
    }
    assert_no_alarm(
        "sql 1 shard\nann: run \"create temp table u (id int)\"\nat 500ms bob: run \"select * from u\"\nend 1s",
    );
    for setting in [
        "set default_transaction_isolation = 'repeatable read'",
        "set session characteristics as transaction isolation level serializable",
    ] {
        assert_no_alarm(&format!(
            "sql 2 shards\nat 100ms ann: run \"{TABLE}; {setting}; begin; select * from t\"
at 300ms bob: run \"update t set v = 1\"\nat 500ms ann: run \"select * from t\"\nend 1s"
        ));
    }
}

#[test]
fn parts_survive_the_rewrite_of_their_tables() {
    for part in [
        "backup t",
        "standby spare, from t, into u",
        "consumer c, from t, apply \"insert into u select * from inserted\"",
    ] {
        for change in [REWRITES[1], REWRITES[3], REWRITES[9], "alter table u drop column v"] {
            assert_no_alarm(&format!(
                "sql 2 shards, 1 worker
at 0s ann: run \"{TABLE}; create table u (id int primary key, v int)\"
at 200ms {part}\nat 1s ann: run \"{change}\"\nend 1500ms"
            ));
        }
    }
}

#[test]
fn a_user_may_drop_partitions_before_their_retention() {
    let scenario = "sql 1 shard, 1 worker\nretention t, drop-after 10s
at 100ms ann: run \"create table t (ms int) partition by range (ms) every 100; insert into t values (50)\"
at 300ms ann: run \"alter table t drop partitions before 200\"\nend 1s";
    assert_no_alarm(scenario);
    assert_eq!(metric(&run_headless(LABS, scenario), "failed"), 0);
}
