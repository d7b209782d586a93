//! A verdict rests on evidence, and says why when that is missing.

use shardlab_runtime::session::{Outcome, Verdict};
use shardlab_testkit::evidence::verdict_on;
use shardlab_testkit::{assert_holds, run_headless};

use crate::LABS;

pub(crate) const TABLE: &str = "create table t (id int primary key, v int); \
    insert into t select i, 0 from generate_series(1, 10) i";

/// Asserts the outcome of `invariant` in `scenario`, and that the explanation contains `text`.
#[track_caller]
pub(crate) fn assert_verdict(invariant: &str, scenario: &str, outcome: Outcome, text: &str) {
    let verdict = verdict_on(LABS, invariant, scenario);
    let Verdict { reason, .. } = &verdict;
    assert!(
        verdict.outcome() == outcome && reason.contains(text),
        "{:?}: {reason}\n{scenario}",
        verdict.outcome()
    );
}

fn increments(options: &str) -> String {
    format!(
        "sql 2 shards\nworkload 100/s, k uniform of 10, setup \"{TABLE}\", \
         \"update t set v = v + 1 where id = :k\", {options}\n"
    )
}

#[test]
fn a_broken_audit_is_reported_with_its_error() {
    for duration in ["for 700ms,", ""] {
        for audits in [
            r#"audit "select id from t where v < 0", final-audit "select id from t where vv > 0""#,
            r#"audit "select id from t where vv < 0""#,
        ] {
            let scenario = increments(&format!("{duration} {audits}")) + "end 1500ms";
            assert_verdict("consistent-tables", &scenario, Outcome::Untested, "42703");
        }
    }
}

