//! The computed part of a run: its frontier, its checkpoints and a cache of its trace.
//!
//! A run may go on for hours, so the timeline cannot remember all of it. It relies on determinism
//! instead: any state and any event can be computed again by replaying from an earlier checkpoint.
//! `checkpoints` decides which states to keep, `trace_cache` which events, and `reader` brings back
//! the others. Whatever summarizes the whole run, such as a chart, is part of the [`Run`] itself.
//!
//! Checkpoints also undo computation. After an edit, or after an event that exceeded the execution
//! budget, [`Timeline::invalidate_from`] returns the frontier to an earlier checkpoint and
//! truncates the trace to match. For example, if the frontier is at 60 s, inserting a crash at 50 s
//! discards about ten seconds, and inserting it at 60 s discards nothing.
//!
//! The [`session`](crate::session) module defines *frontier*, *view*, *work units* and *halt*.

mod checkpoints;
mod lanes;
mod reader;
mod trace_cache;

pub use checkpoints::{MAX_CHECKPOINTS, MAX_DENSE_CHECKPOINTS, MIN_CHECKPOINTS};
pub use reader::TraceReader;

use super::limits::MemoryPause;
use super::run::Run;
use super::script::Script;
use super::startup::Startup;
use crate::lab::Process;
use alloc::vec::Vec;
use checkpoints::Checkpoints;
use core::cell::{Cell, RefCell};
use shardlab_base::{BudgetRef, ExecutionBudget, Time};
use shardlab_sim::Event;
use trace_cache::{Retention, TraceCache};

/// The furthest state of a run, with the means to return to any earlier one.
#[derive(Clone, Debug)]
pub struct Timeline {
    trace: TraceCache,
    frontier: Run,
    checkpoints: Checkpoints,
    /// The simulation that last replayed evicted events for a reader.
    loader: RefCell<Option<Run>>,
    /// The position around which events and checkpoints are kept. `None` stands for the frontier.
    playhead: Option<Position>,
    /// The events of the current step, until they move to `trace`.
    unrecorded_events: Vec<Event<Process>>,
    /// Events computed so far, including those of replays.
    simulated_events: Cell<u64>,
    /// Incremental setup of the clusters before the run; `None` once it completes.
    startup: Option<Startup>,
    halt: Halt,
    memory_pause: Option<MemoryPause>,
    /// The frontier's progress at which the memory is next measured.
    next_memory_check: u64,
    /// The progress of a replay when it last measured the memory.
    last_replay_check: u64,
    /// The target of the seek for which the frontier was given up. The states up to it have fitted
    /// in memory before, so the run does not pause on the way there.
    rewind_target: Option<Time>,
    /// Set when the caller will not seek backward.
    pub skip_checkpoints: bool,
}

/// A point in a run, in each of the units by which the caches measure distance.
#[derive(Clone, Copy, Debug)]
struct Position {
    at: Time,
    event_count: u32,
    progress: u64,
}

impl Position {
    fn of(run: &Run) -> Self {
        Self { at: run.now(), event_count: run.event_count(), progress: run.progress() }
    }
}

/// Handling of an event that exceeds the execution budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Halt {
    /// No event has exceeded the budget.
    None,
    /// An event at this time was interrupted. The frontier is inconsistent and must be rolled back.
    Interrupted(Time),
    /// After the rollback: the frontier must stop before this time, that of the interrupted event.
    Before(Time),
    /// The user has lifted the execution budget, so no event is interrupted.
    Disabled,
}

/// Limits for one call to `Timeline::extend_to`.
#[derive(Clone, Copy, Debug)]
pub struct ExtendLimit {
    /// Work units, as counted by `Run::work`.
    pub work: u64,
    pub events: u32,
}

impl Timeline {
    /// Saved states from which seeks replay, oldest first.
    #[must_use]
    pub fn checkpoints(&self) -> &[Run] {
        self.checkpoints.as_slice()
    }

    /// Creates a timeline and runs startup synchronously.
    #[must_use]
    pub fn new(script: &Script) -> Self {
        let mut timeline = Self::unstarted(script);
        let mut work = u64::MAX;
        while !timeline.advance_startup(script, &mut work) && timeline.halt == Halt::None {}
        timeline
    }

