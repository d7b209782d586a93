//! Tasks: exercises in which the learner configures a scenario so that it meets some goals.
//!
//! The author writes the scenario as a template with a placeholder for each control. For example,
//! if a control named `copies` has the settings `1` and `3`, choosing the second replaces
//! `${copies}` with `3`. Each goal is appended as an `expect` line. An answer only selects
//! settings, so it cannot remove the traffic, the faults or the goals.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use shardlab_runtime::session::with_seed;

/// The learner's choices, as a map from a control's name to the label of its chosen setting. A
/// missing entry or an unknown label selects the first setting, so the empty map is the task's
/// starting state.
pub type Answer = BTreeMap<String, String>;

/// The kind of exercise that is presented to the learner. All kinds are graded in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TaskKind {
    Fix,
    Break,
    Design,
}

/// A graded exercise, as written in a `task` fence.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Task {
    pub kind: TaskKind,
    /// The scenario's template, which contains `${name}` for each control and no expectations.
    scenario: String,
    pub controls: Vec<Control>,
    pub goals: Vec<Goal>,
    /// The limit on the total cost of the chosen settings.
    pub budget: Option<u32>,
    /// The unit of the budget, such as "machines".
    #[serde(default)]
    pub unit: String,
    /// Hints that are shown on request, in this order.
    pub hints: Vec<String>,
    /// The author's answer, which must pass.
    pub solution: Answer,
    /// Explains why the solution works. It is shown after a pass, and with the solution.
    pub explanation: String,
    /// Plausible answers that must fail.
    pub wrong: Vec<Answer>,
}

/// One decision that the learner makes, by choosing among a fixed list of settings.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Control {
    /// Identifies the control in an `Answer` and in the placeholder `${name}`.
    pub name: String,
    pub label: String,
    /// The available settings, of which the first is the starting state.
    pub options: Vec<Setting>,
}

/// One option of a `Control`, with the scenario text that it stands for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Setting {
    pub label: String,
    /// The text that replaces `${name}`; by default the label.
    value: Option<String>,
    /// The text for further placeholders, such as `${name.query}`.
    #[serde(default)]
    with: BTreeMap<String, String>,
    /// The amount that choosing this setting counts against the task's budget.
    #[serde(default)]
    pub cost: u32,
}

/// A condition that the run of an answer must meet.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Goal {
    /// The goal in words, for the learner.
    pub text: String,
    /// The goal as an expectation of the scenario language, without the keyword `expect`.
    pub expect: String,
    /// Explains a run that misses the goal.
    pub failure: String,
}

impl Control {
    /// The setting that `answer` selects, or else the first.
    #[must_use]
    pub fn chosen(&self, answer: &Answer) -> &Setting {
        self.options
            .iter()
            .find(|setting| answer.get(&self.name) == Some(&setting.label))
            .unwrap_or(&self.options[0])
    }

    /// Replaces this control's placeholders in `text` with the chosen setting's values. A
    /// `${name.key}` that only other settings define becomes empty.
    fn fill(&self, text: &str, answer: &Answer) -> String {
        let name = &self.name;
        let chosen = self.chosen(answer);
        let value = chosen.value.as_ref().unwrap_or(&chosen.label);
        let mut text = text.replace(&format!("${{{name}}}"), value);
        for key in self.options.iter().flat_map(|setting| setting.with.keys()) {
            let value = chosen.with.get(key).map_or("", String::as_str);
            text = text.replace(&format!("${{{name}.{key}}}"), value);
        }
        text
    }
}

impl Task {
    /// An answer must meet every goal on each of these seeds, so that one lucky run is not enough.
    pub const SEEDS: RangeInclusive<u64> = 1..=3;

