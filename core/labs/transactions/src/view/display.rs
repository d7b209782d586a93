//! Describes messages, timers and trace events in words, for the event log and the timeline. The
//! runtime calls these functions through `Lab::FORMAT`, and the crate root defines the terms.
//! Workload clients are displayed one-based.

use crate::language::spec::MAX_NAMED_ROWS;
use crate::system::level;
use crate::system::message::{
    StepError, StepOutcome, StepResult, TxnAttempt, TxnAttemptOutcome, WorkloadOp, WorkloadReply,
    WorkloadRequest, WorkloadResponse, WrittenVersion,
};
use crate::system::step::SessionStep;
use crate::{DatabaseEvent, Message, Request, Timer};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, NodeTable};
use shardlab_isolation::Assignment;
use shardlab_raft as raft;
use shardlab_runtime::client::pacer::describe_rate_change;
use shardlab_runtime::lab::Trigger;

/// Larger write sets are shown as a row count.
const MAX_LISTED_WRITES: usize = 8;

#[must_use]
pub fn message(message: &Message, nodes: &NodeTable) -> String {
    match message {
        Message::Request(request) => {
            let WorkloadRequest { client, op, .. } = &**request;
            let text = match op {
                WorkloadOp::Read { row, for_update: false } => format!("read {row}"),
                WorkloadOp::Read { row, for_update: true } => format!("read {row} for update"),
                WorkloadOp::Write(row, Assignment::To(value)) => format!("write {row} = {value}"),
                WorkloadOp::Write(row, Assignment::By(delta)) => {
                    format!("write {row} = {row} + {delta}")
                }
                WorkloadOp::Scan { start_row: row, count } => {
                    format!("read {} from {row}", pluralize(*count, "row"))
                }
                WorkloadOp::Min => String::from("read the minimum value"),
                WorkloadOp::Insert { row, value } => format!("insert {row} = {value}"),
                WorkloadOp::Commit { .. } => String::from("commit"),
            };
            format!("client {}: {text}", client + 1)
        }
        Message::Response(response) => {
            let WorkloadResponse { client, reply: workload_reply, .. } = &**response;
            format!("to client {}: {}", client + 1, reply(*workload_reply))
        }
        Message::Raft(message) => raft::display::describe_message(message),
        Message::Step(request) => format!("{}: {}", request.session, request.step.text()),
        Message::StepAck { session, .. } => format!("to {session}: step acknowledged"),
        Message::Redirect(Some(leader)) => format!("the leader is {}", nodes.name(*leader)),
        Message::Redirect(None) => String::from("no known leader"),
    }
}

fn reply(reply: WorkloadReply) -> String {
    match reply {
        WorkloadReply::Value(Some(value)) => value.to_string(),
        WorkloadReply::Value(None) => String::from("no such row"),
        WorkloadReply::Done => String::from("done"),
        WorkloadReply::Ended(outcome) => attempt_outcome(outcome).into(),
        WorkloadReply::Redirect(_) => String::from("not the leader"),
    }
}

fn attempt_outcome(outcome: TxnAttemptOutcome) -> &'static str {
    match outcome {
        TxnAttemptOutcome::Committed => "committed",
        TxnAttemptOutcome::Aborted => "aborted",
        TxnAttemptOutcome::TimedOut => "timed out",
        TxnAttemptOutcome::Unknown => "commit outcome unknown",
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::NextTxn(_) => "next client transaction",
        Timer::Retry(_) => "client retry",
        Timer::Timeout(_) => "client request timeout",
        Timer::Raft(timer) => raft::display::describe_timer(timer),
        Timer::ResendSteps => "step retransmission",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::SetRate(rate) => describe_rate_change(*rate),
        Request::SetWorkload(_) => String::from("change the workload"),
        Request::Execute(command) => format!("{}: {}", command.session, command.step.text()),
    }
}

fn format_versions(rows: &[WrittenVersion]) -> String {
    let rows = rows.iter().map(|version| format_write(&version.row, version.value));
    rows.collect::<Vec<_>>().join(", ")
}

fn format_write(row: &str, value: Option<i64>) -> String {
    match value {
        Some(value) => format!("{row} = {value}"),
        None => format!("{row} (deleted)"),
    }
}

