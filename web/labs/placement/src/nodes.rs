//! The interactive nodes of a placement: one shape each, or a single control if there are too many.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_placement::view_model::AnalysisView;
use shardlab_layout::{ring, unit};
use shardlab_ui::cluster::pointer_position;
use shardlab_ui::player::SelectedItem;
use shardlab_ui::widgets::keys::navigate;
use web_sys::{KeyboardEvent, MouseEvent};

use crate::diagram::{self, paths_by_hue, rects_path};
use crate::geometry::{Geometry, hue};
use crate::{PlacementLayout, StageState, full_name, redraw, select};

#[component]
pub fn Nodes(stage_state: StageState, layout: Memo<Option<PlacementLayout>>) -> impl IntoView {
    let crowded = select(layout, move |placement, _| stage_state.is_crowded(placement));
    let count = select(layout, |_, geometry| if geometry.zoom > 1.0 { 0 } else { geometry.marks.len() });
    let marks = Memo::new(move |_| if crowded.get() { 0 } else { count.get() });
    let static_bars = move || view! { <g class="survey-crowd">{redraw(layout, merged_bars)}</g> };
    view! {
        <Show when=move || crowded.get()>
            <Show when=move || !stage_state.is_thumbnail && count.get() != 0 fallback=static_bars>
                <MergedNodes stage_state=stage_state layout=layout />
            </Show>
        </Show>
        <For each=move || 0..marks.get() key=|index| *index let:index>
            <NodeMark stage_state=stage_state layout=layout index=index />
        </For>
    }
}

#[derive(Default, PartialEq)]
struct Mark {
    name: String,
    full_name: String,
    hue: String,
    summary: String,
    /// The node gained keys in the last change and is large enough to show it.
    highlighted: bool,
}

impl Mark {
    fn new(placement: &AnalysisView, geometry: &Geometry, index: usize) -> Option<Self> {
        let (node, frame) = (placement.nodes.get(index)?, geometry.marks.get(index)?);
        let keys = unit::with_commas(u64::from(node.keys));
        let share = unit::percent(f64::from(node.share) / 1e6);
        Some(Self {
            name: node.name.clone(),
            full_name: full_name(placement, &node.name),
            hue: hue(node.node),
            summary: format!("{keys} keys, {share} of the key space"),
            highlighted: frame.width > 14.0
                && placement.moves.iter().any(|(_, to, _)| *to == node.name),
        })
    }

    fn selection(&self) -> SelectedItem {
        SelectedItem::Node(self.full_name.clone())
    }
}

/// A node that can be selected, or dragged off the diagram to remove it.
#[component]
fn NodeMark(
    stage_state: StageState,
    layout: Memo<Option<PlacementLayout>>,
    index: usize,
) -> impl IntoView {
    let StageState { player, dragger, is_thumbnail, .. } = stage_state;
    let mark = select(layout, move |placement, geometry| {
        Mark::new(placement, geometry, index).unwrap_or_default()
    });
    let selected = Memo::new(move |_| player.is_selected(&mark.with(Mark::selection)));
    let class = move || {
        let chosen = if selected.get() { " chosen" } else { "" };
        let moved = if mark.read().highlighted { " moved" } else { "" };
        format!("node survey-node{chosen}{moved}")
    };
    let hue = move || mark.read().hue.clone();
    let shape = redraw(layout, move |placement, geometry| {
        geometry.marks.get(index).map(|frame| diagram::node_shape(placement, geometry, index, *frame))
    });
    if is_thumbnail {
        return Either::Left(view! { <g class=class style=("--hue", hue)>{shape}</g> });
    }
    let name = move || mark.with(Mark::selection).encode();
    let choose = move |extend| player.select(mark.with_untracked(Mark::selection), extend);
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        if !dragger.was_drag() {
            choose(event.shift_key() || event.ctrl_key() || event.meta_key());
        }
    };
    let on_keydown = move |event: KeyboardEvent| {
        if matches!(event.key().as_str(), "Enter" | " ") {
            event.prevent_default();
            event.stop_propagation();
            choose(event.shift_key());
        }
    };
    Either::Right(view! {
        <g
            class=class
            data-role="survey-node"
            data-node=name
            role="button"
            tabindex="0"
            aria-pressed=move || selected.get().to_string()
            style=("--hue", hue)
            on:click=on_click
            on:keydown=on_keydown
            on:pointerdown=move |event| dragger.start(&event, format!("leave {}", mark.read_untracked().name), true)
            on:pointermove=move |event| dragger.move_to(&event)
            on:pointerup=move |_| dragger.release(player)
        >
            <title>{move || format!("{}, {}", name(), mark.read().summary)}</title>
            {shape}
        </g>
    })
}

/// The bars of all nodes, merged into one path per hue.
fn merged_bars(placement: &AnalysisView, geometry: &Geometry) -> impl IntoView + use<> {
    let hue_of = |index: usize| placement.nodes[index].node.0 as usize % ring::HUES;
    paths_by_hue("survey-bar", &|hue| rects_path(&geometry.marks, |index| hue_of(index) == hue))
}

/// Many nodes as a single tab stop, in which the arrow keys move the selection.
#[component]
fn MergedNodes(stage_state: StageState, layout: Memo<Option<PlacementLayout>>) -> impl IntoView {
    let player = stage_state.player;
    let names = select(layout, |placement, _| {
        placement.nodes.iter().map(|node| full_name(placement, &node.name)).collect::<Vec<_>>()
    });
    let selected = Memo::new(move |_| {
        names.read().iter().position(|name| player.is_selected(&SelectedItem::Node(name.clone())))
    });
    let label = select(layout, |placement, _| format!("Nodes {}", placement.name));
    let description = select(layout, move |placement, _| {
        let node = placement.nodes.get(selected.get()?)?;
        let keys = unit::with_commas(u64::from(node.keys));
        Some(format!("{}, {keys} keys", full_name(placement, &node.name)))
    });
    let outline = redraw(layout, move |_, geometry| {
        let bar = *geometry.marks.get(selected.get()?)?;
        Some(view! { <path class="crowd-chosen" d=rects_path(&[bar], |_| true)></path> })
    });
    let choose = move |index: Option<usize>, extend| {
        if let Some(name) = names.with_untracked(|names| names.get(index?).cloned()) {
            player.select(SelectedItem::Node(name), extend);
        }
    };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        let nearest = layout.with_untracked(|layout| {
            let (marks, at) = (&layout.as_ref()?.geometry.marks, pointer_position(&event)?);
            let distances = marks.iter().map(|frame| frame.center().distance(at)).enumerate();
            distances.min_by(|a, b| a.1.total_cmp(&b.1)).map(|(index, _)| index)
        });
        choose(nearest, event.shift_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        choose(navigate(&event, selected.get_untracked(), names.with_untracked(Vec::len)), false);
    };
    view! {
        <g
            class="survey-crowd"
            data-role="survey-crowd"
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
