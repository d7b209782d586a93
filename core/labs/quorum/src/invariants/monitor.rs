//! Makes damage to a disk visible to the checkers when it happens.
//!
//! A node reports what its disk holds when it boots. That is too late if it never boots again: a
//! run that destroys the last copy of a key and then ends must not pass as durable.

use super::QuorumChecker;
use crate::machine::Durable;
use crate::message::QuorumEvent;
use crate::record::Record;
use crate::{Config, Process};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_runtime::lab::{ClusterView, EventMeta, Monitor, MonitorResult, Observation};
use shardlab_runtime::metric::CommonMetrics;
use shardlab_sim::Fault;
use shardlab_storage::Item;

/// Updates the ledger, on which `durable` and `replicated` rest, from a damaged disk.
#[derive(Clone, Debug, Default)]
pub struct DiskFaultMonitor {
    /// Corruption has destroyed the last stored copy of a write, and no disk has it again. The
    /// `QuorumChecker` does not see this while the node still runs and holds the write in memory.
    pub(super) has_corrupted_last_copy: bool,
}

impl Monitor<Process> for DiskFaultMonitor {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, QuorumEvent>,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> MonitorResult {
        let EventMeta { node, at, .. } = meta;
        let lost_before = common.ledger.lost();
        self.has_corrupted_last_copy &= lost_before > 0;
        let Observation::Fault(fault) = observation else { return MonitorResult::default() };
        let Some(disk) = damaged_disk(cluster, node, fault) else {
            return MonitorResult::default();
        };
        let items: Vec<Item> = disk.records.iter().filter_map(Record::newest_item).collect();
        common.ledger.reset_from_disk(node, items.iter(), at);
        for hint in disk.hints.values() {
            if let Some(item) = hint.payload.newest_item() {
                common.ledger.record_hint(node, hint.id, &item, at);
            }
        }
        self.has_corrupted_last_copy |=
            matches!(fault, Fault::Corrupted) && common.ledger.lost() > lost_before;
        MonitorResult { metrics_changed: true, ..MonitorResult::default() }
    }
}

impl QuorumChecker {
    /// Counts what a stopped node's disk has lost. A running node still holds its records in
    /// memory, so the damage takes effect when it stops.
    pub(crate) fn on_fault(
        &mut self,
        cluster: &ClusterView<'_, Process>,
        node: NodeId,
        fault: Fault,
    ) {
        if cluster.machine(node).is_some() {
            return;
        }
        let Some(disk) = damaged_disk(cluster, node, fault) else { return };
        let records: Vec<Record> = disk.records.iter().cloned().collect();
        let hints: Vec<(u64, Record)> =
            disk.hints.values().map(|hint| (hint.id, hint.payload.clone())).collect();
        let (loss_detected, seq) = (disk.needs_rebuild(), self.last_seq);
        self.reconcile_with_disk(node, (&records, &hints), loss_detected, cluster.now(), seq);
    }
}

/// The contents of a storage node's disk, if `fault` may have cost it acknowledged writes.
fn damaged_disk(cluster: &ClusterView<'_, Process>, node: NodeId, fault: Fault) -> Option<Durable> {
    let Some(Config::Node(_)) = cluster.config(node) else { return None };
    let disk = cluster.durable(node)?;
    let is_damaged = match fault {
        Fault::Wiped
        | Fault::Corrupted
        | Fault::UnsyncedWritesLost { .. }
        | Fault::WritesTorn { .. } => true,
        Fault::Crashed | Fault::Halted => disk.corrupt_records > 0,
        _ => false,
    };
    // Writes that a lying disk has acknowledged are not lost until the node crashes.
    is_damaged.then(|| cluster.acked_unsynced_state(node).unwrap_or_else(|| disk.clone()))
}
