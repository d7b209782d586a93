//! Statements on one shard, column migrations, backups, and the DDL that parts refuse.

use crate::LABS;
use crate::cases::{ACCOUNTS, check};
use crate::cluster::completed_statements;
use crate::part_failures::assert_alert;
use shardlab_runtime::session::Session;
use shardlab_sql::{Cluster, Dialect, Settings, SqlState};
use shardlab_testkit::{SeedReport, counters, run_headless, run_to_end, scale, sweep, violations};

const CLUSTER: &str = "sql 8 shards, 3 groups, 3 machines, 3 replicas, 2 gateways, 1 worker";
const FAULTS: &str = "nemesis mix, from 1s, every 150ms..500ms, lasting 100ms..1200ms, until 4s";

#[test]
fn on_shard_confines_reads_and_writes_but_not_schema_changes() {
    let missing = Err(SqlState::UndefinedColumn);
    let mut cluster = Cluster::new(Settings { shards: 2, ..Settings::default() });
    for (sql, expected) in [
        ("create table t (id int primary key, a int) shard by range (id) at (11)", Ok(0)),
        ("insert into t select i, i from generate_series(1, 30) as i", Ok(0)),
        ("on shard s0 alter table t add b int", Err(SqlState::FeatureNotSupported)),
        ("select b from t where id = 1", missing),
        // Saved links may use this older spelling of ADD.
        ("alter table t reserve b int", Ok(0)),
        ("select b from t where id = 1", Ok(1)),
        // These two match the cached plan.
        ("select b from t where id = 20", Ok(1)),
        ("on shard s1 select b from t where id = 1", Ok(0)),
        ("on shard s0 update t set b = a returning b", Ok(10)),
        ("on shard s0 alter table t drop a", Err(SqlState::FeatureNotSupported)),
        ("on shard s1 select a from t", Ok(20)),
        ("on shard s2 select a from t", Err(SqlState::UndefinedObject)),
        ("alter table t drop a", Ok(0)),
        ("on shard s1 select a from t", missing),
        ("alter table t add a int", Ok(0)),
        ("select a from t", Ok(30)),
    ] {
        let result =
            cluster.run(sql).map(|replies| replies[0].rows.len()).map_err(|error| error.state);
        assert_eq!(result, expected, "{sql}");
    }
}

#[test]
fn a_shard_keeps_its_schema_when_it_moves() {
    check(&format!(
        r#"sql 4 shards
        {ACCOUNTS}
        at 200ms ann: run "alter table a add w int default 7"
        at 300ms move s0 to g2
        at 1s bob: run "select w from a where id = 1"
        at 1s workload 5 transactions, "select w from a where id = 1"
        end 2s
        expect shard-moves = 1
        expect result(bob) = 7
        expect failed = 0"#
    ));
}

#[test]
fn a_migration_moves_not_null_to_the_new_column() {
    let session = check(
        r#"sql 3 shards, 1 worker
        at 0s ann: run "create table t (id int primary key, a int not null)"
        workload 100/s, from 200ms, for 1200ms, id unique,
          add "insert into t (id, a) values (:id, 1)"
        at 400ms migrate-column t, old a, new "b bigint"
        at 1500ms workload 1 transactions, blank "insert into t (id) values (-1)"
        at 1700ms bob: run "select sum(b) from t"
        end 1800ms
        expect columns-agree
        expect contracted-shards = 3
        expect result(bob) = commits(add)
        expect commits(blank) = 0
        expect failed = 1"#,
    );
    assert_alert(&session, "null value in column \"b\"");
}

#[test]
fn a_migration_waits_for_buffered_increments() {
    // The second worker separates the two parts, and a removed buffer still has to flush.
    for (workers, removal) in [(1, ""), (2, ""), (1, "at 450ms remove-part buffer t")] {
        check(&format!(
            r#"sql 3 shards, {workers} workers
            at 0s ann: run "create table t (id int primary key, a int); insert into t values (1, 0)"
            workload 50/s, from 300ms, for 2s, like "update t set a = a + 1 where id = 1"
            buffer t, flush 800ms
            {removal}
            at 500ms migrate-column t, old a, new "b bigint"
            at 3500ms bob: run "select b from t"
            end 3600ms
            expect result(bob) = commits(like)
            expect failed = 0
            expect columns-agree
            expect exact-flushes
            expect contracted-shards = 3"#
        ));
    }
}

