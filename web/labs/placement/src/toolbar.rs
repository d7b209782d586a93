//! The controls that zoom into rings, for users without a mouse wheel or a touch screen.
//!
//! They lie in a corner of the first ring's frame, and apply to all rings at once.

use leptos::prelude::*;
use shardlab_layout::placement_analysis::RingZoom;
use shardlab_layout::point::{Rect, format_px};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;
use web_sys::Event;

/// Buttons that halve and double the zoom, and a slider for the part of the ring to show.
pub(crate) fn zoom_controls(
    ring_zoom: RwSignal<RingZoom>,
    frame: Memo<Option<Rect>>,
) -> impl IntoView {
    let is_whole_ring = move || ring_zoom.get().zoom <= 1.0;
    let frame = move || frame.get().unwrap_or_default();
    let zoom_out = move || {
        zoom_by(ring_zoom, 0.5);
        // The button disappears once the whole ring shows, and would lose the focus.
        if untrack(is_whole_ring) {
            focus("zoom-in");
        }
    };
    view! {
        <span class="ring-zoom" class:whole=is_whole_ring role="group" aria-label="Ring zoom"
            style:left=move || format!("{}px", format_px(frame().x))
            style:top=move || format!("{}px", format_px(frame().y))>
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
