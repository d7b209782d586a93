//! Formats the lab's messages, timers and trace events.

use super::level;
use super::message::{
    StepError, StepOutcome, StepResult, TxnAttempt, TxnAttemptOutcome, WorkloadOp, WorkloadReply,
    WorkloadRequest, WorkloadResponse, WrittenVersion,
};
use super::spec::MAX_NAMED_ROWS;
use super::step::SessionStep;
use super::{DatabaseEvent, Message, Request, Timer};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, NodeTable};
use shardlab_isolation::Assignment;
use shardlab_raft as raft;

#[must_use]
pub fn message(message: &Message, nodes: &NodeTable) -> String {
    match message {
        Message::Request(request) => {
            let WorkloadRequest { client, op, .. } = &**request;
            let text = match op {
                WorkloadOp::Read(row, false) => format!("read {row}"),
                WorkloadOp::Read(row, true) => format!("read {row} for update"),
                WorkloadOp::Write(row, Assignment::To(value)) => format!("write {row} = {value}"),
                WorkloadOp::Write(row, Assignment::By(delta)) => {
                    format!("write {row} = {row} + {delta}")
                }
                WorkloadOp::Scan(row, count) => {
                    format!("read {} from {row}", pluralize(*count, "row"))
                }
                WorkloadOp::Min => String::from("read the least value"),
                WorkloadOp::Insert(row, value) => format!("insert {row} = {value}"),
                WorkloadOp::Commit(_) => String::from("commit"),
            };
            format!("client {}: {text}", client + 1)
        }
        Message::Response(response) => {
            let WorkloadResponse { client, reply: answer, .. } = &**response;
            format!("to client {}: {}", client + 1, reply(*answer))
        }
        Message::Raft(message) => raft::display::message(message),
        Message::Step(request) => format!("{}: {}", request.session, request.step.text()),
        Message::StepAck(session, _) => format!("to {session}: done"),
        Message::Redirect(Some(leader)) => format!("{} leads", nodes.name(*leader)),
        Message::Redirect(None) => String::from("nobody leads that I know of"),
    }
}

fn reply(reply: WorkloadReply) -> String {
    match reply {
        WorkloadReply::NamedRow(Some(value)) => value.to_string(),
        WorkloadReply::NamedRow(None) => String::from("no such row"),
        WorkloadReply::Done => String::from("done"),
        WorkloadReply::Ended(end) => attempt_outcome(end).into(),
        WorkloadReply::Redirect(_) => String::from("another machine leads"),
    }
}

fn attempt_outcome(end: TxnAttemptOutcome) -> &'static str {
    match end {
        TxnAttemptOutcome::Committed => "committed",
        TxnAttemptOutcome::Aborted => "refused",
        TxnAttemptOutcome::TimedOut => "no answer",
        TxnAttemptOutcome::Unknown => "unknown whether it is committed",
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::NextTxn(_) => "a client begins a transaction",
        Timer::Retry(_) => "a client tries again",
        Timer::Timeout(_) => "a client has waited too long",
        Timer::Raft(timer) => raft::display::timer(timer),
        Timer::ResendSteps => "a step was not answered",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Execute(command) => format!("{}: {}", command.session, command.step.text()),
    }
}

fn format_versions(rows: &[WrittenVersion]) -> String {
    let row = |it: &WrittenVersion| match it.value {
        Some(value) => format!("{} = {value}", it.row),
        None => format!("no {}", it.row),
    };
    rows.iter().map(row).collect::<Vec<_>>().join(", ")
}

