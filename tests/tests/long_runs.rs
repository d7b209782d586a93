//! SQL clusters that run beyond the event budget of a batch, and statements at the end of a run.

use shardlab::LABS;
use shardlab::labs::sql::view::view_model;
use shardlab::session::{BATCH_EVENT_BUDGET, Duration, Limits, Session, Time};
use shardlab_testkit::assert_holds;

const CLUSTER: &str = "sql 4 shards, 3 replicas\n";

fn seconds(count: u64) -> Time {
    Time::ZERO + Duration::seconds(count)
}

fn run_beyond_the_batch_budget(workload: &str, end: Time) -> Session {
    let text = format!("{CLUSTER}{workload}\nend {end}\n");
    let mut session = Session::open(LABS, &text).with_limits(Limits::LONG_BATCH);
    assert_eq!(session.diagnostics(), []);
    session.run_to_end();
    assert!(session.truncation().is_none());
    assert_eq!(session.end(), end);
    assert!(session.event_count() > BATCH_EVENT_BUDGET);
    assert!(session.timeline().cached_event_count() < 50_000);
    session
}

fn seek(session: &mut Session, time: Time) {
    session.seek(time);
    while !session.compute(/* max_events */ 5_000) {}
}

#[test]
#[ignore = "full tier: millions of events"]
fn an_idle_cluster_runs_for_an_hour() {
    run_beyond_the_batch_budget("", seconds(3_600));
}

#[test]
#[ignore = "full tier: millions of events"]
fn a_minute_of_tpcc_completes() {
    let workload = "workload tpcc, 4 warehouses, 200/s, 32 clients";
    assert_holds(&run_beyond_the_batch_budget(workload, seconds(60)));
}

#[test]
#[ignore = "full tier: two minutes of transfers"]
fn a_statement_at_the_end_does_not_replay_the_run() {
    // A finished run has final verdicts, so it has to resume from its last checkpoint.
    for (end, kept_until) in [("60s", seconds(55)), ("never", seconds(60))] {
        let text = format!(
            "{CLUSTER}workload bank, 100 accounts, 50/s, 8 clients\nend {end}\n\
             at 2.877001s admin: run \"alter cluster add shard\"\nat 3.3645s crash n1\n"
        );
        let mut session = Session::open_incremental(LABS, &text).with_limits(Limits::INTERACTIVE);
        seek(&mut session, seconds(60));
        session.insert_statement("ann: run \"select count(*) from bank\"");
        // An incremental session has not yet recomputed what the edit discarded.
        assert!(session.frontier_time() >= kept_until, "{end}: {}", session.frontier_time());

        seek(&mut session, seconds(62));
        let statement = view_model::statements(&session, 0).pop().expect("a statement completed");
        assert_eq!(view_model::result_rows(&session, statement.seq, 0..1), [["100"]], "{end}");
    }
}

/// Issues 110,000 statements, and returns whether their backlog truncated the run.
fn overflows_backlog(setup: &str, statement: &str) -> bool {
    let text = format!("{setup}\nevery 1ms from 1s {statement}\nend 111s\n");
    let mut session = Session::open(LABS, &text).with_limits(Limits::LONG_BATCH);
    session.run_to_end();
    assert!(session.end() > seconds(1), "{text}");
    session.truncation().is_some_and(|truncation| truncation.message().contains("were waiting"))
}

#[test]
fn the_backlog_of_a_blocked_session_is_limited() {
    let setup = "database read-committed, x = 0\nt1: write x = 1";
    assert!(overflows_backlog(setup, "t2: write x = 2"));
}

#[test]
#[ignore = "full tier: hundreds of thousands of statements"]
fn the_backlog_of_slow_or_paused_sql_clients_is_limited() {
    let paused = "sql 1 shards\nat 500ms pause clients";
    let select = "ann: run \"select 1\"";
    assert!(overflows_backlog(paused, select));
    let emptied = format!("{paused}\nat 60s restart clients\nat 60s pause clients");
    assert!(!overflows_backlog(&emptied, select));
    let many_selects = format!("ann: run \"{}\"", "select 1; ".repeat(100));
    assert!(overflows_backlog("sql 1 shards", &many_selects));
}
