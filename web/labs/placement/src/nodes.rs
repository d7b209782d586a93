//! The interactive nodes of a placement: one shape each, or a single control if there are too many.
//!
//! These elements take keyboard focus, so they must outlive a change of the layout. Each is built
//! once and follows the layout through memos (`derive_from_layout`); only the shapes inside it are
//! rebuilt (`redraw`). The crate root defines the terms.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_placement::view::view_model::AnalysisView;
use shardlab_layout::unit;
use shardlab_ui::cluster::pointer_position;
use shardlab_ui::player::SelectedItem;
use shardlab_ui::widgets::keyboard::navigate_index;
use web_sys::{KeyboardEvent, MouseEvent};

use crate::diagram::{self, paths_by_hue, rects_path};
use crate::geometry::{Geometry, node_color, node_hue};
use crate::{PlacementLayout, StageState, derive_from_layout, qualified_node_name, redraw};

const MIN_HIGHLIGHT_WIDTH_PX: f64 = 14.0;

/// Draws the nodes individually or merged, depending on their number.
#[component]
pub fn Nodes(stage_state: StageState, layout: Memo<Option<PlacementLayout>>) -> impl IntoView {
    let is_merged =
        derive_from_layout(layout, move |placement, _| stage_state.has_too_many_nodes(placement));
    let selectable_count = derive_from_layout(layout, |_, geometry| {
        // A zoomed ring has no selectable nodes, and cards take their own clicks.
        if geometry.zoom > 1.0 || geometry.has_cards() { 0 } else { geometry.node_bounds.len() }
    });
    let individual_count =
        Memo::new(move |_| if is_merged.get() { 0 } else { selectable_count.get() });
    let static_bars =
        move || view! { <g class="placement-dense-nodes">{redraw(layout, merged_bars)}</g> };
    view! {
        <Show when=move || is_merged.get()>
            <Show when=move || !stage_state.is_thumbnail && selectable_count.get() != 0 fallback=static_bars>
                <MergedNodes stage_state=stage_state layout=layout />
            </Show>
        </Show>
        <For each=move || 0..individual_count.get() key=|index| *index let:index>
            <NodeMark stage_state=stage_state layout=layout index=index />
        </For>
    }
}

fn format_key_count(count: u32) -> String {
    let noun = if count == 1 { "key" } else { "keys" };
    format!("{} {noun}", unit::with_commas(u64::from(count)))
}

#[derive(Default, PartialEq)]
struct NodeAppearance {
    name: String,
    /// The name qualified by the placement, since a scenario may compare several.
    full_name: String,
    hue: String,
    summary: String,
    /// The node gained keys in the last topology change, and its shape is wide enough to highlight.
    highlighted: bool,
}

impl NodeAppearance {
    fn new(placement: &AnalysisView, geometry: &Geometry, index: usize) -> Option<Self> {
        let (node, bounds) = (placement.nodes.get(index)?, geometry.node_bounds.get(index)?);
        let keys = format_key_count(node.keys);
        let share = unit::percent(f64::from(node.key_space_ppm) / 1e6);
        Some(Self {
            name: node.name.clone(),
            full_name: qualified_node_name(placement, &node.name),
            hue: node_color(node.node),
            summary: format!("{keys}, {share} of the key space"),
            highlighted: bounds.width > MIN_HIGHLIGHT_WIDTH_PX
                && placement.moves.iter().any(|flow| flow.to == node.name),
        })
    }

    fn selection(&self) -> SelectedItem {
        SelectedItem::Node(self.full_name.clone())
    }
}

