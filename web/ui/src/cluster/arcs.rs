//! Draws the ownership arcs and token ticks of a hash ring.

use leptos::either::Either;
use leptos::prelude::*;

use super::layout::ClusterLayout;
use super::load_bars::MAX_NODE_MARKS;
use crate::player::fact::{PowerState, Snapshot};
use crate::player::{Player, SelectedItem};
use shardlab_layout::point::format_px;
use shardlab_layout::ring;

#[component]
pub fn Arcs(player: Player, cluster: usize, plan: Memo<ClusterLayout>) -> impl IntoView {
    let crowded = Memo::new(move |_| plan.with(|plan| plan.storage.len() > MAX_NODE_MARKS));
    let names = Memo::new(move |_| {
        if crowded.get() {
            return Vec::new();
        }
        player.snapshot.with(|snapshot| node_summaries(snapshot, cluster))
    });
    let selected = Memo::new(move |_| {
        player.selection.with(|selected| {
            selected
                .iter()
                .filter_map(|item| {
                    if let SelectedItem::Node(name) = item { Some(name.clone()) } else { None }
                })
                .collect::<Vec<_>>()
        })
    });
    view! {
        <g class="arcs" aria-hidden="true">
            <circle
                class="arcs-ground"
                cx=move || plan.with(|plan| format_px(plan.geometry.center.x))
                cy=move || plan.with(|plan| format_px(plan.geometry.center.y))
                r=move || plan.with(|plan| format_px(plan.geometry.radius))
                style:stroke-width=move || plan.with(|plan| format_px(plan.geometry.band))
            ></circle>
            {move || {
                let names = names.get();
                let selected_names = selected.get();
                plan.with(|plan| {
                    let geometry = &plan.geometry;
                    let (inner, outer) = (geometry.radius - geometry.band / 2.0, geometry.radius + geometry.band / 2.0);
                    if crowded.get() {
                        return Either::Left(arcs_by_hue(&ring::bands_by_hue(&plan.slices, geometry.center, inner, outer)));
                    }
                    let find_node = |id: u32| names.iter().find(|item| item.0 == id);
                    let any_selected = plan.storage.iter().any(|id| find_node(*id).is_some_and(|item| selected_names.contains(&item.1)));
                    let arcs = plan.storage
                        .iter()
                        .enumerate()
                        .map(|(owner, id)| {
                            let node = find_node(*id);
                            let name = node.map(|item| item.1.clone()).unwrap_or_default();
                            let down = node.is_some_and(|item| item.2 == PowerState::Down);
                            let faint = any_selected && !selected_names.contains(&name);
                            let dense = plan.slices.len() > 160;
                            view! {
                                <path
                                    class="arc"
                                    class:faint=faint
                                    class:dense=dense
                                    class:down=down
                                    data-owner=name
                                    d=ring::band_path(&plan.slices, owner, geometry.center, inner, outer)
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
                        let geometry = &plan.geometry;
                        let (inner, outer) = (geometry.radius - geometry.band / 2.0, geometry.radius + geometry.band / 2.0);
                        if plan.tokens.iter().map(Vec::len).sum::<usize>() > 400 {
                            return String::new();
                        }
                        plan.tokens.iter().chain([&plan.boundaries]).map(|points| ring::ticks_path(points, geometry.center, inner - 1.0, outer + 3.0)).collect::<String>()
                    })
                }
            ></path>
        </g>
    }
}

/// The ID, name and power state of each node in a cluster.
fn node_summaries(snapshot: &Snapshot, cluster: usize) -> Vec<(u32, String, PowerState)> {
    let members = snapshot.nodes.iter().filter(|node| node.cluster as usize == cluster);
    members.map(|node| (node.id.0, node.name.clone(), node.power)).collect()
}

/// One path per hue, for rings too large for one path per node.
fn arcs_by_hue(paths: &[String; ring::HUES]) -> impl IntoView + use<> {
    let arc = |(hue, path): (usize, &String)| {
        view! { <path class="arc dense" d=path.clone() style=("--hue", format!("var(--node-{})", hue + 1))></path> }
    };
    paths.iter().enumerate().map(arc).collect_view()
}
