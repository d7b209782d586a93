//! The check against a design: its report, its policy and its files.

use crate::harness::{default_policy, read_input, saved_design};
use crate::messages::{observe_all, query, responses};
use serde_json::{Value, json};
use shardlab_advisor::model::{Options, Pin};
use shardlab_advisor::{Advisor, SavedDesign};
use shardlab_record::{
    AcceptedFindings, Call, DesignCheck, Event, Policy, Sink, Tracker, TransactionMode, Verdict,
};
use std::num::NonZeroUsize;

const SCHEMA: &str = "
    create table users (id serial primary key, name text);
    create table orders (id serial primary key, user_id int not null references users, total int);
    create table items (id serial primary key, order_id int not null references orders);
    create table posts (id serial primary key, user_id int references users);
    create view scores as select user_id, score(total) from orders;
    insert into users values (1, 'confidential');";
const LOCAL: &str = "select * from orders where user_id = 1";
const REPORT: &str = "select sum(total) from orders";

/// Orders and items are co-located with their users, the items by a backfill. Posts are not.
fn design() -> SavedDesign {
    let keys = [("users", "id"), ("orders", "user_id"), ("items", "user_id"), ("posts", "id")];
    let pins = keys.map(|(table, key)| Pin {
        table: table.into(),
        key: Some(vec![key.into()]),
        global_indexes: Some(Vec::new()),
        placement: None,
    });
    let input = read_input(SCHEMA, b"delete from orders;");
    saved_design(&Advisor::new(input, Options { pins: pins.into(), ..Options::default() }).unwrap())
}

/// Runs statements that are separated by semicolons, each as a Query of its own.
fn run(mode: TransactionMode, script: &str, policy: Policy) -> Verdict {
    let check = DesignCheck::start(design()).unwrap();
    let mut tracker = Tracker::new(mode);
    let mut status = "idle";
    for sql in script.split("; ") {
        status = match sql {
            "begin" => "block",
            "commit" | "rollback" => "idle",
            _ => status,
        };
        tracker.observe_requests(&query(sql));
        observe_all(&mut tracker, &responses(&format!("DONE, {status}")));
    }
    tracker.drain_events().for_each(|event| check.consume(1, event));
    check.verdict(policy)
}

fn check(script: &str) -> Verdict {
    run(TransactionMode::Server, script, default_policy())
}

fn check_accepting(accepted: &str, script: &str) -> Verdict {
    let accepted = AcceptedFindings::parse(accepted).unwrap();
    run(TransactionMode::Server, script, Policy { accepted, ..default_policy() })
}

/// The lines that the report offers for the file of `--accept`.
fn failures(verdict: &Verdict) -> Vec<String> {
    let report = verdict.to_string();
    let lines = report.lines().filter(|line| line.contains("  # "));
    lines.map(|line| line.trim().into()).collect()
}

fn failing_categories(verdict: &Verdict) -> Vec<String> {
    failures(verdict).iter().map(|line| line.split(' ').next().unwrap().into()).collect()
}

/// Users keep the fingerprints in files, so this also pins their computation.
#[test]
fn the_report_groups_statements_and_shows_no_values() {
    let verdict = check(&format!(
        "{LOCAL}; select * from users where id + 0 in (4711, 2) /* confidential */; \
         select * from users where id + 0 in (1, 2, 3); select * from gone where a = 'confidential'"
    ));
    let expected = "Routes under the design, on postgres_fdw
One shard: 1 of 4 statements

Scatter: 2 of 4
  2 calls
    select * from users where id + $1 in ($2, $3)
    Without a value for users.id, it goes to every shard.
    Add users.id = ?, or run it on an analytics copy if it must cover all rows.

Not analyzed: 1 of 4
  1 call
    select * from gone where a = $1
    It was not understood: table `gone` is not in the schema.

The check failed on 2 findings. To tolerate a finding, copy its line to the file of --accept:
  scatter b152ad9c483ba16e  # select * from users where id + $1 in ($2, $3)
  not-analyzed be21a95f70dbfef7  # select * from gone where a = $1
";
    assert_eq!(verdict.to_string(), expected);
    assert!(!verdict.has_passed());
}