#[must_use]
pub fn error(error: &StepError) -> String {
    match error {
        StepError::ConcurrentUpdate(by) => format!("{by} has changed the row since the snapshot"),
        StepError::SerializationFailure => {
            String::from("no order of the transactions would explain what all of them saw")
        }
        StepError::Deadlock => String::from("it waited for whom waits for it"),
        StepError::DuplicateKey => String::from("there is such a row"),
        StepError::Locked(by) => format!("{by} holds the row, and it was not to wait"),
        StepError::NoSavepoint => String::from("there is no such savepoint"),
        StepError::Aborted => {
            String::from("the transaction has failed before, and has to be ended")
        }
        StepError::NoTransaction => String::from("it is in no transaction"),
        StepError::AlreadyInTransaction => String::from("it is in a transaction already"),
        StepError::TooManyRows => String::from("there are too many names of rows"),
        StepError::UnsupportedLevel => String::from("there is no such level in this database"),
        StepError::Wounded(by) => format!("{by} is older, and needed its lock"),
        StepError::Died(by) => format!("{by} is older, so it may not wait for it"),
        StepError::ReadOnly => String::from("the transaction is read-only"),
        StepError::NoSnapshot => String::from("that snapshot is too old, or in the future"),
        StepError::WrongTimestampKind => {
            String::from("a time needs \"timestamps hybrid\", a commit \"timestamps oracle\"")
        }
        StepError::ConnectionLost => {
            String::from("the database was off meanwhile: it has to connect anew")
        }
    }
}

/// A verb phrase that follows the session's name.
#[must_use]
pub fn describe_outcome(outcome: &StepOutcome) -> String {
    match &outcome.result {
        StepResult::Begun => match outcome.begin_level {
            Some(level) => format!("begins, {}", level::name(level).1),
            None => String::from("begins"),
        },
        StepResult::Rows(rows) if rows.is_empty() => String::from("finds no row"),
        StepResult::Rows(rows) => {
            let rows = rows.iter().map(|row| format!("{} = {}", row.name, row.value));
            format!("reads {}", rows.collect::<Vec<_>>().join(", "))
        }
        StepResult::Changed(0) => String::from("changes no row"),
        StepResult::Changed(_) if outcome.writes.len() <= 8 => {
            format!("writes {}", format_versions(&outcome.writes))
        }
        StepResult::Changed(count) => format!("writes {}", pluralize(*count, "row")),
        StepResult::Blocked(other) => format!("waits for {other}, to {}", outcome.step.text()),
        StepResult::Failed(reason) => match &outcome.conflict.text {
            Some(conflict) => format!("fails: {}; {conflict}", error(reason)),
            None => format!("fails: {}", error(reason)),
        },
        StepResult::Savepoint => match &outcome.step {
            SessionStep::Savepoint(name) => format!("sets savepoint {name}"),
            SessionStep::RollbackTo(name) => format!("goes back to savepoint {name}"),
            step => format!("does: {}", step.text()),
        },
        StepResult::Ended(true) => String::from("commits"),
        StepResult::Ended(false) if outcome.step == SessionStep::Commit => {
            String::from("cannot commit: its transaction had failed")
        }
        StepResult::Ended(false) => String::from("takes back what it did"),
    }
}

fn kind(outcome: &StepOutcome) -> &'static str {
    match &outcome.result {
        StepResult::Begun => "began",
        StepResult::Rows(_) => "read",
        StepResult::Changed(_) => "wrote",
        StepResult::Blocked(_) => "blocked",
        StepResult::Savepoint => "marked",
        StepResult::Failed(StepError::Aborted) => "failed",
        StepResult::Failed(_) if outcome.aborts_txn => "aborted",
        StepResult::Failed(_) => "failed",
        StepResult::Ended(true) => "committed",
        StepResult::Ended(false) => "aborted",
    }
}

