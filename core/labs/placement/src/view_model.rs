//! Owned, serializable data for this lab's UI.

use crate::{Process, screen};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_runtime::lab::View;
use shardlab_runtime::session::Session;

pub use crate::screen::{DotFact, HoldingFact, RangeFact, SurveyFact};

/// The keys that the last change moved between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Moves {
    /// The cluster name, or its strategy if unnamed.
    pub label: String,
    /// Node names in display order.
    pub nodes: Vec<String>,
    /// Source node, destination node and key count.
    pub pairs: Vec<(String, String, u32)>,
}

/// Every analysis with its cluster index. This may visit all keys; see `fingerprints`.
#[must_use]
pub fn surveys(session: &Session) -> Vec<(usize, SurveyFact)> {
    session.sites().filter_map(|site| Some((site.party(), screen::survey_of(site)?))).collect()
}

/// Cheap hashes that change whenever `analyses` does within one scenario.
#[must_use]
pub fn fingerprints(session: &Session) -> Vec<u64> {
    session.sites().map(screen::stamp).collect()
}

/// At most `limit` evenly sampled keys, with their owners.
#[must_use]
pub fn sample_keys(session: &Session, cluster: usize, limit: usize) -> Vec<DotFact> {
    screen::dots(session.site(cluster), limit)
}

/// The last change of each analysis up to the current time.
#[must_use]
pub fn moves(session: &Session) -> Vec<Moves> {
    session.views().filter_map(last_moves).collect()
}

/// The last change of each analysis in the computed part of the run.
#[must_use]
pub fn final_moves(session: &Session) -> Vec<Moves> {
    session.final_views().filter_map(last_moves).collect()
}

fn last_moves(view: View<'_, Process>) -> Option<Moves> {
    let finding = view.counts()?.finding.as_deref()?;
    let name = view.site.name();
    Some(Moves {
        label: if name.is_empty() { view.spec.head.strategy.word() } else { name }.into(),
        nodes: finding.nodes.iter().map(|node| node.name.to_string()).collect(),
        pairs: screen::pairs(finding),
    })
}
