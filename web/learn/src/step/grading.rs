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

/// The overall result of grading, as shown below the goals.
struct Outcome {
    class: &'static str,
    markdown: String,
}

impl Outcome {
    fn passed(markdown: String) -> Self {
        Self { class: "good", markdown }
    }

    fn failed(markdown: String) -> Self {
        Self { class: "fault", markdown }
    }
}

/// The result of one goal in the run with one seed.
#[derive(Clone, PartialEq)]
struct GradedGoal {
    seed: u64,
    result: GoalResult,
}

/// The appearance of a goal's mark in the list of goals.
struct GoalStyle {
    class: &'static str,
    symbol: &'static str,
    /// The symbol in words, for screen readers.
    label: &'static str,
}

impl GoalStyle {
    /// `is_met` is `None` until grading has finished.
    fn new(is_met: Option<bool>) -> Self {
        match is_met {
            None => Self { class: "verdict", symbol: "○", label: "Not checked" },
            Some(true) => Self { class: "verdict good", symbol: "✓", label: "Met" },
            Some(false) => Self { class: "verdict fault", symbol: "✗", label: "Missed" },
        }
    }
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
            store::update(|progress| {
                progress.done.insert(self.step.path());
            });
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

    /// Returns `None` while grading is unfinished and has met no error.
    fn outcome(self) -> Option<Outcome> {
        let results = self.results.get();
        let total = Task::SEEDS.count();
        let run_error = results.iter().find_map(|run| run.goals.clone().err());
        let worker_error = self.worker.error().map(|error| error.to_string());
        if let Some(error) = run_error.or(worker_error) {
            return Some(Outcome::failed(format!("The check could not run: {error}")));
        }
        if !self.is_finished() {
            return None;
        }
        for SeedResult { seed, violations, .. } in &results {
            if let Some(violation) = violations.first() {
                let text = format!("**Not yet.** Run {seed} violated the invariant {violation}.");
                return Some(Outcome::failed(text));
            }
        }
        let failed = results.iter().filter(|run| !run.passed()).count();
        Some(if failed > 0 {
            Outcome::failed(format!("**Not yet.** {failed} of {total} runs missed a goal."))
        } else if self.has_passed() {
            Outcome::passed(format!("**Passed all {total} runs.** {}", self.task.explanation))
        } else {
            Outcome::failed("**Not yet.** Every goal is met, but you are over budget.".to_owned())
        })
    }

    pub(super) fn view(self, prose: &mut Prose) -> AnyView {
        let label = Signal::derive(move || {
            if self.worker.is_running() { "Cancel" } else { "Check" }.to_owned()
        });
        let finished = move || self.results.read().len();
        let total = Task::SEEDS.count();
        let outcome = move || {
            let Outcome { class, markdown } = self.outcome()?;
            Some(view! {
                <div class=format!("learn-note {class}") data-role="grade">
                    {Prose::default().blocks(&markdown)}
                </div>
            })
        };
        view! {
            <ul>
                {(0..self.task.goals.len()).map(|index| self.goal(index, prose)).collect_view()}
            </ul>
            <div class="button-row">
                <Button label class="main" data_role="check"
                    on_press=move |()| untrack(|| self.start_or_cancel()) />
                <Show when=move || self.worker.is_running()>
                    <progress aria-label="Grading progress" max=total value=finished></progress>
                    <small>{move || format!("Run {} of {total}", finished() + 1)}</small>
                </Show>
            </div>
            <div role="status">{outcome}</div>
        }
        .into_any()
    }

    /// The seed and the result to show for a goal once grading has finished: the first seed that
    /// misses the goal, or else the first seed.
    fn deciding_result(self, goal: usize) -> Option<GradedGoal> {
        if !self.is_finished() {
            return None;
        }
        let by_seed = self.results.get().into_iter().filter_map(|run| {
            let result = run.goals.ok()?.get(goal)?.clone();
            Some(GradedGoal { seed: run.seed, result })
        });
        // `false` sorts first, and `min_by_key` returns the first of equal items.
        by_seed.min_by_key(|graded| graded.result.is_met)
    }

    fn goal(self, index: usize, prose: &mut Prose) -> AnyView {
        let goal = &self.task.goals[index];
        let deciding = Memo::new(move |_| self.deciding_result(index));
        let style = move || GoalStyle::new(deciding.get().map(|graded| graded.result.is_met));
        let details = move || {
            let GradedGoal { seed, result } = deciding.get()?;
            let GoalResult { is_met, measured, reason, at_micros } = result;
            // The reason explains a miss better than the bare value does. The exception is the
            // reason for a metric, "Measured …", which only adds the metric's definition.
            let is_reason_helpful = !is_met && !reason.starts_with("Measured");
            let measurement = if is_reason_helpful { reason } else { measured };
            let label = format!("Show run {seed} at {}", unit::timestamp(at_micros));
            Some(view! {
                <small class="muted">{format!("Measured in run {seed}: {measurement}")}</small>
                {(!is_met).then(|| view! {
                    <p>{inline(&goal.failure)}</p>
                    <Button label class="small" data_role="show-moment"
                        on_press=move |()| self.show_moment(seed, at_micros) />
                })}
            })
        };
        view! {
            <li class=move || style().class>
                <span class="verdict-symbol" role="img" aria-label=move || style().label>
                    {move || style().symbol}
                </span>
                <div><p>{prose.inline(&goal.text)}</p>{details}</div>
            </li>
        }
        .into_any()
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
