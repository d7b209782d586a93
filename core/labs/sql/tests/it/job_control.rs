//! Jobs resume from their checkpoints, obey their throttles, and leave nothing behind when they are
//! cancelled or fail.

use shardlab_base::Time;
use shardlab_lab_sql::system::event::StatementResult;
use shardlab_runtime::session::Session;
use shardlab_sql::metadata::JobPhase;

use crate::cases::check;
use crate::cluster::client_results;
use crate::job_support::{
    FOREIGN_KEY, JobKind, REWRITE, SHARD_KEY_CHANGE, SPLIT, UNIQUE_INDEX, job_reports, job_state,
    last_statement,
};

/// Runs job 2 on `gateway` from 0.5 s. The job scans 400 rows, 20 in each round.
fn run_long_job(sql: &str, interference: &str) -> Session {
    let session = check(&format!(
        r#"sql 2 shards, 3 machines, 3 replicas, 2 gateways, backfill 200/s
        at 50ms ann: run "create table t (id int primary key, v int); insert into t select i, i from generate_series(1, 400) i"
        at 400ms bob: run "select 1"
        at 500ms ann: run "{sql}"
        every 400ms from 600ms until 4s bob: run "update t set v = v + 1000 where id in (1, 400)"
        {interference}
        at 9s ops: run "show jobs; select id from t where v = 200; select count(*) from t"
        end 9200ms
        expect result(ops) = 400
        expect correct-results
        expect cleaned-up"#
    ));
    assert_eq!(job_state(&session, 2).as_deref(), Some("succeeded"), "{}", session.text());
    session
}

fn resumes_from_the_checkpoint(sql: &str, phase: JobPhase, expectation: &str) {
    const CRASH: Time = Time(1_800_000);
    const ROWS_PER_ROUND: u64 = 20;
    const CONTROLLERS: &str = "controller1 controller2 controller3";
    for faults in [
        "crash gateway".into(),
        "crash controller1".into(),
        format!("crash gateway {CONTROLLERS}\nat 2s restart gateway {CONTROLLERS}"),
    ] {
        let session = run_long_job(sql, &format!("at {}us {faults}\n{expectation}", CRASH.0));
        let mut reports = job_reports(&session, 2);
        reports.retain(|report| report.progress.phase == phase);
        let context = format!("{reports:?}\n{}", session.text());
        let (before, after) = reports.split_at(reports.partition_point(|report| report.at < CRASH));
        let reached = before.last().expect(&context).progress.scanned_rows;
        assert!((100..350).contains(&reached), "the crash should come midway: {context}");
        let lowest = after.iter().map(|report| report.progress.scanned_rows).min().expect(&context);
        assert!(lowest + ROWS_PER_ROUND >= reached, "fell back to {lowest} rows: {context}");
        if faults.contains("gateway") {
            assert!(after.iter().any(|report| report.progress.resumptions > 0), "{context}");
        }
    }
}

const INDEX: &str = "create index on t (v) global";
const CONSTRAINT: &str = "alter table t add check (v > 0)";
const RESHARDING: &str = "alter table t shard by range (id) at (200)";

#[test]
fn a_backfill_resumes_from_its_checkpoint() {
    resumes_from_the_checkpoint(INDEX, JobPhase::Backfill, "expect consistent-indexes");
}

#[test]
fn a_validation_resumes_from_its_checkpoint() {
    resumes_from_the_checkpoint(CONSTRAINT, JobPhase::Validate, "");
}

#[test]
fn a_resharding_resumes_from_its_checkpoint() {
    resumes_from_the_checkpoint(RESHARDING, JobPhase::Copy, "");
}

