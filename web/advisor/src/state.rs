//! The user's files and choices, and the job that turns them into an answer.
//!
//! Every change starts a new job in the worker, in place of the current one. The first job reads
//! the files and returns the parsed input. Later jobs start from that input, so changing an option
//! does not read a large log again. The old answer stays on the page until a new one arrives.

use leptos::prelude::*;
use shardlab_advisor_model::{Options, Pin, Source};
use shardlab_ui::url;
use shardlab_worker::{Bytes, Worker};
use web_sys::File;

use crate::examples;
use crate::protocol::{
    AdviseJob, AdviseResponse, Answer, Failure, FileHandle, Origin, Progress, Scenario,
};

thread_local! {
    /// Has its own reactive owner, so that the answer survives a visit to the playground.
    static STATE: (State, Owner) = {
        let owner = Owner::default();
        (owner.with(State::default), owner)
    };
}

/// The signals that all sections of the page share. Copies refer to the same signals.
#[derive(Clone, Copy, Default)]
pub(crate) struct State {
    /// The route's second segment: an example, a share link, or empty for the user's own files.
    pub(crate) path: RwSignal<String>,
    pub(crate) files: RwSignal<Vec<File>, LocalStorage>,
    /// The worker's description of each file that it has read.
    pub(crate) sources: RwSignal<Vec<Source>>,
    /// The input in the worker's encoding; `None` until the files have been read.
    pub(crate) parsed: RwSignal<Option<Bytes>, LocalStorage>,
    pub(crate) options: RwSignal<Options>,
    pub(crate) answer: RwSignal<Option<Answer>>,
    /// The recommended design as a scenario for the playground, or the reason why there is none.
    /// `None` until the worker has sent either.
    pub(crate) scenario: RwSignal<Option<Result<Scenario, String>>>,
    /// The number of tables whose design changed with the latest options; `None` at first.
    pub(crate) changed_tables: RwSignal<Option<usize>>,
    pub(crate) failure: RwSignal<Option<Failure>>,
    /// Set while the user has something to wait for, and also if the job stops during that time.
    pub(crate) progress: RwSignal<Option<Progress>>,
    pub(crate) worker: Worker,
}

impl State {
    pub(crate) fn shared() -> Self {
        STATE.with(|(state, _)| *state)
    }

    /// Opens an example or a share link, unless it is open already.
    pub(crate) fn open(self, path: String) {
        if self.path.get_untracked() == path {
            return;
        }
        self.clear();
        self.path.set(path.clone());
        let Some(example) = examples::find(&path) else {
            // A share link contains its input, and the empty path has nothing to run.
            return self.run();
        };
        wasm_bindgen_futures::spawn_local(async move {
            let downloaded = example.fetch().await;
            // During the download, the user may have moved on. Or they may have left and returned,
            // which starts a second download that can finish first.
            let has_moved_on = self.path.get_untracked() != path;
            if has_moved_on || !self.files.read_untracked().is_empty() {
                return;
            }
            match downloaded {
                Some(files) => {
                    self.files.set(files);
                    self.run();
                }
                None => {
                    self.leave_path();
                    self.fail("The example could not be downloaded.".to_owned().into());
                }
            }
        });
    }

    /// Replaces files of the same name. The user's files never mix with an example or a link.
    pub(crate) fn add_files(self, added: Vec<File>) {
        if added.is_empty() {
            return;
        }
        if !self.path.read_untracked().is_empty() {
            self.start_over();
        }
        for file in added {
            self.forget_file(&file.name());
            self.files.write().push(file);
        }
        self.discard_results();
        self.run();
    }

    pub(crate) fn remove_file(self, name: &str) {
        self.forget_file(name);
        if self.files.read_untracked().is_empty() {
            return self.start_over();
        }
        self.discard_results();
        self.run();
    }

    /// Returns to the empty page.
    pub(crate) fn start_over(self) {
        self.clear();
        self.leave_path();
    }

    pub(crate) fn change_options(self, change: impl FnOnce(&mut Options)) {
        self.options.update(change);
        self.run();
    }

