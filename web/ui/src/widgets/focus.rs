//! Helpers that keep the keyboard focus from being lost when the page redraws.

use leptos::prelude::*;
use wasm_bindgen::JsCast;

/// Directive that puts an element in the tab order: `use:focusable`.
///
/// With Leptos's `erase_components` build flag, a rerendered element has its attributes removed and
/// set again, and Chromium blurs an element that loses `tabindex`. Leptos does not remove
/// attributes set by a directive.
#[allow(clippy::needless_pass_by_value, reason = "Leptos passes the element by value")]
pub fn focusable(element: web_sys::Element) {
    let _ = element.set_attribute("tabindex", "0");
}

/// Focuses the element with this ID, if there is one.
pub fn focus(id: &str) {
    if let Some(element) = document().get_element_by_id(id) {
        let _ = element.unchecked_into::<web_sys::HtmlElement>().focus();
    }
}
