//! The JavaScript API of the page, available as `shardlab` in the browser console.
//!
//! These functions see only the labs (simulated systems) that the page has loaded so far.
//! `await shardlab.loadLabs()` loads the others.

use wasm_bindgen::prelude::*;

use crate::labs::engines;
use crate::parts::{Pending, load_from};

/// Runs a scenario to its end and returns a report.
#[wasm_bindgen]
pub fn run(text: &JsValue) -> Result<JsValue, JsValue> {
    shardlab_js_api::run(engines(), text)
}

/// Parses a scenario and returns its metadata and diagnostics.
#[wasm_bindgen]
pub fn parse(text: &JsValue) -> Result<JsValue, JsValue> {
    shardlab_js_api::parse(engines(), text)
}

/// Runs a scenario with each seed in `from..to`.
#[wasm_bindgen]
pub fn sweep(text: &JsValue, from: f64, to: f64) -> Result<JsValue, JsValue> {
    shardlab_js_api::sweep(engines(), text, from, to)
}

/// Loads QuickJS, which scenarios with programs need. Without an argument, this is the page's copy.
#[wasm_bindgen(js_name = loadQuickJs)]
pub async fn load_quickjs(source: JsValue) -> Result<(), JsValue> {
    type Load = fn(JsValue) -> Pending<Result<(), JsValue>>;
    let load = load_from!(program, Load, |source| Box::pin(shardlab_js_api::load_quickjs(source)));
    load.await?(source).await
}

/// The engine version.
#[wasm_bindgen]
#[must_use]
pub fn version() -> String {
    shardlab_js_api::version()
}
