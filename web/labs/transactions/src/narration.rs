//! Says what each step of a session led to, for the "What happened" card.
//!
//! The database answers the commit that causes write skew like any other, so its answer explains
//! nothing. The consequence lies in the history: that commit completes a cycle of dependencies.
//! This module finds the step of each action, and describes it in view of the steps before it.

use shardlab_builder::challenges::RESET_SESSION;
use shardlab_lab_transactions::system::message::{StepError, StepResult};
use shardlab_lab_transactions::system::step::SessionStep;
use shardlab_lab_transactions::view::explain::{Dependency, dependencies};
use shardlab_lab_transactions::view::inspect::{DatabaseView, SessionStepView, VersionPosition};
use shardlab_lab_transactions::view::view_model;
use shardlab_layout::wording::capitalize;
use shardlab_runtime::scenario::Command;
use shardlab_runtime::session::{ActionView, Session};
use shardlab_ui::lab::ActionWording;

use super::{columns, is_playground, labels, round, story};

/// A step reaches a replicated database later than its action, and after a failover only on a retry.
const MAX_TRANSIT_MICROS: u64 = 500_000;

/// The wording of every action that is a step or a reset in a playground.
pub(crate) fn narrate(run: &Session) -> Vec<ActionWording> {
    if is_playground(run) { describe_actions(run) } else { Vec::new() }
}

fn describe_actions(run: &Session) -> Vec<ActionWording> {
    let Some(db) = view_model::frontier_database(run) else { return Vec::new() };
    let db = columns::arrange(run, db);
    let graph = dependencies(&db);
    let describe = |action: &ActionView| {
        let index = step_of(&db, action)?;
        let step = &db.steps[index];
        let session = &*db.sessions[step.session];
        let is_reset = session == RESET_SESSION;
        let mut sentence = consequence(&db, &graph, index);
        let title = if !is_reset {
            format!("{}: {}", story::actor(&db, step.session), step.step.text())
        } else if let Some(level) = level_chosen_at(&db, index) {
            sentence.insert_str(0, "The rows were reset for another try. ");
            format!("You switched to {}", capitalize(&level.replace('-', " ")))
        } else {
            "You started over".to_owned()
        };
        Some(ActionWording {
            at: action.at,
            title,
            sentence,
            hue: (!is_reset).then_some(step.session),
        })
    };
    run.frontier_actions().iter().filter_map(describe).collect()
}

/// The isolation level of the round after the step `reset`, if it differs from the level before.
fn level_chosen_at(db: &DatabaseView, reset: usize) -> Option<&'static str> {
    let level_of = |step: &SessionStepView| {
        let txn = step.transaction.filter(|_| &*db.sessions[step.session] != RESET_SESSION)?;
        Some(round::level_of(db, txn))
    };
    let before = db.steps[..reset].iter().rev().find_map(level_of).unwrap_or(db.isolation.level);
    level_of(db.steps.get(reset + 1)?).filter(|after| *after != before)
}

/// The index of the step that the action's last command became; `None` if the database has not
/// answered by the end of the action's window, for example because it is down.
pub(crate) fn step_of(db: &DatabaseView, action: &ActionView) -> Option<usize> {
    let last = action.commands.last().filter(|executed| action.is_request && !executed.is_no_op)?;
    let Command::Lab(targeted) = &*last.command else { return None };
    let session = columns::session_of(&last.command)?;
    db.steps.iter().position(|step| {
        (action.at.0..=action.until.0 + MAX_TRANSIT_MICROS).contains(&step.at.0)
            && &*db.sessions[step.session] == session
            && step.step.text().starts_with(targeted.keyword)
    })
}

fn consequence(db: &DatabaseView, graph: &[Dependency], index: usize) -> String {
    let step = &db.steps[index];
    let session = &db.sessions[step.session];
    let roster = story::roster(db, index);
    let sentence = match &step.result {
        StepResult::Blocked(holder) => {
            return format!("It waits for {holder} to release its lock.");
        }
        StepResult::Begun => "The transaction is open.".to_owned(),
        StepResult::Rows(_) if !step.reads.is_empty() => {
            format!("It sees {}.", story::versions(db, &step.reads))
        }
        StepResult::RowsAffected(_) if !step.writes.is_empty() => write(db, index),
        StepResult::Ended { committed: true } => {
            match step.transaction.and_then(|txn| round::cycle_closed_by(db, graph, txn)) {
                Some(cycle) if round::leaves_nobody(db, &cycle, index) => {
                    format!("Write skew. {}", story::SKEW_CAUSE)
                }
                Some(cycle) => {
                    let edges =
                        Vec::from_iter(cycle.iter().map(|edge| labels::dependency(db, edge)));
                    let name = round::anomaly_name(db, &cycle);
                    format!("{name}: {}. {}", edges.join(", and "), roster.unwrap_or_default())
                }
                None => roster.unwrap_or_else(|| "Its writes are now permanent.".to_owned()),
            }
        }
        StepResult::Ended { committed: false } => "Its writes are undone.".to_owned(),
        StepResult::Failed(StepError::SerializationFailure) => format!(
            "The database aborted {session} to keep the result serializable. {}",
            roster.unwrap_or_default()
        ),
        _ => return format!("{}.", capitalize(&labels::step_result(step).text)),
    };
    match step.blocked_by.last() {
        Some(holder) => format!("It waited for {holder}. {}", sentence.trim_end()),
        None => sentence.trim_end().to_owned(),
    }
}

/// Describes a write, and names an open transaction whose read it makes out of date.
fn write(db: &DatabaseView, index: usize) -> String {
    let step = &db.steps[index];
    let is_overwritten =
        |read: &&VersionPosition| step.writes.iter().any(|new| new.row == read.row);
    let outdated_read = |earlier: &SessionStepView| {
        let txn = &db.transactions[earlier.transaction?];
        let is_open = txn.end_step.is_none_or(|end| end as usize > index);
        let read = earlier.reads.iter().find(is_overwritten)?;
        (is_open
            && earlier.session != step.session
            && matches!(earlier.step, SessionStep::Read(..)))
        .then(|| {
            format!(
                " {} has already seen {}.",
                story::actor(db, earlier.session),
                story::versions(db, &[*read])
            )
        })
    };
    let warning = db.steps[..index].iter().rev().find_map(outdated_read).unwrap_or_default();
    format!("{}, once it commits.{warning}", story::versions(db, &step.writes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_runtime::session::Duration;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn only_the_second_commit_is_blamed_for_write_skew() {
        let wordings = describe_actions(&round::tests::write_skew());
        let sentences = Vec::from_iter(wordings.iter().map(|wording| &*wording.sentence));
        assert_eq!(sentences[0], "It sees both on call.");
        assert_eq!(
            sentences[3],
            "Bob off call, once it commits. Alice has already seen Bob on call."
        );
        assert_eq!(sentences[4], "Bob is still on call.");
        assert!(sentences[5].starts_with("Write skew. Each saw the other"), "{}", sentences[5]);
    }

    #[wasm_bindgen_test]
    fn a_reset_is_named_after_the_level_that_it_introduces() {
        for (level, title) in [
            ("serializable", "You switched to Serializable"),
            ("repeatable-read", "You started over"),
        ] {
            let mut run = round::tests::write_skew();
            let skewed = view_model::database(&run, 0).unwrap();
            run.insert_statements(&round::repeat(&skewed, level, Duration::seconds(1)));
            run.seek(run.end());
            assert!(describe_actions(&run).iter().any(|wording| wording.title == title), "{title}");
        }
    }
}
