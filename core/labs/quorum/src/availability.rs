//! Finds a key that cannot be read or written at the cluster's default quorums.
//!
//! A key can be served if some running node, acting as coordinator, reaches R replicas that are not
//! being rebuilt, and W nodes that may acknowledge a write. For example, with N = 3 and R = W = 2,
//! a key is unavailable once two of its replicas are down, although the third still holds it.

use super::Process;
use super::node::{Node, NodeConfig};
use alloc::collections::BTreeMap;
use shardlab_base::NodeId;
use shardlab_quorum::PreferenceList;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ReplicaLedger;

/// The nodes of a cluster that are neither down nor paused.
struct RunningNodes<'w> {
    cluster: ClusterView<'w, Process>,
    config: &'w NodeConfig,
    nodes: BTreeMap<NodeId, &'w Node>,
}

pub(super) fn outage(
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) -> Option<&'static str> {
    let nodes = cluster.nodes().filter_map(|id| match cluster.running_machine(id)? {
        Process::Node(node) => Some((id, &**node)),
        Process::Client(_) => None,
    });
    let nodes: BTreeMap<NodeId, &Node> = nodes.collect();
    // If no node is running, the ledger already counts every key as unavailable.
    let config = nodes.values().copied().next()?.config();
    let layout = &config.layout;
    let is_ready = |id: NodeId| nodes.get(&id).is_some_and(|node| !node.is_rebuilding());
    if layout.nodes().all(is_ready) && cluster.is_fully_connected() {
        return None;
    }
    let running = RunningNodes { cluster, config, nodes };
    // This check follows every operation, and building a preference list per token is costly.
    if running.can_serve_any_placement() {
        return None;
    }
    let lacks_quorum = |position: u64| !running.can_serve(&layout.preference_list_at(position));
    // There are usually far fewer tokens than keys, so the tokens are tried first.
    let is_outage = layout.points().iter().any(|(token, _)| lacks_quorum(*token))
        && ledger.live_versions().any(|(key, _)| lacks_quorum(key.position()));
    is_outage.then_some("some key has too few reachable replicas for the default R and W")
}

impl RunningNodes<'_> {
    /// Whether some coordinator would reach both quorums even if every node that it cannot use
    /// were a replica of the same key.
    fn can_serve_any_placement(&self) -> bool {
        let (spec, layout) = (&self.config.spec, &self.config.layout);
        // Every position of the ring has the same number of replicas.
        let replica_count = layout.preference_list_at(0).replicas.len();
        let quorum = spec.read_quorum().max(spec.write_quorum()) as usize;
        self.nodes.keys().any(|coordinator| {
            let is_usable = |id: &NodeId| {
                self.nodes.get(id).is_some_and(|node| !node.is_rebuilding())
                    && (id == coordinator || !self.cluster.are_disconnected(*coordinator, *id))
            };
            let unusable_count = layout.nodes().filter(|id| !is_usable(id)).count();
            replica_count.saturating_sub(unusable_count) >= quorum
        })
    }

    fn can_serve(&self, preference: &PreferenceList) -> bool {
        let spec = &self.config.spec;
        let reachable = |coordinator: NodeId, id: NodeId| {
            let is_connected = id == coordinator || !self.cluster.are_disconnected(coordinator, id);
            self.nodes.get(&id).copied().filter(|_| is_connected)
        };
        self.nodes.keys().any(|coordinator| {
            let replicas =
                || preference.replicas.iter().filter_map(|id| reachable(*coordinator, *id));
            let readers = replicas().filter(|node| node.has_rebuilt_from(&preference.replicas));
            let fallbacks = preference.fallbacks.iter().filter(|_| spec.sloppy);
            let fallbacks = fallbacks.filter_map(|id| reachable(*coordinator, *id));
            readers.count() >= spec.read_quorum() as usize
                && replicas().count() + fallbacks.count() >= spec.write_quorum() as usize
        })
    }
}
