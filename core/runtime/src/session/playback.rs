//! Playback: advancing, seeking and single-stepping.
//!
//! A session holds two instances of the simulation. The timeline's *frontier* runs ahead, recording
//! the trace and checkpoints; `view` replays from those checkpoints to the playback position.
//!
//! In *incremental* mode, long computations are split up so that the UI can render in between.
//! *Work* measures the computation within events, such as ring points examined. An `ExtendLimit`
//! bounds one call, and the next call continues from there.
//!
//! Separately, each event has a limit on its computing time. A run *halts* before an event that
//! exceeds it, and playback cannot pass that point until the user lifts the limit.
//!
//! `world.next_event_seq()` equals the number of events so far. `is_starting` means that the
//! clusters are still being set up. `advance_history_check` continues the linearizability check of
//! a finished run.

use super::timeline::ExtendLimit;
use super::{Session, Truncation};
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_sim::{Event, SimEventKind};

/// Work allowed per seek call in incremental mode.
const SEEK_BUDGET: ExtendLimit = ExtendLimit { work: 4_000_000, events: 5_000 };

/// Replaying this many events is cheaper than copying a checkpoint.
const REPLAY_THRESHOLD: u64 = 2_000;

impl Session {
    /// The playback position.
    #[must_use]
    pub fn now(&self) -> Time {
        self.view.now()
    }

    /// The target of the pending seek, or else the playback position.
    #[must_use]
    pub fn seek_target(&self) -> Time {
        self.pending_seek.unwrap_or_else(|| self.now())
    }

    /// The actual end time if known, and the scheduled one otherwise.
    #[must_use]
    pub fn end(&self) -> Time {
        self.timeline.frontier().ended_at.unwrap_or(self.script.end)
    }

    /// The furthest time computed.
    #[must_use]
    pub fn frontier_time(&self) -> Time {
        self.timeline.frontier().ended_at.unwrap_or_else(|| self.timeline.frontier().now())
    }

