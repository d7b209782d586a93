//! The timeline slider, for mouse, touch and keyboard.

use leptos::html;
use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{KeyboardEvent, PointerEvent};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Scrub {
    /// Seeks to a fraction of the visible range.
    To(f64),
    /// Moves by a signed fraction of the visible range.
    By(f64),
    Start,
    End,
    Done,
}

#[component]
pub fn Scrubber(
    /// Playhead position as a fraction of the width; hidden outside `0..=1`.
    #[prop(into)]
    share: Signal<f64>,
    /// The formatted time, for screen readers.
    #[prop(into)]
    said: Signal<String>,
    /// Current and end time in milliseconds, for screen readers.
    #[prop(into)]
    values: Signal<(f64, f64)>,
    #[prop(into)] on_scrub: Callback<Scrub>,
    children: Children,
) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let held = RwSignal::new(false);
    let go = move |event: &PointerEvent| {
        if let Some(element) = node.get_untracked() {
            let bounds = element.get_bounding_client_rect();
            let x = f64::from(event.client_x()) - bounds.left();
            on_scrub.run(Scrub::To((x / bounds.width().max(1.0)).clamp(0.0, 1.0)));
        }
    };
    let down = move |event: PointerEvent| {
        if event.button() != 0 {
            return;
        }
        let on_mark = event
            .target()
            .and_then(|target| target.dyn_into::<web_sys::Element>().ok())
            .is_some_and(|element| element.closest("[data-mark]").ok().flatten().is_some());
        if on_mark {
            return;
        }
        if let Some(element) = node.get_untracked() {
            let _ = element.set_pointer_capture(event.pointer_id());
        }
        held.set(true);
        go(&event);
    };
    let release = move |_: PointerEvent| {
        if held.get_untracked() {
            held.set(false);
            on_scrub.run(Scrub::Done);
        }
    };
    let key = move |event: KeyboardEvent| {
        let step = if event.shift_key() { 0.1 } else { 0.01 };
        let wish = match event.key().as_str() {
            "ArrowLeft" | "ArrowDown" => Scrub::By(-step),
            "ArrowRight" | "ArrowUp" => Scrub::By(step),
            "PageDown" => Scrub::By(-0.1),
            "PageUp" => Scrub::By(0.1),
            "Home" => Scrub::Start,
            "End" => Scrub::End,
            _ => return,
        };
        event.prevent_default();
        event.stop_propagation();
        on_scrub.run(wish);
    };
    view! {
        <div
            class="scrubber"
            class:held=move || held.get()
            node_ref=node
            data-role="scrubber"
            on:pointerdown=down
            on:pointermove=move |event| if held.get_untracked() { go(&event) }
            on:pointerup=release
            on:pointercancel=release
        >
            {children()}
            <div
                class="playhead"
                role="slider"
                tabindex="0"
                aria-label="Moment of the run, in milliseconds"
                aria-valuemin="0"
                aria-valuemax=move || millis(values.get().1)
                aria-valuenow=move || millis(values.get().0)
                aria-valuetext=move || said.get()
                data-role="playhead"
                on:keydown=key
                style:transform=move || format!("translateX({}cqw)", millis(share.get() * 100.0))
                style:display=move || if (0.0..=1.0).contains(&share.get()) { "block" } else { "none" }
            ></div>
        </div>
    }
}

/// Clamps negative values to zero.
fn millis(value: f64) -> String {
    let parts = (value.max(0.0) * 1000.0).round() as u64;
    format!("{}.{:03}", parts / 1000, parts % 1000)
}
