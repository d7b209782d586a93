//! Regression scenarios for the availability, scalability and accounting of the cluster.

use std::path::Path;

use shardlab_runtime::session::Session;
use shardlab_testkit::{assert_holds, files, run_headless, run_strict, scale};

use crate::LABS;

/// Four accounts, one per shard.
pub(crate) const ACCOUNTS: &str = "at 100ms ann: run \"create table a (id int primary key, v int) \
    shard by range (id) at (2, 3, 4); insert into a values (1, 100), (2, 100), (3, 100), (4, 100)\"";

/// Runs an indented scenario, which must meet its expectations without warnings.
#[track_caller]
pub(crate) fn check(scenario: &str) -> Session {
    let scenario = scenario.lines().map(str::trim).collect::<Vec<_>>().join("\n");
    // A statement continues after a comma, and its next line must be indented.
    let scenario = scenario.replace(",\n", ",\n  ");
    let session = run_strict(LABS, &scenario);
    assert_holds(&session);
    assert_eq!(session.runtime_warnings(), [], "{scenario}");
    session
}

/// Each file in `tests/regressions` explains the defect that it once showed.
#[test]
fn regression_scenarios_meet_their_expectations() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/regressions");
    scale::par_map(&files::scenarios(&directory), |case| {
        assert_holds(&run_headless(LABS, &case.text));
    });
}

#[test]
fn a_restarted_gateway_reuses_no_transaction_id() {
    check(&format!(
        r#"sql 4 shards
        {ACCOUNTS}
        at 200ms ann: run "begin; update a set v = 666 where id = 1"
        at 300ms crash gateway
        at 400ms restart gateway
        at 500ms bob: run "begin; update a set v = 101 where id = 1; commit"
        at 700ms eve: run "select v from a where id = 1"
        end 1s
        expect result(eve) = 101
        expect correct-results"#
    ));
}

#[test]
fn a_gateway_restart_leaves_no_half_transfer() {
    check(&format!(
        r#"sql 4 shards
        {ACCOUNTS}
        at 2s ann: run "begin; update a set v = v - 30 where id = 1"
        at 3s crash gateway
        at 4s restart gateway
        at 5s ann: run "update a set v = v + 30 where id = 2; commit"
        at 6s eve: run "select sum(v) from a"
        end 7s
        expect result(eve) = 400
        expect correct-results"#
    ));
}

#[test]
fn a_lock_wait_leaves_no_half_transfer() {
    check(&format!(
        r#"sql 4 shards
        {ACCOUNTS}
        at 1s ann: run "begin; select v from a where id = 1 for update"
        at 2s bob: run "begin; update a set v = v - 30 where id = 1"
        at 3s bob: run "update a set v = v + 30 where id = 2"
        at 5s ann: run "commit"
        at 6s bob: run "commit"
        at 7s eve: run "select sum(v) from a"
        end 8s
        expect result(eve) = 400
        expect correct-results"#
    ));
}

#[test]
fn a_dead_shard_does_not_stop_the_others() {
    check(
        r#"sql 4 shards, timeout 300ms
        at 100ms ann: run "create table a (id int, v int) shard by range (id) at (2, 3, 4); insert into a values (1, 100), (2, 100)"
        at 1s crash n2
        at 2s bob: run "insert into a values (2, 0)"
        every 500ms from 3s until 13s reader: run "select v from a where id = 1"
        every 500ms from 3s until 13s writer: run "insert into a values (3, 0)"
        end 14s
        expect statement-timeouts(reader) = 0
        expect statement-timeouts(writer) = 0"#,
    );
}

#[test]
fn a_shard_survives_one_of_three_replicas() {
    check(&format!(
        r#"sql 4 shards, 3 replicas, timeout 300ms
        {ACCOUNTS}
        at 1s crash n2
        at 2s bob: run "update a set v = 0 where id = 2"
        every 500ms from 3s until 13s reader: run "select v from a where id = 1"
        end 14s
        expect statement-timeouts(bob) = 0
        expect statement-timeouts(reader) = 0"#
    ));
}

