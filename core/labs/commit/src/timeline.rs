//! Timeline view of a transfer, with one lane per participant. Times are relative to the transfer's
//! start.

use super::display;
use super::fact::BankView;
use super::message::{BankEventKind, TransferOutcome};
use super::metrics::TransferTimeline;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, NodeId, NodeTable, Time};

/// The status as known to the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum TransferStatus {
    InFlight,
    Committed,
    Aborted,
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TransferView {
    pub name: String,
    pub description: String,
    pub state: TransferStatus,
    pub summary: String,
    /// Time until the last participant finished, or until now.
    pub duration: Duration,
    pub decided: Option<Duration>,
    pub lanes: Vec<ParticipantLane>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ParticipantLane {
    pub name: String,
    /// The interval in which locks were held; ends now if they still are.
    pub locked: Option<(Duration, Duration)>,
    /// When the branch was compensated, or else applied.
    pub applied_at: Option<Duration>,
    pub was_in_doubt: bool,
    pub summary: String,
}

fn lane(
    timeline: &TransferTimeline,
    node: NodeId,
    start: Time,
    now: Time,
    nodes: &NodeTable,
) -> ParticipantLane {
    let node_steps = || timeline.steps.iter().filter(|step| step.2 == node);
    let time_of = |predicate: fn(&BankEventKind) -> bool| {
        node_steps().rfind(|step| predicate(&step.3)).map(|step| step.0.since(start))
    };
    let prepared = time_of(|kind| matches!(kind, BankEventKind::Prepared));
    let applied = time_of(|kind| matches!(kind, BankEventKind::Applied(..)));
    let aborted = time_of(|kind| matches!(kind, BankEventKind::Aborted));
    let compensated = time_of(|kind| matches!(kind, BankEventKind::Compensated(..)));
    let was_in_doubt = time_of(|kind| matches!(kind, BankEventKind::InDoubt)).is_some();
    let rejection = node_steps().find_map(|step| match step.3 {
        BankEventKind::Rejected(reason) => Some(reason),
        _ => None,
    });
    let taken_over = time_of(|kind| matches!(kind, BankEventKind::BecameLeader(_)));
    let holder = node_steps().rev().find_map(|step| match step.3 {
        BankEventKind::LockWait(holder) => Some(holder),
        _ => None,
    });
    let is_sequenced =
        timeline.steps.iter().any(|step| matches!(step.3, BankEventKind::Sequenced(_)));
    let until = applied.or(aborted).or(taken_over).unwrap_or_else(|| now.since(start));
    let locked = prepared.map(|from| (from, until));
    let locked_for = locked.map(|(from, until)| Duration(until.0.saturating_sub(from.0)));
    let summary = match (rejection, locked_for) {
        (Some(TransferOutcome::Conflict), _) => {
            String::from("no: an account was locked, or had changed")
        }
        (Some(TransferOutcome::InsufficientFunds), _) => {
            String::from("no: there was not enough money")
        }
        (Some(TransferOutcome::AccountMissing), _) => {
            String::from("no: it knew nothing of an account")
        }
        (Some(TransferOutcome::AccountMoved), _) => {
            String::from("no: an account had gone to another shard")
        }
        (Some(_), _) => String::from("no: it came too late"),
        (None, Some(Duration::ZERO)) if applied.is_some() => String::from("done in its turn"),
        (None, Some(locked_for)) if applied.is_some() => {
            format!("yes; locked for {locked_for}, then done")
        }
        (None, Some(locked_for)) if aborted.is_some() => {
            format!("yes; locked for {locked_for}, then given up")
        }
        (None, Some(_)) if taken_over.is_some() => String::from("yes; a new leader found it ended"),
        (None, Some(locked_for)) if was_in_doubt => {
            format!("yes; in doubt, locked for {locked_for} so far")
        }
        (None, Some(locked_for)) => format!("yes; locked for {locked_for} so far"),
        (None, None) if compensated.is_some() => String::from("done, then undone"),
        (None, None) if applied.is_some() => String::from("done, without a lock"),
        (None, None) if is_sequenced => String::from("ordered, and not run yet"),
        (None, None) => match holder {
            Some(holder) => format!("in line behind {}", display::txn_name(holder)),
            None => String::from("not asked yet"),
        },
    };
    ParticipantLane {
        name: nodes.name(node),
        locked,
        applied_at: compensated.or(applied),
        was_in_doubt,
        summary,
    }
}

impl TransferView {
    #[must_use]
    pub fn from_timeline(
        timeline: &TransferTimeline,
        shards: &[NodeId],
        now: Time,
        nodes: &NodeTable,
    ) -> Self {
        let start = timeline.steps.first().map_or(now, |step| step.0);
        let ended = timeline.steps.iter().find_map(|step| match step.3 {
            BankEventKind::Completed(end, duration) => Some((end, duration)),
            _ => None,
        });
        let state = match ended {
            None => TransferStatus::InFlight,
            Some((TransferOutcome::Committed, _)) => TransferStatus::Committed,
            Some((TransferOutcome::Unknown, _)) => TransferStatus::Unknown,
            Some(_) => TransferStatus::Aborted,
        };
        let summary = match ended {
            None => String::from("on its way"),
            Some((TransferOutcome::Committed, duration)) => {
                format!("{} after {duration}", display::outcome(TransferOutcome::Committed))
            }
            Some((end, duration)) => format!("{} (after {duration})", display::outcome(end)),
        };
        let decided =
            timeline.steps.iter().find(|step| matches!(step.3, BankEventKind::Decided(_)));
        let lanes: Vec<ParticipantLane> =
            shards.iter().map(|shard| lane(timeline, *shard, start, now, nodes)).collect();
        let is_open = |lane: &ParticipantLane| {
            lane.locked.is_some_and(|(_, until)| until == now.since(start))
                && lane.applied_at.is_none()
        };
        let last = timeline.steps.last().map_or(now, |step| step.0);
        let end =
            if lanes.iter().any(is_open) || state == TransferStatus::InFlight { now } else { last };
        Self {
            name: display::txn_name(timeline.transfer.txn),
            description: display::legs(&timeline.transfer.legs),
            state,
            summary,
            duration: end.since(start),
            decided: decided.map(|step| step.0.since(start)),
            lanes,
        }
    }
}

impl BankView {
    #[must_use]
    pub fn summary(&self) -> String {
        let accounts = || self.shards.iter().flat_map(|shard| &shard.accounts);
        let locked = accounts().filter(|account| account.locked_for.is_some()).count();
        let in_doubt = accounts().filter(|account| account.in_doubt).count();
        let imbalance = match self.observed_total - self.total {
            0 => String::new(),
            more if more > 0 => format!(" Whoever adds them up now finds {more} too much."),
            less => format!(" Whoever adds them up now misses {}.", -less),
        };
        let lock_summary = match (locked, in_doubt) {
            (0, _) => String::from("No account is locked."),
            (count, 0) => format!("Locked accounts: {count}."),
            (count, in_doubt) => format!("Locked accounts: {count}, of which {in_doubt} in doubt."),
        };
        match (&self.deadlock, self.stock) {
            (Some([one, other]), _) => format!("Deadlock: {one} and {other} wait for each other."),
            (_, Some((left, 0))) => {
                format!("Account 1 has {left} in all, as every shard knows.{imbalance}")
            }
            (_, Some((left, drift))) => {
                format!("Account 1 has {left} in all; a shard believes in {drift} more.{imbalance}")
            }
            (None, None) => format!("{lock_summary}{imbalance}"),
        }
    }

    /// Describes the last audit and returns whether it found the correct total.
    #[must_use]
    pub fn audit_summary(&self) -> Option<(String, bool)> {
        let subtotals: Vec<String> = self.audit.iter().map(ToString::to_string).collect();
        let (sum, total) = (self.audit.iter().sum::<i64>(), self.total);
        let mismatch = if sum == total { String::new() } else { format!(", not {total}") };
        let summary = format!("The last audit found {} = {sum}{mismatch}.", subtotals.join(" + "));
        (!subtotals.is_empty()).then_some((summary, sum == total))
    }
}
