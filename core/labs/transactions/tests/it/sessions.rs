//! Syntax, scheduling and view models of scripted sessions.
//!
//! In a scenario, `t1: read x` is a *step* of the database session `t1`, whereas the type `Session`
//! is a whole simulation run. Steps and transactions are indexed from zero. The metric `total` is
//! the sum of all committed rows, and `drift` is its difference from the expected sum, which
//! reveals lost updates.
//!
//! `like mysql` selects the model of a product. A view's `findings` are its isolation anomalies.
//! `run_strict` runs a scenario to its end and panics on any parser diagnostic.
//!
//! `12 clients transfer` adds a background workload that moves amounts between rows. The workload
//! `add` increments a row in one statement, whereas `increment` reads it and then writes it.
//! `expect recovered` requires committed writes to survive a restart.

use shardlab_base::Time;
use shardlab_lab_transactions::Process;
use shardlab_lab_transactions::explain::{Dependency, Witness};
use shardlab_lab_transactions::history::TransactionStatus;
use shardlab_lab_transactions::inspect::{DatabaseView, WatermarkView, align_steps, database};
use shardlab_lab_transactions::message::{LockWait, StepError, StepResult};
use shardlab_lab_transactions::view_model::zipf_thousandths;
use shardlab_lab_transactions::{columns, explain, hermitage, level};
use shardlab_runtime::scenario::rewrite::Edit;
use shardlab_runtime::scenario::{Command, ParsedScenario, When, parse};
use shardlab_runtime::session::{Session, Verdict};
use shardlab_testkit::{run_strict, scale};

use crate::LABS;

const WRITE_SKEW: &str = "database a: repeatable-read, x = 1, y = 1\ndatabase b: serializable, x = 1, y = 1\n\
    t1: read x y\nt2: read x y\nt1: write x = 0\nt2: write y = 0\nt1: commit\nt2: commit\nend 8s\n";

fn run_database(text: &str) -> Option<DatabaseView> {
    run_strict(LABS, text).lab_views::<Process>().find_map(database)
}

fn views(session: &Session) -> Vec<DatabaseView> {
    session.lab_views::<Process>().filter_map(database).collect()
}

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
        let command = lab_command.command.get::<Process>().expect("a session command");
        assert_eq!((&*command.session, command.step.text().as_str()), ("t1", step));
    }
}

