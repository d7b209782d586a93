//! Owned, serializable data for the lab's UI.

use crate::Process;
use crate::fact::{self, StoreFact};
use crate::heat::{self, Area, Map};
use crate::monitor::Reading;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_runtime::session::EventFact;
use shardlab_runtime::session::Session;

/// The client operations that overlap an area of a heat map.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Operations {
    /// Total number of operations.
    pub count: usize,
    /// The slowest operations, in descending order of latency.
    pub slowest: Vec<EventFact>,
}

/// The indices of the clusters that are sharded stores.
#[must_use]
pub fn clusters(session: &Session) -> Vec<usize> {
    session.of::<Process>()
}

/// The name of a store, if the scenario gives it one.
#[must_use]
pub fn name(session: &Session, cluster: usize) -> Option<String> {
    let name = session.cluster_view::<Process>(cluster)?.site.name();
    (!name.is_empty()).then(|| name.into())
}

/// The current groups, machines and configurations of a store.
#[must_use]
pub fn store(session: &Session, cluster: usize) -> Option<StoreFact> {
    fact::store(session.cluster_view::<Process>(cluster)?)
}

/// The current state of every store.
#[must_use]
pub fn stores(session: &Session) -> Vec<StoreFact> {
    session.views::<Process>().filter_map(fact::store).collect()
}

/// One gauge reading for each elapsed second.
#[must_use]
pub fn readings(session: &Session, cluster: usize) -> Vec<Reading> {
    let view = session.cluster_view::<Process>(cluster);
    view.and_then(|view| Some(view.counts()?.readings(view.site.now()).to_vec()))
        .unwrap_or_default()
}

/// A heat map with at most `max_size` columns and rows, optionally restricted to `zoom`.
#[must_use]
pub fn heat_map(
    session: &Session,
    cluster: usize,
    max_size: (usize, usize),
    zoom: Option<&Area>,
) -> Option<Map> {
    Map::now(session.cluster_view(cluster)?, max_size, zoom)
}

/// Counts the operations in `area` and lists up to `limit` of them. Scans the trace, so avoid calling this every frame.
#[must_use]
pub fn operations(session: &Session, cluster: usize, area: &Area, limit: usize) -> Operations {
    let Some(view) = session.cluster_view(cluster) else { return Operations::default() };
    let mut count = 0;
    let slowest = session.story(|past| {
        let (total, steps) = heat::operations(past, view, area, limit);
        count = total;
        steps
    });
    Operations { count, slowest }
}