#[test]
fn a_migration_renames_no_type_or_keyword() {
    for (old, value) in [
        ("text", "length(text::text)"),
        ("year", "year * extract(year from date '0001-05-01')"),
        ("a", "(select a from (select 1 as a) x join (values (1)) y (a) using (a))"),
    ] {
        check(&format!(
            r#"sql 2 shards, 1 worker
            at 0s ann: run "create table t (id int primary key, {old} int, c int)"
            at 0s ann: run "insert into t values (1, 1, 0)"
            at 200ms migrate-column t, old {old}, new "month bigint"
            workload 20/s, from 900ms, for 200ms, "update t set c = {value}"
            at 1300ms bob: run "select c from t"
            end 1400ms
            expect result(bob) = 1"#
        ));
    }
}

#[test]
fn an_application_that_was_idle_casts_its_first_dual_write() {
    check(
        r#"sql 2 shards, 1 worker
        at 0s ann: run "create table t (id int primary key, a text)"
        at 200ms migrate-column t, old a, new "b int", steps "expand dual-write"
        workload 20/s, from 900ms, for 200ms, "update t set a = id::text"
        end 1200ms
        expect failed = 0"#,
    );
}

#[test]
fn impossible_settings_are_explained() {
    for (command, advice) in [
        ("migrate-column t, old a", "two different columns"),
        ("migrate-column t, old a, new \"b int not null\"", "without constraints"),
        ("migrate-column t, old a, new \"b int\", steps backfill", "must follow"),
        ("migrate-column t, old a, new \"b int\", steps \"stop-old read-new\"", "must precede"),
        ("backup t, discrepancy \"delete from t\"", "one SELECT"),
        ("backup t", "1 worker"),
    ] {
        let errors = Session::open(LABS, &format!("sql 2 shards\n{command}")).diagnostics();
        assert!(errors.iter().any(|error| error.message.contains(advice)), "{command}: {errors:?}");
    }
}

