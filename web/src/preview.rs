//! Entry point for `cargo xtask previews`, which captures preview images of scenarios.

use shardlab_app::pages::preview::capture::Capture;
use wasm_bindgen::prelude::*;
use web_sys::HtmlElement;

/// Runs a scenario and mounts its thumbnail in `parent`, at a representative time.
/// The labs must have been loaded.
#[wasm_bindgen(js_name = mountPreview)]
#[must_use]
pub fn mount_preview(parent: HtmlElement, scenario: &str) -> Capture {
    Capture::mount(&crate::LABS, parent, scenario)
}
