//! Draws the buckets of a cluster that is sharded by hash modulo the node count.
//!
//! Each node's bucket holds a sample of its keys. Those that the initial placement put elsewhere
//! are highlighted, which shows that changing the modulus moves most keys.

use leptos::prelude::*;
use serde::Serialize;
use shardlab_layout::buckets::{self, Bucket, SAMPLED_KEYS};

use super::layout::ClusterLayout;
use crate::player::Player;
use crate::player::session::Session;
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
    // The declaration gives the initial node count, whatever has joined or left since.
    let modulus = u64::from(spec.common.nodes).max(1);
    let mut copies = Vec::new();
    for key in session.sample_keys(cluster as u32, SAMPLED_KEYS) {
        // The first copy started on the node of the key's remainder, and each further copy on the
        // next node. With 4 nodes and 2 replicas, remainder 3 gives `n4` and `n1`.
        let remainder = key.position % modulus;
        let initial_owner = |replica: u64| format!("n{}", (remainder + replica) % modulus + 1);
        let initial: Vec<_> =
            (0..u64::from(spec.common.replicas).max(1)).map(initial_owner).collect();
        for holder in key.holders {
            let name = session.node_name(holder);
            let has_moved = initial.iter().all(|owner| owner != short_name(&name));
            copies.push(KeyCopy { node: holder.0, has_moved });
        }
    }
    copies
}
