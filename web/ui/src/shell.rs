//! Bindings to the page that hosts the module: its loader and crash screen (`static/load.mjs`), and
//! its memory use.

use wasm_bindgen::{JsCast, JsValue};

/// Saves the current scenario for the crash screen.
pub fn save_scenario_for_crash(text: &str) {
    call("shardlabSaveScenario", text);
}

/// Shows the crash screen with a panic message.
pub fn show_crash_screen(message: &str) {
    call("shardlabShowCrashScreen", message);
}

/// The name of the window's event whose `detail` is the completed fraction of the current
/// downloads.
pub const DOWNLOAD_PROGRESS_EVENT: &str = "shardlab-download-progress";

/// Why the download of a part of the module has just failed, as a sentence.
#[must_use]
pub fn download_failure() -> String {
    let recorded = global("shardlabDownloadFailure").as_string();
    // Without a failed request, the browser must have refused the file's contents.
    recorded.unwrap_or_else(|| "The downloaded file is damaged.".to_owned())
}

/// Fills the static page's `.shell-preview` element with the recorded picture of the scenario in
/// the address bar, if that is a gallery example.
pub fn show_link_preview() {
    call("shardlabShowLinkPreview", "");
}

/// The size of the module's linear memory.
#[must_use]
pub fn memory_bytes() -> u32 {
    let memory = wasm_bindgen::memory().unchecked_into::<js_sys::WebAssembly::Memory>();
    memory.buffer().unchecked_into::<js_sys::ArrayBuffer>().byte_length()
}

/// Calls a global function if it exists; workers and tests run without the loader.
fn call(name: &str, argument: &str) {
    if let Some(function) = global(name).dyn_ref::<js_sys::Function>() {
        let _ = function.call1(&JsValue::NULL, &argument.into());
    }
}

fn global(name: &str) -> JsValue {
    js_sys::Reflect::get(&js_sys::global(), &name.into()).unwrap_or_default()
}
