//! Finds out how a run ends, and moves its player to the moment that explains a failure.
//!
//! A shrunk run can never be passed. It has lost every expectation but the one that failed, among
//! them those that demand any progress, so a program that answers nothing would meet all the rest.

use leptos::prelude::*;
use shardlab_exercises::{Exercise, Failure, FailureKind};
use shardlab_ui::player::session::{EventCategory, EventView, Linearizability, Session};
use shardlab_ui::player::{Player, SelectedItem, StageMode};

use super::Run;

/// The result of a run.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Outcome {
    Simulating,
    Passed,
    Failed(Box<Failure>),
    /// A shrunk run has exercised its expectation, and no longer shows the failure.
    NotReproduced,
    /// A shrunk run shows no failure, but too little has happened in it to show one.
    Inconclusive,
    /// The page has stopped the simulation, because it has used up its memory budget.
    TooLarge,
}

impl Outcome {
    fn of_finished_run(failure: Option<Failure>, is_shrunk: bool) -> Self {
        match failure {
            Some(failure) if is_shrunk && failure.kind == FailureKind::Untested => {
                Self::Inconclusive
            }
            Some(failure) => Self::Failed(Box::new(failure)),
            None if is_shrunk => Self::NotReproduced,
            None => Self::Passed,
        }
    }
}

/// The scenario of a shrunk failure, in a form that shows whether a run has exercised it. Errors
/// and wrong replies violate implicit invariants, and only an explicit one is reported as untested.
pub(super) fn with_explicit_check(failure: &Failure) -> String {
    let is_implicit = matches!(failure.kind, FailureKind::ProgramError | FailureKind::WrongReply);
    let scenario = failure.scenario.trim_end();
    let check = if is_implicit { "expect   correct-replies\n" } else { "" };
    format!("{scenario}\n{check}")
}

/// Follows the player's scenario, to which the learner can add faults through the stage.
pub(super) fn watch(player: Player, exercise: &'static Exercise, run: &Run) -> Memo<Outcome> {
    let Run { test, is_shrunk, .. } = *run;
    let program = run.program.clone();
    Memo::new(move |_| {
        player.run_revision.track();
        player.read(|session| {
            if session.memory_pause().is_some() {
                return Outcome::TooLarge;
            }
            // A halt before a slow step is only temporary, because `HaltNotice` lifts it.
            if session.halted_at().is_some() || !session.is_history_check_complete() {
                return Outcome::Simulating;
            }
            Outcome::of_finished_run(Failure::find(exercise, test, &program, session), is_shrunk)
        })
    })
}

/// Pauses at a failure and selects the message that caused it. A failure for which no single event
/// is to blame, such as a low success rate, is shown at the end of the run.
pub(super) fn show_failure(player: Player, failure: &Failure) {
    player.pause();
    let delivery = failure.seq.and_then(|seq| player.read(|session| delivery_before(session, seq)));
    let at = failure.at.unwrap_or_else(|| player.read(Session::end)).0;
    let is_reply = matches!(failure.kind, FailureKind::WrongReply | FailureKind::Violation);
    let (micros, selected) = match delivery {
        // A moment before its delivery, the reply is still on the stage.
        Some(delivery) if is_reply => {
            (at.saturating_sub(1), delivery.cause.map(SelectedItem::Message))
        }
        Some(delivery) => (at, Some(SelectedItem::Event(delivery.seq))),
        None if failure.kind == FailureKind::SyntaxError => (at, None),
        None => (at, failure.seq.map(SelectedItem::Event)),
    };
    player.seek(micros);
    player.selection.set(Vec::from_iter(selected));
    let has_history = failure.kind == FailureKind::Violation && player.read(is_not_linearizable);
    player.stage_mode.set(if has_history { StageMode::History } else { StageMode::Nodes });
}

/// The delivery of the message whose handling led to the event `seq`, without any time passing.
fn delivery_before(session: &Session, seq: u32) -> Option<EventView> {
    let event = session.event(seq)?;
    let at = event.at;
    let causes = std::iter::successors(Some(event), |effect| session.event(effect.cause?));
    causes
        .take_while(|cause| cause.at == at)
        .find(|cause| cause.category == EventCategory::Delivered)
}

fn is_not_linearizable(session: &Session) -> bool {
    let mut results = session.consistency().into_iter().map(|cluster| cluster.linearizability);
    results.any(|result| matches!(result, Linearizability::Violated { .. }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    fn failure(kind: FailureKind) -> Failure {
        Failure {
            test: 0,
            test_title: String::new(),
            seed: 1,
            kind,
            expectation: String::new(),
            explanation: String::new(),
            scenario: String::new(),
            is_shrunk: false,
            at: None,
            seq: None,
            position: None,
        }
    }

    #[wasm_bindgen_test]
    fn a_shrunk_run_never_passes() {
        let outcome = |kind: Option<FailureKind>| Outcome::of_finished_run(kind.map(failure), true);
        assert_eq!(outcome(None), Outcome::NotReproduced);
        assert_eq!(outcome(Some(FailureKind::Untested)), Outcome::Inconclusive);
        assert!(matches!(outcome(Some(FailureKind::Violation)), Outcome::Failed(_)));
    }

    #[wasm_bindgen_test]
    fn a_full_test_must_exercise_its_expectations() {
        let outcome =
            |kind: Option<FailureKind>| Outcome::of_finished_run(kind.map(failure), false);
        assert_eq!(outcome(None), Outcome::Passed);
        assert!(matches!(outcome(Some(FailureKind::Untested)), Outcome::Failed(_)));
    }
}
