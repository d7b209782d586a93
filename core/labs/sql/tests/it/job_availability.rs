//! A schema change waits only for what it needs, and delays only what it touches.

use shardlab_base::{Duration, Time};
use shardlab_lab_sql::Process;
use shardlab_runtime::session::Session;
use shardlab_testkit::run;
use shardlab_workload::Outcome;

use crate::LABS;
use crate::cases::check;
use crate::job_support::{attempts, job_reports, job_state, last_statement};

/// Asserts that the client's last statement succeeded, and returns the time at which it did.
#[track_caller]
pub(crate) fn success_time(session: &Session, client: &str) -> Time {
    let statement = last_statement(session, client);
    let result = &statement.outcome.result;
    assert!(result.reply().is_some(), "{client} got {result:?} in\n{}", session.text());
    statement.at
}

#[test]
fn create_table_does_not_wait_for_readers_of_other_tables() {
    check(
        r#"sql 2 shards
        at 50ms ann: run "create table other (id int primary key); create table t (id int primary key)"
        workload 20/s, 8 clients, from 500ms, for 40s, "select * from t where id = 1"
        every 10s from 1s until 40s r1: run "commit; begin; select * from other"
        every 10s from 6s until 40s r2: run "commit; begin; select * from other"
        at 6500ms adm: run "create table unrelated (id int); select 1"
        end 41s
        expect longest-commit-gap < 600ms
        expect query-time(adm) < 1s
        expect result(adm) = 1"#,
    );
}

#[test]
fn periodic_ddl_does_not_keep_a_shard_from_moving() {
    check(
        r#"sql created: 2 shards
        sql altered: 2 shards
        at 100ms ann: run "create table t as select i from generate_series(1, 2000) i"
        at 500ms throttle-moves 20kB/s
        at 1s move s0 to g2
        every 500ms from 1100ms until 8s created.adm: run "create table u (id int); drop table u"
        every 500ms from 1100ms until 8s altered.adm: run "alter table t add c int; alter table t drop c"
        at 7s bob: run "select count(*) from t"
        end 8s
        expect shard-moves(created) = 1
        expect shard-moves(altered) = 1
        expect result(bob) = 2000"#,
    );
}

#[test]
fn a_shard_moves_although_its_table_is_replaced_faster_than_it_is_copied() {
    check(
        r#"sql renamed: 2 shards
        sql rewritten: 2 shards
        at 100ms ann: run "create table t as select i, 0 as n from generate_series(1, 400) i"
        at 500ms throttle-moves 5kB/s
        at 1s move s0 to g2
        every 500ms from 1100ms until 25s renamed.adm: run "alter table t rename to u; alter table u rename to t"
        every 500ms from 1100ms until 25s rewritten.adm: run "alter table t alter n type int using n + 1"
        at 24400ms bob: run "select count(*) from t"
        end 25s
        expect shard-moves(renamed) = 1
        expect shard-moves(rewritten) = 1
        expect result(bob) = 400"#,
    );
}

#[test]
fn ddl_does_not_spread_the_outage_of_a_shard() {
    check(
        r#"sql 4 shards
        workload 200/s, 256 clients, from 500ms, for 5s, k uniform of 10,
        setup "create table t (id int primary key, v int) shard by range (id) at (100, 200, 300); insert into t select i, 0 from generate_series(1, 400) i",
        90% live "update t set v = v + 1 where id = :k",
        10% dead "update t set v = v + 1 where id = 100 + :k"
        at 1s crash n2
        at 2s adm: run "create table unrelated (id int)"
        end 6s
        expect p99(live) < 100ms"#,
    );
}

#[test]
fn a_large_index_build_does_not_stop_other_tables() {
    let session = check(
        r#"sql 4 shards, row 20us
        at 50ms ann: run "create table big (id int primary key, v int); create table t (id int primary key); insert into big select i, i from generate_series(1, 20000) i"
        workload 50/s, 8 clients, from 3s, for 3s, "select * from t where id = 1"
        at 3500ms adm: run "create index concurrently on big (v) global"
        end 6s
        expect longest-commit-gap < 300ms
        expect statement-timeouts(adm) = 0"#,
    );
    success_time(&session, "adm");
}

