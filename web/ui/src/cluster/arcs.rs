//! Draws the band of a hash ring, which shows the part of the key space that each node owns.
//!
//! The band is divided into slices in the colors of their owners. A tick marks each token (a node's
//! position on the ring) or, for strategies without tokens, each boundary between partitions that
//! have different owners. Selecting a node dims the slices of the others.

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
/// More ticks would merge and hide the band, so none are drawn.
const MAX_TOKEN_TICKS: usize = 400;

/// One path per node, or one per color if there are too many nodes.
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
    let selected_names = Memo::new(move |_| {
        let node_name = |item: &SelectedItem| match item {
            SelectedItem::Node(name) => Some(name.clone()),
            _ => None,
        };
        player.selection.with(|selected| selected.iter().filter_map(node_name).collect::<Vec<_>>())
    });
    let arcs = move || {
        let (nodes, selected_names) = (nodes.get(), selected_names.get());
        layout.with(|layout| {
            if too_many_nodes.get() {
                Either::Left(arcs_by_hue(layout))
            } else {
                Either::Right(arcs_by_node(layout, &nodes, &selected_names))
            }
        })
    };
    let band_width = move || layout.with(|layout| format_px(layout.geometry.band_width));
    view! {
        <g class="arcs" aria-hidden="true">
            <circle
                class="arcs-background"
                cx=move || layout.with(|layout| format_px(layout.geometry.center.x))
                cy=move || layout.with(|layout| format_px(layout.geometry.center.y))
                r=move || layout.with(|layout| format_px(layout.geometry.radius))
                style:stroke-width=band_width
            ></circle>
            {arcs}
            <path class="arc-ticks" d=move || layout.with(ticks_path)></path>
        </g>
    }
}

/// The part of a node's state that the arcs depend on, so that traffic does not redraw them.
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

fn ticks_path(layout: &ClusterLayout) -> String {
    if layout.tokens.iter().map(Vec::len).sum::<usize>() > MAX_TOKEN_TICKS {
        return String::new();
    }
    let geometry = &layout.geometry;
    // Ticks overhang the band, so that they show against any color.
    let (inner, outer) = (geometry.inner_radius() - 1.0, geometry.outer_radius() + 3.0);
    let position_lists = layout.tokens.iter().chain([&layout.partition_starts]);
    position_lists
        .map(|positions| ring::ticks_path(positions, geometry.center, inner, outer))
        .collect()
}

/// One path per node. If any of the nodes is selected, the arcs of the others are dimmed.
fn arcs_by_node(
    layout: &ClusterLayout,
    nodes: &[NodeSummary],
    selected_names: &[String],
) -> impl IntoView + use<> {
    let geometry = &layout.geometry;
    let (inner, outer) = (geometry.inner_radius(), geometry.outer_radius());
    let find_node = |id: u32| nodes.iter().find(|node| node.id == id);
    let mut owners = layout.storage_ids.iter().filter_map(|id| find_node(*id));
    let any_selected = owners.any(|node| selected_names.contains(&node.name));
    let dense = layout.slices.len() > DENSE_SLICE_COUNT;
    let arc = |(owner, id): (usize, &u32)| {
        let node = find_node(*id);
        let name = node.map(|node| node.name.clone()).unwrap_or_default();
        let down = node.is_some_and(|node| node.power == PowerState::Down);
        let dimmed = any_selected && !selected_names.contains(&name);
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
    };
    layout.storage_ids.iter().enumerate().map(arc).collect_view()
}

/// One path per hue, for rings too large for one path per node.
fn arcs_by_hue(layout: &ClusterLayout) -> impl IntoView + use<> {
    let geometry = &layout.geometry;
    let (inner, outer) = (geometry.inner_radius(), geometry.outer_radius());
    let paths = ring::bands_by_hue(&layout.slices, geometry.center, inner, outer);
    let arc = |(hue, path): (usize, &String)| {
        let color = format!("var(--node-{})", hue + 1);
        view! { <path class="arc dense" d=path.clone() style=("--hue", color)></path> }
    };
    paths.iter().enumerate().map(arc).collect_view()
}
