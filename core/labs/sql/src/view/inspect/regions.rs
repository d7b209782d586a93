//! The regions of a cluster, their contents and the traffic between them, for the page's map.

use super::NodeView;
use super::state::ClusterState;
use crate::Process;
use crate::parts::egress::format_price;
use crate::system::geography::{Placement, RegionId};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};
use shardlab_runtime::lab::LabView;
use shardlab_runtime::session::Session;
use shardlab_sharding::configuration::CONTROLLER;

/// The regions that have nodes of a cluster, and the links between them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegionMapView {
    pub regions: Vec<RegionView>,
    /// One for each ordered pair of regions.
    pub routes: Vec<RouteView>,
    /// Whether shards are forbidden to leave their regions.
    pub is_pinned: bool,
    /// Dollars per billion requests.
    pub transfer_cost: Option<String>,
}

/// The nodes and shards in one region.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegionView {
    pub name: String,
    pub nodes: Vec<NodeView>,
    /// Whether the controllers' leader, which issues all timestamps, is here.
    pub has_oracle: bool,
    pub led_shards: Vec<usize>,
    /// The shards that have a replica here, but no leader.
    pub replicated_shards: Vec<usize>,
}

/// The link from one region to another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RouteView {
    /// Indexes into `RegionMapView::regions`.
    pub from: usize,
    pub to: usize,
    /// Between the first nodes of the two regions.
    pub round_trip: Duration,
    pub is_partitioned: bool,
    /// The bytes sent in this direction so far.
    pub bytes: u64,
    /// Dollars per gigabyte.
    pub price: String,
}

/// A region with at least one node of the cluster.
struct Region {
    id: RegionId,
    nodes: Vec<NodeId>,
}

/// `None` unless the cluster has nodes in several regions.
#[must_use]
pub fn region_map_view(view: LabView<'_, Process>) -> Option<RegionMapView> {
    let (transfer, cluster) = (&view.lab_metrics()?.transfer, view.cluster);
    let geography = &transfer.geography;
    let mut regions = Vec::new();
    for id in 0..geography.names.len() {
        let is_member = |node: &NodeId| geography.region_of(*node) == Some(id);
        let nodes: Vec<NodeId> = cluster.nodes().filter(is_member).collect();
        if !nodes.is_empty() {
            regions.push(Region { id, nodes });
        }
    }
    if regions.len() < 2 {
        return None;
    }
    let mut routes = Vec::new();
    for (from, source) in regions.iter().enumerate() {
        for (to, target) in regions.iter().enumerate().filter(|(to, _)| *to != from) {
            let (sender, receiver) = (source.nodes[0], target.nodes[0]);
            let (outbound, inbound) =
                (cluster.latency(sender, receiver), cluster.latency(receiver, sender));
            routes.push(RouteView {
                from,
                to,
                round_trip: Duration(outbound.0.saturating_add(inbound.0)),
                is_partitioned: cluster.are_partitioned(sender, receiver),
                bytes: transfer.bytes(source.id, target.id),
                price: format_price(transfer.price(source.id, target.id)),
            });
        }
    }
    let state = ClusterState::new(view)?;
    let region_view =
        |region: &Region| state.region_view(&geography.names[region.id], &region.nodes);
    Some(RegionMapView {
        regions: regions.iter().map(region_view).collect(),
        routes,
        is_pinned: state.config.spec.placement == Placement::Pinned
            && state.config.placement_error.is_none(),
        transfer_cost: transfer.get("transfer-cost").map(|cost| cost.format()),
    })
}

/// Half the round trip between the cluster's first two regions, at the playhead.
#[must_use]
pub fn region_latency(session: &Session, cluster: usize) -> Option<Duration> {
    let map = region_map_view(session.lab_view::<Process>(cluster)?)?;
    Some(Duration(map.routes.first()?.round_trip.0 / 2))
}

impl ClusterState<'_> {
    fn region_view(&self, name: &str, members: &[NodeId]) -> RegionView {
        let nodes = Vec::from_iter(members.iter().map(|node| self.node_view(*node)));
        let is_here = |replica: &NodeView| nodes.iter().any(|node| node.name == replica.name);
        let is_led_here = |replicas: &[NodeView]| {
            replicas.iter().any(|replica| replica.is_leader && is_here(replica))
        };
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