#[test]
fn a_join_is_judged_without_any_rows() {
    let verdict = check("select * from posts p join users u on u.id = p.user_id where p.id = 1");
    assert_eq!(failing_categories(&verdict), ["scatter"]);
    assert!(
        check("select * from orders join users u on u.id = user_id where u.id = 1").has_passed()
    );
}

#[test]
fn equal_keys_of_unrelated_tables_and_cursors_are_reported() {
    let sign_up = |table| {
        format!(
            "begin; insert into users default values; insert into {table} (user_id) values (1); commit"
        )
    };
    assert!(check(&sign_up("orders")).has_passed());
    assert_eq!(failing_categories(&check(&sign_up("posts"))), ["cross-shard-write"]);
    let cursor = "begin; declare c cursor for select * from orders; fetch all from c; commit";
    assert_eq!(failing_categories(&check(cursor)), ["scatter"]);
}

#[test]
fn a_wrapped_test_passes_with_savepoints_but_a_real_transaction_does_not() {
    let writes =
        (1..=8).map(|id| format!("savepoint s; insert into users values ({id}); release s"));
    let body = writes.collect::<Vec<_>>().join("; ");
    let savepoints = TransactionMode::Savepoints { depth: NonZeroUsize::MIN };
    let passes =
        |mode, end| run(mode, &format!("begin; {body}; {end}"), default_policy()).has_passed();
    assert!(passes(savepoints, "rollback"));
    assert!(!passes(savepoints, "commit"));
    assert!(!passes(TransactionMode::Server, "rollback"));
}

#[test]
fn a_retry_within_a_savepoint_is_checked_as_one_transaction() {
    let script = "begin; savepoint s; rollback to s; update users set name = 'a' where id = 1; \
        update users set name = 'a' where id = 2; release s; rollback";
    let savepoints = TransactionMode::Savepoints { depth: NonZeroUsize::MIN };
    let verdict = run(savepoints, script, default_policy());
    assert_eq!(failing_categories(&verdict), ["cross-shard-write"]);
}

#[test]
fn the_transactions_of_concurrent_sessions_are_kept_apart() {
    let passes = |sessions: [u64; 2]| {
        let check = DesignCheck::start(design()).unwrap();
        for (session, id) in sessions.into_iter().zip(["1", "2"]) {
            let template = "delete from users where id = $1".into();
            let call = Call { transaction: 0, template, arguments: vec![id.into()] };
            check.consume(session, Event::Call(call));
        }
        for session in sessions {
            check.consume(session, Event::TransactionEnd);
        }
        check.verdict(default_policy()).has_passed()
    };
    assert!(passes([1, 2]) && !passes([1, 1]));
}

#[test]
fn an_application_may_already_give_a_backfilled_key() {
    let migrated = check(
        "insert into items (order_id, user_id) values (1, 2); \
         select * from items where order_id = 1 and user_id = 2",
    );
    assert!(migrated.has_passed() && !migrated.to_string().contains("items"), "{migrated}");
    assert_eq!(failing_categories(&check("select * from items where order_id = 1")), ["scatter"]);
    let outdated = check("insert into items (order_id) values (1)");
    assert_eq!(failing_categories(&outdated), ["refused"]);
}

#[test]
fn a_view_that_cannot_be_exported_is_still_understood() {
    assert!(check("select * from scores where user_id = 1").has_passed());
}

#[test]
fn what_was_not_analyzed_fails_under_any_policy() {
    let lenient = |script: &str| {
        let policy = Policy { fail_on: Vec::new(), ..default_policy() };
        run(TransactionMode::Server, &format!("{REPORT}; {script}"), policy)
    };
    assert!(lenient(LOCAL).has_passed());
    for sql in [
        "select * from gone",
        "select * from orders where gone = 1",
        "select place_order(1)",
        "select * from orders join pg_class c on c.oid = total",
        "copy orders to stdout",
        "do $$ begin end $$",
    ] {
        let verdict = lenient(sql);
        assert!(!verdict.has_passed());
        assert_eq!(failing_categories(&verdict), ["not-analyzed"], "{sql}");
    }
}