#[test]
fn writes_run_concurrently() {
    check(
        r#"network latency 1ms
        sql 16 shards
        at 100ms ann: run "create table a (id serial, v int) shard by hash (id)"
        every 10ms from 1000ms until 4s w0: run "insert into a (v) values (1)"
        every 10ms from 1001ms until 4s w1: run "insert into a (v) values (1)"
        every 10ms from 1002ms until 4s w2: run "insert into a (v) values (1)"
        every 10ms from 1003ms until 4s w3: run "insert into a (v) values (1)"
        every 10ms from 1004ms until 4s w4: run "insert into a (v) values (1)"
        every 10ms from 1005ms until 4s w5: run "insert into a (v) values (1)"
        every 10ms from 1006ms until 4s w6: run "insert into a (v) values (1)"
        every 10ms from 1007ms until 4s w7: run "insert into a (v) values (1)"
        every 10ms from 1008ms until 4s w8: run "insert into a (v) values (1)"
        every 10ms from 1009ms until 4s w9: run "insert into a (v) values (1)"
        at 6s eve: run "select count(*) from a"
        end 7s
        expect statement-timeouts = 0
        expect result(eve) >= 3000"#,
    );
}

#[test]
fn a_wiped_replica_fails_no_query() {
    check(&format!(
        r#"sql 4 shards, 3 replicas
        {ACCOUNTS}
        at 1s wipe n1
        at 2s restart n1
        every 100ms from 10s until 13s eve: run "select sum(v) from a"
        end 14s
        expect correct-results
        expect failed = 0"#
    ));
}

#[test]
fn a_node_statement_keeps_the_row_cost() {
    check(
        r#"node message 1us
        sql 1 shard, row 10us
        at 100ms ann: run "create table a (id int); insert into a select i from generate_series(1, 20000) i"
        at 3s eve: run "select sum(id) from a"
        end 4s
        expect query-time(eve) >= 200ms"#,
    );
}

#[test]
fn errors_and_timeouts_are_counted() {
    check(&format!(
        r#"sql 4 shards
        {ACCOUNTS}
        every 100ms from 1s until 2s old: run "select gone from a"
        at 3s crash gateway
        every 100ms from 4s until 5s eve: run "select sum(v) from a"
        end 8s
        expect failed(old) >= 10
        expect statement-timeouts >= 10"#
    ));
}

#[test]
fn throughput_counts_writes() {
    check(&format!(
        r#"sql 4 shards
        {ACCOUNTS}
        every 10ms from 200ms until 5s w: run "update a set v = v + 1 where id = 1"
        end 5s
        expect statement-timeouts = 0
        expect throughput > 80/s"#
    ));
}

#[test]
fn the_gateway_pays_for_its_work() {
    check(
        r#"network latency 1ms
        sql 8 shards, timeout 20s
        at 100ms ann: run "create table a (id int, k int) shard by hash (id); insert into a select i, i from generate_series(1, 2000) i"
        at 1s one: run "set join_strategy = gateway; select count(*) from a x join a y on x.k < y.k"
        at 10s eight: run "set join_strategy = broadcast; select count(*) from a x join a y on x.k < y.k"
        end 20s
        expect query-time(eight) < query-time(one)"#,
    );
}

#[test]
fn writes_are_pushed_down() {
    check(
        r#"sql 8 shards
        at 100ms ann: run "create table a (id int, k int) shard by hash (id); insert into a select i, i from generate_series(1, 20000) i"
        at 1s upd: run "update a set k = k + 1"
        at 2s ddl: run "alter table a add column z int"
        end 3s
        expect rows-moved(upd) < 100
        expect rows-moved(ddl) < 100"#,
    );
}

#[test]
fn any_shard_serves_a_reference_table() {
    check(
        r#"sql 4 shards
        at 100ms ann: run "create table r (id int) shard by reference; insert into r values (1)"
        at 1s crash n1
        every 100ms from 2s until 3s eve: run "select count(*) from r"
        end 5s
        expect statement-timeouts(eve) = 0"#,
    );
}

/// n2 replaces n1 in a group with n3 and n5, whose votes it cannot get.
#[test]
fn a_drained_leader_gives_up_on_a_successor_that_cannot_be_elected() {
    check(
        r#"sql 2 shards, 2 groups, 3 replicas
        at 0s ann: run "create table t (id int primary key)"
        at 1s partition n2 | n3 n5
        at 2s drain n1
        end 6s
        expect elections < 9"#,
    );
}

#[test]
fn a_shard_reaches_a_group_whose_only_replica_is_about_to_move() {
    check(&format!(
        r#"sql 4 shards, 3 groups
        {ACCOUNTS}
        at 300ms crash n3
        at 500ms leave g1
        at 510ms drain n3
        at 1300ms restart n3
        at 9s eve: run "select sum(v) from a"
        expect result(eve) = 400
        expect cleaned-up"#
    ));
}
