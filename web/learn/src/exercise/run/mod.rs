//! Runs the learner's program in one test, on the page's own thread.
//!
//! Every press of Run describes a new [`Run`], for which `panel` opens a new player. `outcome`
//! simulates it to its end and judges it as the grader would, `result` states that
//! judgment, `stage` draws the run, and `details` has its console and inspector.
//!
//! Opening the *failed run* of a grading makes it the chosen test. Run then puts the edited program
//! into that scenario, so that the learner can see at once whether a change has fixed the bug.

mod details;
mod outcome;
pub(super) mod panel;
mod result;
mod stage;

use leptos::prelude::*;
use leptos::task::spawn_local;
use shardlab_exercises::{Failure, Test};
use shardlab_ui::lab::use_labs;
use shardlab_ui::widgets::focus::focus;
use shardlab_ui_program::{CodeErrors, STARTER_DECLARATION};

use super::panels;
use super::workbench::Workbench;
use details::Details;

/// The scenario that Run uses.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Choice {
    /// The test with this index.
    Test(usize),
    FailedRun,
}

/// The choice of a scenario, and the latest run.
#[derive(Clone, Copy)]
pub(super) struct Runs {
    pub(super) choice: RwSignal<Choice>,
    /// Applies only to random tests.
    pub(super) seed: RwSignal<u64>,
    /// The failure of the last grading that had one, until a grading passes.
    pub(super) failed_run: RwSignal<Option<Failure>>,
    latest: RwSignal<Option<Run>>,
    details: Details,
}

/// A snapshot that changes whenever the learner chooses a scenario or starts a run.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct RunSettings {
    choice: Choice,
    seed: u64,
    next_number: u32,
}

/// One program in one scenario.
#[derive(Clone)]
struct Run {
    /// Tells apart runs that are otherwise equal, so that running again starts afresh.
    number: u32,
    /// The index of the test.
    test: usize,
    seed: u64,
    program: String,
    /// The text, or a sentence that says why the program cannot be put into a scenario.
    scenario: Result<String, String>,
    origin: Origin,
    /// Whether the scenario is a reduced form of the test.
    is_shrunk: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Origin {
    /// The learner ran one of the tests.
    Test,
    /// The grader found this failure.
    Grader,
    /// The learner repeated the failed run.
    Retry,
}

impl Runs {
    pub(super) fn new() -> Self {
        // Downloading the engine now makes the first run faster. That run reports any failure.
        let labs = use_labs();
        shardlab_ui::shell::when_uncovered(move || {
            spawn_local(async move { _ = labs.load_for(STARTER_DECLARATION).await });
        });
        Self {
            choice: RwSignal::new(Choice::Test(0)),
            seed: RwSignal::new(1),
            failed_run: RwSignal::new(None),
            latest: RwSignal::new(None),
            details: Details::new(),
        }
    }

    /// The element below the editor, in which a wide window shows the details of a run.
    pub(super) fn dock(self) -> impl IntoView {
        self.details.dock()
    }

    pub(super) fn settings(self) -> RunSettings {
        let (choice, seed) = (self.choice.get_untracked(), self.seed.get_untracked());
        RunSettings { choice, seed, next_number: self.next_number() }
    }

    /// Whether the latest run is the one in which the grader found `failure` in `program`.
    fn shows_graded_failure(self, failure: &Failure, program: &str) -> bool {
        self.latest.read_untracked().as_ref().is_some_and(|run| {
            let is_same_test = run.test == failure.test && run.seed == failure.seed;
            run.origin == Origin::Grader && is_same_test && run.program == program
        })
    }

    /// Removes the failed run from the choices, in favor of the test from which it came.
    pub(super) fn forget_failure(self) {
        if let Some(failure) = self.failed_run.write().take()
            && self.choice.get_untracked() == Choice::FailedRun
        {
            self.choice.set(Choice::Test(failure.test));
        }
    }

    fn next_number(self) -> u32 {
        self.latest.read_untracked().as_ref().map_or(0, |run| run.number + 1)
    }
}

/// Runs the program in the editor in the chosen scenario.
pub(super) fn start(bench: Workbench) {
    let program = bench.draft.saved_text();
    let run = match (bench.runs.choice.get_untracked(), bench.runs.failed_run.get_untracked()) {
        (Choice::Test(test), _) => test_run(bench, test, program),
        (Choice::FailedRun, Some(failure)) => failed_run(bench, &failure, program, Origin::Retry),
        (Choice::FailedRun, None) => return,
    };
    show(bench, run);
}

/// Shows the run in which `program` failed its grading, and makes it the chosen scenario.
pub(super) fn open_failure(bench: Workbench, failure: Failure, program: &str) {
    show(bench, failed_run(bench, &failure, program.to_owned(), Origin::Grader));
    bench.runs.failed_run.set(Some(failure));
    bench.runs.choice.set(Choice::FailedRun);
}

/// Puts the shrunk form of a failure in place of the original, without moving the learner.
pub(super) fn adopt_shrunk_failure(bench: Workbench, failure: &Failure, program: &str) {
    if bench.runs.shows_graded_failure(failure, program) {
        replace_latest(bench, failed_run(bench, failure, program.to_owned(), Origin::Grader));
    }
    bench.runs.failed_run.set(Some(failure.clone()));
}

/// Chooses the test with this index, and runs it with this seed.
fn start_full_test(bench: Workbench, test: usize, seed: u64) {
    bench.runs.choice.set(Choice::Test(test));
    bench.runs.seed.set(seed);
    start(bench);
}

fn show(bench: Workbench, run: Run) {
    bench.errors.set(CodeErrors::default());
    replace_latest(bench, run);
    bench.panels.show(panels::RUN);
}

fn replace_latest(bench: Workbench, run: Run) {
    // The controls of the previous run are about to disappear.
    if panels::has_focus(panels::RUN.name) {
        focus("panel-run");
    }
    bench.runs.latest.set(Some(run));
}

fn test_run(bench: Workbench, index: usize, program: String) -> Run {
    let test = &bench.exercise.tests[index];
    let seed = if test.is_random { bench.runs.seed.get_untracked() } else { 1 };
    let (number, scenario) = (bench.runs.next_number(), test.scenario(&program, seed));
    Run { number, test: index, seed, program, scenario, origin: Origin::Test, is_shrunk: false }
}

fn failed_run(bench: Workbench, failure: &Failure, program: String, origin: Origin) -> Run {
    let test = &bench.exercise.tests[failure.test];
    let scenario = if failure.is_shrunk {
        test.replace_program(&outcome::with_explicit_check(failure), &program)
    } else {
        test.scenario(&program, failure.seed)
    };
    let Failure { test, seed, is_shrunk, .. } = *failure;
    Run { number: bench.runs.next_number(), test, seed, program, scenario, origin, is_shrunk }
}

/// The title of a test, with the seed if that matters.
pub(super) fn title(test: &Test, seed: u64) -> String {
    if test.is_random { format!("{}, seed {seed}", test.title) } else { test.title.clone() }
}
