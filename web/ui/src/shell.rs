//! Bindings to the page that hosts the module: the script in `static/shell`, and the memory use.
//!
//! While the application loads, it is invisible and *covered* by a recording of the same page. A
//! view marks itself with the attribute `data-pending` for as long as it waits for something, and
//! the application takes over once no view does. `docs/design/loading.md` has the whole design.

use std::sync::LazyLock;

use leptos::prelude::*;
use wasm_bindgen::closure::Closure;
use wasm_bindgen::{JsCast, JsValue};

/// Notified whenever the application is covered or takes over.
static COVER_CHANGED: LazyLock<ArcTrigger> = LazyLock::new(|| {
    let listener = Closure::<dyn Fn()>::new(|| COVER_CHANGED.notify()).into_js_value();
    let _ = window().add_event_listener_with_callback("shardlab-cover", listener.unchecked_ref());
    ArcTrigger::new()
});

/// Whether the reader sees a recording instead of the application. Reactive.
///
/// A covered view must hold still, so that it matches its recording when it takes over. It also
/// must not save any progress, since the recorder visits every page in this state.
#[must_use]
pub fn is_covered() -> bool {
    COVER_CHANGED.track();
    document().document_element().is_some_and(|root| root.has_attribute("data-covered"))
}

/// Runs `action` once, as soon as the reader can see the calling view.
pub fn when_uncovered(action: impl FnOnce() + 'static) {
    let mut action = Some(action);
    Effect::new(move || {
        if let Some(action) = action.take_if(|_| !is_covered()) {
            untrack(action);
        }
    });
}

/// Scrolls the window, unless its position belongs to the recording that covers the application.
pub fn scroll_to(y: f64) {
    if !untrack(is_covered) {
        window().scroll_to_with_x_and_y(0.0, y);
    }
}

/// The attribute `data-NAME` of the element on which the build describes the site, such as `root`
/// for the path of its directory. Tests and workers have no such element.
#[must_use]
pub fn site_attribute(name: &str) -> Option<String> {
    document().query_selector("link[rel=engine]").ok()??.get_attribute(&format!("data-{name}"))
}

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
