//! Grades the answer to a task in the web worker, and shows the result of each goal.
//!
//! One run could meet a goal by luck, so the worker runs the scenario once for each of several
//! seeds. An answer passes if every run passes and its cost fits the budget. Grading uses the
//! chosen settings rather than the player's scenario, so changes made through the picture have no
//! effect on it.
//!
//! For a missed goal, the learner can load the first run that missed it and see the relevant
//! moment.

use leptos::prelude::*;
use shardlab_course::{Answer, GoalResult, SeedResult, Task};
use shardlab_layout::unit;
use shardlab_ui::widgets::button::Button;
use shardlab_worker::Worker;
use shardlab_worker::grade::GradeJob;

use super::picture;
use super::run::Run;
use crate::model::library::Step;
use crate::prose::{Prose, inline};
use crate::store;

/// The state of grading for one task: the worker and the results that it has returned so far.
#[derive(Clone, Copy)]
pub(super) struct Grading {
    step: Step,
    task: &'static Task,
    answer: RwSignal<Answer>,
    run: Run,
    worker: Worker,
    /// One result for each finished seed. The results always belong to the current answer, because
    /// changing a setting resets them.
    results: RwSignal<Vec<SeedResult>>,
}

impl Grading {
    pub(super) fn new(step: Step, task: &'static Task, answer: RwSignal<Answer>, run: Run) -> Self {
        Self { step, task, answer, run, worker: Worker::default(), results: RwSignal::default() }
    }

    pub(super) fn reset(self) {
        self.worker.reset();
        self.results.write().clear();
    }

    fn start_or_cancel(self) {
        let was_running = self.worker.is_running();
        self.reset();
        if !was_running {
            let job =
                GradeJob { task: self.task.clone(), answer: self.answer.get(), seeds: Task::SEEDS };
            self.worker.start(job, move |result| untrack(|| self.record(result)));
        }
    }

    /// Stores the result of one seed. After the last seed, a passing answer marks the step as done.
    fn record(self, result: SeedResult) {
        self.results.write().push(result);
        if self.has_passed() {
            store::update(|progress| _ = progress.done.insert(self.step.path()));
        }
        if self.is_finished() {
            self.worker.stop();
        }
    }

    fn is_finished(self) -> bool {
        self.results.read().len() == Task::SEEDS.count()
    }

    fn has_passed(self) -> bool {
        self.is_finished()
            && self.results.read().iter().all(SeedResult::passed)
            && self.task.is_within_budget(&self.answer.read())
    }

    /// The CSS class and text of the overall result.
    fn outcome(self) -> Option<(&'static str, String)> {
        let (results, total) = (self.results.get(), Task::SEEDS.count());
        let error = results.iter().find_map(|it| it.goals.clone().err());
        if let Some(error) = error.or(self.worker.error().map(|it| it.to_string())) {
            return Some(("fault", format!("The check could not run: {error}")));
        }
        let violation = results.iter().find_map(|run| Some((run.seed, run.violations.first()?)));
        if let Some((seed, violation)) = violation.filter(|_| self.is_finished()) {
            let text = format!("**Not yet.** Run {seed} violated the invariant {violation}.");
            return Some(("fault", text));
        }
        self.is_finished().then(|| match results.iter().filter(|it| !it.passed()).count() {
            0 if self.has_passed() => {
                ("good", format!("**Passed all {total} runs.** {}", self.task.explanation))
            }
            0 => ("fault", "**Not yet.** Every goal is met, but you are over budget.".to_owned()),
            failed => ("fault", format!("**Not yet.** {failed} of {total} runs missed a goal.")),
        })
    }

    pub(super) fn view(self, prose: &mut Prose) -> AnyView {
        let label = Signal::derive(move || {
            if self.worker.is_running() { "Cancel" } else { "Check" }.to_owned()
        });
        let (finished, total) = (move || self.results.read().len(), Task::SEEDS.count());
        let outcome = move || {
            let (class, text) = self.outcome()?;
            Some(
                view! { <div class=format!("learn-note {class}") data-role="grade">{Prose::default().blocks(&text)}</div> },
            )
        };
        view! {
            <ul>{(0..self.task.goals.len()).map(|index| self.goal(index, prose)).collect_view()}</ul>
            <div class="button-row">
                <Button label class="main" data_role="check" on_press=move |()| untrack(|| self.start_or_cancel()) />
                <Show when=move || self.worker.is_running()>
                    <progress aria-label="Grading progress" max=total value=finished></progress>
                    <small>{move || format!("Run {} of {total}", finished() + 1)}</small>
                </Show>
            </div>
            <div role="status">{outcome}</div>
        }.into_any()
    }

    /// The seed and the result to show for a goal once grading has finished: the first seed that
    /// misses the goal, or else the first seed.
    fn deciding_result(self, goal: usize) -> Option<(u64, GoalResult)> {
        let results = self.is_finished().then(|| self.results.get())?;
        let by_seed =
            results.into_iter().filter_map(|it| Some((it.seed, it.goals.ok()?.get(goal)?.clone())));
        by_seed.min_by_key(|(_, result)| result.is_met)
    }

    fn goal(self, index: usize, prose: &mut Prose) -> AnyView {
        let goal = &self.task.goals[index];
        let result = Memo::new(move |_| self.deciding_result(index));
        let style = move || match result.get().map(|(_, it)| it.is_met) {
            None => ("verdict", "○", "Not checked"),
            Some(true) => ("verdict good", "✓", "Met"),
            Some(false) => ("verdict fault", "✗", "Missed"),
        };
        let details = move || {
            let (seed, GoalResult { is_met, measured, reason, at_micros }) = result.get()?;
            // A metric's reason only adds its definition from the reference.
            let measurement =
                if is_met || reason.starts_with("Measured") { measured } else { reason };
            let label = format!("Show run {seed} at {}", unit::timestamp(at_micros));
            Some(view! {
                <small class="muted">{format!("Measured in run {seed}: {measurement}")}</small>
                {(!is_met).then(|| view! {
                    <p>{inline(&goal.failure)}</p>
                    <Button label class="small" data_role="show-moment" on_press=move |()| self.show_moment(seed, at_micros) />
                })}
            })
        };
        view! {
            <li class=move || style().0>
                <span class="verdict-symbol" role="img" aria-label=move || style().2>{move || style().1}</span>
                <div><p>{prose.inline(&goal.text)}</p>{details}</div>
            </li>
        }.into_any()
    }

    /// Loads the graded run with this seed into the picture, paused at the given time.
    fn show_moment(self, seed: u64, micros: u64) {
        let player = self.run.player;
        player.pause();
        self.run.load(&self.task.scenario(&self.answer.get_untracked(), seed));
        player.seek(micros);
        picture::bring_into_view(player);
    }
}
