//! Where the keyboard is.

use leptos::prelude::*;
use wasm_bindgen::JsCast;

/// Brings it to the element with that id, if there is one.
pub fn focus(id: &str) {
    if let Some(element) = document().get_element_by_id(id) {
        let _ = element.unchecked_into::<web_sys::HtmlElement>().focus();
    }
}
