//! Tasks: exercises in which the learner changes a scenario so that it meets some goals.
//!
//! The author writes the scenario as a template with a placeholder for each control. For example,
//! if the learner sets a control named `copies` to 3, then `${copies}` becomes `3`. Each goal is
//! appended as an `expect` line. `docs/course/tasks.md` describes the controls for authors.
//!
//! Invariant: the learner's text never reaches the scenario unchecked. Each control parses its value
//! and writes the replacement itself, so an answer cannot remove the traffic, the faults or the goals.

mod actions;
mod control;
mod design;
mod estimate;
mod mark;
mod numbers;
mod options;
mod runnable;
mod schedule;
pub(crate) mod sequences;
mod sql;
#[cfg(test)]
mod tests;
mod time;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde::Deserialize;
use shardlab_base::hash::fnv1a_64;
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::parse;
use shardlab_runtime::session::{MAX_SOURCE_BYTES, with_seed};

pub use actions::{Action, ActionsControl, MessageTarget, Move, message_moments};
pub use control::{Control, Input};
pub use design::{ClusterSize, Design, DesignControl, PartOffer, Resource};
pub use estimate::EstimateControl;
pub use mark::{Mark, PlacedMark};
pub use numbers::NumbersControl;
pub use options::{OptionsControl, Setting};
pub use runnable::RunnableAnswer;
pub use schedule::{Program, ProgramStep, ScheduleControl};
pub use sql::SqlControl;
pub use time::Micros;

/// The learner's input, as a map from a control's name to its value in text. A control without an
/// entry has its starting value, so the empty map is the task's starting state.
pub type Answer = BTreeMap<String, String>;

/// The kind of exercise that is presented to the learner. All kinds are graded in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TaskKind {
    /// The scenario starts with a flaw, which the learner must remove.
    Fix,
    /// The learner must provoke a failure.
    Break,
    Design,
    Estimate,
}

/// A graded exercise, as written in a `task` fence.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Task {
    pub kind: TaskKind,
    /// The scenario's template, which contains `${name}` for each control and no expectations.
    #[serde(default)]
    scenario: String,
    /// The time at which the picture opens. Everything before it is set-up.
    #[serde(default)]
    pub opens_at: Micros,
    /// The named moments on the time slider.
    #[serde(default)]
    pub marks: Vec<Mark>,
    /// Whether the controls start from the learner's answer to the document's previous task.
    #[serde(default)]
    pub continues: bool,
    pub controls: Vec<Control>,
    #[serde(default)]
    pub goals: Vec<Goal>,
    /// The limit on the total cost of an answer.
    pub budget: Option<u32>,
    /// The unit of the budget, such as "machines".
    #[serde(default)]
    pub unit: String,
    /// Hints that are shown on request, in this order.
    pub hints: Vec<String>,
    /// The author's answer, which must pass.
    pub solution: Answer,
    /// Further answers that must pass.
    #[serde(default)]
    pub also: Vec<Answer>,
    /// Explains why the solution works. It is shown after a pass, and with the solution.
    pub explanation: String,
    /// Plausible answers that must fail.
    pub wrong: Vec<Answer>,
    /// Explains why more than one in twenty answers pass.
    pub share_reason: Option<String>,
}

/// A condition that the run of an answer must meet.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Goal {
    /// The goal in words, for the learner.
    pub text: String,
    /// The goal as an expectation of the scenario language, without the keyword `expect`.
    pub expect: String,
    /// Explains a run that misses the goal.
    pub failure: String,
    /// States the measurement in the task's own terms, as in `{count} fan[s] got a seat`. Without
    /// it, the metric's sentence is used. An empty report shows no measurement.
    pub report: Option<String>,
    /// The moment at which the picture shows why the goal was missed. By default, that is the
    /// moment at which the goal was decided.
    pub show_at: Option<Micros>,
}

impl Task {
    /// The seed of the run in the picture.
    pub const SHOWN_SEED: u64 = 1;
    /// Most answers must pass on each of these seeds, so that one lucky run is not enough.
    pub const SEEDS: RangeInclusive<u64> = Self::SHOWN_SEED..=3;

