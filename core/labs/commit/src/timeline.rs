//! Summarizes recent transfers and the whole bank in sentences, for the UI. A transfer gets one
//! *lane* per participant, such as "voted yes; prepared for 2 ms, then committed". `inspect.rs`
//! builds these views from the recorded events, and the crate root defines the terms.

use super::display;
use super::inspect::{BankView, SharedAccountView};
use super::message::{BankEventKind, TransferOutcome};
use super::metrics::TransferTimeline;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, NodeId, NodeTable, Time};

/// The status of an attempt, as far as its client knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum TransferStatus {
    InFlight,
    Committed,
    Aborted,
    /// The client timed out, so the attempt may or may not have committed.
    Unknown,
}

/// One attempt at a transfer, as the list of recent transfers shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TransferView {
    pub name: String,
    /// The payment, such as `30 from 1 to 2`.
    pub description: String,
    pub status: TransferStatus,
    /// The client's outcome and how long it took.
    pub summary: String,
    pub lanes: Vec<ParticipantLane>,
}

/// What one shard has done with a transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ParticipantLane {
    /// The name of the shard.
    pub name: String,
    pub was_in_doubt: bool,
    pub summary: String,
}

/// Summarizes the events of `node`. Times are measured from `start`, when the attempt began.
fn lane(
    timeline: &TransferTimeline,
    node: NodeId,
    start: Time,
    now: Time,
    nodes: &NodeTable,
) -> ParticipantLane {
    let node_steps = || timeline.steps.iter().filter(|step| step.node == node);
    let last_time_of = |predicate: fn(&BankEventKind) -> bool| {
        node_steps().rfind(|step| predicate(&step.kind)).map(|step| step.at.since(start))
    };
    let prepared_at = last_time_of(|kind| matches!(kind, BankEventKind::Prepared));
    let applied_at = last_time_of(|kind| matches!(kind, BankEventKind::Applied { .. }));
    let aborted_at = last_time_of(|kind| matches!(kind, BankEventKind::Aborted));
    let compensated_at = last_time_of(|kind| matches!(kind, BankEventKind::Compensated { .. }));
    let was_in_doubt = last_time_of(|kind| matches!(kind, BankEventKind::InDoubt)).is_some();
    let rejection = node_steps().find_map(|step| match step.kind {
        BankEventKind::Rejected(reason) => Some(reason),
        _ => None,
    });
    let failover_at = last_time_of(|kind| matches!(kind, BankEventKind::BecameLeader(_)));
    let lock_holder = node_steps().rev().find_map(|step| match step.kind {
        BankEventKind::LockWait(holder) => Some(holder),
        _ => None,
    });
    // Under Calvin, a sequencer orders transfers, and shards execute them without voting.
    let is_sequenced =
        timeline.steps.iter().any(|step| matches!(step.kind, BankEventKind::Sequenced(_)));
    // A participant may be a Raft group. Its failover is recorded among this transfer's steps only
    // if the new leader no longer holds the transfer's locks, so the failover ends the interval.
    let until = applied_at.or(aborted_at).or(failover_at).unwrap_or_else(|| now.since(start));
    let locked_for = prepared_at.map(|from| Duration(until.0.saturating_sub(from.0)));
    let summary = match (rejection, locked_for) {
        (Some(reason), _) => format!("voted {}", display::format_vote(reason)),
        // Calvin can lock and apply in the same instant.
        (None, Some(Duration::ZERO)) if applied_at.is_some() => {
            String::from("applied in sequence order")
        }
        (None, Some(locked_for)) if applied_at.is_some() => {
            format!("voted yes; prepared for {locked_for}, then committed")
        }
        (None, Some(locked_for)) if aborted_at.is_some() => {
            format!("voted yes; prepared for {locked_for}, then aborted")
        }
        (None, Some(_)) if failover_at.is_some() => {
            String::from("voted yes; resolved during failover")
        }
        (None, Some(locked_for)) if was_in_doubt => {
            format!("voted yes; in doubt, prepared for {locked_for} so far")
        }
        (None, Some(locked_for)) => format!("voted yes; prepared for {locked_for} so far"),
        (None, None) if compensated_at.is_some() => String::from("applied, then compensated"),
        (None, None) if applied_at.is_some() => String::from("applied without locking"),
        (None, None) if is_sequenced => String::from("sequenced, not yet executed"),
        (None, None) => match lock_holder {
            Some(holder) => format!("waiting for a lock held by {}", display::txn_name(holder)),
            None => String::from("no request received yet"),
        },
    };
    ParticipantLane { name: nodes.name(node), was_in_doubt, summary }
}

