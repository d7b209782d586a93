//! The clock readings and timestamps of a bank that uses hybrid clocks or commit wait.
//!
//! Without a timestamp oracle, each node takes timestamps from its own clock, and clocks disagree.
//! An audit on a slow clock may then read at a timestamp below that of a transfer that has already
//! committed. Commit wait prevents this by delaying the commit, and hybrid clocks by restarting a
//! read that meets a version in its uncertainty interval. The view puts the clocks and the two
//! timestamps on one time axis, so that a reader can see which comes first.

use super::Inspector;
use crate::Process;
use crate::system::auditors::{Auditor, NO_UNCERTAINTY};
use crate::system::clock::{TIMESTAMPS_PER_MICROSECOND, TimestampSource};
use crate::system::coordinator::CoordinatorPhase;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, NodeId, Time};

/// A timestamp, split into its two components.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Timestamp {
    /// The wall-clock component, in whole microseconds.
    pub physical: Time,
    /// Orders the timestamps of one microsecond, counting from 0.
    pub logical: u64,
}

impl Timestamp {
    /// Splits a packed timestamp. The packed counter starts at 1, because 0 means "no timestamp",
    /// so 5,002 is microsecond 5 with the logical component 1.
    #[must_use]
    pub fn decode(timestamp: u64) -> Self {
        Self {
            physical: Time(timestamp / TIMESTAMPS_PER_MICROSECOND),
            logical: (timestamp % TIMESTAMPS_PER_MICROSECOND).saturating_sub(1),
        }
    }
}

/// All clocks at one instant, with the timestamps of a transfer and of the latest audit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClocksView {
    /// The simulator's time, which no node can read.
    pub true_time: Time,
    /// The error that the protocol assumes no clock to exceed.
    pub max_error: Duration,
    /// The client first, and the shards last.
    pub readings: Vec<ClockReading>,
    /// `None` until the coordinator has chosen the transfer's commit timestamp.
    pub commit: Option<Timestamp>,
    pub is_in_commit_wait: bool,
    pub audit: Option<AuditSnapshot>,
}

/// The time according to one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClockReading {
    pub node: String,
    /// The node's physical clock, including its skew and drift.
    pub wall: Time,
    /// The node's next timestamp, if one that it has seen forces that beyond its wall clock.
    pub hybrid: Option<Timestamp>,
}

/// The timestamp at which an audit reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct AuditSnapshot {
    pub timestamp: Timestamp,
    /// The end of the uncertainty interval, if the read has one.
    pub uncertain_until: Option<Time>,
    /// The audit is in its second round, because the first met an uncertain version.
    pub has_restarted: bool,
}

/// Returns `None` if the bank has a timestamp oracle, because clocks then play no part.
pub(super) fn clocks(bank: &Inspector<'_>) -> Option<ClocksView> {
    let settings = bank.ledger.settings;
    let (max_error, is_hybrid) = match settings.clock {
        TimestampSource::Oracle => return None,
        TimestampSource::Hybrid(max_error) => (max_error, true),
        TimestampSource::CommitWait(max_error) => (max_error, false),
    };
    let reading = |node: NodeId| {
        let wall = bank.cluster.wall_clock(node);
        // A node with this planted bug ignores the timestamps that it has seen.
        let keeper = bank
            .running_node(node)
            .filter(|node| !node.has_bug(crate::system::bugs::Bug::WallClockTimestamps));
        let next = keeper.map(|node| Timestamp::decode(node.hybrid_now(wall)));
        let hybrid = next.filter(|next| is_hybrid && next.physical > wall);
        ClockReading { node: bank.cluster.node_table().name(node), wall, hybrid }
    };
    let mut servers = Vec::from_iter(
        bank.ledger.nodes.iter().filter(|node| node.address != settings.client_node),
    );
    servers.sort_by_key(|node| settings.shards.contains(&node.address));
    let servers = servers.iter().map(|node| node.running_on.unwrap_or(node.address));
    let phase = bank.active().map(|active| active.phase);
    Some(ClocksView {
        true_time: bank.cluster.now(),
        max_error,
        readings: [settings.client_node].into_iter().chain(servers).map(reading).collect(),
        commit: bank.commit_timestamp().map(Timestamp::decode),
        is_in_commit_wait: !is_hybrid && matches!(phase, Some(CoordinatorPhase::CommitWait(_))),
        audit: latest_audit(bank, is_hybrid),
    })
}

fn latest_audit(bank: &Inspector<'_>, is_hybrid: bool) -> Option<AuditSnapshot> {
    let Process::Clients(clients) = bank.cluster.machine(bank.ledger.settings.client_node)? else {
        return None;
    };
    let reads = clients.auditors.values().filter_map(Auditor::latest_read);
    let read = reads.max_by_key(|read| read.read_ts)?;
    let is_uncertain = read.uncertainty_limit != NO_UNCERTAINTY;
    Some(AuditSnapshot {
        timestamp: Timestamp::decode(read.read_ts),
        uncertain_until: is_uncertain.then(|| Timestamp::decode(read.uncertainty_limit).physical),
        // With hybrid clocks, only an audit's second round has no uncertainty interval.
        has_restarted: is_hybrid && !is_uncertain,
    })
}
