//! Opens a session, reloads it after an edit, and drives its computation.
//!
//! The CLI can simply run a scenario to its end, but the page has one thread and must keep
//! rendering. [`Session::compute`] therefore does a bounded amount of work per call, in the first
//! of these phases that is unfinished:
//!
//! 1. The labs do their *precomputation*, such as placing the keys of a placement analysis.
//! 2. The timeline preloads the disks and boots the nodes (see `startup`).
//! 3. A pending seek goes on, evicted events are replayed for the views that have asked for them,
//!    and then the frontier simulates the rest of the run. An endless run only follows playback.
//! 4. The clients' histories are checked for linearizability, if that was requested.
//!
//! A reload keeps the run up to the time at which the old and new scripts diverge. The
//! [`session`](crate::session) module defines *frontier*, *view*, *incremental* and *halt*.

use super::Session;
use super::history::HistoryMonitor;
use super::key_source::Files;
use super::limits::Limits;
use super::precomputed::{Precomputed, Progress};
use super::run::WORK_PER_EVENT;
use super::script::Script;
use super::startup;
use super::timeline::{ExtendLimit, Timeline};
use crate::lab::{Precomputation, Registry};
use crate::scenario;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::RefCell;
use shardlab_base::{BudgetRef, ExecutionBudget, Time};

/// The step size of `run_to_end`. It only has to be large enough to make the loop's cost small.
const EVENTS_PER_BATCH: u32 = 100_000;

/// How a session divides and limits its computation.
#[derive(Clone, Copy)]
struct Pacing {
    incremental: bool,
    event_time_budget: BudgetRef,
    limits: Limits,
}

impl Pacing {
    const EAGER: Self = Self { incremental: false, event_time_budget: None, limits: Limits::BATCH };
    const INCREMENTAL: Self = Self { incremental: true, ..Self::EAGER };
}

/// Creates the timeline, deferring an expensive startup in incremental mode.
fn new_timeline(script: &Script, incremental: bool) -> Timeline {
    if incremental && startup::is_expensive(script) {
        Timeline::unstarted(script)
    } else {
        Timeline::new(script)
    }
}

impl Session {
    /// Opens a scenario. Never fails; errors are reported by `diagnostics`.
    #[must_use]
    pub fn open(labs: Registry, text: &str) -> Self {
        Self::open_with_files(labs, text, Rc::default())
    }

    /// Like `open`, with input files.
    #[must_use]
    pub fn open_with_files(labs: Registry, text: &str, files: Rc<Files>) -> Self {
        Self::create(labs, text, files, &Precomputed::default(), Pacing::EAGER)
    }

    /// Opens a scenario, deferring expensive work to `compute`. Until then, clusters that analyze
    /// key placement have no keys; see `startup_progress`.
    #[must_use]
    pub fn open_incremental(labs: Registry, text: &str) -> Self {
        Self::open_incremental_with_files(labs, text, Rc::default())
    }

    /// Like `open_incremental`, with input files.
    #[must_use]
    pub fn open_incremental_with_files(labs: Registry, text: &str, files: Rc<Files>) -> Self {
        Self::create(labs, text, files, &Precomputed::default(), Pacing::INCREMENTAL)
    }

    /// Like `open_incremental`, but halts before any event that exceeds `budget`. See `halted_at`.
    #[must_use]
    pub fn open_with_budget(labs: Registry, text: &str, budget: &'static ExecutionBudget) -> Self {
        let pacing = Pacing { event_time_budget: Some(budget), ..Pacing::INCREMENTAL };
        Self::create(labs, text, Rc::default(), &Precomputed::default(), pacing)
    }

    /// Opens another scenario that shares this session's files and precomputed results.
    #[must_use]
    pub fn open_sibling(&self, text: &str) -> Self {
        let Script { files, precomputed, event_time_budget, limits, .. } = &self.script;
        let pacing = Pacing {
            incremental: self.incremental,
            event_time_budget: *event_time_budget,
            limits: *limits,
        };
        Self::create(self.labs(), text, files.clone(), precomputed, pacing)
    }

    /// Replaces [`Limits::BATCH`], with which every session is opened. Call this before computing.
    #[must_use]
    pub fn with_limits(mut self, limits: Limits) -> Self {
        // The limits decide what `end never` means, so the script has to be compiled again.
        let Script { scenario, files, precomputed, event_time_budget, .. } = self.script.clone();
        let compiled = Script::new(scenario, files, Precomputed::default(), limits);
        let script =
            Script { precomputed, event_time_budget, probe: self.script.probe, ..compiled };
        let changes_recording =
            HistoryMonitor::is_needed(&script) != HistoryMonitor::is_needed(&self.script);
        if script.end != self.script.end || changes_recording {
            self.timeline = new_timeline(&script, self.incremental);
        }
        self.script = script;
        self
    }

