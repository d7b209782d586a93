//! Compact drawing of a large ring: one radial load bar per node, batched into one path per status.
//! The ring is a single tab stop; arrow keys move between nodes.

use leptos::prelude::*;
use std::f64::consts::TAU;
use web_sys::{KeyboardEvent, MouseEvent};

use super::plan::Plan;
use super::pointer;
use crate::player::fact::{NodeFact, Snapshot};
use crate::player::{Chosen, Player};
use crate::views::word;
use crate::widgets::keys::walk;
use shardlab_layout::point::short;
use shardlab_layout::{ring, survey};

/// Larger clusters are drawn as bars.
pub const NODES_MAX: usize = 150;
/// Bar lengths are quantized so that one more key does not trigger a redraw.
const STEPS: u64 = 24;
const MEANINGS: [&str; 5] = ["good", "rest", "waiting", "moved", "fault"];

#[component]
pub fn Crowd(player: Player, plan: Memo<Plan>, small: bool) -> impl IntoView {
    // Throttled: load bars may lag slightly.
    let bars = Memo::new(move |_| {
        player.beat.track();
        let ids = plan.with(|plan| plan.storage.clone());
        player.scene.with_untracked(|scene| {
            let nodes: Vec<&NodeFact> = ids.iter().filter_map(|id| node(scene, *id)).collect();
            let fullest = nodes.iter().map(|node| node.keys).max().unwrap_or(0).max(1);
            let bar = |node: &&NodeFact| (word::meaning(node), node.keys * STEPS / fullest);
            nodes.iter().map(bar).collect::<Vec<_>>()
        })
    });
    let paths = Memo::new(move |_| {
        plan.with(|plan| {
            bars.with(|bars| MEANINGS.map(|meaning| path(plan, bars, |at| bars[at].0 == meaning)))
        })
    });
    let width = move || {
        plan.with(|plan| {
            let around = plan.place.radius * TAU / plan.storage.len().max(1) as f64;
            short((around * 0.75).clamp(0.6, 5.0))
        })
    };
    let chosen = Memo::new(move |_| {
        let names = player.chosen.get();
        let is_chosen =
            |node: &NodeFact| names.iter().any(|one| *one == Chosen::Node(node.name.clone()));
        plan.with(|plan| {
            player.scene.with_untracked(|scene| {
                let mut all = plan.storage.iter().map(|id| node(scene, *id));
                all.position(|node| node.is_some_and(is_chosen))
            })
        })
    });
    let name_at = move |at: usize| {
        let id = plan.with_untracked(|plan| plan.storage.get(at).copied())?;
        player.scene.with_untracked(|scene| Some(node(scene, id)?.name.clone()))
    };
    let choose = move |at: usize, beside: bool| {
        if let Some(name) = name_at(at) {
            player.choose(Chosen::Node(name), beside);
        }
    };
    let click = move |event: MouseEvent| {
        event.stop_propagation();
        let Some(at) = pointer(&event) else { return };
        let nearest = plan.with_untracked(|plan| {
            let turn = survey::turn_of(at, plan.place.center) * TAU;
            let apart =
                |angle: f64| ((angle - turn).rem_euclid(TAU)).min((turn - angle).rem_euclid(TAU));
            let spots = plan.place.nodes.iter().map(|spot| apart(spot.angle)).enumerate();
            spots.min_by(|one, other| one.1.total_cmp(&other.1)).map(|(at, _)| at)
        });
        if let Some(nearest) = nearest {
            choose(nearest, event.shift_key() || event.ctrl_key() || event.meta_key());
        }
    };
    let key = move |event: KeyboardEvent| {
        let count = plan.with_untracked(|plan| plan.storage.len());
        if let Some(at) = walk(&event, chosen.get_untracked(), count) {
            choose(at, false);
        }
    };
    let said = move || {
        player.beat.track();
        let id = chosen.get().and_then(|at| plan.with(|plan| plan.storage.get(at).copied()));
        let said = id.and_then(|id| {
            player.scene.with_untracked(|scene| node(scene, id).map(word::sentence))
        });
        said.unwrap_or_else(|| "none is chosen".to_owned())
    };
    let pointed = move || {
        let at = chosen.get()?;
        plan.with(|plan| {
            let (center, spot) = (plan.place.center, plan.place.nodes.get(at)?);
            let (a, b) = (
                center.polar(spot.angle, plan.place.radius - plan.place.band),
                center.polar(spot.angle, reach(plan)),
            );
            Some(format!("M{} {}L{} {}", short(a.x), short(a.y), short(b.x), short(b.y)))
        })
    };
    let label = move || {
        let at = chosen.get()?;
        let place = plan.with(|plan| {
            Some(plan.place.center.polar(plan.place.nodes.get(at)?.angle, plan.place.radius * 0.78))
        })?;
        let name = name_at(at).map(|name| word::short_name(&name).to_owned());
        Some(
            view! { <text class="node-name" text-anchor="middle" dy="0.36em" x=short(place.x) y=short(place.y)>{name}</text> },
        )
    };
    view! {
        <g class="crowd" data-role="crowd" data-count=move || plan.with(|plan| plan.storage.len().to_string())>
            {MEANINGS
                .into_iter()
                .enumerate()
                .map(|(at, meaning)| view! {
                    <path class=format!("crowd-bars {meaning}") d=move || paths.with(|paths| paths[at].clone()) stroke-width=width></path>
                })
                .collect_view()}
            <path class="crowd-chosen" d=pointed></path>
            {label}
            {(!small).then(|| view! {
                <circle
                    class="crowd-reach"
                    role="slider"
                    tabindex="0"
                    aria-label="Nodes"
                    aria-valuemin="1"
                    aria-valuemax=move || plan.with(|plan| plan.storage.len().to_string())
                    aria-valuenow=move || chosen.get().map_or(0, |at| at + 1).to_string()
                    aria-valuetext=said
                    cx=move || plan.with(|plan| short(plan.place.center.x))
                    cy=move || plan.with(|plan| short(plan.place.center.y))
                    r=move || plan.with(|plan| short((plan.place.radius + reach(plan)) / 2.0))
                    stroke-width=move || plan.with(|plan| short((reach(plan) - plan.place.radius + plan.place.band).max(24.0)))
                    on:click=click
                    on:keydown=key
                ></circle>
            })}
        </g>
    }
}

/// Snapshot nodes are indexed by ID.
fn node(scene: &Snapshot, id: u32) -> Option<&NodeFact> {
    scene.nodes.get(id as usize).filter(|node| node.id.0 == id)
}

/// Distance from the center to the tip of the longest bar.
fn reach(plan: &Plan) -> f64 {
    let spot = plan.place.nodes.first();
    spot.map_or(plan.place.radius, |spot| {
        plan.place.center.distance(spot.at) + plan.place.node_radius
    })
}

/// Nodes in an abnormal state get a full-length bar so that they stand out.
fn path(plan: &Plan, bars: &[(&str, u64)], wanted: impl Fn(usize) -> bool) -> String {
    let start = plan.place.radius + plan.place.band / 2.0 + 3.0;
    let room = (reach(plan) - start).max(4.0);
    let mut path = String::new();
    for (at, spot) in
        plan.place.nodes.iter().enumerate().take(bars.len()).filter(|(at, _)| wanted(*at))
    {
        let (meaning, steps) = bars[at];
        let share =
            if matches!(meaning, "good" | "rest") { steps as f64 / STEPS as f64 } else { 1.0 };
        ring::spoke(
            &mut path,
            plan.place.center,
            spot.angle,
            start,
            start + room * share.max(0.08),
        );
    }
    path
}
