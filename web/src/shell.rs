//! Calls to the page's own script, which is there before the engine and stays if the engine falls.

use wasm_bindgen::prelude::{Closure, wasm_bindgen};
use wasm_bindgen::{JsCast, JsValue};

#[wasm_bindgen]
extern "C" {
    /// Makes sure that a later part of the engine is there, and fetches it on the spot if not.
    ///
    /// `cargo lab build` takes the engine apart; a call into a part that has not come yet goes through this function.
    #[wasm_bindgen(js_name = shardlabPart)]
    fn fetch_part(part: u32);
}

/// Gives the script the text that runs; it shows it if the engine should fall.
pub fn keep_text(text: &str) {
    call("shardlabKeep", text);
}

/// Tells the script that the engine has fallen, and over what.
pub fn fall(words: &str) {
    call("shardlabFall", words);
}

/// Hands the script what mounts the application.
pub fn hand_over(start: impl FnOnce() + 'static) {
    if let Some(call) = function("shardlabReady") {
        let _ = call.call1(&JsValue::NULL, &Closure::once_into_js(start));
    }
}

/// Goes on once the whole engine is there, and not only the part that the start page needs. If it is wanted `now`,
/// the script fetches it and says how far it is; else it comes by itself.
pub fn when_whole(now: bool, then: impl FnOnce() + 'static) {
    // Without the script, as in a test, there is one part.
    let Some(call) = function("shardlabWhole") else { return then() };
    let then = Closure::once_into_js(move || {
        fetch_part(1);
        then();
    });
    let _ = call.call2(&JsValue::NULL, &then, &now.into());
}

/// Whether the engines of all labs of which a text speaks are here. If not, they are fetched, and `then` is called.
pub fn has_labs(text: &str, then: impl FnOnce() + 'static) -> bool {
    let Some(call) = function("shardlabLabs") else { return true };
    let text = JsValue::from_str(text);
    let is_here = call.call1(&JsValue::NULL, &text).map_or(true, |here| here.is_truthy());
    // A closure that nobody calls is never freed.
    if !is_here {
        let _ = call.call2(&JsValue::NULL, &text, &Closure::once_into_js(then));
    }
    is_here
}

fn call(name: &str, words: &str) {
    if let Some(call) = function(name) {
        let _ = call.call1(&JsValue::NULL, &JsValue::from_str(words));
    }
}

fn function(name: &str) -> Option<js_sys::Function> {
    let found = js_sys::Reflect::get(&js_sys::global(), &JsValue::from_str(name));
    found.ok().and_then(|found| found.dyn_into().ok())
}
