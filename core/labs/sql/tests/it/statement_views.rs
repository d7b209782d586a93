//! What the user sees of a statement: its view model, its diagnostics and its dry run.
//!
//! `cluster` explains the notation of the scenarios.

use std::cell::Cell;

use shardlab_base::{ExecutionBudget, budget};
use shardlab_lab_sql::Process;
use shardlab_lab_sql::language::command;
use shardlab_lab_sql::view::dry_run::{run_on_copy, summarize};
use shardlab_lab_sql::view::inspect::SqlClusterView;
use shardlab_lab_sql::view::statement_view::{CompletionStatus, ResultColumnView, StatementView};
use shardlab_lab_sql::view::view_model;
use shardlab_runtime::session::Session;
use shardlab_testkit::run_to_end;

use crate::LABS;
use crate::cluster::{ACCOUNTS, completed_statements};

fn cluster_view(session: &Session) -> SqlClusterView {
    view_model::cluster(session, /* cluster index */ 0).expect("a SQL cluster")
}

#[test]
fn sql_errors_have_scenario_spans() {
    for (line, expected_span, message) in [
        ("ann: run \"select 1 frm t\"", "t", "the end of the statement"),
        ("ann: run \"slect 1\"", "slect", "did you mean \"SELECT\"?"),
        ("ann: run \"select 1\" \"from where\"", "where", ""),
        ("ann: run \"select (1\"", "1", ""),
        ("ann: run \"\"", "\"\"", "expected a SQL statement"),
        ("ann: run 5", "5", ""),
        ("ann: run", "run", "found end of line"),
    ] {
        let text = format!("sql 2 shards\n{line}\nend 1s\n");
        let errors = Session::open(LABS, &text).diagnostics();
        let error = errors.first().unwrap_or_else(|| panic!("expected a diagnostic for `{line}`"));
        let span = &text[error.start as usize..error.end as usize];
        assert_eq!(span, expected_span, "{line}: {}", error.message);
        assert!(error.message.contains(message), "{line}: {}", error.message);
    }
}

#[test]
fn view_reports_results_costs_and_completions() {
    let text = "sql 4 shards\nnode n3 slow 10x\nat 1s ann: run \"create table t (id int primary key, n int);\
        insert into t select i, i from generate_series(1, 4000) as i\"\n\
        at 2s ann: run \"select n, null from t where n > 100 order by n limit 60\"\n\
        at 3s ann: run \"select m from t\"\nat 4s ann: run \"select n from t where id = 5\"\nend 5s\n";
    let session = run_to_end(LABS, text);
    let history = completed_statements(&session);
    // Skip CREATE TABLE and INSERT; `history[2]` is the first SELECT.
    let views: Vec<StatementView> = history.iter().skip(2).map(StatementView::new).collect();
    let [scatter_query, failed_query, point_query] = views.as_slice() else {
        panic!("expected three statements, found {views:?}")
    };

    assert_eq!((scatter_query.status, scatter_query.row_count), (CompletionStatus::Succeeded, 60));
    assert_eq!(history[2].cells(/* row */ 0), ["101", "NULL"]);
    // `seq` identifies the statement. The row range is clipped to the 60 rows that exist.
    let last_rows = view_model::result_rows(&session, history[2].seq, 58..67);
    assert_eq!(last_rows, [["159", "NULL"], ["160", "NULL"]]);
    assert!(history[2].csv().ends_with("159,\n160,\n"));
    let shard_costs = scatter_query.plan.iter().flat_map(|line| &line.shard_costs);
    assert!(shard_costs.map(|cost| (cost.index, cost.rows)).eq([
        (0, 60),
        (1, 60),
        (2, 60),
        (3, 60)
    ]));
    let completions_for = |text_before_cursor| {
        command::completions(text_before_cursor, &cluster_view(&session).tables).candidates
    };
    assert_eq!(completions_for("select 1; SEL"), ["select"]);
    assert_eq!(completions_for("select t.i")[0], "id");
    assert!(completions_for("select 'i").is_empty() && completions_for("select ").is_empty());
    assert_eq!(scatter_query.columns[0], ResultColumnView { name: "n".into(), is_numeric: true });
    let slowest: Vec<&str> = scatter_query
        .shards
        .iter()
        .filter(|shard| shard.is_slowest)
        .map(|shard| shard.name.as_str())
        .collect();
    assert_eq!(slowest, ["s2"]);
    let gather_cost = scatter_query.plan.iter().find_map(|line| line.cost).expect("a gather stage");
    let transferred_rows = scatter_query.transferred_rows;
    assert_eq!((gather_cost.rows, transferred_rows), (240, 240), "expected 60 rows per shard");
    let rows_scanned: u64 = scatter_query
        .shards
        .iter()
        .filter_map(|shard| shard.cost)
        .map(|cost| cost.rows_scanned)
        .sum();
    assert_eq!(rows_scanned, 4_000);

    assert_eq!(failed_query.status, CompletionStatus::Failed);
    assert!(failed_query.message.contains("line 1: select m from t"), "{}", failed_query.message);
    assert_eq!(point_query.shards.iter().filter(|shard| shard.cost.is_some()).count(), 1);
    assert!(
        point_query.shards.iter().all(|shard| !shard.is_slowest),
        "a single shard is not marked as slowest"
    );
}

