//! Grades the answer to a task in the web worker, and shows the outcome.
//!
//! One run could meet a goal by luck, so the worker runs the scenario once for each of the task's
//! seeds. An answer passes if every run passes and its cost fits the budget. Grading builds its
//! scenarios from the answer, so nothing else that happens to the picture can affect it.

use leptos::prelude::*;
use shardlab_course::{Control, GoalResult, Input, SeedResult, Task, TaskKind, Trial};
use shardlab_ui::lab::{Labs, use_labs};
use shardlab_ui::widgets::button::Button;
use shardlab_worker::Worker;
use shardlab_worker::grade::GradeJob;

use super::design;
use super::form::Form;
use crate::prose::Prose;
use crate::step::picture;
use crate::store;

const OUTCOME_ID: &str = "task-outcome";

/// The state of grading for one task: the worker and the results that it has returned so far.
#[derive(Clone, Copy)]
pub(super) struct Grading {
    pub(super) form: Form,
    labs: &'static Labs,
    worker: Worker,
    /// One result for each finished seed. The results always belong to the current answer, because
    /// any change resets them.
    results: RwSignal<Vec<SeedResult>>,
    /// The reason why the answer is not ready to be graded. This does not count as an attempt.
    refusal: RwSignal<Option<String>>,
}

/// The result of one goal in the run with one seed.
#[derive(Clone, PartialEq)]
pub(super) struct GradedGoal {
    pub(super) seed: u64,
    pub(super) result: GoalResult,
}

impl Grading {
    pub(super) fn new(form: Form) -> Self {
        let grading = Self {
            form,
            labs: use_labs(),
            worker: Worker::default(),
            results: RwSignal::default(),
            refusal: RwSignal::default(),
        };
        Effect::watch(
            move || form.answer.track(),
            move |(), _, _| grading.reset(),
            /* immediate */ false,
        );
        grading
    }

    fn reset(self) {
        self.worker.reset();
        self.results.write().clear();
        self.refusal.set(None);
    }

    pub(super) fn start(self) {
        self.reset();
        self.refusal.set(untrack(|| self.try_start()).err());
    }

    /// Fails with the reason if the answer cannot be graded. A task without a scenario has nothing
    /// to simulate, so it is graded at once, without the worker.
    fn try_start(self) -> Result<(), String> {
        if design::refused_field().is_some() {
            return Err("**Not checked.** Correct the field that shows an error.".to_owned());
        }
        let (task, answer) = (self.form.task, self.form.answer.get());
        let trials: Vec<Trial> =
            task.seeds().map(|seed| task.trial(&answer, seed)).collect::<Result<_, _>>()?;
        self.form.play_out()?;
        if task.has_scenario() {
            self.worker.start(GradeJob { trials }, move |result| untrack(|| self.record(result)));
        } else {
            trials.iter().for_each(|trial| self.record(trial.grade(self.labs.simulation_registry)));
        }
        Ok(())
    }

    /// Stores the result of one seed. After the last seed, a passing answer marks the step as done.
    fn record(self, result: SeedResult) {
        self.results.write().push(result);
        if !self.is_finished() {
            return;
        }
        self.form.record_effort(|effort| effort.attempts = effort.attempts.saturating_add(1));
        if self.has_passed() {
            store::update(|progress| {
                progress.done.insert(self.form.step.path());
            });
        }
        self.worker.stop();
        self.form.finish_playback(self.decisive_moment());
    }

    /// The moment that best explains the grade, unless that is the end of the run.
    fn decisive_moment(self) -> Option<u64> {
        if self.has_passed() { self.moment_of_damage() } else { self.moment_of_miss() }
    }

    /// The moment at which a successful attack has met all its goals. The evidence, such as two
    /// overlapping leases, may be gone by the end of the run, because the cluster recovers.
    fn moment_of_damage(self) -> Option<u64> {
        let results = self.results.get();
        let shown_run = results.into_iter().find(|run| run.seed == Task::SHOWN_SEED)?;
        let decided_times = shown_run.goals.ok()?.into_iter().map(|goal| goal.at_micros);
        let authored_times = self.form.task.goals.iter().filter_map(|goal| Some(goal.show_at?.0));
        let last_goal_met = decided_times.chain(authored_times).max()?;
        // A checker may cite an event that only a later fault made harmful, such as one half of a
        // transfer. The picture would then stop before the learner's own move.
        let follows_all_actions = self.action_times().iter().all(|time| *time <= last_goal_met);
        (self.form.task.kind == TaskKind::Break && follows_all_actions).then_some(last_goal_met)
    }

    /// The moments of the learner's actions, in microseconds.
    fn action_times(self) -> Vec<u64> {
        let answer = self.form.answer.get();
        let times_of = |control: &Control| {
            let Input::Actions(rules) = &control.input else { return None };
            let actions = rules.actions(&control.value(&answer)).ok()?;
            Some(Vec::from_iter(actions.iter().map(|action| action.at.0)))
        };
        self.form.task.controls.iter().filter_map(times_of).flatten().collect()
    }

