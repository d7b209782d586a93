//! The timeline slider, for mouse, touch and keyboard. It only translates input into a
//! [`ScrubAction`]; the timeline, which knows the visible range of time, does the seeking.

use leptos::html;
use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{KeyboardEvent, PointerEvent};

/// The fraction of the visible range that an arrow key moves by.
const FINE_STEP: f64 = 0.01;
/// The same with Shift, or for Page Up and Page Down.
const COARSE_STEP: f64 = 0.1;
/// The value of `PointerEvent::button` for the only button that drags.
pub(super) const PRIMARY_BUTTON: i16 = 0;

/// The position of the playhead and the length of the run, in simulated milliseconds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ScrubberTimes {
    pub now_ms: f64,
    pub end_ms: f64,
}

/// A request from the user to move the playhead.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ScrubAction {
    /// Seeks to a fraction of the visible range.
    SeekTo(f64),
    /// Moves by a signed fraction of the visible range.
    SeekBy(f64),
    SeekToStart,
    SeekToEnd,
    /// The pointer was released after a series of `SeekTo`.
    EndDrag,
}

/// A draggable playhead on top of its children, which are the lanes of the timeline.
#[component]
pub fn Scrubber(
    /// Playhead position as a fraction of the width; hidden outside `0..=1`.
    #[prop(into)]
    fraction: Signal<f64>,
    /// The formatted time, for screen readers.
    #[prop(into)]
    time_label: Signal<String>,
    /// The slider's value and maximum, for screen readers.
    #[prop(into)]
    times: Signal<ScrubberTimes>,
    #[prop(into)] on_scrub: Callback<ScrubAction>,
    children: Children,
) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let dragging = RwSignal::new(false);
    let seek = move |event: &PointerEvent| {
        if let Some(element) = node.get_untracked() {
            let bounds = element.get_bounding_client_rect();
            let x = f64::from(event.client_x()) - bounds.left();
            on_scrub.run(ScrubAction::SeekTo((x / bounds.width().max(1.0)).clamp(0.0, 1.0)));
        }
    };
    let on_pointer_down = move |event: PointerEvent| {
        if event.button() != PRIMARY_BUTTON || is_on_event_marker(&event) {
            return;
        }
        if let Some(element) = node.get_untracked() {
            let _ = element.set_pointer_capture(event.pointer_id());
        }
        dragging.set(true);
        seek(&event);
    };
    let release = move |_: PointerEvent| {
        if dragging.get_untracked() {
            dragging.set(false);
            on_scrub.run(ScrubAction::EndDrag);
        }
    };
    view! {
        <div
            class="scrubber"
            class:dragging=move || dragging.get()
            node_ref=node
            data-role="scrubber"
            on:pointerdown=on_pointer_down
            on:pointermove=move |event| if dragging.get_untracked() { seek(&event) }
            on:pointerup=release
            on:pointercancel=release
        >
            {children()}
            {playhead(fraction, time_label, times, on_scrub)}
        </div>
    }
}

/// Event markers on the timeline handle their own clicks, so a press on one starts no drag.
fn is_on_event_marker(event: &PointerEvent) -> bool {
    let target = event.target().and_then(|target| target.dyn_into::<web_sys::Element>().ok());
    target.is_some_and(|element| element.closest("[data-mark]").ok().flatten().is_some())
}

/// The slider's handle, which takes the keyboard focus. [`Scrubber`] describes the arguments.
fn playhead(
    fraction: Signal<f64>,
    time_label: Signal<String>,
    times: Signal<ScrubberTimes>,
    on_scrub: Callback<ScrubAction>,
) -> impl IntoView {
    let on_keydown = move |event: KeyboardEvent| {
        if let Some(action) = key_action(&event) {
            event.prevent_default();
            event.stop_propagation();
            on_scrub.run(action);
        }
    };
    // The CSS unit `cqw` is one percent of the container's width.
    let translation =
        move || format!("translateX({}cqw)", three_decimals(fraction.get().min(1.0) * 100.0));
    // With `display: none`, the handle would lose the focus when a key moves it out of view.
    let opacity = move || if (0.0..=1.0).contains(&fraction.get()) { "1" } else { "0" };
    view! {
        <div
            class="playhead"
            role="slider"
            tabindex="0"
            aria-label="Simulated time, in milliseconds"
            aria-valuemin="0"
            aria-valuemax=move || three_decimals(times.get().end_ms)
            aria-valuenow=move || three_decimals(times.get().now_ms)
            aria-valuetext=move || time_label.get()
            data-role="playhead"
            on:keydown=on_keydown
            style:transform=translation
            style:opacity=opacity
        ></div>
    }
}

fn key_action(event: &KeyboardEvent) -> Option<ScrubAction> {
    let step = if event.shift_key() { COARSE_STEP } else { FINE_STEP };
    match event.key().as_str() {
        "ArrowLeft" | "ArrowDown" => Some(ScrubAction::SeekBy(-step)),
        "ArrowRight" | "ArrowUp" => Some(ScrubAction::SeekBy(step)),
        "PageDown" => Some(ScrubAction::SeekBy(-COARSE_STEP)),
        "PageUp" => Some(ScrubAction::SeekBy(COARSE_STEP)),
        "Home" => Some(ScrubAction::SeekToStart),
        "End" => Some(ScrubAction::SeekToEnd),
        _ => None,
    }
}

/// Formats `value` with three decimal places, clamping negative values to zero.
fn three_decimals(value: f64) -> String {
    let thousandths = (value.max(0.0) * 1000.0).round() as u64;
    format!("{}.{:03}", thousandths / 1000, thousandths % 1000)
}
