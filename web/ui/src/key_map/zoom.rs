//! The ways to zoom into a ring: the mouse wheel, a pinch with two fingers, and buttons.
//!
//! The gestures magnify the part of the ring that lies in the pointer's direction from the center. All
//! rings on a stage share one zoom, so that they show the same part of the hash space.

use std::f64::consts::TAU;

use crate::cluster::pointer_position;
use leptos::prelude::*;
use shardlab_layout::key_map::zoom::{RingZoom, circle_fraction};
use shardlab_layout::point::{Point, Rect, format_px};
use web_sys::{Event, PointerEvent, WheelEvent};

use crate::widgets::button::Button;
use crate::widgets::focus::focus;

/// The factors of one wheel event. Each undoes the other.
const WHEEL_ZOOM_IN: f64 = 1.25;
const WHEEL_ZOOM_OUT: f64 = 0.8;
const MIN_WIDTH_WITH_FREE_CORNER: f64 = 240.0;

/// The zoom of a stage, and the fingers that are changing it.
#[derive(Clone, Copy, Default)]
pub(super) struct Zoom {
    pub(super) level: RwSignal<RingZoom>,
    touches: RwSignal<Vec<Touch>>,
}

#[derive(Clone, Copy)]
struct Touch {
    pointer_id: i32,
    position: Point,
}

/// Whether a finger is on the ring after a pointer event.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TouchPhase {
    Pressed,
    Released,
}

pub(super) fn zoom_on_wheel(zoom: Zoom, center: Point, event: &WheelEvent) {
    // Scrolling sideways also fires wheel events.
    if event.delta_y() != 0.0
        && let Some(point) = pointer_position(event)
    {
        event.prevent_default();
        let factor = if event.delta_y() < 0.0 { WHEEL_ZOOM_IN } else { WHEEL_ZOOM_OUT };
        zoom_toward(zoom, center, point, factor);
    }
}

/// Records where a finger is. While two are down, zooms by the change in their distance. Ignores
/// mice, pens and further fingers.
pub(super) fn track_pinch(zoom: Zoom, center: Point, event: &PointerEvent, phase: TouchPhase) {
    if event.pointer_type() != "touch" {
        return;
    }
    let Some(point) = pointer_position(event) else { return };
    let mut touches = zoom.touches.get_untracked();
    let old_distance = match &touches[..] {
        [first, second] => Some(first.position.distance(second.position)),
        _ => None,
    };

    let touch = Touch { pointer_id: event.pointer_id(), position: point };
    let known_index = touches.iter().position(|other| other.pointer_id == touch.pointer_id);
    match (known_index, phase) {
        (Some(index), TouchPhase::Pressed) => touches[index] = touch,
        (Some(index), TouchPhase::Released) => {
            touches.remove(index);
        }
        (None, TouchPhase::Pressed) if touches.len() < 2 => touches.push(touch),
        (None, _) => {}
    }

    if let (Some(old_distance), [first, second]) = (old_distance, &touches[..]) {
        let middle = first.position.lerp(second.position, 0.5);
        let factor = first.position.distance(second.position) / old_distance.max(1.0);
        zoom_toward(zoom, center, middle, factor);
    }
    zoom.touches.set(touches);
}

fn zoom_toward(zoom: Zoom, center: Point, focus: Point, factor: f64) {
    let angle = circle_fraction(focus, center) * TAU;
    zoom.level.update(|ring_zoom| *ring_zoom = ring_zoom.zoom_by(factor, angle));
}

/// Buttons that halve and double the zoom, and a slider for the part of the ring to show.
pub(super) fn zoom_controls(
    ring_zoom: RwSignal<RingZoom>,
    frame: Memo<Option<Rect>>,
) -> impl IntoView {
    let is_whole_ring = move || ring_zoom.get().is_whole();
    let frame = move || frame.get().unwrap_or_default();
    // A small ring fills the corners of its area, but its summary leaves the middle free.
    let is_centered = move || is_whole_ring() && frame().width < MIN_WIDTH_WITH_FREE_CORNER;
    let anchor =
        move || if is_centered() { frame().center() } else { Point::new(frame().x, frame().y) };
    let zoom_out = move || {
        zoom_by(ring_zoom, 0.5);
        // The button disappears once the whole ring shows, and would lose the focus.
        if untrack(is_whole_ring) {
            focus("zoom-in");
        }
    };
    view! {
        <span class="ring-zoom" class:whole=is_whole_ring class:centered=is_centered role="group" aria-label="Ring zoom"
            style:left=move || format!("{}px", format_px(anchor().x))
            style:top=move || format!("{}px", format_px(anchor().y))>
            <Button label="Zoom in" class="small" id="zoom-in" data_role="zoom-in"
                on_press=move |()| zoom_by(ring_zoom, 2.0) />
            <Button label="Zoom out" class="small"
                data_role="zoom-out" on_press=move |()| zoom_out() />
            <output data-role="zoom">
                {move || format!("{}×", ring_zoom.get().zoom.round() as i64)}
            </output>
            <label class="toolbar-slider">"Position"<input type="range" min="0" max="359"
                prop:value=move || angle_degrees(ring_zoom.get()).to_string()
                on:input=move |event: Event| {
                    let degrees: i32 = event_target_value(&event).parse().unwrap_or(0);
                    ring_zoom.update(|ring_zoom| ring_zoom.angle = f64::from(degrees).to_radians());
                } /></label>
        </span>
    }
}

fn angle_degrees(ring_zoom: RingZoom) -> i64 {
    (ring_zoom.angle.to_degrees().round() as i64).rem_euclid(360)
}

fn zoom_by(ring_zoom: RwSignal<RingZoom>, factor: f64) {
    ring_zoom.update(|ring_zoom| *ring_zoom = ring_zoom.zoom_by(factor, ring_zoom.angle));
}
