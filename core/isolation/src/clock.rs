//! Where timestamps come from: an oracle that counts commits, or a hybrid logical clock.
//!
//! The oracle is the default. An engine that is told the time runs a hybrid logical clock instead (Kulkarni et al., 2014):
//! the high bits of a timestamp are the largest wall time seen, the low bits count commits since. So a timestamp names a
//! time of day, and never goes back when the wall clock does.

use super::engine::Engine;

/// Low bits of a hybrid timestamp. More commits than fit there carry over into the next microsecond.
const LOGICAL: u32 = 10;

/// A place in the order of commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timestamp(pub(super) u64);

impl Timestamp {
    /// The oracle's timestamp after so many commits; loading the table does not count.
    #[must_use]
    pub fn after_commits(commits: u64) -> Self {
        Self(commits.saturating_add(1))
    }

    /// The first hybrid timestamp of a wall time in microseconds.
    #[must_use]
    pub fn at_wall(micros: u64) -> Self {
        Self(micros.min(u64::MAX >> (LOGICAL + 1)) << LOGICAL | 1)
    }
}

impl Engine {
    /// The timestamp that a snapshot would get now.
    #[must_use]
    pub fn now(&self) -> Timestamp {
        Timestamp(self.commits)
    }

    /// Advances the clock to a reading of the wall clock. An older reading changes nothing.
    pub fn observe(&mut self, seen: Timestamp) {
        self.commits = self.commits.max(seen.0);
    }
}
