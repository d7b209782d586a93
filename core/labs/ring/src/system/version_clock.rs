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
//! A node may date a write in two situations, and in both its successors use later timestamps:
//!
//! - The node holds a *lease*, which is the controller's promise not to suspect it yet. The
//!   controller has seen the node's last reading, and suspects the node only after the lease has
//!   ended. It then publishes its own reading as the map's `version_floor`, the lowest timestamp of
//!   any new write. In the example, `x = 2` is thus dated after `x = 1`.
//! - The node has no lease, for example because the controller is down. It must then ask the other
//!   owners to confirm that its map is current. That request carries a reading too, which moves
//!   their clocks forward.
//!
//! The clocks can still disagree briefly, for example when a restarted controller has reached only
//! one owner. A retry at n2 may then get a lower version than the first attempt, which is still
//! pending at n1. If the retry completed, the first attempt could overwrite the client's next
//! write. n1 therefore does not acknowledge n2's copy until its own attempt is no longer pending.
//!
//! The [crate documentation](crate) defines the other terms.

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
