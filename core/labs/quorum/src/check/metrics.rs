//! Per-cluster metrics derived from trace events.
//!
//! Events also update `common.ledger`, the runtime's record of which nodes hold each key as a
//! replica or a hint. The [crate documentation](crate) defines the terms.
//!
//! The `checked-reads` metric counts the reads that were required to see the latest write, and
//! `missed-reads` those of them that did not.

use super::invariants::{GossipMetrics, InvariantCoverage, NO_INTERSECTING_READS};
use crate::system::message::{BootState, QuorumEvent, ReplicationReason};
use crate::system::record::Record;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::DataCounts;
use shardlab_runtime::lab::MetricsCollector;
use shardlab_runtime::metric::CommonMetrics;
use shardlab_storage::{Item, Key};

/// The counters behind one cluster's metrics, which `keywords::METRICS` describes.
#[derive(Clone, Debug, Default)]
pub struct QuorumMetrics {
    /// This and the next three fields are copied from the monitor.
    pub coverage: InvariantCoverage,
    pub divergent_keys: u64,
    pub(crate) first_missed_read: Option<u32>,
    pub(crate) gossip: Option<GossipMetrics>,
    /// The time that gossip needs to spread a crash. Set at the first crash.
    pub(crate) detection_time: Duration,
    /// Gossip sends messages all the time, so this shows how far the run has advanced.
    pub(crate) last_sent_at: Time,
    /// Most siblings returned by one read.
    pub max_siblings: u64,
    has_completed_read: bool,
    /// Whether some node has held a record, on which the replicas could disagree.
    has_records: bool,
    pub read_repairs: u64,
    /// The data key of each undelivered hint, by the node that holds the hint and the hint's ID.
    pending_hints: BTreeMap<(NodeId, u64), Key>,
    pub hints_stored: u64,
    pub hints_delivered: u64,
    pub hints_expired: u64,
    pub merkle_comparisons: u64,
    /// Records updated by read repair or anti-entropy.
    pub repaired_records: u64,
    pub tombstones_purged: u64,
    pub quorum_failures: u64,
}

impl QuorumMetrics {
    fn track_hint(
        &mut self,
        node: NodeId,
        hint_id: u64,
        record: &Record,
        at: Time,
        common: &mut CommonMetrics,
    ) {
        if let Some(item) = record.newest_item() {
            common.ledger.record_hint(node, hint_id, &item, at);
            self.pending_hints.insert((node, hint_id), item.key);
        }
    }

    fn untrack_hint(&mut self, node: NodeId, hint_id: u64, at: Time, common: &mut CommonMetrics) {
        if let Some(key) = self.pending_hints.remove(&(node, hint_id)) {
            common.ledger.release_hint(node, hint_id, &key, at);
        }
    }
}

impl MetricsCollector for QuorumMetrics {
    type Event = QuorumEvent;

    fn record_event(
        &mut self,
        node: NodeId,
        at: Time,
        _: u32,
        event: &QuorumEvent,
        common: &mut CommonMetrics,
    ) {
        match event {
            QuorumEvent::Stored(record, reason) => {
                self.has_records = true;
                match record.newest_item() {
                    Some(item) => common.ledger.overwrite_replica(node, &item, at),
                    // A faulty repair can replace a value with the empty reply of another replica.
                    None => common.ledger.drop_key(node, &record.key, at),
                }
                self.repaired_records += u64::from(*reason == ReplicationReason::Repair);
            }
            // A crash may have lost writes, so replace what is tracked for the node with what it
            // recovered from disk.
            QuorumEvent::Booted(boot_state) => {
                let BootState { records, hints, .. } = &**boot_state;
                self.has_records |= !records.is_empty();
                let items: Vec<Item> = records.iter().filter_map(Record::newest_item).collect();
                common.ledger.reset_from_disk(node, items.iter(), at);
                self.pending_hints.retain(|(holder, _), _| *holder != node);
                for hint in hints.iter() {
                    self.track_hint(node, hint.id, &hint.record, at, common);
                }
            }
            QuorumEvent::TombstonePurged(record) => {
                self.tombstones_purged += 1;
                common.ledger.purge_tombstone(node, &record.key, at);
            }
            QuorumEvent::RemovedWithoutTombstone(key) => {
                common.ledger.remove_without_tombstone(node, key, at);
            }
            QuorumEvent::Siblings { count, .. } => {
                self.max_siblings = self.max_siblings.max(u64::from(*count));
            }
            QuorumEvent::ReadRepair { .. } => self.read_repairs += 1,
            QuorumEvent::HintStored { hint_id, record, .. } => {
                // When a tombstone replaces a hint's value, the hint keeps its ID and is not
                // counted again.
                self.hints_stored += u64::from(!self.pending_hints.contains_key(&(node, *hint_id)));
                self.untrack_hint(node, *hint_id, at, common);
                self.track_hint(node, *hint_id, record, at, common);
            }
            QuorumEvent::HintDelivered { hint_id, .. } => {
                self.hints_delivered += 1;
                self.untrack_hint(node, *hint_id, at, common);
            }
            QuorumEvent::HintsExpired { hint_ids } => {
                self.hints_expired += hint_ids.len() as u64;
                for hint_id in hint_ids.iter() {
                    self.untrack_hint(node, *hint_id, at, common);
                }
            }
            QuorumEvent::TreesCompared { .. } => self.merkle_comparisons += 1,
            QuorumEvent::QuorumFailed { .. } => self.quorum_failures += 1,
            QuorumEvent::ReadCompleted { .. } => self.has_completed_read = true,
            QuorumEvent::ReadInvoked { .. }
            | QuorumEvent::WriteInvoked(_)
            | QuorumEvent::TombstoneVersionRaised { .. }
            | QuorumEvent::WriteAcked { .. }
            | QuorumEvent::LocalQuorumUsed { .. }
            | QuorumEvent::GossipStarted
            | QuorumEvent::PeerMarked { .. }
            | QuorumEvent::Abandoned { .. }
            | QuorumEvent::WriteCoordinated(_) => {}
        }
    }

