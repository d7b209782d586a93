//! Draws the ownership arcs and token ticks of a hash ring.

use leptos::either::Either;
use leptos::prelude::*;

use super::crowd::NODES_MAX;
use super::plan::Plan;
use crate::player::fact::{Power, Snapshot};
use crate::player::{Chosen, Player};
use shardlab_layout::point::short;
use shardlab_layout::ring;

#[component]
pub fn Arcs(player: Player, cluster: usize, plan: Memo<Plan>) -> impl IntoView {
    let crowded = Memo::new(move |_| plan.with(|plan| plan.storage.len() > NODES_MAX));
    let names = Memo::new(move |_| {
        if crowded.get() {
            return Vec::new();
        }
        player.scene.with(|scene| names(scene, cluster))
    });
    let chosen = Memo::new(move |_| {
        player.chosen.with(|chosen| {
            chosen
                .iter()
                .filter_map(
                    |one| if let Chosen::Node(name) = one { Some(name.clone()) } else { None },
                )
                .collect::<Vec<_>>()
        })
    });
    view! {
        <g class="arcs" aria-hidden="true">
            <circle
                class="arcs-ground"
                cx=move || plan.with(|plan| short(plan.place.center.x))
                cy=move || plan.with(|plan| short(plan.place.center.y))
                r=move || plan.with(|plan| short(plan.place.radius))
                style:stroke-width=move || plan.with(|plan| short(plan.place.band))
            ></circle>
            {move || {
                let names = names.get();
                let picked = chosen.get();
                plan.with(|plan| {
                    let place = &plan.place;
                    let (inner, outer) = (place.radius - place.band / 2.0, place.radius + place.band / 2.0);
                    if crowded.get() {
                        return Either::Left(crowd(&ring::bands_by_hue(&plan.slices, place.center, inner, outer)));
                    }
                    let mine = |id: u32| names.iter().find(|one| one.0 == id);
                    let any = plan.storage.iter().any(|id| mine(*id).is_some_and(|one| picked.contains(&one.1)));
                    let arcs = plan.storage
                        .iter()
                        .enumerate()
                        .map(|(owner, id)| {
                            let fact = mine(*id);
                            let name = fact.map(|one| one.1.clone()).unwrap_or_default();
                            let down = fact.is_some_and(|one| one.2 == Power::Down);
                            let faint = any && !picked.contains(&name);
                            let dense = plan.slices.len() > 160;
                            view! {
                                <path
                                    class="arc"
                                    class:faint=faint
                                    class:dense=dense
                                    class:down=down
                                    data-owner=name
                                    d=ring::band(&plan.slices, owner, place.center, inner, outer)
                                    style=("--hue", format!("var(--node-{})", owner % ring::HUES + 1))
                                ></path>
                            }
                        });
                    Either::Right(arcs.collect_view())
                })
            }}
            <path
                class="arc-ticks"
                d=move || {
                    plan.with(|plan| {
                        let place = &plan.place;
                        let (inner, outer) = (place.radius - place.band / 2.0, place.radius + place.band / 2.0);
                        if plan.points.iter().map(Vec::len).sum::<usize>() > 400 {
                            return String::new();
                        }
                        plan.points.iter().chain([&plan.cuts]).map(|points| ring::ticks(points, place.center, inner - 1.0, outer + 3.0)).collect::<String>()
                    })
                }
            ></path>
        </g>
    }
}

/// The ID, name and power state of each node in a cluster.
fn names(scene: &Snapshot, cluster: usize) -> Vec<(u32, String, Power)> {
    let mine = scene.nodes.iter().filter(|node| node.cluster as usize == cluster);
    mine.map(|node| (node.id.0, node.name.clone(), node.power)).collect()
}

/// One path per hue, for rings too large for one path per node.
fn crowd(paths: &[String; ring::HUES]) -> impl IntoView + use<> {
    let arc = |(hue, path): (usize, &String)| {
        view! { <path class="arc dense" d=path.clone() style=("--hue", format!("var(--node-{})", hue + 1))></path> }
    };
    paths.iter().enumerate().map(arc).collect_view()
}