#[must_use]
pub fn event(event: &DatabaseEvent, nodes: &NodeTable) -> EventDescription {
    match event {
        DatabaseEvent::Raft(event) => {
            let (lane, kind, text) = raft::display::note(event, nodes);
            EventDescription::new(lane, kind, text)
        }
        DatabaseEvent::Opened(rows) if rows.is_empty() => EventDescription::new(
            TimelineLane::Network,
            "opened",
            String::from("is open, without any row"),
        ),
        DatabaseEvent::Opened(rows) if rows.len() > MAX_NAMED_ROWS => EventDescription::new(
            TimelineLane::Network,
            "opened",
            format!("is open with {}", pluralize(rows.len(), "row")),
        ),
        DatabaseEvent::Opened(rows) => EventDescription::new(
            TimelineLane::Network,
            "opened",
            format!("is open with {}", format_versions(rows)),
        ),
        DatabaseEvent::StepExecuted(outcome) => {
            let text = format!("{} {}", outcome.session, describe_outcome(outcome));
            EventDescription::new(TimelineLane::Protocol, kind(outcome), text)
        }
        DatabaseEvent::CommitRecovered(_, commit) => {
            let by =
                commit.session_step.as_ref().map_or("a client", |(outcome, _)| &outcome.session);
            EventDescription::new(
                TimelineLane::Network,
                "found",
                format!("finds in its log what {by} has committed"),
            )
        }
        DatabaseEvent::WorkloadCommitted(commit) if commit.rows.is_empty() => {
            EventDescription::new(
                TimelineLane::Network,
                "kept",
                String::from("a client commits without a change"),
            )
        }
        DatabaseEvent::WorkloadCommitted(commit) => {
            let row = |(name, value): &(Arc<str>, Option<i64>)| match value {
                Some(value) => format!("{name} = {value}"),
                None => format!("no {name}"),
            };
            let rows = commit.rows.iter().map(row).collect::<Vec<_>>().join(", ");
            EventDescription::new(TimelineLane::Network, "kept", format!("a client commits {rows}"))
        }
        DatabaseEvent::RolledBack(rollback) => {
            let rows =
                rollback.versions.iter().map(|(row, _)| &**row).collect::<Vec<_>>().join(", ");
            let text = format!("{} takes back its changes of {rows}", rollback.session);
            EventDescription::new(TimelineLane::Protocol, "undone", text)
        }
        DatabaseEvent::AttemptEnded(attempt) => {
            let TxnAttempt { client, outcome: end, is_retry: retry, conflict: reason, .. } =
                &**attempt;
            let retry = if *retry { ", which tried again" } else { "" };
            let mut text = format!("client {}{retry}: {}", client + 1, attempt_outcome(*end));
            if let Some(reason) = reason.text.as_deref() {
                text.extend(["; ", reason]);
            }
            EventDescription::new(TimelineLane::Operation, "tried", text)
        }
    }
}

/// The `when` keyword that an event triggers, and the node concerned.
#[must_use]
pub fn trigger(event: &DatabaseEvent, node: NodeId) -> Option<(&'static str, NodeId)> {
    match event {
        DatabaseEvent::Raft(event) => {
            raft::display::event_keyword(event).map(|keyword| (keyword, node))
        }
        DatabaseEvent::Opened(_)
        | DatabaseEvent::WorkloadCommitted(_)
        | DatabaseEvent::AttemptEnded(_)
        | DatabaseEvent::RolledBack(_)
        | DatabaseEvent::CommitRecovered(..) => None,
        DatabaseEvent::StepExecuted(outcome) => match kind(outcome) {
            kind @ ("blocked" | "committed" | "aborted") => Some((kind, node)),
            _ => None,
        },
    }
}

/// Whether an event is marked on the timeline.
#[must_use]
pub fn mark(event: &DatabaseEvent) -> TimelineMarker {
    match event {
        DatabaseEvent::Raft(event) if raft::display::event_keyword(event).is_some() => {
            TimelineMarker::WithNode
        }
        DatabaseEvent::Opened(_)
        | DatabaseEvent::WorkloadCommitted(_)
        | DatabaseEvent::AttemptEnded(_)
        | DatabaseEvent::RolledBack(_)
        | DatabaseEvent::Raft(_)
        | DatabaseEvent::CommitRecovered(..) => TimelineMarker::Hidden,
        DatabaseEvent::StepExecuted(outcome) => match &outcome.result {
            StepResult::Blocked(_) | StepResult::Failed(_) => TimelineMarker::WithNode,
            StepResult::Begun
            | StepResult::Rows(_)
            | StepResult::Changed(_)
            | StepResult::Savepoint
            | StepResult::Ended(_) => TimelineMarker::Hidden,
        },
    }
}
