//! Monitoring for the ring lab, which has no invariants beyond those shared by all labs.
//!
//! Those invariants consult the ledger. The ledger follows the nodes' trace events, and a node
//! traces a write only once it is durable. The monitor supplies what these events miss: data that a
//! disk fault destroys, and writes that are acknowledged before the disks have them, which their
//! owners serve from memory.
//!
//! For example, a crash may tear a write that the trace has reported as stored. The monitor then
//! reloads that node's entries in the ledger from its disk, so the lost copy no longer counts.
//!
//! `shardlab_runtime` defines *ledger*.

use crate::Process;
use alloc::vec::Vec;
use shardlab_runtime::client::{ClientEvent, Outcome};
use shardlab_runtime::lab::Monitor;
pub use shardlab_runtime::lab::NoInvariant;
use shardlab_runtime::lab::{ClusterView, EventMeta, MonitorResult, Observation};
use shardlab_runtime::metric::{CommonMetrics, ReplicaLedger};
use shardlab_sim::Fault;
use shardlab_storage::{Key, Version};

/// Corrects the ledger where the disks differ from what the trace suggests.
#[derive(Clone, Debug, Default)]
pub struct DiskFaultMonitor;

impl Monitor<Process> for DiskFaultMonitor {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, Process>,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> MonitorResult {
        match observation {
            Observation::Fault(
                Fault::UnsyncedWritesLost { .. } | Fault::WritesTorn { .. } | Fault::Corrupted,
            ) => {
                // Writes that a lying disk has yet to sync are lost only if the node crashes.
                let unsynced = cluster.acked_unsynced_state(meta.node);
                if let Some(durable) = unsynced.as_ref().or(cluster.durable(meta.node)) {
                    common.ledger.reset_from_disk(meta.node, durable.disk.items.iter(), meta.at);
                }
            }
            Observation::Client(ClientEvent::Completed {
                outcome: Outcome::Written(item), ..
            }) => {
                common.ledger.require_tombstone(item, meta.at);
                record_memory_copies(&item.key, item.version, cluster, &mut common.ledger);
            }
            // The last running disk with a key may be gone, while a slower owner has it in memory.
            Observation::Fault(Fault::Crashed | Fault::Halted | Fault::Paused | Fault::Wiped)
                if common.ledger.unavailable() > 0 =>
            {
                let live = common.ledger.live_versions();
                let live: Vec<_> = live.map(|(key, version)| (key.clone(), version)).collect();
                for (key, version) in live {
                    record_memory_copies(&key, version, cluster, &mut common.ledger);
                }
            }
            _ => return MonitorResult::default(),
        }
        if common.ledger.peak_unavailable() == 0 {
            // Copies in memory may have just disproved what the event alone suggested.
            common.first_unavailable_seq = None;
        }
        if common.ledger.lost() > 0 {
            common.first_lost_seq.get_or_insert(meta.seq);
        }
        MonitorResult { metrics_changed: true, ..MonitorResult::default() }
    }
}

/// If no running node has an acknowledged write on disk, records the nodes that have it in memory.
fn record_memory_copies(
    key: &Key,
    version: Version,
    cluster: &ClusterView<'_, Process>,
    ledger: &mut ReplicaLedger,
) {
    if !ledger.is_only_in_memory(key) {
        return;
    }
    for node in cluster.nodes() {
        if let Some(Process::Storage(storage)) = cluster.machine(node)
            && storage.holds(key, version)
        {
            ledger.record_memory_copy(node, key, version, cluster.now());
        }
    }
}
