//! Summarizes recent transfers and the whole bank in sentences, for the UI. A transfer gets one
//! *lane* per participant, such as "voted yes; prepared for 2 ms, then committed". `inspect.rs`
//! builds these views from the recorded events, and the crate root defines the terms.

use super::display;
use super::inspect::{BankView, SharedAccountView};
use crate::check::metrics::{BankMetrics, TimelineStep, TransferTimeline};
use crate::system::message::{AttemptId, BankEventKind, TransferOutcome};
use crate::system::protocol::Protocol;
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
    pub payment: display::Payment,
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

/// How far one shard has come with a transfer. A `Duration` is the time for which the shard held
/// the transfer's locks, or has held them so far.
#[derive(Clone, Copy, Debug)]
enum LaneState {
    NotStarted,
    /// The shard waits for a lock that the given transfer holds.
    WaitingForLock(AttemptId),
    /// The wait is over, but the shard has not taken the lock.
    WaitedForLock(AttemptId),
    Rejected(TransferOutcome),
    Locked(Duration),
    /// The shard still holds the locks, and has timed out waiting for the outcome.
    InDoubt(Duration),
    Committed(Duration),
    Aborted(Duration),
    /// The shard is a Raft group whose leader released the locks, but was replaced before it could
    /// trace the outcome.
    ResolvedDuringFailover,
    /// The shard crashed before it traced an outcome, and its disk does not hold the locks.
    UnlockedInCrash,
    /// The shard applied its part in one step, as in a saga.
    AppliedWithoutLocks,
    /// The shard applied a saga's step and later undid it.
    Compensated,
}

impl LaneState {
    /// Derives the state as of `now` from one shard's `steps`.
    fn from_steps(steps: &[&TimelineStep], now: Time) -> Self {
        let rejection = steps.iter().find_map(|step| match step.kind {
            BankEventKind::Rejected(reason) => Some(reason),
            _ => None,
        });
        if let Some(reason) = rejection {
            return Self::Rejected(reason);
        }
        match last_time_of(steps, |kind| matches!(kind, BankEventKind::Prepared)) {
            Some(locked_at) => Self::after_locking(steps, locked_at, now),
            None => Self::without_locks(steps),
        }
    }

    /// The state of a shard that took the transfer's locks at `locked_at`.
    fn after_locking(steps: &[&TimelineStep], locked_at: Time, now: Time) -> Self {
        let applied_at = last_time_of(steps, |kind| matches!(kind, BankEventKind::Applied { .. }));
        let aborted_at = last_time_of(steps, |kind| matches!(kind, BankEventKind::Aborted));
        // A failover is among a transfer's steps only if the new leader no longer holds its locks.
        let was_released_in_failover =
            steps.iter().any(|step| matches!(step.kind, BankEventKind::BecameLeader(_)));
        if let Some(applied_at) = applied_at {
            Self::Committed(applied_at.since(locked_at))
        } else if let Some(aborted_at) = aborted_at {
            Self::Aborted(aborted_at.since(locked_at))
        } else if was_released_in_failover {
            Self::ResolvedDuringFailover
        } else if was_in_doubt(steps) {
            Self::InDoubt(now.since(locked_at))
        } else {
            Self::Locked(now.since(locked_at))
        }
    }

    /// The state of a shard that has never held the transfer's locks.
    fn without_locks(steps: &[&TimelineStep]) -> Self {
        if steps.iter().any(|step| matches!(step.kind, BankEventKind::Compensated { .. })) {
            return Self::Compensated;
        }
        if steps.iter().any(|step| matches!(step.kind, BankEventKind::Applied { .. })) {
            return Self::AppliedWithoutLocks;
        }
        let lock_holder = steps.iter().rev().find_map(|step| match step.kind {
            BankEventKind::LockWait(holder) => Some(holder),
            _ => None,
        });
        lock_holder.map_or(Self::NotStarted, Self::WaitingForLock)
    }

    /// The wording for all protocols but Calvin. Taking the locks amounts to a yes vote.
    fn describe(self) -> String {
        match self {
            Self::NotStarted => String::from("no request received yet"),
            Self::WaitingForLock(holder) => {
                format!("waiting for a lock held by {}", display::txn_name(holder))
            }
            Self::WaitedForLock(holder) => {
                format!("waited for a lock held by {}", display::txn_name(holder))
            }
            // A saga step or a one-phase commit can be rejected too, without any vote.
            Self::Rejected(reason) => format!("answered {}", display::format_vote(reason)),
            Self::Locked(held) => format!("voted yes; prepared for {held} so far"),
            Self::InDoubt(held) => format!("voted yes; in doubt, prepared for {held} so far"),
            Self::Committed(held) => format!("voted yes; prepared for {held}, then committed"),
            Self::Aborted(held) => format!("voted yes; prepared for {held}, then aborted"),
            Self::ResolvedDuringFailover => String::from("voted yes; resolved during failover"),
            Self::UnlockedInCrash => String::from("no longer locked after a crash"),
            Self::AppliedWithoutLocks => String::from("applied without locking"),
            Self::Compensated => String::from("applied, then compensated"),
        }
    }

