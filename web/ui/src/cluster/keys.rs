//! Draws a sample of keys as ticks at their hash positions, colored by owner.

use leptos::prelude::*;

use super::layout::ClusterLayout;
use crate::player::Player;
use shardlab_layout::point::{format_px, ring_angle};
use shardlab_layout::ring;

const MAX_SAMPLED_KEYS: usize = 360;

#[component]
pub fn Keys(player: Player, cluster: usize, layout: Memo<ClusterLayout>) -> impl IntoView {
    let keys = Memo::new(move |_| {
        // Refresh only a few times a second during playback.
        player.coarse_revision.track();
        player.read(|session| {
            session
                .sample_keys(cluster as u32, MAX_SAMPLED_KEYS)
                .into_iter()
                .map(|key| (key.position, key.holders.first().map(|id| id.0)))
                .collect::<Vec<_>>()
        })
    });
    let marks = Memo::new(move |_| {
        let keys = keys.get();
        layout.with(|layout| {
            let geometry = &layout.geometry;
            // Ticks point inward, starting 3 px inside the ring's colored band.
            let outer_radius = geometry.radius - geometry.band_width / 2.0 - 3.0;
            let tick_length = (geometry.radius * 0.06).clamp(3.0, 9.0);
            let tokenless = layout.tokens.iter().all(Vec::is_empty);
            // One SVG path per node color. Colors are numbered from 1, so index 0 is unused.
            let mut paths = vec![String::new(); ring::HUES + 1];
            let mut unowned = String::new();
            for (position, primary) in keys {
                let owner = primary.and_then(|id| {
                    layout.storage_ids.iter().position(|storage_id| *storage_id == id)
                });
                let key_angle = match owner {
                    Some(owner) if tokenless => angle_within_owner(layout, owner, position),
                    _ => ring_angle(position),
                };
                let (start, end) = (
                    geometry.center.polar(key_angle, outer_radius),
                    geometry.center.polar(key_angle, outer_radius - tick_length),
                );
                let stroke = format!(
                    "M{} {}L{} {}",
                    format_px(start.x),
                    format_px(start.y),
                    format_px(end.x),
                    format_px(end.y)
                );
                match owner {
                    Some(owner) => paths[owner % ring::HUES + 1].push_str(&stroke),
                    None => unowned.push_str(&stroke),
                }
            }
            (paths, unowned)
        })
    });
    view! {
        <g class="keys-marks" aria-hidden="true">
            {(1..=ring::HUES)
                .map(|hue| {
                    view! {
                        <path
                            class="key-marks"
                            d=move || marks.with(|(by_hue, _)| by_hue[hue].clone())
                            style=("--hue", format!("var(--node-{hue})"))
                        ></path>
                    }
                })
                .collect_view()}
            <path class="key-marks removed" d=move || marks.with(|(_, unowned)| unowned.clone())></path>
        </g>
    }
}

/// For strategies without ring tokens: maps a key's hash into the arcs drawn for its owner.
fn angle_within_owner(layout: &ClusterLayout, owner: usize, position: u64) -> f64 {
    ring::angle_within(&layout.slices, owner, ring_angle(position) / std::f64::consts::TAU)
}

/// The fraction of the ring drawn for `owner`, an index into `layout.storage_ids`.
#[must_use]
pub fn owned_fraction(layout: &ClusterLayout, owner: usize) -> f64 {
    ring::owned_fraction(&layout.slices, owner)
}
