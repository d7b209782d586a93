//! Owned, serializable data for this lab's UI.

use crate::fact;
use alloc::vec::Vec;
use shardlab_runtime::session::Session;

pub use crate::fact::{CopyFact, HintFact, KeyCopies, LEAVES, TreeFact};

/// The replicas of `key` in one cluster.
#[must_use]
pub fn copies(session: &Session, cluster: usize, key: &str) -> Option<KeyCopies> {
    fact::copies(session.sites().find(|site| site.party() == cluster)?, key)
}

/// The replicas of `key` in the first quorum cluster. An empty `key` selects the most divergent one.
#[must_use]
pub fn inspected_copies(session: &Session, key: &str) -> Option<KeyCopies> {
    let site = session.sites().next()?;
    match key {
        "" => fact::copies(site, &fact::notable(site)?),
        key => fact::copies(site, key),
    }
}

/// The pending hints of one cluster, grouped by holder and intended replica.
#[must_use]
pub fn hints(session: &Session, cluster: usize) -> Vec<HintFact> {
    session.sites().find(|site| site.party() == cluster).map(fact::hints).unwrap_or_default()
}

/// The pairs of nodes in the first quorum cluster whose Merkle trees differ, or `None` if there are
/// too many records to compare.
#[must_use]
pub fn tree_differences(session: &Session) -> Option<Vec<TreeFact>> {
    fact::trees(session.sites().next()?)
}
