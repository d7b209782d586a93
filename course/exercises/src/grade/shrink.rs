//! Finds a smaller scenario in which the learner's program fails in the same way.
//!
//! The runtime's [`Shrinker`] removes statements for as long as an expectation still fails. That
//! alone can blame the learner unjustly, because a test's client assumes the test's faults. If it
//! waits for a new leader after a partition, for example, then every program fails once the
//! partition is gone. A reduced scenario, or *candidate*, must therefore keep the test's cluster and
//! network, draw the same complaint, and be one in which the reference does not fail.
//!
//! 1. The other expectations are dropped, and the run is cut off soon after the failure.
//! 2. The shrinker makes a bounded number of attempts. Each success is kept as a candidate.
//! 3. The candidates are tried with the reference, from the smallest to the largest.
//! 4. The learner's program runs in the first that the reference survives, because the
//!    explanation must describe the scenario that the learner will see.

use shardlab_base::text::token::{Line, tokenize};
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::nemesis::expand_source;
use shardlab_runtime::scenario::{Edit, When, apply_edit, parse};
use shardlab_runtime::session::shrink::Shrinker;

use super::failure::TestRun;
use super::{Failure, FailureKind, GradeEvent};
use crate::Exercise;

/// Each attempt costs a run or two, and the learner is waiting.
const MAX_ATTEMPTS: u32 = 30;

/// How long a run continues after the failure, so that the reference has time to fail as well.
const TIME_AFTER_FAILURE: Duration = Duration::millis(100);

/// Whether a smaller scenario could make the failure clearer. A bound on a metric is meaningful
/// only in the scenario for which it was chosen.
pub(super) fn is_shrinkable(failure: &Failure) -> bool {
    use FailureKind::{ProgramError, Unfinished, Violation, WrongReply};
    matches!(failure.kind, ProgramError | WrongReply | Violation | Unfinished)
}

/// The state of the search.
pub(super) struct Reduction {
    original: Failure,
    /// The scenarios from which the shrinker may start. The last is tried first.
    starting_points: Vec<String>,
    /// Scenarios in which the learner's program fails, from the largest to the smallest.
    candidates: Vec<String>,
    /// The end of the run from which the shrinker started.
    end: Time,
    attempts: u32,
    stage: Stage,
}

enum Stage {
    /// Confirm that the next starting point still shows the failure.
    Start,
    Shrink(Box<Shrinker>),
    /// Run the reference in the smallest candidate.
    RunReference,
    /// Run the learner's program in this candidate, which the reference has survived.
    RunProgram(String),
}

impl Reduction {
    pub(super) fn new(labs: Registry, original: Failure) -> Self {
        // A nemesis draws its faults from the length of the run, so it must be expanded first.
        let expanded = expand_source(labs, &original.scenario);
        let expanded = expanded.as_ref().unwrap_or(&original.scenario);
        let whole = without_other_expectations(labs, expanded, &original.expectation);
        // A checker may need later operations to prove an anomaly, so the cut can lose it.
        // An unfinished test shows only at the end of the run, which must therefore stay.
        let failed_at = original.at.filter(|_| original.kind != FailureKind::Unfinished);
        let cut = failed_at.and_then(|at| cut_after(labs, &whole, at + TIME_AFTER_FAILURE));
        Self {
            original,
            starting_points: [whole].into_iter().chain(cut).collect(),
            candidates: Vec::new(),
            end: Time::ZERO,
            attempts: 0,
            stage: Stage::Start,
        }
    }

    pub(super) fn progress(&self) -> GradeEvent {
        let attempts = self.attempts.min(MAX_ATTEMPTS);
        GradeEvent::Shrinking { attempts, max_attempts: MAX_ATTEMPTS }
    }

    /// Returns the failure to report once the search is over.
    pub(super) fn step(
        &mut self,
        labs: Registry,
        exercise: &Exercise,
        program: &str,
    ) -> Option<Failure> {
        let Failure { test, seed, .. } = self.original;
        let run = TestRun { labs, exercise, test, seed, program };
        match std::mem::replace(&mut self.stage, Stage::RunReference) {
            Stage::Start => self.start(labs),
            Stage::Shrink(shrinker) => self.shrink(shrinker),
            Stage::RunReference => match self.candidates.pop() {
                Some(candidate) if self.is_fair(run, &candidate) => {
                    self.stage = Stage::RunProgram(candidate);
                }
                Some(_) => {}
                None => return Some(self.original.clone()),
            },
            Stage::RunProgram(candidate) => {
                let failure = *run.run_scenario(&candidate).err()?;
                let is_same = failure.expectation == self.original.expectation
                    && failure.kind == self.original.kind;
                return is_same.then_some(Failure { is_shrunk: true, ..failure });
            }
        }
        None
    }