#[test]
fn scenario_line_preserves_sql_except_blank_lines_and_double_quotes() {
    let sql = "select id -- the key\nfrom t\n\nwhere id = 'a''b'";
    assert_eq!(command::validate(sql), Ok(1), "expected one statement");
    let text = format!("sql 2 shards\nat 1s {}\nend 2s\n", command::to_scenario_line("you", sql));
    let session = run_to_end(LABS, &text);
    let history = completed_statements(&session);
    assert_eq!(&*history[0].outcome.text, "select id -- the key\nfrom t\nwhere id = 'a''b'");
    // Double quotes would end the scenario literal, so backticks replace them.
    assert_eq!(command::validate("select \"Id\" from t"), Ok(1));
    assert_eq!(command::to_scenario_line("you", "select \"Id\""), "you: run \"select `Id`\"");
    assert!(command::validate(" ").is_err());
}

#[test]
fn view_shows_blocked_autocommit_statement() {
    let session = run_to_end(
        LABS,
        &format!(
            "sql 4 shards\n{ACCOUNTS}at 2s ann: run \"begin; update accounts set id = id\"\n\
        at 3s bob: run \"delete from accounts\"\nend 4s"
        ),
    );
    assert_eq!(
        cluster_view(&session).open_transaction_descriptions,
        ["ann is in a transaction", "bob waits for ann"]
    );
}

#[test]
fn view_forgets_a_lock_wait_that_has_ended() {
    // Bob gets the lock, and then waits for the crashed shard to which the row moves.
    let scenario = r#"sql 2 shards
at 100ms ann: run "create table t (id int, v int) shard by range (id) at (5)"
at 500ms ann: run "insert into t values (1, 0); begin; update t set v = 1 where id = 1"
at 1100ms bob: run "update t set id = 9 where id = 1"
at 1200ms crash n2
at 1300ms ann: run "rollback"
end 2s"#;
    let open = cluster_view(&run_to_end(LABS, scenario)).open_transaction_descriptions;
    assert!(open.is_empty(), "{open:?}");
}

thread_local! {
    static ROWS_PROCESSED: Cell<u32> = const { Cell::new(0) };
}

/// Interrupts a statement once it exceeds both a time limit and `ROW_THRESHOLD` processed rows. The
/// closure is a fake clock that advances 1 ms per 1,000 rows. At that rate the time limit always
/// passes first, so the row threshold alone decides.
static BUDGET: ExecutionBudget = ExecutionBudget::new(|rows| {
    ROWS_PROCESSED.set(ROWS_PROCESSED.get() + rows);
    ROWS_PROCESSED.get() / 1_000
});

