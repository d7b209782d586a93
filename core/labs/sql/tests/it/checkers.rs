//! The checkers catch wrong results, raise no false alarms, and run without an `expect`.

use crate::LABS;
use shardlab_runtime::session::{Session, Verdict};
use shardlab_testkit::{assert_holds, run, run_headless};

const TABLE: &str = r#"sql 4 shards, timeout 300ms
at 100ms ann: run "create table a (id int primary key, v int) shard by range (id) at (2, 3, 4)"
at 100ms ann: run "insert into a select i, 100 from generate_series(1, 4) i"
"#;

fn verdict(session: &Session, text: &str) -> Verdict {
    let verdict = session.verdicts().into_iter().find(|verdict| verdict.text == text);
    verdict.unwrap_or_else(|| panic!("no verdict `{text}` in\n{}", session.text()))
}

fn assert_results(scenario: &str, description: &str) {
    let session = run(LABS, scenario);
    assert_holds(&session);
    assert_eq!(verdict(&session, "correct-results").measured, description);
}

fn with_hidden_partial_result(query: &str) -> String {
    format!(
        "{TABLE}bug silent-partial-results\nat 500ms crash n4\nat 600ms eve: run \"{query}\"\nend 1.5s\n"
    )
}

#[test]
fn limit_offset_and_windows_do_not_hide_wrong_rows() {
    for (query, mismatch) in [
        ("select sum(v) from a limit 1", "300 instead of 400"),
        ("select id from a order by id desc limit 1", "3 instead of 4"),
        ("select id from a order by id desc limit 1 offset 1", "2 instead of 3"),
        ("select count(*) over () from a limit 1", "3 instead of 4"),
    ] {
        let session = run_headless(LABS, &with_hidden_partial_result(query));
        assert!(!session.all_expectations_hold());
        assert_eq!(
            verdict(&session, "correct-results").measured,
            format!("1 incorrect result; first: {mismatch}")
        );
    }
}

#[test]
fn ties_may_be_broken_differently() {
    let scenario = r#"sql 4 shards
at 100ms ann: run "create table t (id int, v int); insert into t select i, i % 2 from generate_series(1, 40) i"
at 100ms ann: run "select id from t limit 9; select id from t order by v limit 9 offset 15"
at 100ms ann: run "select id, rank() over (order by v) from t; select id, row_number() over () from t"
end 1s"#;
    assert_results(scenario, "4 results correct, 1 unchecked");
}

#[test]
fn serialization_failures_are_not_wrong_results() {
    let insert = |id| {
        format!(
            "run \"begin isolation level serializable; insert into t select {id}, count(*) from t; commit\""
        )
    };
    // Only transactions that overlap conflict.
    for (start, rows) in [(125, 1), (500, 2)] {
        let scenario = format!(
            r#"network latency 2ms
sql 3 shards
at 10ms a: run "create table t (id int primary key, n int)"
at 124ms p0: {}
at {start}ms p1: {}
at 1s x: run "select count(*) from t"
end 2s
expect result(x) = {rows}
expect correct-results"#,
            insert(0),
            insert(1)
        );
        assert_holds(&run_headless(LABS, &scenario));
    }
}

#[test]
fn a_commit_counts_even_if_its_client_is_never_told() {
    let scenario = r#"sql 2 shards
at 100ms ann: run "create table a (id int primary key, v int) shard by range (id) at (2)"
at 100ms ann: run "insert into a values (1, 100); insert into a values (2, 100)"
at 500ms bob: run "begin; update a set v = v - 7 where id = 2; update a set v = v + 7 where id = 1; commit"
when commit-recorded tear gateway
when commit-recorded crash gateway
at 1s restart gateway
at 2s eve: run "select max(v) - min(v) from a"
end 3s
expect result(eve) = 14
expect cleaned-up"#;
    assert_results(scenario, "5 results correct, 1 without an answer");
}

