//! The view models that the page shows, during faults, moves and resharding.

use shardlab_base::{Duration, ExecutionBudget, Time};
use shardlab_lab_sql::language::command;
use shardlab_lab_sql::view::inspect::SqlClusterView;
use shardlab_lab_sql::view::view_model;
use shardlab_runtime::session::Session;
use shardlab_testkit::{open, run_to_end};

use crate::LABS;

const TABLE: &str = "at 100ms ann: run \"create table t (id int, n int) shard by hash (id) using citus; \
    insert into t select i, i from generate_series(1, 20000) i\"";

fn cluster(session: &Session) -> SqlClusterView {
    view_model::cluster(session, 0).expect("a SQL cluster")
}

/// Advances in steps of 1 ms, in each of which every row of `TABLE` must be counted once.
#[track_caller]
fn advance_until(session: &mut Session, is_done: impl Fn(&SqlClusterView) -> bool) {
    while !is_done(&cluster(session)) {
        assert!(session.now() < session.end(), "{:#?}", cluster(session));
        session.advance(Duration::millis(1));
        assert_eq!(cluster(session).tables[0].total_rows, 20_000, "at {}", session.now());
    }
}

fn loaded(options: &str) -> Session {
    let mut session = open(LABS, &format!("sql {options}\n{TABLE}\nend 4s"));
    session.seek(Time(1_000_000));
    session
}

#[test]
fn shows_the_new_leader_and_offline_shards() {
    let mut session = loaded("4 shards, 2 groups, 3 replicas, 2 gateways");
    assert_eq!(cluster(&session).groups[0].shards, [0, 2]);
    session.insert_statement("crash gateway");
    session.insert_statement("crash n1");
    advance_until(&mut session, |view| {
        view.groups[0].replicas[1..].iter().any(|replica| replica.is_leader)
    });
    session.insert_statement("crash n3");
    session.insert_statement("crash n5");
    let view = cluster(&session);
    assert!(view.gateways.iter().map(|gateway| gateway.is_up).eq([false, true]));
    assert!(view.shards.iter().map(|shard| shard.rows.is_some()).eq([false, true, false, true]));
}

#[test]
fn follows_a_move_and_its_cancellation() {
    let mut session = loaded("2 shards, 3 replicas");
    // At full speed the cancellation would come too late, and move the shard back instead.
    session.insert_statement("throttle-moves 1MB/s");
    session.insert_statement("move s0 to g2");
    advance_until(&mut session, |view| view.moves.iter().any(|moving| moving.copied_rows > 0));
    session.insert_statement("cancel-move s0");
    advance_until(&mut session, |view| view.moves.is_empty());
    session.advance(Duration::seconds(1));
    assert_eq!(cluster(&session).shards[0].group, "g1");
    assert_eq!(cluster(&session).shards[0].last_move, None);
    session.insert_statement("move s0 to g2");
    advance_until(&mut session, |view| view.groups[1].shards == [0, 1]);
    assert_eq!(cluster(&session).moves, []);
    session.advance(Duration::millis(50));
    assert!(cluster(&session).shards[0].last_move.is_some());
}

#[test]
fn key_ranges_follow_the_rule_and_its_splits() {
    let ranges = |rule: &str, later: &str| -> Vec<String> {
        let text = format!(
            "sql 2 shards\nat 100ms ann: run \"create table t (id int) shard by {rule}\"\n\
             at 1s ann: run \"{later}\"\nend 4s"
        );
        let shards = cluster(&run_to_end(LABS, &text)).shards;
        shards.iter().map(|shard| shard.key_ranges.join(" or ")).collect()
    };
    assert_eq!(ranges("hash (id)", "select 1"), ["hashes 0–50 %", "hashes 50–100 %"]);
    assert_eq!(ranges("hash (id)", "alter cluster add shard"), ["", "", ""]);
    let wrapped = ranges("range (id) at (10, 20)", "select 1");
    assert_eq!(wrapped, ["id < 10 or id ≥ 20", "10 ≤ id < 20"]);
    let split = ranges("range (id) at (10)", "alter table t split at (30)");
    assert_eq!(split, ["id < 10", "10 ≤ id < 30", "id ≥ 30"]);
}

