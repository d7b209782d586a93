//! Grades a learner's answer to a task by running it.
//!
//! Each goal of the task becomes an `expect` line of the scenario, whose result is a *verdict*.
//!
//! Meeting the goals is not enough. The simulated system also has *implicit invariants*, which are
//! checked in every run without an `expect` line, and the run must violate none of them. An answer
//! that meets a latency goal by returning wrong results therefore does not pass.
//!
//! The crate root defines *goals* and *answer*.

use serde::{Deserialize, Serialize};
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::keywords::find_invariant;
use shardlab_runtime::session::{Outcome, Session, Verdict};

use crate::feedback::CheckedGoal;
use crate::{Answer, EstimateControl, Input, Task};

/// Everything that is needed to grade one answer on one seed, in a form that a worker can receive.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Trial {
    seed: u64,
    scenario: Option<String>,
    /// The `report` of each goal.
    reports: Vec<Option<String>>,
    guesses: Vec<Guess>,
}

/// The number that the learner gave for an estimate.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Guess {
    estimate: EstimateControl,
    number: f64,
}

/// The grade of one answer on one seed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SeedResult {
    pub seed: u64,
    /// One result per goal and then one per estimate, or the reason why the answer cannot be graded.
    pub goals: Result<Vec<GoalResult>, String>,
    /// The implicit invariants that the run violated, each with the checker's finding.
    pub violations: Vec<String>,
}

/// The outcome of one of a task's goals in one run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GoalResult {
    /// Whether the goal's expectation was met. A goal that the run never exercised is not met.
    pub is_met: bool,
    /// The formatted measurement, such as `18.9 %`.
    pub measured: String,
    /// A one-sentence explanation of the outcome for authors, which may name metrics.
    pub reason: String,
    /// The outcome in plain words, for the learner. It is empty if `is_met` says everything.
    pub feedback: String,
    /// The simulated time of the last event that supports the verdict. Without such an event, it is
    /// the time of the verdict, or else the end of the run.
    pub at_micros: u64,
}

impl SeedResult {
    fn refused(seed: u64, reason: String) -> Self {
        Self { seed, goals: Err(reason), violations: Vec::new() }
    }

    /// Whether the run met every goal and violated no invariant. The budget is not considered.
    #[must_use]
    pub fn passed(&self) -> bool {
        self.violations.is_empty()
            && self.goals.as_ref().is_ok_and(|goals| goals.iter().all(|goal| goal.is_met))
    }
}

impl Task {
    /// Prepares to grade an answer, or tells the learner why it is invalid or unfinished.
    pub fn trial(&self, answer: &Answer, seed: u64) -> Result<Trial, String> {
        let mut guesses = Vec::new();
        for control in &self.controls {
            let value = control.value(answer);
            match &control.input {
                Input::Schedule(schedule) => schedule.require_complete(&value)?,
                Input::Estimate(estimate) => {
                    guesses.push(Guess {
                        estimate: estimate.clone(),
                        number: estimate.parse(&value)?,
                    });
                }
                _ => {}
            }
        }
        let scenario = self.has_scenario().then(|| self.try_scenario(answer, seed)).transpose()?;
        let reports = self.goals.iter().map(|goal| goal.report.clone()).collect();
        Ok(Trial { seed, scenario, reports, guesses })
    }

    /// Runs the answer on one seed. To pass the task, an answer must also be within the budget and
    /// pass on all of `Task::seeds`.
    #[must_use]
    pub fn grade(&self, labs: Registry, answer: &Answer, seed: u64) -> SeedResult {
        match self.trial(answer, seed) {
            Ok(trial) => trial.grade(labs),
            Err(reason) => SeedResult::refused(seed, reason),
        }
    }
}

impl Trial {
    /// The scenario that grading runs, unless the task only asks for estimates.
    #[must_use]
    pub fn scenario(&self) -> Option<&str> {
        self.scenario.as_deref()
    }

    #[must_use]
    pub fn grade(&self, labs: Registry) -> SeedResult {
        self.try_grade(labs).unwrap_or_else(|reason| SeedResult::refused(self.seed, reason))
    }

    fn try_grade(&self, labs: Registry) -> Result<SeedResult, String> {
        let session = self.scenario.as_ref().map(|text| run(labs, text)).transpose()?;
        let (mut goals, mut violations) = (Vec::new(), Vec::new());
        if let Some(session) = &session {
            // The goals are the scenario's only explicit expectations, so their verdicts come first.
            // The remaining verdicts belong to the implicit invariants.
            let mut verdicts = session.verdicts().into_iter();
            let stated_goals = self.reports.iter().zip(&session.scenario().expectations);
            for ((report, expectation), verdict) in stated_goals.zip(verdicts.by_ref()) {
                let report = report.as_deref();
                let goal = CheckedGoal { session, expectation, verdict: &verdict, report };
                let feedback = goal.feedback(labs);
                goals.push(goal_result(session, verdict, feedback));
            }
            let failed = verdicts.filter(|verdict| verdict.outcome() == Outcome::Failed);
            violations.extend(failed.map(|verdict| describe_violation(labs, &verdict)));
        }
        if goals.len() < self.reports.len() {
            return Err("The run did not check every goal.".into());
        }
        for Guess { estimate, number } in &self.guesses {
            goals.push(estimate.grade(*number, session.as_ref())?);
        }
        let result = SeedResult { seed: self.seed, goals: Ok(goals), violations };
        // A run that was cut short may have met its goals early, as with `sometimes …`, while the
        // implicit invariants are still undecided. Such a run must not pass.
        if let Some(session) = &session
            && let Some(truncation) = session.truncation()
            && result.passed()
            && !session.all_expectations_hold()
        {
            return Err(truncation.message());
        }
        Ok(result)
    }
}

/// States the violated invariant by its description, since a learner does not know its keyword.
fn describe_violation(labs: Registry, verdict: &Verdict) -> String {
    let invariant = find_invariant(labs, &verdict.operands.keyword);
    let description = invariant.map_or(verdict.text.as_str(), |invariant| invariant.help);
    format!("“{description}” ({})", verdict.measured)
}

/// Whether the expectation came out as the scenario states. This includes a violation that the
/// scenario expects.
pub(crate) fn is_met(verdict: &Verdict) -> bool {
    matches!(verdict.outcome(), Outcome::Held | Outcome::ExpectedViolation)
}

fn goal_result(session: &Session, verdict: Verdict, feedback: String) -> GoalResult {
    let evidence = verdict.evidence.iter().filter_map(|seq| session.trace().get(*seq));
    let last_evidence_time = evidence.map(|event| event.at).max();
    let time = last_evidence_time.or(verdict.at).unwrap_or(session.end());
    GoalResult {
        is_met: is_met(&verdict),
        feedback,
        measured: verdict.measured,
        reason: verdict.reason,
        at_micros: time.0,
    }
}

/// Runs a scenario to its end, unless it has an error.
pub(crate) fn run(labs: Registry, scenario: &str) -> Result<Session, String> {
    let mut session = Session::open(labs, scenario);
    if let Some(error) = session.diagnostics().into_iter().find(|diagnostic| !diagnostic.is_warning)
    {
        return Err(format!("line {} of the scenario: {}", error.line, error.message));
    }
    session.run_to_end();
    Ok(session)
}
