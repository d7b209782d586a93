//! Computes the screen layout of a cluster, which all components of its drawing share.
//!
//! The snapshot changes with every message, but the layout changes only with the membership. It is
//! therefore derived in two memoized steps. The first reduces the snapshot to a `Topology`, and the
//! second, which runs only if that or the frame has changed, positions the nodes.
//!
//! The parent module defines *token*, *partition* and *slice*. The snapshot calls tokens
//! `ring_points`, and runs of partitions `slot_runs`.

use std::collections::BTreeMap;

use leptos::prelude::*;

use super::load_bars::MAX_NODE_MARKS;
use crate::player::Player;
use crate::player::session::{Role, Snapshot};
use shardlab_layout::buckets::{self, BucketLayout, BucketRow};
use shardlab_layout::chord::Chord;
use shardlab_layout::point::{Circle, Point, Rect, ring_angle};
use shardlab_layout::replica_group;
use shardlab_layout::ring::{self, PartitionRun, RingSlice, Token};
use shardlab_layout::ring_layout::{self, RingGeometry};

/// The positions of a cluster's nodes and the division of its ring.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterLayout {
    /// Node positions are in the order of `storage_ids`.
    pub geometry: RingGeometry,
    /// Replaces the ring under modulo hashing.
    pub bucket_row: Option<BucketRow>,
    /// IDs of storage nodes or replicas.
    pub storage_ids: Vec<u32>,
    /// The clients and controllers that are drawn individually (inside the ring, if any).
    pub inner_nodes: Vec<InnerNode>,
    pub client_group: Option<ClientGroup>,
    /// Owners are indices into `storage_ids`.
    pub slices: Vec<RingSlice>,
    /// Token positions per owner.
    pub tokens: Vec<Vec<u64>>,
    /// The nodes are replicas of one log, rather than owners of parts of a ring.
    pub is_replica_group: bool,
    /// Ring positions at which the slices of partitions start; empty without partitions.
    pub partition_starts: Vec<u64>,
    /// The outline of each node's mark, by node ID. It has an entry for every node of the cluster.
    pub node_circles: BTreeMap<u32, Circle>,
}

/// A client or controller with a mark of its own.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct InnerNode {
    pub id: u32,
    pub center: Point,
}

/// Clients that share one mark, because there are too many to draw.
#[derive(Clone, Debug, PartialEq)]
pub struct ClientGroup {
    /// Never empty.
    pub ids: Vec<u32>,
    pub center: Point,
}

/// The part of a snapshot that determines the layout. Owners are indices into `storage_ids`.
#[derive(Clone, Debug, PartialEq)]
struct Topology {
    storage_ids: Vec<u32>,
    /// Fraction of the key space that each storage node owns, in parts per million.
    ownership_ppm: Vec<u32>,
    controller_ids: Vec<u32>,
    client_ids: Vec<u32>,
    tokens: Vec<Token>,
    partition_runs: Vec<PartitionRun>,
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
        let topology = player.watch_snapshot(move |snapshot| Topology::new(snapshot, cluster));
        Memo::new(move |_| {
            topology.with(|topology| Self::compute(topology, frame.get(), thumbnail))
        })
    }

    fn compute(topology: &Topology, frame: Rect, thumbnail: bool) -> Self {
        let mut layout = Self::with_storage_nodes(topology, frame, thumbnail);
        layout.add_inner_nodes(topology, frame);
        layout
    }

    /// Arranges the storage nodes as a row of buckets, a Raft group or a hash ring.
    fn with_storage_nodes(topology: &Topology, frame: Rect, thumbnail: bool) -> Self {
        let title_height = title_height(frame, thumbnail);
        let node_count = topology.storage_ids.len();
        let (geometry, bucket_row) = if topology.is_modulo && node_count <= MAX_NODE_MARKS {
            let BucketLayout { geometry, row } = buckets::fit(frame, title_height, node_count);
            (geometry, Some(row))
        } else if topology.is_replica_group {
            // Part of the frame is reserved for drawing the Raft logs, one row per replica.
            let area =
                if thumbnail { frame } else { replica_group::split_frame(frame, node_count).ring };
            let with_labels = !thumbnail;
            let has_clients =
                !topology.client_ids.is_empty() || !topology.controller_ids.is_empty();
            (replica_group::fit(area, title_height, node_count, with_labels, has_clients), None)
        } else {
            (ring_layout::fit(frame, title_height, &topology.node_angles()), None)
        };
        let mut node_circles = BTreeMap::new();
        for (id, position) in topology.storage_ids.iter().zip(&geometry.nodes) {
            node_circles
                .insert(*id, Circle { center: position.center, radius: geometry.node_radius });
        }
        let mut tokens = vec![Vec::new(); node_count];
        for token in &topology.tokens {
            tokens[token.owner].push(token.position);
        }
        let slices = topology.slices();
        // On a token ring, the tokens already mark the boundaries.
        let marks_partitions = topology.tokens.is_empty() && !topology.partition_runs.is_empty();
        let start_position =
            |slice: &RingSlice| (slice.start / std::f64::consts::TAU * u64::MAX as f64) as u64;
        let partition_starts =
            if marks_partitions { slices.iter().map(start_position).collect() } else { Vec::new() };
        Self {
            geometry,
            bucket_row,
            storage_ids: topology.storage_ids.clone(),
            inner_nodes: Vec::new(),
            client_group: None,
            slices,
            tokens,
            is_replica_group: topology.is_replica_group,
            partition_starts,
            node_circles,
        }
    }

    /// Places the controllers, and then the clients.
    fn add_inner_nodes(&mut self, topology: &Topology, frame: Rect) {
        let groups_clients = topology.client_ids.len() > MAX_CLIENT_MARKS;
        let mut ungrouped = topology.controller_ids.clone();
        if !groups_clients {
            ungrouped.extend(&topology.client_ids);
        }
        let positions = self.inner_positions(frame, ungrouped.len() + usize::from(groups_clients));
        // Clients and controllers are drawn smaller than storage nodes, to fit inside the ring.
        let radius = (self.geometry.node_radius * 0.72).min(self.geometry.radius * 0.2);
        for (&id, &center) in ungrouped.iter().zip(&positions) {
            self.inner_nodes.push(InnerNode { id, center });
            self.node_circles.insert(id, Circle { center, radius });
        }
        if groups_clients {
            let center = positions.last().copied().unwrap_or(self.geometry.center);
            let ids = topology.client_ids.clone();
            self.node_circles.extend(ids.iter().map(|id| (*id, Circle { center, radius })));
            self.client_group = Some(ClientGroup { ids, center });
        }
    }

    fn inner_positions(&self, frame: Rect, count: usize) -> Vec<Point> {
        let geometry = &self.geometry;
        if self.bucket_row.is_some() {
            buckets::client_positions(geometry, count)
        } else if self.is_replica_group {
            let height = (geometry.center.y - geometry.top) * 2.0;
            let beside_replicas = Rect { y: geometry.top, height, ..frame };
            replica_group::client_positions(beside_replicas, /* title_height */ 0.0, count)
        } else {
            ring_layout::inner_positions(geometry.center, geometry.radius, count)
        }
    }

    /// The index of a node in `storage_ids`, by which slices and tokens name their owner.
    #[must_use]
    pub fn storage_index(&self, id: u32) -> Option<usize> {
        self.storage_ids.iter().position(|storage_id| *storage_id == id)
    }

    /// One-based palette index; 0 for a node that is not in `storage_ids`.
    #[must_use]
    pub fn palette_index(&self, id: u32) -> usize {
        self.storage_index(id).map_or(0, |index| index % ring::HUES + 1)
    }

    /// Whether both nodes belong to this cluster.
    pub(super) fn has_link(&self, from: u32, to: u32) -> bool {
        self.node_circles.contains_key(&from) && self.node_circles.contains_key(&to)
    }

    /// The line between the edges of two nodes' marks, shifted `right_offset` pixels to its right.
    /// `None` unless both nodes belong to this cluster.
    pub(super) fn chord(&self, from: u32, to: u32, right_offset: f64) -> Option<Chord> {
        let (from, to) = (self.node_circles.get(&from)?, self.node_circles.get(&to)?);
        Some(Chord::between(from.center, from.radius, to.center, to.radius, right_offset))
    }
}