    /// The labs may reuse the results in `previous` instead of computing them again.
    fn create(
        labs: Registry,
        text: &str,
        files: Rc<Files>,
        previous: &Precomputed,
        pacing: Pacing,
    ) -> Self {
        let Pacing { incremental, event_time_budget, limits } = pacing;
        let scenario::ParsedScenario { scenario, diagnostics } = scenario::parse(labs, text);
        let mut precomputed = Precomputed::plan(&scenario, &files, previous);
        let pending_precomputation = precomputed.finish_or_defer(&scenario, incremental);
        let script =
            Script { event_time_budget, ..Script::new(scenario, files, precomputed, limits) };
        let timeline = new_timeline(&script, incremental);
        Self {
            text: String::from(text),
            script,
            diagnostics,
            timeline,
            view: None,
            revision: 1,
            undo_stack: Vec::new(),
            redo_stack: Vec::new(),
            checked_histories: None,
            live_verdicts: RefCell::default(),
            history_checker: None,
            incremental,
            pending_precomputation,
            pending_seek: None,
            seek_origin: Time::ZERO,
            seek_beyond_halt: None,
        }
    }

    /// Returns `None` once the run has started.
    #[must_use]
    pub fn startup_progress(&self) -> Option<Progress> {
        let precomputation_progress =
            self.pending_precomputation.as_ref().map(Precomputed::progress);
        precomputation_progress.or_else(|| {
            let done = self.timeline.startup_work_done()?;
            // The total is an estimate, so keep it above `done`.
            let total = startup::estimated_work(&self.script).max(done + 1);
            Some(Progress { done, total })
        })
    }

    /// A lab's work before the run, whether or not it is finished.
    #[must_use]
    pub fn precomputation<T: Precomputation>(&self) -> Option<&T> {
        self.pending_precomputation.as_ref().unwrap_or(&self.script.precomputed).get()
    }

    /// Returns `None` if no seek is pending.
    #[must_use]
    pub fn seek_progress(&self) -> Option<Progress> {
        let target = self.pending_seek?;
        // An expensive request, such as re-placing all keys, is computed in slices while simulated
        // time stands still. Otherwise progress is simulated time.
        let (done, total) = match self.playback_run().prepare_progress() {
            Some(request) => (request.done, request.total),
            None => (self.now().since(self.seek_origin).0, target.since(self.seek_origin).0),
        };
        Some(Progress { done, total: total.max(1) })
    }

    /// Cancels a pending seek or, during startup, undoes the last edit. Returns false if neither is
    /// possible.
    pub fn cancel(&mut self) -> bool {
        if self.startup_progress().is_none() {
            return self.pending_seek.take().is_some();
        }
        let undone = self.can_undo();
        self.undo();
        undone
    }

    /// Whether startup or a seek is still in progress.
    #[must_use]
    pub fn has_pending_work(&self) -> bool {
        self.pending_precomputation.is_some() || self.pending_seek.is_some() || self.is_starting()
    }

    /// Whether the timeline is still preloading disks and booting nodes.
    pub(super) fn is_starting(&self) -> bool {
        self.timeline.startup_work_done().is_some()
    }

    /// Adds an input file and restarts the run.
    pub fn add_file(&mut self, name: &str, bytes: &[u8]) {
        let mut files = (*self.script.files).clone();
        files.insert(String::from(name), Rc::from(bytes));
        let text = core::mem::take(&mut self.text);
        self.reload(text, Rc::new(files));
        self.revision += 1;
    }

    /// Replaces the source, keeping the part of the run that both scenarios share.
    pub(super) fn set_source(&mut self, text: String) {
        self.reload(text, self.script.files.clone());
    }

    /// Parses the same text again, without an undo step. A host calls this once it has loaded
    /// something for lack of which a lab has refused its statement.
    pub fn reparse(&mut self) {
        self.set_source(self.text.clone());
    }

