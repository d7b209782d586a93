//! Finds a group that holds keys but cannot serve them, because it lacks a quorum.

use super::Process;
use super::metrics::ledger_id;
use alloc::collections::BTreeMap;
use shardlab_raft::host::GroupId;
use shardlab_raft::invariants::has_reachable_quorum;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ledger::ReplicaLedger;

pub(super) fn outage(
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) -> Option<&'static str> {
    let mut running_by_group: BTreeMap<GroupId, BTreeMap<_, _>> = BTreeMap::new();
    for node in cluster.nodes() {
        let Some(Process::Server(server)) = cluster.machine(node) else { continue };
        for (group, replica) in server.replicas() {
            let running = running_by_group.entry(group).or_default();
            if cluster.running_machine(node).is_some() {
                running.insert(node, replica.node());
            }
        }
    }
    let lacks_quorum = running_by_group.iter().any(|(group, running)| {
        ledger.usage(ledger_id(*group)).keys > 0
            && !has_reachable_quorum(running, |from, to| cluster.are_partitioned(from, to))
    });
    lacks_quorum.then_some("no replica of some group reaches a majority of its voters")
}
