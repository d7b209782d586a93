//! The functions through which the page reads the state of the Raft groups in a session.
//!
//! They return owned, serializable data, most of which `inspect` builds, so that a view never holds
//! a simulated node. Each cluster of the scenario is one Raft group.

use crate::Process;
use crate::system::read_mode::ReadMode;
use crate::view::{entry_history, inspect};
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_runtime::session::{EventView, NodeId, Session};

pub use crate::view::inspect::{
    ClientView, EntryKind, LogEntryView, MembershipStatus, ProgressView, RaftRole, ReplicaView,
    TimeSpan, VoteView,
};

/// The replicas of all groups, including crashed ones, ordered by node ID.
#[must_use]
pub fn replicas(session: &Session) -> Vec<ReplicaView> {
    let mut replicas: Vec<_> = session.lab_clusters().flat_map(inspect::replicas).collect();
    replicas.sort_by_key(|replica| replica.id);
    replicas
}

/// The clients of all groups, ordered by node ID.
#[must_use]
pub fn clients(session: &Session) -> Vec<ClientView> {
    let mut clients: Vec<_> = session.lab_clusters().flat_map(inspect::clients).collect();
    clients.sort_by_key(|client| client.id);
    clients
}

/// The client with the given name.
#[must_use]
pub fn client(session: &Session, name: &str) -> Option<ClientView> {
    session
        .lab_clusters()
        .flat_map(inspect::clients)
        .find(|client| session.node_name(client.id) == name)
}

/// The events that replicated, committed or overwrote a log entry, which must be one of those that
/// [`replicas`] lists at the playhead.
#[must_use]
pub fn entry_history(session: &Session, cluster: usize, index: u64, term: u32) -> Vec<EventView> {
    let view = session.lab_view::<Process>(cluster);
    let append_seq =
        view.and_then(|view| view.lab_metrics()?.recent_appends.first_seq(index, term));
    let Some(append_seq) = append_seq else { return Vec::new() };
    session.explain(|history| entry_history::explain(history, cluster, index, term, append_seq))
}

/// The mode in which a group serves the reads that specify none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DefaultReadMode {
    pub cluster_name: String,
    pub mode: ReadMode,
}

/// Each group's default read mode.
#[must_use]
pub fn read_modes(session: &Session) -> Vec<DefaultReadMode> {
    let cluster_specs = session.scenario().key_holding_clusters();
    let modes = cluster_specs.filter_map(|spec| {
        let raft_spec = spec.lab_spec.get::<Process>()?;
        Some(DefaultReadMode { cluster_name: spec.name.clone(), mode: raft_spec.read_mode })
    });
    modes.collect()
}

/// Whether a partition, or a link that loses every message, separates two nodes of a cluster.
#[must_use]
pub fn are_disconnected(session: &Session, cluster: usize, first: NodeId, second: NodeId) -> bool {
    session.cluster_nodes::<Process>(cluster).are_disconnected(first, second)
}
