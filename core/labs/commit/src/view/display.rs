//! Describes messages, timers and trace events in words, for the event log and the timeline. The
//! runtime calls these functions through `Lab::FORMAT`, and the crate root defines the terms.
//! Accounts and clients are displayed one-based.

use crate::system::message::{AttemptId, BankEventKind, Leg, TimestampPurpose, TransferOutcome};
use crate::system::snapshot::{AuditReply, LATEST};
use crate::{BankEvent, Message, Request, Timer};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft as raft;
use shardlab_runtime::client::pacer::describe_rate_change;
use shardlab_runtime::lab::Trigger;

/// Names an attempt by its client and its number, as in `transfer 2.7`.
#[must_use]
pub fn txn_name(txn: AttemptId) -> String {
    format!("transfer {}.{}", txn.client + 1, txn.attempt)
}

#[must_use]
pub fn audit_name(audit: AttemptId) -> String {
    format!("audit {} by auditor {}", audit.attempt, audit.client + 1)
}

/// The money that a transfer, or one of its branches, moves. Accounts are numbered from 1.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Payment {
    pub amount: i64,
    /// A branch, unlike a whole transfer, may have only credits or only debits.
    pub debited: Vec<u32>,
    pub credited: Vec<u32>,
}

impl Payment {
    #[must_use]
    pub fn new(legs: &[Leg]) -> Self {
        let side = |sign: i64| legs.iter().filter(move |leg| leg.delta.signum() == sign);
        let accounts = |sign| side(sign).map(|leg| leg.account + 1).collect();
        let total = |sign| side(sign).map(|leg| leg.delta.abs()).sum::<i64>();
        Self { amount: total(1).max(total(-1)), debited: accounts(-1), credited: accounts(1) }
    }

    /// Formats the payment as, for example, `10 from 3 to 7`. `name` names the accounts of one side.
    pub fn format(&self, name: impl Fn(&[u32]) -> String) -> String {
        let sides = [("from", &self.debited), ("to", &self.credited)].into_iter();
        let sides = sides.filter(|(_, accounts)| !accounts.is_empty());
        sides.fold(self.amount.to_string(), |text, (word, accounts)| {
            format!("{text} {word} {}", name(accounts))
        })
    }
}

/// Lists account numbers, as in `3 and 7`.
#[must_use]
pub fn list_accounts(accounts: &[u32]) -> String {
    Vec::from_iter(accounts.iter().map(u32::to_string)).join(" and ")
}

/// Formats legs as, for example, `10 from 3 to 7`.
#[must_use]
pub fn format_legs(legs: &[Leg]) -> String {
    Payment::new(legs).format(list_accounts)
}

#[must_use]
pub fn format_outcome(outcome: TransferOutcome) -> &'static str {
    match outcome {
        TransferOutcome::Committed => "committed",
        TransferOutcome::Conflict => "aborted (lock or write conflict)",
        TransferOutcome::InsufficientFunds => "aborted (insufficient funds)",
        TransferOutcome::Expired => "aborted (timeout or overload)",
        TransferOutcome::Unknown => "outcome unknown",
        TransferOutcome::CoordinatorRestarted => "aborted (coordinator restarted)",
        TransferOutcome::ClockAhead => "aborted (commit wait exceeds the timeout)",
        TransferOutcome::AccountMissing => "aborted (account not found)",
    }
}

pub(crate) fn format_vote(outcome: TransferOutcome) -> &'static str {
    match outcome {
        TransferOutcome::Committed => "yes",
        TransferOutcome::Conflict => "no (lock or write conflict)",
        TransferOutcome::InsufficientFunds => "no (insufficient funds)",
        TransferOutcome::AccountMissing => "no (account not found)",
        TransferOutcome::Expired
        | TransferOutcome::Unknown
        | TransferOutcome::CoordinatorRestarted
        | TransferOutcome::ClockAhead => "no (attempt expired)",
    }
}

