//! The syntax of steps and of the `database` statement.

use super::*;
use shardlab_lab_transactions::language::build::DatabaseCommand;

#[test]
fn step_syntax_round_trips() {
    for step in [
        "begin",
        "begin serializable",
        "begin read only",
        "begin read-committed read only",
        "begin serializable read only deferrable",
        "begin as of commit 2",
        "begin as of 1500ms",
        "read x",
        "read x y",
        "read all",
        "read where value = 30",
        "read where value % 3 = 0",
        "read x for update",
        "read x for update nowait",
        "read all for update skip locked",
        "write x = 11",
        "write x = -11",
        "write x = x + 5",
        "write x = x - 5",
        "write value = value + 10",
        "write value = 12 where value = 10",
        "insert z = 30",
        "remove x",
        "remove where value % 3 = 0",
        "commit",
        "abort",
        "savepoint a",
        "rollback to a",
        "release a",
    ] {
        let ParsedScenario { scenario, diagnostics } =
            parse(LABS, &format!("database x = 1\nt1: {step}\n"));
        assert_eq!(diagnostics, [], "{step}");
        let Some(Command::Lab(lab_command)) =
            scenario.statements.first().map(|statement| &statement.command)
        else {
            panic!("`{step}` should parse as a lab command");
        };
        let Some(DatabaseCommand::Step(command)) = lab_command.command.get::<Process>() else {
            panic!("`{step}` should parse as a step");
        };
        assert_eq!((&*command.session, command.step.text().as_str()), ("t1", step));
    }
}

#[test]
fn syntax_errors_have_spans() {
    for (text, expected_span, expected) in [
        ("database x = 1\ncommit", "commit", "`commit` requires a session"),
        ("database x = 1\nt1: read", "read", "expected a row name, found end of line"),
        ("database x = 1\nt1: write x 2", "2", "expected `=`"),
        ("database x = 1\nt1: write x = x", "x", "expected `+` or `-`"),
        ("database x = 1\nt1: read x for fun", "fun", "expected `update`"),
        ("database x = 1\nt1: read where x = 2", "x", "expected `value`"),
        ("database x = 1\nt1: begin sometimes", "sometimes", "unknown isolation level"),
        ("database x = 1, x = 2", "2", "duplicate row `x`"),
        ("database x = much", "much", "expected an integer"),
        ("database serialisable, x = 1", "serialisable", "did you mean `serializable`"),
        (
            "database like postgres snapshot",
            "snapshot",
            "`postgres` does not support isolation level `snapshot`",
        ),
        ("database like mysq", "mysq", "did you mean `mysql`"),
        ("database like yugabytedb snapshot", "snapshot", "does not support isolation level"),
        ("database x = 1\nz.t1: commit", "z.t1: commit", "unknown cluster `z`"),
        ("database x = 1\nexpect value(z) = 1", "z", "unknown name `z`"),
    ] {
        let diagnostics = parse(LABS, text).diagnostics;
        assert_eq!(diagnostics.len(), 1, "{text}: {diagnostics:?}");
        let diagnostic = &diagnostics[0];
        let found = text[diagnostic.start as usize..diagnostic.end as usize].trim_end();
        assert!(
            found == expected_span && diagnostic.message.contains(expected),
            "{text}: {found} {diagnostic:?}"
        );
    }
}

#[test]
fn parses_workload_options() {
    let ParsedScenario { scenario, diagnostics } = parse(
        LABS,
        "database a: like mysql, x = 1, 9 rows = 10, 3 clients transfer for update, zipf 0.99, backoff 1ms..50ms\n",
    );
    assert_eq!(diagnostics, []);
    let spec = scenario.clusters[0].lab_spec.get::<Process>().expect("a database");
    assert_eq!(spec.rows.len(), 10);
    let workload = spec.workload.expect("clients");
    assert_eq!((workload.clients, workload.mix.for_update), (3, true));
    for (text, expected) in [
        ("3 clients", "expected a workload"),
        ("3 clients dance", "dance"),
        ("3 clients add", "a workload requires rows"),
        ("3 apples", "expected `rows`, `clients` or `replicas`"),
        ("3 clients add, backoff 5ms", "expected a duration range"),
        ("300 rows, 300 rows", "at most 500"),
        ("r1 = 5, 3 rows", "duplicate row `r1`"),
        ("900 clients add", "500"),
    ] {
        let diagnostics = parse(LABS, &format!("database a: {text}\n")).diagnostics;
        assert!(
            diagnostics.iter().any(|diagnostic| diagnostic.message.contains(expected)),
            "{text}: {diagnostics:?}"
        );
    }
}

#[test]
fn sessions_can_be_written_as_columns() {
    let columns::Schedule { initial_rows: rows, steps } =
        columns::parse("x = 1\nann | bob\n---|---\nread x; |\n | write x = 2\ncommit | commit\n");
    assert_eq!(
        (rows, &*steps),
        ("x = 1", "ann: read x\nbob: write x = 2\nann: commit\nbob: commit")
    );
    assert_eq!(
        columns::parse("read x\n\tread y"),
        columns::Schedule { initial_rows: "", steps: "t1: read x\nt2: read y".to_owned() }
    );
}

#[test]
fn row_value_of_i64_min_is_rejected() {
    let diagnostics = parse(LABS, "database x = -9223372036854775808").diagnostics;
    assert_eq!(diagnostics.len(), 1, "{diagnostics:?}");
}

#[test]
fn row_limits_apply_to_a_mix_of_generated_and_named_rows() {
    let diagnostics = parse(LABS, "database 500 rows = 10, x = 1").diagnostics;
    assert!(diagnostics[0].message.contains("at most 500 rows"), "{diagnostics:?}");

    let diagnostics = parse(LABS, "database 64 rows = 10, x = 1").diagnostics;
    assert!(
        diagnostics.iter().all(|diagnostic| !diagnostic.message.contains("at most")),
        "{diagnostics:?}"
    );
}

#[test]
fn a_row_that_cannot_be_listed_is_named_in_the_error() {
    let view = run_database("database 100 rows = 10, x = 5\nt1: read x r1\nt1: commit\n")
        .expect("a database view");
    assert_eq!(view.steps[0].result, StepResult::Failed(StepError::UnlistableRow("x".into())));
}

#[test]
fn database_options_are_not_misread_or_dropped() {
    for options in ["snapshot, like sqlserver, x = 1", "election = 1", "2 clients add, zipf = 1"] {
        assert_eq!(parse(LABS, &format!("database {options}\n")).diagnostics, [], "{options}");
    }
    for (options, expected) in [
        ("snapshot, like mysql", "`mysql` does not support"),
        ("snapshot, like = 1", "`postgres` does not support"),
        ("5 rows, zipf 1, 2 clients add", "must follow a workload"),
        ("5 rows, 2 clients add, 3 clients transfer", "only one workload"),
    ] {
        let diagnostics = parse(LABS, &format!("database {options}\n")).diagnostics;
        assert!(diagnostics[0].message.contains(expected), "{options}: {diagnostics:?}");
    }
}
