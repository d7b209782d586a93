//! Says in plain words what has gone wrong in a history, or what the database did to prevent it.
//!
//! The checker reports a cycle of dependencies, and the engine reports an error code. A learner
//! needs a name and a reason instead, so each becomes a headline, such as "Write skew.", and a
//! sentence about the sessions involved.
//!
//! For example, `ConcurrentUpdate("ann")` in Bob's session becomes "The database aborted Bob's
//! transaction. It needed a row that Ann had changed in the meantime."

use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::check::verdict::{AnomalyFinding, Phenomenon};
use shardlab_lab_transactions::system::message::{StepError, StepResult};
use shardlab_lab_transactions::view::inspect::{DatabaseView, SessionStepView};
use shardlab_layout::wording::capitalize;

use super::precedence;
use crate::round::{self, Outcome};
use crate::story;

/// The most severe anomaly, unless the rows have been reset and all has gone well since.
pub(super) fn anomaly(db: &DatabaseView) -> Option<&AnomalyFinding> {
    db.findings.first().filter(|_| round::clean_since(db).is_none())
}

/// The most serious thing to report: a lost write, then an anomaly, then a pending commit, and
/// finally the latest wait or abort that is still unresolved. `None` if there is nothing.
pub(super) fn verdict(db: &DatabaseView) -> Option<Outcome> {
    if let Some(row) = db.lost_rows.first() {
        let reason = format!("A committed write to {row} has been lost.");
        return Some(Outcome { class: "fault", headline: "Not durable.".to_owned(), reason });
    }
    if let Some(finding) = anomaly(db) {
        let headline = format!("{}.", capitalize(finding.phenomenon.label()));
        return Some(Outcome {
            class: "fault",
            headline,
            reason: meaning(finding.phenomenon).to_owned(),
        });
    }
    if let Some(pending) = &db.pending_commit_description {
        return Some(Outcome {
            class: "waiting",
            headline: "Not yet committed:".to_owned(),
            reason: format!("{pending}."),
        });
    }
    let unresolved = round::steps(db).iter().filter(|step| !has_retried(db, step));
    unresolved.rev().find_map(|step| incident(db, step))
}

/// Whether the session of `step` has since begun another transaction.
fn has_retried(db: &DatabaseView, step: &SessionStepView) -> bool {
    db.transactions.iter().rposition(|txn| txn.session == step.session) != step.transaction
}

fn meaning(phenomenon: Phenomenon) -> &'static str {
    match phenomenon {
        Phenomenon::DirtyWrite => "The transactions overwrote each other's uncommitted writes.",
        Phenomenon::DirtyRead => {
            "A transaction read an uncommitted value, which was then rolled back."
        }
        Phenomenon::IntermediateRead => "A transaction read a value that was never final.",
        Phenomenon::CircularFlow => "Each transaction built on the other's unfinished work.",
        Phenomenon::LostUpdate => "A transaction overwrote a change that it had never seen.",
        Phenomenon::FuzzyRead => "A transaction read one row twice and got two different values.",
        Phenomenon::ReadSkew => "A transaction saw one part of another's work, but not the rest.",
        Phenomenon::Phantom => "The rows that match a search changed during the transaction.",
        Phenomenon::LongFork => "Two readers saw the same two writes in opposite orders.",
        Phenomenon::WriteSkew => "Each transaction changed a row that another had relied on.",
        Phenomenon::ReadOnlyAnomaly => "A reader saw a state that fits no order of the writers.",
        Phenomenon::PhantomSkew => "Each transaction wrote a row that another's search missed.",
        Phenomenon::VanishedRow => "A read missed a row that nobody had deleted.",
        Phenomenon::Other => "Running the transactions one at a time could not give this result.",
    }
}

/// The wait or the abort at `step`, if there is one.
fn incident(db: &DatabaseView, step: &SessionStepView) -> Option<Outcome> {
    let session = capitalize(&db.sessions[step.session]);
    let is_open = db.transactions.get(step.transaction?)?.status == TransactionStatus::Open;
    let (headline, reason) = match &step.result {
        StepResult::Blocked(holder) if is_open => (
            format!("{session} is waiting."),
            format!("The statement cannot run until {} commits or rolls back.", capitalize(holder)),
        ),
        _ => (format!("The database aborted {session}'s transaction."), abort_reason(db, step)?),
    };
    Some(Outcome { class: "waiting", headline, reason })
}

/// `None` unless a conflict at `step` made the database abort the transaction.
pub(super) fn abort_reason(db: &DatabaseView, step: &SessionStepView) -> Option<String> {
    let StepResult::Failed(error) = &step.result else { return None };
    Some(match error {
        StepError::Deadlock => deadlock_reason(step),
        StepError::ConcurrentUpdate(other) => {
            format!("It needed a row that {} had changed in the meantime.", capitalize(other))
        }
        StepError::SerializationFailure => serialization_reason(db, step),
        StepError::Wounded(other) => {
            format!("{}'s is older and needed its lock.", capitalize(other))
        }
        StepError::Died(other) => {
            format!("It may not wait for {}'s, which is older.", capitalize(other))
        }
        _ => return None,
    })
}

fn serialization_reason(db: &DatabaseView, step: &SessionStepView) -> String {
    let cycle_length = round::prevented_cycle(db).map(|cycle| cycle.len());
    if cycle_length == Some(2) {
        return "Each missed the other's write, so neither could have run first.".to_owned();
    }
    if let Some(dependencies) = precedence::dangerous_structure(db, step.session) {
        return dependencies;
    }
    // The text quotes statements with their ones and zeros, which a roster does not show.
    let conflict = step.conflict.text.as_deref().filter(|_| !story::is_roster(db));
    let mut reason = capitalize(conflict.unwrap_or("it suspected a cycle"));
    for name in &db.sessions {
        reason = reason.replace(&format!(" {name}'s"), &format!(" {}'s", capitalize(name)));
    }
    format!("{reason}.")
}

fn deadlock_reason(step: &SessionStepView) -> String {
    let cycle = &step.conflict.cycle;
    if cycle.is_empty() {
        return "The transactions were waiting for each other's locks.".to_owned();
    }
    // Each member of the cycle waits for the next, and the last for the first.
    let holders = cycle.iter().cycle().skip(1);
    let waits = cycle.iter().zip(holders).map(|(waiter, holder)| {
        format!(
            "{} waited for {}'s lock on {}",
            capitalize(&waiter.session),
            capitalize(&holder.session),
            waiter.row
        )
    });
    format!("Deadlock: {}.", Vec::from_iter(waits).join(", and "))
}