    /// The wording for Calvin, in which nobody votes. A sequencer orders the transfers, and each
    /// shard computes the outcome itself. A shard holds its locks only until it has the *read
    /// results* of the paying shards, which say whether their accounts have the funds.
    fn describe_calvin(self, is_sequenced: bool) -> String {
        match self {
            Self::NotStarted | Self::WaitingForLock(_) if is_sequenced => {
                String::from("sequenced, not yet executed")
            }
            Self::Rejected(reason) => String::from(display::format_outcome(reason)),
            Self::Locked(held) | Self::InDoubt(held) => {
                format!("waiting for read results, locked for {held} so far")
            }
            Self::Committed(Duration::ZERO) => String::from("applied in sequence order"),
            Self::Committed(held) => format!("locked for {held}, then applied in sequence order"),
            Self::Aborted(held) => format!("locked for {held}, then aborted"),
            Self::ResolvedDuringFailover => String::from("resolved during failover"),
            Self::NotStarted
            | Self::WaitingForLock(_)
            | Self::WaitedForLock(_)
            | Self::UnlockedInCrash
            | Self::AppliedWithoutLocks
            | Self::Compensated => self.describe(),
        }
    }
}

fn last_time_of(steps: &[&TimelineStep], is_match: fn(&BankEventKind) -> bool) -> Option<Time> {
    steps.iter().rfind(|step| is_match(&step.kind)).map(|step| step.at)
}

fn was_in_doubt(steps: &[&TimelineStep]) -> bool {
    steps.iter().any(|step| step.kind == BankEventKind::InDoubt)
}

/// Summarizes what the shard `node` has done with the transfer, as of `now`.
fn lane(
    timeline: &TransferTimeline,
    metrics: &BankMetrics,
    protocol: Protocol,
    node: NodeId,
    now: Time,
    nodes: &NodeTable,
) -> ParticipantLane {
    let steps: Vec<&TimelineStep> =
        timeline.steps.iter().filter(|step| step.node == node).collect();
    // A shard traces nothing when it drops an aborted waiter, or when a crash ends a lock.
    let txn = timeline.transfer.txn;
    let state = match LaneState::from_steps(&steps, now) {
        LaneState::WaitingForLock(holder) if !metrics.waits_for.is_waiting(txn, node) => {
            LaneState::WaitedForLock(holder)
        }
        LaneState::Locked(_) | LaneState::InDoubt(_) if !metrics.holds_lock(txn, node) => {
            LaneState::UnlockedInCrash
        }
        state => state,
    };
    let summary = if protocol == Protocol::Calvin {
        let is_sequenced =
            timeline.steps.iter().any(|step| matches!(step.kind, BankEventKind::Sequenced(_)));
        state.describe_calvin(is_sequenced)
    } else {
        state.describe()
    };
    ParticipantLane { name: nodes.name(node), was_in_doubt: was_in_doubt(&steps), summary }
}

impl TransferView {
    /// Builds the view as of `now`, with a lane for each of the participating `shards`.
    #[must_use]
    pub fn from_timeline(
        timeline: &TransferTimeline,
        metrics: &BankMetrics,
        protocol: Protocol,
        shards: &[NodeId],
        now: Time,
        nodes: &NodeTable,
    ) -> Self {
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
        let lanes: Vec<ParticipantLane> = shards
            .iter()
            .map(|shard| lane(timeline, metrics, protocol, *shard, now, nodes))
            .collect();
        Self {
            name: display::txn_name(timeline.transfer.txn),
            payment: display::Payment::new(&timeline.transfer.legs),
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
        let accounts_are = |count: usize| match count {
            1 => String::from("1 account is"),
            _ => format!("{count} accounts are"),
        };
        let lock_summary = match (locked, in_doubt) {
            (0, _) => String::from("No account is locked."),
            (count, 0) => format!("{} locked.", accounts_are(count)),
            (count, in_doubt) if count == in_doubt => {
                format!("{} locked and in doubt.", accounts_are(count))
            }
            (count, in_doubt) => format!("{} locked, {in_doubt} in doubt.", accounts_are(count)),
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
