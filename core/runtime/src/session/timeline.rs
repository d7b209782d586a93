//! The computed part of a run: its trace, its checkpoints and the markers on the page's timeline.
//!
//! Seeking replays from the nearest earlier checkpoint, so more checkpoints make seeks faster but
//! take more memory. The timeline keeps a fixed number, and spaces them evenly by *progress*: the
//! number of events, plus the work units converted to events. It estimates the length of the run
//! from the event rate so far. If that proves too low, it evicts the checkpoint whose neighbors are
//! closest together. For example, with 36 checkpoints over 700,000 events, a seek replays about
//! 20,000 events at most.
//!
//! Checkpoints also undo computation. After an edit, or after an event that exceeded the execution
//! budget, [`Timeline::invalidate_from`] returns the frontier to an earlier checkpoint and
//! truncates the trace to match.
//!
//! The [`session`](crate::session) module defines *frontier*, *view*, *work units*, *halt* and
//! *lane*.

mod markers;

use super::describe::event_view;
use super::run::Run;
use super::script::Script;
use super::startup::Startup;
use super::view_model::{EventView, MarkerView, OperationBar, TimelineLanes};
use crate::lab::{Alert, Process};
use alloc::vec::Vec;
use markers::Markers;
use shardlab_base::text::bidi::isolate_rtl;
use shardlab_base::{BudgetRef, Duration, ExecutionBudget, Time};
use shardlab_sim::trace::EVENTS_MAX;
use shardlab_sim::{Event, SimEventKind, Trace};

