//! Implements the runtime's key-value hooks for the Raft store.
//!
//! The runtime has one scenario language and one set of checks for all key-value labs. Through
//! these hooks it turns a scenario's operations into this lab's requests, and asks the questions
//! whose answers depend on the protocol: whether every member holds every key, and whether the
//! store can serve requests.
//!
//! For example, when two of three replicas are down, the third may hold every key, yet `outage`
//! reports that the store is unavailable, because no leader can be elected.
//!
//! `shardlab_runtime` defines *ledger*, and the [crate documentation](crate) defines the other
//! terms.

use super::build::RaftCluster;
use super::keywords::READ_MODES;
use super::spec::parse_read_mode;
use crate::check::invariants::RaftMonitor;
use crate::check::replication;
use crate::system::read_mode::ReadMode;
use crate::system::router::{ClientConfig, RouterConfig};
use crate::view::stale_read;
use crate::{Config, Process, Request, Spec};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::text::{ParseResult, Reader};
use shardlab_base::{NodeId, Role};
use shardlab_raft as raft;
use shardlab_runtime::lab::{
    AdminCommand, Builder, ClientOperation, ClusterView, ExplanationStep, KeyValueHooks,
    KeyValueInfo, PlannedOperation, TraceView,
};
use shardlab_runtime::metric::ReplicaLedger;
use shardlab_storage::Item;

pub(crate) const INFO: KeyValueInfo = KeyValueInfo {
    read_modes: READ_MODES,
    operation_modes: READ_MODES,
    counts_keys_per_node: true,
    is_consensus_group: true,
    ..KeyValueInfo::DEFAULT
};

/// This lab's implementation of the hooks that only key-value stores have.
pub(crate) struct Hooks;

impl KeyValueHooks<Process> for Hooks {
    fn client_config(
        &self,
        spec: &Spec,
        _: &str,
        _: &RaftCluster,
        builder: &Builder<'_, Process>,
    ) -> Config {
        let replicas = builder.nodes_with_role(Role::Replica).into();
        let router_config = RouterConfig { replicas, read_mode: spec.read_mode };
        let config = ClientConfig::new(builder.cluster().common.timeouts, router_config);
        Config::Client(Rc::new(config))
    }

    fn client_request(&self, operation: &ClientOperation) -> Option<Request> {
        let request = match operation {
            ClientOperation::Get(key) => Request::Get(key.clone()),
            ClientOperation::Put(key, value) => Request::Put(key.clone(), value.clone()),
            ClientOperation::Batch(ops, None) => Request::Batch(ops.clone(), None),
            ClientOperation::Batch(ops, Some(mode)) => {
                Request::Batch(ops.clone(), Some(*mode.get::<Process>()?))
            }
        };
        Some(request)
    }

    fn admin_request(&self, command: &AdminCommand) -> Option<Request> {
        Some(match command {
            AdminCommand::Leave => Request::Leave,
            AdminCommand::SetWorkload(workload) => Request::SetWorkload(workload.clone()),
            // Weights have no effect under full replication.
            AdminCommand::Weight(_) => return None,
        })
    }

    fn queued_count(&self, process: &Process) -> u64 {
        if let Process::Client(client) = process { client.queued_op_count() } else { 0 }
    }

    fn preloaded(&self, config: &Config) -> Option<Vec<Item>> {
        match config {
            Config::Replica(config) => Some(config.preloaded.to_vec()),
            Config::Client(_) => None,
        }
    }

    /// Counts against the current members, which may be more or fewer than the initial ones.
    fn under_replicated(
        &self,
        cluster: ClusterView<'_, Process>,
        ledger: &ReplicaLedger,
    ) -> Option<u64> {
        replication::under_replicated(cluster, ledger)
    }

    /// Whether the lagging members lack only writes that were committed within the last election
    /// timeout, and that the leader can still send them; see `replication.rs`.
    fn is_replicating(
        &self,
        monitor: &RaftMonitor,
        cluster: ClusterView<'_, Process>,
        ledger: &ReplicaLedger,
        _: usize,
    ) -> bool {
        replication::lacks_only_recent_writes(cluster, ledger, &monitor.recent_commits)
    }

    /// Whether the group has no leader that reaches a quorum, as during an election.
    fn awaits_leader(&self, cluster: ClusterView<'_, Process>, _: &ReplicaLedger) -> bool {
        let are_disconnected = |from, to| cluster.are_disconnected(from, to);
        !raft::invariants::has_leader_with_quorum(&running_replicas(cluster), are_disconnected)
    }

    /// The store is available if some running replica could win an election, which requires a
    /// majority of the voters to be within its reach.
    fn outage(
        &self,
        _: &RaftMonitor,
        cluster: ClusterView<'_, Process>,
        _: &ReplicaLedger,
        _: &[PlannedOperation],
    ) -> Option<&'static str> {
        let running = running_replicas(cluster);
        let cannot_ask = |candidate: NodeId, voter: NodeId| {
            cluster.are_disconnected(candidate, voter)
                || follows_deaf_leader(candidate, &running, cluster)
        };
        let has_quorum = raft::invariants::has_reachable_quorum(&running, cannot_ask);
        (!has_quorum).then_some("no replica reaches a majority of the voters that could elect it")
    }

    fn parse_mode(&self, reader: &mut Reader<'_, '_>) -> ParseResult<ReadMode> {
        parse_read_mode(reader)
    }

    fn explain_event(&self, history: TraceView<'_>, seq: u32) -> Vec<ExplanationStep> {
        stale_read::explain(history, seq)
    }
}

/// Whether `node` hears a leader that cannot hear it, and that runs without check-quorum. Such a
/// leader never steps down for lack of replies, and its heartbeats keep `node` from campaigning.
fn follows_deaf_leader<P: raft::Payload>(
    node: NodeId,
    running: &BTreeMap<NodeId, &raft::Node<P>>,
    cluster: ClusterView<'_, Process>,
) -> bool {
    let Some(leader_id) = running.get(&node).and_then(|follower| follower.leader()) else {
        return false;
    };
    let stays_in_office = running
        .get(&leader_id)
        .is_some_and(|leader| leader.role() == raft::Role::Leader && !leader.config().check_quorum);
    leader_id != node
        && stays_in_office
        && !cluster.is_link_dead(leader_id, node)
        && cluster.is_link_dead(node, leader_id)
}

fn running_replicas(
    cluster: ClusterView<'_, Process>,
) -> BTreeMap<NodeId, &raft::Node<impl raft::Payload>> {
    let running = cluster.nodes().filter_map(|node| match cluster.running_machine(node)? {
        Process::Replica(replica) => Some((node, replica.raft())),
        Process::Client(_) => None,
    });
    running.collect()
}