    fn start(&mut self, labs: Registry) {
        let Some(scenario) = self.starting_points.pop() else { return };
        let shrinker = Shrinker::new(labs, &scenario, &self.original.expectation);
        let mut shrinker = Box::new(shrinker.keeping_setup().comparing_findings(is_same_complaint));
        let has_lost_failure = shrinker.step();
        self.attempts = shrinker.attempts();
        if has_lost_failure {
            self.stage = Stage::Start;
        } else {
            self.end = parse(labs, &scenario).scenario.finite_end();
            self.candidates.push(shrinker.text());
            self.stage = Stage::Shrink(shrinker);
        }
    }

    fn shrink(&mut self, mut shrinker: Box<Shrinker>) {
        // Many of the shrinker's steps only move on to the next word, and simulate nothing.
        while shrinker.attempts() == self.attempts && !shrinker.step() {}
        self.attempts = shrinker.attempts();
        let smallest = shrinker.text();
        if self.candidates.last() != Some(&smallest) {
            self.candidates.push(smallest);
        }
        if !shrinker.is_done() && self.attempts < MAX_ATTEMPTS {
            self.stage = Stage::Shrink(shrinker);
        }
    }

    /// Whether the reference gets through the candidate without an error or a violation. It need
    /// not pass, since the candidate may be too short to exercise the expectation.
    fn is_fair(&self, run: TestRun<'_>, candidate: &str) -> bool {
        let reference = &run.exercise.reference;
        let test = &run.exercise.tests[self.original.test];
        // The shrinker may have moved the end to just before the reference's own failure.
        let extended = apply_edit(candidate, &Edit::End(self.end), self.end);
        test.replace_program(&extended, reference).is_ok_and(|scenario| {
            let result = TestRun { program: reference, ..run }.run_scenario(&scenario);
            result.err().is_none_or(|failure| failure.kind == FailureKind::Untested)
        })
    }
}

/// Whether two complaints differ only in their particulars, such as keys, values and node names.
fn is_same_complaint(original: &str, candidate: &str) -> bool {
    /// Later words may list the steps of an anomaly, of which a smaller run has fewer.
    const COMPARED_WORDS: usize = 10;
    let wording = |complaint| {
        let words = str::split_whitespace(complaint);
        words.filter(|word| word.chars().all(char::is_alphabetic)).take(COMPARED_WORDS)
    };
    wording(original).eq(wording(candidate))
}

/// The shrinker preserves the expectations that hold, and most of them need the whole run.
fn without_other_expectations(labs: Registry, text: &str, kept: &str) -> String {
    let expectations = parse(labs, text).scenario.expectations;
    let others = Vec::from_iter(expectations.iter().filter(|other| other.text != kept));
    remove_statements(text, |line| {
        let is_in_line = |offset| line.tokens.iter().any(|token| token.start == offset);
        others.iter().any(|other| is_in_line(other.span.start))
    })
}

/// The scenario up to the time `cut`, or `None` if it ends before then anyway.
fn cut_after(labs: Registry, text: &str, cut: Time) -> Option<String> {
    let end = Time(cut.0.next_multiple_of(1_000));
    let scenario = parse(labs, text).scenario;
    if scenario.finite_end() <= end {
        return None;
    }
    let is_late = |when: &When| matches!(when, When::At(at) if *at >= end);
    let late_statements = scenario.statements.iter().filter(|statement| is_late(&statement.when));
    let late_lines: Vec<u32> = late_statements.map(|statement| statement.line).collect();
    let text = remove_statements(text, |line| late_lines.contains(&line.number));
    Some(apply_edit(&text, &Edit::End(end), end))
}

fn remove_statements(text: &str, is_removed: impl Fn(&Line<'_>) -> bool) -> String {
    let lines = tokenize(text);
    let ends = lines.iter().skip(1).map(|next| next.start as usize).chain([text.len()]);
    let kept = lines.iter().zip(ends).filter(|(line, _)| !is_removed(line));
    kept.map(|(line, end)| &text[line.start as usize..end]).collect()
}

#[cfg(test)]
mod tests {
    use super::is_same_complaint;

    #[test]
    fn complaints_are_compared_by_their_wording() {
        let stale = r#"n1 answered a read of k1-4 with "a", but "b" had been acknowledged"#;
        assert!(is_same_complaint(stale, &stale.replace("n1", "n2").replace("k1-4", "k0-7")));
        assert!(!is_same_complaint(stale, "n2 did not reply in time"));
    }
}
