//! The data that the page shows about the keys that moved between the nodes of a ring cluster.
//!
//! It is owned and serializable, so that a view never holds a simulated node.

use crate::Process;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_runtime::lab::LabView;
use shardlab_runtime::session::Session;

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
