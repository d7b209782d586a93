//! The functions through which the page reads the state of a quorum cluster.
//!
//! Each finds the cluster in a session and returns owned, serializable data that `inspect` builds.
//! A `cluster` is an index into the scenario's clusters. The [crate documentation](crate) defines
//! the other terms.

use crate::view::inspect;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_runtime::session::Session;

pub use crate::view::inspect::{
    HintView, KeyHintView, KeyReplicaView, KeyReplicasView, MERKLE_LEAVES, MerkleDiffView,
};

/// The replicas of `key` in one cluster.
#[must_use]
pub fn key_replicas(session: &Session, cluster: usize, key: &str) -> Option<KeyReplicasView> {
    inspect::key_replicas(session.lab_clusters().find(|view| view.cluster_index() == cluster)?, key)
}

/// The replicas of `key` in the first quorum cluster. An empty `key` selects the key on which the
/// replicas diverge most.
#[must_use]
pub fn inspected_key_replicas(session: &Session, key: &str) -> Option<KeyReplicasView> {
    let view = session.lab_clusters().next()?;
    match key {
        "" => inspect::key_replicas(view, &inspect::most_divergent_key(view)?),
        key => inspect::key_replicas(view, key),
    }
}

/// One cluster's writes awaiting hinted handoff, grouped by holder and intended replica.
#[must_use]
pub fn hints(session: &Session, cluster: usize) -> Vec<HintView> {
    session
        .lab_clusters()
        .find(|view| view.cluster_index() == cluster)
        .map_or_default(inspect::hints)
}

/// The pairs of nodes in any quorum cluster whose Merkle trees differ, or `None` if a cluster has
/// too many records to compare.
#[must_use]
pub fn tree_differences(session: &Session) -> Option<Vec<MerkleDiffView>> {
    let mut diffs = Vec::new();
    for cluster in session.lab_clusters() {
        diffs.extend(inspect::merkle_diffs(cluster)?);
    }
    Some(diffs)
}

#[must_use]
pub fn backlog(session: &Session, cluster: usize, node: NodeId) -> inspect::NodeBacklog {
    inspect::backlog(session.cluster_nodes(cluster), node)
}
