//! The entry points through which the page reads this lab's state from a session. Each returns
//! owned, serializable data.

use crate::view::inspect;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_runtime::scenario::Command;
use shardlab_runtime::session::Session;

pub use crate::check::metrics::{IdOrder, Refusal};
pub use crate::system::generator::{START_UNIX_MILLIS, StallReason};
pub use crate::view::inspect::{GeneratorView, GeneratorsView, IdView, LeafView};

/// The counters and B-tree index statistics of one cluster of ID generators.
#[must_use]
pub fn generators(session: &Session, cluster: usize) -> Option<GeneratorsView> {
    session
        .lab_views()
        .find(|view| view.cluster.cluster_index() == cluster)
        .and_then(inspect::generators)
}

/// An ID that a cluster has generated recently, which the decoder offers as an example.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct RecentId {
    pub cluster_name: String,
    /// The ID in its scheme's text form.
    pub id: String,
}

/// A recent ID of each cluster that has generated one.
#[must_use]
pub fn recent_ids(session: &Session) -> Vec<RecentId> {
    let clusters = session.lab_views().filter_map(inspect::generators);
    clusters
        .filter_map(|cluster| {
            let id = cluster.recent.last()?.text.clone();
            Some(RecentId { cluster_name: cluster.name, id })
        })
        .collect()
}

/// The milliseconds by which the scenario's `skew` statements set clocks back, in the order of their lines.
#[must_use]
pub fn clock_setbacks(session: &Session) -> Vec<u32> {
    let mut statements = Vec::from_iter(&session.scenario().statements);
    statements.sort_by_key(|statement| statement.line);
    let setbacks = statements.iter().filter_map(|statement| match statement.command {
        Command::Skew { offset_micros: micros @ ..0, .. } => u32::try_from(-(micros / 1_000)).ok(),
        _ => None,
    });
    setbacks.collect()
}