/// The furthest state of a run, with the record of how it got there.
#[derive(Clone, Debug)]
pub struct Timeline {
    trace: Trace<Process>,
    frontier: Run,
    /// Oldest first. The first is the initial state, and is never removed.
    checkpoints: Vec<Run>,
    markers: Markers,
    /// Events that the frontier has emitted, until `record` moves them to `trace`.
    unrecorded_events: Vec<Event<Process>>,
    /// Incremental setup of the clusters before the run; `None` once it completes.
    startup: Option<Startup>,
    halt: Halt,
    /// Set when the caller will not seek backward.
    pub skip_checkpoints: bool,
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

/// Minimum distance between checkpoints, in units of `Run::progress`.
const MIN_CHECKPOINT_GAP: u64 = 8_192;
/// Most checkpoints kept per run.
pub const MAX_CHECKPOINTS: usize = 36;
/// Higher limit for labs with expensive events, to shorten the replay on each seek.
pub const MAX_DENSE_CHECKPOINTS: usize = 64;
/// Beyond this much work, `MAX_LARGE_STATE_CHECKPOINTS` overrides both limits above to save memory,
/// because each checkpoint of such a run may hold the placement of a million keys.
const LARGE_STATE_WORK_THRESHOLD: u64 = 200_000_000;
const MAX_LARGE_STATE_CHECKPOINTS: usize = 12;

fn checkpoint_limit(script: &Script) -> usize {
    let has_expensive_events =
        script.scenario.clusters.iter().any(|spec| spec.lab_spec.lab().has_heavy_events);
    if has_expensive_events { MAX_DENSE_CHECKPOINTS } else { MAX_CHECKPOINTS }
}

impl Timeline {
    /// Saved states from which seeks replay, oldest first.
    #[must_use]
    pub fn checkpoints(&self) -> &[Run] {
        &self.checkpoints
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
            trace: Trace::default(),
            checkpoints: alloc::vec![frontier.clone()],
            frontier,
            markers: Markers::default(),
            unrecorded_events,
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
        self.checkpoints = alloc::vec![self.frontier.clone()];
        true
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

    /// Whether the frontier has reached the halt.
    #[must_use]
    pub fn is_at_halt(&self, script: &Script) -> bool {
        match self.halt {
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
    pub fn roll_back_interrupted(&mut self, view: &Run) -> bool {
        let Halt::Interrupted(at) = self.halt else { return false };
        self.invalidate_from(at, view);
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

    /// All events up to the frontier.
    #[must_use]
    pub fn trace(&self) -> &Trace<Process> {
        &self.trace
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
            while self.frontier.ended_at.is_none() {
                self.extend_by_one(script);
            }
        }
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
        // While a node prepares a request, steps pass without any event to seek to.
        if !self.skip_checkpoints
            && !self.frontier.is_preparing_request()
            && self.should_checkpoint(script)
        {
            self.checkpoint(script);
        }
        running
    }

    #[cold]
    fn checkpoint(&mut self, script: &Script) {
        self.checkpoints.push(self.frontier.clone());
        let limit = if self.frontier.work() < LARGE_STATE_WORK_THRESHOLD {
            checkpoint_limit(script)
        } else {
            MAX_LARGE_STATE_CHECKPOINTS
        };
        while self.checkpoints.len() > limit {
            self.evict_checkpoint();
        }
    }

    /// Spaces checkpoints evenly over the run's length, extrapolated from the current event rate.
    /// Denser ones would be evicted later, leaving gaps twice as long.
    ///
    /// For example, 36 checkpoints that are 10,000 events apart span 350,000 events. If the run is
    /// at event 50,000, that gap is wide enough only if at most 300,000 more are expected.
    fn should_checkpoint(&self, script: &Script) -> bool {
        let frontier = &self.frontier;
        let Some(last) = self.checkpoints.last() else { return true };
        let gap = frontier.progress().saturating_sub(last.progress());
        if gap < MIN_CHECKPOINT_GAP {
            return false;
        }
        let span = gap * (checkpoint_limit(script) as u64 - 1);
        let Some(headroom) = span.checked_sub(frontier.progress()) else { return false };
        let seq = frontier.world.next_event_seq();
        // A run is truncated at `EVENTS_MAX`, so no more events than this can follow.
        if headroom >= u64::from(EVENTS_MAX.saturating_sub(seq)) {
            return true;
        }
        // At the rate since the last checkpoint, `events / elapsed * remaining` events will follow,
        // which must not exceed `headroom`. This runs on every event, so it avoids the division.
        let events = u64::from(seq.saturating_sub(last.world.next_event_seq()));
        let elapsed = frontier.now().since(last.now());
        let remaining = script.end.since(frontier.now());
        events.saturating_mul(remaining.0) < (headroom + 1).saturating_mul(elapsed.0.max(1))
    }

    /// Evicts the checkpoint whose removal leaves the smallest gap.
    fn evict_checkpoint(&mut self) {
        let gaps =
            self.checkpoints.windows(3).map(|window| window[2].progress() - window[0].progress());
        // Each gap is the one that the middle checkpoint of its window would leave. The first and
        // last checkpoints are thus never evicted.
        let shortest = (1..).zip(gaps).min_by_key(|(_, gap)| *gap);
        if let Some((index, _)) = shortest {
            self.checkpoints.remove(index);
        }
    }

    /// Moves the frontier's new events to the trace, and creates their markers.
    fn record(&mut self) {
        for event in &self.unrecorded_events {
            if matches!(event.kind, SimEventKind::Traced(_) | SimEventKind::Fault(_)) {
                self.markers.record_event(event, &self.frontier);
            }
        }
        self.trace.append(&mut self.unrecorded_events);
    }

    #[must_use]
    pub fn describe_event(&self, event: &Event<Process>) -> EventView {
        let view = event_view(event, &self.frontier.nodes);
        match self.markers.network_description(event.seq) {
            Some(text) => EventView { text: isolate_rtl(text.into()), ..view },
            None => view,
        }
    }

    /// The latest checkpoint at or before `time`.
    #[must_use]
    pub fn checkpoint_at(&self, time: Time) -> &Run {
        let end = self.checkpoints.partition_point(|run| run.now() <= time);
        &self.checkpoints[end.saturating_sub(1)]
    }

    /// The latest checkpoint before event `seq`.
    #[must_use]
    pub fn checkpoint_before(&self, seq: u32) -> &Run {
        let end = self.checkpoints.partition_point(|run| run.world.next_event_seq() < seq.max(1));
        &self.checkpoints[end.saturating_sub(1)]
    }

    /// Discards everything computed from `time` on, rolling the frontier back to an earlier
    /// checkpoint if necessary.
    ///
    /// If `view` precedes `time`, it becomes a checkpoint, so that the events before it need no
    /// replay. Even one event can take seconds.
    pub fn invalidate_from(&mut self, time: Time, view: &Run) {
        // A halt at or after `time` belongs to an event that may no longer happen.
        if self.halted_at().is_none_or(|halt| halt >= time) {
            self.halt = Halt::None;
        }
        let retained = self.checkpoints.partition_point(|run| run.now() < time).max(1);
        self.checkpoints.truncate(retained);
        // The view can serve as a checkpoint if the trace that is kept contains all of its events.
        let is_view_valid = view.now() < time
            && view.world.next_event_seq() <= self.frontier.world.next_event_seq();
        let is_past_last_checkpoint =
            view.world.next_event_seq() > self.checkpoints[retained - 1].world.next_event_seq();
        // A run that has ended cannot continue, and one that is preparing a request is mid-event.
        let is_resumable = view.ended_at.is_none() && view.prepare_progress().is_none();
        if is_view_valid && is_past_last_checkpoint && is_resumable {
            // Use the lowest of the checkpoint limits, which is safe for any run.
            if retained >= MAX_LARGE_STATE_CHECKPOINTS {
                self.evict_checkpoint();
            }
            self.checkpoints.push(view.clone());
        }
        // A frontier that has not reached `time` is still valid, unless it has ended: the edit may
        // have made the run go on.
        if self.frontier.now() < time && self.frontier.ended_at.is_none() {
            return;
        }
        self.frontier = self.checkpoint_at(time).clone();
        let len = self.frontier.world.next_event_seq();
        self.trace.truncate(len);
        self.markers.truncate(len);
    }

    /// Timeline lanes up to the frontier. `verdicts`, the results of `expect` lines, is left empty.
    #[must_use]
    pub fn lanes(&self) -> TimelineLanes {
        let buckets = crate::metric::series::SERIES_BUCKETS as usize;
        let mut operations = alloc::vec![OperationBar::default(); buckets];
        let mut bucket_width = Duration::ZERO;
        let mut protocol_events = self.markers.protocol_events.clone();
        for alert in self.alerts() {
            let index = protocol_events.partition_point(|marker| marker.at <= alert.at);
            protocol_events.insert(index, alert);
        }
        for metrics in self.frontier.metrics.clusters() {
            bucket_width = metrics.common.series.bucket_width();
            for (bar, bucket) in operations.iter_mut().zip(metrics.common.series.buckets()) {
                bar.succeeded += bucket.succeeded;
                bar.failed += bucket.failed;
            }
        }
        TimelineLanes {
            faults: self.markers.faults.clone(),
            protocol_events,
            captions: self.markers.captions.clone(),
            terms: self.markers.terms.to_views(&self.frontier.nodes),
            operations,
            bucket_width,
            verdicts: Vec::new(),
        }
    }

    /// The alerts that the labs have raised up to the frontier, labelled with their cluster's name.
    pub(super) fn alerts(&self) -> Vec<MarkerView> {
        let mut markers = Vec::new();
        for (cluster, metrics) in self.frontier.metrics.clusters().iter().enumerate() {
            let name = self.frontier.nodes.cluster_name(cluster);
            for Alert { at, text, is_resolved } in metrics.lab.alerts(self.frontier.now()) {
                let text = if name.is_empty() { text } else { alloc::format!("{name}: {text}") };
                markers.push(MarkerView { at, seq: None, text, is_recovery: is_resolved });
            }
        }
        markers
    }

    /// Rejected administrative commands, with reasons.
    #[must_use]
    pub fn rejected_commands(&self) -> &[MarkerView] {
        &self.markers.rejections
    }

    /// The latest fault, protocol event or caption marker at or before `time`.
    #[must_use]
    pub fn last_marker(&self, time: Time) -> Option<&MarkerView> {
        let lanes = [&self.markers.faults, &self.markers.protocol_events, &self.markers.captions];
        let last = lanes.into_iter().filter_map(|lane| {
            let end = lane.partition_point(|marker| marker.at <= time);
            end.checked_sub(1).map(|index| &lane[index])
        });
        last.max_by_key(|marker| marker.seq)
    }
}
