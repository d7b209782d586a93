//! "What if": repeats the run with one thing changed, and compares the two.
//!
//! The scenario's text holds both runs (see [`WhatIf`]), so opening, keeping and discarding a
//! what-if are ordinary edits, which Undo and links already handle. The player shows the changed
//! run. Meanwhile a worker for each side simulates it to the end of the comparison, just as the
//! command line does. A second change leaves the earlier run as it is, so only one worker runs again.
//!
//! `bar` shows the result, and `actions` lets the user leave out an earlier action. The settings
//! form and the strip find the [`WhatIfState`] in their context.

pub mod actions;
pub mod bar;

use leptos::prelude::*;
use shardlab_builder::what_if;
use shardlab_runtime::scenario::what_if::without_invalid_actions;
use shardlab_ui::lab::OffersWhatIf;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::comparison::{Comparison, RunSummary, SEED_COUNT};
use shardlab_ui::player::session::{Session, WhatIf};
use shardlab_worker::summarize::{SummarizeJob, SummarizeResponse};
use shardlab_worker::{Attachments, Job, Worker};

/// Simulates one side of the comparison.
#[derive(Clone, Copy, Default)]
struct Runner {
    worker: Worker,
    /// The finished runs, by trial.
    summaries: RwSignal<Vec<RunSummary>>,
    /// The number of runs that the worker has yet to finish.
    pending: RwSignal<usize>,
    /// The simulated fraction of the run in progress.
    fraction: RwSignal<f64>,
}

impl Runner {
    /// Keeps the first `count` summaries, and abandons any run in progress.
    fn truncate(self, count: usize) {
        if self.pending.get_untracked() > 0 {
            self.worker.reset();
        }
        self.pending.set(0);
        self.fraction.set(0.0);
        self.summaries.update(|summaries| summaries.truncate(count));
    }

    /// Adds the summaries of `scenarios` to those that are finished.
    fn run(self, player: Player, scenarios: Vec<String>) {
        self.pending.set(scenarios.len());
        let files = player.read(|session| Attachments::new(&session.files()));
        let job = SummarizeJob { scenarios, files };
        // An idle thread has already loaded and compiled the lab, which takes longer than most runs.
        if untrack(|| self.worker.is_running()) {
            return self.worker.send(&job.into_request());
        }
        self.worker.start(job, move |response| match response {
            SummarizeResponse::Progress(fraction) => self.fraction.set(fraction),
            SummarizeResponse::Finished(summary) => {
                self.summaries.write().push(summary);
                self.fraction.set(0.0);
                *self.pending.write() -= 1;
            }
        });
    }

    /// Runs trial 0, unless the scenario `is_unchanged` and its run is finished or in progress.
    /// Further seeds are of no use without the other side's, and are abandoned.
    fn ensure_first_run(self, player: Player, scenario: &str, is_unchanged: bool) {
        if is_unchanged && !self.summaries.read_untracked().is_empty() {
            self.truncate(1);
        } else if !is_unchanged || !untrack(|| self.is_busy()) {
            self.truncate(0);
            self.run(player, vec![scenario.to_owned()]);
        }
    }

    /// Also releases the thread and its memory.
    fn clear(self) {
        self.truncate(0);
        self.worker.reset();
    }

    fn is_busy(self) -> bool {
        self.pending.get() > 0 && self.worker.is_running()
    }
}

/// The open what-if of the lab page, if there is one, and its runs.
#[derive(Clone, Copy)]
pub struct WhatIfState {
    player: Player,
    what_if: Memo<Option<WhatIf>>,
    /// For the earlier and the changed run.
    runners: [Runner; 2],
    /// `None` until both runs have finished. The error is a sentence.
    comparison: Memo<Option<Result<Comparison, String>>>,
}

