//! Runs scenarios in a worker, and keeps their profiles.
//!
//! The view needs the run without a cure, the run with each cure, and both sides of an open what-if.
//! These overlap: pressing a cure opens a what-if whose two runs have just been measured. A *trial* is
//! therefore identified by its scenario's text, and is run only if no result for that text is known.

use std::sync::Arc;

use leptos::prelude::*;
use serde::{Deserialize, Serialize};
use shardlab_builder::what_if;
use shardlab_lab_sql::language::own_tables::OwnTables;
use shardlab_lab_sql::view::profile::Profile;
use shardlab_ui::lab::OffersWhatIf;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::WhatIf;
use shardlab_ui::player::session::comparison::RunSummary;
use shardlab_worker::summarize::SummarizeJob;
use shardlab_worker::{Attachments, Job, Request, Worker};

const MAX_RESULTS: usize = 16;

/// Runs scenarios as a [`SummarizeJob`] does, and also profiles their statements.
pub struct ProfileJob(SummarizeJob);

/// A response to a [`ProfileJob`].
#[derive(Serialize, Deserialize)]
pub enum ProfileResponse {
    /// The simulated fraction of the current scenario.
    Progress(f64),
    Finished(Box<MeasuredRun>),
}

/// The results of a finished run.
#[derive(Serialize, Deserialize)]
pub struct MeasuredRun {
    pub summary: RunSummary,
    pub profile: Profile,
}

impl Job for ProfileJob {
    type Response = ProfileResponse;

    fn into_request(self) -> Request {
        Request::Profile(self.0)
    }
}

/// Writes a scenario for the tables that this text defines.
pub struct OwnTablesJob(pub(super) String);

impl Job for OwnTablesJob {
    type Response = Result<OwnTables, String>;

    fn into_request(self) -> Request {
        Request::OwnTables(self.0)
    }
}

/// The finished trials, and the worker that runs the others.
#[derive(Clone, Copy)]
pub(super) struct Trials {
    player: Player,
    /// The open what-if, or one that changes nothing. `None` where designs cannot be compared, which
    /// needs a page with a what-if bar and a scenario with a single cluster.
    pub(super) base: Memo<Option<WhatIf>>,
    /// The scenarios of the two runs, if `base` changes something.
    compared: Memo<Option<[String; 2]>>,
    /// The further scenarios whose results are needed.
    pub(super) wanted: RwSignal<Vec<String>>,
    pub(super) is_paused: RwSignal<bool>,
    pub(super) worker: Worker,
    results: RwSignal<Vec<(String, Arc<MeasuredRun>)>>,
    running: RwSignal<Option<String>>,
    fraction: RwSignal<f64>,
}

impl Trials {
    pub(super) fn new(player: Player) -> Self {
        let (labs, is_offered) =
            (player.labs.simulation_registry, use_context::<OffersWhatIf>().is_some());
        let base = Memo::new(move |_| {
            player.text.track();
            let is_possible =
                is_offered && player.read(|session| session.scenario().clusters.len() == 1);
            is_possible.then(|| player.read(what_if::of_design))
        });
        let compared = Memo::new(move |_| {
            let base = base.get().filter(|base| base.before != base.changed)?;
            Some(base.runs(labs, /* trial */ 0))
        });
        let trials = Self {
            player,
            base,
            compared,
            wanted: RwSignal::default(),
            is_paused: RwSignal::new(false),
            worker: Worker::default(),
            results: RwSignal::default(),
            running: RwSignal::default(),
            fraction: RwSignal::default(),
        };
        let next = Memo::new(move |_| {
            let wanted = if trials.is_paused.get() { Vec::new() } else { trials.wanted.get() };
            let mut needed = compared.get().into_iter().flatten().chain(wanted);
            needed.find(|scenario| trials.result(scenario).is_none())
        });
        Effect::new(move || {
            let next = next.get();
            untrack(|| trials.switch_to(next));
        });
        trials
    }

    fn switch_to(self, scenario: Option<String>) {
        if self.running.get().is_some() {
            self.worker.reset();
        }
        self.running.set(scenario.clone());
        self.fraction.set(0.0);
        let Some(scenario) = scenario else { return };
        let files = self.player.read(|session| Attachments::new(&session.files()));
        let job = ProfileJob(SummarizeJob { scenarios: vec![scenario], files });
        // An idle thread has already loaded and compiled the lab, which takes longer than most runs.
        if self.worker.is_running() {
            return self.worker.send(&job.into_request());
        }
        self.worker.start(job, move |response| match response {
            ProfileResponse::Progress(fraction) => self.fraction.set(fraction),
            ProfileResponse::Finished(run) => {
                let scenario = self.running.write().take();
                let mut results = self.results.write();
                results.extend(scenario.map(|scenario| (scenario, Arc::from(run))));
                let excess = results.len().saturating_sub(MAX_RESULTS);
                results.drain(..excess);
            }
        });
    }

    /// Reactive, as are the following methods.
    pub(super) fn result(self, scenario: &str) -> Option<Arc<MeasuredRun>> {
        self.results.read().iter().find(|(text, _)| text == scenario).map(|(_, run)| run.clone())
    }

    pub(super) fn is_comparing(self) -> bool {
        self.compared.read().is_some()
    }

    pub(super) fn earlier_run(self) -> Option<Arc<MeasuredRun>> {
        self.result(&self.compared.read().as_ref()?[0])
    }

    pub(super) fn changed_run(self) -> Option<Arc<MeasuredRun>> {
        self.result(&self.compared.read().as_ref()?[1])
    }

    /// The finished fraction of the wanted trials; `None` if none is running.
    pub(super) fn progress(self) -> Option<f64> {
        let wanted = self.wanted.read();
        let finished = wanted.iter().filter(|scenario| self.result(scenario).is_some()).count();
        let is_busy = self.running.read().is_some() && self.worker.is_running();
        is_busy.then(|| (finished as f64 + self.fraction.get()) / wanted.len().max(1) as f64)
    }

    /// Opens the what-if that compares the earlier run with `changed`, and shows its end.
    pub(super) fn open_what_if(self, changed: String) {
        let Some(base) = self.base.get_untracked() else { return };
        let until = base.until;
        self.is_paused.set(false);
        self.player.pause();
        self.player.replace_scenario(&WhatIf { changed, ..base }.to_text());
        self.player.seek(until.0);
    }
}
