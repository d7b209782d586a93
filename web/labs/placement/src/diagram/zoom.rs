//! The gestures that zoom into a ring: the mouse wheel and a pinch with two fingers.
//!
//! Both magnify the part of the ring that lies in the pointer's direction from the center. All
//! rings on a stage share one zoom, so that they show the same part of the hash space.

use std::f64::consts::TAU;

use leptos::prelude::*;
use shardlab_layout::placement_analysis::circle_fraction;
use shardlab_layout::point::Point;
use shardlab_ui::cluster::pointer_position;
use web_sys::{PointerEvent, WheelEvent};

use crate::{StageState, Touch};

/// The factors of one wheel event. Each undoes the other.
const WHEEL_ZOOM_IN: f64 = 1.25;
const WHEEL_ZOOM_OUT: f64 = 0.8;

/// Whether a finger is on the ring after a pointer event.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TouchPhase {
    Pressed,
    Released,
}

pub(super) fn zoom_on_wheel(stage_state: StageState, center: Point, event: &WheelEvent) {
    // Scrolling sideways also fires wheel events.
    if event.delta_y() != 0.0
        && let Some(point) = pointer_position(event)
    {
        event.prevent_default();
        let factor = if event.delta_y() < 0.0 { WHEEL_ZOOM_IN } else { WHEEL_ZOOM_OUT };
        zoom_toward(stage_state, center, point, factor);
    }
}

/// Records where a finger is. While two are down, zooms by the change in their distance. Ignores
/// mice, pens and further fingers.
pub(super) fn track_pinch(
    stage_state: StageState,
    center: Point,
    event: &PointerEvent,
    phase: TouchPhase,
) {
    if event.pointer_type() != "touch" {
        return;
    }
    let Some(point) = pointer_position(event) else { return };
    let mut touches = stage_state.touches.get_untracked();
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
        zoom_toward(stage_state, center, middle, factor);
    }
    stage_state.touches.set(touches);
}

fn zoom_toward(stage_state: StageState, center: Point, focus: Point, factor: f64) {
    let angle = circle_fraction(focus, center) * TAU;
    stage_state.ring_zoom.update(|ring_zoom| *ring_zoom = ring_zoom.zoom_by(factor, angle));
}
