//! Bindings to the page that hosts the module: its crash screen (`static/load.mjs`) and memory use.

use wasm_bindgen::{JsCast, JsValue};

/// Saves the current scenario for the crash screen.
pub fn save_scenario_for_crash(text: &str) {
    call("shardlabSaveScenario", text);
}

/// Shows the crash screen with a panic message.
pub fn show_crash_screen(message: &str) {
    call("shardlabShowCrashScreen", message);
}

/// The size of the module's linear memory.
#[must_use]
pub fn memory_bytes() -> u32 {
    let memory = wasm_bindgen::memory().unchecked_into::<js_sys::WebAssembly::Memory>();
    memory.buffer().unchecked_into::<js_sys::ArrayBuffer>().byte_length()
}

/// Calls a global function if it exists; workers and tests run without the loader.
fn call(name: &str, argument: &str) {
    let value = js_sys::Reflect::get(&js_sys::global(), &name.into()).unwrap_or_default();
    if let Some(function) = value.dyn_ref::<js_sys::Function>() {
        let _ = function.call1(&JsValue::NULL, &argument.into());
    }
}