fn title_height(frame: Rect, thumbnail: bool) -> f64 {
    if thumbnail {
        0.0
    } else if frame.height < COMPACT_HEIGHT {
        COMPACT_TITLE_HEIGHT
    } else {
        TITLE_HEIGHT
    }
}

impl Topology {
    fn new(snapshot: &Snapshot, cluster: usize) -> Self {
        let with_role = |role: Role| {
            let nodes = snapshot.nodes.iter();
            nodes.filter(move |node| node.cluster as usize == cluster && node.role == role)
        };
        let ids_with_role = |role: Role| with_role(role).map(|node| node.id.0);
        let storage_ids: Vec<u32> =
            ids_with_role(Role::Storage).chain(ids_with_role(Role::Replica)).collect();
        let indices: BTreeMap<u32, usize> = storage_ids.iter().copied().zip(0..).collect();
        let state = snapshot.clusters.get(cluster);
        // Tokens and partitions of nodes that are not in `storage_ids` are skipped.
        let ring_points = state.into_iter().flat_map(|state| &state.ring_points);
        let tokens = ring_points.filter_map(|point| {
            Some(Token { position: point.position, owner: *indices.get(&point.node.0)? })
        });
        let slot_runs = state.into_iter().flat_map(|state| &state.slot_runs);
        let partition_runs = slot_runs.filter_map(|run| {
            Some(PartitionRun { owner: *indices.get(&run.owner.0)?, length: run.length })
        });
        Self {
            storage_ids,
            ownership_ppm: with_role(Role::Storage).map(|node| node.key_space_ppm).collect(),
            controller_ids: ids_with_role(Role::Controller).collect(),
            client_ids: ids_with_role(Role::Client).collect(),
            tokens: tokens.collect(),
            partition_runs: partition_runs.collect(),
            single_token: state
                .is_some_and(|state| state.vnodes == 1 && !state.ring_points.is_empty()),
            is_modulo: state.is_some_and(|state| state.strategy == "modulo"),
            is_replica_group: with_role(Role::Replica).next().is_some(),
        }
    }

    /// Divides the ring by tokens or partitions, or else only by each node's share.
    fn slices(&self) -> Vec<RingSlice> {
        if !self.tokens.is_empty() {
            ring::token_slices(&self.tokens)
        } else if !self.partition_runs.is_empty() {
            ring::partition_slices(&self.partition_runs)
        } else {
            ring::weighted_slices(&self.ownership_ppm)
        }
    }

    /// Places each node at its token if it has only one, and otherwise spaces the nodes evenly.
    fn node_angles(&self) -> Vec<f64> {
        let mut angles = ring::even_angles(self.storage_ids.len());
        if self.single_token {
            for (owner, angle) in angles.iter_mut().enumerate() {
                if let Some(token) = self.tokens.iter().find(|token| token.owner == owner) {
                    *angle = ring_angle(token.position);
                }
            }
        }
        angles
    }
}
