//! The entry points through which the page reads this lab's state from a session. Each returns
//! owned, serializable data.

use crate::inspect;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_runtime::session::Session;

pub use crate::inspect::GeneratorsView;

/// The counters and B-tree index statistics of one cluster of ID generators.
#[must_use]
pub fn generators(session: &Session, cluster: usize) -> Option<GeneratorsView> {
    session
        .lab_views()
        .find(|view| view.cluster.cluster_index() == cluster)
        .and_then(inspect::generators)
}

/// A recent ID of each cluster that has generated one, keyed by the cluster's name. The decoder
/// offers them as examples.
#[must_use]
pub fn recent_ids(session: &Session) -> Vec<(String, String)> {
    let clusters = session.lab_views().filter_map(inspect::generators);
    clusters
        .filter_map(|cluster| {
            let (_node_name, id) = cluster.last_ids.into_iter().next()?;
            Some((cluster.name, id))
        })
        .collect()
}
