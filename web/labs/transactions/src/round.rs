//! Finds the latest round of a history, and says how it went.
//!
//! The checker's verdict covers the whole history, so it stays negative for good after one anomaly.
//! A user who tries again at a stronger level needs to hear about that attempt alone. A *round* is
//! the steps since a session named `reset` last restored the rows. For example, after a round with
//! write skew and one in which t2 is aborted, the history is not serializable but the round is.

use std::collections::{BTreeSet, VecDeque};

use shardlab_builder::challenges::{RESET_SESSION, reset_steps};
use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::system::message::{StepError, StepResult};
use shardlab_lab_transactions::system::step::SessionStep;
use shardlab_lab_transactions::view::explain::{Dependency, dependencies};
use shardlab_lab_transactions::view::inspect::{DatabaseView, SessionStepView};
use shardlab_lab_transactions::{DependencyEdge, DependencyKind};
use shardlab_layout::wording::capitalize;
use shardlab_ui::player::session::{Duration, PlannedStatement, Time};

use super::labels::{self, StyledText};
use super::story;

/// The index of the latest round's first step.
pub(crate) fn first_step(db: &DatabaseView) -> usize {
    let is_reset = |step: &SessionStepView| &*db.sessions[step.session] == RESET_SESSION;
    db.steps.iter().rposition(is_reset).map_or(0, |last| last + 1)
}

pub(crate) fn steps(db: &DatabaseView) -> &[SessionStepView] {
    &db.steps[first_step(db)..]
}

/// The shortest cycle of dependencies that the commit of `txn` completed, found breadth first.
pub(crate) fn cycle_closed_by(
    db: &DatabaseView,
    graph: &[Dependency],
    txn: usize,
) -> Option<Vec<DependencyEdge>> {
    let commit_step = db.transactions.get(txn)?.end_step?;
    let had_committed = |index: u32| {
        db.transactions.get(index as usize).is_some_and(|other| {
            other.status == TransactionStatus::Committed && other.end_step <= Some(commit_step)
        })
    };
    let mut visited = BTreeSet::new();
    let mut paths = VecDeque::from([Vec::<DependencyEdge>::new()]);
    while let Some(path) = paths.pop_front() {
        let tip = path.last().map_or(txn as u32, |edge| edge.to);
        if tip == txn as u32 && !path.is_empty() {
            return Some(path);
        }
        for Dependency { edge, .. } in graph {
            if edge.from == tip && had_committed(edge.to) && visited.insert(edge.to) {
                paths.push_back(path.iter().chain([edge]).cloned().collect());
            }
        }
    }
    None
}

/// The round's latest cycle of dependencies.
pub(crate) fn cycle(db: &DatabaseView) -> Option<Vec<DependencyEdge>> {
    let graph = dependencies(db);
    let commits = steps(db).iter().filter(|step| step.step == SessionStep::Commit);
    commits.rev().find_map(|commit| cycle_closed_by(db, &graph, commit.transaction?))
}

/// The write skew that the round's latest serialization failure averted. Only committed
/// transactions have dependencies, so the search runs on a copy in which the victim has committed.
pub(crate) fn prevented_cycle(db: &DatabaseView) -> Option<Vec<DependencyEdge>> {
    let failure = StepResult::Failed(StepError::SerializationFailure);
    let victim = steps(db).iter().rfind(|step| step.result == failure)?.transaction?;
    let mut unchecked = db.clone();
    unchecked.transactions.get_mut(victim)?.status = TransactionStatus::Committed;
    let versions = unchecked.rows.iter_mut().flat_map(|row| &mut row.versions);
    for version in versions.filter(|version| version.writer == Some(victim)) {
        version.status = TransactionStatus::Committed;
    }
    cycle_closed_by(&unchecked, &dependencies(&unchecked), victim)
        .filter(|cycle| is_write_skew(cycle))
}

/// The time of the latest reset, unless the round since then has gone wrong too.
pub(crate) fn clean_since(db: &DatabaseView) -> Option<Time> {
    let reset = db.steps[..first_step(db)].last()?;
    (db.lost_rows.is_empty() && cycle(db).is_none()).then_some(reset.at)
}

