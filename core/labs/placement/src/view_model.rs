//! Owned, serializable data for this lab's UI.

use crate::{Process, screen};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_runtime::lab::View;
use shardlab_runtime::session::Session;

pub use crate::screen::{DotFact, HoldingFact, RangeFact, SurveyFact};

/// The keys that a survey's last change moved between its nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Moves {
    /// The survey's name, or its strategy if it is unnamed.
    pub label: String,
    /// Node names in display order.
    pub nodes: Vec<String>,
    /// Source node, destination node and key count.
    pub pairs: Vec<(String, String, u32)>,
}

/// Every survey with its cluster index. This may visit all keys; see [`fingerprints`].
#[must_use]
pub fn surveys(session: &Session) -> Vec<(usize, SurveyFact)> {
    session.sites().filter_map(|site| Some((site.party(), screen::survey_of(site)?))).collect()
}

/// Cheap hashes that change whenever [`surveys`] does within one scenario.
#[must_use]
pub fn fingerprints(session: &Session) -> Vec<u64> {
    session.sites().map(screen::stamp).collect()
}

/// At most `limit` evenly sampled keys of a survey, with their owners.
#[must_use]
pub fn sample_keys(session: &Session, cluster: usize, limit: usize) -> Vec<DotFact> {
    screen::dots(session.site(cluster), limit)
}

/// Each survey's last change up to the current time.
#[must_use]
pub fn moves(session: &Session) -> Vec<Moves> {
    session.views().filter_map(last_moves).collect()
}

/// Each survey's last change in the whole run, as far as it has been simulated.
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
