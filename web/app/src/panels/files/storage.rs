//! Keeps imported files in the browser's storage, so that they survive a reload of the page.

use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;

/// Writes a file to browser storage, or reads it if `bytes` is null. Calls `shardlabFile`, which
/// `static/shell/engine.js` defines.
async fn access_stored_file(name: &str, bytes: &JsValue) -> Option<Vec<u8>> {
    let function =
        js_sys::Reflect::get(&js_sys::global(), &JsValue::from_str("shardlabFile")).ok()?;
    let function: js_sys::Function = function.dyn_into().ok()?;
    let promise = function.call2(&JsValue::NULL, &JsValue::from_str(name), bytes).ok()?;
    let found = JsFuture::from(promise.dyn_into::<js_sys::Promise>().ok()?).await.ok()?;
    found.is_object().then(|| js_sys::Uint8Array::new(&found).to_vec())
}

pub(super) async fn store_file(name: &str, bytes: &[u8]) {
    // If storage is unavailable, the user is asked for the file again next time.
    let _ = access_stored_file(name, &js_sys::Uint8Array::from(bytes)).await;
}

/// Returns `None` if no file of this name is stored, or if storage is unavailable.
pub(super) async fn load_file(name: &str) -> Option<Vec<u8>> {
    access_stored_file(name, &JsValue::NULL).await
}
