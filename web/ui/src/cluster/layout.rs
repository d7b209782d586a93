//! Computes the screen layout of a cluster from its topology.
//!
//! A *token* is a node's position on a hash ring. A *partition* is a fixed part of the key space,
//! used by strategies without tokens. A *slice* is an arc of the drawn ring with one owner.
//! The simulation's snapshot calls tokens `ring_points`, and runs of partitions `slot_runs`.

use std::collections::BTreeMap;

use leptos::prelude::*;

use super::load_bars::MAX_NODE_MARKS;
use crate::player::Player;
use crate::player::session::Role;
use shardlab_layout::buckets::{self, BucketRow};
use shardlab_layout::point::{Point, Rect, ring_angle};
use shardlab_layout::replica_group;
use shardlab_layout::ring::{self, RingSlice};
use shardlab_layout::ring_layout::{self, RingGeometry};

/// Depends only on topology and frame size, so ordinary traffic does not recompute it.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterLayout {
    /// Node positions are in the order of `storage_ids`.
    pub geometry: RingGeometry,
    /// Replaces the ring under modulo hashing.
    pub bucket_row: Option<BucketRow>,
    /// IDs of storage nodes or replicas.
    pub storage_ids: Vec<u32>,
    /// ID and position of each client or controller drawn individually (inside the ring, if any).
    pub inner_nodes: Vec<(u32, Point)>,
    /// IDs of the clients that are drawn as one symbol, and its position.
    pub client_group: Option<(Vec<u32>, Point)>,
    /// Owners are indices into `storage_ids`.
    pub slices: Vec<RingSlice>,
    /// Token positions per owner.
    pub tokens: Vec<Vec<u64>>,
    /// The nodes are replicas of one log, rather than owners of parts of a ring.
    pub is_replica_group: bool,
    /// Ring positions at which the slices of partitions start; empty without partitions.
    pub partition_starts: Vec<u64>,
    /// Center and radius of each node's mark (its symbol in the drawing), by node ID.
    pub node_circles: BTreeMap<u32, (Point, f64)>,
}

#[derive(Clone, Debug, PartialEq)]
struct Topology {
    storage_ids: Vec<u32>,
    /// Fraction of the key space that each storage node owns, in parts per million.
    ownership_ppm: Vec<u32>,
    /// ID and role of each controller and client.
    inner_roles: Vec<(u32, Role)>,
    /// Ring position and owner (an index into `storage_ids`) of each token.
    tokens: Vec<(u64, usize)>,
    /// Owner and length of each run of consecutive partitions.
    partition_runs: Vec<(usize, u32)>,
    /// Each node has exactly one token.
    single_token: bool,
    is_modulo: bool,
    is_replica_group: bool,
}

const TITLE_HEIGHT: f64 = 46.0;
const COMPACT_TITLE_HEIGHT: f64 = 22.0;
/// Shorter frames get a one-line title.
pub const COMPACT_HEIGHT: f64 = 140.0;
/// More clients than this share one mark.
const MAX_CLIENT_MARKS: usize = 3;

impl ClusterLayout {
    /// The layout of the cluster with index `cluster` within `frame`, kept current during playback.
    /// A `thumbnail` is a miniature that leaves no room for a title or Raft logs.
    pub fn watch(
        player: Player,
        cluster: usize,
        frame: impl Into<Signal<Rect>>,
        thumbnail: bool,
    ) -> Memo<Self> {
        let frame = frame.into();
        let topology = player.watch_snapshot(move |snapshot| {
            let with_role = |role: Role| {
                snapshot
                    .nodes
                    .iter()
                    .filter(move |node| node.cluster as usize == cluster && node.role == role)
            };
            let is_replica_group = with_role(Role::Replica).next().is_some();
            let data_nodes = with_role(Role::Storage).chain(with_role(Role::Replica));
            let storage_ids: Vec<u32> = data_nodes.map(|node| node.id.0).collect();
            let state = snapshot.clusters.get(cluster);
            // Tokens of nodes that are not in `storage_ids` are skipped.
            let indices: BTreeMap<u32, usize> = storage_ids.iter().copied().zip(0..).collect();
            let index_of = |node: u32| indices.get(&node).copied();
            let tokens: Vec<(u64, usize)> = state.map_or_else(Vec::new, |state| {
                state
                    .ring_points
                    .iter()
                    .filter_map(|point| Some((point.position, index_of(point.node.0)?)))
                    .collect()
            });
            let partition_runs: Vec<(usize, u32)> = state.map_or_else(Vec::new, |state| {
                let runs = state
                    .slot_runs
                    .iter()
                    .filter_map(|(owner, length)| Some((index_of(owner.0)?, *length)));
                runs.collect()
            });
            let ownership_ppm = with_role(Role::Storage).map(|node| node.key_space_ppm).collect();
            let single_token =
                state.is_some_and(|state| state.vnodes == 1 && !state.ring_points.is_empty());
            let inner_roles = with_role(Role::Controller)
                .chain(with_role(Role::Client))
                .map(|node| (node.id.0, node.role))
                .collect();
            Topology {
                storage_ids,
                ownership_ppm,
                inner_roles,
                tokens,
                partition_runs,
                single_token,
                is_modulo: state.is_some_and(|state| state.strategy == "modulo"),
                is_replica_group,
            }
        });
        Memo::new(move |_| {
            topology.with(|topology| Self::compute(topology, frame.get(), thumbnail))
        })
    }

