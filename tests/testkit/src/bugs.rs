//! Checks that the invariant checkers catch every planted bug.
//!
//! A planted bug is a deliberate defect that a scenario enables with `bug <keyword>`. Each has a
//! *pinned case*: a scenario with a fixed seed, in `tests/bugs/<keyword>.lab`. The case must
//! violate an expectation as written, and satisfy all of them once its `bug` line is removed.
//!
//! The exception is a bug that only permits an unsafe setting, such as the Raft leader lease that
//! outlasts the election timeout in `long-lease.lab`. Without the `bug` line that setting is an
//! error, so the case is marked with `REJECTED_MARKER` and must yield a diagnostic instead.

use std::collections::BTreeSet;
use std::path::Path;

use shardlab_runtime::lab::Registry;
use shardlab_runtime::session::Session;
use shardlab_runtime::session::shrink::Shrinker;

use crate::files::{self, ScenarioFile};
use crate::{assert_holds, open, run_headless, scale};

/// Number of seeds searched for a replacement when a pinned seed stops failing.
const SEARCH_SEEDS: u64 = 200;
/// Size to which a failing random fault schedule must shrink.
const MAX_SHRUNK_STATEMENTS: usize = 28;

/// Marks a case for which removing the `bug` line must yield a parser diagnostic.
pub const REJECTED_MARKER: &str = "# Rejected without the bug.";

/// The pinned cases of the crate in `manifest_dir`.
pub fn pinned_cases(manifest_dir: &str) -> Vec<ScenarioFile> {
    let directory = Path::new(manifest_dir).join("tests/bugs");
    if directory.exists() { files::scenarios(&directory) } else { Vec::new() }
}

/// Asserts that the registry's bugs and the pinned cases correspond one to one, and runs each case.
pub fn assert_all_pinned(labs: Registry, manifest_dir: &str) {
    let cases = pinned_cases(manifest_dir);
    let planted: BTreeSet<&str> = labs.bugs().map(|doc| doc.keyword).collect();
    let pinned: BTreeSet<&str> = cases.iter().map(|case| case.name.as_str()).collect();
    assert_eq!(planted, pinned, "each planted bug needs a file tests/bugs/<keyword>.lab");
    scale::par_map(&cases, |case| {
        assert_fails_with_bug(labs, case);
        assert_holds_without_bug(labs, case);
    });
}

fn assert_fails_with_bug(labs: Registry, ScenarioFile { name, text }: &ScenarioFile) {
    if first_violation(labs, text).is_some() {
        return;
    }
    let session = open(labs, text);
    let fails = |seed: &u64| first_violation(labs, &session.text_with_seed(*seed)).is_some();
    match (1..=SEARCH_SEEDS).find(fails) {
        Some(seed) => panic!("tests/bugs/{name}.lab no longer fails; pin `seed {seed}` instead"),
        None => panic!("tests/bugs/{name}.lab passes with all {SEARCH_SEEDS} seeds"),
    }
}

fn assert_holds_without_bug(labs: Registry, ScenarioFile { name, text }: &ScenarioFile) {
    let enables_bug = |line: &str| line.split_whitespace().eq(["bug", name]);
    let fixed: String = text.split_inclusive('\n').filter(|line| !enables_bug(line)).collect();
    assert_ne!(fixed, *text, "tests/bugs/{name}.lab does not enable its bug");
    if text.contains(REJECTED_MARKER) {
        assert_ne!(Session::open(labs, &fixed).diagnostics(), [], "{name}");
    } else {
        assert_holds(&run_headless(labs, &fixed));
    }
}

/// The text of the first violated expectation. Skips those that the run never exercised (untested)
/// or that the checker gave up on (undecided).
fn first_violation(labs: Registry, scenario: &str) -> Option<String> {
    let mut verdicts = run_headless(labs, scenario).verdicts().into_iter();
    verdicts
        .find(|verdict| {
            verdict.holds == Some(false) && !verdict.is_untested() && !verdict.is_undecided()
        })
        .map(|verdict| verdict.text)
}

/// Asserts that a failing scenario shrinks to at most `max_statements` and still fails.
pub fn assert_shrinks(labs: Registry, scenario: &str, max_statements: usize) {
    let expect_violation = |text: &str| {
        first_violation(labs, text).unwrap_or_else(|| panic!("expected a violation in\n{text}"))
    };
    let mut shrinker = Shrinker::new(labs, scenario, &expect_violation(scenario));
    let before = shrinker.remaining_statements();
    // `step` tries one reduction, and returns true once shrinking is finished.
    while !shrinker.step() {}
    let (after, text) = (shrinker.remaining_statements(), shrinker.text());
    assert!(
        after <= max_statements && after < before,
        "shrank only from {before} to {after} statements:\n{text}"
    );
    expect_violation(&text);
}

/// Like [`assert_shrinks`], for a failure that a search of random fault schedules has found.
///
/// Shrinking a long schedule is slow, so this is for tests of the full tier. The scenario is
/// printed, so that a developer can copy it into `tests/bugs`.
pub fn assert_found_failure_shrinks(labs: Registry, scenario: &str) {
    println!("failing scenario:\n{scenario}---");
    assert_shrinks(labs, scenario, MAX_SHRUNK_STATEMENTS);
}
