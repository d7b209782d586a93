//! The observers of parts stay small in a long run, and still catch the planted bugs.

use crate::LABS;
use shardlab_base::{Duration, Time};
use shardlab_lab_sql::Process;
use shardlab_lab_sql::parts::bugs::PART_BUGS;
use shardlab_runtime::session::Session;
use shardlab_testkit::{assert_holds, open, run_headless, scale};

/// No bug acts before this time in its scenario in `tests/late_bugs`.
const HEALTHY_PERIOD: Duration = Duration::seconds(36);

fn late_bug_scenario(bug: &str) -> String {
    let path = format!("{}/tests/late_bugs/{bug}.lab", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(path).expect("each bug of a part has a scenario in tests/late_bugs")
}

fn assert_caught_late(bug: &str) {
    let correct = late_bug_scenario(bug);

    // Only a long run reports a violation before its end.
    let mut session = open(LABS, &correct.replace("end 60s", &format!("end 130s\nbug {bug}")));
    while session.verdicts()[0].holds.is_none() {
        assert!(!session.compute_without_checkpoints(1_000), "{bug} went unreported until the end");
    }
    let first = session.verdicts().remove(0);
    assert!(first.at >= Some(Time::ZERO + HEALTHY_PERIOD), "{bug}: {first:?}");

    // The violation must outlast the records that revealed it.
    session.run_to_end();
    let last = session.verdicts().remove(0);
    assert!(last.holds == Some(false) && !last.is_untested(), "{bug}: {last:?}");
}

#[test]
fn a_late_stale_set_is_reported_during_the_run() {
    assert_caught_late("unrevoked-cache-lease");
}

#[test]
fn a_batch_ahead_of_its_cursor_is_reported_only_once_it_is_repeated() {
    assert_caught_late("cursor-after-effects");
}

#[test]
#[ignore = "full tier: simulates two minutes for each bug"]
fn every_late_bug_is_reported_during_the_run() {
    scale::par_map(PART_BUGS, |bug| assert_caught_late(bug.keyword));
}

/// The length of each observer's debug output, which stands in for its memory.
fn observer_sizes(session: &Session) -> Vec<usize> {
    let view = session.final_lab_views::<Process>().next().expect("a SQL cluster");
    let parts = view.lab_metrics().expect("the cluster's metrics").parts.iter();
    parts.map(|part| format!("{:?}", part.observer).len()).collect()
}

#[test]
#[ignore = "full tier: simulates five minutes"]
fn observers_do_not_grow_with_the_run() {
    let [early, late] = [62, 242].map(|seconds| {
        let session = run_headless(
            LABS,
            &format!(
                r#"sql 2 shards, 1 cache, 1 worker
at 0s ann: run "create table posts (id int primary key, n int); insert into posts values (1, 0)"
at 0s ann: run "create table t (id int primary key, n int); insert into t values (1, 0)"
at 0s ann: run "create table u (id int primary key, n int)"
at 0s ann: run "create table total (n int); insert into total values (0)"
at 0s ann: run "create table orders (id int primary key, step int, state text)"
cache posts, invalidate, leases
salt posts, key 1, counter n
buffer t
standby spare, from t, into u
consumer c, from t, apply "update total set n = n + (select count(*) from inserted)"
saga orders, step finish "delete from orders where id = :id"
throttle quota
at 2s backup t
at 2s workload 12/s, id unique, "select n from posts where id = 1",
  "update posts set n = n + 1 where id = 1", "update t set n = n + 1 where id = 1",
  "insert into orders values (:id, 0, 'running')"
end {seconds}s
expect atomic-sagas"#
            ),
        );
        assert_holds(&session);
        observer_sizes(&session)
    });
    assert_eq!(late.len(), 8);
    assert!(early.iter().zip(&late).all(|(early, late)| *late < 2 * early), "{early:?} {late:?}");
}
