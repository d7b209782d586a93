//! Per-cluster metrics derived from trace events.

use super::invariants::QuorumChecker;
use super::message::{BootState, QuorumEvent, ReplicationReason};
use super::record::Record;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::MetricsCollector;
use shardlab_runtime::metric::CommonMetrics;
use shardlab_storage::{Item, Key};

#[derive(Clone, Debug, Default)]
pub struct QuorumMetrics {
    pub checker: QuorumChecker,
    /// Most siblings returned by one read.
    pub max_siblings: u64,
    pub read_repairs: u64,
    /// Keyed by holder and hint ID.
    pending_hints: BTreeMap<(NodeId, u64), Key>,
    /// Process exits per node already reported to the checker.
    seen_exits: BTreeMap<NodeId, u32>,
    pub hints_stored: u64,
    pub hints_delivered: u64,
    pub hints_expired: u64,
    pub tree_comparisons: u64,
    /// Records updated by read repair or anti-entropy.
    pub repaired_records: u64,
    pub tombstones_purged: u64,
    pub quorum_failures: u64,
}

impl QuorumMetrics {
    fn track_hint(
        &mut self,
        node: NodeId,
        number: u64,
        record: &Record,
        at: Time,
        common: &mut CommonMetrics,
    ) {
        if let Some(item) = record.newest_item() {
            common.ledger.record_hint(node, number, &item, at);
            self.pending_hints.insert((node, number), item.key);
        }
    }

    fn untrack_hint(&mut self, node: NodeId, number: u64, at: Time, common: &mut CommonMetrics) {
        if let Some(key) = self.pending_hints.remove(&(node, number)) {
            common.ledger.release_hint(node, number, &key, at);
        }
    }
}

impl MetricsCollector for QuorumMetrics {
    type Event = QuorumEvent;

    fn record_event(
        &mut self,
        node: NodeId,
        at: Time,
        seq: u32,
        event: &QuorumEvent,
        common: &mut CommonMetrics,
    ) {
        for (exited, times) in
            common.process_exits.iter().filter(|_| self.seen_exits != common.process_exits)
        {
            if self.seen_exits.get(exited) != Some(times) {
                self.checker.on_process_exit(*exited);
            }
        }
        self.seen_exits.clone_from(&common.process_exits);
        self.checker.observe(node, at, seq, event);
        match event {
            QuorumEvent::Stored(record, reason) => {
                if let Some(item) = record.newest_item() {
                    common.ledger.record_replica(node, &item, at);
                }
                self.repaired_records += u64::from(*reason == ReplicationReason::Repair);
            }
            QuorumEvent::Booted(it) => {
                let BootState { records, hints, .. } = &**it;
                let items: Vec<Item> = records.iter().filter_map(Record::newest_item).collect();
                common.ledger.resync(node, items.iter(), at);
                let hint_ids: Vec<u64> = self
                    .pending_hints
                    .keys()
                    .filter(|(holder, _)| *holder == node)
                    .map(|(_, hint_id)| *hint_id)
                    .collect();
                for number in hint_ids {
                    self.pending_hints.remove(&(node, number));
                }
                for (number, record) in hints.iter() {
                    self.track_hint(node, *number, record, at, common);
                }
            }
            QuorumEvent::TombstonePurged(record) => {
                self.tombstones_purged += 1;
                common.ledger.drop_key(node, &record.key, at);
            }
            QuorumEvent::Removed(key) => common.ledger.drop_key(node, key, at),
            QuorumEvent::Siblings { count, .. } => {
                self.max_siblings = self.max_siblings.max(u64::from(*count));
            }
            QuorumEvent::ReadRepair { .. } => self.read_repairs += 1,
            QuorumEvent::HintStored { number, record, .. } => {
                // Replacing a hint with a tombstone reuses its ID and is not a new hint.
                self.hints_stored += u64::from(!self.pending_hints.contains_key(&(node, *number)));
                self.untrack_hint(node, *number, at, common);
                self.track_hint(node, *number, record, at, common);
            }
            QuorumEvent::HintDelivered { number, .. } => {
                self.hints_delivered += 1;
                self.untrack_hint(node, *number, at, common);
            }
            QuorumEvent::HintsExpired { numbers } => {
                self.hints_expired += numbers.len() as u64;
                for number in numbers.iter() {
                    self.untrack_hint(node, *number, at, common);
                }
            }
            QuorumEvent::TreesCompared { .. } => self.tree_comparisons += 1,
            QuorumEvent::QuorumFailed { .. } => self.quorum_failures += 1,
            QuorumEvent::ReadInvoked { .. }
            | QuorumEvent::WriteInvoked(_)
            | QuorumEvent::VersionRaised { .. }
            | QuorumEvent::ReadCompleted { .. }
            | QuorumEvent::WriteAcked { .. }
            | QuorumEvent::LocalQuorumUsed { .. }
            | QuorumEvent::Abandoned { .. }
            | QuorumEvent::Coordinated(_) => {}
        }
    }

    fn evidence(&self, name: &str, _: &CommonMetrics) -> Option<u32> {
        match name {
            "missed-reads" => self.checker.first_stale_read(),
            _ => None,
        }
    }

    fn vacuous_reason(&self, name: &str) -> Option<&'static str> {
        match name {
            "missed-reads" => {
                self.checker.untested_reason(super::invariants::QuorumInvariant::ReadsLatestWrite)
            }
            _ => None,
        }
    }

    fn aggregate<'m>(
        name: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        _: Time,
    ) -> Option<Number> {
        let sum = |f: fn(&Self) -> u64| -> u64 { clusters.clone().map(f).sum() };
        Some(Number::count(match name {
            "siblings" => clusters.clone().map(|m| m.max_siblings).max().unwrap_or(0),
            "read-repairs" => sum(|m| m.read_repairs),
            "hints" => sum(|m| m.hints_stored),
            "hints-delivered" => sum(|m| m.hints_delivered),
            "expired-hints" => sum(|m| m.hints_expired),
            "merkle-comparisons" => sum(|m| m.tree_comparisons),
            "repaired-records" => sum(|m| m.repaired_records),
            "tombstones-purged" => sum(|m| m.tombstones_purged),
            "quorum-failures" => sum(|m| m.quorum_failures),
            "divergent-keys" => sum(|m| m.checker.divergent_count()),
            "checked-reads" => sum(|m| m.checker.coverage().reads),
            "missed-reads" => sum(|m| m.checker.coverage().stale_reads),
            _ => return None,
        }))
    }
}
