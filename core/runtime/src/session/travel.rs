//! Playback: advancing, seeking and single-stepping.

use super::timeline::Budget;
use super::{Session, Truncation};
use alloc::vec::Vec;
use shardlab_base::{Span, Time};
use shardlab_sim::Kind;

/// Work allowed per seek call in incremental mode.
const AT_ONCE: Budget = Budget { work: 4_000_000, events: 5_000 };

/// Replaying this many events is cheaper than copying a checkpoint.
const NEAR: u64 = 2_000;

impl Session {
    /// The playback position.
    #[must_use]
    pub fn now(&self) -> Time {
        self.view.now()
    }

    /// The target of the pending seek, or else the playback position.
    #[must_use]
    pub fn goal(&self) -> Time {
        self.wanted.unwrap_or_else(|| self.now())
    }

    /// The actual end time if known, and the scheduled one otherwise.
    #[must_use]
    pub fn end(&self) -> Time {
        self.timeline.front().ended.unwrap_or(self.script.end)
    }

    /// The furthest time computed.
    #[must_use]
    pub fn front(&self) -> Time {
        self.timeline.front().ended.unwrap_or_else(|| self.timeline.front().now())
    }

    /// Whether the whole run has been computed.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.timeline.front().ended.is_some()
    }

    /// Set if a resource limit ended the run early.
    #[must_use]
    pub fn truncated(&self) -> Option<Truncation> {
        self.timeline.front().truncated
    }

    /// Increases whenever a view model may have changed.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Advances playback. A pending seek to a later time takes precedence.
    pub fn advance(&mut self, span: Span) {
        if self.filling.is_none() && !self.is_starting() {
            self.walk_to((self.now() + span).max(self.goal()));
        }
    }

    /// Seeks to `target`. In incremental mode a long seek stays pending, and `compute` continues
    /// it.
    pub fn seek(&mut self, moment: Time) {
        let moment = moment.min(self.script.end);
        if moment < self.now() {
            self.view = self.timeline.checkpoint_at(moment).clone();
        }
        self.walk_to(moment);
        self.revision += 1;
    }

    fn walk_to(&mut self, moment: Time) {
        let moment = moment.min(self.script.end);
        if self.is_starting() {
            self.wanted = Some(moment);
            return;
        }
        if self.wanted != Some(moment) || self.halted().is_some_and(|halt| halt <= moment) {
            self.denied = self.halted().filter(|halt| *halt <= moment).and(Some(moment));
        }
        let moment = match self.halted() {
            Some(Time::ZERO) => return self.wanted = None,
            Some(halt) => moment.min(Time(halt.0 - 1)),
            None => moment,
        };
        let most = self.work_at_once();
        let known = self.timeline.extend_to(&self.script, moment, most);
        if self.back_off(moment) {
            return;
        }
        self.judge_at_end();
        let before = self.view.world.seq();
        let checkpoint = self.timeline.checkpoint_at(moment);
        if checkpoint.world.seq() > before && checkpoint.progress() > self.view.progress() + NEAR {
            self.view = checkpoint.clone();
        }
        let goal = self.view.work().saturating_add(most.work);
        // Wait for the frontier; running ahead of it would compute events twice.
        let mut arrived = known;
        let mut unheard = Vec::new();
        while arrived && self.view.due(&self.script).is_some_and(|due| due <= moment) {
            arrived = self.view.work() < goal;
            if !arrived || !self.view.step(&self.script, &mut unheard) {
                break;
            }
            unheard.clear();
        }
        self.wanted = (!arrived).then_some(moment);
        if arrived && self.view.ended.is_none() && self.view.now() < moment {
            self.view.world.wait(moment);
        }
        if self.view.world.seq() != before {
            self.revision += 1;
        }
    }

    fn work_at_once(&self) -> Budget {
        if self.stepwise { AT_ONCE } else { Budget { work: u64::MAX, events: u32::MAX } }
    }

    /// Moves to just after the next event.
    pub fn step_event(&mut self) {
        self.step_until(|_| true);
    }

    /// Moves to just after the next message is delivered or lost.
    pub fn step_message(&mut self) {
        self.step_until(|kind| matches!(kind, Kind::Delivered { .. } | Kind::Lost { .. }));
    }

    fn step_until(&mut self, wanted: impl Fn(&Kind<crate::lab::Process>) -> bool) {
        if self.is_starting() {
            return;
        }
        let most = self.work_at_once();
        let goal = self.view.work().saturating_add(most.work);
        let mut heard = Vec::new();
        while let Some(due) = self.view.due(&self.script) {
            if self.halted().is_some_and(|halt| halt <= due) {
                break;
            }
            // Over budget: fall back to an incremental seek, which includes all events at that
            // time.
            if !self.timeline.extend_to(&self.script, due, most) || self.view.work() >= goal {
                self.wanted = Some(due);
                break;
            }
            heard.clear();
            if !self.view.step(&self.script, &mut heard) || heard.iter().any(|e| wanted(&e.kind)) {
                break;
            }
        }
        self.back_off(self.goal());
        self.judge_at_end();
        self.revision += 1;
    }

    /// Moves to just before the previous event.
    pub fn step_back(&mut self) {
        if self.is_starting() {
            return;
        }
        let seq = self.view.world.seq();
        let start = self.timeline.checkpoint_before(seq).clone();
        let mut boundary = start.world.seq();
        let mut probe = start.clone();
        let mut unheard = Vec::new();
        while probe.world.seq() < seq && probe.step(&self.script, &mut unheard) {
            if probe.world.seq() < seq {
                boundary = probe.world.seq();
            }
            unheard.clear();
        }
        self.view = start;
        while self.view.world.seq() < boundary && self.view.step(&self.script, &mut unheard) {
            unheard.clear();
        }
        self.revision += 1;
    }
}