impl WhatIfState {
    /// Provides the state as context.
    #[must_use]
    pub fn provide(player: Player) -> Self {
        let labs = player.labs.simulation_registry;
        let what_if = Memo::new(move |_| WhatIf::read(labs, &player.text.read()));
        let obstacle = Memo::new(move |_| {
            // The same text may become valid when a lab has been downloaded.
            player.text.track();
            what_if.read().as_ref()?.obstacle(labs)
        });
        let files = player.watch_text(|session| {
            Vec::from_iter(session.files().iter().map(|(name, bytes)| (name.clone(), bytes.len())))
        });
        let runners = [Runner::default(), Runner::default()];
        let first_runs = Memo::new(move |_| {
            let what_if = what_if.get().filter(|_| obstacle.read().is_none())?;
            Some(what_if.runs(labs, /* trial */ 0).map(|scenario| (scenario, files.get())))
        });
        Effect::new(move |previous: Option<Option<[_; 2]>>| {
            let (previous, current) = (previous.flatten(), first_runs.get());
            for (side, runner) in runners.into_iter().enumerate() {
                match current.as_ref().map(|inputs| &inputs[side]) {
                    Some(input @ (scenario, _)) => {
                        let is_unchanged = previous.as_ref().is_some_and(|old| old[side] == *input);
                        runner.ensure_first_run(player, scenario, is_unchanged);
                    }
                    None => runner.clear(),
                }
            }
            current
        });
        let trial_count = Memo::new(move |_| {
            match runners.map(|runner| runner.summaries.read().len()).into_iter().min() {
                Some(SEED_COUNT) => SEED_COUNT,
                // A few seeds would understate the spread.
                finished => finished.unwrap_or(0).min(1),
            }
        });
        let comparison = Memo::new(move |_| {
            if let Some(reason) = obstacle.get() {
                return Some(Err(reason));
            }
            let [before, changed] = runners.map(|runner| runner.summaries.get());
            let pairs = before.into_iter().zip(changed).take(trial_count.get());
            let trials = Vec::from_iter(pairs.map(<[RunSummary; 2]>::from));
            let what_if = what_if.get().filter(|_| !trials.is_empty())?;
            Some(Comparison::new(labs, &what_if, &trials))
        });
        let state = Self { player, what_if, runners, comparison };
        provide_context(state);
        provide_context(OffersWhatIf);
        state
    }

    /// Reactive.
    #[must_use]
    pub fn is_open(self) -> bool {
        self.what_if.read().is_some()
    }

    /// Reads the results of the earlier run, once it has finished. Reactive.
    pub fn with_earlier_run<T>(self, read: impl FnOnce(&RunSummary) -> T) -> Option<T> {
        self.runners[0].summaries.read().first().map(read)
    }

    /// Opens a what-if that changes nothing yet, or extends the open one to all that the user has
    /// seen. Playback pauses at its end, so that the strip shows the whole of both runs.
    pub fn open(self) {
        let what_if = self.player.read(what_if::current);
        self.player.pause();
        self.player.replace_scenario(&what_if.to_text());
        self.player.seek(what_if.until.0);
    }

    /// The what-if that a change from the start of the run belongs to. `None` if such a change
    /// should simply replace the run.
    #[must_use]
    pub fn base(self) -> Option<WhatIf> {
        let is_wanted = untrack(|| self.is_open()) || self.player.read(what_if::is_worth_comparing);
        is_wanted.then(|| self.player.read(what_if::current))
    }

    /// Makes `changed` the scenario of the changed run. Its markers, if any, are resolved first.
    pub fn change_to(self, changed: String) {
        let labs = self.player.labs.simulation_registry;
        let changed = WhatIf::read(labs, &changed).map_or(changed, |marked| marked.changed);
        self.player.replace_scenario(&match self.base() {
            Some(base) => WhatIf { changed, ..base }.to_text(),
            None => changed,
        });
    }

    /// Closes the what-if, and goes on with the scenario that `choose` takes from it.
    fn close(self, choose: impl FnOnce(WhatIf) -> String) {
        let Some(what_if) = self.what_if.get_untracked() else { return };
        let labs = self.player.labs.simulation_registry;
        self.player.replace_scenario(&without_invalid_actions(labs, &choose(what_if)));
        if self.player.read(Session::is_endless) {
            self.player.play();
        }
    }

    /// Runs the trials up to `count` that have not finished.
    fn run_trials(self, count: usize) {
        let Some(what_if) = self.what_if.get_untracked() else { return };
        let labs = self.player.labs.simulation_registry;
        for (side, runner) in self.runners.into_iter().enumerate() {
            runner.truncate(count);
            let missing = runner.summaries.read_untracked().len()..count;
            let scenario = |trial: usize| what_if.runs(labs, trial as u64).into_iter().nth(side);
            runner.run(self.player, missing.filter_map(scenario).collect());
        }
    }

    fn cancel(self) {
        for runner in self.runners {
            runner.truncate(1);
        }
    }

    /// The finished fraction of the runs that were asked for; `None` if none is in progress.
    fn progress(self) -> Option<f64> {
        let (mut done, mut total) = (0.0, 0);
        for runner in self.runners {
            let finished = runner.summaries.read().len();
            done += finished as f64 + runner.fraction.get();
            total += finished + runner.pending.get();
        }
        self.runners.into_iter().any(Runner::is_busy).then(|| done / total as f64)
    }
}

/// Whether the page has an open what-if. Reactive.
#[must_use]
pub fn watch_is_comparing() -> Memo<bool> {
    let state = use_context::<WhatIfState>();
    Memo::new(move |_| state.is_some_and(WhatIfState::is_open))
}
