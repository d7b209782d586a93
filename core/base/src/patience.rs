//! How long somebody at a screen waits for one event.
//!
//! Work that cannot be cut into slices says now and then how many rows it has gone through. Once that has taken too long it is told
//! to stop, and whoever began it throws away what it has left half done. So the clock decides when something is worked out, and
//! never what comes of it.

use core::sync::atomic::Ordering::Relaxed;
use core::sync::atomic::{AtomicBool, AtomicU32};

/// Work is long once it has gone through so many rows: a machine that is only slow or busy does not stop less.
pub const ROWS: u32 = 2_000_000;
/// And has taken so many milliseconds.
const MILLIS: u32 = 300;
/// Or once it has taken so many, as rows may be costly.
const MILLIS_MAX: u32 = 3_000;

/// Somebody who waits, for one piece of work at a time.
#[derive(Debug)]
pub struct Patience {
    /// Is told of more rows, and gives the time in milliseconds.
    clock: fn(u32) -> u32,
    rows: AtomicU32,
    /// When the first of them were told.
    since: AtomicU32,
    may_stop: AtomicBool,
    has_stopped: AtomicBool,
}

/// Who waits for some work, if anybody does.
pub type Watch = Option<&'static Patience>;

impl Patience {
    /// Somebody with a clock.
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

    /// Work begins that may be stopped.
    pub fn begin(&self) {
        self.rows.store(0, Relaxed);
        self.may_stop.store(true, Relaxed);
    }

    /// It has ended; true if it was stopped.
    #[must_use]
    pub fn end(&self) -> bool {
        let has_stopped = self.has_stopped.load(Relaxed);
        self.rows.store(0, Relaxed);
        self.may_stop.store(false, Relaxed);
        self.has_stopped.store(false, Relaxed);
        has_stopped
    }

    /// So many more rows were gone through; false if the work is to stop.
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

    /// How many rows were told since this was last asked.
    #[must_use]
    pub fn take_rows(&self) -> u32 {
        let rows = self.rows.load(Relaxed);
        self.rows.store(0, Relaxed);
        rows
    }
}
