//! Owned, serializable data for this lab's UI.

use crate::fact;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_runtime::session::Session;

pub use crate::fact::IdsFact;

/// The counters and the index of one group of ID generators.
#[must_use]
pub fn generators(session: &Session, cluster: usize) -> Option<IdsFact> {
    session.views().find(|view| view.site.party() == cluster).and_then(fact::makers)
}

/// The name and a recent ID of each group that has generated one.
#[must_use]
pub fn recent_ids(session: &Session) -> Vec<(String, String)> {
    let groups = session.views().filter_map(fact::makers);
    groups.filter_map(|group| Some((group.name, group.last.into_iter().next()?.1))).collect()
}