    fn compute(topology: &Topology, frame: Rect, thumbnail: bool) -> Self {
        let slices = match (topology.tokens.is_empty(), topology.partition_runs.is_empty()) {
            (true, true) => ring::weighted_slices(&topology.ownership_ppm),
            (true, false) => ring::partition_slices(&topology.partition_runs),
            _ => ring::token_slices(&topology.tokens),
        };
        // On a token ring, the tokens already mark the boundaries.
        let to_position = |angle: f64| (angle / std::f64::consts::TAU * u64::MAX as f64) as u64;
        let partition_starts = if topology.partition_runs.is_empty() || !topology.tokens.is_empty()
        {
            Vec::new()
        } else {
            slices.iter().map(|slice| to_position(slice.start)).collect()
        };
        let title_height = match thumbnail {
            true => 0.0,
            false if frame.height < COMPACT_HEIGHT => COMPACT_TITLE_HEIGHT,
            false => TITLE_HEIGHT,
        };
        let node_count = topology.storage_ids.len();
        let has_buckets = topology.is_modulo && node_count <= MAX_NODE_MARKS;
        let (row_geometry, bucket_row) =
            has_buckets.then(|| buckets::fit(frame, title_height, node_count)).unzip();
        let geometry = if let Some(geometry) = row_geometry {
            geometry
        } else if topology.is_replica_group {
            // Part of the frame is reserved for drawing the Raft logs, one row per replica.
            let (drawing_frame, _) = replica_group::split_frame(
                frame,
                if thumbnail { 0 } else { topology.storage_ids.len() },
            );
            let frame = if thumbnail { frame } else { drawing_frame };
            let (with_labels, has_clients) = (!thumbnail, !topology.inner_roles.is_empty());
            replica_group::fit(
                frame,
                title_height,
                topology.storage_ids.len(),
                with_labels,
                has_clients,
            )
        } else {
            let evenly_spaced_angles = || ring::even_angles(topology.storage_ids.len());
            ring_layout::fit(
                frame,
                title_height,
                &if topology.single_token {
                    token_angles(topology)
                } else {
                    evenly_spaced_angles()
                },
            )
        };
        let mut node_circles: BTreeMap<u32, (Point, f64)> = BTreeMap::new();
        for (id, position) in topology.storage_ids.iter().zip(&geometry.nodes) {
            node_circles.insert(*id, (position.center, geometry.node_radius));
        }
        let clients: Vec<u32> = topology
            .inner_roles
            .iter()
            .filter(|(_, role)| *role == Role::Client)
            .map(|(id, _)| *id)
            .collect();
        let should_group_clients = clients.len() > MAX_CLIENT_MARKS;
        let ungrouped: Vec<u32> = topology
            .inner_roles
            .iter()
            .filter(|(_, role)| *role != Role::Client || !should_group_clients)
            .map(|(id, _)| *id)
            .collect();
        let count = ungrouped.len() + usize::from(should_group_clients);
        let positions = if has_buckets {
            buckets::client_positions(&geometry, count)
        } else if topology.is_replica_group {
            let height = (geometry.center.y - geometry.top) * 2.0;
            replica_group::client_positions(
                Rect { y: geometry.top, height, ..frame },
                /* title_height */ 0.0,
                count,
            )
        } else {
            ring_layout::inner_positions(geometry.center, geometry.radius, count)
        };
        // Clients and controllers are drawn smaller than storage nodes, to fit inside the ring.
        let inner_radius = (geometry.node_radius * 0.72).min(geometry.radius * 0.2);
        let inner_nodes: Vec<(u32, Point)> =
            ungrouped.iter().copied().zip(positions.iter().copied()).collect();
        node_circles.extend(inner_nodes.iter().map(|(id, center)| (*id, (*center, inner_radius))));
        let client_group = should_group_clients.then(|| {
            let center = positions.last().copied().unwrap_or(geometry.center);
            node_circles.extend(clients.iter().map(|id| (*id, (center, inner_radius))));
            (clients, center)
        });
        let mut tokens = vec![Vec::new(); topology.storage_ids.len()];
        for &(position, owner) in &topology.tokens {
            tokens[owner].push(position);
        }
        let (storage_ids, is_replica_group) =
            (topology.storage_ids.clone(), topology.is_replica_group);
        Self {
            geometry,
            bucket_row,
            storage_ids,
            inner_nodes,
            client_group,
            slices,
            tokens,
            is_replica_group,
            partition_starts,
            node_circles,
        }
    }

    /// One-based palette index; 0 for a node that is not in `storage_ids`.
    #[must_use]
    pub fn palette_index(&self, id: u32) -> usize {
        self.storage_ids
            .iter()
            .position(|storage_id| *storage_id == id)
            .map_or(0, |index| index % ring::HUES + 1)
    }
}

/// Places each single-token node at its token.
fn token_angles(topology: &Topology) -> Vec<f64> {
    let even = ring::even_angles(topology.storage_ids.len());
    (0..topology.storage_ids.len())
        .map(|owner| {
            topology
                .tokens
                .iter()
                .find(|(_, token_owner)| *token_owner == owner)
                .map_or(even[owner], |(position, _)| ring_angle(*position))
        })
        .collect()
}
