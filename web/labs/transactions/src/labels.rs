//! The text that describes the results of steps, the checker's verdict and dependencies.
//!
//! These are pure functions of the view model, so they can be tested without a browser. The crate
//! root defines the terms.

use shardlab_lab_transactions::check::verdict::AnomalyFinding;
use shardlab_lab_transactions::system::message::{NamedRow, StepError, StepResult};
use shardlab_lab_transactions::system::step::{RowPredicate, SessionStep};
use shardlab_lab_transactions::view::inspect::{
    DatabaseView, IsolationView, SessionStepView, WorkloadCounts,
};
use shardlab_lab_transactions::{DependencyEdge, DependencyKind};
use shardlab_layout::unit;
use shardlab_layout::wording::capitalize;

/// A text and its color.
#[derive(Debug, PartialEq, Eq)]
pub struct StyledText {
    /// The CSS class: `good` for a success, `waiting` for a warning, `fault` for an error, or
    /// empty.
    pub class: &'static str,
    pub text: String,
}

#[must_use]
pub fn title(db: &DatabaseView) -> String {
    let IsolationView { product, level } = db.isolation;
    let level = level.replace('-', " ");
    match db.name.as_str() {
        "" => format!("{} ({product})", capitalize(&level)),
        name => format!("{name}: {level} ({product})"),
    }
}

/// The checker's verdict on the history so far. Lost writes can hide anomalies, so a history that
/// has any is never declared free of them.
#[must_use]
pub fn verdict(db: &DatabaseView) -> StyledText {
    let rows = match &db.lost_rows[..] {
        [] => return isolation_verdict(db),
        [row] => row.to_string(),
        rows => unit::quantity(rows.len() as u64, "rows"),
    };
    let loss = format!("Not durable: {rows} lost a committed write");
    let text = if db.findings.is_empty() {
        loss
    } else {
        format!("{loss}. {}", isolation_verdict(db).text)
    };
    StyledText { class: "fault", text }
}

fn isolation_verdict(db: &DatabaseView) -> StyledText {
    if db.findings.is_empty() {
        let text = match db.client_and_commit_counts {
            // The database also runs a generated workload.
            Some(WorkloadCounts { clients, committed }) => {
                let transactions = unit::quantity(committed, "transactions");
                let clients = unit::quantity(u64::from(clients), "clients");
                format!("No isolation anomaly in {transactions} from {clients}")
            }
            None => "No isolation anomaly".to_owned(),
        };
        return StyledText { class: "good", text };
    }
    let anomalies = db.findings.iter().map(AnomalyFinding::text).collect::<Vec<_>>().join("; ");
    if db.is_serializable {
        // Anomalies that do not break serializability get the warning style.
        StyledText { class: "waiting", text: anomalies }
    } else {
        StyledText { class: "fault", text: format!("Not serializable: {anomalies}") }
    }
}

