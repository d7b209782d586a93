//! Entry point for `cargo xtask previews`.

use shardlab_app::pages::preview::capture::Capture;
use wasm_bindgen::prelude::*;
use web_sys::HtmlElement;

/// Runs a scenario and mounts its stage in `parent`. See [`Capture::mount`].
#[wasm_bindgen(js_name = mountPreview)]
#[must_use]
pub fn mount_preview(parent: HtmlElement, scenario: &str, is_card: bool) -> Capture {
    Capture::mount(crate::labs::loaded().labs, parent, scenario, is_card)
}
