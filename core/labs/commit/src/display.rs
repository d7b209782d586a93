//! Human-readable descriptions of messages, timers and trace events.

use super::message::{AttemptId, BankEventKind, Leg, TimestampPurpose, TransferOutcome};
use super::migration::AccountLocation;
use super::snapshot::LATEST;
use super::{BankEvent, Message, Request, Timer};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft as raft;

#[must_use]
pub fn txn_name(txn: AttemptId) -> String {
    let keyword = if txn.is_migration() { "relocation" } else { "transfer" };
    format!("{keyword} {}.{}", txn.client % AttemptId::FIRST_MIGRATION_CLIENT + 1, txn.attempt)
}

#[must_use]
pub fn audit_name(audit: AttemptId) -> String {
    format!("audit {}.{}", audit.client + 1, audit.attempt)
}

/// Formats legs as, for example, `10 from 3 to 7`.
#[must_use]
pub fn legs(legs: &[Leg]) -> String {
    if let [Leg { account, location: AccountLocation::Outgoing(_, to), .. }, ..] = *legs {
        return format!("account {} to n{}", account + 1, u32::from(to) + 1);
    }
    let names = |predicate: fn(&&Leg) -> bool| -> Vec<String> {
        legs.iter().filter(predicate).map(|leg| (leg.account + 1).to_string()).collect()
    };
    let amount: i64 = legs.iter().filter(|leg| leg.delta > 0).map(|leg| leg.delta).sum();
    let (from, to) = (names(|leg| leg.delta < 0), names(|leg| leg.delta > 0));
    match (from.is_empty(), to.is_empty()) {
        (false, false) => format!("{amount} from {} to {}", from.join(" and "), to.join(" and ")),
        (true, _) => format!("{amount} to {}", to.join(" and ")),
        (false, true) => {
            let debited: i64 = legs.iter().map(|leg| -leg.delta).sum();
            format!("{debited} from {}", from.join(" and "))
        }
    }
}

#[must_use]
pub fn outcome(outcome: TransferOutcome) -> &'static str {
    match outcome {
        TransferOutcome::Committed => "committed",
        TransferOutcome::Conflict => "aborted, as an account was locked or had changed",
        TransferOutcome::InsufficientFunds => "aborted, as there is not enough money",
        TransferOutcome::Expired => "aborted, as a shard was silent for too long",
        TransferOutcome::Unknown => "no answer",
        TransferOutcome::CoordinatorRestarted => "aborted, as the coordinator has fallen since",
        TransferOutcome::ClockAhead => "aborted, as its timestamp is too far ahead to wait for",
        TransferOutcome::AccountMissing => "aborted, as a shard knows nothing of an account",
        TransferOutcome::AccountMoved => "aborted, as an account has gone to another shard",
    }
}

fn vote(outcome: TransferOutcome) -> &'static str {
    match outcome {
        TransferOutcome::Committed => "yes",
        TransferOutcome::Conflict => "no, an account is locked or has changed",
        TransferOutcome::InsufficientFunds => "no, there is not enough money",
        TransferOutcome::AccountMissing => "no, I know nothing of an account",
        TransferOutcome::AccountMoved => "no, an account has gone to another shard",
        TransferOutcome::Expired
        | TransferOutcome::Unknown
        | TransferOutcome::CoordinatorRestarted
        | TransferOutcome::ClockAhead => "no, that comes too late",
    }
}

fn prepare_request(branch_legs: &[Leg]) -> String {
    match *branch_legs {
        [Leg { account, location: AccountLocation::Incoming(_), delta }] => {
            format!("can you take account {}, with {delta}?", account + 1)
        }
        [leg] if leg.destination().is_some() => format!("can you give {}?", legs(branch_legs)),
        [Leg { account, location: AccountLocation::Outgoing(..), .. }] => {
            format!("do you have account {}?", account + 1)
        }
        _ => format!("can you do {}?", legs(branch_legs)),
    }
}

