//! The entry points through which the page reads this lab's state from a session.
//!
//! Each returns owned, serializable data, which `views` computes. The crate's root defines
//! *analysis* and *change*.

use crate::Process;
use crate::system::key_cache::KeyCache;
use crate::view::views;
use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_runtime::lab::LabView;
use shardlab_runtime::session::Session;

pub use crate::view::key_map::key_map;
pub use crate::view::views::{AnalysisView, NamedMove, NodeLoadView};

/// The keys that the last change moved between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct KeyMovement {
    /// The cluster name, or its strategy if unnamed.
    pub label: String,
    /// Node names in display order.
    pub nodes: Vec<String>,
    pub moves: Vec<NamedMove>,
}

pub use crate::system::key_cache::StartupStage;

/// Once the run has started, all analyses count as done.
#[must_use]
pub fn startup_stage(session: &Session) -> StartupStage {
    session.precomputation::<KeyCache>().map_or_default(KeyCache::stage)
}

/// Every analysis, keyed by its cluster index. This may visit all keys, so callers should first
/// compare `fingerprints`.
#[must_use]
pub fn analyses(session: &Session) -> BTreeMap<usize, AnalysisView> {
    session
        .lab_clusters()
        .filter_map(|cluster| Some((cluster.cluster_index(), views::analysis_view(cluster)?)))
        .collect()
}

/// Cheap hashes that change whenever `analyses` does within one scenario.
#[must_use]
pub fn fingerprints(session: &Session) -> Vec<u64> {
    session.lab_clusters().map(views::fingerprint).collect()
}

/// The keys moved by each analysis's last change before the current playback time.
#[must_use]
pub fn moves(session: &Session) -> Vec<KeyMovement> {
    session.lab_views().filter_map(last_moves).collect()
}

/// Like `moves`, but as of the furthest time simulated, which may be ahead of playback.
#[must_use]
pub fn final_moves(session: &Session) -> Vec<KeyMovement> {
    session.final_lab_views().filter_map(last_moves).collect()
}

fn last_moves(view: LabView<'_, Process>) -> Option<KeyMovement> {
    let report = view.lab_metrics()?.report.as_deref()?;
    let name = view.cluster.name();
    Some(KeyMovement {
        label: if name.is_empty() { view.spec.common.strategy.keyword() } else { name }.into(),
        nodes: report.nodes.iter().map(|node| node.name.to_string()).collect(),
        moves: views::named_moves(report),
    })
}