    /// Creates a timeline. Call `advance_startup` until it returns true before extending it.
    #[must_use]
    pub fn unstarted(script: &Script) -> Self {
        let mut unrecorded_events = Vec::new();
        let frontier = Run::new(script, &mut unrecorded_events);
        Self {
            trace: TraceCache::default(),
            checkpoints: Checkpoints::new(frontier.clone()),
            frontier,
            loader: RefCell::default(),
            playhead: None,
            unrecorded_events,
            simulated_events: Cell::default(),
            memory_pause: None,
            next_memory_check: 0,
            last_replay_check: 0,
            rewind_target: None,
            startup: Some(Startup::default()),
            halt: Halt::None,
            skip_checkpoints: false,
        }
    }

    /// Spends about `work` units on startup. Returns true once the run has started.
    pub fn advance_startup(&mut self, script: &Script, work: &mut u64) -> bool {
        let budget = self.active_budget(script);
        let Some(startup) = &mut self.startup else { return true };
        if matches!(self.halt, Halt::Before(_)) {
            return false;
        }
        if let Some(budget) = budget {
            budget.begin();
        }
        let has_begun = startup.step(&mut self.frontier, script, work, &mut self.unrecorded_events);
        let is_over_budget = budget.is_some_and(ExecutionBudget::end);
        if is_over_budget {
            // There is no consistent checkpoint yet, so startup begins again once the halt is
            // lifted.
            *self = Self { halt: Halt::Before(Time::ZERO), ..Self::unstarted(script) };
            return false;
        }
        if !has_begun {
            return false;
        }
        self.startup = None;
        self.record();
        self.checkpoints = Checkpoints::new(self.frontier.clone());
        true
    }

    /// Skips to `checkpoint`, a state that another timeline has computed. The events and states
    /// before it cannot be recovered.
    pub(super) fn skip_to(&mut self, checkpoint: &Run) {
        self.trace =
            TraceCache::starting_after(checkpoint.event_count(), checkpoint.world.trace_hash());
        self.frontier = checkpoint.clone();
        self.checkpoints = Checkpoints::new(checkpoint.clone());
        self.unrecorded_events.clear();
        self.startup = None;
        self.halt = Halt::None;
    }

    /// The budget that may interrupt the next event. Its `end` returns whether it was exceeded.
    fn active_budget(&self, script: &Script) -> BudgetRef {
        if self.halt == Halt::None { script.event_time_budget } else { None }
    }

    /// The time of the over-budget event, if any.
    #[must_use]
    pub fn halted_at(&self) -> Option<Time> {
        match self.halt {
            Halt::Interrupted(at) | Halt::Before(at) => Some(at),
            Halt::None | Halt::Disabled => None,
        }
    }

    /// Set while the frontier cannot advance for lack of memory.
    #[must_use]
    pub fn memory_pause(&self) -> Option<MemoryPause> {
        self.memory_pause
    }

    /// Whether the frontier has reached the halt or a memory pause.
    #[must_use]
    pub fn is_at_halt(&self, script: &Script) -> bool {
        match self.halt {
            _ if self.memory_pause.is_some() => true,
            Halt::Interrupted(_) => true,
            Halt::Before(at) => self.frontier.next_event_time(script).is_none_or(|due| due >= at),
            Halt::None | Halt::Disabled => false,
        }
    }

    /// Lets all further events run to completion.
    pub fn lift_time_limit(&mut self) {
        self.halt = Halt::Disabled;
    }

    #[must_use]
    pub fn is_time_limit_lifted(&self) -> bool {
        self.halt == Halt::Disabled
    }

    /// If an event was interrupted, restores the frontier from a checkpoint and returns true.
    pub fn roll_back_interrupted(&mut self, script: &Script, view: Option<&Run>) -> bool {
        let Halt::Interrupted(at) = self.halt else { return false };
        self.invalidate_from(at, script, view);
        self.halt = Halt::Before(at);
        true
    }

    /// Returns `None` once the run has started.
    #[must_use]
    pub fn startup_work_done(&self) -> Option<u64> {
        self.startup.as_ref().map(Startup::work_done)
    }

    /// The furthest state computed.
    #[must_use]
    pub fn frontier(&self) -> &Run {
        &self.frontier
    }

    /// The number of events that are in memory.
    #[must_use]
    pub fn cached_event_count(&self) -> usize {
        self.trace.cached_len()
    }