    /// Whether the whole run has been computed.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.timeline.frontier().ended_at.is_some()
    }

    /// Set if a resource limit ended the run early.
    #[must_use]
    pub fn truncation(&self) -> Option<Truncation> {
        self.timeline.frontier().truncation
    }

    /// Increases whenever the data that the UI displays may have changed.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Advances playback. A pending seek to a later time takes precedence.
    pub fn advance(&mut self, duration: Duration) {
        // Playback waits until the scenario's keys are generated and the clusters are set up.
        if self.cache_builder.is_none() && !self.is_starting() {
            self.replay_to((self.now() + duration).max(self.seek_target()));
        }
    }

    /// Seeks to `target`. In incremental mode a long seek stays pending, and `compute` continues
    /// it.
    pub fn seek(&mut self, target: Time) {
        let target = target.min(self.script.end);
        if target < self.now() {
            self.view = self.timeline.checkpoint_at(target).clone();
        }
        self.replay_to(target);
        self.revision += 1;
    }

    fn replay_to(&mut self, target: Time) {
        let target = target.min(self.script.end);
        if self.is_starting() {
            self.pending_seek = Some(target);
            return;
        }
        // Remember a target beyond the halt, so that lifting the time limit resumes the seek.
        // The target is then clamped to just before the halt and may become `pending_seek`. A call
        // that merely continues that pending seek must leave the remembered target alone.
        if self.pending_seek != Some(target) || self.halted_at().is_some_and(|halt| halt <= target)
        {
            self.seek_beyond_halt =
                self.halted_at().filter(|halt| *halt <= target).and(Some(target));
        }
        let target = match self.halted_at() {
            Some(Time::ZERO) => return self.pending_seek = None,
            Some(halt) => target.min(Time(halt.0 - 1)),
            None => target,
        };
        let budget = self.seek_budget();
        let is_computed = self.timeline.extend_to(&self.script, target, budget);
        // If an event exceeded the time limit, this undoes its partial effects and seeks again.
        if self.roll_back_interrupted(target) {
            return;
        }
        self.advance_history_check();
        let seq_before = self.view.world.next_event_seq();
        let checkpoint = self.timeline.checkpoint_at(target);
        // `progress` counts events, plus work converted to an equivalent number of events.
        if checkpoint.world.next_event_seq() > seq_before
            && checkpoint.progress() > self.view.progress() + REPLAY_THRESHOLD
        {
            self.view = checkpoint.clone();
        }
        let work_limit = self.view.work().saturating_add(budget.work);
        // Wait for the frontier; running ahead of it would compute events twice.
        let mut can_reach_target = is_computed;
        let mut discarded = Vec::new();
        while can_reach_target
            && self.view.next_event_time(&self.script).is_some_and(|due| due <= target)
        {
            can_reach_target = self.view.work() < work_limit;
            if !can_reach_target || !self.view.step(&self.script, &mut discarded) {
                break;
            }
            discarded.clear();
        }
        self.pending_seek = (!can_reach_target).then_some(target);
        if can_reach_target && self.view.ended_at.is_none() && self.view.now() < target {
            self.view.world.advance_to(target);
        }
        if self.view.world.next_event_seq() != seq_before {
            self.revision += 1;
        }
    }

    fn seek_budget(&self) -> ExtendLimit {
        if self.incremental {
            SEEK_BUDGET
        } else {
            ExtendLimit { work: u64::MAX, events: u32::MAX }
        }
    }

    /// Moves to just after the next event.
    pub fn step_event(&mut self) {
        self.step_until(/* should_stop */ |_, _| true);
    }

    /// Moves to just after the next message is delivered or lost, skipping background messages.
    pub fn step_message(&mut self) {
        self.step_until(|session, event| {
            matches!(event.kind, SimEventKind::Delivered { .. } | SimEventKind::Lost { .. })
                && !session.sends_background_message(event.cause)
        });
    }

    /// Whether trace event `seq` sends one of its lab's `LabInfo::background_messages`.
    #[must_use]
    pub fn sends_background_message(&self, seq: u32) -> bool {
        let Some(event) = self.timeline.trace().get(seq) else { return false };
        let SimEventKind::Sent { message, .. } = &event.kind else { return false };
        let sender = self.timeline.frontier().nodes.get(event.node);
        let cluster = sender.and_then(|node| self.script.scenario.clusters.get(node.cluster));
        cluster.is_some_and(|it| it.lab_spec.lab().background_messages.contains(&message.kind()))
    }

    fn step_until(&mut self, should_stop: impl Fn(&Self, &Event<crate::lab::Process>) -> bool) {
        if self.is_starting() {
            return;
        }
        let budget = self.seek_budget();
        let work_limit = self.view.work().saturating_add(budget.work);
        let mut events = Vec::new();
        while let Some(due) = self.view.next_event_time(&self.script) {
            if self.halted_at().is_some_and(|halt| halt <= due) {
                break;
            }
            // Over budget: fall back to an incremental seek, which includes all events at that
            // time.
            if !self.timeline.extend_to(&self.script, due, budget) || self.view.work() >= work_limit
            {
                self.pending_seek = Some(due);
                break;
            }
            events.clear();
            if !self.view.step(&self.script, &mut events)
                || events.iter().any(|e| should_stop(self, e))
            {
                break;
            }
        }
        self.roll_back_interrupted(self.seek_target());
        self.advance_history_check();
        self.revision += 1;
    }

    /// Moves to just before the previous event.
    pub fn step_back(&mut self) {
        if self.is_starting() {
            return;
        }
        let seq = self.view.world.next_event_seq();
        let start = self.timeline.checkpoint_before(seq).clone();
        // One step may emit several events, so replay a copy to find where the last step began.
        let mut boundary = start.world.next_event_seq();
        let mut probe = start.clone();
        let mut discarded = Vec::new();
        while probe.world.next_event_seq() < seq && probe.step(&self.script, &mut discarded) {
            if probe.world.next_event_seq() < seq {
                boundary = probe.world.next_event_seq();
            }
            discarded.clear();
        }
        self.view = start;
        while self.view.world.next_event_seq() < boundary
            && self.view.step(&self.script, &mut discarded)
        {
            discarded.clear();
        }
        self.revision += 1;
    }
}