/// Describes a message after the name of its transfer or audit, as in `transfer 1.1: vote yes`.
#[must_use]
pub fn message(message: &Message, _: &NodeTable) -> String {
    let (txn, text) = match message {
        Message::Transfer { transfer, .. } => {
            (transfer.txn, format!("pay {}", format_legs(&transfer.legs)))
        }
        Message::Response { txn, outcome: result, .. } => {
            (*txn, String::from(format_outcome(*result)))
        }
        Message::Prepare(branch) => (branch.txn, format!("prepare {}", format_legs(&branch.legs))),
        Message::Vote(txn, result) => (*txn, format!("vote {}", format_vote(*result))),
        Message::Decision { txn, commit: true, .. } => (*txn, String::from("commit")),
        Message::Decision { txn, commit: false, .. } => (*txn, String::from("abort")),
        Message::Ack { txn, committed: true } => (*txn, String::from("commit acknowledged")),
        Message::Ack { txn, committed: false } => (*txn, String::from("already aborted")),
        Message::QueryOutcome(txn) => (*txn, String::from("query outcome")),
        Message::GetTimestamp(txn, _) => (*txn, String::from("request timestamp")),
        Message::Timestamp { txn, timestamp, .. } => (*txn, format!("timestamp {timestamp}")),
        Message::ExecuteStep(branch) => {
            (branch.txn, format!("execute {}", format_legs(&branch.legs)))
        }
        Message::Compensate(branch) => {
            (branch.txn, format!("compensate {}", format_legs(&branch.legs)))
        }
        Message::StepResult(step, result) => {
            (step.txn, format!("step {}", format_outcome(*result)))
        }
        Message::QueryVote(txn) => (*txn, String::from("query vote")),
        Message::Compensated(step) => (step.txn, String::from("step compensated")),
        Message::TimestampedVote { txn, outcome: result, min_commit_ts: timestamp } => {
            (*txn, format!("vote {}, timestamp {timestamp}", format_vote(*result)))
        }
        Message::Read(read) if read.read_ts == LATEST => {
            (read.audit, String::from("read latest balances"))
        }
        Message::Read(read) => (read.audit, format!("read balances at timestamp {}", read.read_ts)),
        Message::Sum(response) => {
            let AuditReply { read, subtotal } = &**response;
            // `uncertain_ts` is 0 unless the read found a commit in its clock uncertainty interval.
            match subtotal.uncertain_ts {
                0 => (read.audit, format!("subtotal {}", subtotal.sum)),
                timestamp => (read.audit, format!("uncertain commit at timestamp {timestamp}")),
            }
        }
        Message::SnapshotTooOld(audit) => (*audit, String::from("snapshot too old")),
        Message::ReadPositions(audit, _) => (*audit, String::from("sequence numbers to read at")),
        Message::Execute(sequenced) => (
            sequenced.transfer.txn,
            format!(
                "sequence number {}, {}",
                sequenced.sequence,
                format_legs(&sequenced.transfer.legs)
            ),
        ),
        Message::ReadResult { txn, has_funds: true } => (*txn, String::from("sufficient funds")),
        Message::ReadResult { txn, has_funds: false } => (*txn, String::from("insufficient funds")),
        Message::QueryReadResult(txn) => (*txn, String::from("query read result")),
        Message::QueryUnfinished(_) => return String::from("which transfers are unfinished?"),
        Message::Unfinished(_) => return String::from("list of unfinished transfers"),
        Message::Counters(gossip) => {
            return format!(
                "counters: {} withdrawn, {} granted to the recipient",
                gossip.summary.withdrawn, gossip.counters.granted
            );
        }
        Message::Raft(message) => return raft::display::describe_message(message),
        Message::NewLeader(_) => return String::from("new group leader"),
    };
    let name = match message {
        Message::GetTimestamp(_, TimestampPurpose::Read)
        | Message::Timestamp { purpose: TimestampPurpose::Read, .. } => audit_name(txn),
        Message::Read(_)
        | Message::Sum(_)
        | Message::SnapshotTooOld(_)
        | Message::ReadPositions(..) => audit_name(txn),
        _ => txn_name(txn),
    };
    format!("{name}: {text}")
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::NextTransfer { .. } => "start next transfer",
        Timer::Retry { .. } => "retry backoff",
        Timer::ClientTimeout { .. } => "client timeout",
        Timer::CoordinatorTimeout(_) => "coordinator timeout",
        Timer::InDoubt(_) => "in-doubt timeout",
        Timer::Audit { .. } => "audit start or timeout",
        Timer::WakeWaiters => "wake lock waiters",
        Timer::Gossip => "gossip counters",
        Timer::Raft(timer) => raft::display::describe_timer(timer),
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::SetRate(rate) => describe_rate_change(*rate),
        Request::Transfer(transfer_legs) => format!("pay {}", format_legs(transfer_legs)),
        Request::SetPattern(_) => String::from("change the workload"),
        Request::Audit => String::from("audit all accounts"),
        Request::Resolve { commit: true } => String::from("commit all in-doubt transfers"),
        Request::Resolve { commit: false } => String::from("abort all in-doubt transfers"),
    }
}