/// A node that can be selected.
#[component]
fn NodeMark(
    stage_state: StageState,
    layout: Memo<Option<PlacementLayout>>,
    index: usize,
) -> impl IntoView {
    let StageState { player, is_thumbnail, .. } = stage_state;
    let appearance = derive_from_layout(layout, move |placement, geometry| {
        NodeAppearance::new(placement, geometry, index).unwrap_or_default()
    });
    let selected =
        Memo::new(move |_| player.is_selected(&appearance.with(NodeAppearance::selection)));
    let class = move || {
        let selected_class = if selected.get() { " selected" } else { "" };
        let highlight_class = if appearance.read().highlighted { " moved" } else { "" };
        format!("node placement-node{selected_class}{highlight_class}")
    };
    let hue = move || appearance.read().hue.clone();
    let shape = redraw(layout, move |placement, geometry| {
        geometry
            .node_bounds
            .get(index)
            .map(|bounds| diagram::node_shape(placement, geometry, index, *bounds))
    });
    if is_thumbnail {
        return Either::Left(view! { <g class=class style=("--hue", hue)>{shape}</g> });
    }
    let node_label = move || appearance.with(|appearance| appearance.full_name.clone());
    let select_node = move |extend_selection| {
        player.toggle_selection(
            appearance.with_untracked(NodeAppearance::selection),
            extend_selection,
        );
    };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        select_node(event.shift_key() || event.ctrl_key() || event.meta_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        if matches!(event.key().as_str(), "Enter" | " ") {
            event.prevent_default();
            event.stop_propagation();
            select_node(event.shift_key());
        }
    };
    Either::Right(view! {
        <g
            class=class
            data-role="placement-node"
            data-node=node_label
            role="button"
            tabindex="0"
            aria-pressed=move || selected.get().to_string()
            style=("--hue", hue)
            on:click=on_click
            on:keydown=on_keydown
        >
            <title>{move || format!("{}, {}", node_label(), appearance.read().summary)}</title>
            {shape}
        </g>
    })
}

/// The bars that represent the nodes, merged into one SVG path per hue.
fn merged_bars(placement: &AnalysisView, geometry: &Geometry) -> impl IntoView + use<> {
    let hue_of = |index: usize| node_hue(placement.nodes[index].node);
    paths_by_hue("placement-bar", &|hue| {
        rects_path(&geometry.node_bounds, |index| hue_of(index) == hue)
    })
}

/// Many nodes as a single tab stop, in which the arrow keys move the selection.
#[component]
fn MergedNodes(stage_state: StageState, layout: Memo<Option<PlacementLayout>>) -> impl IntoView {
    let player = stage_state.player;
    let names = derive_from_layout(layout, |placement, _| {
        placement
            .nodes
            .iter()
            .map(|node| qualified_node_name(placement, &node.name))
            .collect::<Vec<_>>()
    });
    let selected = Memo::new(move |_| {
        names.read().iter().position(|name| player.is_selected(&SelectedItem::Node(name.clone())))
    });
    let label = derive_from_layout(layout, |placement, _| format!("Nodes {}", placement.name));
    let description = derive_from_layout(layout, move |placement, _| {
        let node = placement.nodes.get(selected.get()?)?;
        let keys = format_key_count(node.keys);
        Some(format!("{}, {keys}", qualified_node_name(placement, &node.name)))
    });
    let outline = redraw(layout, move |_, geometry| {
        let bar = *geometry.node_bounds.get(selected.get()?)?;
        let include_all = |_: usize| true;
        Some(view! { <path class="load-selection" d=rects_path(&[bar], include_all)></path> })
    });
    let select_node = move |index: Option<usize>, extend_selection| {
        if let Some(name) = names.with_untracked(|names| names.get(index?).cloned()) {
            player.toggle_selection(SelectedItem::Node(name), extend_selection);
        }
    };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        let nearest = layout.with_untracked(|layout| {
            let (node_bounds, pointer) =
                (&layout.as_ref()?.geometry.node_bounds, pointer_position(&event)?);
            let distances =
                node_bounds.iter().map(|bounds| bounds.center().distance(pointer)).enumerate();
            distances.min_by(|(_, left), (_, right)| left.total_cmp(right)).map(|(index, _)| index)
        });
        select_node(nearest, event.shift_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        let index =
            navigate_index(&event, selected.get_untracked(), names.with_untracked(Vec::len));
        let extend_selection = false;
        select_node(index, extend_selection);
    };
    view! {
        <g
            class="placement-dense-nodes"
            data-role="placement-dense-nodes"
            role="slider"
            tabindex="0"
            aria-label=label
            aria-valuemin="1"
            aria-valuemax=move || names.with(Vec::len)
            aria-valuenow=move || selected.get().map_or(0, |index| index + 1)
            aria-valuetext=move || description.get().unwrap_or_else(|| "no node selected".to_owned())
            on:click=on_click
            on:keydown=on_keydown
        >
            {redraw(layout, merged_bars)}
            {outline}
        </g>
    }
}