/// The message of an error, in PostgreSQL's words where it has the same one.
#[must_use]
pub fn error(error: &StepError) -> String {
    match error {
        StepError::ConcurrentUpdate(session) => {
            format!("could not serialize access due to concurrent update by {session}")
        }
        StepError::SerializationFailure => {
            String::from("could not serialize access due to read/write dependencies")
        }
        StepError::Deadlock => String::from("deadlock detected"),
        StepError::DuplicateKey => String::from("duplicate key"),
        StepError::Locked(session) => format!("could not obtain the row lock held by {session}"),
        StepError::NoSavepoint => String::from("savepoint does not exist"),
        StepError::AlreadyAborted => {
            String::from("current transaction is aborted and must be rolled back")
        }
        StepError::NoTransaction => String::from("no transaction is in progress"),
        StepError::AlreadyInTransaction => String::from("a transaction is already in progress"),
        StepError::TooManyRows => String::from("row limit exceeded"),
        StepError::UnlistableRow(row) => format!(
            "only the first {MAX_NAMED_ROWS} rows can be listed together; declare `{row}` \
             earlier, or give it a step of its own"
        ),
        StepError::UnsupportedLevel => {
            String::from("isolation level is not supported by this database")
        }
        StepError::Wounded(session) => {
            format!("aborted by wound-wait because older transaction {session} needs its lock")
        }
        StepError::Died(session) => {
            format!("aborted by wait-die because older transaction {session} holds the lock")
        }
        StepError::ReadOnly => String::from("the transaction is read-only"),
        StepError::NoSnapshot => String::from("snapshot is too old or in the future"),
        // The scenario's `timestamps` option selects hybrid logical clocks or a timestamp oracle.
        StepError::WrongTimestampKind => String::from(
            "`as of <time>` requires `timestamps hybrid`, and `as of commit` \
             requires `timestamps oracle`",
        ),
        StepError::ConnectionLost => String::from("connection lost in a restart or failover"),
    }
}

/// Describes a step's outcome in a phrase that follows the session's name, such as `reads x = 10`.
#[must_use]
pub fn describe_outcome(outcome: &StepOutcome) -> String {
    match &outcome.result {
        StepResult::Begun => match outcome.begin_level {
            Some(level) => {
                format!("begins a {} transaction", level::name_of(level).keyword)
            }
            None => String::from("begins"),
        },
        StepResult::Rows(rows) if rows.is_empty() => String::from("reads no rows"),
        StepResult::Rows(rows) => {
            let rows = rows.iter().map(|row| format!("{} = {}", row.name, row.value));
            format!("reads {}", rows.collect::<Vec<_>>().join(", "))
        }
        StepResult::RowsAffected(0) => String::from("writes no rows"),
        // `writes` lacks the rows that the statement wrote before it blocked.
        StepResult::RowsAffected(count)
            if (*count as usize..=MAX_LISTED_WRITES).contains(&outcome.writes.len()) =>
        {
            format!("writes {}", format_versions(&outcome.writes))
        }
        StepResult::RowsAffected(count) => format!("writes {}", pluralize(*count, "row")),
        StepResult::Blocked(other) => {
            format!("is blocked by {other} at \"{}\"", outcome.step.text())
        }
        StepResult::Failed(reason) => match &outcome.conflict.text {
            Some(conflict) => format!("fails: {}; {conflict}", error(reason)),
            None => format!("fails: {}", error(reason)),
        },
        StepResult::Savepoint => match &outcome.step {
            SessionStep::Savepoint(name) => format!("sets savepoint {name}"),
            SessionStep::RollbackTo(name) => format!("rolls back to savepoint {name}"),
            step => format!("executes \"{}\"", step.text()),
        },
        StepResult::Ended { committed: true } => String::from("commits"),
        StepResult::Ended { committed: false } if outcome.step == SessionStep::Commit => {
            String::from("cannot commit its failed transaction and rolls back")
        }
        StepResult::Ended { committed: false } => String::from("rolls back"),
    }
}

/// The short tag of a step's event in the log. Some tags are also keywords of `when`.
fn event_kind(outcome: &StepOutcome) -> &'static str {
    match &outcome.result {
        StepResult::Begun => "began",
        StepResult::Rows(_) => "read",
        StepResult::RowsAffected(_) => "wrote",
        StepResult::Blocked(_) => "blocked",
        StepResult::Savepoint => "savepoint",
        // The transaction was aborted earlier, so this step is not a new abort.
        StepResult::Failed(StepError::AlreadyAborted) => "failed",
        StepResult::Failed(_) if outcome.aborts_txn => "aborted",
        StepResult::Failed(_) => "failed",
        StepResult::Ended { committed: true } => "committed",
        StepResult::Ended { committed: false } => "aborted",
    }
}

