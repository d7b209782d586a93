//! Monitoring for the ring lab, which has no invariants beyond those shared by all labs.

use super::{Process, RingEvent};
use shardlab_runtime::lab::Monitor;
pub use shardlab_runtime::lab::NoInvariant;
use shardlab_runtime::lab::{ClusterView, EventMeta, MonitorResult, Observation};
use shardlab_runtime::metric::CommonMetrics;
use shardlab_sim::Fault;

/// Rebuilds a node's entries in the key ledger (the metrics' record of which node stores which
/// key) from its disk, after faults that lose data without a trace event.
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
        let Observation::Fault(
            Fault::UnsyncedWritesLost { .. } | Fault::WritesTorn { .. } | Fault::Corrupted,
        ) = observation
        else {
            return MonitorResult::default();
        };
        let Some(durable) = cluster.durable(meta.node) else { return MonitorResult::default() };
        common.ledger.reset_from_disk(meta.node, durable.disk.items.iter(), meta.at);
        MonitorResult { metrics_changed: true, ..MonitorResult::default() }
    }
}
