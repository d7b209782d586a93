//! Owned, serializable data for the UI of the sharded key-value store.

use crate::Process;
use crate::check::monitor::GaugeSample;
use crate::view::heat::{self, GridSize, HeatArea, HeatMap};
use crate::view::inspect::{self, ShardedStoreView};
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::Time;
use shardlab_runtime::lab::{Alert, MetricsCollector};
use shardlab_runtime::session::EventView;
use shardlab_runtime::session::Session;

/// The client operations in an area of a heat map: a time interval and a range of shards or keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Operations {
    /// Total number of operations.
    pub count: usize,
    /// The times that were searched, if the search was cut and may have missed operations.
    pub cut_to: Option<Range<Time>>,
    /// The slowest operations, in descending order of latency.
    pub slowest: Vec<EventView>,
}

/// The indices of the clusters that are sharded stores.
#[must_use]
pub fn clusters(session: &Session) -> Vec<usize> {
    session.clusters_of::<Process>()
}

/// The name of a store, if the scenario gives it one.
#[must_use]
pub fn name(session: &Session, cluster: usize) -> Option<String> {
    let name = session.lab_view::<Process>(cluster)?.cluster.name();
    (!name.is_empty()).then(|| name.into())
}

/// A store's current Raft groups, machines and configurations (shard-to-group assignments).
#[must_use]
pub fn store(session: &Session, cluster: usize) -> Option<ShardedStoreView> {
    inspect::store(session.lab_view::<Process>(cluster)?)
}

/// The current state of every store.
#[must_use]
pub fn stores(session: &Session) -> Vec<ShardedStoreView> {
    session.lab_views::<Process>().filter_map(inspect::store).collect()
}

/// One sample of the store's monitored metrics (`monitor::GAUGES`) for each recent second.
#[must_use]
pub fn gauge_samples(session: &Session, cluster: usize) -> Vec<GaugeSample> {
    let view = session.lab_view::<Process>(cluster);
    view.and_then(|view| Some(view.lab_metrics()?.gauges(view.cluster.now()).samples()))
        .unwrap_or_default()
}

/// The store's latest alerts, oldest first.
#[must_use]
pub fn alerts(session: &Session, cluster: usize) -> Vec<Alert> {
    let view = session.lab_view::<Process>(cluster);
    view.and_then(|view| Some(view.lab_metrics()?.alerts(view.cluster.now()))).unwrap_or_default()
}

/// A heat map with at most `max_size` columns and rows, optionally restricted to `zoom`.
#[must_use]
pub fn heat_map(
    session: &Session,
    cluster: usize,
    max_size: GridSize,
    zoom: Option<&HeatArea>,
) -> Option<HeatMap> {
    HeatMap::build(session.lab_view(cluster)?, max_size, zoom)
}

/// Counts the operations in `area` and lists up to `limit` of them. Scans the trace, so avoid
/// calling this every frame.
#[must_use]
pub fn operations(session: &Session, cluster: usize, area: &HeatArea, limit: usize) -> Operations {
    let Some(view) = session.lab_view(cluster) else { return Operations::default() };
    let (mut count, mut cut_to) = (0, None);
    // `explain` lends the trace to the closure, which picks trace events and describes each. It
    // returns those events with the descriptions as their text.
    let slowest = session.explain(|trace| {
        let operations = heat::operations(trace, view, area, limit);
        count = operations.count;
        cut_to = operations.cut_to;
        operations.slowest
    });
    Operations { count, cut_to, slowest }
}
