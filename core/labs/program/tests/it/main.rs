//! Tests of the program lab. Each says that it was skipped unless `cargo xtask quickjs` has run.

/// Ends the test unless the JavaScript engine is available.
macro_rules! require_engine {
    () => {
        shardlab_quickjs::install();
        if let Err(reason) = shardlab_quickjs::engine() {
            return shardlab_testkit::scale::report_skipped(reason);
        }
    };
}

mod api;
mod hostile;
mod raft;
mod rewind;
mod statement;
mod verdicts;

use shardlab_lab_program::view::view_model::{Failure, first_failure};
use shardlab_runtime::lab::Registry;
use shardlab_runtime::session::Session;

static LABS: Registry = Registry::new(&[&shardlab_lab_program::LAB]);

/// A `program` statement with these options, whose nodes run `code`.
fn cluster(options: &str, code: &str) -> String {
    format!("program {options} \"\"\"\n{code}\n\"\"\"\n")
}

/// The continuation of a `program` statement that adds one client.
fn client(code: &str) -> String {
    format!("  1 client \"\"\"\n{code}\n\"\"\"\n")
}

#[track_caller]
fn run(scenario: &str) -> Session {
    shardlab_testkit::run_to_end(LABS, scenario)
}

/// Runs one node for a second.
#[track_caller]
fn run_alone(code: &str) -> Session {
    run(&(cluster("1 node", code) + "end 1s"))
}

/// What the programs passed to `console.log`. No program may have halted.
#[track_caller]
fn log_lines(session: &Session) -> Vec<String> {
    assert_eq!(first_failure(session), None);
    let events = shardlab_testkit::events(session).into_iter();
    let logged = events.filter(|event| event.kind == "log");
    logged
        .map(|event| event.text.trim_start_matches("logs “").trim_end_matches('”').into())
        .collect()
}

#[track_caller]
fn failure_of(code: &str) -> Failure {
    let session = run_alone(code);
    assert!(!session.all_expectations_hold(), "{code}");
    first_failure(&session).unwrap_or_else(|| panic!("this program should halt:\n{code}"))
}