/// Names the anomaly of a cycle. The checker reports one example of each kind, so a repeated write
/// skew has to be recognized by its shape.
pub(crate) fn anomaly_name(db: &DatabaseView, cycle: &[DependencyEdge]) -> String {
    let mut findings = db.findings.iter();
    let finding = findings.find(|finding| finding.edges.iter().any(|edge| cycle.contains(edge)));
    let by_shape = if is_write_skew(cycle) { "write skew" } else { "not serializable" };
    capitalize(finding.map_or(by_shape, |finding| finding.phenomenon.label()))
}

fn is_write_skew(cycle: &[DependencyEdge]) -> bool {
    matches!(cycle, [first, second] if first.key != second.key)
        && cycle.iter().all(|edge| edge.kind == DependencyKind::ReadWrite)
}

/// Whether `cycle` is the doctors' write skew, and nobody is on call after `step`.
pub(crate) fn leaves_nobody(db: &DatabaseView, cycle: &[DependencyEdge], step: usize) -> bool {
    is_write_skew(cycle) && story::on_call(db, step).is_some_and(|doctors| doctors.is_empty())
}

/// The keyword of the isolation level of the transaction with index `txn`.
pub(crate) fn level_of(db: &DatabaseView, txn: usize) -> &'static str {
    let first = db.transactions.get(txn).and_then(|txn| db.steps.get(txn.start_step as usize));
    match first.map(|first| &first.step) {
        Some(SessionStep::Begin(Some(level))) => level,
        _ => db.isolation.level,
    }
}

/// Names the isolation level that let a write skew through. One weak transaction is enough.
fn blame_level(db: &DatabaseView, cycle: &[DependencyEdge]) -> String {
    let mut levels = cycle.iter().map(|edge| level_of(db, edge.from as usize));
    let Some(level) = levels.find(|level| *level != "serializable") else {
        return story::SKEW_CAUSE.to_owned();
    };
    format!("{} allows this: they wrote different rows.", capitalize(&level.replace('-', " ")))
}

/// The state of a round in words.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outcome {
    /// The CSS class, as in `StyledText`. It is `fault` only for an anomaly.
    pub(crate) class: &'static str,
    pub(crate) headline: String,
    pub(crate) reason: String,
}

pub(crate) fn outcome(db: &DatabaseView) -> Outcome {
    let roster = story::roster(db, db.steps.len()).unwrap_or_default();
    if let Some(cycle) = cycle(db) {
        let reason = if leaves_nobody(db, &cycle, db.steps.len()) {
            blame_level(db, &cycle)
        } else if cycle.iter().all(|edge| edge.kind == DependencyKind::ReadWrite) {
            "Each transaction read a row that another then changed (red arrows).".to_owned()
        } else {
            "Each transaction must come before another, in a cycle (red arrows).".to_owned()
        };
        let headline = format!("{}. {roster}", anomaly_name(db, &cycle));
        return Outcome { class: "fault", headline, reason };
    }
    if let Some(outcome) = steps(db).iter().rev().find_map(|step| conflict(db, step, &roster)) {
        return outcome;
    }
    let has_committed =
        |step: &&SessionStepView| step.result == StepResult::Ended { committed: true };
    let is_over = steps(db).iter().filter(has_committed).count() > 1
        && db.transactions.iter().all(|txn| txn.status != TransactionStatus::Open);
    let (headline, reason) = if is_over {
        (
            "Running them one at a time would give the same result.",
            "For write skew, start over and let both read before either commits.",
        )
    } else if story::is_about_doctors(db) {
        (
            "At least one doctor must stay on call.",
            "Alice and Bob each check who is on call, and then leave.",
        )
    } else {
        ("Run the transactions step by step.", "Each button sends one statement to the database.")
    };
    Outcome { class: "", headline: headline.to_owned(), reason: reason.to_owned() }
}

