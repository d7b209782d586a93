//! Draws a sample of keys as ticks at their hash positions, colored by owner.

use leptos::prelude::*;

use super::plan::Plan;
use crate::player::Player;
use shardlab_layout::point::{angle, short};
use shardlab_layout::ring;

const KEYS_MAX: usize = 360;

#[component]
pub fn Keys(player: Player, cluster: usize, plan: Memo<Plan>) -> impl IntoView {
    let keys = Memo::new(move |_| {
        player.beat.track();
        player.read(|session| {
            session
                .keys(cluster as u32, KEYS_MAX)
                .into_iter()
                .map(|key| (key.position, key.holders.first().map(|id| id.0)))
                .collect::<Vec<_>>()
        })
    });
    let marks = Memo::new(move |_| {
        let keys = keys.get();
        plan.with(|plan| {
            let place = &plan.place;
            let outer = place.radius - place.band / 2.0 - 3.0;
            let length = (place.radius * 0.06).clamp(3.0, 9.0);
            let modulo = plan.points.iter().all(Vec::is_empty);
            let mut paths = vec![String::new(); ring::HUES + 1];
            let mut gone = String::new();
            for (position, holder) in keys {
                let owner = holder.and_then(|id| plan.storage.iter().position(|one| *one == id));
                let turn = match owner {
                    Some(owner) if modulo => within(plan, owner, position),
                    _ => angle(position),
                };
                let (a, b) =
                    (place.center.polar(turn, outer), place.center.polar(turn, outer - length));
                let stroke =
                    format!("M{} {}L{} {}", short(a.x), short(a.y), short(b.x), short(b.y));
                match owner {
                    Some(owner) => paths[owner % ring::HUES + 1].push_str(&stroke),
                    None => gone.push_str(&stroke),
                }
            }
            (paths, gone)
        })
    });
    view! {
        <g class="keys-marks" aria-hidden="true">
            {(1..=ring::HUES)
                .map(|hue| {
                    view! {
                        <path
                            class="key-marks"
                            d=move || marks.with(|marks| marks.0[hue].clone())
                            style=("--hue", format!("var(--node-{hue})"))
                        ></path>
                    }
                })
                .collect_view()}
            <path class="key-marks gone" d=move || marks.with(|marks| marks.1.clone())></path>
        </g>
    }
}

/// For strategies without tokens: maps a key's hash into its owner's slices.
fn within(plan: &Plan, owner: usize, position: u64) -> f64 {
    ring::along(&plan.slices, owner, angle(position) / std::f64::consts::TAU)
}

#[must_use]
pub fn share(plan: &Plan, owner: usize) -> f64 {
    ring::share(&plan.slices, owner)
}
