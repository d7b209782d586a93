//! A wall-clock budget for one event, to keep the UI responsive.
//!
//! Work that cannot yield reports its row count periodically. Once over budget it is interrupted
//! and the caller discards the partial result. The clock thus affects when a result is computed,
//! never its value.

use core::sync::atomic::Ordering::Relaxed;
use core::sync::atomic::{AtomicBool, AtomicU32};

/// The soft limit applies only above this many rows, so a slow host does not interrupt small jobs.
pub const ROWS: u32 = 2_000_000;
const MILLIS: u32 = 300;
/// Applies regardless of row count, since single rows can be expensive.
const MILLIS_MAX: u32 = 3_000;

/// Tracks one computation at a time.
#[derive(Debug)]
pub struct Patience {
    /// Receives the number of new rows and returns the time in milliseconds.
    clock: fn(u32) -> u32,
    rows: AtomicU32,
    /// Time of the first charge.
    since: AtomicU32,
    may_stop: AtomicBool,
    has_stopped: AtomicBool,
}

/// `None` means unlimited.
pub type Watch = Option<&'static Patience>;

impl Patience {
    #[must_use]
    pub const fn new(clock: fn(u32) -> u32) -> Self {
        Self {
            clock,
            rows: AtomicU32::new(0),
            since: AtomicU32::new(0),
            may_stop: AtomicBool::new(false),
            has_stopped: AtomicBool::new(false),
        }
    }

    /// Starts an interruptible computation.
    pub fn begin(&self) {
        self.rows.store(0, Relaxed);
        self.may_stop.store(true, Relaxed);
    }

    /// Ends the computation and returns whether it was interrupted.
    #[must_use]
    pub fn end(&self) -> bool {
        let has_stopped = self.has_stopped.load(Relaxed);
        self.rows.store(0, Relaxed);
        self.may_stop.store(false, Relaxed);
        self.has_stopped.store(false, Relaxed);
        has_stopped
    }

    /// Accounts for processed rows; returns false if the computation must stop.
    #[must_use]
    pub fn bears(&self, more: u32) -> bool {
        let (before, now) = (self.rows.load(Relaxed), (self.clock)(more));
        if before == 0 {
            self.since.store(now, Relaxed);
        }
        let rows = before.saturating_add(more);
        self.rows.store(rows, Relaxed);
        let took = now.wrapping_sub(self.since.load(Relaxed));
        let most = if rows > ROWS { MILLIS } else { MILLIS_MAX };
        if took > most && self.may_stop.load(Relaxed) {
            self.has_stopped.store(true, Relaxed);
        }
        !self.has_stopped.load(Relaxed)
    }

    /// Returns and resets the row count.
    #[must_use]
    pub fn take_rows(&self) -> u32 {
        let rows = self.rows.load(Relaxed);
        self.rows.store(0, Relaxed);
        rows
    }
}
