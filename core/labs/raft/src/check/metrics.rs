//! Per-cluster Raft metrics, aggregated from trace events.
//!
//! Metrics cannot look inside a node, so the length of each log is reconstructed from the events
//! that change it. The length is the number of entries after the node's latest snapshot. For
//! example, a node that has appended up to index 30 and taken a snapshot at 20 has a length of 10,
//! although it retains some earlier entries for slow followers.
//!
//! Applied writes also update the ledger, which is the runtime's record of the nodes that hold each
//! key.

use super::log_series::{self, LogBucket};
use super::recent_appends::RecentAppends;
use crate::system::kv::Kv;
use crate::system::message::ReplicaEvent;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{NodeId, Time};
use shardlab_raft::{RaftEvent, Role};
use shardlab_runtime::lab::{EventEffect, LeadershipChange, MetricsCollector};
use shardlab_runtime::metric::{CommonMetrics, SeriesBuckets};
use shardlab_storage::Item;

/// The counters behind one cluster's metrics, which `keywords::METRICS` describes.
#[derive(Clone, Debug, Default)]
pub struct RaftMetrics {
    /// Number of elections won.
    pub elections_won: u64,
    pub max_term: u64,
    /// Highest commit index on any node.
    pub commit_index: u64,
    pub last_commit_at: Time,
    pub truncations: u64,
    pub snapshots_taken: u64,
    pub snapshots_installed: u64,
    pub peak_log_len: u64,
    /// Commands skipped by deduplication, summed over all nodes.
    pub duplicate_commands: u64,
    log_bounds: BTreeMap<NodeId, LogBounds>,
    log_series: SeriesBuckets<LogBucket>,
    pub(crate) recent_appends: RecentAppends,
}

/// The part of a node's log that its latest snapshot does not cover.
#[derive(Clone, Copy, Debug, Default)]
struct LogBounds {
    snapshot_index: u64,
    last_index: u64,
}

impl LogBounds {
    fn entry_count(&self) -> u64 {
        self.last_index.saturating_sub(self.snapshot_index)
    }
}

impl MetricsCollector for RaftMetrics {
    type Event = ReplicaEvent;

    fn record_event(
        &mut self,
        node: NodeId,
        at: Time,
        event_seq: u32,
        event: &ReplicaEvent,
        common: &mut CommonMetrics,
    ) {
        match event {
            ReplicaEvent::Raft(event) => {
                self.record_raft_event(node, at, event);
                if let RaftEvent::Appended { after, entries } = event {
                    self.recent_appends.record(node, event_seq, *after, entries);
                }
                let is_elected = matches!(event, RaftEvent::RoleChanged { role: Role::Leader, .. });
                common.series.bucket_mut(at).elections += u32::from(is_elected);
                self.update_log_series(at);
            }
            ReplicaEvent::Applied { items, is_duplicate, .. } => {
                self.duplicate_commands += u64::from(*is_duplicate);
                // The ledger tracks which nodes hold each key, to count lost and unavailable keys.
                for item in items.iter() {
                    common.ledger.record_replica(node, item, at);
                    common.stored_writes.push(Item::clone(item));
                }
            }
            ReplicaEvent::Restored { items, .. } => {
                common.ledger.reset_from_disk(node, items.iter(), at);
            }
            ReplicaEvent::StaleReadRejected { .. } | ReplicaEvent::CommandRejected(_) => {}
        }
    }

