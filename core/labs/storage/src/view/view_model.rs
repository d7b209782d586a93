//! Owned, serializable data for the lab's UI.

use crate::Process;
use crate::view::inspect::{self, EngineView};
use shardlab_runtime::session::Session;

/// The current structure and the read, write and space amplification of a storage engine.
/// `cluster` indexes the clusters of `session`, the running simulation. Returns `None` for a
/// cluster of another lab.
#[must_use]
pub fn engine(session: &Session, cluster: usize) -> Option<EngineView> {
    inspect::engine(session.lab_view::<Process>(cluster)?)
}
