//! Finds a key that no running node is allowed to serve.
//!
//! Holding a key is not enough. For example, n1 and n2 own a key; n1 crashes, and n2 crashes later.
//! When n1 returns, it must wait for n2, which may have acknowledged writes alone.
//!
//! Nodes learn of a new map at different times, so a key counts as served if it has a serving owner
//! in the newest map, or if some node still serves it under the map that this node has.

use super::Process;
use super::map::ClusterMap;
use super::storage::Storage;
use alloc::collections::BTreeMap;
use shardlab_base::NodeId;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ReplicaLedger;
use shardlab_storage::Key;

pub(super) fn outage(
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) -> Option<&'static str> {
    let newest = &newest_map(cluster)?.ownership;
    let ready = cluster.nodes().filter_map(|node| match cluster.running_machine(node)? {
        Process::Storage(storage) if !storage.awaits_map(node) => Some((node, &**storage)),
        _ => None,
    });
    let ready: BTreeMap<NodeId, &Storage> = ready.collect();
    let serving_count = newest.serving_members().filter(|node| ready.contains_key(node)).count();
    let impaired_count = newest.members().len() - serving_count;
    if impaired_count < newest.owners_per_key() && !newest.may_have_stranded_keys() {
        return None;
    }
    let is_served = |key: &Key| {
        let owners = newest.serving_owners(key);
        let has_owner = owners.as_slice().iter().any(|node| ready.contains_key(node));
        has_owner && !newest.is_stranded(key)
            || ready.iter().any(|(node, storage)| storage.serves(key, *node))
    };
    let is_outage = ledger.live_versions().any(|(key, _)| !is_served(key));
    is_outage.then_some("some key has no owner in service")
}

fn newest_map(cluster: ClusterView<'_, Process>) -> Option<&ClusterMap> {
    let maps = cluster.nodes().filter_map(|node| match cluster.machine(node)? {
        Process::Storage(storage) => Some(storage.cluster_map()),
        Process::Controller(controller) => Some(&**controller.cluster_map()),
        Process::Client(_) => None,
    });
    maps.max_by_key(|map| map.epoch)
}