    fn reload(&mut self, text: String, files: Rc<Files>) {
        let scenario::ParsedScenario { scenario, diagnostics } =
            scenario::parse(self.labs(), &text);
        let previous = self.pending_precomputation.as_ref().unwrap_or(&self.script.precomputed);
        let mut precomputed = Precomputed::plan(&scenario, &files, previous);
        self.pending_precomputation = precomputed.finish_or_defer(&scenario, self.incremental);
        let is_deferred = self.pending_precomputation.is_some();
        let script = Script {
            event_time_budget: self.script.event_time_budget,
            is_history_requested: self.script.is_history_requested,
            probe: self.script.probe,
            ..Script::new(scenario, files, precomputed, self.script.limits)
        };
        // Return to where the user wanted to be, even if a halt kept the old run from getting
        // there.
        let now = self.seek_beyond_halt.unwrap_or(self.seek_target());
        // Keep the old run up to the time at which the two scripts start to differ. It is reusable
        // only if it had started and the new keys are ready.
        let is_reusable =
            !is_deferred && self.script.precomputed.is_complete() && !self.is_starting();
        match self.script.divergence_time(&script) {
            Some(time) if is_reusable => {
                self.timeline.invalidate_from(time, &script, self.view.as_ref());
                self.view.take_if(|view| !view.precedes(time, &script));
            }
            _ => {
                self.timeline = new_timeline(&script, self.incremental);
                self.view = None;
            }
        }
        self.discard_trace_analyses();
        self.text = text;
        self.script = script;
        self.diagnostics = diagnostics;
        self.pending_seek = None;
        self.seek(now.min(self.script.end));
    }

    /// Advances startup or the frontier by about `max_events` events. Returns true once the run has
    /// ended or halted, or is endless, and no other work is pending.
    pub fn compute(&mut self, max_events: u32) -> bool {
        if let Some(pending) = &mut self.pending_precomputation {
            let work = u64::from(max_events).saturating_mul(WORK_PER_EVENT);
            if pending.step(&self.script.scenario, work) {
                self.finish_precomputation();
            }
            return false;
        }
        if self.is_starting() {
            let mut work = u64::from(max_events).saturating_mul(WORK_PER_EVENT);
            if self.timeline.advance_startup(&self.script, &mut work) {
                self.reset_view_to(self.seek_target());
            }
            return self.halted_at().is_some();
        }
        self.timeline.trim_trace(&self.script);
        if self.incremental {
            // The view's replay may have served the loader's requests.
            self.timeline.drop_idle_loader();
        }
        if let Some(target) = self.pending_seek {
            self.move_to(target, ExtendLimit { events: max_events, ..self.seek_budget() });
            self.revision += 1;
        } else if self.is_loading_trace() {
            self.timeline.load_trace(&self.script, max_events);
            self.revision += u64::from(!self.is_loading_trace());
        } else if self.can_look_ahead() {
            self.leave_live_edge();
            self.timeline.extend(&self.script, max_events);
            // An event that exceeded the budget was interrupted midway, and must be undone.
            self.roll_back_interrupted(self.seek_target());
            self.advance_history_check();
            self.revision += 1;
        } else if self.history_checker.is_some() {
            self.advance_history_check();
            self.revision += 1;
        }
        let is_pending = self.pending_seek.is_some() || self.is_loading_trace();
        !is_pending && !self.can_look_ahead() && self.history_checker.is_none()
    }

    /// Whether the frontier has more to compute ahead of the playhead.
    fn can_look_ahead(&self) -> bool {
        !self.is_complete() && !self.is_endless() && !self.timeline.is_at_halt(&self.script)
    }

    /// Computes the whole run without checkpoints. Seeking still works, but replays from the start.
    pub fn run_to_end(&mut self) {
        while !self.compute_without_checkpoints(EVENTS_PER_BATCH) {}
    }

    /// Like `compute`, for a caller that will not seek backward.
    pub fn compute_without_checkpoints(&mut self, max_events: u32) -> bool {
        self.timeline.skip_checkpoints = true;
        let is_done = self.compute(max_events);
        self.timeline.skip_checkpoints = false;
        is_done
    }

    /// Starts the run once the precomputation is complete.
    fn finish_precomputation(&mut self) {
        if let Some(precomputed) = self.pending_precomputation.take() {
            self.script.precomputed = Rc::new(precomputed);
            self.restart();
        }
    }

    /// Computes the run again from its start, and returns to the playback position.
    pub(super) fn restart(&mut self) {
        let now = self.seek_target();
        self.timeline = new_timeline(&self.script, self.incremental);
        self.reset_view_to(now);
    }

    /// Discards what was derived from the trace, after part of the trace may have been replaced.
    pub(super) fn discard_trace_analyses(&mut self) {
        self.checked_histories = None;
        self.history_checker = None;
        self.live_verdicts.take();
    }

    /// Replaces the view, which may belong to a discarded run, and seeks to `time`.
    pub(super) fn reset_view_to(&mut self, time: Time) {
        self.discard_trace_analyses();
        self.set_view(None);
        self.pending_seek = None;
        self.seek(time);
    }
}
