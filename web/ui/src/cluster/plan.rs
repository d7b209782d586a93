//! Computes the screen layout of a cluster from its topology.

use std::collections::BTreeMap;

use leptos::prelude::*;

use crate::player::Player;
use crate::player::fact::Role;
use shardlab_layout::group;
use shardlab_layout::place::{self, Place};
use shardlab_layout::point::{Frame, Point, angle};
use shardlab_layout::ring::{self, Slice};

/// Depends only on topology and frame size, so ordinary traffic does not recompute it.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// Node positions are in the order of `storage`.
    pub place: Place,
    /// IDs of storage nodes or replicas.
    pub storage: Vec<u32>,
    /// Clients and controllers with a mark of their own.
    pub inside: Vec<(u32, Point)>,
    /// Clients collapsed into one mark.
    pub crowd: Option<(Vec<u32>, Point)>,
    /// Owners are indices into `storage`.
    pub slices: Vec<Slice>,
    /// Token positions per owner.
    pub points: Vec<Vec<u64>>,
    pub grouped: bool,
    /// Ring positions at which partitions start.
    pub cuts: Vec<u64>,
    /// Center and radius of each node's mark, by node ID.
    pub marks: BTreeMap<u32, (Point, f64)>,
}

#[derive(Clone, Debug, PartialEq)]
struct Shape {
    storage: Vec<u32>,
    shares: Vec<u32>,
    others: Vec<(u32, Role)>,
    points: Vec<(u64, usize)>,
    pieces: Vec<(usize, u32)>,
    fixed: bool,
    grouped: bool,
}

const TITLE: f64 = 46.0;
/// Shorter frames get a one-line title.
pub const LOW: f64 = 140.0;
/// More clients than this share one mark.
const CLIENTS_MAX: usize = 3;

impl Plan {
    pub fn watch(
        player: Player,
        cluster: usize,
        frame: impl Into<Signal<Frame>>,
        small: bool,
    ) -> Memo<Self> {
        let frame = frame.into();
        let shape = player.see(move |scene| {
            let mine = |role: Role| {
                scene
                    .nodes
                    .iter()
                    .filter(move |node| node.cluster as usize == cluster && node.role == role)
            };
            let grouped = mine(Role::Replica).next().is_some();
            let holders = mine(Role::Storage).chain(mine(Role::Replica));
            let storage: Vec<u32> = holders.map(|node| node.id.0).collect();
            let fact = scene.clusters.get(cluster);
            // Tokens of nodes that are not in `storage` are skipped.
            let places: BTreeMap<u32, usize> = storage.iter().copied().zip(0..).collect();
            let place = |node: u32| places.get(&node).copied();
            let points: Vec<(u64, usize)> = fact.map_or_else(Vec::new, |fact| {
                let known = fact.points.iter();
                known.filter_map(|point| Some((point.position, place(point.node.0)?))).collect()
            });
            let pieces: Vec<(usize, u32)> = fact.map_or_else(Vec::new, |fact| {
                let known = fact.pieces.iter().filter_map(|one| Some((place(one.0.0)?, one.1)));
                known.collect()
            });
            let shares = mine(Role::Storage).map(|node| node.share).collect();
            let fixed = fact.is_some_and(|fact| fact.vnodes == 1 && !fact.points.is_empty());
            let others = mine(Role::Controller)
                .chain(mine(Role::Client))
                .map(|node| (node.id.0, node.role))
                .collect();
            Shape { storage, shares, others, points, pieces, fixed, grouped }
        });
        Memo::new(move |_| shape.with(|shape| Self::of(shape, frame.get(), small)))
    }

    fn of(shape: &Shape, frame: Frame, small: bool) -> Self {
        let slices = match (shape.points.is_empty(), shape.pieces.is_empty()) {
            (true, true) => ring::shared_slices(&shape.shares),
            (true, false) => ring::piece_slices(&shape.pieces),
            _ => ring::slices(&shape.points),
        };
        // On a token ring, the tokens already mark the boundaries.
        let whole =
            |angle: f64| (angle / std::f64::consts::TAU * 18_446_744_073_709_551_616.0) as u64;
        let cuts = if shape.pieces.is_empty() || !shape.points.is_empty() {
            Vec::new()
        } else {
            slices.iter().map(|slice| whole(slice.start)).collect()
        };
        let title = match small {
            true => 0.0,
            false if frame.height < LOW => 22.0,
            false => TITLE,
        };
        let place = if shape.grouped {
            let (above, _) = group::parts(frame, if small { 0 } else { shape.storage.len() });
            let frame = if small { frame } else { above };
            group::fit(frame, title, shape.storage.len(), !small, !shape.others.is_empty())
        } else {
            let even = || ring::evenly(shape.storage.len());
            place::fit(frame, title, &if shape.fixed { middles(shape) } else { even() })
        };
        let mut marks: BTreeMap<u32, (Point, f64)> = BTreeMap::new();
        for (id, spot) in shape.storage.iter().zip(&place.nodes) {
            marks.insert(*id, (spot.at, place.node_radius));
        }
        let clients: Vec<u32> = shape
            .others
            .iter()
            .filter(|other| other.1 == Role::Client)
            .map(|other| other.0)
            .collect();
        let crowded = clients.len() > CLIENTS_MAX;
        let alone: Vec<u32> = shape
            .others
            .iter()
            .filter(|other| other.1 != Role::Client || !crowded)
            .map(|other| other.0)
            .collect();
        let count = alone.len() + usize::from(crowded);
        let spots = if shape.grouped {
            let height = (place.center.y - place.top) * 2.0;
            group::beside(Frame { y: place.top, height, ..frame }, 0.0, count)
        } else {
            place::inside(place.center, place.radius, count)
        };
        let inner = (place.node_radius * 0.72).min(place.radius * 0.2);
        let inside: Vec<(u32, Point)> = alone.iter().copied().zip(spots.iter().copied()).collect();
        marks.extend(inside.iter().map(|(id, at)| (*id, (*at, inner))));
        let crowd = crowded.then(|| {
            let at = spots.last().copied().unwrap_or(place.center);
            marks.extend(clients.iter().map(|id| (*id, (at, inner))));
            (clients, at)
        });
        let mut points = vec![Vec::new(); shape.storage.len()];
        for &(position, owner) in &shape.points {
            points[owner].push(position);
        }
        let (storage, grouped) = (shape.storage.clone(), shape.grouped);
        Self { place, storage, inside, crowd, slices, points, grouped, cuts, marks }
    }

    /// One-based palette index; 0 for a node that is not in `storage`.
    #[must_use]
    pub fn hue(&self, id: u32) -> usize {
        self.storage.iter().position(|one| *one == id).map_or(0, |place| place % ring::HUES + 1)
    }
}

/// Places each single-token node at its token.
fn middles(shape: &Shape) -> Vec<f64> {
    let even = ring::evenly(shape.storage.len());
    (0..shape.storage.len())
        .map(|owner| {
            shape
                .points
                .iter()
                .find(|point| point.1 == owner)
                .map_or(even[owner], |point| angle(point.0))
        })
        .collect()
}