/// Describes an event and picks its lane on the timeline. Most texts continue the name of the node,
/// as in `n1 prepares transfer 1.1`.
#[must_use]
pub fn event(event: &BankEvent, nodes: &NodeTable) -> EventDescription {
    let name = if event.is_transfer_event() { txn_name(event.txn) } else { audit_name(event.txn) };
    // The timeline's `Network` lane also holds routine events. `kind` is a short tag for the event.
    let (lane, kind, text) = match &event.kind {
        BankEventKind::Requested(transfer) => (
            TimelineLane::Network,
            "transfer-requested",
            format!("requests {name}: {}", format_legs(&transfer.legs)),
        ),
        BankEventKind::Prepared => (TimelineLane::Network, "prepared", format!("prepares {name}")),
        BankEventKind::Rejected(result) => {
            (TimelineLane::Network, "rejected", format!("{name}: answers {}", format_vote(*result)))
        }
        BankEventKind::InDoubt => (
            TimelineLane::Protocol,
            "in-doubt",
            format!("is in doubt about {name} and keeps its locks"),
        ),
        BankEventKind::Decided { commit: true } => {
            (TimelineLane::Network, "decided", format!("{name} is committed"))
        }
        BankEventKind::Decided { commit: false } => {
            (TimelineLane::Network, "abort-decided", format!("{name} is aborted"))
        }
        BankEventKind::Applied { delta, .. } => {
            (TimelineLane::Network, "applied", format!("applies {name}: {delta:+}"))
        }
        BankEventKind::Aborted => {
            (TimelineLane::Network, "rolled-back", format!("rolls back {name}"))
        }
        BankEventKind::Compensated { delta, .. } => {
            (TimelineLane::Protocol, "compensated", format!("compensates {name}: {delta:+}"))
        }
        BankEventKind::HeuristicDecision { commit } => {
            let verb = if *commit { "commits" } else { "aborts" };
            (
                TimelineLane::Protocol,
                "heuristic-decision",
                format!("an operator heuristically {verb} {name}"),
            )
        }
        BankEventKind::Abandoned => (
            TimelineLane::Operation,
            "abandoned",
            format!("{name}: not retried after the workload ended"),
        ),
        BankEventKind::NothingToResolve => (
            TimelineLane::Protocol,
            "nothing-to-resolve",
            String::from("has nothing to resolve: no transfer is prepared"),
        ),
        BankEventKind::NotLeader => (
            TimelineLane::Protocol,
            "not-leader",
            String::from("cannot resolve transfers: it does not lead its group"),
        ),
        BankEventKind::Completed(result, latency) => (
            TimelineLane::Operation,
            "completed",
            format!("{name}, after {latency}: {}", format_outcome(*result)),
        ),
        BankEventKind::AuditStarted => {
            (TimelineLane::Network, "audit-started", format!("begins {name}"))
        }
        BankEventKind::AuditRestarted => (
            TimelineLane::Network,
            "audit-restarted",
            format!("{name} restarts after finding a commit in its uncertainty interval"),
        ),
        BankEventKind::AuditCompleted(audit) => (
            TimelineLane::Operation,
            "audited",
            format!("{name}, after {}: total {}", audit.latency, audit.sum()),
        ),
        BankEventKind::AuditFailed => {
            (TimelineLane::Operation, "audit-failed", format!("{name} failed"))
        }
        BankEventKind::LockWait(holder) => {
            (TimelineLane::Network, "lock-wait", format!("{name} waits for {}", txn_name(*holder)))
        }
        BankEventKind::Sequenced(number) => {
            (TimelineLane::Network, "sequenced", format!("{name} gets sequence number {number}"))
        }
        BankEventKind::ShareChanged(summary) => {
            let text = format!(
                "holds a share of {}; known withdrawals total {}",
                summary.share,
                summary.withdrawn + summary.peers_withdrawn
            );
            (TimelineLane::Network, "share-changed", text)
        }
        BankEventKind::BecameLeader(takeover) => {
            // A shard's Raft group is identified by the node ID of its first replica.
            let text = format!(
                "leads the group of {} in term {}",
                nodes.name(takeover.group),
                takeover.term
            );
            (TimelineLane::Protocol, "leader-elected", text)
        }
    };
    EventDescription::new(lane, kind, text)
}

/// The keyword by which a scenario's `when` statement reacts to the event, and the node concerned.
#[must_use]
pub fn trigger(event: &BankEvent, node: NodeId) -> Option<Trigger> {
    let keyword = match event.kind {
        BankEventKind::Prepared => "prepared",
        BankEventKind::InDoubt => "in-doubt",
        BankEventKind::Decided { commit: true } => "decided",
        BankEventKind::Applied { .. } => "applied",
        BankEventKind::Compensated { .. } => "compensated",
        BankEventKind::HeuristicDecision { .. } => "resolved",
        BankEventKind::AuditCompleted(_) => "audited",
        _ => return None,
    };
    Some(Trigger { keyword, node })
}

/// Whether and how the page's timeline marks the event. `LabelledWithNode` names the node in the
/// label. `RejectedCommand` marks a refused operator command, not a "no" vote.
#[must_use]
pub fn marker(event: &BankEvent) -> TimelineMarker {
    match event.kind {
        BankEventKind::InDoubt
        | BankEventKind::Compensated { .. }
        | BankEventKind::HeuristicDecision { .. } => TimelineMarker::LabelledWithNode,
        // Mark failovers, but not the initial election.
        BankEventKind::BecameLeader(ref takeover) if takeover.term > 1 => {
            TimelineMarker::LabelledWithNode
        }
        BankEventKind::NothingToResolve | BankEventKind::NotLeader => {
            TimelineMarker::RejectedCommand
        }
        _ => TimelineMarker::Hidden,
    }
}