#[test]
fn shows_a_departed_group_that_is_down_with_its_shard() {
    let session = run_to_end(LABS, "sql 2 shards\nat 500ms crash n2\nat 600ms leave g2\nend 1s");
    assert_eq!(cluster(&session).groups[1].shards, [1]);
}

#[test]
fn follows_the_isolation_of_a_tenant() {
    let mut session = loaded("2 shards");
    session.insert_statement(&command::to_scenario_line("ann", "alter table t isolate tenant 7"));
    advance_until(&mut session, SqlClusterView::is_resharding);
    advance_until(&mut session, |view| !view.is_resharding());
    // The shards apply the commit after the gateway has replied.
    session.advance(Duration::millis(100));
    let view = cluster(&session);
    assert_eq!(view.shards[2].rows, Some(1));
    assert_eq!(view.tables[0].sharding, "by hash of id, using citus");
}

/// Has `client` start the SQL, and returns the view 300 ms later.
fn view_after(session: &mut Session, client: &str, sql: &str) -> SqlClusterView {
    session.insert_statement(&command::to_scenario_line(client, sql));
    session.advance(Duration::millis(300));
    cluster(session)
}

#[test]
fn follows_an_index_from_its_first_wait_to_its_cancellation() {
    let mut session = loaded("2 shards, backfill 5000/s");
    assert_eq!(view_after(&mut session, "bob", "begin; select n from t where id = 1").jobs, []);
    let job = &view_after(&mut session, "ann", "create index on t (n)").jobs[0];
    assert_eq!(job.phases, ["pending", "delete-only", "write-only", "backfill", "validation"]);
    assert_eq!(job.waits_for.as_deref(), Some("1 transaction (bob)"));
    let states: Vec<_> = job.leases[0].versions.iter().map(|version| version.index_state).collect();
    assert_eq!(states, [Some("no index"), Some("delete-only")]);
    assert!(job.leases[0].is_behind);

    view_after(&mut session, "bob", "commit");
    let jobs = view_after(&mut session, "bob", "alter table t add check (n < 0)").jobs;
    assert_eq!((jobs[0].phase, jobs[0].scans.len()), ("backfill", 2));
    assert!(jobs[0].scans.iter().all(|scan| (1..50).contains(&scan.percent)), "{jobs:#?}");
    assert!(!jobs[0].leases[0].is_behind && jobs[0].waits_for.is_none());
    assert_eq!(jobs[1].waits_for.as_deref(), Some("job 2"));

    let jobs = view_after(&mut session, "operator", "alter job 2 throttle 100").jobs;
    assert_eq!(jobs[0].rows_per_second, Some(100));
    view_after(&mut session, "operator", "cancel job 2");
    advance_until(&mut session, |view| view.unfinished_jobs().next().is_none());
    let jobs = cluster(&session).jobs;
    let outcomes: Vec<_> = jobs.iter().map(|job| (job.phase, job.error.is_some())).collect();
    assert_eq!(outcomes, [("failed", true), ("cancelled", false)]);
}

#[test]
fn shows_a_job_that_has_lost_a_shard_or_its_gateway() {
    let mut session = loaded("2 shards, backfill 5000/s");
    view_after(&mut session, "ann", "create index on t (n)");
    session.insert_statement("crash n2");
    assert_eq!(cluster(&session).jobs[0].waits_for.as_deref(), Some("s1, which is down"));
    session.insert_statement("crash gateway");
    assert_eq!(cluster(&session).jobs[0].waits_for.as_deref(), Some("a gateway to resume it"));
}

