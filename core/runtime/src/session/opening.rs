//! Opens, reloads and computes a session, either synchronously or incrementally.

use super::Session;
use super::key_cache::{Filling, KeyCache, Progress};
use super::script::Script;
use super::source::Files;
use super::start;
use super::study::Study;
use super::timeline::Timeline;
use crate::lab::Registry;
use crate::scenario;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Patience, Time, Watch};

/// Startup work units that take about as long as one event.
const WORK_AN_EVENT: u64 = 64;

/// Creates the timeline, deferring an expensive startup in incremental mode.
fn timeline(script: &Script, stepwise: bool) -> Timeline {
    match stepwise && start::is_long(&script.scenario) {
        true => Timeline::begin(script),
        false => Timeline::new(script),
    }
}

impl Session {
    /// Opens a scenario. Never fails; errors are reported by `diagnostics`.
    #[must_use]
    pub fn open(labs: Registry, text: &str) -> Self {
        Self::open_with(labs, text, Rc::default())
    }

    /// Like `open`, with input files.
    #[must_use]
    pub fn open_with(labs: Registry, text: &str, files: Rc<Files>) -> Self {
        Self::begin(labs, text, files, &KeyCache::default(), (false, None))
    }

    /// Opens a scenario, deferring expensive work to `compute`. Placement analyses have no keys
    /// until then; see `startup_progress`.
    #[must_use]
    pub fn open_in_steps(labs: Registry, text: &str) -> Self {
        Self::open_in_steps_with(labs, text, Rc::default())
    }

    /// Like `open_incremental`, with input files.
    #[must_use]
    pub fn open_in_steps_with(labs: Registry, text: &str, files: Rc<Files>) -> Self {
        Self::begin(labs, text, files, &KeyCache::default(), (true, None))
    }

    /// Like `open_incremental`, but halts before any event that exceeds `budget`. See `halted`.
    #[must_use]
    pub fn open_for(labs: Registry, text: &str, patience: &'static Patience) -> Self {
        Self::begin(labs, text, Rc::default(), &KeyCache::default(), (true, Some(patience)))
    }

    /// Opens another scenario that shares this session's files and key cache.
    #[must_use]
    pub fn beside(&self, text: &str) -> Self {
        let Script { files, key_cache, watch, .. } = &self.script;
        Self::begin(self.labs(), text, files.clone(), key_cache, (self.stepwise, *watch))
    }

    fn begin(
        labs: Registry,
        text: &str,
        files: Rc<Files>,
        key_cache: &KeyCache,
        (stepwise, watch): (bool, Watch),
    ) -> Self {
        let (scenario, problems) = scenario::parse(labs, text);
        let filling = Filling::new(&scenario, &files, key_cache);
        let waits = stepwise && filling.is_long();
        let key_cache =
            if waits { KeyCache::default() } else { KeyCache::full(&scenario, &files, key_cache) };
        let script = Script { watch, ..Script::new(scenario, files, key_cache) };
        let timeline = timeline(&script, stepwise);
        let view = timeline.checkpoint_at(Time::ZERO).clone();
        Self {
            text: String::from(text),
            script,
            problems,
            timeline,
            view,
            revision: 1,
            past: Vec::new(),
            future: Vec::new(),
            branches: Vec::new(),
            study: Study::default(),
            judged: None,
            judging: None,
            judges: false,
            stepwise,
            filling: waits.then_some(filling),
            wanted: None,
            denied: None,
        }
    }

    /// Returns `None` once the run has started.
    #[must_use]
    pub fn preparing(&self) -> Option<Progress> {
        let filling = self.filling.as_ref().map(Filling::progress);
        filling.or_else(|| {
            let done = self.timeline.starting()?;
            let all = start::work(&self.script.scenario).max(done + 1);
            Some(Progress { done, all, surveys: self.surveyed(), placing: false })
        })
    }

    /// Returns `None` if no seek is pending.
    #[must_use]
    pub fn working(&self) -> Option<Progress> {
        let wanted = self.wanted?;
        // If the frontier is already past the target, the view is the run doing the work.
        let ahead = self.timeline.front().preparing().or_else(|| self.view.preparing());
        let (done, all) = ahead.map_or((self.front().min(wanted).0, wanted.0), |(done, all)| {
            (done as u64, all as u64)
        });
        Some(Progress { done, all: all.max(1), surveys: self.surveyed(), placing: false })
    }

