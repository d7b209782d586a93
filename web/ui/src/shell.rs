//! Bindings to the crash screen in `static/load.mjs`.

use wasm_bindgen::{JsCast, JsValue};

/// Saves the current scenario for the crash screen.
pub fn keep_text(text: &str) {
    call("shardlabKeep", text);
}

/// Shows the crash screen with a panic message.
pub fn fall(message: &str) {
    call("shardlabFall", message);
}

/// Calls a global function if it exists; workers and tests run without the loader.
fn call(name: &str, argument: &str) {
    let value = js_sys::Reflect::get(&js_sys::global(), &name.into()).unwrap_or_default();
    if let Some(function) = value.dyn_ref::<js_sys::Function>() {
        let _ = function.call1(&JsValue::NULL, &argument.into());
    }
}
