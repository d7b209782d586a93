//! The short labels that `sequence.rs` puts on the rows of a sequence diagram. Commands to a
//! participant are in capitals, as in textbook diagrams, and queries end in a question mark.

use super::Tone::{self, Failure, Neutral, Success};
use super::{LockChange, Subject};
use crate::system::clock::NO_TIMESTAMP;
use crate::system::message::TimestampPurpose::{Commit, Start};
use crate::system::message::TransferOutcome::Committed;
use crate::system::message::{AttemptId, BankEventKind, Message, SagaStepId};
use alloc::format;
use alloc::string::String;

/// How the diagram shows a message.
pub(super) struct MessageLabel {
    /// The attempt to which the message belongs.
    pub(super) txn: AttemptId,
    pub(super) label: &'static str,
    pub(super) tone: Tone,
    pub(super) subject: Subject,
    pub(super) saga_step: Option<SagaStepId>,
    pub(super) timestamp: Option<u64>,
}

/// How the diagram shows a node's local step.
pub(super) struct StepLabel {
    pub(super) label: String,
    pub(super) lock: Option<LockChange>,
    pub(super) subject: Subject,
}

/// `None` for a message that belongs to no transfer.
pub(super) fn message(message: &Message) -> Option<MessageLabel> {
    let either = |txn: &AttemptId, succeeded: bool, success, failure| {
        if succeeded { (*txn, success, Success) } else { (*txn, failure, Failure) }
    };
    let (txn, label, tone) = match message {
        Message::Transfer { transfer, .. } => (transfer.txn, "transfer", Neutral),
        Message::Response { txn, outcome, .. } => {
            either(txn, *outcome == Committed, "committed", "aborted")
        }
        Message::Prepare(branch) => (branch.txn, "PREPARE", Neutral),
        Message::Vote(txn, outcome) | Message::TimestampedVote { txn, outcome, .. } => {
            either(txn, *outcome == Committed, "vote YES", "vote NO")
        }
        Message::Decision { txn, commit, .. } => either(txn, *commit, "COMMIT", "ABORT"),
        Message::Ack { txn, committed: true } => (*txn, "ack", Neutral),
        Message::Ack { txn, committed: false } => (*txn, "aborted", Failure),
        Message::QueryOutcome(txn) => (*txn, "outcome?", Neutral),
        Message::QueryVote(txn) => (*txn, "vote?", Neutral),
        Message::GetTimestamp(txn, Start) => (*txn, "start ts?", Neutral),
        Message::GetTimestamp(txn, Commit) => (*txn, "commit ts?", Neutral),
        Message::Timestamp { txn, purpose: Start, .. } => (*txn, "start ts", Neutral),
        Message::Timestamp { txn, purpose: Commit, .. } => (*txn, "commit ts", Neutral),
        Message::ExecuteStep(branch) => (branch.txn, "EXECUTE", Neutral),
        Message::Execute(sequenced) => (sequenced.transfer.txn, "EXECUTE", Neutral),
        Message::StepResult(step, outcome) => {
            either(&step.txn, *outcome == Committed, "done", "failed")
        }
        Message::Compensate(branch) => (branch.txn, "COMPENSATE", Failure),
        Message::Compensated(step) => (step.txn, "undone", Neutral),
        Message::ReadResult { txn, has_funds } => either(txn, *has_funds, "funds OK", "no funds"),
        Message::QueryReadResult(txn) => (*txn, "funds?", Neutral),
        _ => return None,
    };
    let saga_step = match message {
        Message::ExecuteStep(branch) | Message::Compensate(branch) => Some(branch.step_id()),
        Message::StepResult(step, _) | Message::Compensated(step) => Some(*step),
        _ => None,
    };
    let (subject, timestamp) = (message_subject(message), carried_timestamp(message));
    Some(MessageLabel { txn, label, tone, subject, saga_step, timestamp })
}

fn message_subject(message: &Message) -> Subject {
    match message {
        Message::GetTimestamp(..) => Subject::TimestampRequest,
        Message::Timestamp { purpose: Start, .. } => Subject::StartTimestamp,
        Message::Timestamp { purpose: Commit, .. } => Subject::CommitTimestamp,
        Message::Prepare(_) => Subject::Prepare,
        Message::Vote(..) | Message::TimestampedVote { .. } => Subject::Vote,
        Message::Decision { .. } => Subject::Decision,
        Message::Ack { committed: true, .. } => Subject::CommitAck,
        Message::ExecuteStep(_) => Subject::ExecuteStep,
        Message::Compensate(_) => Subject::Compensate,
        Message::Response { .. } => Subject::Response,
        _ => Subject::Other,
    }
}

fn carried_timestamp(message: &Message) -> Option<u64> {
    let timestamp = match message {
        Message::Prepare(branch) => branch.start_ts,
        Message::Timestamp { timestamp, .. } => *timestamp,
        Message::TimestampedVote { min_commit_ts, .. } => *min_commit_ts,
        Message::Decision { commit_ts, .. } => *commit_ts,
        _ => return None,
    };
    (timestamp != NO_TIMESTAMP).then_some(timestamp)
}

/// `None` for a step that a message already shows.
pub(super) fn step(kind: &BankEventKind) -> Option<StepLabel> {
    let decision = |commit: &bool| if *commit { "commit" } else { "abort" };
    let (label, lock): (String, _) = match kind {
        BankEventKind::Prepared => ("prepared".into(), Some(LockChange::Acquired)),
        BankEventKind::InDoubt => ("in doubt".into(), Some(LockChange::InDoubt)),
        // A debit and a credit on one shard cancel out.
        BankEventKind::Applied { delta: 0, .. } => ("apply".into(), Some(LockChange::Released)),
        BankEventKind::Applied { delta, .. } => {
            (format!("apply {delta:+}"), Some(LockChange::Released))
        }
        BankEventKind::Aborted => ("roll back".into(), Some(LockChange::Released)),
        BankEventKind::BecameLeader(_) => ("failover".into(), Some(LockChange::Released)),
        BankEventKind::Decided { commit } => (format!("decide {}", decision(commit)), None),
        BankEventKind::HeuristicDecision { commit } => {
            (format!("forced {}", decision(commit)), None)
        }
        BankEventKind::Compensated { delta, .. } => (format!("undo {delta:+}"), None),
        BankEventKind::LockWait(_) => ("waits for lock".into(), None),
        BankEventKind::Sequenced(number) => (format!("position {number}"), None),
        _ => return None,
    };
    let subject = match kind {
        BankEventKind::Prepared => Subject::Prepared,
        BankEventKind::Decided { commit: true } => Subject::CommitDecided,
        BankEventKind::Applied { .. } => Subject::Applied,
        _ => Subject::Other,
    };
    Some(StepLabel { label, lock, subject })
}