const ADD_COLUMN: &str = "alter table t add column extra int";
const CREATE_INDEX: &str = "create index on t (n)";

/// Has `ann` start `sql` on `gateway` at 1 s, after `bob` has leased the table on `gateway2`.
fn job_with_faults(sql: &str, faults: &str) -> Session {
    let scenario = format!(
        r#"sql 2 shards, 3 replicas, 2 gateways, backfill 200/s
at 100ms ann: run "create table t (id int, n int) shard by hash (id)"
at 100ms ann: run "insert into t select i, i from generate_series(1, 200) i"
at 700ms bob: run "select count(*) from t"
at 1s ann: run "{sql}"
{faults}
end 6s"#
    );
    open(LABS, &scenario)
}

/// Checks the reason in every millisecond from 1.2 s to 1.4 s, so that it cannot flicker.
#[track_caller]
fn assert_waits_for(sql: &str, faults: &str, reason: &str) {
    let mut session = job_with_faults(sql, faults);
    session.seek(Time(1_200_000));
    for _ in 0..200 {
        let waits_for = cluster(&session).jobs.remove(0).waits_for;
        assert_eq!(waits_for.as_deref(), Some(reason), "at {}", session.now());
        session.advance(Duration::millis(1));
    }
}

#[test]
fn a_job_names_the_shard_that_cannot_answer() {
    let majority = "at 990ms crash n2\nat 990ms crash n4";
    assert_waits_for(ADD_COLUMN, majority, "s1, which is without a quorum");
    assert_waits_for(ADD_COLUMN, &format!("{majority}\nat 990ms crash n6"), "s1, which is down");
    let partition = "at 990ms partition n2 n4 n6 | gateway";
    assert_waits_for(ADD_COLUMN, partition, "s1, which is unreachable from gateway");
}

#[test]
fn a_job_names_the_controllers() {
    let majority = "at 1190ms crash controller1\nat 1190ms crash controller2";
    assert_waits_for(CREATE_INDEX, majority, "the controllers, which are without a quorum");
    let partition = "at 1190ms partition controller1 controller2 controller3 | gateway";
    assert_waits_for(
        CREATE_INDEX,
        partition,
        "the controllers, which are unreachable from gateway",
    );
}

#[test]
fn a_job_names_the_gateway_whose_lease_must_expire() {
    for sql in [ADD_COLUMN, CREATE_INDEX] {
        let reason = "the lease of gateway2, which is down, to expire";
        assert_waits_for(sql, "at 990ms crash gateway2", reason);
    }
    let reason = "the lease of gateway, which is down, to expire";
    assert_waits_for(CREATE_INDEX, "at 1190ms crash gateway", reason);
}

#[test]
fn a_job_gives_no_reason_for_round_trips_or_a_dead_follower() {
    for sql in [ADD_COLUMN, CREATE_INDEX, "alter cluster split shard s1"] {
        let mut session = job_with_faults(sql, "at 990ms crash n6");
        session.seek(Time(1_000_000));
        let mut reasons = Vec::new();
        for _ in 0..500 {
            session.advance(Duration::millis(1));
            reasons.extend(cluster(&session).unfinished_jobs().map(|job| job.waits_for.clone()));
        }
        reasons.dedup();
        assert_eq!(reasons, [None], "{sql}");
    }
}

#[test]
fn the_status_of_a_workload_shows_an_outage() {
    let mut session = open(LABS, "sql 1 shard\nworkload bank, 100/s\nat 2s crash n1\nend 4s");
    session.seek(Time(2_000_000));
    let before = view_model::workload(&session, 0).unwrap();
    assert!(before.commits > 100 && before.failed == 0);
    session.seek(session.end());
    let workload = view_model::workload(&session, 0).unwrap();
    assert!(workload.failed > 0 && workload.last_error.is_some());
}

