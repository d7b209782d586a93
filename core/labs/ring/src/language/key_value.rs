//! Connects the ring to the runtime's key-value client, to the `load` statement, and to the
//! ledger, which is the runtime's record of the nodes that hold each key.

use super::build::RingCluster;
use crate::system::router::{ClientConfig, RingRouterConfig};
use crate::view::inspect;
use crate::{Config, Durable, Process, Request, Spec};
use alloc::rc::Rc;
use shardlab_placement::Owners;
use shardlab_runtime::client::{Op, OpKind};
use shardlab_runtime::lab::{
    AdminCommand, Builder, ClientOperation, ClusterView, KeyValueHooks, KeyValueInfo,
    PlacementView, PlannedOperation,
};
use shardlab_runtime::metric::ReplicaLedger;
use shardlab_storage::{Batch, Key};

pub(crate) const INFO: KeyValueInfo = KeyValueInfo {
    uses_placement: true,
    counts_keys_per_node: true,
    // Writes do not wait for replicas that are down, which must catch up later.
    acks_without_down_replicas: true,
    ..KeyValueInfo::DEFAULT
};

/// This lab's implementation of the hooks that only key-value stores have.
pub(crate) struct Hooks;

impl KeyValueHooks<Process> for Hooks {
    fn client_config(
        &self,
        _: &Spec,
        _: &str,
        state: &RingCluster,
        builder: &Builder<'_, Process>,
    ) -> Config {
        let router_config = RingRouterConfig {
            controller: state.controller,
            cluster_map: state.cluster_map.clone(),
        };
        let config = ClientConfig::new(builder.cluster().common.timeouts, router_config);
        Config::Client(Rc::new(config))
    }

    fn client_request(&self, operation: &ClientOperation) -> Option<Request> {
        let request = match operation {
            ClientOperation::Get(key) => Request::Get(key.clone()),
            ClientOperation::Put(key, value) => Request::Put(key.clone(), value.clone()),
            // A scan arrives as a batch of one, with no `mode`. Other batches are unsupported.
            ClientOperation::Batch(ops, mode) => match (&**ops, mode) {
                ([Op { kind: OpKind::Scan(count), key, .. }], None) => {
                    Request::Scan { from: key.clone(), count: *count }
                }
                _ => return None,
            },
        };
        Some(request)
    }

    fn admin_request(&self, command: &AdminCommand) -> Option<Request> {
        Some(match command {
            AdminCommand::Leave => Request::Leave,
            AdminCommand::Weight(weight) => Request::Weight(*weight),
            AdminCommand::SetWorkload(workload) => Request::SetWorkload(workload.clone()),
        })
    }

    fn queued_count(&self, process: &Process) -> u64 {
        if let Process::Client(client) = process { client.queued_op_count() } else { 0 }
    }

    fn initial_replicas(&self, state: &RingCluster, key: &Key) -> Owners {
        state.cluster_map.ownership.owners(key)
    }

    fn preload(&self, durable: &mut Durable, batch: &Rc<Batch>) {
        durable.disk.preload(batch);
    }

    fn placement_view(
        &self,
        cluster: ClusterView<'_, Process>,
        state: &RingCluster,
    ) -> Option<PlacementView> {
        inspect::placement_view(cluster, state)
    }

    fn under_replicated(
        &self,
        cluster: ClusterView<'_, Process>,
        ledger: &ReplicaLedger,
    ) -> Option<u64> {
        crate::check::replication::under_replicated(cluster, ledger)
    }

    fn outage(
        &self,
        _: &crate::check::invariants::DiskFaultMonitor,
        cluster: ClusterView<'_, Process>,
        ledger: &ReplicaLedger,
        _: &[PlannedOperation],
    ) -> Option<&'static str> {
        crate::check::availability::outage(cluster, ledger)
    }
}