#[test]
fn the_final_state_is_audited_if_the_traffic_never_stops() {
    let check = |audit: &str, outcome, text| {
        // The run ends before the first periodic audit.
        assert_verdict("consistent-tables", &(increments(audit) + "end 400ms"), outcome, text);
    };
    check(r#"final-audit "select id from t where v < 0""#, Outcome::Held, "on the final state");
    check(r#"final-audit "select id from t""#, Outcome::Failed, "an audit found (1)");
    check(r#"audit "select id from t where v > 1""#, Outcome::Failed, "at the end of the run");
}

#[test]
fn commits_in_flight_at_the_end_are_completed_for_the_audit() {
    for end in (200_000..215_000).step_by(1_300) {
        let scenario = format!(
            "network latency 2ms\nsql 3 shards\nworkload bank, 20 accounts, 8 clients\nend {end}us
expect consistent-tables\nexpect atomic-commits"
        );
        assert_holds(&run_headless(LABS, &scenario));
    }
}

#[test]
fn an_audit_does_not_cover_a_later_commit() {
    let workload = increments(r#"for 300ms, audit "select id from t where v < 0""#);
    let scenario = format!("{workload}at 1s ann: run \"update t set v = -1\"\nend 1500ms");
    assert_verdict("consistent-tables", &scenario, Outcome::Failed, "at the end of the run");
}

#[test]
fn losing_the_only_copy_is_a_violation_without_any_expect() {
    let rows = format!("at 100ms ann: run \"{TABLE}\"");
    for (cluster, faults, text) in [
        ("2 shards", "at 500ms wipe n2", "no disk has s1"),
        ("2 shards", "at 500ms wipe n2\nat 600ms restart n2", "no disk has s1"),
        ("1 shard, 3 replicas", "at 500ms wipe n1 n2 n3", "no disk has s0"),
        ("2 shards", "at 500ms wipe controller1", "catalog"),
    ] {
        let session = run_headless(LABS, &format!("sql {cluster}\n{rows}\n{faults}\nend 1s"));
        let verdicts = session.verdicts();
        let lost = verdicts.iter().find(|verdict| verdict.text == "atomic-commits").unwrap();
        assert!(lost.outcome() == Outcome::Failed && lost.reason.contains(text), "{lost:?}");
    }
}

#[test]
fn an_unavailable_shard_is_audited_on_its_disk() {
    let rows = format!("at 100ms ann: run \"{TABLE}\"");
    for (cluster, faults) in [
        ("2 shards", "crash n2"),
        ("2 shards, snapshot every 1kB", "crash n2 controller1"),
        ("1 shard, 3 replicas", "wipe n1 n2\nat 500ms crash n3"),
    ] {
        let scenario = format!("sql {cluster}\n{rows}\nat 500ms {faults}\nend 1s");
        assert_verdict("atomic-commits", &scenario, Outcome::Held, "1 unavailable");
    }
}

#[test]
fn a_loss_after_the_last_audit_is_noticed() {
    for duration in ["for 300ms", "for 3s"] {
        let scenario = format!(
            "sql 4 shards\nworkload bank, 100/s, {duration}\nat 1s wipe n2\nat 1200ms restart n2\nend 4s"
        );
        assert_verdict("consistent-tables", &scenario, Outcome::Failed, "missing rows");
    }
    let workload = increments(r#"for 300ms, audit "select id from t where v < 0""#);
    let scenario = format!("{workload}at 1s wipe n2\nend 1500ms");
    assert_verdict("consistent-tables", &scenario, Outcome::Untested, "lost committed data");
}

#[test]
fn an_undecided_prepared_transaction_is_a_leftover() {
    // The transaction holds no lock, so only the metadata service knows of it.
    let prepare = "begin; select * from t; prepare transaction 'x'";
    let scenario = format!("sql 2 shards\nat 100ms ann: run \"{TABLE}; {prepare}\"\nend 1s");
    assert_verdict("cleaned-up", &scenario, Outcome::Failed, "'x' is still registered");
}

#[test]
fn decisions_on_a_reused_identifier_are_matched() {
    let rounds = ["commit", "rollback", "commit"].map(|decision| {
        format!("begin; update t set v = v + 1; prepare transaction 'x'; {decision} prepared 'x'")
    });
    let scenario = format!(
        "sql 2 shards\nat 100ms ann: run \"{TABLE}; {}; rollback prepared 'x'\"\nend 1s",
        rounds.join("; ")
    );
    assert_verdict("atomic-commits", &scenario, Outcome::Held, "3 decisions");
    let scenario = format!("{scenario}\nbug rollback-prepared-commits");
    assert_verdict("atomic-commits", &scenario, Outcome::Failed, "without a COMMIT PREPARED");
}

#[test]
fn execute_is_checked() {
    let script = "prepare q (int) as select sum(v + id) from t where id > $1; \
        prepare w as update t set v = $2 where id < $1; execute w (5, 7); execute q (2)";
    let scenario =
        format!("sql 2 shards, timeout 200ms\nat 100ms ann: run \"{TABLE}; {script}\"\nend 1s");
    assert_verdict("correct-results", &scenario, Outcome::Held, "3 results correct.");
    let faults =
        "bug silent-partial-results\nat 500ms crash n2\nat 600ms ann: run \"execute q (0)\"";
    assert_verdict(
        "correct-results",
        &format!("{scenario}\n{faults}"),
        Outcome::Failed,
        "instead of 83",
    );
}

#[test]
fn create_table_as_is_checked_as_its_query() {
    let scenario = format!(
        "sql 2 shards\nat 100ms ann: run \"{TABLE}; create table u as select * from t\"\nend 1s"
    );
    assert_verdict("correct-results", &scenario, Outcome::Held, "2 results correct.");
    let scenario = format!("{scenario}\nbug rewrite-loses-row");
    assert_verdict("correct-results", &scenario, Outcome::Failed, "8 rows instead of 10");
}

#[test]
fn statements_that_cannot_be_checked_are_counted() {
    let scenario = format!(
        "sql 2 shards, timeout 200ms
at 100ms ann: run \"{TABLE}; explain select 1; select random(); create table u as select * from t\"
at 500ms crash n2\nat 600ms ann: run \"select * from t\"\nend 1s"
    );
    let text = "2 results correct, 2 unchecked, 1 without an answer";
    assert_verdict("correct-results", &scenario, Outcome::Held, text);
}

#[test]
fn a_part_is_expected_only_of_the_clusters_that_have_it() {
    let scenario = "sql a: 1 shard\nsql b: 1 shard\nb: pool backend, size 2
workload ycsb-c, 10 records, 20 transactions\nend 500ms";
    assert_verdict("bounded-connections", scenario, Outcome::Held, "fit in the pools");
    assert_verdict("bounded-connections(a)", scenario, Outcome::Untested, "no such part");
}

#[test]
fn metrics_include_flushes_and_the_hedges_of_a_workload() {
    let buffered = format!(
        "sql 1 shard, 1 worker\nbuffer t
workload 200/s, from 200ms, for 1s, setup \"{TABLE}\", like \"update t set v = v + 1 where id = 1\",
  view \"select v from t where id = 1\"\nend 1500ms
expect rows-written-per-request in 0.02..0.1
expect rows-written-per-request(like) in 0.05..0.2
expect rows-written-per-request(view) = 0"
    );
    assert_holds(&run_headless(LABS, &buffered));
    let hedged = "network latency longtail 1ms p99 20ms
sql 1 shard, 3 replicas, follower-reads 1s, hedge 3ms
workload ycsb-c, 10 records, 200/s\nend 2s\nexpect hedges > 20\nexpect hedges-won in 1..400";
    assert_holds(&run_headless(LABS, hedged));
}
