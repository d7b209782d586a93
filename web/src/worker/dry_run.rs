//! Dry runs: executes SQL that is too slow for the UI thread, without a time limit. The web worker
//! runs its own copy of the simulation, so the page's run is unaffected.

#![expect(
    clippy::disallowed_methods,
    reason = "a dry run needs direct access to the worker's own simulation state"
)]

use std::cell::Cell;

use shardlab::labs::sql::Process;
use shardlab::labs::sql::view::dry_run;
use shardlab::session::{Duration, Edit, ExecutionBudget, Limits, Session, Time};
use shardlab_worker::Attachments;
use shardlab_worker::dry_run::{DryRunJob, DryRunResponse, Outcome, Statement};

use super::{REPORT_INTERVAL_MS, now_ms, respond};
use crate::labs::engines;

/// Simulation events between polls for the result. Small, because the simulation retains only the
/// results of recent statements.
const EVENTS_PER_STEP: u32 = 50;
/// An endless scenario is run for this long after the slow statement, which needs time to finish.
const TIME_AFTER_STATEMENT: Duration = Duration::seconds(60);

// `ExecutionBudget` takes a function pointer, which cannot capture this state.
thread_local! {
    static ROWS_PROCESSED: Cell<u64> = const { Cell::new(0) };
    static STARTED_MS: Cell<f64> = const { Cell::new(0.0) };
    static NEXT_REPORT_MS: Cell<f64> = const { Cell::new(0.0) };
}

/// Reports progress and never times out. The page cancels by terminating the worker.
///
/// The SQL engine calls the closure with the number of newly processed rows, and takes its return
/// value as the current time. A clock that stays at zero never reaches a deadline.
static UNLIMITED: ExecutionBudget = ExecutionBudget::new(|rows| {
    ROWS_PROCESSED.set(ROWS_PROCESSED.get() + u64::from(rows));
    if now_ms() >= NEXT_REPORT_MS.get() {
        report(None);
    }
    0
});

pub(super) fn run(job: DryRunJob) {
    let at = Time(job.at_micros);
    let outcome = match &job.statement {
        Some(statement) => run_statement(&job.scenario, at, statement),
        None => run_scenario(&job.scenario, job.files, at),
    };
    report(Some(outcome));
}

/// Runs the statement on a copy of each SQL cluster as of `at`. Returns the first error, or else
/// the last result.
fn run_statement(scenario: &str, at: Time, statement: &Statement) -> Outcome {
    let mut session = with_end_after(Session::open(engines(), scenario), at);
    session.seek(at);
    start_progress();
    let mut last = None;
    for cluster in session.lab_views::<Process>() {
        let result = dry_run::run_on_copy(cluster, &statement.client, &statement.sql, &UNLIMITED);
        if result.is_some() {
            last = result;
        }
        if matches!(last, Some(Err(_))) {
            break;
        }
    }
    match last {
        Some(result @ Ok(_)) => Outcome::Succeeded(dry_run::summarize(&result)),
        Some(result @ Err(_)) => Outcome::Failed(dry_run::summarize(&result)),
        None => Outcome::NotRun,
    }
}

/// Runs the whole scenario, which already contains the slow statement at time `at`.
fn run_scenario(scenario: &str, files: Attachments, at: Time) -> Outcome {
    start_progress();
    let mut session =
        with_end_after(Session::open_with_budget(engines(), scenario, &UNLIMITED), at);
    for (name, bytes) in files.into_files().iter() {
        session.add_file(name, bytes);
    }
    let mut summary = None;
    let mut finished = false;
    while !finished {
        finished = session.compute(EVENTS_PER_STEP);
        // Until the run finishes, the "final" views show the latest state computed so far.
        let mut views = session.final_lab_views::<Process>();
        summary = summary.or_else(|| views.find_map(|view| dry_run::first_result_since(view, at)));
    }
    let verdicts = session.verdicts();
    let passed = verdicts.iter().filter(|verdict| verdict.holds == Some(true)).count();
    Outcome::Scenario { summary, passed, total: verdicts.len() }
}

/// Lets a newly opened session get past `at`, however late that is, and ensures that it ends.
fn with_end_after(session: Session, at: Time) -> Session {
    let mut session = session.with_limits(Limits::LONG_BATCH);
    if session.scenario().end == Some(Time::NEVER) {
        session.rewrite(&Edit::End(at + TIME_AFTER_STATEMENT));
    }
    session
}

fn start_progress() {
    ROWS_PROCESSED.set(0);
    STARTED_MS.set(now_ms());
    report(None);
}

/// Sends progress to the page. Only the last report has an `outcome`.
fn report(outcome: Option<Outcome>) {
    let now = now_ms();
    NEXT_REPORT_MS.set(now + REPORT_INTERVAL_MS);
    let elapsed_ms = now - STARTED_MS.get();
    respond::<DryRunJob>(DryRunResponse { rows: ROWS_PROCESSED.get(), elapsed_ms, outcome });
}
