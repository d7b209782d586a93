//! Moves the playback position: playing, seeking and single-stepping.
//!
//! A simulation cannot run backward, so every move is a replay. The frontier first computes up to
//! the target, recording the trace and checkpoints. The view, which is the simulation at the
//! playback position, then steps forward to the target, from a checkpoint if that is necessary or
//! faster. For example, to go from 9 s back to 5 s, the view becomes a copy of the checkpoint at
//! 4.8 s and replays 200 ms.
//!
//! In an incremental session, a seek or a forward step does a bounded amount of work per call. If
//! it needs more, it leaves a *pending* seek, which `compute` continues. A step back has no budget,
//! and replays from the previous checkpoint in one call. A step in either direction starts at the
//! playback position, and abandons any unfinished seek. Playback cannot pass a halt. The
//! [`session`](crate::session) module defines these terms.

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
        if self.pending_precomputation.is_none() && !self.is_starting() {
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

    /// Moves the view forward to `target`, or leaves the seek pending if the budget runs out.
    fn replay_to(&mut self, target: Time) {
        let target = target.min(self.script.end);
        if self.is_starting() {
            self.pending_seek = Some(target);
            return;
        }
        let Some(target) = self.clamp_to_halt(target) else {
            self.pending_seek = None;
            return;
        };
        let budget = self.seek_budget();
        let is_computed = self.timeline.extend_to(&self.script, target, budget);
        // If an event exceeded the time limit, this undoes its partial effects and seeks again.
        if self.roll_back_interrupted(target) {
            return;
        }
        self.advance_history_check();
        let seq_before = self.view.world.next_event_seq();
        self.skip_to_checkpoint(target);
        // Wait for the frontier; running ahead of it would compute events twice.
        let has_replayed_all = is_computed && self.replay_events(target, budget.work);
        self.pending_seek = (!has_replayed_all).then_some(target);
        // The target usually lies between two events, so the clock has to cover the rest.
        if has_replayed_all && self.view.ended_at.is_none() && self.view.now() < target {
            self.view.world.advance_to(target);
        }
        if self.view.world.next_event_seq() != seq_before {
            self.revision += 1;
        }
    }

    /// Moves the view ahead to the last checkpoint up to `target`, if copying that checkpoint is
    /// cheaper than replaying up to it.
    fn skip_to_checkpoint(&mut self, target: Time) {
        let checkpoint = self.timeline.checkpoint_at(target);
        let is_ahead = checkpoint.world.next_event_seq() > self.view.world.next_event_seq();
        if is_ahead && checkpoint.progress() > self.view.progress() + REPLAY_THRESHOLD {
            self.view = checkpoint.clone();
        }
    }

    /// Steps the view through the events up to `target`. Returns false if it has spent `max_work`
    /// units before it gets there.
    fn replay_events(&mut self, target: Time, max_work: u64) -> bool {
        let work_limit = self.view.work().saturating_add(max_work);
        let mut discarded = Vec::new();
        while self.view.next_event_time(&self.script).is_some_and(|due| due <= target) {
            if self.view.work() >= work_limit {
                return false;
            }
            if !self.view.step(&self.script, &mut discarded) {
                break;
            }
            discarded.clear();
        }
        true
    }

    /// The latest time up to `target` that playback can reach; `None` if the run halted at its
    /// start.
    ///
    /// A target beyond the halt is remembered, so that lifting the time limit resumes the seek.
    fn clamp_to_halt(&mut self, target: Time) -> Option<Time> {
        if let Some(halt) = self.halted_at().filter(|halt| *halt <= target) {
            self.seek_beyond_halt = Some(target);
            return halt.0.checked_sub(1).map(Time);
        }
        // A clamped target may have become the pending seek. A call that merely continues that seek
        // must leave the remembered target alone.
        if self.pending_seek != Some(target) {
            self.seek_beyond_halt = None;
        }
        Some(target)
    }

    fn seek_budget(&self) -> ExtendLimit {
        if self.incremental {
            SEEK_BUDGET
        } else {
            ExtendLimit { work: u64::MAX, events: u32::MAX }
        }
    }

    /// Forgets the target of an unfinished seek. Resuming that seek would undo a single step.
    fn abandon_seek(&mut self) {
        self.pending_seek = None;
        self.seek_beyond_halt = None;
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
        cluster
            .is_some_and(|spec| spec.lab_spec.lab().background_messages.contains(&message.kind()))
    }

    /// Steps the view until it emits an event that `should_stop` accepts, or can go no further.
    fn step_until(&mut self, should_stop: impl Fn(&Self, &Event<crate::lab::Process>) -> bool) {
        if self.is_starting() {
            return;
        }
        self.abandon_seek();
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
                || events.iter().any(|event| should_stop(self, event))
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
        self.abandon_seek();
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
        // Then replay the view itself, up to that boundary.
        self.view = start;
        while self.view.world.next_event_seq() < boundary
            && self.view.step(&self.script, &mut discarded)
        {
            discarded.clear();
        }
        self.revision += 1;
    }
}