/// Describes an event and picks its lane (a row of the UI's timeline). Scripted steps go in
/// `Protocol`, workload transaction attempts in `Operation`, and routine events in `Network`, along
/// with messages, timers and disk I/O.
#[must_use]
pub fn event(event: &DatabaseEvent, nodes: &NodeTable) -> EventDescription {
    match event {
        DatabaseEvent::Raft(event) => raft::display::describe_event(event, nodes),
        DatabaseEvent::Opened(rows) => {
            let contents = match rows.len() {
                0 => String::from("no rows"),
                count if count > MAX_NAMED_ROWS => pluralize(count, "row"),
                _ => format_versions(rows),
            };
            let text = format!("opens the database with {contents}");
            EventDescription::new(TimelineLane::Network, "opened", text)
        }
        DatabaseEvent::StepExecuted(outcome) => {
            let text = format!("{} {}", outcome.session, describe_outcome(outcome));
            EventDescription::new(TimelineLane::Protocol, event_kind(outcome), text)
        }
        DatabaseEvent::CommitStarted(commit) => {
            let session = commit.step.as_ref().map_or("a client", |outcome| &outcome.session);
            EventDescription::new(
                TimelineLane::Network,
                "commit-started",
                format!("writes a commit by {session} to disk"),
            )
        }
        DatabaseEvent::CommitRecovered(_, commit) => {
            // Only a scripted commit has a `session_step`; others come from workload clients.
            let session =
                commit.session_step.as_ref().map_or("a client", |step| &step.outcome.session);
            EventDescription::new(
                TimelineLane::Network,
                "commit-recovered",
                format!("recovers a commit by {session} from the log"),
            )
        }
        DatabaseEvent::WorkloadCommitted(commit) if commit.rows.is_empty() => {
            EventDescription::new(
                TimelineLane::Network,
                "workload-commit",
                String::from("a client commits without writes"),
            )
        }
        DatabaseEvent::WorkloadCommitted(commit) => {
            let rows = commit.rows.iter().map(|write| format_write(&write.row, write.value));
            let rows = rows.collect::<Vec<_>>().join(", ");
            EventDescription::new(
                TimelineLane::Network,
                "workload-commit",
                format!("a client commits {rows}"),
            )
        }
        DatabaseEvent::RolledBackToSavepoint(rollback) => {
            let rows =
                rollback.versions.iter().map(|undone| &*undone.row).collect::<Vec<_>>().join(", ");
            let text = format!("{} rolls back its writes to {rows}", rollback.session);
            EventDescription::new(TimelineLane::Protocol, "savepoint-rollback", text)
        }
        DatabaseEvent::Wounded(victim) => {
            let text = format!("{} is aborted by wound-wait while idle", victim.session);
            EventDescription::new(TimelineLane::Protocol, "wounded", text)
        }
        DatabaseEvent::AttemptEnded(attempt) => {
            let TxnAttempt { client, outcome, is_retry, conflict, .. } = &**attempt;
            let retry_suffix = if *is_retry { " (retry)" } else { "" };
            let mut text =
                format!("client {}{retry_suffix}: {}", client + 1, attempt_outcome(*outcome));
            if let Some(reason) = conflict.text.as_deref() {
                text.extend(["; ", reason]);
            }
            EventDescription::new(TimelineLane::Operation, "attempt-ended", text)
        }
    }
}

/// The keyword by which a scenario's `when` statement can react to this event, and its node.
#[must_use]
pub fn trigger(event: &DatabaseEvent, node: NodeId) -> Option<Trigger> {
    match event {
        DatabaseEvent::Raft(event) => {
            raft::display::event_keyword(event).map(|keyword| Trigger { keyword, node })
        }
        DatabaseEvent::Opened(_)
        | DatabaseEvent::WorkloadCommitted(_)
        | DatabaseEvent::AttemptEnded(_)
        | DatabaseEvent::RolledBackToSavepoint(_)
        | DatabaseEvent::CommitStarted(_)
        | DatabaseEvent::Wounded(_)
        | DatabaseEvent::CommitRecovered(..) => None,
        DatabaseEvent::StepExecuted(outcome) => match event_kind(outcome) {
            kind @ ("blocked" | "committed" | "aborted") => Some(Trigger::new(kind, node)),
            _ => None,
        },
    }
}

/// Whether an event is marked on the timeline. Blocked and failed steps are, and so are the Raft
/// events that can trigger a scenario's `when` statement.
#[must_use]
pub fn marker(event: &DatabaseEvent) -> TimelineMarker {
    match event {
        DatabaseEvent::Raft(event) if raft::display::event_keyword(event).is_some() => {
            TimelineMarker::LabelledWithNode
        }
        DatabaseEvent::Opened(_)
        | DatabaseEvent::WorkloadCommitted(_)
        | DatabaseEvent::AttemptEnded(_)
        | DatabaseEvent::RolledBackToSavepoint(_)
        | DatabaseEvent::Raft(_)
        | DatabaseEvent::CommitStarted(_)
        | DatabaseEvent::Wounded(_)
        | DatabaseEvent::CommitRecovered(..) => TimelineMarker::Hidden,
        DatabaseEvent::StepExecuted(outcome) => match &outcome.result {
            StepResult::Blocked(_) | StepResult::Failed(_) => TimelineMarker::LabelledWithNode,
            StepResult::Begun
            | StepResult::Rows(_)
            | StepResult::RowsAffected(_)
            | StepResult::Savepoint
            | StepResult::Ended { .. } => TimelineMarker::Hidden,
        },
    }
}
