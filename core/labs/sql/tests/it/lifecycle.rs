//! Sagas, row expiry and partition retention under faults.

use crate::LABS;
use shardlab_runtime::scenario;
use shardlab_testkit::{SeedReport, counters, run_headless, scale, sweep, violations};

/// Clock faults are left out, because ages depend on the clocks.
const FAULTS: &str = r#"sql 3 shards, 3 machines, 3 replicas, 2 gateways, 1 worker
nemesis crash pause partition lose duplicate reorder, from 600ms, every 300ms..700ms, lasting 100ms..600ms, until 3s
every 700ms from 900ms until 3s crash worker1
every 700ms from 1s until 3100ms restart worker1
at 1200ms move s0 to g2
at 1800ms admin: run "alter cluster add shard"
end 9s
"#;

const SAGAS: &str = r#"at 0s workload 15/s, for 2s, id unique, "insert into orders (id) values (:id)",
  setup "create table orders (id int primary key, step int default 0, state text default 'running');"
  "create table effects (k int, id int, n int, check (n < 100 or id % 3 > 0))"
at 0s saga orders,
  step a "insert into effects values (1, :id, 1)", undo "insert into effects values (1, :id, -1)",
  step b "insert into effects values (2, :id, 10)", undo "insert into effects values (2, :id, -10)",
  step c "insert into effects values (3, :id, 100)", wait 100ms
at 8500ms wrong: run "select count(*) from orders o where (select sum(n) from effects e where e.id = o.id)"
  "is distinct from case when id % 3 > 0 then 111 else 0 end"
expect result(wrong) = 0
expect sagas-open = 0
expect atomic-sagas
"#;

const EXPIRY: &str = r#"at 0s workload 40/s, for 3s, k uniform of 20, t time,
  setup "create table t (id int primary key, created_at int)",
  "insert into t values (:k, :t) on conflict (id) do update set created_at = :t"
at 0s expire t, ttl 300ms, batch 3
at 8500ms remaining: run "select count(*) from t"
expect result(remaining) = 0
expect safe-expiry
"#;

const RETENTION: &str = r#"at 0s workload 40/s, for 3s, k uniform of 20, t time,
  setup "create table t (k int, ms int) partition by range (ms) every 500; create index on t (k)",
  70% "insert into t values (:k, :t)", 30% "update t set ms = :t where k = :k"
at 0s retention t, cold-after 300ms, drop-after 1s
every 400ms from 1s until 5s reader: run "select * from t where ms > 700"
at 8500ms remaining: run "select count(*) from t"
expect result(remaining) = 0
expect safe-retention
"#;

fn check_under_faults<const N: usize>(scenario: &str, coverage: [&'static str; N]) {
    let totals = sweep(&scale::seeds(3, 1..=100), |seed| {
        let session = run_headless(LABS, &format!("seed {seed}\n{FAULTS}{scenario}"));
        SeedReport { counts: counters(&session, coverage), violations: violations(&session) }
    });
    assert!(scale::is_replay() || totals.iter().all(|total| *total > 0), "{totals:?}");
}

#[test]
fn each_saga_step_takes_effect_once() {
    check_under_faults(SAGAS, ["sagas-completed", "sagas-compensated"]);
}

#[test]
fn all_rows_expire_but_none_early() {
    check_under_faults(EXPIRY, ["expired-rows"]);
}

#[test]
fn all_partitions_are_dropped_but_none_early() {
    check_under_faults(RETENTION, ["dropped-rows"]);
}

#[test]
fn impossible_settings_are_explained() {
    for (command, advice) in [
        ("saga t", "a step"),
        ("saga t, undo \"select 1\"", "must follow"),
        ("saga t, step a \"commit\"", "one transaction"),
        ("expire t", "a lifetime"),
        ("expire t, ttl 1s", "1 worker"),
        ("retention t, cold-after 2 days, drop-after 1 day", "shorter"),
    ] {
        let diagnostics = scenario::parse(LABS, &format!("sql 2 shards\n{command}")).diagnostics;
        assert!(
            diagnostics.iter().any(|diagnostic| diagnostic.message.contains(advice)),
            "{diagnostics:?}"
        );
    }
}
