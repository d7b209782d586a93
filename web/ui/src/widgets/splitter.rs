//! Resizable panels whose widths persist in local storage.

use std::ops::RangeInclusive;

use leptos::ev;
use leptos::html;
use leptos::prelude::*;
use leptos_use_event_listener::use_event_listener;
use web_sys::{KeyboardEvent, PointerEvent};

use super::preferences::{Preference, use_preference};
use super::scrubber::PRIMARY_BUTTON;

/// The width of the window for which the default widths of panels are chosen.
const FULL_WINDOW_WIDTH: f64 = 1440.0;
const KEYBOARD_STEP_PX: f64 = 16.0;

/// The pointer's x position and the panel's width when a drag began.
#[derive(Clone, Copy)]
struct DragStart {
    x: f64,
    width: f64,
}

/// The width of a resizable panel.
#[derive(Clone, Copy)]
pub struct PanelWidth {
    pub pixels: Memo<f64>,
    min: f64,
    max: f64,
    set_saved_width: WriteSignal<String>,
}

impl PanelWidth {
    /// A width stored under `name`. Until the user sets it, it is `default` in a wide window and
    /// shrinks in proportion in a narrower one.
    #[must_use]
    pub fn stored(name: &str, default: f64, limits: RangeInclusive<f64>) -> Self {
        let (min, max) = limits.into_inner();
        let Preference { value: stored, set_value: set_saved_width } = use_preference(name);
        let resized = Trigger::new();
        let _ = use_event_listener(window(), ev::resize, move |_| resized.notify());
        let pixels = Memo::new(move |_| {
            if let Ok(width) = stored.read().parse::<i32>() {
                return f64::from(width).clamp(min, max);
            }
            resized.track();
            let window = window().inner_width().ok().and_then(|width| width.as_f64());
            (default * window.unwrap_or(FULL_WINDOW_WIDTH) / FULL_WINDOW_WIDTH).clamp(min, default)
        });
        Self { pixels, min, max, set_saved_width }
    }
}

/// A splitter that resizes a panel by dragging or with the arrow keys.
#[component]
pub fn Splitter(
    label: &'static str,
    width: PanelWidth,
    /// The panel is to the right of the splitter.
    #[prop(optional)]
    right: bool,
) -> impl IntoView {
    let PanelWidth { pixels: width, min: min_width, max: max_width, set_saved_width } = width;
    let drag_start = RwSignal::new(None::<DragStart>);
    let node = NodeRef::<html::Div>::new();
    // Dragging to the right widens a panel on the left, and narrows one on the right.
    let sign = if right { -1.0 } else { 1.0 };
    let resize = move |next: f64| {
        set_saved_width.set((next.clamp(min_width, max_width) as i32).to_string());
    };
    let on_pointer_down = move |event: PointerEvent| {
        // A context menu would swallow the release, and the drag would never end.
        if event.button() != PRIMARY_BUTTON {
            return;
        }
        if let Some(element) = node.get_untracked() {
            let _ = element.set_pointer_capture(event.pointer_id());
        }
        drag_start
            .set(Some(DragStart { x: f64::from(event.client_x()), width: width.get_untracked() }));
    };
    let drag = move |event: PointerEvent| {
        if let Some(start) = drag_start.get_untracked() {
            resize(start.width + (f64::from(event.client_x()) - start.x) * sign);
        }
    };
    let release = move |_: PointerEvent| {
        drag_start.set(None);
    };
    let on_keydown = move |event: KeyboardEvent| {
        let delta = match event.key().as_str() {
            "ArrowLeft" => -KEYBOARD_STEP_PX,
            "ArrowRight" => KEYBOARD_STEP_PX,
            _ => return,
        };
        event.prevent_default();
        event.stop_propagation();
        resize(width.get_untracked() + delta * sign);
    };
    view! {
        <div
            class="splitter"
            class:dragging=move || drag_start.get().is_some()
            node_ref=node
            role="separator"
            tabindex="0"
            aria-orientation="vertical"
            aria-label=label
            aria-valuemin=(min_width as i64).to_string()
            aria-valuemax=(max_width as i64).to_string()
            aria-valuenow=move || (width.get() as i64).to_string()
            on:pointerdown=on_pointer_down
            on:pointermove=drag
            on:pointerup=release
            on:pointercancel=release
            on:keydown=on_keydown
        ></div>
    }
}