/// No two requests touch the same row, so even a retry would be the fault of the job. SERIALIZABLE
/// may abort transactions that do not conflict, so its clients are allowed to retry.
fn build_indexes_under_writes(isolation: &str) {
    for index in ["index", "unique index"] {
        let session = check(&format!(
            r#"sql 3 shards, 2 gateways, backfill 500/s
            at 50ms ann: run "create table t (id int primary key, v int); insert into t select i, i from generate_series(1, 400) i"
            workload 120/s, 32 clients, from 500ms, for 2800ms, isolation {isolation}, k unique,
            add "insert into t values (:k + 1000, :k + 1000)",
            change "update t set v = v + 2000 where id = :k; update t set v = v + 2000 where id = :k",
            remove "delete from t where id = :k"
            at 600ms ann: run "create {index} i on t (v) global"
            end 4s
            expect failed = 0
            expect consistent-indexes
            expect atomic-commits"#
        ));
        let (scenario, attempts) = (session.text(), attempts(&session));
        let build = Time(600_000)..success_time(&session, "ann");
        assert!(build.end < Time(3_300_000), "the build outlasts the writes in\n{scenario}");
        let concurrent = attempts.iter().filter(|attempt| build.contains(&attempt.arrived_at));
        assert!(concurrent.count() > 50, "too few writes during the build in\n{scenario}");
        for attempt in attempts {
            let may_retry =
                isolation == "serializable" && matches!(attempt.outcome, Outcome::Retrying(_));
            assert!(may_retry || attempt.outcome == Outcome::Committed, "{attempt:?}\n{scenario}");
        }
    }
}

#[test]
fn an_index_build_fails_no_write_at_read_committed() {
    build_indexes_under_writes("read committed");
}

#[test]
fn an_index_build_fails_no_write_at_repeatable_read() {
    build_indexes_under_writes("repeatable read");
}

#[test]
fn an_index_build_fails_no_write_at_serializable() {
    build_indexes_under_writes("serializable");
}

/// The job waits for `early` before its cut-over. Meanwhile `late` writes a moving row that the
/// workload never uses, and so keeps the cut-over open for long enough to measure it.
#[test]
fn a_cut_over_delays_only_the_keys_that_move() {
    let session = check(
        r#"sql 1 shard, 2 gateways
        at 50ms ann: run "create table t (tenant int, id int, v int, primary key (tenant, id)) shard by hash (tenant)"
        at 50ms ann: run "insert into t select 6 + i % 2, i / 2, 0 from generate_series(0, 999) i"
        workload 200/s, 128 clients, from 800ms, for 1500ms, isolation read committed, k unique,
        moving "update t set v = v + 1 where tenant = 7 and id = :k",
        staying "update t set v = v + 1 where tenant = 6 and id = :k"
        at 900ms early: run "begin; update t set v = 1 where tenant = 6 and id = 0"
        at 1s ann: run "alter table t isolate tenant 7"
        at 1500ms late: run "begin; update t set v = 1 where tenant = 7 and id = 0"
        at 1550ms early: run "commit"
        at 1900ms late: run "commit"
        end 3s
        expect failed = 0
        expect rows-migrated >= 500
        expect atomic-commits"#,
    );
    assert!(success_time(&session, "ann") > success_time(&session, "late"), "{}", session.text());
    let attempts = attempts(&session);
    let [moving, staying] = ["moving", "staying"].map(|kind| {
        let of_kind = attempts.iter().filter(|attempt| &*attempt.kind == kind);
        of_kind.map(|attempt| attempt.latency).max().expect("requests of each kind")
    });
    assert!(
        moving > Duration::millis(75) && staying < Duration::millis(25),
        "moving keys took up to {moving:?}, and others {staying:?}, in\n{}",
        session.text()
    );
}