#[test]
fn a_run_that_uses_no_table_of_the_design_fails() {
    let accepted = failures(&check("select * from gone")).join("\n");
    for script in ["select 1", "select lower('a')", "select * from gone"] {
        let verdict = check_accepting(&accepted, script);
        assert!(!verdict.has_passed(), "{script}");
        assert!(verdict.to_string().contains("no statement used a table of the design"));
    }
}

#[test]
fn accepting_a_finding_silences_no_other() {
    let accepted = format!("# Known.\n\n{}\n", failures(&check(REPORT)).join("\n"));
    let verdict = check_accepting(&accepted, &format!("{REPORT}; {REPORT}"));
    assert!(verdict.has_passed());
    assert!(verdict.to_string().contains("Scatter: 2 of 2 (2 accepted)\n\n"), "{verdict}");

    let new = "select sum(total) from orders where total > 1";
    let verdict = check_accepting(&accepted, &format!("{REPORT}; {new}"));
    assert!(!verdict.has_passed());
    assert_eq!(failures(&verdict), failures(&check(new)));

    let in_other_category = accepted.replace("scatter", "several-keys");
    assert!(!check_accepting(&in_other_category, REPORT).has_passed());
    let verdict = check_accepting(&accepted, LOCAL);
    assert!(verdict.has_passed() && verdict.to_string().contains("matched nothing: 3."));
}

#[test]
fn statements_without_a_text_are_accepted_only_up_to_their_number() {
    let one_copy = format!("{LOCAL}; copy orders from stdin");
    let accepted = failures(&check(&one_copy)).remove(0);
    assert!(check_accepting(&accepted, &one_copy).has_passed());
    let verdict = check_accepting(&accepted, &format!("{one_copy}; copy users to stdout"));
    assert_eq!(failures(&verdict), [accepted.replace(" 1  #", " 2  #")]);
    assert!(!check_accepting(&accepted.replace(" 1  #", " #"), &one_copy).has_passed());
}

#[test]
fn every_failure_can_be_accepted_although_few_are_shown() {
    let reports: Vec<_> = (0..30).map(|number| format!("{REPORT} o{number}")).collect();
    let verdict = check(&reports.join("; "));
    assert!(verdict.to_string().contains("and 20 more"));
    assert!(check_accepting(&failures(&verdict).join("\n"), &reports.join("; ")).has_passed());
}

#[test]
fn a_damaged_line_of_accepted_findings_is_refused() {
    let id = "scatter 0123456789abcdef";
    for line in [
        "scatter",
        "scatter 0123",
        "all 0123456789abcdef",
        &format!("{id} x"),
        &format!("{id} 1 2"),
    ] {
        let error = AcceptedFindings::parse(&format!("{id}\n{line}")).err().expect(line);
        assert!(error.starts_with("line 2: expected"), "{error}");
    }
}

#[test]
fn a_saved_design_has_no_rows() {
    assert!(
        !read_input(SCHEMA, b"delete from orders;")
            .schema
            .table("users")
            .unwrap()
            .sample
            .is_empty()
    );
    assert!(!design().to_file().text.contains("confidential"));
}

#[test]
fn an_inconsistent_design_is_refused() {
    // The tables are sorted, so `items` is first, and `orders` is its parent.
    for (pointer, value, expected) in [
        ("/schema", Value::Null, "has no schema"),
        ("/tables", json!([]), "does not list the tables"),
        ("/tables/1/key", json!(["gone"]), "columns that the table lacks"),
        ("/tables/1/group", json!(""), "needs both a key and a group"),
        ("/tables/1/placement", json!("unsharded"), "cannot have a key"),
        ("/tables/0/backfill/parent", json!("items"), "columns that the table lacks"),
        ("/schema/tables/0/foreign_keys/0/parent", json!("gone"), "does not fit its tables"),
        ("/schema/tables/0/indexes/0/columns", json!(["gone"]), "does not fit its columns"),
    ] {
        let mut json = serde_json::to_value(design()).unwrap();
        *json.pointer_mut(pointer).unwrap() = value;
        let error = serde_json::from_value::<SavedDesign>(json).unwrap().into_routed().unwrap_err();
        assert!(error.contains(expected), "{pointer}: {error}");
    }
}