#[test]
fn dry_run_leaves_cluster_unchanged_and_is_cancelled_over_budget() {
    let session = run_to_end(
        LABS,
        "sql 3 shards, 3 replicas\n\
        ann: run \"create table t (id int) shard by hash (id); insert into t select * from generate_series(1, 600)\"\n\
        at 1.5s bob: run \"begin; delete from t where id > 100\"\n\
        at 2s crash n2\n\
        end 3s",
    );
    // A dry run executes SQL on a copy of the cluster.
    let try_statement = |client, text| {
        ROWS_PROCESSED.set(0);
        let view = session.lab_views::<Process>().next().expect("a SQL cluster");
        BUDGET.begin();
        let result = run_on_copy(view, client, text, &BUDGET);
        let was_interrupted = BUDGET.end();
        assert_eq!(was_interrupted, ROWS_PROCESSED.get() > budget::ROW_THRESHOLD, "{text}");
        (result.as_ref().map(summarize), ROWS_PROCESSED.get())
    };
    let summary = |client, text| try_statement(client, text).0;
    // Each row appears once, even if its node is down, and sessions see their own writes.
    assert_eq!(summary("ann", "select count(*) from t").as_deref(), Some("600"));
    assert_eq!(summary("bob", "select count(*) from t").as_deref(), Some("100"));
    assert_eq!(summary("ann", "delete from t where id = 200"), None, "should block on Bob's lock");
    // `new` is a client that has run nothing yet.
    assert_eq!(
        summary("new", "insert into t values (0); select min(id) from t").as_deref(),
        Some("0")
    );
    assert_eq!(
        summary("new", "select min(id) from t").as_deref(),
        Some("1"),
        "a dry run must not modify the cluster"
    );
    let (count, rows) = try_statement("ann", "select count(*) from t a, t b where a.id <> b.id");
    assert_eq!(count.as_deref(), Some("359400"));
    assert!((200_000..600_000).contains(&rows), "{rows} rows reported");
    // Expensive on the shards, at the gateway, and across many iterations of a recursive CTE.
    for expensive_query in [
        "select count(*) from t a, t b, t c where a.id <> b.id + c.id and c.id < 300",
        "select count(*) from generate_series(1, 150000000)",
        "with recursive r (n) as (select 1 union all select n + i from r, generate_series(1, 900) i where (n + i) % 900 = 0) select count(*) from r",
    ] {
        let (message, rows) = try_statement("ann", expensive_query);
        assert_eq!(
            message.as_deref(),
            Some("canceling statement due to user request (SQLSTATE 57014)"),
            "{expensive_query}"
        );
        assert!(
            rows < budget::ROW_THRESHOLD + 500_000,
            "{expensive_query} was cancelled only after {rows} rows"
        );
    }
}

#[test]
fn statement_at_end_of_run_warns() {
    // The statement has no `at`, so it runs at the default time of 1 s.
    let diagnostics = |end| {
        Session::open(LABS, &format!("sql 2 shards\nann: run \"select 1\"\nend {end}\n"))
            .diagnostics()
    };
    assert!(
        matches!(&diagnostics("1s")[..], [warning] if warning.is_warning && warning.message.contains("before this step can complete"))
    );
    assert_eq!(diagnostics("2s"), []);
}

#[test]
fn completions_keep_the_case_of_names_and_quote_them() {
    let text = "sql 2 shards\nat 1s ann: run \"create table `Users` (`zip code` int)\"\nend 3s\n";
    let session = run_to_end(LABS, text);
    let cases =
        [("select * from us", vec!["\"Users\""]), ("select zi", vec!["\"zip code\"", "zipf"])];
    for (typed, expected) in cases {
        let completions = command::completions(typed, &cluster_view(&session).tables);
        assert_eq!(completions.candidates, expected);
    }
}
