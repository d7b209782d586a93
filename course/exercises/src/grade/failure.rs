//! Runs one test, and picks the failure that tells the learner most.
//!
//! One bug usually fails several expectations. If a node throws an exception, for example, its
//! clients time out, the success rate drops, and too little happens to test linearizability. Only
//! the exception helps the learner, so failures are ranked from causes to consequences.

use serde::{Deserialize, Serialize};
use shardlab_base::Time;
use shardlab_lab_program::Position;
use shardlab_lab_program::language::keywords::{
    CORRECT_REPLIES, NO_PROGRAM_ERRORS, TESTS_FINISHED,
};
use shardlab_lab_program::system::config::ProgramRole;
use shardlab_lab_program::view::view_model;
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::Assertion;
use shardlab_runtime::session::{Outcome, Session, Verdict, VerdictBasis};

use super::clue::{self, Clue};
use super::explain;
use crate::Exercise;

/// A run that a program did not pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// An index into [`Exercise::tests`].
    pub test: usize,
    pub test_title: String,
    pub seed: u64,
    pub kind: FailureKind,
    /// The expectation that failed, such as `success-rate >= 90%`. Empty if there is none to blame.
    pub expectation: String,
    /// One or two sentences for the learner. They may quote the program's output, so they must be
    /// shown as plain text.
    pub explanation: String,
    /// The scenario that shows the failure, with the program in it. Empty if the program cannot be
    /// put into a scenario.
    pub scenario: String,
    /// Whether `scenario` is a reduced form of the test.
    pub is_shrunk: bool,
    /// The time of the offending reply or error, or of an example that the explanation gives.
    pub at: Option<Time>,
    /// The sequence number of that event in the trace.
    pub seq: Option<u32>,
    /// The place in the learner's program at which an error occurred.
    pub position: Option<Position>,
}

/// The ways in which a run can fail, from the most telling to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureKind {
    /// The scenario cannot run, because the test has an error or there is no JavaScript engine. The
    /// program is not to blame.
    InvalidScenario,
    /// The program does not compile, or does not fit into a scenario.
    SyntaxError,
    /// A program threw an exception or exceeded a limit.
    ProgramError,
    /// A test client rejected a reply.
    WrongReply,
    /// Another invariant, such as linearizability, was violated.
    Violation,
    /// The simulation reached a limit before its end.
    Truncated,
    /// A test client was still waiting when the run ended.
    Unfinished,
    /// A metric is outside its bound.
    Metric,
    /// The run neither confirmed nor refuted an expectation.
    Untested,
}

impl Failure {
    /// Judges a run as the grader would, for a caller that has simulated it to its end in order to
    /// show it. `test` is an index into [`Exercise::tests`]. Returns `None` for a pass.
    #[must_use]
    pub fn find(
        exercise: &Exercise,
        test: usize,
        program: &str,
        session: &Session,
    ) -> Option<Self> {
        let (labs, seed) = (session.labs(), session.scenario().seed);
        let run = TestRun { labs, exercise, test, seed, program };
        run.scenario_error(session).or_else(|| run.run_failure(session))
    }
}

/// One program in one test with one seed.
#[derive(Clone, Copy)]
pub(super) struct TestRun<'r> {
    pub(super) labs: Registry,
    pub(super) exercise: &'r Exercise,
    pub(super) test: usize,
    pub(super) seed: u64,
    pub(super) program: &'r str,
}