#[must_use]
pub fn message(message: &Message, _: &NodeTable) -> String {
    let (txn, text) = match message {
        Message::Transfer(transfer, _) => (transfer.txn, format!("move {}", legs(&transfer.legs))),
        Message::Response(txn, result, _) => (*txn, String::from(outcome(*result))),
        Message::Prepare(branch) => (branch.txn, prepare_request(&branch.legs)),
        Message::Vote(txn, result) => (*txn, String::from(vote(*result))),
        Message::Decision(txn, true, _) => (*txn, String::from("commit")),
        Message::Decision(txn, false, _) => (*txn, String::from("abort")),
        Message::Ack(txn, true) => (*txn, String::from("done")),
        Message::Ack(txn, false) => (*txn, String::from("too late, it was aborted")),
        Message::QueryOutcome(txn) => (*txn, String::from("how did it end?")),
        Message::GetTimestamp(txn, _) => (*txn, String::from("a timestamp, please")),
        Message::Timestamp(txn, timestamp, _) => (*txn, format!("timestamp {timestamp}")),
        Message::ExecuteStep(branch) => (branch.txn, format!("do {}", legs(&branch.legs))),
        Message::Compensate(branch) => (branch.txn, format!("undo {}", legs(&branch.legs))),
        Message::StepResult((txn, _), result) => (*txn, String::from(vote(*result))),
        Message::QueryVote(txn) => (*txn, String::from("have you promised your part?")),
        Message::Compensated((txn, _)) => (*txn, String::from("undone")),
        Message::VoteAt(txn, result, timestamp) => {
            (*txn, format!("{}; timestamp {timestamp}", vote(*result)))
        }
        Message::MigrationVote(txn, balance, _) => (*txn, format!("yes; it has {balance}")),
        Message::Redirect(txn, account, to) => {
            (*txn, format!("account {} has gone to n{}", account + 1, u32::from(*to) + 1))
        }
        Message::Read(it) if it.read_ts == LATEST => (it.audit, String::from("what do you have?")),
        Message::Read(it) => (it.audit, format!("what did you have at timestamp {}?", it.read_ts)),
        Message::Sum(it) if it.1.uncertain_ts == 0 => (it.0.audit, it.1.sum.to_string()),
        Message::Sum(it) => (it.0.audit, format!("a commit at {} is uncertain", it.1.uncertain_ts)),
        Message::SnapshotTooOld(audit) => (*audit, String::from("that is too long ago")),
        Message::ReadPositions(audit, _) => (*audit, String::from("its place in the order")),
        Message::Execute(it) => {
            (it.transfer.txn, format!("number {} is {}", it.sequence, legs(&it.transfer.legs)))
        }
        Message::ReadResult(txn, true) => (*txn, String::from("there is enough money")),
        Message::ReadResult(txn, false) => (*txn, String::from("there is not enough money")),
        Message::QueryReadResult(txn) => (*txn, String::from("is there enough money?")),
        Message::Counters(it) => {
            return format!("I have paid out {}, and granted you {}", it.0.withdrawn, it.1.granted);
        }
        Message::Raft(message) => return raft::display::message(message),
        Message::NewLeader(_) => return String::from("I lead my group now"),
    };
    let name = match message {
        Message::GetTimestamp(_, TimestampPurpose::Read)
        | Message::Timestamp(_, _, TimestampPurpose::Read) => audit_name(txn),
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
        Timer::NextTransfer(AttemptId::FIRST_MIGRATION_CLIENT..) => "a client begins a relocation",
        Timer::NextTransfer(_) => "a client begins a transfer",
        Timer::Retry(_) => "a client tries again",
        Timer::ClientTimeout(_) => "a client waits no longer",
        Timer::CoordinatorTimeout(_) => "the coordinator waits no longer",
        Timer::InDoubt(_) => "a shard has heard no decision",
        Timer::Audit(_) => "an auditor waits no longer",
        Timer::WakeWaiters => "a lock was let go",
        Timer::Gossip => "a shard tells the others its counters",
        Timer::Raft(timer) => raft::display::timer(timer),
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Transfer(all) => format!("move {}", legs(all)),
        Request::Audit => String::from("add up all accounts"),
        Request::Resolve(true) => String::from("commit all that is in doubt"),
        Request::Resolve(false) => String::from("abort all that is in doubt"),
    }
}

