//! The clock that dates writes, which the controller and the nodes keep in step.
//!
//! The highest version of a key wins, and a version begins with a timestamp. If every node took
//! that from its own wall clock, a failure could undo an acknowledged write. For example, n1 stores
//! `x = 1` and is cut off before it can answer. The client repeats the write at n2, whose clock is
//! a minute slow, and then writes `x = 2` there. When n1 returns, its copy has the higher version,
//! and repair spreads `x = 1` to the other owners.
//!
//! The ring therefore shares one clock, in the manner of a hybrid logical clock (Kulkarni et al.,
//! 2014). Each process advances it with its own monotonic clock. Heartbeats and their
//! acknowledgements carry a reading, and a receiver that is behind moves forward to it. Only the
//! controller consults its wall clock, once, when it starts.
//!
//! The controller is thus at least as far as any node was at its last acknowledgement, and the
//! node's lease ends before the controller suspects it. The `version_floor` that the controller
//! sets at that moment exceeds the timestamps of the writes that the node has left behind.
//!
//! While the controller is down, there are no heartbeats, and a fast clock can run far ahead of the
//! others. But the leases expire too, so a node must ask the other owners to confirm its epoch
//! before it stores a write. That request also carries a reading, which keeps the owners' later
//! writes above this one.
//!
//! The clocks can still disagree briefly, for example when a restarted controller has reached only
//! one owner. A repeated write may then get a lower version than its first attempt. The coordinator
//! of the first attempt therefore acknowledges the second only after it has replicated its own.

use shardlab_base::Time;

/// A clock that never runs backwards, and that catches up with every reading that it is shown.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct VersionClock {
    /// How far this clock is ahead of the process's monotonic clock, in microseconds.
    offset: u64,
}

impl VersionClock {
    /// The reading at `now`, which is a time on the monotonic clock.
    pub(crate) fn read(self, now: Time) -> Time {
        Time(now.0.saturating_add(self.offset))
    }

    /// Moves forward to `reading`, unless this clock is already past it.
    pub(crate) fn observe(&mut self, reading: Time, now: Time) {
        self.offset = self.offset.max(reading.0.saturating_sub(now.0));
    }
}