    fn effect(event: &ReplicaEvent) -> EventEffect<'_> {
        EventEffect {
            changes_leader: Self::leadership_change(event).is_some(),
            ..EventEffect::default()
        }
    }

    fn leadership_change(event: &ReplicaEvent) -> Option<LeadershipChange> {
        match event {
            ReplicaEvent::Raft(RaftEvent::RoleChanged { role: Role::Leader, term, .. }) => {
                Some(LeadershipChange::Elected(term.0))
            }
            ReplicaEvent::Raft(RaftEvent::RoleChanged { .. }) => Some(LeadershipChange::NotLeading),
            _ => None,
        }
    }

    fn vacuous_reason(&self, name: &str) -> Option<&'static str> {
        (matches!(name, "log" | "truncated") && self.peak_log_len == 0)
            .then_some("no log entry was appended")
    }

    fn series(name: &str, clusters: &[&Self], now: Time) -> Option<Vec<f64>> {
        log_series::values(name, clusters.iter().map(|metrics| &metrics.log_series), now)
    }

    fn aggregate<'m>(
        name: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        let sum = |metric: fn(&Self) -> u64| -> u64 { clusters.clone().map(metric).sum() };
        let max = |metric: fn(&Self) -> u64| clusters.clone().map(metric).max().unwrap_or(0);
        Some(match name {
            "elections" => Number::count(sum(|metrics| metrics.elections_won)),
            "terms" => Number::count(max(|metrics| metrics.max_term)),
            "committed" => Number::count(max(|metrics| metrics.commit_index)),
            "idle" => {
                let idle =
                    clusters.clone().map(|metrics| now.since(metrics.last_commit_at).0).max();
                Number::time(idle.unwrap_or(0))
            }
            "truncated" => Number::count(sum(|metrics| metrics.truncations)),
            "snapshots" => Number::count(sum(|metrics| metrics.snapshots_taken)),
            "installed" => Number::count(sum(|metrics| metrics.snapshots_installed)),
            "log" => Number::count(max(|metrics| metrics.peak_log_len)),
            "deduplicated" => Number::count(sum(|metrics| metrics.duplicate_commands)),
            _ => return None,
        })
    }
}

impl RaftMetrics {
    fn update_log_series(&mut self, at: Time) {
        let log_len = self.longest_log_len();
        let bucket = self.log_series.bucket_mut(at);
        bucket.commit_index = self.commit_index;
        bucket.log_len = log_len;
    }

    fn record_raft_event(&mut self, node: NodeId, at: Time, event: &RaftEvent<Kv>) {
        match event {
            RaftEvent::RoleChanged { role, term, last } => {
                // A node also reports its role on restart, when its log may have lost a suffix.
                if let Some(log_bounds) = self.log_bounds.get_mut(&node) {
                    log_bounds.last_index = last.index.0;
                    log_bounds.snapshot_index = log_bounds.snapshot_index.min(last.index.0);
                }
                self.elections_won += u64::from(*role == Role::Leader);
                self.max_term = self.max_term.max(u64::from(term.0));
            }
            RaftEvent::Appended { after, entries } => {
                let log_bounds = self.log_bounds.entry(node).or_default();
                log_bounds.last_index = after.0 + entries.len() as u64;
                self.peak_log_len = self.peak_log_len.max(log_bounds.entry_count());
            }
            RaftEvent::Truncated { after } => {
                self.truncations += 1;
                self.log_bounds.entry(node).or_default().last_index = after.0;
            }
            RaftEvent::Committed { upto, .. } => {
                if upto.0 > self.commit_index {
                    self.commit_index = upto.0;
                    self.last_commit_at = at;
                }
            }
            RaftEvent::Compacted { last_included, .. } => {
                self.snapshots_taken += 1;
                self.log_bounds.entry(node).or_default().snapshot_index = last_included.index.0;
            }
            RaftEvent::SnapshotInstalled { last_included, .. } => {
                self.snapshots_installed += 1;
                let index = last_included.index.0;
                self.log_bounds
                    .insert(node, LogBounds { snapshot_index: index, last_index: index });
            }
            RaftEvent::Voted { .. }
            | RaftEvent::MembershipChanged { .. }
            | RaftEvent::Transferring { .. }
            | RaftEvent::TransferAborted
            | RaftEvent::QuorumLost { .. }
            | RaftEvent::SnapshotSent { .. }
            | RaftEvent::DiskLost { .. }
            | RaftEvent::FollowerLostData { .. }
            | RaftEvent::CommitConflict { .. } => {}
        }
    }

    /// The number of entries in the longest log. A crashed node counts, since its disk keeps the
    /// log.
    #[must_use]
    pub fn longest_log_len(&self) -> u64 {
        let lengths = self.log_bounds.values().map(LogBounds::entry_count);
        lengths.max().unwrap_or(0)
    }

    pub(crate) fn record_wipe(&mut self, node: NodeId, at: Time) {
        self.log_bounds.remove(&node);
        self.update_log_series(at);
    }
}