fn conflict(db: &DatabaseView, step: &SessionStepView, roster: &str) -> Option<Outcome> {
    let session = &db.sessions[step.session];
    Some(match &step.result {
        StepResult::Blocked(holder) => Outcome {
            class: "waiting",
            headline: format!("{session} waits for a lock."),
            reason: format!("{holder} keeps that lock until it commits or aborts."),
        },
        StepResult::Failed(StepError::SerializationFailure) => Outcome {
            class: "good",
            headline: format!("Prevented. {roster}"),
            reason: if prevented_cycle(db).is_some() {
                format!("The database aborted {session}, because each missed the other's write.")
            } else {
                format!("The database aborted {session}, which must retry.")
            },
        },
        StepResult::Failed(StepError::ConcurrentUpdate(_) | StepError::Deadlock) => {
            let StyledText { text, .. } = labels::step_result(step);
            Outcome {
                class: "waiting",
                headline: format!("The database aborted {session}. {roster}"),
                reason: format!("{}.", capitalize(&text)),
            }
        }
        _ => return None,
    })
}

/// The statements that end all transactions and give the rows their first values again.
pub(crate) fn reset(db: &DatabaseView) -> Vec<PlannedStatement> {
    let assignments = db.rows.iter().filter_map(|row| {
        // A long history forgets its first versions.
        let first = row.versions.first()?.value?;
        let value = if story::is_about_doctors(db) { story::ON_CALL } else { first };
        Some(format!("{} = {value}", row.name))
    });
    let sessions: Vec<&str> = db.sessions.iter().map(|session| &**session).collect();
    reset_steps(&sessions, &assignments.collect::<Vec<_>>())
}

/// A reset and the steps of the latest round, `gap` apart, with every transaction at `level`.
pub(crate) fn repeat(db: &DatabaseView, level: &str, gap: Duration) -> Vec<PlannedStatement> {
    let (mut statements, mut begun) = (reset(db), BTreeSet::new());
    let mut delay = gap;
    for step in steps(db) {
        let session = &db.sessions[step.session];
        if step.transaction.is_some_and(|txn| begun.insert(txn)) {
            statements.push(PlannedStatement::after(delay, format!("{session}: begin {level}")));
        }
        if !matches!(step.step, SessionStep::Begin(_) | SessionStep::BeginReadOnly(..)) {
            let statement = format!("{session}: {}", step.step.text());
            statements.push(PlannedStatement::after(delay, statement));
            delay = Duration(delay.0 + gap.0);
        }
    }
    statements
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use shardlab_lab_transactions::LAB;
    use shardlab_lab_transactions::view::view_model;
    use shardlab_runtime::lab::Registry;
    use shardlab_runtime::session::Session;
    use wasm_bindgen_test::wasm_bindgen_test;

    static LABS: Registry = Registry::new(&[&LAB]);

    /// A run in which both doctors have just gone off call.
    pub(crate) fn write_skew() -> Session {
        let text = "end 20s\ndatabase repeatable-read, alice = 1, bob = 1\n\
            at 1s t1: read all\nat 2s t2: read all\nat 3s t1: write alice = 0\n\
            at 4s t2: write bob = 0\nat 5s t1: commit\nat 6s t2: commit\n";
        let mut session = Session::open(LABS, text);
        session.seek(Time(7_000_000));
        session
    }

    #[wasm_bindgen_test]
    fn a_repeated_round_is_judged_on_its_own() {
        let skew = "Write skew. Nobody is on call.";
        for (level, headline) in
            [("serializable", "Prevented. Bob is still on call."), ("repeatable-read", skew)]
        {
            let mut session = write_skew();
            let skewed = view_model::database(&session, 0).unwrap();
            assert_eq!(outcome(&skewed).headline, skew);
            assert!(outcome(&skewed).reason.starts_with("Repeatable read allows this"));
            session.insert_statements(&repeat(&skewed, level, Duration::seconds(1)));
            session.seek(session.end());
            let repeated = view_model::database(&session, 0).unwrap();
            assert_eq!((steps(&repeated).len(), &*outcome(&repeated).headline), (8, headline));
            assert_eq!(prevented_cycle(&repeated).is_some(), headline != skew);
            assert_eq!(clean_since(&repeated).is_some(), headline != skew);
        }
    }
}
