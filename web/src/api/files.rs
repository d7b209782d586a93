//! The files of a run in a worker: the page gives them once, and all that the worker runs reads its keys from them.

use js_sys::{Array, Uint8Array};
use shardlab::session::source::Files;
use std::cell::RefCell;
use std::rc::Rc;
use wasm_bindgen::prelude::*;

thread_local! {
    static GIVEN: RefCell<Rc<Files>> = RefCell::default();
}

/// Takes pairs of a name and its bytes.
#[wasm_bindgen(skip_typescript)]
pub fn give_files(pairs: &Array) {
    let mut files = Files::new();
    for pair in pairs.iter() {
        let pair: Array = pair.unchecked_into();
        let name = pair.get(0).as_string().unwrap_or_default();
        files.insert(name, Uint8Array::new(&pair.get(1)).to_vec().into());
    }
    GIVEN.set(Rc::new(files));
}

/// The files that were given.
pub(super) fn given() -> Rc<Files> {
    GIVEN.with_borrow(Rc::clone)
}

/// Runs a text with many seeds, and with these files.
///
/// # Errors
/// When it is no text or no range of seeds.
#[wasm_bindgen(skip_typescript)]
pub fn sweep_with_files(text: &JsValue, from: f64, to: f64) -> Result<JsValue, JsValue> {
    shardlab_js::sweep_with(text, from, to, &given())
}