    pub(super) fn simulated_event_count(&self) -> u64 {
        self.simulated_events.get()
    }

    pub(super) fn count_simulated(&self, events: usize) {
        self.simulated_events.set(self.simulated_events.get() + events as u64);
    }

    /// Tells the caches where playback is. `None` means that it follows the frontier.
    pub(super) fn set_playhead(&mut self, view: Option<&Run>) {
        self.playhead = view.map(Position::of);
    }

    fn playhead(&self) -> Position {
        self.playhead.unwrap_or_else(|| Position::of(&self.frontier))
    }

    /// Advances the frontier by about `max_progress` units of `Run::progress`. Returns true once
    /// the run has ended.
    pub fn extend(&mut self, script: &Script, max_progress: u32) -> bool {
        let goal = self.frontier.progress() + u64::from(max_progress);
        while self.frontier.ended_at.is_none()
            && self.frontier.progress() < goal
            && !self.is_at_halt(script)
        {
            self.extend_by_one(script);
        }
        self.frontier.ended_at.is_some()
    }

    /// Advances the frontier through `time`. Returns false if `limit` or a halt stops it first.
    pub fn extend_to(&mut self, script: &Script, time: Time, limit: ExtendLimit) -> bool {
        self.resume_if_memory_was_freed(script);
        let work_limit = self.frontier.work().saturating_add(limit.work);
        let seq_limit = self.frontier.world.next_event_seq().saturating_add(limit.events);
        while self.frontier.next_event_time(script).is_some_and(|due| due <= time) {
            if self.frontier.work() >= work_limit
                || self.frontier.world.next_event_seq() >= seq_limit
                || self.is_at_halt(script)
            {
                return false;
            }
            if !self.extend_by_one(script) {
                break;
            }
        }
        if self.halted_at().is_some_and(|halt| halt <= time) {
            return false;
        }
        if time >= script.end {
            self.extend_by_one(script);
            return self.frontier.ended_at.is_some();
        }
        self.frontier.idle_until(script, time);
        true
    }

    /// Runs one simulation step. Returns false if the run has ended or the step was interrupted.
    fn extend_by_one(&mut self, script: &Script) -> bool {
        let budget = self.active_budget(script);
        if let Some(budget) = budget {
            budget.begin();
        }
        let running = self.frontier.step(script, &mut self.unrecorded_events);
        let is_over_budget = budget.is_some_and(ExecutionBudget::end);
        if is_over_budget {
            self.unrecorded_events.clear();
            self.halt = Halt::Interrupted(self.frontier.now());
            return false;
        }
        self.record();
        self.trim_trace(script);
        if !self.skip_checkpoints {
            self.checkpoints.offer(&self.frontier, self.playhead(), script);
        }
        if self.frontier.progress() >= self.next_memory_check && self.frontier.is_resumable() {
            self.check_memory(script);
        }
        running
    }

    /// Steps `run`, which is behind the frontier, and leaves checkpoints along its way. Returns
    /// false if it has ended.
    pub(super) fn replay_step(
        &mut self,
        run: &mut Run,
        script: &Script,
        refills_trace: bool,
    ) -> bool {
        let running = run.step(script, &mut self.unrecorded_events);
        self.count_simulated(self.unrecorded_events.len());
        if refills_trace {
            self.trace.refill(&mut self.unrecorded_events, run.world.trace_hash());
        }
        self.unrecorded_events.clear();
        self.trim_trace(script);
        self.checkpoints.offer(run, self.playhead(), script);
        running
    }

    /// Moves the frontier's new events to the trace.
    fn record(&mut self) {
        self.count_simulated(self.unrecorded_events.len());
        self.trace.record(&mut self.unrecorded_events, self.frontier.world.trace_hash());
    }

    /// Evicts events if the cache has outgrown its limits.
    #[inline]
    pub(super) fn trim_trace(&mut self, script: &Script) {
        if self.trace.needs_trim.get() {
            self.trace.trim(Retention {
                playhead: self.playhead().event_count,
                max_chunks: script.limits.trace_chunks,
                keeps_only_recent: script.is_endless(),
            });
        }
    }

    /// Stops loading the events that readers have asked for.
    pub(super) fn cancel_trace_requests(&mut self) {
        self.trace.cancel_requests();
        self.loader.take();
    }

