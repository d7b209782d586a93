//! Stops an interactive run before an event that would freeze the page.
//!
//! One event, such as a SQL query over millions of rows, can take seconds to compute. If it exceeds
//! the wall-clock limit, it is interrupted, which leaves the simulation in an inconsistent state.
//! The session then restores a checkpoint, replays to just before the event, and *halts* there
//! until the user lifts the limit. The limit thus decides how far a run gets, but never what
//! happens in it.

use super::{MemoryPause, Session};
use shardlab_base::Time;

impl Session {
    /// The simulated time of the event that exceeded the limit, if the run has halted.
    #[must_use]
    pub fn halted_at(&self) -> Option<Time> {
        self.timeline.halted_at()
    }

    /// Whether playback has reached the last microsecond before that event.
    #[must_use]
    pub fn is_at_halt(&self) -> bool {
        self.halted_at().is_some_and(|halt| self.now().0 + 1 >= halt.0)
    }

    /// Set while the run cannot go on because it has used up its memory budget.
    #[must_use]
    pub fn memory_pause(&self) -> Option<MemoryPause> {
        self.timeline.memory_pause()
    }

    /// Disables the time limit until the scenario is edited. If the halt cut a seek short, that
    /// seek resumes.
    pub fn lift_time_limit(&mut self) {
        self.timeline.lift_time_limit();
        self.pending_seek = self.seek_beyond_halt.take().or(self.pending_seek);
        self.revision += 1;
    }

    /// If an event was interrupted, restores `view` (the simulation at the playback position) from
    /// a checkpoint and seeks toward `target`. Returns whether it did.
    pub(super) fn roll_back_interrupted(&mut self, target: Time) -> bool {
        let was_interrupted = self.timeline.roll_back_interrupted(&self.script, self.view.as_ref());
        if was_interrupted {
            self.reset_view_to(target);
        }
        was_interrupted
    }
}