#[test]
fn reports_workload_errors() {
    let scenario =
        "sql 1 shard\nworkload 10/s, setup \"delete from missing\", \"select 1\"\nend 1s";
    let session = run_to_end(LABS, scenario);
    let error = view_model::workload(&session, 0).unwrap().last_error.unwrap().text;
    assert!(error.contains("\"missing\" does not exist"), "{error}");
}

#[test]
fn dry_run_reports_no_spurious_error_under_load() {
    static BUDGET: ExecutionBudget = ExecutionBudget::new(|_| 0);
    let mut session = open(LABS, "sql 2 shards, 2 gateways\nworkload bank, 8 clients\nend 1s");
    let sql = "create table u (id int); insert into u values (1)";
    assert_eq!(view_model::dry_run(&session, "you", sql, &BUDGET), Some(Ok(())));
    while session.now() < session.end() {
        session.advance(Duration::millis(50));
        assert_eq!(view_model::dry_run(&session, "you", sql, &BUDGET).and_then(Result::err), None);
    }
}

#[test]
fn an_idle_cluster_has_no_markers_or_message_steps() {
    let mut session =
        run_to_end(LABS, "sql 2 shards, 3 replicas\nat 2s ann: run \"select 1\"\nend 3s");
    assert_eq!(session.lanes().protocol_events, []);
    session.seek(Time(1_000_000));
    session.step_message();
    assert!((2_000_000..2_010_000).contains(&session.now().0), "{}", session.now());
}

#[test]
fn a_retransmitted_statement_counts_as_one_query() {
    let session = run_to_end(
        LABS,
        r#"sql 1 shard
at 100ms ann: run "create table t (id int)"
at 2s crash n1
at 2090ms partition clients | gateway
at 2100ms ann: run "select * from t"
at 2110ms heal
end 3s"#,
    );
    let events = shardlab_testkit::events(&session);
    let sends = events.iter().filter(|event| event.kind == "sent" && event.node_name == "clients");
    assert!(sends.filter(|event| event.text.contains("select")).count() > 1);

    let flows = shardlab_lab_sql::view::inspect::activity_view(&session, 0).flows;
    let to_gateway = flows.iter().filter(|flow| flow.shard.is_none());
    assert_eq!(to_gateway.map(|flow| flow.requests_per_second).sum::<u64>(), 1);
}

#[test]
fn a_broadcast_call_counts_only_for_the_replica_that_serves_it() {
    let text = r#"sql 1 shard, 3 replicas
at 100ms ann: run "create table t (id int primary key)"
at 2s pause n1
at 2100ms ann: run "select * from t where id = 1"
end 3s"#;
    let mut session = open(LABS, text);
    // The followers reject the broadcast at 2.2 s. By the next one, n3 has been elected.
    for (micros, replica) in [(2_250_000, "n1"), (2_500_000, "n3")] {
        session.seek(Time(micros));
        let flows = shardlab_lab_sql::view::inspect::activity_view(&session, 0).flows;
        let to_shard = flows.iter().filter(|flow| flow.shard.is_some());
        let targets: Vec<String> = to_shard.map(|flow| session.node_name(flow.to)).collect();
        assert_eq!(targets, [replica]);
    }
}

#[test]
fn a_cache_miss_counts_as_one_request_to_the_cache() {
    let session = run_to_end(
        LABS,
        r#"sql 1 shard, 1 cache
cache t
at 100ms ann: run "create table t (id int primary key); insert into t select i from generate_series(1, 1000) i"
workload 50/s, steady, from 1s, 100% "select id from t where id = :k", k uniform of 1000
end 3s"#,
    );
    let flows = shardlab_lab_sql::view::inspect::activity_view(&session, 0).flows;
    let to_cache = flows.iter().filter(|flow| session.node_name(flow.to) == "cache1");
    let rate: u64 = to_cache.map(|flow| flow.requests_per_second).sum();
    assert!(rate.abs_diff(50) <= 2, "{rate}");
}
