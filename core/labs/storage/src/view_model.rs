//! Owned, serializable data for the lab's UI.

use crate::Process;
use crate::inspect::{self, EngineView};
use shardlab_runtime::session::Session;

/// The current structure and amplification of a storage engine.
#[must_use]
pub fn engine(session: &Session, cluster: usize) -> Option<EngineView> {
    inspect::engine(session.lab_view::<Process>(cluster)?)
}