#[test]
fn a_running_job_follows_its_throttle() {
    for sql in [INDEX, CONSTRAINT, RESHARDING, "alter table t alter column v type bigint"] {
        let session = run_long_job(
            sql,
            r#"at 1700ms ops: run "alter job 2 throttle 40"
            at 3s ops: run "alter job 2 throttle off""#,
        );
        let reports = job_reports(&session, 2);
        let scanned_by = |time_ms: u64| {
            let earlier = reports.iter().filter(|report| report.at <= Time(time_ms * 1_000));
            earlier.map(|report| report.progress.scanned_rows).max().unwrap_or(0)
        };
        // The rounds themselves take time too, so a job stays somewhat below its throttle.
        for (from_ms, expected) in [(700, 140..=220), (2_000, 24..=44)] {
            let rows = scanned_by(from_ms + 1_000) - scanned_by(from_ms);
            assert!(expected.contains(&rows), "{rows}/s from {from_ms} ms in\n{}", session.text());
        }
        assert!(last_statement(&session, "ann").at < Time(3_700_000), "{}", session.text());
    }
}

/// Runs the script of job 3. Afterwards, `eve` probes for the change and `dan` repeats it.
fn run_and_repeat(kind: &JobKind, script: &str) -> Session {
    let JobKind { sql, probe, .. } = kind;
    check(&format!(
        r#"sql 3 shards, 2 gateways
        network latency 1ms
        at 50ms ann: run "create table t (id int primary key); insert into t values (1), (2)"
        at 200ms bob: run "select 1"
        at 200ms ops: run "select 1"
        {script}
        at 1000ms eve: run "begin; {probe}"
        at 1050ms eve: run "rollback"
        at 1100ms dan: run "{sql}"
        at 1800ms last: run "show jobs; select * from j order by id"
        end 2s
        expect correct-results
        expect cleaned-up"#
    ))
}

/// Some phases last only a round trip, so the cancellation is sent at several times around the
/// start of each. A cancellation that is accepted must work, and every phase must receive one.
fn cancel_in_each_phase(kind: &JobKind, phases: &[JobPhase]) {
    let script = kind.script();
    let unchanged = run_and_repeat(kind, &script.replace(&kind.start(), ""));
    let changed = run_and_repeat(kind, &script);
    assert_ne!(client_results(&unchanged, "eve"), client_results(&changed, "eve"), "{script}");
    let reports = job_reports(&changed, 3);
    for phase in phases {
        let missed = format!("no cancellation in {phase:?} of\n{}", changed.text());
        let start = reports.iter().find(|report| report.progress.phase == *phase).expect(&missed);
        let mut was_hit = false;
        for lead_us in [0, 1_500, 3_000] {
            let sent_at = start.at.0 - lead_us;
            let session =
                run_and_repeat(kind, &format!("{script}at {sent_at}us ops: run \"cancel job 3\""));
            let (scenario, cancellation) = (session.text(), last_statement(&session, "ops"));
            let is_accepted = cancellation.outcome.result.reply().is_some();
            let (state, expected) =
                if is_accepted { ("cancelled", &unchanged) } else { ("succeeded", &changed) };
            assert_eq!(job_state(&session, 3).as_deref(), Some(state), "{scenario}");
            for client in ["bob", "eve", "dan"] {
                let results = client_results(&session, client);
                assert_eq!(results, client_results(expected, client), "{client} in\n{scenario}");
            }
            let arrival = Time(sent_at.midpoint(cancellation.at.0));
            let current = job_reports(&session, 3).into_iter().rfind(|report| report.at <= arrival);
            was_hit |= is_accepted && current.is_some_and(|report| report.progress.phase == *phase);
        }
        assert!(was_hit, "{missed}");
    }
}

#[test]
fn an_online_change_can_be_cancelled_in_each_phase() {
    use JobPhase::{Backfill, DeleteOnly, Pending, Validate, WriteOnly};
    cancel_in_each_phase(&UNIQUE_INDEX, &[Pending, DeleteOnly, WriteOnly, Backfill, Validate]);
    cancel_in_each_phase(&FOREIGN_KEY, &[Pending, Validate]);
}

#[test]
fn a_rewrite_can_be_cancelled_in_each_phase() {
    cancel_in_each_phase(&REWRITE, &[JobPhase::Pending, JobPhase::Rewrite]);
}

