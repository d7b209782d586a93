//! Change feed consumers and standbys. Queries check the derived tables, besides the invariants.

use crate::LABS;
use shardlab_runtime::scenario;
use shardlab_testkit::{
    SeedReport, assert_holds, counters, run_headless, scale, sweep, violations,
};

const WORKLOAD: &str = r#"workload 40/s, 8 clients, id uniform of 30, k uniform of 5,
  50% "insert into t values (:id, :k) on conflict (id) do update set k = :k",
  30% "update t set k = k + 1 where id in (:id, :k)",
  20% "delete from t where id = :id""#;

const NEMESIS: &str = "nemesis mix, from 500ms, every 200ms..600ms, lasting 100ms..900ms, until 3s";

#[test]
fn read_table_is_exact_after_faults_and_resharding() {
    const RESHARDINGS: [&str; 3] = [
        "alter cluster add shard",
        "alter table t shard by hash (k)",
        "alter cluster split shard s2",
    ];
    sweep(&scale::seeds(3, 1..=100), |seed| {
        let (crash, resharding) = (600 + seed * 137 % 2_000, RESHARDINGS[seed as usize % 3]);
        let workers = 1 + seed % 2;
        let text = format!(
            r#"seed {seed}
sql 3 shards, 3 machines, 3 replicas, 2 gateways, {workers} workers
{WORKLOAD}, setup "create table t (id int primary key, k int); create table sums (k int primary key, n int)"
at 300ms consumer c, from t, poll 40ms, batch 4,
  apply "with d as (select k, id from inserted union all select k, -id from deleted)"
  "insert into sums select k, sum(id) from d group by k on conflict (k) do update set n = sums.n + excluded.n"
{NEMESIS}
at {crash}ms crash worker1
after 200ms restart worker1
at 900ms admin: run "{resharding}"
at 4s workload off
at 8s ann: run "select count(*) from (select k, sum(id) as n from t group by k) a"
  "full join sums b on a.k = b.k where coalesce(a.n, 0) <> coalesce(b.n, 0)"
end 8500ms
expect exactly-once-effects
expect result(ann) = 0
expect consumer-backlog = 0
expect changes-applied > 5
"#
        );
        SeedReport { counts: [0; 0], violations: violations(&run_headless(LABS, &text)) }
    });
}

#[test]
fn standby_is_consistent_and_takes_over_after_faults() {
    let [lost] = sweep(&scale::seeds(3, 1..=100), |seed| {
        let text = format!(
            r#"seed {seed}
sql 4 shards, 2 gateways, 1 worker, timeout 300ms
{WORKLOAD}, setup "create table t (id int primary key, k int) shard by range (id) at (15);"
  "create table u (id int primary key, k int) shard by range (id) at (-1, 0, 10)"
standby spare, from t, into u, batch 4, poll 150ms, promote-after 700ms
{NEMESIS}
at 5s crash n1
at 6500ms restart n1
at 7s workload off
end 9s
expect consistent-standby
expect standby-promotions = 1
expect standby-recovery-time < 4s
"#
        );
        let session = run_headless(LABS, &text);
        SeedReport {
            counts: counters(&session, ["standby-lost-writes"]),
            violations: violations(&session),
        }
    });
    assert!(scale::is_replay() || lost > 0);
}

#[test]
fn lost_writes_are_the_acknowledged_rows_that_the_copy_lacks() {
    let text = r#"sql 2 shards, 1 worker, timeout 300ms
workload 100/s, 64 clients, for 2s, "insert into t values (:id)", id unique,
  setup "create table t (id int primary key) shard by range (id) at (9999);"
  "create table u (id int primary key) shard by range (id) at (0)"
standby spare, from t, into u, promote-after 300ms
at 700ms crash worker1
at 1s crash n1
at 3s ann: run "select count(*) from u where id > 0"
end 3500ms
"#;
    let [acknowledged, lost] =
        counters(&run_headless(LABS, text), ["commits", "standby-lost-writes"]);
    assert!(lost > 10);
    assert_holds(&run_headless(
        LABS,
        &format!("{text}expect result(ann) = {}\n", acknowledged - lost),
    ));
}

#[test]
fn values_survive_the_feed_and_a_gateway_outage_promotes_nothing() {
    let columns =
        "(a bigint, b text, c numeric(8, 2), d date, e boolean, f real, primary key (a, b))";
    let text = format!(
        r#"sql 2 shards, 1 worker
at 0s ann: run "create table t {columns}; create table u {columns};"
  "insert into t values (1, '', 1.50, '2024-02-29', true, 0.1), (2, 'x', null, null, null, null)"
at 300ms standby spare, from t, into u, promote-after 300ms
at 600ms ann: run "insert into t values (-5000000000, e'it''s, \x22(a)\x22\n', -2, null, false, 1e30);"
  "insert into t (a, b) values (1, 'x')"
at 900ms ann: run "update t set c = 3 where b = '' or a = 2"
at 1200ms crash gateway
at 2s restart gateway
at 3s bob: run "select count(*) from (select * from t intersect select * from u) same"
end 3200ms
expect result(bob) = 4
expect consistent-standby
expect standby-promotions = 0
"#
    );
    assert_holds(&run_headless(LABS, &text));
}

