//! A run on a screen halts before an event that takes too long, until somebody insists on it.

use super::Session;
use shardlab_base::Time;

impl Session {
    /// The moment before which the run waits, if it does: what is due then would hold the screen.
    #[must_use]
    pub fn halted(&self) -> Option<Time> {
        self.timeline.halted()
    }

    /// True if time cannot go on for that reason.
    #[must_use]
    pub fn is_at_halt(&self) -> bool {
        self.halted().is_some_and(|halt| self.now().0 + 1 >= halt.0)
    }

    /// Works out the run however long its events take, until the text changes, and goes where it could not.
    pub fn insist(&mut self) {
        self.timeline.insist();
        self.wanted = self.denied.take().or(self.wanted);
        self.revision += 1;
    }

    /// Goes back behind an event that was stopped half way, and from there towards a moment; false if none was.
    pub(super) fn back_off(&mut self, moment: Time) -> bool {
        let was_stopped = self.timeline.back_off(&self.view);
        if was_stopped {
            self.begin_at(moment);
        }
        was_stopped
    }
}