    /// The seeds on which an answer is graded. Actions are timed against the run that the learner
    /// saw, and would mean something else in another.
    #[must_use]
    pub fn seeds(&self) -> RangeInclusive<u64> {
        if self.actions().is_some() || self.goals.is_empty() {
            Self::SHOWN_SEED..=Self::SHOWN_SEED
        } else {
            Self::SEEDS
        }
    }

    /// A task of calculations alone has no scenario, and so no picture.
    #[must_use]
    pub fn has_scenario(&self) -> bool {
        !self.scenario.trim().is_empty()
    }

    /// Whether the learner acts on the picture or gives free input, rather than only picking from
    /// lists.
    #[must_use]
    pub fn is_hands_on(&self) -> bool {
        let is_list = |control: &Control| {
            matches!(control.input, Input::Options(_)) && control.binding().is_none()
        };
        !self.controls.iter().all(is_list)
    }

    /// The task's first `actions` control, if it has one.
    #[must_use]
    pub fn actions(&self) -> Option<&ActionsControl> {
        self.controls.iter().find_map(|control| match &control.input {
            Input::Actions(actions) => Some(actions),
            _ => None,
        })
    }

    /// Whether watching the run would give away an estimate.
    #[must_use]
    pub fn estimates_run(&self) -> bool {
        let mut estimates = self.controls.iter().filter_map(Control::estimate);
        estimates.any(|estimate| estimate.metric.is_some())
    }

    /// Checks the task's structure and its listed answers, without running any scenario.
    pub(crate) fn validated(mut self) -> Result<Self, String> {
        if self.controls.is_empty() || self.hints.is_empty() || self.wrong.is_empty() {
            return Err("`controls`, `hints` and `wrong` each need an entry".into());
        }
        let only_estimates = self.controls.iter().all(|control| control.estimate().is_some());
        if self.goals.is_empty() && !only_estimates {
            return Err("`goals` needs an entry".into());
        }
        if !self.has_scenario() && (!self.goals.is_empty() || self.estimates_run()) {
            return Err("goals and estimates of a metric need a `scenario`".into());
        }
        if has_duplicate(self.controls.iter().map(|control| &control.name)) {
            return Err("controls need distinct names".into());
        }
        if count_expectations(&self.scenario) > 0 {
            return Err(MISPLACED_EXPECTATION.into());
        }
        for control in &mut self.controls {
            if let Input::Actions(actions) = &mut control.input {
                actions.from.get_or_insert(self.opens_at);
            }
            control.validate().map_err(|error| format!("control `{}`: {error}", control.name))?;
        }
        self.validate_listed_answers()?;
        Ok(self)
    }

    /// A misspelled wrong answer would fail for the wrong reason. Free text is exempt, because an
    /// author may list it to show that it is refused.
    fn validate_listed_answers(&self) -> Result<(), String> {
        for (name, value) in self.wrong.iter().chain(&self.also).flatten().chain(&self.solution) {
            let control = self.control(name).ok_or(format!("there is no control `{name}`"))?;
            if control.is_finite() {
                control
                    .fill("", value)
                    .map_err(|error| format!("{name} = \"{value}\": {error}"))?;
            }
        }
        Ok(())
    }

    fn control(&self, name: &str) -> Option<&Control> {
        self.controls.iter().find(|control| control.name == name)
    }

    /// The part of a saved answer that still fits the task, which may have been rewritten since.
    #[must_use]
    pub fn without_stale_values(&self, saved: &Answer) -> Answer {
        let mut answer = saved.clone();
        answer.retain(|name, value| {
            self.control(name).is_some_and(|control| control.fill(&self.scenario, value).is_ok())
        });
        answer
    }

    /// The scenario for an answer, in which invalid values are replaced by the starting ones.
    #[must_use]
    pub fn scenario(&self, answer: &Answer, seed: u64) -> String {
        // Values that are valid one by one may still conflict, as a schema and a design can.
        self.try_scenario(&self.without_stale_values(answer), seed)
            .or_else(|_| self.try_scenario(&Answer::new(), seed))
            .unwrap_or_default()
    }

    /// The scenarios of the opening answer, of the solution, and of each option when it is chosen
    /// alone. Together they name every kind of cluster that the task can show.
    #[must_use]
    pub fn sample_scenarios(&self) -> Vec<String> {
        let mut answers = vec![Answer::new(), self.solution.clone()];
        for control in &self.controls {
            if let Input::Options(options) = &control.input {
                let choose = |label| Answer::from([(control.name.clone(), label)]);
                answers.extend(options.labels().into_iter().map(choose));
            }
        }
        answers.iter().map(|answer| self.scenario(answer, Self::SHOWN_SEED)).collect()
    }

