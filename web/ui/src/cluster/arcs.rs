//! Draws the ownership arcs and token ticks of a hash ring.
//!
//! A *slice* is a contiguous part of the ring with one owner, which is an index into the layout's
//! storage nodes (`storage_ids`). Ticks mark each node's tokens (its ring positions) and, if the
//! ring is divided into partitions, their boundaries.

use leptos::either::Either;
use leptos::prelude::*;

use super::layout::ClusterLayout;
use super::load_bars::MAX_NODE_MARKS;
use crate::player::session::{PowerState, Snapshot};
use crate::player::{Player, SelectedItem};
use shardlab_layout::point::format_px;
use shardlab_layout::ring;

/// Rings with more slices than this get the `dense` style.
const DENSE_SLICE_COUNT: usize = 160;
const MAX_TOKEN_TICKS: usize = 400;

#[component]
pub fn Arcs(player: Player, cluster: usize, layout: Memo<ClusterLayout>) -> impl IntoView {
    let too_many_nodes =
        Memo::new(move |_| layout.with(|layout| layout.storage_ids.len() > MAX_NODE_MARKS));
    let nodes = Memo::new(move |_| {
        if too_many_nodes.get() {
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
                class="arcs-background"
                cx=move || layout.with(|layout| format_px(layout.geometry.center.x))
                cy=move || layout.with(|layout| format_px(layout.geometry.center.y))
                r=move || layout.with(|layout| format_px(layout.geometry.radius))
                style:stroke-width=move || layout.with(|layout| format_px(layout.geometry.band_width))
            ></circle>
            {move || {
                let nodes = nodes.get();
                let selected_names = selected.get();
                layout.with(|layout| {
                    let geometry = &layout.geometry;
                    let (inner, outer) = (geometry.radius - geometry.band_width / 2.0, geometry.radius + geometry.band_width / 2.0);
                    if too_many_nodes.get() {
                        return Either::Left(arcs_by_hue(&ring::bands_by_hue(&layout.slices, geometry.center, inner, outer)));
                    }
                    let find_node = |id: u32| nodes.iter().find(|node| node.id == id);
                    let any_selected = layout.storage_ids.iter().any(|id| find_node(*id).is_some_and(|node| selected_names.contains(&node.name)));
                    let arcs = layout.storage_ids
                        .iter()
                        .enumerate()
                        .map(|(owner, id)| {
                            let node = find_node(*id);
                            let name = node.map(|node| node.name.clone()).unwrap_or_default();
                            let down = node.is_some_and(|node| node.power == PowerState::Down);
                            let dimmed = any_selected && !selected_names.contains(&name);
                            let dense = layout.slices.len() > DENSE_SLICE_COUNT;
                            view! {
                                <path
                                    class="arc"
                                    class:faint=dimmed
                                    class:dense=dense
                                    class:down=down
                                    data-owner=name
                                    d=ring::band_path(&layout.slices, owner, geometry.center, inner, outer)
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
                    layout.with(|layout| {
                        let geometry = &layout.geometry;
                        let (inner, outer) = (geometry.radius - geometry.band_width / 2.0, geometry.radius + geometry.band_width / 2.0);
                        if layout.tokens.iter().map(Vec::len).sum::<usize>() > MAX_TOKEN_TICKS {
                            return String::new();
                        }
                        layout.tokens.iter().chain([&layout.partition_starts]).map(|points| ring::ticks_path(points, geometry.center, inner - 1.0, outer + 3.0)).collect::<String>()
                    })
                }
            ></path>
        </g>
    }
}

#[derive(Clone, PartialEq)]
struct NodeSummary {
    id: u32,
    name: String,
    power: PowerState,
}

fn node_summaries(snapshot: &Snapshot, cluster: usize) -> Vec<NodeSummary> {
    let members = snapshot.nodes.iter().filter(|node| node.cluster as usize == cluster);
    members
        .map(|node| NodeSummary { id: node.id.0, name: node.name.clone(), power: node.power })
        .collect()
}

/// One path per hue, for rings too large for one path per node.
fn arcs_by_hue(paths: &[String; ring::HUES]) -> impl IntoView + use<> {
    let arc = |(hue, path): (usize, &String)| {
        view! { <path class="arc dense" d=path.clone() style=("--hue", format!("var(--node-{})", hue + 1))></path> }
    };
    paths.iter().enumerate().map(arc).collect_view()
}
