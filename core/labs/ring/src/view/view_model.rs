//! The data that the page shows about the keys that moved between the nodes of a ring cluster.
//!
//! It is owned and serializable, so that a view never holds a simulated node.

use crate::Process;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, NodeId};
use shardlab_runtime::lab::LabView;
use shardlab_runtime::session::Session;

pub use crate::view::key_map::key_map;

/// The keys streamed between the nodes of one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Transfers {
    /// Cluster name; empty if unnamed.
    pub cluster: String,
    /// Node names in display order.
    pub nodes: Vec<String>,
    pub key_counts: Vec<KeyTransfer>,
}

/// The number of keys that one node has streamed to another. Both are given by name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct KeyTransfer {
    pub source: String,
    pub destination: String,
    pub count: u32,
}

/// A change of the placement, such as a join, and the data that it has moved so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct MigrationView {
    pub moves: Vec<MovedCopies>,
    pub joiners: Vec<NodeId>,
    /// The time since the change was completed; `None` until then.
    pub age: Option<Duration>,
}

/// The copies of keys that one node has given another during a change of the placement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct MovedCopies {
    pub source: NodeId,
    pub destination: NodeId,
    pub count: u64,
}

/// The cluster's latest change of placement at the playhead. It is empty before the first change.
#[must_use]
pub fn latest_migration(session: &Session, cluster: usize) -> Option<MigrationView> {
    let migration = &session.lab_view::<Process>(cluster)?.lab_metrics()?.latest_migration;
    let moves = migration.moved_copies.iter().map(|(route, &count)| MovedCopies {
        source: route.source,
        destination: route.destination,
        count,
    });
    Some(MigrationView {
        moves: moves.collect(),
        joiners: migration.joiners.clone(),
        age: migration.completed_at.map(|at| session.now().since(at)),
    })
}

/// Each cluster's key transfers between nodes over the whole run, as far as it has been simulated.
#[must_use]
pub fn final_transfers(session: &Session) -> Vec<Transfers> {
    session.final_lab_views().filter_map(transfers).collect()
}

fn transfers(view: LabView<'_, Process>) -> Option<Transfers> {
    let name = |node| {
        String::from(view.cluster.node_table().get(node).map_or("", |entry| &*entry.short_name))
    };
    let streamed = view.lab_metrics()?.streamed_keys.iter();
    let key_counts = streamed.map(|(route, &count)| KeyTransfer {
        source: name(route.source),
        destination: name(route.destination),
        count,
    });
    Some(Transfers {
        cluster: view.cluster.name().into(),
        nodes: view.cluster.nodes().map(name).collect(),
        key_counts: key_counts.collect(),
    })
}
