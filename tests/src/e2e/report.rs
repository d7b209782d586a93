//! Test results in libtest's format, which `cargo xtask test` counts.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

/// Counts results from several threads.
#[derive(Debug, Default)]
pub(super) struct Report {
    passed: AtomicU64,
    failed: AtomicU64,
    skipped: AtomicU64,
}

impl Report {
    pub(super) fn test(&self, name: &str, test: impl FnOnce() -> Result<(), String>) {
        let started = Instant::now();
        let result = test();
        let seconds = started.elapsed().as_secs_f64();
        match &result {
            Ok(()) => println!("test {name} ... ok <{seconds:.1}s>"),
            Err(error) => println!("test {name} ... FAILED <{seconds:.1}s>\n{error}"),
        }
        let counter = if result.is_ok() { &self.passed } else { &self.failed };
        counter.fetch_add(1, Relaxed);
    }

    pub(super) fn skip(&self, name: &str, reason: &str) {
        println!("note: skipped {name}: {reason}");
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