impl TransferView {
    /// Builds the view as of `now`, with a lane for each of the participating `shards`.
    #[must_use]
    pub fn from_timeline(
        timeline: &TransferTimeline,
        shards: &[NodeId],
        now: Time,
        nodes: &NodeTable,
    ) -> Self {
        let start = timeline.steps.first().map_or(now, |step| step.at);
        let completion = timeline.steps.iter().find_map(|step| match step.kind {
            BankEventKind::Completed(outcome, duration) => Some((outcome, duration)),
            _ => None,
        });
        let status = match completion {
            None => TransferStatus::InFlight,
            Some((TransferOutcome::Committed, _)) => TransferStatus::Committed,
            Some((TransferOutcome::Unknown, _)) => TransferStatus::Unknown,
            Some(_) => TransferStatus::Aborted,
        };
        let summary = match completion {
            None => String::from("in flight"),
            Some((outcome, duration)) => {
                format!("{} after {duration}", display::format_outcome(outcome))
            }
        };
        let lanes: Vec<ParticipantLane> =
            shards.iter().map(|shard| lane(timeline, *shard, start, now, nodes)).collect();
        Self {
            name: display::txn_name(timeline.transfer.txn),
            description: display::format_legs(&timeline.transfer.legs),
            status,
            summary,
            lanes,
        }
    }
}

/// The result of the last audit, in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditSummary {
    pub text: String,
    /// Whether the audit found the bank's initial total.
    pub is_consistent: bool,
}

impl BankView {
    /// A sentence or two on the bank's locks and on any error in its total.
    #[must_use]
    pub fn summary(&self) -> String {
        let accounts = || self.shards.iter().flat_map(|shard| &shard.accounts);
        let locked = accounts().filter(|account| account.locked_for.is_some()).count();
        let in_doubt = accounts().filter(|account| account.in_doubt).count();
        let imbalance = match self.observed_total - self.initial_total {
            0 => String::new(),
            surplus if surplus > 0 => format!(" The observed total is {surplus} too high."),
            deficit => format!(" The observed total is {} too low.", -deficit),
        };
        let lock_summary = match (locked, in_doubt) {
            (0, _) => String::from("No account is locked."),
            (count, 0) => format!("Locked accounts: {count}."),
            (count, in_doubt) => format!("Locked accounts: {count}, of which {in_doubt} in doubt."),
        };
        // A deadlock matters most. A bank with a shared account takes no locks, so its summary says
        // how far the least informed shard is behind instead.
        match (&self.deadlocked_transfers, self.shared_account) {
            (Some([one, other]), _) => format!("Deadlock: {one} and {other} wait for each other."),
            (_, Some(SharedAccountView { balance, unseen_withdrawals: 0 })) => {
                format!("Account 1 holds {balance}; all shards agree.{imbalance}")
            }
            (_, Some(SharedAccountView { balance, unseen_withdrawals })) => {
                format!(
                    "Account 1 holds {balance}; a shard overestimates it by {unseen_withdrawals}.{imbalance}"
                )
            }
            (None, None) => format!("{lock_summary}{imbalance}"),
        }
    }

    /// `None` until an audit has completed.
    #[must_use]
    pub fn audit_summary(&self) -> Option<AuditSummary> {
        let subtotals: Vec<String> = self.audit_subtotals.iter().map(ToString::to_string).collect();
        let (sum, total) = (self.audit_subtotals.iter().sum::<i64>(), self.initial_total);
        let mismatch = if sum == total { String::new() } else { format!(", not {total}") };
        let text = format!("The last audit found {} = {sum}{mismatch}.", subtotals.join(" + "));
        (!subtotals.is_empty()).then_some(AuditSummary { text, is_consistent: sum == total })
    }
}