    pub(crate) fn pin_of(self, table: &str) -> Option<Pin> {
        self.options.read().pins.iter().find(|pin| pin.table == table).cloned()
    }

    /// Starts a job in place of the current one.
    pub(crate) fn run(self) {
        let Some(origin) = self.origin() else { return };
        self.failure.set(None);
        self.progress.set(Some(Progress { label: "Starting".into(), fraction: 0.0 }));
        let job = AdviseJob { origin, options: self.options.get_untracked() };
        self.worker.start(job, move |response| self.receive(response));
    }

    pub(crate) fn has_answer(self) -> bool {
        self.answer.read().is_some()
    }

    /// Whether the answer is for other options than the current ones.
    pub(crate) fn is_stale(self) -> bool {
        self.with_answer(|answer| answer.options != *self.options.read())
    }

    /// Whether the exported files and the scenario are complete, and follow the current options.
    pub(crate) fn is_export_ready(self) -> bool {
        self.scenario.read().is_some() && !self.is_stale()
    }

    /// Reads the answer, or returns a default if there is none yet.
    pub(crate) fn with_answer<T: Default>(self, read: impl FnOnce(&Answer) -> T) -> T {
        self.answer.read().as_ref().map_or_default(read)
    }

    /// The cheapest source of the input; `None` if there is nothing to read.
    fn origin(self) -> Option<Origin> {
        let files = self.files.get_untracked();
        let path = self.path.get_untracked();
        // An example has no files either while it is being downloaded.
        let is_share_link = !path.is_empty() && examples::find(&path).is_none();
        match self.parsed.get_untracked() {
            Some(input) => Some(Origin::Parsed(input)),
            None if files.is_empty() => is_share_link.then_some(Origin::Link(path)),
            None => Some(Origin::Files(files.into_iter().map(FileHandle).collect())),
        }
    }

    fn receive(self, response: AdviseResponse) {
        match response {
            AdviseResponse::Progress(progress) => self.progress.set(Some(progress)),
            AdviseResponse::Parsed { input, sources, options } => {
                self.parsed.set(Some(input));
                self.sources.set(sources);
                self.options.set(options);
            }
            AdviseResponse::Answer(answer) => {
                if untrack(|| self.is_stale()) {
                    // The scenario belongs to the answer that is being replaced.
                    self.scenario.set(None);
                    self.changed_tables.set(Some(untrack(|| self.count_changed_tables(&answer))));
                }
                self.answer.set(Some(*answer));
            }
            AdviseResponse::Scenario(scenario) => {
                self.scenario.set(Some(scenario));
                self.progress.set(None);
            }
            AdviseResponse::Failed(failure) => self.fail(failure),
            AdviseResponse::Done => self.finish(),
        }
    }

    /// The number of tables that `next` places differently from the current answer. Both answers
    /// come from the same input, so they list the same tables in the same order.
    fn count_changed_tables(self, next: &Answer) -> usize {
        self.with_answer(|previous| {
            let pairs = previous.tables.iter().zip(&next.tables);
            pairs.filter(|(before, after)| !before.is_placed_like(after)).count()
        })
    }

    fn fail(self, failure: Failure) {
        self.finish();
        self.failure.set(Some(failure));
    }

    /// Ends the current job, and keeps what it has delivered.
    fn finish(self) {
        self.worker.reset();
        self.progress.set(None);
    }

    fn forget_file(self, name: &str) {
        self.files.write().retain(|file| file.name() != name);
        self.sources.write().retain(|source| source.name != name);
    }

    /// Ends the job and forgets its results, because the files have changed. The options stay.
    fn discard_results(self) {
        self.finish();
        self.parsed.set(None);
        self.answer.set(None);
        self.scenario.set(None);
        self.changed_tables.set(None);
        self.failure.set(None);
    }

    /// Forgets the results, the files and the options, but not the path.
    fn clear(self) {
        self.discard_results();
        self.files.set(Vec::new());
        self.sources.set(Vec::new());
        self.options.set(Options::default());
    }

    /// Returns from an example or a link to the user's own files, also in the address bar.
    fn leave_path(self) {
        self.path.set(String::new());
        url::replace(&crate::route(""));
    }
}
