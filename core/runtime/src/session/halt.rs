//! To keep the UI responsive, an event that exceeds its wall-clock time limit is interrupted and
//! rolled back. An interactive run then halts just before that event until the user lifts the
//! limit.

use super::Session;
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
        let was_interrupted = self.timeline.roll_back_interrupted(&self.view);
        if was_interrupted {
            self.reset_view_to(target);
        }
        was_interrupted
    }
}