    fn data_counts(&self, shared: DataCounts) -> DataCounts {
        let lost_writes = shared.lost_writes + self.coverage.discarded_writes;
        DataCounts { hints: self.hints_stored, lost_writes, ..shared }
    }

    /// Sequence number of the trace event that best explains the metric `name`.
    fn evidence(&self, name: &str, _: &CommonMetrics) -> Option<u32> {
        match name {
            "missed-reads" => self.first_missed_read,
            _ => None,
        }
    }

    /// Explains why the metric `name` is trivially zero, if the run did nothing that could have
    /// raised it. An expectation on the metric would then hold vacuously.
    fn vacuous_reason(&self, name: &str) -> Option<&'static str> {
        match name {
            "missed-reads" => (self.coverage.checked_reads == 0).then_some(NO_INTERSECTING_READS),
            "siblings" => {
                (!self.has_completed_read && self.max_siblings == 0).then_some("no read completed")
            }
            "read-repairs" => {
                (!self.has_completed_read && self.read_repairs == 0).then_some("no read completed")
            }
            "divergent-keys" => {
                (!self.has_records && self.divergent_keys == 0).then_some("no key was stored")
            }
            "convergence-time"
                if self.gossip?.is_undecided(self.last_sent_at, self.detection_time) =>
            {
                Some("the run ended before every node had learned of a crash or restart")
            }
            "convergence-time" => {
                (!self.gossip?.has_changes).then_some("no node crashed or restarted")
            }
            _ => None,
        }
    }

    fn aggregate<'m>(
        name: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        let gossip = clusters.clone().filter_map(|metrics| metrics.gossip);
        let sum = |metric: fn(&Self) -> u64| -> u64 { clusters.clone().map(metric).sum() };
        Some(Number::count(match name {
            "siblings" => clusters.clone().map(|metrics| metrics.max_siblings).max().unwrap_or(0),
            "convergence-time" => {
                let longest = gossip.map(|cluster| cluster.convergence_time(now).0).max()?;
                return Some(Number::time(longest));
            }
            "false-suspicions" => {
                // Without gossip, the metric has no value rather than the value zero.
                gossip.map(|cluster| cluster.false_suspicions).reduce(|sum, count| sum + count)?
            }
            "read-repairs" => sum(|metrics| metrics.read_repairs),
            "hints" => sum(|metrics| metrics.hints_stored),
            "hints-delivered" => sum(|metrics| metrics.hints_delivered),
            "expired-hints" => sum(|metrics| metrics.hints_expired),
            "merkle-comparisons" => sum(|metrics| metrics.merkle_comparisons),
            "repaired-records" => sum(|metrics| metrics.repaired_records),
            "tombstones-purged" => sum(|metrics| metrics.tombstones_purged),
            "quorum-failures" => sum(|metrics| metrics.quorum_failures),
            "divergent-keys" => sum(|metrics| metrics.divergent_keys),
            "checked-reads" => sum(|metrics| metrics.coverage.checked_reads),
            "missed-reads" => sum(|metrics| metrics.coverage.stale_reads),
            _ => return None,
        }))
    }
}