    /// Checks the task's structure and the labels in its answers, without running any scenario.
    pub(crate) fn validated(self) -> Result<Self, String> {
        if self.controls.is_empty()
            || self.goals.is_empty()
            || self.hints.is_empty()
            || self.wrong.is_empty()
        {
            return Err("`controls`, `goals`, `hints` and `wrong` each need an entry".into());
        }
        if let Some(control) = self.controls.iter().find(|control| control.options.len() < 2) {
            return Err(format!("control `{}` needs at least two options", control.name));
        }
        // An answer identifies a control by its name, and a setting by its label.
        let repeats_label =
            |control: &Control| has_duplicate(control.options.iter().map(|setting| &setting.label));
        if has_duplicate(self.controls.iter().map(|control| &control.name))
            || self.controls.iter().any(repeats_label)
        {
            return Err("controls need distinct names, and their options distinct labels".into());
        }
        // Grading pairs verdicts with goals by position, so a setting must not add one either.
        let adds_expectation = |setting: &Setting| {
            has_expectation(setting.value.as_ref().unwrap_or(&setting.label))
                || setting.with.values().any(|value| has_expectation(value))
        };
        if has_expectation(&self.scenario)
            || self.controls.iter().flat_map(|control| &control.options).any(adds_expectation)
        {
            return Err("a task's expectations belong in `goals`".into());
        }
        for (name, label) in self.wrong.iter().flatten().chain(&self.solution) {
            let named = self.controls.iter().filter(|control| control.name == *name);
            let mut settings = named.flat_map(|control| &control.options);
            if !settings.any(|setting| setting.label == *label) {
                return Err(format!("no control `{name}` has an option labelled `{label}`"));
            }
        }
        Ok(self)
    }

    /// The scenario for an answer, with one expectation per goal.
    #[must_use]
    pub fn scenario(&self, answer: &Answer, seed: u64) -> String {
        let mut text = format!("{}\n", self.scenario.trim_end());
        text.extend(self.goals.iter().map(|goal| format!("expect   {}\n", goal.expect)));
        for control in &self.controls {
            text = control.fill(&text, answer);
        }
        with_seed(&text, seed)
    }

    #[must_use]
    pub fn cost(&self, answer: &Answer) -> u32 {
        self.controls.iter().map(|control| control.chosen(answer).cost).fold(0, u32::saturating_add)
    }

    #[must_use]
    pub fn is_within_budget(&self, answer: &Answer) -> bool {
        self.budget.is_none_or(|budget| self.cost(answer) <= budget)
    }

    /// Every combination of settings.
    #[must_use]
    pub fn answers(&self) -> Vec<Answer> {
        let mut answers = vec![Answer::new()];
        for control in &self.controls {
            let mut extended = Vec::new();
            for partial in &answers {
                for setting in &control.options {
                    let mut answer = partial.clone();
                    answer.insert(control.name.clone(), setting.label.clone());
                    extended.push(answer);
                }
            }
            answers = extended;
        }
        answers
    }
}

fn has_duplicate<'a>(mut names: impl Iterator<Item = &'a String>) -> bool {
    let mut seen = BTreeSet::new();
    names.any(|name| !seen.insert(name))
}

/// Whether any line of `scenario` has `expect` as its first word.
fn has_expectation(scenario: &str) -> bool {
    scenario.lines().any(|line| line.split_whitespace().next() == Some("expect"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expectation_is_found_whatever_the_whitespace() {
        assert!(has_expectation("raft 3 nodes\nexpect\tlinearizable"));
        assert!(!has_expectation("title What to expect here"));
    }

    #[test]
    fn setting_cannot_repeat_a_label_or_add_an_expectation() {
        let validate = |second_option: &str| {
            let text = format!(
                "kind = 'fix'
                 scenario = ''
                 goals = [{{ text = '', expect = '', failure = '' }}]
                 hints = ['']
                 solution = {{}}
                 explanation = ''
                 wrong = [{{}}]
                 [[controls]]
                 name = 'copies'
                 label = 'Copies'
                 options = [{{ label = '1' }}, {second_option}]"
            );
            toml::from_str::<Task>(&text).unwrap().validated()
        };
        assert!(validate("{ label = '3' }").is_ok());
        assert!(validate("{ label = '1' }").is_err());
        assert!(validate("{ label = '3', value = 'expect linearizable' }").is_err());
    }
}
