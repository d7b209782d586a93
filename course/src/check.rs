//! Verifies a section of a lesson against its runs, so that the lesson cannot silently disagree
//! with the simulator.
//!
//! A section may have three parts that make claims about runs, and each is checked by running it:
//!
//! - Its *scenario* is the simulation that the section shows. The scenario's own expectations must
//!   hold. A *prediction* is a multiple-choice question about that run, and the expectation
//!   attached to the correct choice must hold too. Every `{{metric}}` placeholder in the prose must
//!   name a metric of the run.
//! - A *switch* lets the learner plant a bug, called a mistake in lessons, in another scenario. All
//!   expectations must hold without the bug, and at least one must fail with it.
//! - A *task* lets the learner choose settings to meet some goals. The author's solution must pass,
//!   while the starting state and the listed wrong answers must fail.
//!
//! For example, if a change to the simulator makes a task pass before the learner has touched a
//! control, the check reports that the starting state passes.

use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::parse;
use shardlab_runtime::session::{Outcome, Session};

use crate::grade::{is_met, run};
use crate::{Answer, GoalResult, Section, SeedResult, Switch, Task, figure};

/// The findings from checking one section.
#[derive(Debug, Default)]
pub struct Report {
    /// Measurements, for the author to compare with the prose.
    pub notes: Vec<String>,
    /// The ways in which the section is invalid or disagrees with its runs; empty if it passes.
    pub problems: Vec<String>,
}

/// Whether an answer solves its task.
#[derive(Clone, Copy, PartialEq)]
enum Grade {
    Pass,
    Fail,
}

/// Runs and verifies the section's scenario, switch and task, whichever of them it has.
#[must_use]
pub fn check(labs: Registry, section: &Section) -> Report {
    let mut report = Report::default();
    // An error ends the check of one part, but the other parts are still checked.
    let mut results = vec![report.check_run(labs, section)];
    if let Some(switch) = section.switch() {
        results.push(report.check_switch(labs, switch));
    }
    if let Some(task) = section.task() {
        results.push(report.check_task(labs, task));
    }
    report.problems.extend(results.into_iter().filter_map(Result::err));
    report
}

/// Grades the answer on each of `Task::SEEDS` in turn. Returns the first result that fails, or the
/// last one if all pass.
#[must_use]
pub fn deciding_run(labs: Registry, task: &Task, answer: &Answer) -> SeedResult {
    let (first, last) = Task::SEEDS.into_inner();
    // The last seed decides whether it passes or not, so it is left out of the search.
    let mut earlier_results = (first..last).map(|seed| task.grade(labs, answer, seed));
    let failure = earlier_results.find(|result| !result.passed());
    failure.unwrap_or_else(|| task.grade(labs, answer, last))
}

impl Report {
    /// Runs the section's scenario, extended with the expectation of each prediction's correct
    /// choice, and measures the metrics that the prose quotes.
    fn check_run(&mut self, labs: Registry, section: &Section) -> Result<(), String> {
        let mut scenario = section.scenario.clone();
        for prediction in section.predictions() {
            let expectations =
                prediction.choices.iter().filter_map(|choice| choice.expect.as_ref());
            let [expectation] = Vec::from_iter(expectations)[..] else {
                return Err("exactly one choice of a prediction needs `expect`".into());
            };
            let text = scenario.as_mut().ok_or("a prediction needs a scenario")?;
            text.push_str(&format!("expect {expectation}\n"));
        }
        let session = scenario.map(|text| run(labs, &text)).transpose()?;
        if let Some(session) = &session {
            self.check_verdicts(session);
        }
        // The substitution only serves to visit each placeholder; its output is discarded.
        figure::substitute(&String::from_iter(section.prose()), |name| {
            match session.as_ref().and_then(|session| figure::measure(session, name)) {
                Some(value) => self.notes.push(format!("{name} = {value}")),
                None => self.problems.push(format!("the section's run has no metric `{name}`")),
            }
            String::new()
        });
        Ok(())
    }

    /// Records every diagnostic, even a warning, and every unmet expectation as a problem.
    fn check_verdicts(&mut self, session: &Session) {
        self.notes.push(format!("{} events", session.event_count()));
        self.problems
            .extend(session.diagnostics().into_iter().map(|diagnostic| diagnostic.message));
        let unmet = session.verdicts().into_iter().filter(|verdict| !is_met(verdict));
        self.problems
            .extend(unmet.map(|verdict| format!("expect {}: {}", verdict.text, verdict.reason)));
    }

    fn check_switch(&mut self, labs: Registry, switch: &Switch) -> Result<(), String> {
        self.check_verdicts(&run(labs, &switch.scenario(/* is_on */ false))?);
        let verdicts = run(labs, &switch.scenario(/* is_on */ true))?.verdicts();
        let broken = verdicts
            .iter()
            .find(|verdict| verdict.outcome() == Outcome::Failed)
            .ok_or("the mistake breaks no expectation")?;
        self.notes.push(format!("the mistake breaks {}: {}", broken.text, broken.reason));
        Ok(())
    }

    /// Parses the scenario of every possible answer, but runs only the starting state, the solution
    /// and the listed wrong answers.
    fn check_task(&mut self, labs: Registry, task: &Task) -> Result<(), String> {
        for answer in task.answers() {
            let diagnostics = parse(labs, &task.scenario(&answer, /* seed */ 1)).diagnostics;
            if let Some(error) = diagnostics.iter().find(|diagnostic| !diagnostic.is_warning) {
                return Err(format!(
                    "{answer:?} is invalid in line {}: {}",
                    error.line, error.message
                ));
            }
        }
        // If every wrong answer were over budget, nothing would show that the goals can be missed.
        if !task.is_within_budget(&task.solution)
            || !task.wrong.iter().any(|answer| task.is_within_budget(answer))
        {
            return Err(
                "the solution and at least one wrong answer must be within the budget".into()
            );
        }
        self.check_answer(labs, task, "the starting state", &Answer::new(), Grade::Fail)?;
        self.check_answer(labs, task, "the solution", &task.solution, Grade::Pass)?;
        for answer in &task.wrong {
            self.check_answer(labs, task, &format!("{answer:?}"), answer, Grade::Fail)?;
        }
        Ok(())
    }

    /// Grades an answer, including its cost. The result is recorded under `name`: as a note if the
    /// grade is the expected one, and as a problem otherwise.
    fn check_answer(
        &mut self,
        labs: Registry,
        task: &Task,
        name: &str,
        answer: &Answer,
        expected: Grade,
    ) -> Result<(), String> {
        let result = deciding_run(labs, task, answer);
        let passed = result.passed() && task.is_within_budget(answer);
        let describe = |goal: GoalResult| {
            if goal.is_met { goal.measured } else { format!("missed ({})", goal.reason) }
        };
        let goals = result
            .goals?
            .into_iter()
            .map(describe)
            .chain(result.violations.iter().map(|violation| format!("violated {violation}")));
        let verb = if passed { "passes" } else { "fails" };
        let line =
            format!("{name} {verb} on seed {}: {}", result.seed, Vec::from_iter(goals).join("; "));
        let grade = if passed { Grade::Pass } else { Grade::Fail };
        if grade == expected {
            self.notes.push(line);
        } else {
            self.problems.push(line);
        }
        Ok(())
    }
}
