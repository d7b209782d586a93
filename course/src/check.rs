//! Verifies a section against its runs, so that a lesson cannot silently disagree with the
//! simulator.
//!
//! The section's scenario must meet its expectations, prove the correct choice of each prediction,
//! and supply every figure. A switch's expectations must hold without the mistake, and one must
//! fail with it. A task's solution must pass, while its starting state and its listed wrong answers
//! must fail.
//!
//! For example, if a change to the simulator makes a task pass before the learner has touched a
//! control, the check reports that the starting state passes.

use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::parse;
use shardlab_runtime::session::{Outcome, Session};

use crate::grade::{is_met, run};
use crate::{Answer, Section, SeedResult, Switch, Task, figure};

/// The findings from checking one section.
#[derive(Debug, Default)]
pub struct Report {
    /// Measurements, for the author to compare with the prose.
    pub notes: Vec<String>,
    /// The ways in which the section is invalid or disagrees with its runs; empty if it passes.
    pub problems: Vec<String>,
}

/// Runs and verifies the section's scenario, switch and task, whichever of them it has.
#[must_use]
pub fn check(labs: Registry, section: &Section) -> Report {
    let mut report = Report::default();
    let results = [
        report.check_run(labs, section),
        section.switch().map_or(Ok(()), |it| report.check_switch(labs, it)),
        section.task().map_or(Ok(()), |it| report.check_task(labs, it)),
    ];
    report.problems.extend(results.into_iter().filter_map(Result::err));
    report
}

/// Grades the answer on each of `Task::SEEDS` in turn. Returns the first result that fails, or the
/// last one if all pass.
#[must_use]
pub fn deciding_run(labs: Registry, task: &Task, answer: &Answer) -> SeedResult {
    let (first, last) = Task::SEEDS.into_inner();
    let failure = (first..last).map(|seed| task.grade(labs, answer, seed)).find(|it| !it.passed());
    failure.unwrap_or_else(|| task.grade(labs, answer, last))
}

impl Report {
    /// Runs the section's scenario, extended with the expectation of each prediction's correct
    /// choice, and measures the figures in the prose.
    fn check_run(&mut self, labs: Registry, section: &Section) -> Result<(), String> {
        let mut scenario = section.scenario.clone();
        for prediction in section.predictions() {
            let [proof] =
                Vec::from_iter(prediction.choices.iter().filter_map(|it| it.expect.as_ref()))[..]
            else {
                return Err("exactly one choice of a prediction needs `expect`".into());
            };
            *scenario.as_mut().ok_or("a prediction needs a scenario")? +=
                &format!("expect {proof}\n");
        }
        let session = scenario.map(|text| run(labs, &text)).transpose()?;
        session.iter().for_each(|it| self.check_verdicts(it));
        // The substitution only serves to visit each figure; its output is discarded.
        figure::substitute(&String::from_iter(section.prose()), |name| {
            match session.as_ref().and_then(|it| figure::measure(it, name)) {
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
        self.problems.extend(session.diagnostics().into_iter().map(|it| it.message));
        let unmet = session.verdicts().into_iter().filter(|it| !is_met(it));
        self.problems.extend(unmet.map(|it| format!("expect {}: {}", it.text, it.reason)));
    }

    fn check_switch(&mut self, labs: Registry, switch: &Switch) -> Result<(), String> {
        self.check_verdicts(&run(labs, &switch.scenario(false))?);
        let verdicts = run(labs, &switch.scenario(true))?.verdicts();
        let broken = verdicts
            .iter()
            .find(|it| it.outcome() == Outcome::Failed)
            .ok_or("the mistake breaks no expectation")?;
        self.notes.push(format!("the mistake breaks {}: {}", broken.text, broken.reason));
        Ok(())
    }

    /// Parses the scenario of every possible answer, but runs only the starting state, the solution
    /// and the listed wrong answers.
    fn check_task(&mut self, labs: Registry, task: &Task) -> Result<(), String> {
        for answer in task.answers() {
            let (_, diagnostics) = parse(labs, &task.scenario(&answer, 1));
            if let Some(error) = diagnostics.iter().find(|it| !it.is_warning) {
                return Err(format!(
                    "{answer:?} is invalid in line {}: {}",
                    error.line, error.message
                ));
            }
        }
        if !task.is_within_budget(&task.solution)
            || !task.wrong.iter().any(|it| task.is_within_budget(it))
        {
            return Err(
                "the solution and at least one wrong answer must be within the budget".into()
            );
        }
        self.check_answer(labs, task, ("the starting state", &Answer::new()), false)?;
        self.check_answer(labs, task, ("the solution", &task.solution), true)?;
        task.wrong
            .iter()
            .try_for_each(|it| self.check_answer(labs, task, (&format!("{it:?}"), it), false))
    }

    /// Grades an answer, including its cost. The result is recorded as a note if it agrees with
    /// `must_pass`, and as a problem otherwise.
    fn check_answer(
        &mut self,
        labs: Registry,
        task: &Task,
        (name, answer): (&str, &Answer),
        must_pass: bool,
    ) -> Result<(), String> {
        let result = deciding_run(labs, task, answer);
        let passed = result.passed() && task.is_within_budget(answer);
        let goals = result
            .goals?
            .into_iter()
            .map(|it| if it.is_met { it.measured } else { format!("missed ({})", it.reason) })
            .chain(result.violations.iter().map(|violation| format!("violated {violation}")));
        let verb = if passed { "passes" } else { "fails" };
        let line =
            format!("{name} {verb} on seed {}: {}", result.seed, Vec::from_iter(goals).join("; "));
        if passed == must_pass { &mut self.notes } else { &mut self.problems }.push(line);
        Ok(())
    }
}
