//! Finds a key that no running node is allowed to serve.
//!
//! Holding a key is not enough. For example, n1 and n2 own a key; n1 crashes, and n2 crashes later.
//! When n1 returns, it must wait for n2, which may have acknowledged writes alone.
//!
//! An owner also depends on the other owners. It waits for each of them until the controller takes
//! that one out of service. One crashed owner therefore blocks a key while the controller is down,
//! and so does a broken link between two owners that the controller still hears from.
//!
//! Nodes learn of a new map at different times, so a key counts as served if it has a serving owner
//! in the newest map, or if some node still serves it under the map that this node has. Either way,
//! that node must hold the key: a controller that forgets a join leaves keys on a node that no map
//! lists.
//!
//! The [crate documentation](crate) defines the terms.

use crate::Process;
use crate::system::map::{ClusterMap, OwnershipMap};
use crate::system::storage::Storage;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ReplicaLedger;
use shardlab_storage::{Key, Version};

/// Explains why some key cannot be served now, or returns `None` if all can.
pub(crate) fn outage(
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) -> Option<&'static str> {
    let newest = &newest_map(cluster)?.ownership;
    let network = Reachability::new(cluster);
    // This check runs often, so it looks at the keys only if it must.
    if network.serves_every_key(newest) {
        return None;
    }
    let is_outage =
        ledger.live_versions().any(|(key, version)| !network.is_served(key, version, newest));
    is_outage.then_some("some key has no owner in service that can reach the other owners")
}

/// The storage nodes that accept requests, and the links between them.
struct Reachability<'w> {
    cluster: ClusterView<'w, Process>,
    /// The running storage nodes, except those that ignore clients until they have a new map.
    ready: BTreeMap<NodeId, &'w Storage>,
    /// The ready nodes that exchange heartbeats with a running controller.
    supervised: BTreeSet<NodeId>,
    /// The controller is running and every link works, so no ready node can be held up for long.
    is_healthy: bool,
}

impl<'w> Reachability<'w> {
    fn new(cluster: ClusterView<'w, Process>) -> Self {
        let ready = cluster.nodes().filter_map(|node| match cluster.running_machine(node)? {
            Process::Storage(storage) if !storage.awaits_map(node) => Some((node, &**storage)),
            _ => None,
        });
        let ready: BTreeMap<NodeId, &Storage> = ready.collect();
        let controller = cluster
            .nodes()
            .find(|node| matches!(cluster.running_machine(*node), Some(Process::Controller(_))));
        let is_supervised = |node: &NodeId| {
            controller.is_some_and(|controller| !cluster.are_disconnected(controller, *node))
        };
        let supervised = ready.keys().copied().filter(is_supervised).collect();
        let is_healthy = controller.is_some() && cluster.is_fully_connected();
        Self { cluster, ready, supervised, is_healthy }
    }

    /// Whether every key is served, whichever members own it. A key has several owners, so a few
    /// impaired members cannot make it unavailable.
    fn serves_every_key(&self, newest: &OwnershipMap) -> bool {
        let members: Vec<NodeId> = newest.serving_members().collect();
        let unimpaired = members.iter().filter(|node| self.can_coordinate(**node, &members));
        let impaired_count = newest.members().len() - unimpaired.count();
        // A node that holds keys but is in no map may have their only copies.
        let is_forgotten = |node: NodeId| match self.cluster.running_machine(node) {
            Some(Process::Storage(storage)) => {
                newest.member(node).is_none() && storage.awaits_map(node) && storage.key_count() > 0
            }
            _ => false,
        };
        impaired_count < newest.owners_per_key()
            && !newest.may_have_stranded_keys()
            && !self.cluster.nodes().any(is_forgotten)
    }

    /// Whether some node that holds `version` of `key`, or a newer one, can serve the key.
    fn is_served(&self, key: &Key, version: Version, newest: &OwnershipMap) -> bool {
        let holds =
            |node: &NodeId| self.ready.get(node).is_some_and(|storage| storage.holds(key, version));
        let owners = newest.serving_owners(key);
        let owners = owners.as_slice();
        let has_owner = owners.iter().any(|node| holds(node) && self.can_coordinate(*node, owners));
        if has_owner && !newest.is_stranded(key) {
            return true;
        }
        // A node may still serve the key under the older map that it has.
        self.ready.iter().any(|(node, storage)| {
            if !storage.serves(key, *node) || !holds(node) {
                return false;
            }
            let known_owners = storage.cluster_map().ownership.serving_owners(key);
            self.can_coordinate(*node, known_owners.as_slice())
        })
    }

    /// Whether `node` can complete a write, for which each of the other `owners` must either answer
    /// or be taken out of service.
    fn can_coordinate(&self, node: NodeId, owners: &[NodeId]) -> bool {
        let is_no_obstacle = |peer: &NodeId| {
            // The controller suspects a peer that it cannot reach, but that helps only a node
            // which receives the new map.
            let will_be_suspected =
                self.supervised.contains(&node) && !self.supervised.contains(peer);
            *peer == node
                || will_be_suspected
                || (self.ready.contains_key(peer) && !self.cluster.are_disconnected(node, *peer))
        };
        self.ready.contains_key(&node) && (self.is_healthy || owners.iter().all(is_no_obstacle))
    }
}

/// The map with the highest epoch among the nodes that are up.
pub(crate) fn newest_map(cluster: ClusterView<'_, Process>) -> Option<&ClusterMap> {
    let maps = cluster.nodes().filter_map(|node| match cluster.machine(node)? {
        Process::Storage(storage) => Some(storage.cluster_map()),
        Process::Controller(controller) => Some(&**controller.cluster_map()),
        Process::Client(_) => None,
    });
    maps.max_by_key(|map| map.epoch)
}