/// Lists the sessions that have blocked or had a step fail.
#[must_use]
pub fn contention_summary(db: &DatabaseView) -> String {
    let sessions_that = |predicate: fn(&SessionStepView) -> bool, verb: &str| {
        let mut names: Vec<&str> = Vec::new();
        for step in db.steps.iter().filter(|step| predicate(step)) {
            let name = &*db.sessions[step.session];
            if !names.contains(&name) {
                names.push(name);
            }
        }
        (!names.is_empty()).then(|| format!("{} {verb}", names.join(" and ")))
    };
    let has_failed = |step: &SessionStepView| match &step.result {
        // These only mean that the statement does not fit the session's transaction state.
        StepResult::Failed(
            StepError::AlreadyAborted | StepError::NoTransaction | StepError::AlreadyInTransaction,
        ) => false,
        StepResult::Failed(_) => true,
        _ => false,
    };
    let parts = [
        sessions_that(|step| !step.blocked_by.is_empty(), "waited"),
        sessions_that(has_failed, "failed"),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// A step's result, preceded by the sessions for which it had to wait.
#[must_use]
pub fn step_result(step: &SessionStepView) -> StyledText {
    let (class, text) = match &step.result {
        StepResult::Begun => ("", "begun".to_owned()),
        StepResult::Rows(rows) => ("", format_rows(rows, &step.step)),
        StepResult::RowsAffected(0) => ("", "no row".to_owned()),
        StepResult::RowsAffected(1) => ("", "done".to_owned()),
        StepResult::RowsAffected(count) => ("", format!("{count} rows")),
        StepResult::Blocked(other) => ("waiting", format!("waits for {other}")),
        StepResult::Failed(error) => ("fault", format_error(error)),
        StepResult::Savepoint => ("", "done".to_owned()),
        StepResult::Ended { committed: true } => ("good", "committed".to_owned()),
        StepResult::Ended { committed: false } => ("fault", "rolled back".to_owned()),
    };
    let is_still_blocked = matches!(step.result, StepResult::Blocked(_));
    if is_still_blocked || step.blocked_by.is_empty() {
        return StyledText { class, text };
    }
    StyledText { class, text: format!("waited for {}, then {text}", step.blocked_by.join(", ")) }
}

/// A point read shows only the value.
pub(crate) fn format_rows(rows: &[NamedRow], step: &SessionStep) -> String {
    match (rows, step) {
        ([], _) => "no row".to_owned(),
        ([row], SessionStep::Read(RowPredicate::Named(names), _)) if names.len() == 1 => {
            row.value.to_string()
        }
        _ => {
            let assignments = rows.iter().map(|row| format!("{} = {}", row.name, row.value));
            assignments.collect::<Vec<_>>().join(", ")
        }
    }
}

pub(crate) fn format_error(error: &StepError) -> String {
    match error {
        StepError::ConcurrentUpdate(other_session) => {
            format!("error: concurrent update by {other_session}")
        }
        StepError::SerializationFailure => "error: serialization failure".to_owned(),
        StepError::Deadlock => "error: deadlock detected".to_owned(),
        StepError::DuplicateKey => "error: duplicate key".to_owned(),
        StepError::Locked(other_session) => format!("error: row locked by {other_session}"),
        StepError::NoSavepoint => "no such savepoint".to_owned(),
        StepError::AlreadyAborted => "transaction already aborted".to_owned(),
        StepError::NoTransaction => "no transaction in progress".to_owned(),
        StepError::AlreadyInTransaction => "transaction already in progress".to_owned(),
        StepError::TooManyRows => "too many rows".to_owned(),
        StepError::UnlistableRow(row) => format!("{row} needs a step of its own"),
        StepError::UnsupportedLevel => "unsupported isolation level".to_owned(),
        StepError::Wounded(other_session) => {
            format!("error: wounded by {other_session} (wound-wait)")
        }
        StepError::Died(other_session) => format!("error: younger than {other_session} (wait-die)"),
        StepError::ReadOnly => "error: read-only transaction".to_owned(),
        StepError::NoSnapshot => "no such snapshot".to_owned(),
        StepError::WrongTimestampKind => "unsupported with this timestamp source".to_owned(),
        StepError::ConnectionLost => "connection lost".to_owned(),
    }
}

/// Explains why one transaction precedes another.
#[must_use]
pub fn dependency(db: &DatabaseView, dependency: &DependencyEdge) -> String {
    let name =
        |index: u32| db.transactions.get(index as usize).map_or("?", |txn| txn.name.as_str());
    let (from, to, row) = (name(dependency.from), name(dependency.to), &dependency.key);
    let version = match dependency.value.as_str() {
        // The row was absent or deleted.
        "" | "null" => row.clone(),
        value => format!("{row} = {value}"),
    };
    match dependency.kind {
        DependencyKind::WriteWrite => format!("{to} overwrote {from}'s version of {row}"),
        DependencyKind::WriteRead => format!("{to} read {version}, which {from} wrote"),
        DependencyKind::ReadWrite => format!("{from} read {version}, which {to} overwrote"),
        DependencyKind::PredicateReadWrite => {
            format!("{from}'s predicate read missed {version}, which {to} wrote")
        }
        // Session order or real-time order.
        DependencyKind::Order => format!("{to} came after {from}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_ui::player::session::Time;
    use wasm_bindgen_test::wasm_bindgen_test;

    fn step(step: SessionStep, result: StepResult, blockers: &[&str]) -> SessionStepView {
        SessionStepView {
            session: 0,
            transaction: Some(0),
            at: Time(0),
            seq: 0,
            step,
            result,
            blocked_by: blockers.iter().map(|name| (*name).into()).collect(),
            completed_during_step: Some(0),
            reads: Vec::new(),
            writes: Vec::new(),
            examined: Vec::new(),
            conflict: Default::default(),
        }
    }

    #[wasm_bindgen_test]
    fn single_row_read_shows_only_the_value() {
        let rows =
            |names: &[&str]| RowPredicate::Named(names.iter().map(|name| (*name).into()).collect());
        let row = |name: &str, value| NamedRow { name: name.into(), value };
        let single_row = step(
            SessionStep::Read(rows(&["x"]), /* for_update */ None),
            StepResult::Rows(vec![row("x", 7)]),
            &[],
        );
        assert_eq!(step_result(&single_row), StyledText { class: "", text: "7".to_owned() });
        let two_rows = StepResult::Rows(vec![row("x", 7), row("y", -1)]);
        assert_eq!(
            step_result(&step(
                SessionStep::Read(rows(&["x", "y"]), /* for_update */ None),
                two_rows,
                &[]
            ))
            .text,
            "x = 7, y = -1"
        );
        let no_rows = step(
            SessionStep::Read(RowPredicate::Value(3), /* for_update */ None),
            StepResult::Rows(Vec::new()),
            &[],
        );
        assert_eq!(step_result(&no_rows).text, "no row");
    }

    fn database(steps: Vec<SessionStepView>) -> DatabaseView {
        DatabaseView {
            name: String::new(),
            isolation: IsolationView { product: "postgres", level: "serializable" },
            sessions: vec!["t1".into()],
            steps,
            transactions: Vec::new(),
            rows: Vec::new(),
            findings: Vec::new(),
            is_serializable: true,
            lost_rows: Vec::new(),
            weakest_violated_levels: Vec::new(),
            latest_conflict_description: None,
            pending_commit_description: None,
            client_and_commit_counts: None,
            replicas: Vec::new(),
            locks: Vec::new(),
            watermark: None,
            snapshots: Vec::new(),
        }
    }

    #[wasm_bindgen_test]
    fn lost_write_is_not_a_good_verdict() {
        let mut db = database(Vec::new());
        assert_eq!(verdict(&db).class, "good");
        db.lost_rows.push("balance".into());
        assert_eq!(verdict(&db).class, "fault");
    }

    #[wasm_bindgen_test]
    fn summary_omits_repeated_waits_and_steps_after_abort() {
        let begun = step(SessionStep::Begin(/* isolation_level */ None), StepResult::Begun, &[]);
        let waited = step(SessionStep::Commit, StepResult::RowsAffected(1), &["t2"]);
        let failed = |error| step(SessionStep::Commit, StepResult::Failed(error), &[]);
        let mut db = database(vec![begun, waited.clone(), waited, failed(StepError::Deadlock)]);
        assert_eq!(contention_summary(&db), "t1 waited, t1 failed");
        db.steps = vec![failed(StepError::AlreadyAborted)];
        assert_eq!(
            contention_summary(&db),
            "",
            "steps of an already aborted transaction are not counted"
        );
    }

    #[wasm_bindgen_test]
    fn blocked_step_names_its_blocker() {
        let blocked = step(SessionStep::Commit, StepResult::Blocked("t1".into()), &["t1"]);
        assert_eq!(
            step_result(&blocked),
            StyledText { class: "waiting", text: "waits for t1".to_owned() }
        );
        let failed = step(
            SessionStep::Commit,
            StepResult::Failed(StepError::ConcurrentUpdate("t1".into())),
            &["t1"],
        );
        assert_eq!(
            step_result(&failed),
            StyledText {
                class: "fault",
                text: "waited for t1, then error: concurrent update by t1".to_owned()
            }
        );
    }
}