#[test]
fn leading_byte_order_mark_is_data() {
    let text = r#"sql 2 shards, 1 worker
at 100ms ann: run "create table t (name text primary key); create table u (name text primary key)"
at 500ms consumer c, from t, apply "insert into u select name from inserted"
at 1500ms ann: run "insert into t values (chr(65279) || 'a')"
at 2500ms bob: run "select length(name) from u"
end 3s
expect result(bob) = 2
"#;
    assert_holds(&run_headless(LABS, text));
}

#[test]
fn failover_keeps_a_column_that_is_named_like_its_table() {
    let text = r#"sql 2 shards, 1 worker, timeout 300ms
workload 20/s, "insert into likes (id, likes) values (:id, 1) returning likes.likes", id unique,
  setup "create table likes (id int primary key, likes int) shard by range (id) at (9999);"
  "create table u (id int primary key, likes int) shard by range (id) at (0)"
standby spare, from likes, into u, promote-after 300ms
at 1s crash n1
end 3s
expect standby-recovery-time < 1s
"#;
    assert_holds(&run_headless(LABS, text));
}

#[test]
fn values_stay_in_their_columns_when_another_is_replaced() {
    for faults in ["", "at 800ms crash worker1\nat 1500ms restart worker1"] {
        let text = format!(
            r#"sql 2 shards, 1 worker
at 0s ann: run "create table t (id int primary key, x int, a int); create table u (a int)"
at 300ms consumer c, from t, poll 500ms, apply "insert into u select a from inserted"
at 1s ann: run "insert into t values (1, 10, 20); alter table t drop x, add y int;"
  "insert into t values (2, 2, 3)"
{faults}
at 2500ms bob: run "select coalesce(sum(a), 0) from u"
end 3s
expect result(bob) = 22
"#
        );
        assert_holds(&run_headless(LABS, &text));
    }
}

#[test]
fn one_fetch_may_span_several_schema_changes() {
    let text = r#"sql 2 shards, 1 worker
at 0s ann: run "create table t (a int primary key); create table u (a int)"
at 300ms consumer c, from t, poll 1s, apply "insert into u select a from inserted"
at 700ms ann: run "insert into t values (1); alter table t add b int; insert into t values (2, 0);"
  "alter table t add c int; insert into t values (4, 0, 0); create table other (a int)"
at 2800ms bob: run "select sum(a) from u"
end 3s
expect result(bob) = 7
"#;
    assert_holds(&run_headless(LABS, text));
}

#[test]
fn feed_of_another_table_is_not_consumed() {
    let text = r#"sql 2 shards, 1 worker
at 0s ann: run "create table t (id int primary key); create table u (id int primary key);"
  "create table v (id int primary key); create changefeed c_feed for v"
at 300ms consumer c, from t, apply "insert into u select id from inserted"
at 1500ms ann: run "insert into v values (1)"
at 2500ms bob: run "select count(*) from u"
end 3s
expect result(bob) = 0
"#;
    assert_holds(&run_headless(LABS, text));
}

#[test]
fn error_that_returns_after_a_commit_is_reported_again() {
    let text = r#"sql 2 shards, 1 worker
at 0s ann: run "create table t (id int); create table u (id int primary key); insert into u values (1)"
at 300ms consumer c, from t, apply "insert into u select id from inserted"
at 600ms ann: run "insert into t values (1)"
at 1s ann: run "delete from u"
at 2s ann: run "insert into t values (1)"
end 2500ms
"#;
    let alerts = run_headless(LABS, text).alerts();
    assert!(alerts.iter().any(|alert| alert.text.contains("(and 1 similar)")), "{alerts:?}");
}

#[test]
fn impossible_settings_are_explained() {
    for (part, expected) in [
        ("consumer c, from t", "apply"),
        ("consumer c, from t, apply \"commit\"", "only INSERT"),
        ("consumer c, from t, apply \"with deleted as (select 1) delete from u\"", "rename"),
        ("standby s, into u", "source table"),
        ("standby s, from t, into t", "second table"),
        ("standby s, from t, into u, worker 2", "2 workers"),
        ("standby s, from t, into u, cursor-shard 2", "last shard is 1"),
    ] {
        let errors =
            scenario::parse(LABS, &format!("sql 2 shards, 1 worker\n{part}\nend 1s\n")).diagnostics;
        assert!(errors.iter().any(|error| error.message.contains(expected)), "{part}: {errors:?}");
    }
}
