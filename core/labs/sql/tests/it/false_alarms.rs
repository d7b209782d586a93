//! A correct database violates no invariant, whatever its users do.

use shardlab_runtime::session::Outcome;
use shardlab_testkit::{metric, run_headless, violations};

use crate::LABS;
use crate::verdicts::{TABLE, assert_verdict};

#[track_caller]
fn assert_no_alarm(scenario: &str) {
    assert_eq!(violations(&run_headless(LABS, scenario)), [""; 0], "{scenario}");
}

const REWRITES: [&str; 11] = [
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
    "alter table t drop column v, add column v serial",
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
        // Renames, dropped columns and constant defaults change only metadata, and load no rows.
        if !["rename", "default 1.26", "default 9"].iter().any(|words| change.contains(words)) {
            let scenario = format!("{scenario}\nbug rewrite-loses-row");
            assert_verdict("atomic-commits", &scenario, Outcome::Failed, "after a schema change");
        }
    }
}

#[test]
fn a_conversion_may_use_a_name_that_another_column_had() {
    assert_no_alarm(&format!(
        "sql 4 shards\nat 100ms ann: run \"{TABLE}; alter table t rename column v to w, \
         rename column id to v, alter column w type bigint using v; select * from t\"\nend 500ms"
    ));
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
        "with recursive r(x) as (select case when id = 1 then 1.0 else 1.00 end from t union select x from r) \
         select x::text from r",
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

#[test]
fn the_order_of_a_floating_point_sum_is_not_an_error() {
    let floats = "create table f (id int, x float8); \
        insert into f select i, 1.0 / i from generate_series(1, 30) i";
    for script in [
        "select sum(x)::text from f",
        "select sum(x * 1e15) - 3.99498713092039e15 from f",
        "select id % 3 from f group by 1 having sum(x) = (select sum(x) from f where id % 3 = 0)",
        "update f set x = 1e20 where id = 1; update f set x = -1e20 where id = 7; select sum(x) from f",
        "insert into f select (array(select id from f))[1], 0",
    ] {
        assert_no_alarm(&format!(
            "sql 4 shards\nat 100ms ann: run \"{floats}; {script}\"\nend 500ms"
        ));
    }
    let scenario = format!(
        "sql 4 shards, timeout 100ms\nbug silent-partial-results\nat 100ms ann: run \"{floats}\"
at 400ms crash n2\nat 500ms ann: run \"select sum(x) from f\"\nend 1s"
    );
    assert_verdict("correct-results", &scenario, Outcome::Failed, "instead of 3.99");
}

/// A cluster with a worker and a cache, on which `setup` runs before the `lines`.
fn with_parts(setup: &str, lines: &str) -> String {
    format!("sql 2 shards, 1 worker, 1 cache\nat 0s ann: run \"{setup}\"\n{lines}\nend 1200ms")
}

const INCREMENTS: &str = "workload 100/s, from 300ms, 70% \"update t set v = v + 1 where id = 1\", \
    30% \"select v from t where id = 1\"";

#[test]
fn a_numeric_key_is_followed_whatever_its_scale() {
    let table = "create table t (id numeric primary key, v int); insert into t values (1.0, 0)";
    let buffer = with_parts(table, &format!("buffer t\n{INCREMENTS}"));
    assert_verdict("exact-flushes", &buffer, Outcome::Held, "flushes checked");
    let cache = include_str!("../bugs/unrevoked-cache-lease.lab")
        .replace("id int", "id numeric")
        .replace("select i,", "select i + 0.0,");
    assert_verdict("cache-freshness", &cache, Outcome::Failed, "after its invalidation");
}

#[test]
fn a_cache_is_checked_only_against_the_writes_that_concern_it() {
    let scenario = |change: &str| {
        let lines = format!(
            "cache t, ttl 150ms\nworkload 100/s, from 300ms, \"select v from t where id = 1\"\n{change}"
        );
        with_parts(TABLE, &lines)
    };
    let restored = scenario(
        "at 400ms ann: run \"update t set v = 1\"
at 700ms ann: run \"alter table t alter v type int using 0\"",
    );
    assert_verdict("cache-freshness", &restored, Outcome::Held, "stale within the bound");
    let unrelated = scenario("at 500ms ann: run \"update t set v = 1 where id = 2\"");
    assert_verdict("cache-freshness", &unrelated, Outcome::Untested, "no hit followed a change");
}

#[test]
fn hot_key_checkers_notice_changes_that_bypass_the_part() {
    let rewrite = "at 700ms ann: run \"alter table t alter v type int using v + 1000\"";
    let scenario =
        |part: &str| with_parts(TABLE, &format!("at 200ms {part}\n{INCREMENTS}\n{rewrite}"));
    // Adding to the base row raises the salted count too, and the checker follows that.
    assert_verdict("exact-counters", &scenario("salt t, key 1"), Outcome::Held, "reads matched");
    assert_verdict(
        "identical-copies",
        &scenario("copy t, key 1\nbug admit-harmful-ddl"),
        Outcome::Failed,
        "schema change",
    );
    assert_no_alarm(&with_parts(
        &format!("{TABLE}; update t set v = null where id = 1"),
        &format!("at 200ms salt t, key 2\n{INCREMENTS}\nat 700ms ann: run \"update t set v = 0\""),
    ));
}

#[test]
fn only_a_backups_own_rows_can_make_it_inconsistent() {
    let mistaken = with_parts(TABLE, "at 300ms backup t, discrepancy \"select 1 / sum(v) from t\"");
    assert_verdict(
        "consistent-backups",
        &mistaken,
        Outcome::Held,
        "query failed: division by zero",
    );
    assert_no_alarm(&with_parts(
        TABLE,
        "at 300ms backup t, per-shard, stagger 300ms\nat 750ms ann: run \"alter table t add w int\"",
    ));
    let partitioned = "create table t (id int) partition by range (id); \
        create table t1 partition of t for values from (0) to (9); insert into t values (1)";
    let partition = with_parts(partitioned, "at 300ms backup t1");
    assert_verdict("consistent-backups", &partition, Outcome::Untested, "a partition");
}

#[test]
fn a_standby_is_compared_by_column_name() {
    for columns in ["v int, id int primary key", "id int primary key, v int, w int"] {
        let scenario = with_parts(
            &format!("{TABLE}; create table u ({columns})"),
            "at 200ms standby spare, from t, into u",
        );
        assert_verdict("consistent-standby", &scenario, Outcome::Held, "matched");
    }
    let retyped = with_parts(
        &format!("{TABLE}; create table u (id int primary key, v numeric(9, 1))"),
        "at 200ms standby spare, from t, into u",
    );
    assert_verdict("consistent-standby", &retyped, Outcome::Untested, "columns differ");
}

#[test]
fn a_migration_may_round_to_its_new_type() {
    let scenario = with_parts(
        "create table t (id int primary key, a timestamp); insert into t values (1, '2020-01-01 00:00:00.5')",
        "at 200ms migrate-column t, old a, new \"b timestamp(0)\"",
    );
    assert_verdict("columns-agree", &scenario, Outcome::Held, "in 1 row");
}

#[test]
fn expiry_is_checked_for_every_type_of_time_and_ignores_moved_rows() {
    for (data_type, time) in [("numeric", "0"), ("float8", "0"), ("text", "'2020-01-01'")] {
        let setup =
            format!("create table t (created_at {data_type}); insert into t values ({time})");
        let scenario = with_parts(&setup, "expire t, ttl 200ms");
        assert_verdict("safe-expiry", &scenario, Outcome::Held, "1 deleted row");
    }
    let setup = "create table t (id int primary key, parent int references t on delete set null, \
        created_at int) shard by hash (parent); insert into t values (1, null, 0), (2, null, 0), \
        (3, null, 0), (4, 1, 9000), (5, 2, 9000), (6, 3, 9000)";
    let scenario = with_parts(setup, "expire t, ttl 200ms");
    assert_verdict("safe-expiry", &scenario, Outcome::Held, "3 deleted rows");
}

#[test]
fn sagas_may_precede_their_part_and_delete_themselves() {
    let setup = "create table orders (id int, step int, state text); \
        insert into orders values (1, 0, 'running'), (2, 0, 'running')";
    let filtered =
        with_parts(setup, "at 300ms saga orders, saga-filter \"id = 1\", step pay \"select 1\"");
    assert_verdict("atomic-sagas", &filtered, Outcome::Held, "1 saga unfinished");
    assert_no_alarm(&with_parts(
        setup,
        "saga orders, step archive \"delete from orders where id = :id\"",
    ));
}

#[test]
fn a_repeated_increment_is_noticed() {
    let scenario = |part: &str| {
        format!(
            "sql 2 shards, 1 worker, timeout 100ms\nat 0s ann: run \"{TABLE}\"\nretry driver, attempts 8
at 200ms {part}\n{INCREMENTS}, for 700ms
at 500ms disk n1 n2 sync 150ms\nat 600ms disk n1 n2 sync 1ms\nend 2s"
        )
    };
    let with_bug = |part: &str| scenario(part) + "\nbug retry-unknown-outcome";
    assert_no_alarm(&scenario("buffer t"));
    assert_verdict("exact-flushes", &with_bug("buffer t"), Outcome::Failed, "flushes committed");
    assert_verdict(
        "exact-counters",
        &with_bug("salt t, key 1"),
        Outcome::Failed,
        "more than the requested",
    );
}

#[test]
fn the_copies_of_a_reference_table_count_once() {
    let setup = "create table t (created_at int) shard by reference; insert into t values (0)";
    assert_verdict(
        "safe-expiry",
        &with_parts(setup, "expire t, ttl 200ms"),
        Outcome::Held,
        "1 deleted row",
    );
}
