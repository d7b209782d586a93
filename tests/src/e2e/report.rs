//! Test results in libtest's format, which `cargo xtask test` counts.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

/// The result of a test that did not fail.
#[derive(Debug)]
pub(super) enum Outcome {
    Passed,
    /// Some or all of the checks could not run, for the given reason.
    Skipped(String),
}

/// Counts results from several threads.
#[derive(Debug, Default)]
pub(super) struct Report {
    passed: AtomicU64,
    failed: AtomicU64,
    skipped: AtomicU64,
}

impl Report {
    /// Runs a test that either passes or fails.
    pub(super) fn test(&self, name: &str, test: impl FnOnce() -> Result<(), String>) {
        self.skippable_test(name, || test().map(|()| Outcome::Passed));
    }

    /// Runs a test that may find out that it cannot make all of its checks.
    pub(super) fn skippable_test(
        &self,
        name: &str,
        test: impl FnOnce() -> Result<Outcome, String>,
    ) {
        let started = Instant::now();
        let result = test();
        let seconds = started.elapsed().as_secs_f64();
        match result {
            Ok(Outcome::Passed) => {
                println!("test {name} ... ok <{seconds:.1}s>");
                self.passed.fetch_add(1, Relaxed);
            }
            Ok(Outcome::Skipped(reason)) => self.skip(name, &reason),
            Err(error) => {
                println!("test {name} ... FAILED <{seconds:.1}s>\n{error}");
                self.failed.fetch_add(1, Relaxed);
            }
        }
    }

    pub(super) fn skip(&self, name: &str, reason: &str) {
        println!("test {name} ... SKIPPED: {reason}");
        self.skipped.fetch_add(1, Relaxed);
    }

    /// Prints the totals and returns whether no test failed.
    pub(super) fn finish(self) -> bool {
        let [passed, failed, skipped] =
            [self.passed, self.failed, self.skipped].map(AtomicU64::into_inner);
        let verdict = if failed == 0 { "ok" } else { "FAILED" };
        println!("\ntest result: {verdict}. {passed} passed; {failed} failed; {skipped} ignored");
        failed == 0
    }
}