#[test]
fn own_writes_savepoints_and_errors_are_checked() {
    let statements = r#"at 100ms ann: run "begin; savepoint s; delete from a where id = 2; select * from a; insert into a values (1, 0)"
at 100ms ann: run "rollback to s; update a set id = 9 where id = 1 returning v; select * from a; commit"
end 1s"#;
    assert_results(&format!("{TABLE}{statements}"), "6 results correct");
}

#[test]
fn overlapped_writes_are_unchecked_but_old_snapshots_are_checked() {
    let statements = r#"at 300ms eve: run "begin isolation level repeatable read; select sum(v) from a"
at 400ms ann: run "begin; update a set v = v + 1"
at 500ms bob: run "update a set v = v * 2; select sum(v) from a"
at 600ms ann: run "commit"
at 800ms eve: run "select sum(v) from a"
end 1s
expect result(eve) = 400
expect result(bob) = 808"#;
    assert_results(&format!("{TABLE}{statements}"), "5 results correct, 1 unchecked");
}

#[test]
fn the_copy_follows_schema_changes_and_the_clock() {
    let changes = [
        "alter table a add column seen timestamptz default now()",
        "create index by_v on a (v) global",
        "alter cluster add shard",
        "alter table a shard by reference",
        "alter table a drop column seen",
        "alter table a shard by hash (v)",
    ];
    let script =
        changes.map(|change| format!("{change}; update a set v = v + id; select *, now() from a"));
    assert_results(
        &format!("{TABLE}at 100ms ann: run \"{}\"\nend 2s", script.join("; ")),
        "13 results correct",
    );
}

#[test]
fn an_open_transaction_is_a_leftover() {
    for end in ["end 1s", "at 1s stop\nend 2s"] {
        let scenario = format!(
            "{TABLE}at 100ms ann: run \"begin; delete from a\"\n{end}\nexpect not cleaned-up"
        );
        assert_holds(&run_headless(LABS, &scenario));
    }
}

#[test]
fn the_audit_finds_rows_that_no_client_reads() {
    let scenario = r#"sql 2 shards
bug skip-final-catch-up
workload 8 clients, for 400ms, setup "create table t (id int primary key)", 100% "insert into t values (:id)", id unique
at 100ms ann: run "alter cluster add shard"
end 1s
expect not atomic-commits"#;
    assert_holds(&run_headless(LABS, scenario));
}

#[test]
fn explicit_expectations_replace_implicit_ones() {
    let texts = |scenario: &str| {
        Vec::from_iter(
            run_headless(LABS, scenario).verdicts().into_iter().map(|verdict| verdict.text),
        )
    };
    let buggy = with_hidden_partial_result("select * from a");
    assert_eq!(texts("sql 1 shard\nend 1s"), [""; 0]);
    assert_eq!(texts(&buggy), ["correct-results", "atomic-commits", "consistent-indexes"]);
    assert_eq!(
        texts(&format!("{buggy}expect atomic-commits")),
        ["atomic-commits", "correct-results", "consistent-indexes"]
    );
    assert_eq!(
        texts(&format!("{buggy}expect sometimes correct-results")),
        ["sometimes correct-results", "correct-results", "atomic-commits", "consistent-indexes"]
    );
    assert_eq!(texts(&format!("{buggy}expect not correct-results")), ["not correct-results"]);
    assert_eq!(
        texts(
            "sql a: 1 shard\nsql b: 1 shard\nworkload bank, 20/s, for 500ms\nend 1s\nexpect not atomic-commits(a)"
        ),
        [
            "not atomic-commits(a)",
            "atomic-commits(b)",
            "consistent-indexes(b)",
            "consistent-tables(b)",
            "isolated-transactions(b)"
        ]
    );
}

#[test]
fn a_rejection_is_an_answer() {
    let query = r#"at 500ms eve: run "set scatter = off; select * from a""#;
    assert_results(
        &format!("{TABLE}{query}\nend 1s"),
        "1 result correct, 1 rejected by strict mode",
    );
}