    /// Cancels a pending seek or, during startup, undoes the last edit. Returns false if neither is
    /// possible.
    pub fn cancel(&mut self) -> bool {
        if self.preparing().is_none() {
            return self.wanted.take().is_some();
        }
        let undone = self.can_undo();
        self.undo();
        undone
    }

    /// Whether startup or a seek is still in progress.
    #[must_use]
    pub fn is_underway(&self) -> bool {
        self.filling.is_some() || self.wanted.is_some() || self.is_starting()
    }

    pub(super) fn is_starting(&self) -> bool {
        self.timeline.starting().is_some()
    }

    /// Adds an input file and restarts the run.
    pub fn give_file(&mut self, name: &str, bytes: &[u8]) {
        let mut files = (*self.script.files).clone();
        files.insert(String::from(name), Rc::from(bytes));
        let text = core::mem::take(&mut self.text);
        self.go_on(text, Rc::new(files));
        self.revision += 1;
    }

    /// Replaces the source, keeping the part of the run that both scenarios share.
    pub(super) fn take_text(&mut self, text: String) {
        self.go_on(text, self.script.files.clone());
    }

    fn go_on(&mut self, text: String, files: Rc<Files>) {
        let (scenario, problems) = scenario::parse(self.labs(), &text);
        let known = match self.filling.take() {
            Some(filling) => Rc::new(filling.into_stock()),
            None => self.script.key_cache.clone(),
        };
        let filling = Filling::new(&scenario, &files, &known);
        let waits = self.stepwise && filling.is_long();
        let key_cache =
            if waits { KeyCache::default() } else { KeyCache::full(&scenario, &files, &known) };
        let script = Script { watch: self.script.watch, ..Script::new(scenario, files, key_cache) };
        let now = self.denied.unwrap_or(self.goal());
        match self
            .script
            .agrees_until(&script)
            .filter(|_| !waits && self.script.key_cache.is_full() && !self.is_starting())
        {
            Some(moment) => self.timeline.rewrite(moment, &self.view),
            None => self.timeline = timeline(&script, self.stepwise),
        }
        (self.judged, self.judging) = (None, None);
        self.study = Study::default();
        self.text = text;
        self.script = script;
        self.problems = problems;
        self.filling = waits.then_some(filling);
        self.view = self.timeline.checkpoint_at(now).clone();
        self.seek(now.min(self.script.end));
    }

    /// Advances startup or the frontier by about `max_events` events. Returns true once the run has
    /// ended or halted and any pending seek or history check is done.
    pub fn compute(&mut self, most: u32) -> bool {
        if let Some(filling) = &mut self.filling {
            let work = u64::from(most).saturating_mul(WORK_AN_EVENT);
            if filling.step(&self.script.scenario, work) {
                self.start();
            }
            return false;
        }
        if self.is_starting() {
            let mut work = u64::from(most).saturating_mul(WORK_AN_EVENT);
            if self.timeline.start(&self.script, &mut work) {
                self.begin_at(self.goal());
            }
            return self.halted().is_some();
        }
        if !self.is_complete() {
            self.timeline.extend(&self.script, most);
            self.back_off(self.goal());
            self.judge_at_end();
            self.revision += 1;
        } else if self.judging.is_some() {
            self.judge_at_end();
            self.revision += 1;
        }
        if let Some(wanted) = self.wanted {
            self.seek(wanted);
        }
        let is_over = self.is_complete() || self.timeline.is_at_halt(&self.script);
        is_over && self.wanted.is_none() && self.judging.is_none()
    }

    /// Computes the whole run without checkpoints. Seeking still works, but replays from the start.
    pub fn run_through(&mut self) {
        while !self.compute_onwards(100_000) {}
    }

    pub(super) fn compute_onwards(&mut self, most: u32) -> bool {
        self.timeline.is_one_way = true;
        let is_over = self.compute(most);
        self.timeline.is_one_way = false;
        is_over
    }

    /// Starts the run once the key cache is complete.
    fn start(&mut self) {
        if let Some(filling) = self.filling.take() {
            let now = self.goal();
            self.script.key_cache = Rc::new(filling.into_stock());
            self.timeline = timeline(&self.script, self.stepwise);
            self.begin_at(now);
        }
    }

    pub(super) fn begin_at(&mut self, moment: Time) {
        (self.judged, self.judging) = (None, None);
        self.study = Study::default();
        self.view = self.timeline.checkpoint_at(Time::ZERO).clone();
        self.seek(moment);
    }
}