impl TestRun<'_> {
    /// Returns the finished session if the program passes.
    pub(super) fn run(self) -> Result<Session, Box<Failure>> {
        match self.exercise.tests[self.test].scenario(self.program, self.seed) {
            Ok(scenario) => self.run_scenario(&scenario),
            Err(explanation) => {
                let line = view_model::line_that_closes_block(self.program);
                let position = line.map(|line| Position { line, column: 1 });
                let failure = self.failure(FailureKind::SyntaxError, explanation, "");
                Err(Box::new(Failure { position, ..failure }))
            }
        }
    }

    /// Like `run`, for a scenario that already contains the program.
    pub(super) fn run_scenario(self, scenario: &str) -> Result<Session, Box<Failure>> {
        let mut session = Session::open(self.labs, scenario);
        if let Some(failure) = self.scenario_error(&session) {
            return Err(Box::new(failure));
        }
        session.run_to_end();
        match self.run_failure(&session) {
            Some(failure) => Err(Box::new(failure)),
            None => Ok(session),
        }
    }

    fn scenario_error(self, session: &Session) -> Option<Failure> {
        let error = session.diagnostics().into_iter().find(|found| !found.is_warning)?;
        let explanation = explain::invalid_scenario(session.text(), &error);
        Some(self.failure(FailureKind::InvalidScenario, explanation, session.text()))
    }

    fn run_failure(self, session: &Session) -> Option<Failure> {
        self.program_error(session).or_else(|| self.most_telling_failure(session))
    }

    /// A failure for which no expectation and no event is to blame.
    fn failure(self, kind: FailureKind, explanation: String, scenario: &str) -> Failure {
        Failure {
            test: self.test,
            test_title: self.exercise.tests[self.test].title.clone(),
            seed: self.seed,
            kind,
            expectation: String::new(),
            explanation,
            scenario: scenario.to_owned(),
            is_shrunk: false,
            at: None,
            seq: None,
            position: None,
        }
    }

    fn program_error(self, session: &Session) -> Option<Failure> {
        let halt = view_model::first_failure(session)?;
        let kind = match halt.role {
            _ if !halt.is_compile_error => FailureKind::ProgramError,
            ProgramRole::Node => FailureKind::SyntaxError,
            _ => FailureKind::InvalidScenario,
        };
        Some(Failure {
            expectation: NO_PROGRAM_ERRORS.into(),
            at: Some(halt.at),
            seq: Some(halt.seq),
            position: halt.position.filter(|_| halt.role == ProgramRole::Node),
            ..self.failure(kind, explain::halt(kind, &halt), session.text())
        })
    }

    fn most_telling_failure(self, session: &Session) -> Option<Failure> {
        let expectations = &session.scenario().expectations;
        let mut failures = Vec::new();
        // The verdicts of the implicit invariants follow those of the expectations.
        for (index, verdict) in session.verdicts().iter().enumerate() {
            let assertion = expectations.get(index).map(|expectation| &expectation.assertion);
            if let Some(kind) = classify(verdict, assertion) {
                failures.push(self.failed_verdict(session, kind, verdict, assertion));
            }
        }
        if let Some(truncation) = session.truncation() {
            let explanation = explain::truncation(&truncation);
            failures.push(self.failure(FailureKind::Truncated, explanation, session.text()));
        }
        failures.into_iter().min_by_key(|failure| failure.kind)
    }

    fn failed_verdict(
        self,
        session: &Session,
        kind: FailureKind,
        verdict: &Verdict,
        assertion: Option<&Assertion>,
    ) -> Failure {
        let has_offending_event = matches!(kind, FailureKind::WrongReply | FailureKind::Violation);
        let seq = verdict.evidence.first().copied().filter(|_| has_offending_event);
        let explanation = explain::verdict(self.labs, kind, verdict, assertion);
        let failure = Failure {
            expectation: verdict.text.clone(),
            at: seq.and_then(|seq| session.trace().get(seq)).map(|event| event.at),
            seq,
            ..self.failure(kind, explanation, session.text())
        };
        let Some(Clue { sentence, at, seq }) = find_clue(session, kind, verdict, assertion) else {
            return failure;
        };
        let explanation = format!("{} {sentence}", failure.explanation);
        Failure { explanation, at: Some(at), seq: Some(seq), ..failure }
    }
}

/// An example of the trouble behind a failure that has no offending event of its own.
fn find_clue(
    session: &Session,
    kind: FailureKind,
    verdict: &Verdict,
    assertion: Option<&Assertion>,
) -> Option<Clue> {
    let metric = match assertion {
        Some(Assertion::Metric { metric, .. }) => metric.keyword.as_str(),
        _ => "",
    };
    match (kind, metric) {
        (FailureKind::Unfinished, _) => clue::last_error_reply(session),
        (FailureKind::Untested, _) | (_, "success-rate" | "abort-rate") => {
            clue::last_failure(session)
        }
        (_, "operations" | "throughput") => clue::obstacle_to_throughput(session),
        (_, "latency" | "p50" | "p99") => clue::slowest_operation(session),
        (_, "peer-messages") => clue::commonest_peer_message(session),
        (_, "peer-bytes") => clue::largest_peer_message(session),
        (_, "longest-log") => clue::longest_log(session, *verdict.evidence.first()?),
        _ => None,
    }
}

/// `None` if the verdict is a pass. An implicit invariant has no `assertion`.
fn classify(verdict: &Verdict, assertion: Option<&Assertion>) -> Option<FailureKind> {
    let invariant = match assertion {
        Some(Assertion::Invariant(keyword, _)) => Some(keyword.as_str()),
        Some(Assertion::Metric { .. }) => None,
        None => Some(verdict.operands.keyword.as_str()),
    };
    Some(match (verdict.outcome(), invariant) {
        (Outcome::Held | Outcome::ExpectedViolation, _) => return None,
        (Outcome::Untested | Outcome::Undecided, _) => FailureKind::Untested,
        // A metric such as a latency has no value if no operation has succeeded.
        _ if verdict.basis == VerdictBasis::UnknownName => FailureKind::Untested,
        (Outcome::Failed, None) => FailureKind::Metric,
        (Outcome::Failed, Some(CORRECT_REPLIES)) => FailureKind::WrongReply,
        (Outcome::Failed, Some(TESTS_FINISHED)) => FailureKind::Unfinished,
        (Outcome::Failed, Some(_)) => FailureKind::Violation,
    })
}
