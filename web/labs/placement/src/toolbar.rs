//! The toolbar below the diagrams, which adds a node, sets the vnode count and zooms into rings.
//!
//! Each control applies to all placements at once. The crate root defines the terms.

use leptos::prelude::*;
use web_sys::{Event, MouseEvent, PointerEvent};

use super::StageState;
use super::drag::{Drag, DragPurpose};
use super::placements;
use shardlab_layout::placement_analysis::RingZoom;
use shardlab_layout::unit;
use shardlab_ui::player::session::Edit;
use shardlab_ui::widgets::button::Button;

/// The vnode counts that the slider offers.
const VNODE_STOPS: [u32; 11] = [1, 2, 5, 10, 20, 50, 100, 150, 200, 500, 1000];

#[component]
pub fn PlacementToolbar(stage_state: StageState) -> impl IntoView {
    let player = stage_state.player;
    let drag_controller = stage_state.drag_controller;
    // `None` asks for a name that is unused in all clusters.
    let new_node_name = player.watch_text(|session| session.next_node_name(None));
    let has_rings = Memo::new(move |_| {
        placements(player).with(|placements| {
            placements.values().any(|placement| !placement.ring_tokens.is_empty())
        })
    });
    let vnodes = player.watch_text(|session| session.option_value("place", "vnodes"));
    let join_statement = move || format!("join {}", new_node_name.get_untracked());
    // The button adds a node when clicked or dragged onto a diagram. The click event that ends a
    // drag is ignored (`take_just_dragged`).
    view! {
        <div class="placement-toolbar" role="group" aria-label="Controls for all placements">
            <button type="button" class="button small toolbar-add-node" data-role="add-node"
                title="Click, or drag onto a diagram"
                on:click=move |_: MouseEvent| {
                    if !drag_controller.take_just_dragged() {
                        player.inject_statement(&join_statement());
                    }
                }
                on:pointerdown=move |event: PointerEvent| {
                    drag_controller.start(&event, join_statement(), DragPurpose::AddNode);
                }
                on:pointermove=move |event: PointerEvent| drag_controller.move_to(&event)
                on:pointerup=move |_: PointerEvent| drag_controller.release(player)
                on:pointercancel=move |_: PointerEvent| drag_controller.cancel()
            >
                <span class="toolbar-node-icon" aria-hidden="true">"+"</span>
                "Add machine"
            </button>
            <Show when=move || vnodes.with(Option::is_some)>
                <VnodesSlider stage_state=stage_state
                    vnodes=Signal::derive(move || vnodes.get().unwrap_or(1)) />
            </Show>
            <Show when=move || has_rings.get()>
                {zoom_controls(stage_state.ring_zoom)}
            </Show>
            {move || {
                stage_state
                    .drag_controller
                    .drag
                    .get()
                    .filter(|drag| drag.past_drag_threshold)
                    .map(|drag| drag_ghost(&drag))
            }}
        </div>
    }
}

/// Buttons that halve and double the zoom, and a slider for the part of the ring to show.
fn zoom_controls(ring_zoom: RwSignal<RingZoom>) -> impl IntoView {
    let is_whole_ring = move || ring_zoom.get().zoom <= 1.0;
    view! {
        <span class="toolbar-zoom" role="group" aria-label="Ring zoom">
            "Zoom"
            <Button label="Zoom out" icon="minus" icon_only=true class="small"
                data_role="zoom-out" on_press=move |()| zoom_by(ring_zoom, 0.5) />
            <Button label="Zoom in" icon="plus" icon_only=true class="small" data_role="zoom-in"
                on_press=move |()| zoom_by(ring_zoom, 2.0) />
            <output data-role="zoom">
                {move || format!("{}×", ring_zoom.get().zoom.round() as i64)}
            </output>
            <input type="range" class="toolbar-zoom-position" min="0" max="359"
                aria-label="Zoom position on the ring, in degrees"
                title="Zoom position on the ring" disabled=is_whole_ring
                prop:value=move || angle_degrees(ring_zoom.get()).to_string()
                on:input=move |event: Event| {
                    let degrees: i32 = event_target_value(&event).parse().unwrap_or(0);
                    ring_zoom.update(|ring_zoom| ring_zoom.angle = f64::from(degrees).to_radians());
                } />
        </span>
    }
}

/// The hint that follows the pointer during any drag, including one that removes a node.
fn drag_ghost(drag: &Drag) -> impl IntoView + use<> {
    let class = if drag.can_drop { "drag-ghost ready" } else { "drag-ghost" };
    let hint = match drag.purpose {
        _ if drag.can_drop => format!("Drop: {}", drag.statement),
        DragPurpose::RemoveNode => "Drag off the diagram to remove".to_owned(),
        DragPurpose::AddNode => "Drop on a diagram to add".to_owned(),
    };
    view! {
        <span class=class data-role="drag-ghost"
            style:left=format!("{}px", drag.position.x as i64)
            style:top=format!("{}px", drag.position.y as i64)
        >
            {hint}
        </span>
    }
}

fn angle_degrees(ring_zoom: RingZoom) -> i64 {
    (ring_zoom.angle.to_degrees().round() as i64).rem_euclid(360)
}

fn zoom_by(ring_zoom: RwSignal<RingZoom>, factor: f64) {
    ring_zoom.update(|ring_zoom| *ring_zoom = ring_zoom.zoom_by(factor, ring_zoom.angle));
}

/// A slider whose positions are the indices of `VNODE_STOPS`.
#[component]
fn VnodesSlider(stage_state: StageState, vnodes: Signal<u32>) -> impl IntoView {
    // The value under the thumb, until it is released and written to the scenario.
    let dragged_value = RwSignal::new(None);
    let value = move || dragged_value.get().unwrap_or_else(|| vnodes.get());
    let step = move || {
        VNODE_STOPS.iter().position(|count| *count >= value()).unwrap_or(VNODE_STOPS.len() - 1)
    };
    let label = move || unit::quantity(u64::from(value()), "vnodes");
    let event_value = |event: &Event| {
        let index: usize = event_target_value(event).parse().unwrap_or(0);
        VNODE_STOPS[index.min(VNODE_STOPS.len() - 1)]
    };
    view! {
        <label class="toolbar-slider">
            {label}
            <input type="range" data-role="vnodes" min="0"
                max=(VNODE_STOPS.len() - 1).to_string() step="1"
                prop:value=move || step().to_string() aria-valuetext=label
                on:input=move |event: Event| dragged_value.set(Some(event_value(&event)))
                on:change=move |event: Event| {
                    dragged_value.set(None);
                    stage_state.player.apply_edit(&Edit::NumberBeforeOption {
                        keyword: "place",
                        option: "vnodes",
                        value: event_value(&event),
                    });
                } />
        </label>
    }
}