    /// The scenario for an answer, with one expectation per goal, or an error for the learner.
    pub fn try_scenario(&self, answer: &Answer, seed: u64) -> Result<String, String> {
        let mut text = format!("{}\n", self.scenario.trim_end());
        text.extend(self.goals.iter().map(|goal| format!("expect   {}\n", goal.expect)));
        let mut controls = Vec::from_iter(&self.controls);
        controls.sort_by_key(|control| control.fill_order());
        let nonce = self.nonce(answer, seed).to_string();
        let fill_numbers =
            |text: &str| substitute(&substitute(text, "seed", &seed.to_string()), "nonce", &nonce);
        for control in controls {
            text = fill_numbers(&text);
            text = control.fill(&text, &control.value(answer))?;
        }
        if text.len() > MAX_SOURCE_BYTES {
            return Err("This answer makes the scenario too long.".into());
        }
        // Grading pairs verdicts with goals by position.
        if count_expectations(&text) != self.goals.len() {
            return Err(MISPLACED_EXPECTATION.into());
        }
        Ok(with_seed(&fill_numbers(&text), seed))
    }

    /// The value of `${nonce}`, with which an author makes the data unpredictable.
    ///
    /// The seeds are always the same, so SQL could recognize each run and return a memorized result.
    /// The nonce is a hash of the answer instead. Grading stays deterministic, but writing the
    /// nonce into an answer changes it. In the shown run it is 1, so that the picture's rows stay
    /// the same while the learner types.
    fn nonce(&self, answer: &Answer, seed: u64) -> u64 {
        if seed == Self::SHOWN_SEED {
            return 1;
        }
        let values = Vec::from_iter(self.controls.iter().map(|control| control.value(answer)));
        let hash = fnv1a_64(format!("{seed}\n{}", values.join("\n")).as_bytes());
        2 + hash % (MAX_NONCE - 1)
    }

    /// The scenario to show for an answer, provided that it parses.
    pub fn shown_scenario(&self, labs: Registry, answer: &Answer) -> Result<String, String> {
        let text = self.try_scenario(answer, Self::SHOWN_SEED)?;
        let mut diagnostics = parse(labs, &text).diagnostics.into_iter();
        match diagnostics.find(|diagnostic| !diagnostic.is_warning) {
            Some(error) => Err(format!("This cannot run: {}", error.message)),
            None => Ok(text),
        }
    }

    #[must_use]
    pub fn cost(&self, answer: &Answer) -> u32 {
        let costs = self.controls.iter().map(|control| control.cost(&control.value(answer)));
        costs.fold(0, u32::saturating_add)
    }

    /// A task without a budget accepts any cost.
    #[must_use]
    pub fn is_within_budget(&self, answer: &Answer) -> bool {
        self.budget.is_none_or(|budget| self.cost(answer) <= budget)
    }
}

/// Small enough that sums and products of the data still fit an `int`.
const MAX_NONCE: u64 = 999;

const MISPLACED_EXPECTATION: &str = "a task's expectations belong in `goals`";

/// Replaces `${name}` in `template`.
///
/// A replacement may repeat other placeholders, so the text could grow exponentially. Replacing
/// therefore stops once the text is too long for a scenario, and `Task::try_scenario` then refuses
/// the text.
fn substitute(template: &str, name: &str, replacement: &str) -> String {
    if template.len() > MAX_SOURCE_BYTES {
        return template.to_owned();
    }
    let max_replacements = MAX_SOURCE_BYTES / replacement.len().max(1) + 1;
    template.replacen(&format!("${{{name}}}"), replacement, max_replacements)
}

/// The words of a list that is separated by commas or spaces.
fn list_items(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').flat_map(str::split_whitespace)
}

fn has_duplicate<T: Ord>(items: impl IntoIterator<Item = T>) -> bool {
    let mut seen = BTreeSet::new();
    items.into_iter().any(|item| !seen.insert(item))
}

fn count_expectations(scenario: &str) -> usize {
    scenario.lines().filter(|line| line.split_whitespace().next() == Some("expect")).count()
}
