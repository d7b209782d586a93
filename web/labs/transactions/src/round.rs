//! Finds the latest round of a history, and says how it went.
//!
//! A *round* is a run of steps whose transactions overlap in time. The checker's verdict covers the
//! whole history, so it stays negative for good after one anomaly. A user who tries again at a
//! stronger level needs to hear about that attempt alone. For example, after a round with write
//! skew and one in which t2 is refused, the history is not serializable but the latest round is.

use shardlab_lab_transactions::explain::{Dependency, dependencies};
use shardlab_lab_transactions::history::TransactionStatus;
use shardlab_lab_transactions::inspect::{DatabaseView, SessionStepView};
use shardlab_lab_transactions::message::{StepError, StepResult};
use shardlab_lab_transactions::step::SessionStep;

use super::labels::{self, StyledText};

/// The index of the latest round's first step.
pub(crate) fn first_step(db: &DatabaseView) -> usize {
    let mut first = db.transactions.last().map_or(0, |txn| txn.start_step);
    for txn in db.transactions.iter().rev() {
        if txn.end_step.is_none_or(|end| end >= first) {
            first = first.min(txn.start_step);
        }
    }
    first as usize
}

fn steps(db: &DatabaseView) -> &[SessionStepView] {
    db.steps.get(first_step(db)..).unwrap_or_default()
}

/// The dependencies of the latest round that lie on or between cycles.
pub(crate) fn cycle(db: &DatabaseView) -> Vec<Dependency> {
    let first = first_step(db);
    let is_in_round = |index: u32| {
        db.transactions.get(index as usize).is_some_and(|txn| txn.start_step as usize >= first)
    };
    let mut edges: Vec<_> =
        dependencies(db).into_iter().map(|dependency| dependency.edge).collect();
    edges.retain(|edge| is_in_round(edge.from) && is_in_round(edge.to));
    // An edge without a predecessor or without a successor is on no cycle.
    while let Some(dead_end) = edges.iter().position(|edge| {
        edges.iter().all(|other| other.to != edge.from)
            || edges.iter().all(|other| other.from != edge.to)
    }) {
        edges.remove(dead_end);
    }
    edges.into_iter().map(|edge| Dependency { edge, in_anomaly: true }).collect()
}

/// A sentence on the latest round; `None` while nothing noteworthy has happened in it.
pub(crate) fn outcome(db: &DatabaseView) -> Option<StyledText> {
    let cycle = cycle(db);
    if !cycle.is_empty() {
        let is_on_cycle = |edge| cycle.iter().any(|dependency| dependency.edge == edge);
        let finding =
            db.findings.iter().find(|finding| finding.edges.iter().cloned().any(is_on_cycle));
        let name = finding.map_or("an anomaly", |finding| finding.phenomenon.label());
        let text = format!(
            "This is {name}. No order of running these transactions one at a time would give the same results."
        );
        return Some(StyledText { class: "fault", text });
    }
    steps(db).iter().rev().find_map(|step| conflict(db, step))
}

fn conflict(db: &DatabaseView, step: &SessionStepView) -> Option<StyledText> {
    let session = &db.sessions[step.session];
    let (class, text) = match &step.result {
        StepResult::Blocked(holder) => {
            ("waiting", format!("{session} waits for a lock until {holder} commits or aborts."))
        }
        StepResult::Failed(StepError::SerializationFailure) => (
            "good",
            format!(
                "Prevented. The database aborted {session} to keep these transactions serializable, and {session} must retry."
            ),
        ),
        StepResult::Failed(StepError::ConcurrentUpdate(_) | StepError::Deadlock) => (
            "waiting",
            format!("The database aborted {session}: {}.", labels::step_result(step).text),
        ),
        _ => return None,
    };
    Some(StyledText { class, text })
}

pub(crate) fn is_in_transaction(db: &DatabaseView, session: &str) -> bool {
    let mut open = db.transactions.iter().filter(|txn| txn.status == TransactionStatus::Open);
    open.any(|txn| &*db.sessions[txn.session] == session)
}

/// The statements that end all transactions and give the rows their first values again.
pub(crate) fn reset_statements(db: &DatabaseView) -> Vec<String> {
    let Some(writer) = db.sessions.first() else { return Vec::new() };
    let aborts = db.sessions.iter().map(|session| format!("{session}: abort"));
    let writes = db.rows.iter().filter_map(|row| {
        Some(format!("{writer}: write {} = {}", row.name, row.versions.first()?.value?))
    });
    aborts.chain(writes).chain([format!("{writer}: commit")]).collect()
}

/// The statements of the latest round, with every transaction beginning at `level`.
pub(crate) fn statements_at(db: &DatabaseView, level: &str) -> Vec<String> {
    let mut begun = Vec::new();
    let mut statements = Vec::new();
    for step in steps(db) {
        let session = &db.sessions[step.session];
        if step.transaction.is_some() && !begun.contains(&step.transaction) {
            begun.push(step.transaction);
            statements.push(format!("{session}: begin {level}"));
        }
        if !matches!(step.step, SessionStep::Begin(_) | SessionStep::BeginReadOnly(..)) {
            statements.push(format!("{session}: {}", step.step.text()));
        }
    }
    statements
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_lab_transactions::{LAB, view_model};
    use shardlab_runtime::lab::Registry;
    use shardlab_runtime::session::Session;

    static LABS: Registry = Registry::new(&[&LAB]);
    const WRITE_SKEW: &str = "end 40s\ndatabase repeatable-read, x = 1, y = 1\n\
        t1: read all\nt2: read all\nt1: write x = 0\nt2: write y = 0\nt1: commit\nt2: commit\n";

    fn run(text: &str) -> DatabaseView {
        let mut session = Session::open(LABS, text);
        session.seek(session.end());
        view_model::database(&session, 0).unwrap()
    }

    #[test]
    fn a_repeated_round_is_judged_on_its_own() {
        let skewed = run(WRITE_SKEW);
        assert!(outcome(&skewed).unwrap().text.contains("write skew"));
        for (level, class) in [("serializable", "good"), ("repeatable-read", "fault")] {
            let again = [reset_statements(&skewed), statements_at(&skewed, level)].concat();
            let repeated = run(&format!("{WRITE_SKEW}{}", again.join("\n")));
            assert_eq!((steps(&repeated).len(), outcome(&repeated).unwrap().class), (8, class));
        }
    }
}
