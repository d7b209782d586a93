//! Commit timestamps, which decide what a snapshot sees.
//!
//! By default the engine acts as a timestamp oracle that counts commits. A count cannot answer a
//! query for the state of ten seconds ago, however, and a wall clock alone may repeat a reading or
//! step back. `advance_clock_to` therefore turns the counter into a hybrid logical clock (Kulkarni
//! et al., 2014). Its high bits hold the largest wall time seen, and its low bits are a logical
//! counter that commits increment.
//!
//! For example, a reading of 100 µs sets the clock to (100, 1), and the next commit gets (100, 2).
//! If the wall clock then steps back to 90 µs, the reading is ignored and the following commit gets
//! (100, 3). Timestamps thus never decrease.

use super::engine::Engine;

/// Width of the logical counter. Overflow carries into the next microsecond.
const LOGICAL_BITS: u32 = 10;

/// A position in commit order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timestamp(pub(super) u64);

impl Timestamp {
    /// The oracle's timestamp after `commits` commits. The initial rows have timestamp 1. The
    /// result has no meaning for an engine whose clock follows wall time.
    #[must_use]
    pub fn after_commits(commits: u64) -> Self {
        Self(commits.saturating_add(1))
    }

    /// The first hybrid timestamp of a wall time in microseconds. Its logical counter is 1, so that
    /// time zero sees the initial rows. The top bit stays clear, so that commits cannot overflow.
    #[must_use]
    pub fn from_wall_micros(micros: u64) -> Self {
        let max_micros = u64::MAX >> (LOGICAL_BITS + 1);
        Self((micros.min(max_micros) << LOGICAL_BITS) | 1)
    }
}

impl Engine {
    /// The timestamp that a snapshot would get now.
    #[must_use]
    pub fn now(&self) -> Timestamp {
        Timestamp(self.last_commit_ts)
    }

    /// Advances the clock to a reading of the wall clock. An older reading changes nothing.
    pub fn advance_clock_to(&mut self, wall_time: Timestamp) {
        self.last_commit_ts = self.last_commit_ts.max(wall_time.0);
    }
}
