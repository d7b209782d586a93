//! Scheduling and recovery of scripted sessions, and the helpers that the submodules share.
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

mod explanations;
mod syntax;
mod workloads;

use shardlab_base::Time;
use shardlab_lab_transactions::Process;
use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::language::columns;
use shardlab_lab_transactions::system::level;
use shardlab_lab_transactions::system::message::{LockWait, StepError, StepResult};
use shardlab_lab_transactions::view::explain::{Dependency, Witness};
use shardlab_lab_transactions::view::inspect::{
    DatabaseView, WatermarkView, align_steps, database,
};
use shardlab_lab_transactions::view::view_model::zipf_thousandths;
use shardlab_lab_transactions::view::{explain, hermitage};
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
        .map(shardlab_lab_transactions::check::verdict::AnomalyFinding::text)
        .collect();
    assert_eq!(found, ["dirty read on x"]);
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