    /// The author's `show_at` of the first goal that the run in the picture misses.
    fn moment_of_miss(self) -> Option<u64> {
        let goals = &self.form.task.goals;
        let is_missed =
            |graded: GradedGoal| !graded.result.is_met && graded.seed == Task::SHOWN_SEED;
        let first_miss =
            (0..goals.len()).find(|index| self.deciding_result(*index).is_some_and(is_missed))?;
        goals[first_miss].show_at.map(|moment| moment.0)
    }

    fn run_count(self) -> usize {
        self.form.task.seeds().count()
    }

    fn is_finished(self) -> bool {
        self.results.read().len() == self.run_count()
    }

    fn has_passed(self) -> bool {
        self.is_finished()
            && self.results.read().iter().all(SeedResult::passed)
            && self.form.task.is_within_budget(&self.form.answer.read())
    }

    /// The outcome in Markdown, or `None` while grading is unfinished and has met no error.
    fn outcome(self) -> Option<String> {
        let run_error = self.results.read().iter().find_map(|run| run.goals.clone().err());
        let worker_error = self.worker.error().map(|error| error.to_string());
        if let Some(error) = run_error.or(worker_error) {
            return Some(format!("The check could not run: {error}"));
        }
        if !self.is_finished() {
            return self.refusal.get();
        }
        Some(if self.has_passed() {
            format!("**Passed.** {}", self.form.task.explanation)
        } else {
            format!("**Not yet.** {}", self.shortfall())
        })
    }

    /// Sums up why a graded answer failed. The details stand beside each goal and estimate.
    fn shortfall(self) -> String {
        let results = self.results.get();
        let passed_runs = results.iter().filter(|run| run.passed()).count();
        let goals = self.form.task.goals.len();
        let is_met = |index| self.deciding_result(index).is_some_and(|goal| goal.result.is_met);
        let met_goals = (0..goals).filter(|index| is_met(*index)).count();
        if let Some(violation) = results.iter().flat_map(|run| &run.violations).next() {
            format!("The run broke a guarantee that must always hold: {violation}.")
        } else if passed_runs == results.len() {
            "Every goal is met, but you are over budget.".to_owned()
        } else if !self.form.task.is_within_budget(&self.form.answer.read()) {
            format!("You are over budget, and have met {met_goals} of {goals} goals.")
        } else if passed_runs > 0 {
            format!(
                "Your answer worked in only {passed_runs} of {} runs, which can differ in their \
                 data and timing.",
                results.len()
            )
        } else if met_goals == goals {
            "Revise the marked estimates, and check again.".to_owned()
        } else if met_goals > 0 {
            format!("You have met {met_goals} of {goals} goals.")
        } else {
            "Read what went wrong above, and try again.".to_owned()
        }
    }

    /// The result to show for a goal once grading has finished: that of the first seed that misses
    /// the goal, or else of the first seed.
    pub(super) fn deciding_result(self, goal: usize) -> Option<GradedGoal> {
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

    /// A run's results list the task's goals first, and then its estimates in the order of the
    /// controls.
    pub(super) fn estimate_result(self, control: &Control) -> Option<GoalResult> {
        let task = self.form.task;
        let mut estimates = task.controls.iter().filter(|other| other.estimate().is_some());
        let position = estimates.position(|other| other.name == control.name)?;
        Some(self.deciding_result(task.goals.len() + position)?.result)
    }

    pub(super) fn view(self) -> AnyView {
        let is_running = move || self.worker.is_running();
        let label =
            Signal::derive(move || if is_running() { "Cancel" } else { "Check" }.to_owned());
        let on_press = move |()| if untrack(is_running) { self.reset() } else { self.start() };
        let finished = move || self.results.read().len();
        let total = self.run_count();
        let outcome = move || {
            let text = Prose::default().blocks(&self.outcome()?);
            let class = if self.has_passed() { "learn-note good" } else { "learn-note fault" };
            request_animation_frame(reveal_outcome);
            Some(view! { <div class=class id=OUTCOME_ID data-role="grade">{text}</div> })
        };
        view! {
            <div class="task-row task-check">
                <Button label class="main" data_role="check" on_press />
                <Show when=is_running>
                    <progress aria-label="Grading progress" max=total value=finished></progress>
                    <small>{move || format!("Run {} of {total}", finished() + 1)}</small>
                </Show>
            </div>
            <div role="status">{outcome}</div>
        }
        .into_any()
    }
}

/// The goals grow as their results appear, which can push the outcome below the window. A field
/// that prevents grading is shown instead, because the learner must act there.
fn reveal_outcome() {
    if let Some(field) = design::refused_field() {
        field.scroll_into_view_with_bool(/* align_to_top */ false);
        let _ = field.focus();
        return;
    }
    let Some(outcome) = document().get_element_by_id(OUTCOME_ID) else { return };
    if outcome.get_bounding_client_rect().bottom() > picture::window_height() {
        outcome.scroll_into_view_with_bool(/* align_to_top */ false);
    }
}
