//! Counts the tests that passed, failed and were skipped, from the output of a test program.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use xtask::shell;

/// The numbers of tests in one step.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Tally {
    pub passed: u64,
    pub failed: u64,
    pub skipped: u64,
    /// Failures and skipped checks, repeated in the summary.
    pub notes: Vec<String>,
    /// Tests of the running binary that have left out a check. Rust's test runner cannot skip a
    /// test that has started, so such a test prints a note and the runner counts it as passed.
    #[serde(skip)]
    incomplete_tests: BTreeSet<String>,
}

impl Tally {
    /// Runs a command that prints libtest's format, echoing and counting its results.
    pub(super) fn run_tests(&mut self, command: &mut Command) -> Result<()> {
        let mut child = command.stdout(Stdio::piped()).spawn()?;
        for line in BufReader::new(child.stdout.take().context("no stdout")?).split(b'\n') {
            let line = String::from_utf8_lossy_owned(line?);
            println!("{line}");
            self.record(&line);
        }
        let status = child.wait()?;
        ensure!(status.success(), "`{}` ({status})", shell::describe(command));
        Ok(())
    }

    pub(super) fn skip(&mut self, reason: impl Display) {
        self.skipped += 1;
        self.notes.push(format!("skipped: {reason}"));
    }

    /// Reads a line of test output, such as `test result: ok. 10 passed; 0 failed; 1 ignored`.
    fn record(&mut self, line: &str) {
        if let Some(result) = line.strip_prefix("test result: ") {
            let count = |label| {
                let mut fields = result.split([';', '.']);
                fields.find_map(|field| field.strip_suffix(label)?.trim().parse().ok()).unwrap_or(0)
            };
            let passed: u64 = count("passed");
            let incomplete = passed.min(std::mem::take(&mut self.incomplete_tests).len() as u64);
            self.passed += passed - incomplete;
            self.failed += count("failed");
            self.skipped += count("ignored") + incomplete;
            return;
        }
        if let Some(test) = name_between(line, "note: skipped ", ": ") {
            self.incomplete_tests.insert(test.to_owned());
        } else if let Some(test) = name_between(line, "test ", " ... FAILED") {
            self.incomplete_tests.remove(test);
        }
        // Rust's hint about backtraces starts like the notes of our tests.
        let is_note = line.starts_with("note: ") && !line.contains("RUST_BACKTRACE");
        let is_worth_repeating =
            is_note || line.contains("... FAIL") || line.contains("... SKIPPED");
        if is_worth_repeating && !self.notes.iter().any(|note| note == line) {
            self.notes.push(line.to_owned());
        }
    }
}

/// The text of `line` after `prefix` and before the first `separator`.
fn name_between<'a>(line: &'a str, prefix: &str, separator: &str) -> Option<&'a str> {
    line.strip_prefix(prefix)?.split_once(separator).map(|(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tally_sums_results_and_keeps_failures() {
        let mut tally = Tally::default();
        tally.record("test one ... ok");
        tally.record("test two ... FAILED");
        tally.record("test result: ok. 10 passed; 0 failed; 1 ignored; finished in 0.00s");
        tally.record("test result: FAILED. 2 passed; 3 failed; 0 ignored; 0 filtered out");
        assert_eq!((tally.passed, tally.failed, tally.skipped), (12, 3, 1));
        assert_eq!(tally.notes, ["test two ... FAILED"]);
    }

    #[test]
    fn a_test_without_its_oracle_does_not_count_as_passed() {
        let mut tally = Tally::default();
        tally.record("note: skipped sql::joins: python3 has no SQLite");
        tally.record("note: skipped sql::joins: python3 has no duckdb");
        tally.record("note: skipped sql::types: python3 has no duckdb");
        tally.record("test sql::types ... FAILED");
        tally.record("test result: FAILED. 4 passed; 1 failed; 0 ignored");
        assert_eq!((tally.passed, tally.failed, tally.skipped), (3, 1, 1));

        // The notes of one binary do not affect the next.
        tally.record("test result: ok. 2 passed; 0 failed; 0 ignored");
        assert_eq!((tally.passed, tally.failed, tally.skipped), (5, 1, 1));
    }

    #[test]
    fn a_skipped_flow_is_listed_and_counted_once() {
        let skipped = "test firefox: long_runs::memory ... SKIPPED: only Chromium measures memory";
        let mut tally = Tally::default();
        tally.record(skipped);
        tally.record("test result: ok. 3 passed; 0 failed; 1 ignored");
        assert_eq!((tally.passed, tally.failed, tally.skipped), (3, 0, 1));
        assert_eq!(tally.notes, [skipped]);
    }
}