#[must_use]
pub fn event(event: &BankEvent, nodes: &NodeTable) -> EventDescription {
    let name = if event.is_transfer_event() { txn_name(event.txn) } else { audit_name(event.txn) };
    let (lane, kind, text) = match &event.kind {
        BankEventKind::Requested(transfer) => {
            (TimelineLane::Network, "wanted", format!("wants {name}: {}", legs(&transfer.legs)))
        }
        BankEventKind::Prepared => {
            (TimelineLane::Network, "prepared", format!("promises its part of {name}"))
        }
        BankEventKind::Rejected(result) => {
            (TimelineLane::Network, "refused", format!("{name}: {}", vote(*result)))
        }
        BankEventKind::InDoubt => (
            TimelineLane::Protocol,
            "in-doubt",
            format!("is in doubt about {name} and keeps its locks"),
        ),
        BankEventKind::Decided(true) => {
            (TimelineLane::Network, "decided", format!("{name} is committed"))
        }
        BankEventKind::Decided(false) => {
            (TimelineLane::Network, "gave-up", format!("{name} is aborted"))
        }
        BankEventKind::Applied(delta, _) => {
            (TimelineLane::Network, "applied", format!("has done its part of {name}: {delta:+}"))
        }
        BankEventKind::Aborted => {
            (TimelineLane::Network, "dropped", format!("gives up its part of {name}"))
        }
        BankEventKind::Compensated(delta, _) => {
            (TimelineLane::Protocol, "undone", format!("undoes its part of {name}: {delta:+}"))
        }
        BankEventKind::HeuristicDecision(commit) => {
            let result = if *commit { "commits" } else { "aborts" };
            (TimelineLane::Protocol, "by-hand", format!("an operator {result} {name} here"))
        }
        BankEventKind::NothingToResolve => (
            TimelineLane::Protocol,
            "no-doubt",
            String::from("has nothing to resolve: no transfer holds a lock here"),
        ),
        BankEventKind::Completed(result, latency) => (
            TimelineLane::Operation,
            "heard",
            format!("{name}, after {latency}: {}", outcome(*result)),
        ),
        BankEventKind::AuditStarted => {
            (TimelineLane::Network, "auditing", format!("begins {name}"))
        }
        BankEventKind::AuditRestarted => (
            TimelineLane::Network,
            "uncertain",
            format!("{name} meets an uncertain commit and reads again"),
        ),
        BankEventKind::AuditCompleted(it) => (
            TimelineLane::Operation,
            "audited",
            format!("{name}, after {}: {} in all", it.latency, it.sum()),
        ),
        BankEventKind::AuditFailed => {
            (TimelineLane::Operation, "unaudited", format!("{name} has failed"))
        }
        BankEventKind::LockWait(holder) => (
            TimelineLane::Network,
            "lock-wait",
            format!("{name} waits for {}", self::txn_name(*holder)),
        ),
        BankEventKind::Sequenced(number) => {
            (TimelineLane::Network, "sequenced", format!("{name} is number {number}"))
        }
        BankEventKind::ShareChanged(it) => {
            let text = format!(
                "has a share of {}, and knows of {} paid out",
                it.share,
                it.withdrawn + it.peers_withdrawn
            );
            (TimelineLane::Network, "tallied", text)
        }
        BankEventKind::BecameLeader(it) => {
            let text = format!("leads the group of {} in term {}", nodes.name(it.group), it.term);
            (TimelineLane::Protocol, "took-over", text)
        }
    };
    EventDescription::new(lane, kind, text)
}

/// The `when` keyword that an event triggers, and the node it concerns.
#[must_use]
pub fn trigger(event: &BankEvent, node: NodeId) -> Option<(&'static str, NodeId)> {
    let keyword = match event.kind {
        BankEventKind::Prepared => "prepared",
        BankEventKind::InDoubt => "in-doubt",
        BankEventKind::Decided(true) => "decided",
        BankEventKind::Applied(..) => "applied",
        BankEventKind::Compensated(..) => "undone",
        BankEventKind::AuditCompleted(_) => "audited",
        _ => return None,
    };
    Some((keyword, node))
}

#[must_use]
pub fn marker(event: &BankEvent) -> TimelineMarker {
    match event.kind {
        BankEventKind::InDoubt
        | BankEventKind::Compensated(..)
        | BankEventKind::HeuristicDecision(_) => TimelineMarker::WithNode,
        BankEventKind::BecameLeader(ref it) if it.term > 1 => TimelineMarker::WithNode,
        BankEventKind::NothingToResolve => TimelineMarker::Rejected,
        _ => TimelineMarker::Hidden,
    }
}
