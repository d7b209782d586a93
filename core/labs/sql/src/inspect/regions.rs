//! The regions of a cluster, their contents and the traffic between them.

use super::NodeView;
use super::state::ClusterState;
use crate::Process;
use crate::geography::Placement;
use crate::parts::egress::format_price;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};
use shardlab_runtime::lab::LabView;
use shardlab_sharding::configuration::CONTROLLER;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegionMapView {
    pub regions: Vec<RegionView>,
    /// One for each ordered pair of regions.
    pub routes: Vec<RouteView>,
    pub is_pinned: bool,
    /// Dollars per billion requests.
    pub transfer_cost: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegionView {
    pub name: String,
    pub nodes: Vec<NodeView>,
    pub has_oracle: bool,
    pub led_shards: Vec<usize>,
    /// The shards that have a replica here, but no leader.
    pub replicated_shards: Vec<usize>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RouteView {
    /// Indexes into `RegionMapView::regions`.
    pub from: usize,
    pub to: usize,
    /// Between the first nodes of the two regions.
    pub round_trip: Duration,
    pub is_partitioned: bool,
    pub bytes: u64,
    /// Dollars per gigabyte.
    pub price: String,
}

/// `None` unless the cluster has nodes in several regions.
#[must_use]
pub fn region_map_view(view: LabView<'_, Process>) -> Option<RegionMapView> {
    let (transfer, cluster) = (&view.lab_metrics()?.transfer, view.cluster);
    let geography = &transfer.geography;
    let members =
        |id| Vec::from_iter(cluster.nodes().filter(|it| geography.region_of(*it) == Some(id)));
    let regions = (0..geography.names.len()).map(|id| (id, members(id)));
    let regions = Vec::from_iter(regions.filter(|(_, nodes)| !nodes.is_empty()));
    if regions.len() < 2 {
        return None;
    }
    let route = |(from, to): (usize, usize)| {
        let ((source, senders), (target, receivers)) = (&regions[from], &regions[to]);
        let (a, b) = (senders[0], receivers[0]);
        RouteView {
            from,
            to,
            round_trip: Duration(cluster.latency(a, b).0.saturating_add(cluster.latency(b, a).0)),
            is_partitioned: cluster.are_partitioned(a, b),
            bytes: transfer.bytes((*source, *target)),
            price: format_price(transfer.price((*source, *target))),
        }
    };
    let pairs = (0..regions.len()).flat_map(|from| (0..regions.len()).map(move |to| (from, to)));
    let state = ClusterState::new(view)?;
    Some(RegionMapView {
        regions: regions
            .iter()
            .map(|(id, it)| state.region_view(&geography.names[*id], it))
            .collect(),
        routes: pairs.filter(|(from, to)| from != to).map(route).collect(),
        is_pinned: state.config.spec.placement == Placement::Pinned
            && state.config.placement_error.is_none(),
        transfer_cost: transfer.get("transfer-cost").map(|it| it.format()),
    })
}

impl ClusterState<'_> {
    fn region_view(&self, name: &str, members: &[NodeId]) -> RegionView {
        let nodes = Vec::from_iter(members.iter().map(|it| self.node_view(*it)));
        let is_here = |replica: &NodeView| nodes.iter().any(|it| it.name == replica.name);
        let is_led_here =
            |replicas: &[NodeView]| replicas.iter().any(|it| it.is_leader && is_here(it));
        let (mut led_shards, mut replicated_shards) = (Vec::new(), Vec::new());
        for group in self.group_views(&self.shard_views()) {
            if is_led_here(&group.replicas) {
                led_shards.extend(group.shards);
            } else if group.replicas.iter().any(is_here) {
                replicated_shards.extend(group.shards);
            }
        }
        let has_oracle =
            is_led_here(&self.replica_views(CONTROLLER, &self.config.layout.controllers));
        RegionView { name: name.into(), nodes, has_oracle, led_shards, replicated_shards }
    }
}
