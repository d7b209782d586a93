//! Owned, serializable data for this lab's UI.

use crate::fact;
use alloc::vec::Vec;
use shardlab_runtime::session::Session;

pub use crate::fact::{HintView, KeyReplicaView, KeyReplicasView, MERKLE_LEAVES, MerkleDiffView};

/// The replicas of `key` in one cluster.
#[must_use]
pub fn copies(session: &Session, cluster: usize, key: &str) -> Option<KeyReplicasView> {
    fact::key_replicas(session.sites().find(|view| view.cluster_index() == cluster)?, key)
}

/// The replicas of `key` in the first quorum cluster. An empty `key` selects the most divergent one.
#[must_use]
pub fn inspected_copies(session: &Session, key: &str) -> Option<KeyReplicasView> {
    let view = session.sites().next()?;
    match key {
        "" => fact::key_replicas(view, &fact::most_divergent_key(view)?),
        key => fact::key_replicas(view, key),
    }
}

/// The pending hints of one cluster, grouped by holder and intended replica.
#[must_use]
pub fn hints(session: &Session, cluster: usize) -> Vec<HintView> {
    session
        .sites()
        .find(|view| view.cluster_index() == cluster)
        .map(fact::hints)
        .unwrap_or_default()
}

/// The pairs of nodes in the first quorum cluster whose Merkle trees differ, or `None` if there are
/// too many records to compare.
#[must_use]
pub fn tree_differences(session: &Session) -> Option<Vec<MerkleDiffView>> {
    fact::merkle_diffs(session.sites().next()?)
}