#[test]
fn a_resharding_can_be_cancelled_in_each_phase() {
    let phases = [JobPhase::Copy, JobPhase::CatchUp, JobPhase::Verify, JobPhase::CutOver];
    cancel_in_each_phase(&SPLIT, &phases);
    cancel_in_each_phase(&SHARD_KEY_CHANGE, &phases);
}

/// After the failure, a second offending row is accepted. Once both are gone, the same statement
/// succeeds under the same name, and such a row is refused.
#[test]
fn a_failed_validation_rolls_back() {
    for (sql, offending_value) in [
        ("create unique index c on t (v) global", "1"),
        ("alter table t add constraint c unique (v)", "1"),
        ("alter table t add constraint c check (v > 0)", "0"),
        ("alter table t add constraint c foreign key (v) references t (id)", "99"),
        ("alter table t alter column v set not null", "null"),
    ] {
        let session = check(&format!(
            r#"sql 3 shards, 2 gateways
            at 50ms ann: run "create table t (id int primary key, v int); insert into t select i, i from generate_series(1, 20) i"
            at 50ms ann: run "insert into t values (21, {offending_value})"
            every 20ms from 280ms until 500ms bob: run "delete from t where id = 5; insert into t values (5, 5)"
            at 300ms ann: run "{sql}"
            at 1s eve: run "insert into t values (22, {offending_value}); delete from t where id > 20; {sql}"
            at 1800ms dan: run "insert into t values (23, {offending_value})"
            at 1900ms ops: run "show jobs; select count(*) from t where id > 20"
            end 2s
            expect result(ops) = 0
            expect correct-results
            expect cleaned-up"#
        ));
        let scenario = session.text();
        assert_eq!(job_state(&session, 2).as_deref(), Some("failed"), "{scenario}");
        assert_eq!(job_state(&session, 3).as_deref(), Some("succeeded"), "{scenario}");
        assert_eq!(client_results(&session, "eve")[..2], ["INSERT 1", "DELETE 2"], "{scenario}");
        for client in ["ann", "dan"] {
            let result = &last_statement(&session, client).outcome.result;
            let is_integrity_violation = matches!(result, StatementResult::Error(error) if error.state.code().starts_with("23"));
            assert!(is_integrity_violation, "{client} got {result:?} in\n{scenario}");
        }
    }
}

#[test]
fn a_resharding_catches_up_with_deletions_after_a_crash_in_its_first_page() {
    for crash_ms in (308..320).step_by(2) {
        let session = check(&format!(
            r#"sql 2 shards, 2 gateways
            at 50ms ann: run "create table t (id int primary key, v int); insert into t select i, -i from generate_series(1, 40) i"
            at 300ms ann: run "alter table t shard by hash (v)"
            at {crash_ms}ms crash gateway
            at 330ms bob: run "delete from t where id > 20"
            at 2s bob: run "show jobs; select count(*) from t"
            end 2100ms
            expect result(bob) = 20"#
        ));
        assert_eq!(job_state(&session, 2).as_deref(), Some("succeeded"), "{}", session.text());
    }
}

/// Twenty jobs queue behind an open transaction, and so end after job 22.
#[test]
fn the_newest_job_stays_listed_while_older_ones_end() {
    let add_column =
        |number| format!("at 300ms user{number}: run \"alter table t add c{number} int\"");
    let queued = Vec::from_iter((1..=20).map(add_column)).join("\n");
    let session = check(&format!(
        r#"sql 1 shard, timeout 10s
        at 50ms ann: run "create table t (id int); begin; select * from t"
        {queued}
        at 500ms bob: run "create table u (id int)"
        at 800ms ann: run "commit"
        at 6s ops: run "show jobs"
        end 6100ms"#
    ));
    assert_eq!(job_state(&session, 2), None);
    assert_eq!(job_state(&session, 22).as_deref(), Some("succeeded"));
}