/// Only `bob` is connected to `gateway2`, whose leases outlive it by about a second.
#[test]
fn a_dead_gateway_delays_only_changes_to_the_tables_that_it_leased() {
    let session = check(
        r#"sql 2 shards, 2 gateways
        at 50ms ann: run "create table leased (id int primary key, v int); create table free (id int primary key, v int)"
        at 500ms bob: run "insert into leased values (1, 1)"
        at 600ms eve: run "insert into free values (1, 1)"
        at 1s crash gateway2
        at 1010ms ann: run "create index on leased (v) global"
        at 1050ms eve: run "create index on free (v) global; alter table free add w int; update leased set v = 2"
        end 4s
        expect consistent-indexes"#,
    );
    let [free, leased] = ["eve", "ann"].map(|client| success_time(&session, client));
    assert!((Time(1_050_000)..Time(1_400_000)).contains(&free), "{free:?}\n{}", session.text());
    assert!(leased > Time(1_800_000), "{leased:?}\n{}", session.text());
}

#[test]
fn a_dead_shard_delays_only_changes_to_the_tables_that_it_stores() {
    let session = check(
        r#"sql 2 shards
        at 50ms ann: run "create table wide (id int primary key, v int) shard by range (id) at (2); insert into wide values (1, 1), (2, 2)"
        at 50ms ann: run "create table small (id int primary key, v int) shard by none; insert into small values (1, 1)"
        at 1s crash n2
        at 1010ms ann: run "create index on wide (v)"
        at 1100ms eve: run "create index on small (v); alter table small add w int; create view w as select id from small; update wide set v = 3 where id = 1; select 1"
        at 3s restart n2
        at 6s ops: run "show jobs"
        end 6100ms
        expect result(eve) = 1
        expect consistent-indexes"#,
    );
    let scenario = session.text();
    assert!(success_time(&session, "eve") < Time(1_400_000), "{scenario}");
    assert!(
        job_reports(&session, 3).iter().any(|report| report.at > Time(3_000_000)),
        "{scenario}"
    );
    for job in 3..=6 {
        assert_eq!(job_state(&session, job).as_deref(), Some("succeeded"), "{job} in\n{scenario}");
    }
}

/// The distance between the oldest and the newest version that gateways lease of the table `t`.
fn lease_spread(session: &Session) -> u32 {
    let view = session.lab_views::<Process>().next().expect("a SQL cluster");
    let mut versions = Vec::new();
    for node in view.cluster.nodes() {
        let Some(Process::Gateway(gateway)) = view.cluster.machine(node) else { continue };
        let Some(table) = gateway.engine().catalog().tables.get("t") else { continue };
        let leases = gateway.engine().leases().into_iter().map(|reported| reported.lease);
        let on_table = leases.filter(|lease| lease.table == table.created_at);
        versions.extend(on_table.map(|lease| lease.version));
    }
    versions.iter().max().unwrap_or(&0) - versions.iter().min().unwrap_or(&0)
}

/// Two clients keep overlapping transactions open. The planted bug shows that they would end up
/// several versions behind if the jobs did not wait.
#[test]
fn at_most_two_adjacent_versions_are_leased() {
    for (bug, expected_spread) in [("", 1..=1), ("bug allow-three-versions", 2..=u32::MAX)] {
        let scenario = format!(
            r#"sql 2 shards, 3 gateways
{bug}
at 50ms ann: run "create table t (id int primary key, v int); insert into t select i, i from generate_series(1, 20) i"
every 300ms from 200ms until 3500ms bob: run "rollback; begin; select v from t where id = 1"
every 300ms from 350ms until 3500ms eve: run "rollback; begin; select v from t where id = 2"
workload 50/s, 6 clients, from 400ms, for 3s, k uniform of 20, "update t set v = v + 100 where id = :k"
at 510ms ann: run "create unique index i on t (v) global; alter table t add w int; alter table t add check (v > 0); drop index i"
at 3600ms bob: run "rollback"
at 3600ms eve: run "rollback"
at 4400ms ann: run "show jobs"
end 4500ms"#
        );
        let mut session = run(LABS, &scenario);
        let mut spread = 0;
        for time in (500_000..4_500_000).step_by(250) {
            session.seek(Time(time));
            spread = spread.max(lease_spread(&session));
        }
        assert!(expected_spread.contains(&spread), "leases were {spread} apart in\n{scenario}");
        if bug.is_empty() {
            assert_eq!(job_state(&session, 5).as_deref(), Some("succeeded"), "{scenario}");
        }
    }
}
