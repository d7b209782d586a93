//! Monitoring for the ring lab, which has no invariants beyond those shared by all labs.
//!
//! Those invariants consult the *ledger*, the metrics' record of which node stores which key. The
//! ledger follows the nodes' trace events, and a node traces a write only once it is durable. The
//! monitor supplies what these events miss: data that a disk fault destroys, and writes that are
//! acknowledged before any disk has them.

use super::{Process, RingEvent};
use shardlab_runtime::client::{ClientEvent, Outcome};
use shardlab_runtime::lab::Monitor;
pub use shardlab_runtime::lab::NoInvariant;
use shardlab_runtime::lab::{ClusterView, EventMeta, MonitorResult, Observation};
use shardlab_runtime::metric::{CommonMetrics, ReplicaLedger};
use shardlab_sim::Fault;
use shardlab_storage::Item;

/// Corrects the ledger where the disks differ from what the trace suggests.
#[derive(Clone, Debug, Default)]
pub struct DiskFaultMonitor;

impl Monitor<Process> for DiskFaultMonitor {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, RingEvent>,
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
                record_acknowledgement(item, cluster, &mut common.ledger);
            }
            _ => return MonitorResult::default(),
        }
        if common.ledger.lost() > 0 {
            common.first_lost_seq.get_or_insert(meta.seq);
        }
        MonitorResult { metrics_changed: true, ..MonitorResult::default() }
    }
}

/// Accounts for an acknowledged write that may so far be only in its coordinator's memory.
fn record_acknowledgement(
    item: &Item,
    cluster: &ClusterView<'_, Process>,
    ledger: &mut ReplicaLedger,
) {
    ledger.require_tombstone(item, cluster.now());
    if !ledger.is_only_in_memory(&item.key) {
        return;
    }
    for node in cluster.nodes() {
        if matches!(cluster.machine(node), Some(Process::Storage(storage)) if storage.holds(item)) {
            ledger.record_memory_copy(node, item, cluster.now());
        }
    }
}
