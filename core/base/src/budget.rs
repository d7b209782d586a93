//! A wall-clock limit on computing one simulation event, such as a SQL query.
//!
//! The page runs the simulation on its UI thread, and one event cannot yield halfway, so a large
//! query would freeze the page. The caller therefore brackets the event with `begin` and `end`, and
//! the query executor calls `charge` periodically with the rows that it has processed. Once the
//! budget is exceeded, `charge` returns false and the executor stops.
//!
//! The caller discards the partial result, and may redo the work later without a limit. The wall
//! clock thus affects when a result is computed, but never its value.

use core::sync::atomic::Ordering::Relaxed;
use core::sync::atomic::{AtomicBool, AtomicU32};

/// `LARGE_JOB_LIMIT_MS` applies only above this many rows, so that a slow host does not interrupt
/// small jobs.
pub const ROW_THRESHOLD: u32 = 2_000_000;
const LARGE_JOB_LIMIT_MS: u32 = 300;
/// Applies regardless of row count, since single rows can be expensive.
const HARD_LIMIT_MS: u32 = 3_000;

/// The time and rows that the current computation has used.
///
/// The fields are atomic only so that a budget can be a `static`. One thread uses it at a time, so
/// separate relaxed loads and stores suffice.
#[derive(Debug)]
pub struct ExecutionBudget {
    /// Returns the time in milliseconds. Its argument is the number of rows being charged, which
    /// lets a test's fake clock advance in proportion to the work done.
    clock: fn(u32) -> u32,
    charged_rows: AtomicU32,
    /// Whether the computation has been charged yet, which makes `started_ms` valid.
    has_started: AtomicBool,
    /// Time of the first charge.
    started_ms: AtomicU32,
    /// Set between `begin` and `end`. Outside them, rows are counted but no limit applies.
    interruptible: AtomicBool,
    interrupted: AtomicBool,
}

/// The budget that a computation must charge, or `None` if it may take any time.
pub type BudgetRef = Option<&'static ExecutionBudget>;

impl ExecutionBudget {
    /// `clock` receives the number of rows being charged, and returns the time in milliseconds.
    #[must_use]
    pub const fn new(clock: fn(u32) -> u32) -> Self {
        Self {
            clock,
            charged_rows: AtomicU32::new(0),
            has_started: AtomicBool::new(false),
            started_ms: AtomicU32::new(0),
            interruptible: AtomicBool::new(false),
            interrupted: AtomicBool::new(false),
        }
    }

    /// Starts an interruptible computation.
    pub fn begin(&self) {
        self.charged_rows.store(0, Relaxed);
        self.has_started.store(false, Relaxed);
        self.interruptible.store(true, Relaxed);
    }

    /// Ends the computation and returns whether it was interrupted.
    #[must_use]
    pub fn end(&self) -> bool {
        let interrupted = self.interrupted.load(Relaxed);
        self.charged_rows.store(0, Relaxed);
        self.interruptible.store(false, Relaxed);
        self.interrupted.store(false, Relaxed);
        interrupted
    }

    /// Accounts for processed rows; returns false if the computation must stop.
    #[must_use]
    pub fn charge(&self, new_rows: u32) -> bool {
        let previous_rows = self.charged_rows.load(Relaxed);
        let now = (self.clock)(new_rows);
        if !self.has_started.load(Relaxed) {
            self.has_started.store(true, Relaxed);
            self.started_ms.store(now, Relaxed);
        }
        let rows = previous_rows.saturating_add(new_rows);
        self.charged_rows.store(rows, Relaxed);
        let elapsed = now.wrapping_sub(self.started_ms.load(Relaxed));
        let limit = if rows > ROW_THRESHOLD { LARGE_JOB_LIMIT_MS } else { HARD_LIMIT_MS };
        if elapsed > limit && self.interruptible.load(Relaxed) {
            self.interrupted.store(true, Relaxed);
        }
        !self.interrupted.load(Relaxed)
    }

    /// Returns and resets the row count, from which a run estimates how much work it has done.
    #[must_use]
    pub fn take_rows(&self) -> u32 {
        let rows = self.charged_rows.load(Relaxed);
        self.charged_rows.store(0, Relaxed);
        rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_computation_restarts_the_deadline() {
        static NOW_MS: AtomicU32 = AtomicU32::new(0);
        let budget = ExecutionBudget::new(|_| NOW_MS.fetch_add(HARD_LIMIT_MS + 1, Relaxed));
        for rows in [0, 1] {
            budget.begin();
            assert!(budget.charge(rows));
            assert_eq!(budget.take_rows(), rows);
            assert!(!budget.charge(rows));
            assert!(budget.end());
        }
    }
}
