//! Draws a sample of keys as ticks inside the ring, colored by owner.
//!
//! Under consistent hashing, a tick lies at its key's hash, and hence beside the arc that owns it.
//! Other strategies have no tokens (positions of nodes on the ring), so a hash says nothing about
//! the arc. A key is then drawn within its owner's arcs, and the hash only spreads the keys out.

use leptos::prelude::*;
use std::f64::consts::TAU;

use super::layout::ClusterLayout;
use crate::player::Player;
use shardlab_layout::point::ring_angle;
use shardlab_layout::ring;

const MAX_SAMPLED_KEYS: usize = 360;

#[derive(Clone, PartialEq)]
struct SampledKey {
    position: u64,
    /// The IDs of the nodes that hold a copy. The first need not be the owner.
    holders: Vec<u32>,
}

/// SVG path data of all ticks. Combining them keeps the DOM small.
#[derive(Default, PartialEq)]
struct KeyTicks {
    /// One path per node color.
    by_hue: [String; ring::HUES],
    /// The keys that no drawn node holds.
    unowned: String,
}

#[component]
pub fn Keys(player: Player, cluster: usize, layout: Memo<ClusterLayout>) -> impl IntoView {
    let keys = Memo::new(move |_| {
        // Refresh only a few times a second during playback.
        player.coarse_revision.track();
        player.read(|session| {
            session
                .sample_keys(cluster as u32, MAX_SAMPLED_KEYS)
                .into_iter()
                .map(|key| SampledKey {
                    position: key.position,
                    holders: key.holders.iter().map(|id| id.0).collect(),
                })
                .collect::<Vec<_>>()
        })
    });
    let marks = Memo::new(move |_| {
        let keys = keys.get();
        layout.with(|layout| key_ticks(layout, &keys))
    });
    view! {
        <g class="keys-marks" aria-hidden="true">
            {(1..=ring::HUES)
                .map(|hue| {
                    view! {
                        <path
                            class="key-marks"
                            d=move || marks.with(|ticks| ticks.by_hue[hue - 1].clone())
                            style=("--hue", format!("var(--node-{hue})"))
                        ></path>
                    }
                })
                .collect_view()}
            <path class="key-marks removed" d=move || marks.with(|ticks| ticks.unowned.clone())></path>
        </g>
    }
}

fn key_ticks(layout: &ClusterLayout, keys: &[SampledKey]) -> KeyTicks {
    let geometry = &layout.geometry;
    // Ticks point inward, starting 3 px inside the ring's colored band.
    let start_radius = geometry.inner_radius() - 3.0;
    let end_radius = start_radius - (geometry.radius * 0.06).clamp(3.0, 9.0);
    let is_tokenless = layout.tokens.iter().all(Vec::is_empty);
    let mut ticks = KeyTicks::default();
    for key in keys {
        let owner = shown_holder(layout, key);
        let angle = match owner {
            Some(owner) if is_tokenless => angle_within_owner(layout, owner, key.position),
            _ => ring_angle(key.position),
        };
        let path = match owner {
            Some(owner) => &mut ticks.by_hue[owner % ring::HUES],
            None => &mut ticks.unowned,
        };
        ring::push_spoke(path, geometry.center, angle, start_radius, end_radius);
    }
    ticks
}

/// The holder whose color a key takes: the owner of its arc if that has a copy, or else the first.
fn shown_holder(layout: &ClusterLayout, key: &SampledKey) -> Option<usize> {
    let angle = ring_angle(key.position);
    let index = layout.slices.partition_point(|slice| slice.end < angle);
    // Beyond the last token, the ring wraps around to the first slice.
    let arc_owner = layout.slices.get(index).or(layout.slices.first()).map(|slice| slice.owner);
    let holders = key.holders.iter().filter_map(|id| layout.storage_index(*id));
    holders.min_by_key(|holder| Some(*holder) != arc_owner)
}

/// For strategies without ring tokens: maps a key's hash into the arcs drawn for its owner.
fn angle_within_owner(layout: &ClusterLayout, owner: usize, position: u64) -> f64 {
    ring::angle_within(&layout.slices, owner, ring_angle(position) / TAU)
}

/// The fraction of the ring drawn for `owner`, an index into `layout.storage_ids`.
#[must_use]
pub fn owned_fraction(layout: &ClusterLayout, owner: usize) -> f64 {
    ring::owned_fraction(&layout.slices, owner)
}
