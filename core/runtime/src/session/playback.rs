//! Moves the playback position: playing, seeking and single-stepping.
//!
//! At the live edge, the playhead and the frontier are one simulation, so playing on computes each
//! event once. A simulation cannot run backward, so any other move is a replay by a second one, the
//! view. For example, to go from 9 s back to 5 s, the view becomes a copy of the checkpoint at
//! 4.8 s and replays 200 ms. When playback reaches 9 s again, the view is dropped. If both
//! simulations do not fit in memory, the view becomes the frontier, and the rest is computed again.
//!
//! In an incremental session, a move does a bounded amount of work per call. If it needs more, it
//! leaves a *pending* seek, which `compute` continues. The playhead travels with that replay, so
//! there is always a state to draw, and cancelling leaves it where it has got to. A step in either
//! direction abandons any unfinished seek. Playback cannot pass a halt or a memory pause. The
//! [`session`](crate::session) module defines these terms.

use super::run::Run;
use super::timeline::ExtendLimit;
use super::{Session, Truncation};
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_sim::{Event, SimEventKind};

/// Work allowed per seek call in incremental mode.
const SEEK_BUDGET: ExtendLimit = ExtendLimit { work: 4_000_000, events: 5_000 };

/// Where events are cheap, a replay may be this much longer, so that most seeks take one call.
const LIGHT_REPLAY_FACTOR: u32 = 8;

/// The events that a single step may simulate in incremental mode. In an idle cluster, the search
/// for the next foreground message would otherwise never end.
const MAX_EVENTS_PER_STEP: u32 = 50_000;

/// Replaying this many events is cheaper than copying a checkpoint.
const REPLAY_THRESHOLD: u64 = 2_000;

impl Session {
    /// The playback position.
    #[must_use]
    pub fn now(&self) -> Time {
        self.playback_run().now()
    }

    /// The target of the pending seek, or else the playback position.
    #[must_use]
    pub fn seek_target(&self) -> Time {
        self.pending_seek.unwrap_or_else(|| self.now())
    }

    /// The actual end time if known, and the scheduled one otherwise. For an endless run, it is
    /// the live edge.
    #[must_use]
    pub fn end(&self) -> Time {
        if self.is_complete() || self.is_endless() { self.frontier_time() } else { self.script.end }
    }

    /// Whether the run goes on for as long as it is played.
    #[must_use]
    pub fn is_endless(&self) -> bool {
        self.script.is_endless() && !self.is_complete()
    }

