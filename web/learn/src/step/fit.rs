//! Gives a lesson's picture the height that it needs.
//!
//! A picture fills the space that the text leaves, and shrinks with it until its letters would become
//! too small. Its minimum height therefore depends on its contents and on the width of the window, and
//! only the browser knows it. Whenever a picture overflows, its stage grows by that amount, and the
//! page scrolls instead. The stage keeps its height for the rest of the step, so that the text below
//! it does not jump up and down between beats.

use leptos::html::Div;
use leptos::prelude::*;
use std::cell::Cell;
use std::time::Duration;
use web_sys::HtmlElement;

/// Contents change with the playhead, the highlights and the learner's input, and no one event
/// reports them all.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The glow of a highlight may reach this far beyond the picture.
const TOLERANCE_PX: i32 = 4;
const MAX_HEIGHT_PX: i32 = 1_000;
/// Letters grow with the stage, so one round of growth may not be enough.
const MAX_ROUNDS: usize = 8;

/// Keeps the pictures in `stage` whole for as long as the calling component lives.
pub(super) fn grow_to_fit(stage: NodeRef<Div>) {
    let measured_width = Cell::new(0);
    let check = move || {
        let Some(stage) = stage.try_get_untracked().flatten() else { return };
        if measured_width.replace(stage.client_width()) != stage.client_width() {
            set_min_height(&stage, 0);
        }
        for _ in 0..MAX_ROUNDS {
            let (height, missing) = (stage.client_height(), overflow(&stage));
            if missing <= TOLERANCE_PX || height >= MAX_HEIGHT_PX {
                break;
            }
            set_min_height(&stage, MAX_HEIGHT_PX.min(height + missing));
        }
    };
    if let Ok(timer) = set_interval_with_handle(check, CHECK_INTERVAL) {
        on_cleanup(move || timer.clear());
    }
}

/// The height that the most cramped picture lacks.
fn overflow(stage: &HtmlElement) -> i32 {
    let found = ["closeup", "load-picture"].map(|class| stage.get_elements_by_class_name(class));
    let pictures =
        found.iter().flat_map(|list| (0..list.length()).filter_map(|index| list.item(index)));
    pictures.map(|picture| picture.scroll_height() - picture.client_height()).max().unwrap_or(0)
}

fn set_min_height(stage: &HtmlElement, pixels: i32) {
    let _ = stage.style().set_property("--needed-height", &format!("{pixels}px"));
    // A tall picture that stuck to the top of a phone would leave no room for the controls.
    let window_height = window().inner_height().ok().and_then(|height| height.as_f64());
    let is_tall = window_height.is_some_and(|height| f64::from(pixels) > 0.55 * height);
    let _ = stage.toggle_attribute_with_force("data-tall", is_tall);
}
