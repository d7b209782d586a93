//! Suites that span several labs, or need the CLI or an external oracle.
//!
//! Tests of a single crate live in that crate's `tests/it` directory.

mod conformance;
mod course;
mod cross_lab;
mod deferred_labs;
mod docs;
mod evidence;
mod excerpts;
mod exercises;
mod gallery;
mod golden;
mod hermitage;
mod histories;
mod isolation_specs;
mod lab_layout;
mod late_bugs;
mod links;
mod long_runs;
mod overload;
mod postgres_applications;
mod postgres_fixtures;
mod postgres_isolation;
mod postgres_queries;
mod postgres_sessions;
mod sketches;
mod sql;
mod sql_data;
mod sql_placement;
mod sql_prepared;
mod sql_workloads;
mod tour_figures;
mod trace_cache;
mod verdicts;

use std::fs;
use std::path::Path;

/// Asserts that a fixture equals an external oracle's output. A differing output is saved for
/// review.
fn assert_recorded(fixture: &Path, output: &str) {
    if fs::read_to_string(fixture).is_ok_and(|recorded| recorded == output) {
        return;
    }
    let name = fixture.file_name().expect("a fixture is a file");
    let saved = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::write(&saved, output).expect("the target directory is writable");
    panic!("the oracle disagrees; to accept its output: cp {saved:?} {fixture:?}");
}
