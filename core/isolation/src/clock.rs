//! Commit timestamps.
//!
//! By default a timestamp oracle counts commits. `advance_clock_to` makes it a hybrid logical
//! clock (Kulkarni et al., 2014): the high bits hold the largest wall time seen, the low bits count
//! commits since. Timestamps stay monotonic when the wall clock steps back.

use super::engine::Engine;

/// Width of the logical counter. Overflow carries into the next microsecond.
const LOGICAL_BITS: u32 = 10;

/// A position in commit order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timestamp(pub(super) u64);

impl Timestamp {
    /// The oracle's timestamp after `commits` commits. The initial rows have timestamp 1.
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
