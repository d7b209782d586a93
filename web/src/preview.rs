//! Entry point for `cargo xtask previews`, which captures preview images of scenarios.

use shardlab_app::pages::preview::capture::Capture;
use wasm_bindgen::prelude::*;
use web_sys::HtmlElement;

/// Runs a scenario and mounts its visualization in `parent`. With `is_card`, this is a gallery
/// thumbnail at a representative time; otherwise it is the start page's still.
/// The labs must have been loaded.
#[wasm_bindgen(js_name = mountPreview)]
#[must_use]
pub fn mount_preview(parent: HtmlElement, scenario: &str, is_card: bool) -> Capture {
    Capture::mount(&crate::LABS, parent, scenario, is_card)
}
