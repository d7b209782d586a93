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
use shardlab_runtime::session::{Outcome, Session, Verdict};

use crate::{Answer, Task};

/// The grade of one answer on one seed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SeedResult {
    pub seed: u64,
    /// One result per goal, or the reason why the settings cannot be run to the end.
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
    /// A one-sentence explanation of the outcome.
    pub reason: String,
    /// The simulated time of the last event that supports the verdict. Without such an event, it is
    /// the time of the verdict, or else the end of the run.
    pub at_micros: u64,
}

impl SeedResult {
    /// Whether the run met every goal and violated no invariant. The budget is not considered.
    #[must_use]
    pub fn passed(&self) -> bool {
        self.violations.is_empty()
            && self.goals.as_ref().is_ok_and(|goals| goals.iter().all(|goal| goal.is_met))
    }
}

impl Task {
    /// Runs the answer on one seed. To pass the task, an answer must also be within the budget and
    /// pass on all of `Task::SEEDS`.
    #[must_use]
    pub fn grade(&self, labs: Registry, answer: &Answer, seed: u64) -> SeedResult {
        let session = match run(labs, &self.scenario(answer, seed)) {
            Ok(session) => session,
            Err(error) => return SeedResult { seed, goals: Err(error), violations: Vec::new() },
        };
        // The goals are the scenario's only explicit expectations, so their verdicts come first.
        // The remaining verdicts belong to the implicit invariants.
        let mut verdicts = session.verdicts().into_iter();
        let goal_verdicts = verdicts.by_ref().take(self.goals.len());
        let goals = goal_verdicts.map(|verdict| goal_result(&session, verdict)).collect();
        let violations = verdicts
            .filter(|verdict| verdict.outcome() == Outcome::Failed)
            .map(|verdict| format!("`{}` ({})", verdict.text, verdict.measured))
            .collect();
        let result = SeedResult { seed, goals: Ok(goals), violations };
        match session.truncation() {
            // A run that was cut short may have met its goals early, as with `sometimes …`, while
            // the implicit invariants are still undecided. Such a run must not pass.
            Some(truncation) if result.passed() && !session.all_expectations_hold() => {
                SeedResult { goals: Err(truncation.message()), ..result }
            }
            _ => result,
        }
    }
}

/// Whether the expectation came out as the scenario states. This includes a violation that the
/// scenario expects.
pub(crate) fn is_met(verdict: &Verdict) -> bool {
    matches!(verdict.outcome(), Outcome::Held | Outcome::ExpectedViolation)
}

fn goal_result(session: &Session, verdict: Verdict) -> GoalResult {
    let evidence = verdict.evidence.iter().filter_map(|seq| session.trace().get(*seq));
    let last_evidence_time = evidence.map(|event| event.at).max();
    let time = last_evidence_time.or(verdict.at).unwrap_or(session.end());
    GoalResult {
        is_met: is_met(&verdict),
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