/// Runs a scenario under random faults. Each `coverage` metric must be positive for some seed.
fn sweep_faults(scenario: &str, coverage: [&'static str; 2]) {
    let totals = sweep(&scale::seeds(3, 1..=100), |seed| {
        let session = run_headless(LABS, &format!("seed {seed}\n{CLUSTER}\n{FAULTS}\n{scenario}"));
        SeedReport { counts: counters(&session, coverage), violations: violations(&session) }
    });
    assert!(scale::is_replay() || totals.iter().all(|total| *total > 0), "{totals:?}");
}

/// The column `twin` gets the same writes as `a`, but is not migrated.
const MIGRATION: &str = r#"
workload 30/s, 6 clients, for 9s, k uniform of 80, n unique from 100,
  setup "create table t (id int primary key, a int, twin int);"
    "insert into t select i, i, i from generate_series(1, 80) as i",
  40% "update t set a = coalesce(a, 0) + 1, twin = twin + 1 where id = :k",
  20% "select a from t where id = :k; update t set twin = :n, a = :n where id = :k",
  20% "insert into t (id, a, twin) values (:n, 1, 1), (-:n, (2), 2)",
  20% "insert into t (a, id, twin) values (0, :k, 0)"
    "on conflict (id) do update set a = t.a + 2, twin = t.twin + 2"
at 900ms migrate-column t, old a, new "b bigint", wave 2, batch 4
at 1100ms move s1 to g1
when backfill-started crash worker1
after 200ms restart worker1
at 13s last: run "select count(*) from t where b is distinct from twin"
end 14s
expect columns-agree
expect missing-column-errors = 0
expect contracted-shards = 8
expect result(last) = 0
"#;

#[test]
fn a_migration_completes_under_faults() {
    sweep_faults(MIGRATION, ["schema-change-retries", "backfilled-rows"]);
}

const BACKUP: &str = r#"
workload bank, 40 accounts, 30/s, 6 clients, for 7s
at 1s backup bank, stagger 150ms, discrepancy "select sum(balance) - 40000 from bank"
at 1300ms move s7 to g1
end 10s
expect consistent-backups
expect restore-discrepancy = 0
expect restored-rows = 40
"#;

#[test]
fn a_backup_is_consistent_under_faults() {
    sweep_faults(BACKUP, ["failed", "pinned-versions"]);
}

#[test]
fn a_backup_notices_a_connection_lost_between_shards() {
    check(&format!(
        "sql 8 shards, 1 worker\nat 1500ms crash gateway\nafter 5ms restart gateway{BACKUP}"
    ));
}

const TWO_SHARDS: &str = r#"sql 2 shards, 1 worker
at 50ms ann: run "create table t (id int primary key); insert into t values (1)"
end 3s
"#;

#[test]
fn a_backup_pauses_only_between_shards() {
    for options in ["stagger 1s", "per-shard, stagger 1s"] {
        check(&format!(
            "{TWO_SHARDS}at 500ms backup t, {options}\nexpect backup-time in 1s..1200ms"
        ));
    }
}

#[test]
fn a_backup_names_a_table_that_stays_missing() {
    let scenario = format!("{TWO_SHARDS}at 500ms backup t, including \"typo\"");
    assert_alert(&run_to_end(LABS, &scenario), "waiting for a table: relation \"typo\"");
}

const SALT: &str = "salt t, counter v, key 1";
const COPY: &str = "copy t, key 1";
const CONSUMER: &str = r#"consumer c, from t, apply "delete from u where id = 0""#;
const STANDBY: &str = "standby c, from t, into u";

/// Gives `command` once `part` is at work, and checks that it has started no job.
fn assert_refused(part: &str, command: &str, reason: &str) {
    let session = check(&format!(
        r#"sql 2 shards, 1 worker
        at 0s ann: run "create table t (id int primary key, v int) shard by range (id) at (9)"
        at 0s ann: run "create table u (id int primary key, v int) shard by range (id) at (0)"
        at 0s ann: run "insert into t values (1, 0)"
        at 200ms {part}
        workload 20/s, from 300ms, for 300ms, "update t set v = v + 1 where id = 1"
        at 700ms {command}
        at 850ms ann: run "show jobs"
        end 900ms"#
    ));
    assert_alert(&session, reason);
    let statements = completed_statements(&session);
    let listing = statements.last().and_then(|last| last.outcome.result.reply()).expect("jobs");
    for client in listing.rows.iter().filter_map(|job| job.last()) {
        let client = client.to_text(Dialect::Postgres);
        assert!(client != "bob" && client != "client 0", "{part}: {command}");
    }
}

#[test]
fn a_set_up_cannot_break_a_part() {
    let cases = [
        (CONSUMER, "drop changefeed c_feed", "`consumer c` uses it"),
        (SALT, "alter table t rename v to w", "alter that table first"),
        ("buffer t", "alter table t drop v", "`buffer t` uses it"),
        (STANDBY, "alter table u shard by hash (id)", "while a standby is deployed"),
    ];
    scale::par_map(&cases, |(part, sql, reason)| {
        assert_refused(part, &format!(r#"workload 1/s, "select 1", setup "{sql}""#), reason);
    });
}

#[test]
fn a_set_up_can_place_the_tables_for_which_a_standby_waits() {
    check(&format!(
        r#"sql 2 shards, 1 worker
        {STANDBY}
        workload 1 transactions, add "insert into t values (1)",
          setup "create table t (id int primary key); create table u (id int primary key)",
          setup "alter table t shard by range (id) at (9)",
          setup "alter table u shard by range (id) at (0)"
        end 1s
        expect commits(add) = 1"#
    ));
}

#[test]
fn the_relations_of_a_part_cannot_be_changed_under_it() {
    let cases = [
        (SALT, "drop table t_salts", "drop both tables"),
        (SALT, "truncate t_salts", "truncate both tables"),
        (SALT, "alter table t_salts add x int", "can only follow"),
        (SALT, "alter table t_salts rename salt to s", "can only follow"),
        (SALT, "create unique index on t_salts (salt, v)", "`salt t` uses it"),
        (COPY, "drop table t_copies", "drop both tables"),
        (COPY, "alter table t_copies alter v type int using 7", "can only follow"),
        (CONSUMER, "truncate c_cursor", "`consumer c` uses it"),
        (STANDBY, "alter table c_cursor add x int", "`standby c` uses it"),
        (r#"migrate-column t, old v, new "w int""#, "drop table schema_migrations", "uses it"),
    ];
    scale::par_map(&cases, |(part, sql, reason)| {
        assert_refused(part, &format!(r#"bob: run "{sql}""#), reason);
    });
}

/// The set-up loses its gateway while job 3 waits for Ann. Whatever becomes of that job and of
/// Bob's, `v` must be doubled exactly once.
#[test]
fn a_set_up_tells_its_own_job_from_those_of_others() {
    let many_jobs =
        Vec::from_iter((0..17).map(|number| format!("create sequence q{number};"))).concat();
    let cases = [
        "alter table u add a int".to_string(),
        "alter table u add a int; cancel job 3".to_string(),
        format!("{many_jobs} cancel job 3"),
    ];
    scale::par_map(&cases, |others| {
        check(&format!(
            r#"sql 2 shards, 2 gateways
            at 0s ann: run "create table t (id int primary key, v int); create table u (id int)"
            at 0s ann: run "insert into t values (1, 1)"
            at 200ms ann: run "begin; update t set v = 1"
            at 300ms workload 1/s, "select 1", setup "alter table t alter v type int using v * 2"
            at 400ms crash gateway2
            at 450ms restart gateway2
            at 700ms bob: run "{others}"
            at 1500ms ann: run "commit"
            at 3500ms last: run "select v from t"
            end 3600ms
            expect failed(bob) = 0
            expect result(last) = 2"#
        ));
    });
}
