//! Connects the sharded store to the runtime's key-value client, to the `load` statement, and to
//! the ledger, which is the runtime's record of the nodes that hold each key.

use super::keywords;
use crate::system::router::{ClientConfig, RouterConfig};
use crate::{Config, Process, Request, Spec};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Duration;
use shardlab_base::text::{ParseResult, Reader};
use shardlab_runtime::client::Op;
use shardlab_runtime::lab::{
    AdminCommand, Builder, ClientOperation, ClusterView, KeyValueHooks, KeyValueInfo,
    PlannedOperation,
};
use shardlab_runtime::metric::ReplicaLedger;
use shardlab_sharding::build::ClusterLayout;
use shardlab_storage::Item;

pub(crate) const INFO: KeyValueInfo = KeyValueInfo {
    read_modes: keywords::READ_MODES,
    operation_modes: keywords::READ_MODES,
    ..KeyValueInfo::DEFAULT
};

/// This lab's implementation of the hooks that only key-value stores have.
pub(crate) struct Hooks;

impl KeyValueHooks<Process> for Hooks {
    fn client_config(
        &self,
        spec: &Spec,
        _: &str,
        layout: &ClusterLayout,
        builder: &Builder<'_, Process>,
    ) -> Config {
        let (controllers, initial_config) =
            (layout.controllers.clone(), layout.initial_config.clone());
        let router_config = RouterConfig {
            controllers,
            initial_config,
            breaker_threshold: spec.breaker_threshold,
            read_staleness: spec.read_staleness,
        };
        let config = ClientConfig::new(builder.cluster().common.timeouts, router_config);
        Config::Client(Rc::new(config))
    }

    fn client_request(&self, operation: &ClientOperation) -> Option<Request> {
        let op = match operation {
            ClientOperation::Get(key) => Op::get(key.clone()),
            ClientOperation::Put(key, value) => Op::put(key.clone(), value.clone()),
            ClientOperation::Batch(ops, None) => match &**ops {
                [op] => op.clone(),
                _ => return None,
            },
            // A mode asks for a snapshot read; `mode.get` downcasts it to the staleness.
            ClientOperation::Batch(ops, Some(mode)) => match &**ops {
                [op] if op.kind.is_read() => {
                    return Some(Request::SnapshotRead(op.clone(), *mode.get::<Process>()?));
                }
                _ => return None,
            },
        };
        Some(Request::Execute(op))
    }

    fn admin_request(&self, command: &AdminCommand) -> Option<Request> {
        match command {
            AdminCommand::SetWorkload(workload) => Some(Request::SetWorkload(workload.clone())),
            // Departures go through the controller in `apply_changes`.
            AdminCommand::Leave | AdminCommand::Weight(_) => None,
        }
    }

    fn queued_count(&self, process: &Process) -> u64 {
        if let Process::Client(client) = process { client.queued_op_count() } else { 0 }
    }

    fn preloaded(&self, config: &Config) -> Option<Vec<Item>> {
        match config {
            Config::Server(config) if !config.preloaded.is_empty() => {
                Some(config.preloaded.to_vec())
            }
            Config::Server(_) | Config::Client(_) => None,
        }
    }

    fn under_replicated(
        &self,
        cluster: ClusterView<'_, Process>,
        ledger: &ReplicaLedger,
    ) -> Option<u64> {
        crate::check::replication::under_replicated(cluster, ledger).map(|keys| keys.len() as u64)
    }

    fn is_replicating(
        &self,
        monitor: &crate::check::invariants::ShardCheckers,
        cluster: ClusterView<'_, Process>,
        ledger: &ReplicaLedger,
        _: usize,
    ) -> bool {
        monitor.is_replicating(cluster, ledger)
    }

    fn awaits_leader(&self, cluster: ClusterView<'_, Process>, ledger: &ReplicaLedger) -> bool {
        crate::check::availability::awaits_leader(cluster, ledger)
    }

    fn outage(
        &self,
        monitor: &crate::check::invariants::ShardCheckers,
        cluster: ClusterView<'_, Process>,
        ledger: &ReplicaLedger,
        _: &[PlannedOperation],
    ) -> Option<&'static str> {
        crate::check::availability::outage(monitor, cluster, ledger)
    }

    fn parse_mode(&self, reader: &mut Reader<'_, '_>) -> ParseResult<Duration> {
        super::spec::parse_snapshot_age(reader)
    }
}