#[test]
fn untimed_steps_run_one_second_apart() {
    let text = "database x = 1\nt1: read x\nafter 0ms caption \"Now.\"\nt1: write x = 2\nat 5s t2: read x\n\
                t1: commit\nwhen committed t2: commit\n";
    let ParsedScenario { scenario, diagnostics } = parse(LABS, text);
    assert_eq!(diagnostics, []);
    let times_ms: Vec<u64> = scenario
        .statements
        .iter()
        .filter_map(
            |statement| if let When::At(at) = statement.when { Some(at.0 / 1_000) } else { None },
        )
        .collect();
    assert_eq!(times_ms, [1_000, 1_000, 2_000, 5_000, 6_000]);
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
fn steps_align_across_databases() {
    let session = run_strict(LABS, WRITE_SKEW);
    let views = views(&session);
    let lines = align_steps(&views);
    assert_eq!(lines.len(), 6);
    let result = |database_index: usize, line: usize| {
        let index = lines[line].step_indexes[database_index]
            .expect("the step should run in both databases");
        &views[database_index].steps[index].result
    };
    assert_eq!(result(0, 5), &StepResult::Ended { committed: true });
    assert!(matches!(result(1, 5), StepResult::Failed(_)), "{:?}", result(1, 5));
    assert_eq!(views[0].findings[0].text(), "write skew on x, y");
    assert!(!views[0].is_serializable && views[1].is_serializable);
    assert_eq!(views[1].findings, []);
}

#[test]
fn view_excludes_future_events() {
    let mut session = run_strict(LABS, WRITE_SKEW);
    session.seek(Time(3_500_000));
    let before = views(&session);
    assert_eq!(before[0].steps.len(), 3);
    assert_eq!(before[0].transactions[0].status, TransactionStatus::Open);
    let x = &before[0].rows[0];
    assert_eq!((x.versions.len(), x.versions[1].status), (2, TransactionStatus::Open));
    let hash = session.trace_hash();
    session.seek(session.end());
    assert_eq!(views(&session)[0].rows[0].versions[1].status, TransactionStatus::Committed);
    assert_eq!(session.trace_hash(), hash);
}

#[test]
fn step_can_be_inserted_at_current_time() {
    let mut session = run_strict(LABS, "database x = 1\nt1: write x = 2\nend 4s\n");
    session.seek(Time(2_500_000));
    session.insert_statement("t1: commit");
    assert!(session.text().contains("at 2.5s  t1: commit"), "{}", session.text());
    while !session.compute(/* max_events */ 1_000) {}
    session.seek(session.end());
    assert_eq!(views(&session)[0].transactions[0].status, TransactionStatus::Committed);
}

#[test]
fn blocked_session_queues_later_steps() {
    let session = run_strict(
        LABS,
        "database x = 1\nt1: write x = 2\nt2: write x = 3\nt2: commit\nt1: commit\nend 6s\n",
    );
    let views = views(&session);
    let blocked_step = &views[0].steps[1];
    // Steps are numbered in execution order. t2's commit waits behind its blocked write, so step 2
    // is t1's commit, during which that write completes.
    assert_eq!((blocked_step.blocked_by.len(), blocked_step.completed_during_step), (1, Some(2)));
    assert_eq!(views[0].rows[0].versions.last().and_then(|version| version.value), Some(3));
    assert!(views[0].transactions.iter().all(|txn| txn.status == TransactionStatus::Committed));
}

#[test]
fn only_committed_writes_survive_a_crash() {
    let text = "database x = 1, y = 1\nt1: write x = 2\nt1: commit\nt2: write y = 2\nat 3500ms crash n1\n\
                at 3800ms restart n1\nt2: commit\nt2: read x y\nt2: commit\nend 8s\n";
    let session = run_strict(LABS, text);
    let views = views(&session);
    let read = views[0].steps.iter().find_map(|step| match &step.result {
        StepResult::Rows(rows) => Some(rows.iter().map(|row| row.value).collect::<Vec<_>>()),
        _ => None,
    });
    assert_eq!(read, Some(vec![2, 1]));
    assert_eq!(views[0].transactions[1].status, TransactionStatus::Aborted);
    assert!(views[0].findings.is_empty(), "{:?}", views[0].findings);
}

#[test]
fn savepoint_rollback_aborts_its_versions() {
    let text = "database x = 1, y = 1\nt1: write x = 2\nt1: savepoint a\nt1: write y = 2\nt2: write y = 3\n\
                t1: insert x = 9\nt1: read y\nt1: rollback to a\nt1: commit\nt2: commit\nend 11s\n";
    let session = run_strict(LABS, text);
    let views = views(&session);
    let statuses = |row: usize| -> Vec<(Option<i64>, TransactionStatus)> {
        views[0].rows[row].versions.iter().map(|version| (version.value, version.status)).collect()
    };
    assert_eq!(
        statuses(0),
        [(Some(1), TransactionStatus::Committed), (Some(2), TransactionStatus::Committed)]
    );
    let expected = [
        (Some(1), TransactionStatus::Committed),
        (Some(2), TransactionStatus::Aborted),
        (Some(3), TransactionStatus::Committed),
    ];
    assert_eq!(statuses(1), expected);
    // Step 4 inserts a duplicate key. The error releases the lock on y that t1 took after its
    // savepoint, so t2's blocked write (step 3) completes then.
    assert_eq!(
        (views[0].steps[3].blocked_by.len(), views[0].steps[3].completed_during_step),
        (1, Some(4))
    );
    assert!(views[0].findings.is_empty(), "{:?}", views[0].findings);
    assert_eq!(metric_value(&session, "total"), 5);
    // Reading a rolled-back version is a dirty read even if its writer commits.
    let dirty = run_strict(
        LABS,
        "database like locking read-uncommitted, x = 1\nt1: savepoint a\nt1: write x = 2\nt2: read x\n\
                t1: rollback to a\nt1: commit\nt2: commit\nend 8s\n",
    );
    let found: Vec<String> = self::views(&dirty)[0]
        .findings
        .iter()
        .map(shardlab_lab_transactions::verdict::AnomalyFinding::text)
        .collect();
    assert_eq!(found, ["dirty read on x"]);
}

/// The `nemesis` line injects random crashes, pauses, message loss and slow links.
const BANK: &str = "end 2s\nnetwork latency 1ms\n\
    database serializable: serializable, 20 rows = 100, 12 clients transfer, backoff 2ms..64ms\n\
    database optimistic: like foundationdb, 20 rows = 100, 12 clients transfer, backoff 2ms..64ms\n\
    database locks: like locking, 20 rows = 100, 12 clients transfer, backoff 2ms..64ms\n\
    database pessimistic: read-committed, 20 rows = 100, 12 clients transfer for update\n\
    database unlocked: read-committed, 20 rows = 100, 12 clients transfer\n\
    nemesis crash pause lose slow, every 100ms..500ms, lasting 20ms..200ms, from 200ms, until 1500ms\n";

/// A metric's final value, converted from millionths.
fn metric_value(session: &Session, name: &str) -> i64 {
    let metrics = session.final_metrics();
    let found = metrics.iter().find(|metric| metric.name == name);
    found.unwrap_or_else(|| panic!("missing metric `{name}`")).value / 1_000_000
}

#[test]
fn only_unlocked_read_committed_transfers_lose_updates_under_faults() {
    let mut runs_with_drift = 0;
    let seeds = scale::seeds(/* quick */ 4, /* full */ 1..=40);
    for seed in &seeds {
        let session = run_strict(LABS, &format!("seed {seed}\n{BANK}"));
        for name in ["serializable", "optimistic", "locks", "pessimistic"] {
            assert_eq!(
                metric_value(&session, &format!("total({name})")),
                2_000,
                "{name}, seed {seed}"
            );
            assert!(
                metric_value(&session, &format!("commits({name})")) > 50,
                "{name}, seed {seed}"
            );
        }
        for db in views(&session) {
            let found: Vec<String> = db
                .findings
                .iter()
                .map(shardlab_lab_transactions::verdict::AnomalyFinding::text)
                .collect();
            let has_drift = db.name == "unlocked" && metric_value(&session, "drift(unlocked)") > 0;
            assert!(db.is_serializable || db.name == "unlocked", "{seed} {found:?}");
            let has_lost_update = found.iter().any(|finding| finding.starts_with("lost update"));
            assert!(has_lost_update || !has_drift, "{seed}: {found:?}");
        }
        runs_with_drift += usize::from(metric_value(&session, "drift(unlocked)") > 0);
    }
    // A replay runs a single seed, which is too few for a claim about three quarters of the runs.
    assert!(
        scale::is_replay() || 4 * runs_with_drift > 3 * seeds.len(),
        "read committed loses updates in only {runs_with_drift} runs"
    );
}

#[test]
fn early_commit_bug_loses_writes() {
    let text = "end 2s\nnetwork latency 1ms\ndisk sync 20ms\ndatabase a: read-committed, 4 rows, 8 clients add\n\
        at 1s crash n1\nafter 100ms restart n1\n";
    let session = run_strict(LABS, text);
    assert_eq!(metric_value(&session, "drift"), 0);
    assert!(metric_value(&session, "total") >= metric_value(&session, "commits"));
    // The planted bug acknowledges a commit before it is durable.
    let session = run_strict(LABS, &format!("{text}bug early-commit\n"));
    assert!(metric_value(&session, "drift") > 0);
    assert!(metric_value(&session, "total") < metric_value(&session, "commits"));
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
    assert_eq!((workload.clients, workload.for_update), (3, true));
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

fn witness(step: usize, value: i64) -> Witness {
    Witness { step, value: Some(value) }
}

#[test]
fn conflicts_and_dependency_edges_identify_both_statements() {
    let views = views(&run_strict(LABS, WRITE_SKEW));
    assert_eq!(
        views[1].steps[5].conflict.text.as_deref(),
        Some("its \"read x y\" conflicts with t1's \"write x = 0\" on x")
    );
    let edge = views[0].findings[0].edges.iter().find(|edge| edge.key == "y").expect("an edge");
    // Step 0 reads y = 1, and step 3 writes y = 0.
    assert_eq!(explain::witnesses(&views[0], edge), Some([witness(0, 1), witness(3, 0)]));
}

#[test]
fn view_shows_locks_and_watermark() {
    for options in ["repeatable-read", "like mysql"] {
        let text = format!(
            "end 7s\ndatabase {options}, x = 1\nt1: read x\nt2: write x = 2\nt2: commit\nt3: write x = 3\nt4: write x = 4\n"
        );
        let db = run_database(&text).expect("a database view");
        let locks: Vec<_> =
            db.locks.iter().map(|lock| (&*lock.session, &*lock.target, lock.granted)).collect();
        assert_eq!(locks, [("t3", "x", true), ("t4", "x", false)]);
        // t1 has the oldest snapshot, and the first commit that it cannot see is at step 2.
        assert_eq!(
            db.watermark,
            Some(WatermarkView { session: "t1".into(), first_invisible_step: 2 })
        );
    }
}

#[test]
fn restart_discards_old_snapshots() {
    let text = "end 7s\ndatabase x = 1, timestamps hybrid\nt1: write x = 2\nt1: commit\nat 3s crash n1\nat 3500ms restart n1\n\
        at 4s t2: begin as of 1s\nt2: begin as of commit 0\nt2: begin as of 4s\n";
    let result: Vec<StepResult> = run_database(text)
        .expect("a database view")
        .steps
        .drain(2..)
        .map(|step| step.result)
        .collect();
    // The snapshot at 1 s predates the restart. `as of commit 0` names a commit number, which a
    // database with hybrid timestamps does not accept.
    assert_eq!(
        result,
        [
            StepResult::Failed(StepError::NoSnapshot),
            StepResult::Failed(StepError::WrongTimestampKind),
            StepResult::Begun
        ]
    );
}

#[test]
fn hermitage_table_matches_published_results_except_known_differences() {
    for (_, level, _) in level::LEVELS {
        for (column, anomaly) in hermitage::ANOMALIES.into_iter().enumerate() {
            let cell = hermitage::cell(*level, column, run_database).expect("a database view");
            // A cell says whether the level prevents the anomaly: `prevented` as measured here, and
            // `published` as the symbol in the table of Kleppmann's Hermitage test suite.
            let differs = cell.published.is_some_and(|symbol| symbol != cell.prevented.symbol());
            assert_eq!(
                differs,
                hermitage::known_difference(*level, anomaly).is_some(),
                "{anomaly} {cell:?}"
            );
            let db = run_database(&cell.scenario_text).expect("a database view");
            for edge in db.findings.iter().flat_map(|finding| &finding.edges) {
                assert!(explain::witnesses(&db, edge).is_some(), "{edge:?} {}", cell.scenario_text);
            }
        }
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
fn ycsb_workloads_have_expected_write_ratio_and_survive_a_crash() {
    for (letter, write_percent_range) in
        [("a", 40..60), ("b", 2..9), ("c", 0..1), ("d", 2..9), ("e", 2..9), ("f", 40..60)]
    {
        let session = run_strict(
            LABS,
            &format!(
                "end 1500ms\nnetwork latency 1ms\ndatabase a: serializable, 30 rows, 4 clients ycsb {letter}\n\
             at 300ms crash n1\nat 400ms restart n1\nexpect serializable\nexpect recovered\nexpect drift = 0\n"
            ),
        );
        // Workload C only reads, so it exercises neither `serializable` nor `recovered`.
        let verdicts = session.verdicts();
        let untested_count = if letter == "c" { 2 } else { 0 };
        assert!(verdicts[..untested_count].iter().all(Verdict::is_untested));
        assert!(
            verdicts.iter().skip(untested_count).all(|verdict| verdict.holds == Some(true)),
            "{letter} {verdicts:?}"
        );
        // Rows start at zero and each write adds one, so `total` counts the writes.
        let write_percent =
            100 * metric_value(&session, "total") / metric_value(&session, "commits");
        assert!(write_percent_range.contains(&write_percent), "{letter}: {write_percent} %");
        // Only workloads D and E insert rows.
        assert_eq!(views(&session)[0].rows.len() > 30, matches!(letter, "d" | "e"));
    }
}

#[test]
fn graph_highlights_only_the_cycle() {
    let db = run_database(&WRITE_SKEW.replace("end 8s", "t3: read x\nt3: commit\nend 9s"))
        .expect("a database view");
    let mut edges: Vec<_> = explain::dependencies(&db)
        .iter()
        .map(|Dependency { edge, in_anomaly }| (edge.from, edge.to, *in_anomaly))
        .collect();
    edges.sort_unstable();
    assert_eq!(edges, [(0, 1, true), (0, 2, false), (1, 0, true)]);
}

#[test]
fn deadlock_reports_its_cycle() {
    for product in ["postgres", "locking"] {
        let text = format!(
            "end 7s\ndatabase like {product}, x = 1, y = 1, z = 1\n\
             t1: remove x\nt2: remove y\nt3: remove z\nt1: remove y\nt2: remove z\nt3: remove x\n"
        );
        let cycle = [("t3", "x"), ("t1", "y"), ("t2", "z")]
            .map(|(session, row)| LockWait { session: session.into(), row: row.into() });
        assert_eq!(run_database(&text).expect("a database view").steps[5].conflict.cycle, cycle);
    }
}

#[test]
fn aborts_name_the_conflicting_statements() {
    for options in [
        "repeatable-read",
        "serializable, 3 replicas",
        "like foundationdb",
        "like cockroachdb",
        "like mysql serializable",
        "like locking, deadlocks wound-wait",
    ] {
        let session = run_strict(
            LABS,
            &format!(
                "end 1s\nnetwork latency 1ms..4ms\ndatabase {options}, 1 rows, 2 clients increment\n"
            ),
        );
        let mut abort_events = session.events(0, session.event_count());
        abort_events
            .retain(|event| event.kind == "attempt-ended" && event.text.contains("aborted"));
        assert!(abort_events.len() > 5, "{options}");
        for event in abort_events {
            let (own, other) = event.text.split_once(" conflicts with ").expect(options);
            let name = if own.contains("client 1") { "client 2's" } else { "client 1's" };
            assert!(
                other.starts_with(name) && other.ends_with("on r1"),
                "{options}: {}",
                event.text
            );
        }
        assert!(views(&session)[0].latest_conflict_description.is_some());
    }
}

#[test]
fn row_count_and_skew_edits_change_contention() {
    let mut session = run_strict(
        LABS,
        "end 300ms\nnetwork latency 1ms\ndatabase serializable, 9 rows, 8 clients transfer, zipf 1, backoff 1ms..9ms # zipf 7\nvary zipf 3 4\n",
    );
    let commits = [(1, "0", 0), (200, "1.5", 1_500), (200, "0", 0)].map(
        |(rows, exponent_text, exponent_thousandths)| {
            // The first edit sets the number before `rows`, the second the one after `zipf`.
            session.rewrite(&Edit::NumberBeforeOption {
                keyword: "database",
                option: "rows",
                value: rows,
            });
            session.rewrite(&Edit::ValueAfterOption {
                keyword: "database",
                option: "zipf",
                value: exponent_text,
            });
            assert_eq!(zipf_thousandths(&session), Some(exponent_thousandths));
            while !session.compute(/* max_events */ 1_000) {}
            assert_eq!(metric_value(&session, "drift"), 0, "{rows} rows");
            metric_value(&session, "commits")
        },
    );
    assert!(commits[0] < commits[1] && commits[1] < commits[2], "{commits:?}");
    // The edits must leave alone the `zipf` in the comment and in the `vary` (parameter sweep)
    // line.
    assert!(session.text().ends_with("# zipf 7\nvary zipf 3 4\n"));
}

#[test]
fn anti_dependency_is_derived_from_wr_and_ww_edges() {
    let text = WRITE_SKEW
        .replace("t1: read", "t0: write value = 2\nt0: commit\nt1: read")
        .replace("8s", "10s");
    let db = run_database(&text).expect("a database view");
    assert_eq!(db.weakest_violated_levels, ["repeatable-read"]);
    let edge = db.findings[0].edges.iter().find(|edge| edge.key == "y").expect("an edge");
    let steps = edge
        .premises()
        .expect("an anti-dependency should have underlying edges")
        .map(|premise| explain::witnesses(&db, &premise));
    // Step 0 writes y = 2, which step 2 reads (wr) and step 5 overwrites with 0 (ww).
    assert_eq!(steps, [Some([witness(0, 2), witness(2, 2)]), Some([witness(0, 2), witness(5, 0)])]);
}

#[test]
fn reads_explain_version_visibility() {
    let steps =
        "t2: write x = 11\nt1: read x\nt2: read x\nt2: commit\nt1: read x\nt1: read x y\nend 8s\n";
    let explanations = |level: &str| {
        let db =
            &views(&run_strict(LABS, &format!("database {level}, x = 10, y = 20\n{steps}")))[0];
        [1, 2, 4, 5].map(|read_step| explain::explain_reads(db, read_step).join(" | "))
    };
    let snapshot = explanations("repeatable-read");
    assert_eq!(snapshot[0], "the initial version; t2's 11 is not committed");
    assert_eq!(snapshot[1], "its own write");
    assert_eq!(snapshot[2], "the initial version; t2's 11 is newer than its snapshot");
    assert_eq!(explanations("read-committed")[3], "x: t2's version | y: the initial version");
    assert_eq!(explanations("like mysql read-uncommitted")[0], "t2's uncommitted version");
}

#[test]
fn stale_read_violates_strict_serializability() {
    // Returns whether strict serializability holds, and the checker's explanation.
    let strict_verdict = |steps: &str| {
        let text = format!(
            "database serializable, x = 10\n{steps}t2: commit\nend 8s\nexpect serializable\nexpect strict-serializable\n"
        );
        let verdicts = run_strict(LABS, &text).verdicts();
        assert!(
            verdicts[0].holds == Some(true) || verdicts.iter().all(Verdict::is_untested),
            "{text}"
        );
        (verdicts[1].holds, verdicts[1].measured.clone())
    };
    // The transactions overlap, so the reader may serialize first.
    assert_eq!(
        strict_verdict("t0: read x\nt0: commit\nt1: write x = 11\nt2: read x\nt1: commit\n").0,
        Some(true)
    );
    assert_eq!(
        strict_verdict("t2: read x\n").0,
        Some(false),
        "one transaction leaves the invariant untested, which counts as a failure"
    );
    assert_eq!(strict_verdict("t1: write x = 11\nt1: commit\nt2: read x\n").0, Some(true));
    let historical_read = "t1: write x = 11\nt1: commit\nt1: write x = 12\nt1: commit\nt2: begin as of commit 1\nt2: read x\n";
    let (verdict, measured) = strict_verdict(historical_read);
    // The suffix `-realtime` marks an anomaly whose cycle includes a real-time edge.
    assert!(
        verdict == Some(false)
            && measured.contains("-realtime: t2 did not see t1 (2)'s write to x"),
        "{measured}"
    );
}

#[test]
fn commits_reach_disk_in_order() {
    // t1's commit unblocks t2, which commits while the node is still handling t1's request.
    let common_steps = "t1: write x = 1\nt2: write x = 2\nt2: commit\nat 4s t1: commit\nend 10s\n";
    for rest in [
        "database x = 0\nat 4s t3: write x = x + 10\nat 4s t3: commit\nat 6s crash n1\nat 7s restart n1\n\
         at 8s t5: begin\nat 9s t5: read x\nexpect recovered\nexpect last-read(t5.x) = 12\n",
        "database like locking serializable, x = 0\nat 4s t1: write x = 3\nat 5s t1: commit\n\
         expect strict-serializable\nexpect value(x) = 3\n",
    ] {
        let session = run_strict(LABS, &format!("{common_steps}{rest}"));
        assert!(session.all_expectations_hold(), "{rest}{:?}", session.verdicts());
    }
}

#[test]
fn steps_buffered_during_a_pause_stay_serializable() {
    let mut rng = shardlab_base::Rng::derive(/* seed */ 15, /* stream */ 31);
    for level in ["serializable", "like locking serializable", "like cockroachdb"].repeat(100) {
        let mut text =
            format!("end 4s\ndatabase {level}, x = 0, y = 0\nat 1s pause n1\nat 2s resume n1\n");
        for step in 0..16 {
            let row = ["x", "y"][rng.below(2) as usize];
            let statements =
                [format!("read {row}"), format!("write {row} = {step}"), "commit".to_owned()];
            text += &format!(
                "at {}ms t{}: {}\n",
                1_500 + step * 50,
                rng.below(3),
                statements[rng.below(3) as usize]
            );
        }
        let verdict = &run_strict(LABS, &format!("{text}expect serializable\n")).verdicts()[0];
        assert!(verdict.holds == Some(true) || verdict.is_untested(), "{text}{verdict:?}");
    }
}

#[test]
fn lost_update_has_rw_and_ww_edges() {
    use shardlab_lab_transactions::DependencyKind::{ReadWrite, WriteWrite};
    let text = "database like postgresql read-committed, x = 10\nend 8s\nt1: read x\nt2: read x\n\
                t1: write x = 11\nt1: commit\nt2: write x = 12\nt2: commit\n";
    let edges = explain::dependencies(&views(&run_strict(LABS, text))[0]);
    let edges: Vec<_> = edges
        .iter()
        .map(|Dependency { edge, in_anomaly }| (edge.from, edge.to, edge.kind, *in_anomaly))
        .collect();
    assert_eq!(edges, [(1, 0, ReadWrite, true), (0, 1, WriteWrite, true)]);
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
fn late_duplicate_does_not_continue_a_transaction_across_a_restart() {
    // Only the first statements are slowed, so some of their duplicates arrive after the restart.
    let text = "seed 1\nend 1s\nnetwork latency 1ms..40ms, duplicate 100%, reorder 100%\n\
        database repeatable-read, 500 rows = 100, 300 clients transfer\n\
        at 0s slow n1 5x\nat 3ms slow n1 1x\nat 120ms crash n1\nat 121ms restart n1\n";
    assert_eq!(metric_value(&run_strict(LABS, text), "total"), 50_000);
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

#[test]
fn declared_row_order_survives_a_restart() {
    let text = "end 6s\ndatabase x = 1, y = 2, 100 rows\nat 1s crash n1\nat 2s restart n1\n\
        at 3s t1: begin\nt1: read x y\nexpect last-read(t1.x) = 1\n";
    assert!(run_strict(LABS, text).all_expectations_hold());
}

#[test]
fn release_outside_a_transaction_begins_none() {
    let db = run_database("end 2s\ndatabase x = 1\nt1: release a\n").expect("a database view");
    assert_eq!(db.steps[0].result, StepResult::Failed(StepError::NoTransaction));
    assert!(db.transactions.is_empty());
}

#[test]
fn write_made_before_blocking_has_its_dependency() {
    // t2 writes x and then waits for y. Only x connects it to t3.
    let text = "end 8s\ndatabase x = 1, y = 1\nt1: write y = 2\nt2: write value = 5\nt1: commit\n\
        t2: commit\nt3: write x = 6\nt3: commit\n";
    let db = run_database(text).expect("a database view");
    let graph = explain::dependencies(&db);
    let on_x = graph.iter().find(|dependency| dependency.edge.key == "x").expect("an edge on x");
    assert_eq!(explain::witnesses(&db, &on_x.edge), Some([witness(1, 5), witness(4, 6)]));
}

#[test]
fn slow_clock_does_not_hide_a_stale_read() {
    let text = "end 9s\ndatabase serializable, x = 1\nat 0s drift n1 -50%\nat 1s t1: write x = 2\n\
        t1: commit\nt2: begin as of commit 0\nt2: read x\nt2: commit\nexpect strict-serializable\n";
    let verdicts = run_strict(LABS, text).verdicts();
    assert!(verdicts[0].measured.contains("t2 did not see t1's write"), "{verdicts:?}");
}