    /// Frees the loader if no reader is waiting for it.
    pub(super) fn drop_idle_loader(&mut self) {
        if self.loader.get_mut().is_some() && !self.is_loading_trace() {
            self.loader.take();
        }
    }

    /// Lets readers ask again for the events that did not fit in memory.
    pub(super) fn forget_trace_refusals(&mut self) {
        self.trace.forget_refusals();
    }

    /// Pauses the run if it exceeds the memory budget even with the fewest checkpoints.
    #[cold]
    fn check_memory(&mut self, script: &Script) {
        self.next_memory_check = self.frontier.progress() + script.limits.memory_check_interval;
        let is_rewinding = self.rewind_target.is_some_and(|target| self.frontier.now() <= target);
        self.memory_pause = self.reclaim_memory(script).filter(|_| !is_rewinding);
    }

    /// Frees the spare checkpoints and then the loader, as far as the budget requires. Returns the
    /// reason to pause if that is not enough.
    fn reclaim_memory(&mut self, script: &Script) -> Option<MemoryPause> {
        let (budget, now) = (script.limits.memory?, self.frontier.now());
        budget.pause_if_exceeded(now)?;
        self.checkpoints.shrink(self.playhead(), || budget.pause_if_exceeded(now).is_some());
        budget.pause_if_exceeded(now)?;
        if self.loader.take().is_some() {
            self.trace.refuse_requests();
        }
        budget.pause_if_exceeded(now)
    }

    /// Measures the memory at intervals of a replay, and reclaims some if necessary. Returns false
    /// if `run` does not fit beside the frontier, in which case `run` is resumable.
    pub(super) fn make_room_for_replay(&mut self, run: &Run, script: &Script) -> bool {
        let unchecked = run.progress().abs_diff(self.last_replay_check);
        if unchecked < script.limits.memory_check_interval || !run.is_resumable() {
            return true;
        }
        self.last_replay_check = run.progress();
        self.reclaim_memory(script).is_none()
    }

    /// Makes `view`, which is on its way to `target`, the frontier, and frees everything later.
    pub(super) fn give_up_frontier(&mut self, view: Run, target: Time, script: &Script) {
        self.checkpoints.invalidate_from(view.now(), script);
        self.trace.truncate(view.event_count(), view.world.trace_hash());
        self.frontier = view;
        self.rewind_target = Some(target);
        self.memory_pause = None;
        self.next_memory_check = 0;
    }

    /// The budget covers the whole program, so closing another run can end this one's pause.
    fn resume_if_memory_was_freed(&mut self, script: &Script) {
        if let Some(budget) = script.limits.memory {
            self.memory_pause.take_if(|pause| budget.pause_if_exceeded(pause.at).is_none());
        }
    }

    /// The latest checkpoint at or before `time`.
    #[must_use]
    pub fn checkpoint_at(&self, time: Time) -> &Run {
        self.checkpoints.latest(|run| run.now() <= time)
    }

    /// The latest checkpoint that has fewer than `seq` events.
    #[must_use]
    pub fn checkpoint_before(&self, seq: u32) -> &Run {
        self.checkpoints.latest(|run| run.event_count() < seq)
    }

    /// Discards everything computed from `time` on, so that the run can continue under `script`.
    ///
    /// If the frontier has to go back, it resumes from `view` where that is valid and later than
    /// the last checkpoint. An action at the playhead thus replays nothing.
    pub fn invalidate_from(&mut self, time: Time, script: &Script, view: Option<&Run>) {
        // A halt at or after `time` belongs to an event that may no longer happen.
        if self.halted_at().is_none_or(|halt| halt >= time) {
            self.halt = Halt::None;
        }
        // The edit may free memory. If it does not, the run pauses again after one step.
        self.memory_pause = None;
        self.next_memory_check = 0;
        self.rewind_target = self.rewind_target.filter(|target| *target < time);
        if self.frontier.precedes(time, script) {
            return;
        }
        self.loader.take();
        self.checkpoints.invalidate_from(time, script);
        let checkpoint = self.checkpoint_at(time);
        let view = view.filter(|view| {
            view.is_resumable()
                && view.precedes(time, script)
                && view.event_count() > checkpoint.event_count()
        });
        self.frontier = view.unwrap_or(checkpoint).clone();
        self.trace.truncate(self.frontier.event_count(), self.frontier.world.trace_hash());
    }
}