    /// Whether the playhead is at the frontier.
    #[must_use]
    pub fn is_at_live_edge(&self) -> bool {
        self.view.is_none()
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
            if self.pending_seek.is_none() {
                self.seek_origin = self.now();
            }
            self.move_to((self.now() + duration).max(self.seek_target()), self.seek_budget());
        }
    }

    /// Seeks to `target`. In incremental mode a long seek stays pending, and `compute` continues
    /// it.
    pub fn seek(&mut self, target: Time) {
        self.timeline.forget_trace_refusals();
        if self.pending_seek != Some(target) {
            // The replay begins at the latest state that is not beyond the target.
            let states =
                [self.now(), self.frontier_time(), self.timeline.checkpoint_at(target).now()];
            let usable = states.into_iter().filter(|time| *time <= target);
            self.seek_origin = usable.max().unwrap_or_default();
        }
        self.move_to(target, self.seek_budget());
        self.revision += 1;
    }

    /// Moves the playhead to `target`, or leaves the seek pending if `budget` runs out.
    pub(super) fn move_to(&mut self, target: Time, budget: ExtendLimit) {
        let target = target.min(self.script.end);
        if self.is_starting() {
            self.pending_seek = Some(target);
            return;
        }
        let Some(target) = self.clamp_to_halt(target) else {
            self.pending_seek = None;
            return;
        };
        let (seq_before, was_complete) = (self.playback_run().event_count(), self.is_complete());
        let has_replayed = target < self.frontier_time() && self.replay_to(target, budget);
        // The replay may have given up the frontier, in which case the new one goes on.
        let has_arrived = if target < self.frontier_time() {
            has_replayed
        } else {
            self.set_view(None);
            let is_computed = self.timeline.extend_to(&self.script, target, budget);
            // If an event exceeded the time limit, this undoes its partial effects and seeks again.
            if self.roll_back_interrupted(target) {
                return;
            }
            self.advance_history_check();
            is_computed || self.memory_pause().is_some()
        };
        // What the views missed at the positions along the way no longer matters.
        if self.pending_seek.is_some() {
            self.timeline.cancel_trace_requests();
        }
        self.pending_seek = (!has_arrived).then_some(target);
        if self.playback_run().event_count() != seq_before || self.is_complete() != was_complete {
            self.revision += 1;
        }
    }

    /// Replaces the simulation at the playback position. `None` moves the playhead to the frontier.
    pub(super) fn set_view(&mut self, view: Option<Run>) {
        self.timeline.set_playhead(view.as_ref());
        self.view = view;
    }

    /// Gives the playhead a simulation of its own, so that the frontier can go on without it.
    pub(super) fn leave_live_edge(&mut self) {
        if self.is_at_live_edge() {
            self.set_view(Some(self.timeline.frontier().clone()));
        }
    }

    /// Replays up to `target`, which is before the frontier. Returns false if `budget` runs out or
    /// the view has to replace the frontier.
    fn replay_to(&mut self, target: Time, budget: ExtendLimit) -> bool {
        let checkpoint = self.timeline.checkpoint_at(target);
        let is_near = |view: &Run| {
            view.now() <= target
                && (checkpoint.event_count() <= view.event_count()
                    || checkpoint.progress() <= view.progress() + REPLAY_THRESHOLD)
        };
        let mut view = self.view.take().filter(is_near).unwrap_or_else(|| checkpoint.clone());
        let factor = if self.script.has_heavy_events() { 1 } else { LIGHT_REPLAY_FACTOR };
        let seq_limit = view.event_count().saturating_add(budget.events.saturating_mul(factor));
        let work_limit = view.work().saturating_add(budget.work);
        let has_arrived = loop {
            if view.next_event_time(&self.script).is_none_or(|due| due > target) {
                view.idle_until(&self.script, target);
                break true;
            }
            if view.work() >= work_limit || view.event_count() >= seq_limit {
                break false;
            }
            self.timeline.set_playhead(Some(&view));
            // A reader that may block loads whole chunks itself, and expects no partial ones.
            self.timeline.replay_step(&mut view, &self.script, self.incremental);
            if !self.timeline.make_room_for_replay(&view, &self.script) {
                self.give_up_frontier(view, target);
                return false;
            }
        };
        self.set_view(Some(view));
        has_arrived
    }

    /// Continues with `view` as the only simulation, because two do not fit in memory.
    fn give_up_frontier(&mut self, view: Run, target: Time) {
        self.timeline.give_up_frontier(view, target, &self.script);
        self.set_view(None);
        self.discard_trace_analyses();
        self.revision += 1;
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

    pub(super) fn seek_budget(&self) -> ExtendLimit {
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
        let Some(event) = self.send_event(seq) else { return false };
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
        let mut view = self.view.take().unwrap_or_else(|| self.timeline.frontier().clone());
        let work_limit = view.work().saturating_add(budget.work);
        let seq_limit = view.event_count().saturating_add(self.max_events_per_step());
        let mut events = Vec::new();
        while let Some(due) = view.next_event_time(&self.script) {
            if self.halted_at().is_some_and(|halt| halt <= due) || view.event_count() >= seq_limit {
                break;
            }
            // Over budget: fall back to an incremental seek, which includes all events at that
            // time.
            if !self.timeline.extend_to(&self.script, due, budget) || view.work() >= work_limit {
                self.pending_seek = Some(due);
                break;
            }
            events.clear();
            let running = view.step(&self.script, &mut events);
            self.timeline.count_simulated(events.len());
            let is_replay = due < self.frontier_time();
            if is_replay && !self.timeline.make_room_for_replay(&view, &self.script) {
                return self.give_up_frontier(view, due);
            }
            if !running || events.iter().any(|event| should_stop(self, event)) {
                break;
            }
        }
        let frontier = self.timeline.frontier();
        let is_behind = view.event_count() < frontier.event_count() || view.now() < frontier.now();
        self.seek_origin = view.now();
        self.set_view(is_behind.then_some(view));
        self.roll_back_interrupted(self.seek_target());
        self.advance_history_check();
        self.revision += 1;
    }

    fn max_events_per_step(&self) -> u32 {
        if self.incremental { MAX_EVENTS_PER_STEP } else { u32::MAX }
    }

    /// Moves to just before the previous event. If the previous checkpoint is too far away to
    /// replay from in one call or within the memory budget, seeks to just before that event's time.
    pub fn step_back(&mut self) {
        if self.is_starting() {
            return;
        }
        self.abandon_seek();
        let seq = self.playback_run().event_count();
        let just_before = Time(self.playback_run().last_step_at().0.saturating_sub(1));
        self.view = None;
        let Some(view) = self.replay_to_step_before(seq) else { return self.seek(just_before) };
        self.set_view(Some(view));
        self.revision += 1;
    }

    /// The state before the step that brought the event count to `seq`, or `None` if the replay
    /// takes too many events or too much memory.
    fn replay_to_step_before(&mut self, seq: u32) -> Option<Run> {
        let start = self.timeline.checkpoint_before(seq);
        if seq.saturating_sub(start.event_count()) > self.max_events_per_step() {
            return None;
        }
        // One step may emit several events, so replay a copy to find where the last step began.
        let mut probe = start.clone();
        let mut boundary = probe.event_count();
        while probe.event_count() < seq {
            boundary = probe.event_count();
            if !self.timeline.replay_step(&mut probe, &self.script, self.incremental) {
                break;
            }
            if !self.timeline.make_room_for_replay(&probe, &self.script) {
                return None;
            }
        }
        // Then replay the view itself, up to that boundary, in the memory that the probe took.
        drop(probe);
        let mut view = self.timeline.checkpoint_before(boundary + 1).clone();
        while view.event_count() < boundary
            && self.timeline.replay_step(&mut view, &self.script, self.incremental)
        {}
        Some(view)
    }
}
