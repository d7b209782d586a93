//! Counts the keys that some owner lacks, for the `replicated` invariant.
//!
//! Not every copy is a replica. A former owner keeps a key until all present owners have confirmed
//! it, but it neither serves the key nor receives writes to it. For example, if n2 takes a key over
//! from n1 and then crashes, the copy on n1 stays for as long as n2 is down. Only the copies on the
//! owners in the newest map therefore count.

use super::availability::newest_map;
use crate::Process;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ReplicaLedger;

/// `None` if no node has a map.
pub(crate) fn under_replicated(
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) -> Option<u64> {
    // Restarted nodes know only the initial map until the controller is up too.
    let saved_maps = cluster.nodes().filter_map(|node| {
        let state = cluster.durable(node)?.controller_state.as_ref()?;
        Some(&*state.cluster_map)
    });
    let ownership = &saved_maps.chain(newest_map(cluster)).max_by_key(|map| map.epoch)?.ownership;
    let replicas = ownership.replication_factor();
    Some(ledger.under_replicated_on_owners(replicas, |key| ownership.owners(key)))
}
