//! Draws the buckets of a cluster that is sharded by hash modulo the node count.
//!
//! Each node's bucket holds a sample of its keys. Those that the initial placement put elsewhere
//! are highlighted, which shows that changing the modulus moves most keys.

use std::collections::BTreeMap;

use leptos::prelude::*;
use serde::Serialize;
use shardlab_layout::buckets::{self, Bucket, SAMPLED_KEYS};
use shardlab_placement::failure_domain::spread_replicas;
use shardlab_placement::{DEFAULT_WEIGHT, HashedKey, Modulo, NodeSpec, Placement, PlacementMap};

use super::layout::ClusterLayout;
use crate::player::Player;
use crate::player::session::key_source::node_location;
use crate::player::session::{Role, Session};
use crate::views::display::short_name;
use crate::views::figure;

#[component]
pub fn Buckets(player: Player, cluster: usize, layout: Memo<ClusterLayout>) -> impl IntoView {
    let keys = player.watch_text(move |session| {
        // Also refresh a few times a second during playback.
        player.coarse_revision.track();
        sampled_keys(session, cluster)
    });
    // Remainders are assigned in order of node ID.
    let owners = player.watch_snapshot(move |snapshot| {
        let nodes = snapshot.nodes.iter().filter(|node| node.cluster as usize == cluster);
        nodes.filter(|node| node.key_space_ppm > 0).map(|node| node.id.0).collect::<Vec<_>>()
    });
    let drawing = move || {
        let (keys, owners, layout) = (keys.get(), owners.get(), layout.get());
        let row = layout.bucket_row?;
        let count = |copy: KeyCopy| keys.iter().filter(|other| **other == copy).count();
        let contents = layout.storage_ids.iter().zip(row.buckets).map(|(id, bounds)| Bucket {
            bounds,
            remainder: owners.iter().position(|owner| owner == id),
            unmoved_keys: count(KeyCopy { node: *id, has_moved: false }),
            moved_keys: count(KeyCopy { node: *id, has_moved: true }),
        });
        Some(figure::shapes(buckets::figure(&contents.collect::<Vec<_>>(), row.caption)))
    };
    view! { <g data-role="buckets">{drawing}</g> }
}

/// One replica of a sampled key.
#[derive(Clone, Copy, PartialEq, Serialize)]
struct KeyCopy {
    node: u32,
    /// Whether the initial placement had no copy of the key on this node.
    has_moved: bool,
}

fn sampled_keys(session: &Session, cluster: usize) -> Vec<KeyCopy> {
    let Some(spec) = session.scenario().clusters.get(cluster) else { return Vec::new() };
    // The initial nodes have the lowest IDs, and stay in the snapshot after they leave.
    let mut modulo = Modulo::default();
    let mut locations = BTreeMap::new();
    let nodes = session.snapshot().nodes.into_iter();
    let storage =
        nodes.filter(|node| node.cluster as usize == cluster && node.role == Role::Storage);
    for node in storage.take(spec.common.nodes as usize) {
        let name = short_name(&node.name);
        modulo.join(&NodeSpec { node: node.id, name, weight: DEFAULT_WEIGHT });
        locations.insert(node.id, node_location(session.scenario(), name, &node.name));
    }
    let initial_map = PlacementMap::Modulo(modulo);
    let replicas = spec.common.replicas.max(1) as usize;
    let mut copies = Vec::new();
    for key in session.sample_keys(cluster as u32, SAMPLED_KEYS) {
        let hashed = HashedKey { position: key.position, key: key.key.as_bytes() };
        let ids = locations.keys().copied();
        let initial = spread_replicas(&initial_map, hashed, replicas, ids, |id| locations[&id]);
        for holder in key.holders {
            copies.push(KeyCopy { node: holder.0, has_moved: !initial.contains(holder) });
        }
    }
    copies
}
