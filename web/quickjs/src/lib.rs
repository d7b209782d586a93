//! Provides the program lab with QuickJS wherever the engine runs as WebAssembly: in the page, in
//! its workers and in the JavaScript package.
//!
//! QuickJS is a WebAssembly module of its own, which most visitors never need. It is therefore not
//! linked in, but loaded on first use. Until then, a `program` statement is an error, so a caller
//! awaits [`load`] before it opens such a scenario.
//!
//! Each thread has its own engine, so a worker loads QuickJS again, usually from the browser's
//! cache.

mod guest;

use std::cell::RefCell;
use std::rc::Rc;

use js_sys::{Promise, WebAssembly};
use shardlab_lab_program::system::sandbox::{self, Engine, EngineProvider};
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::{JsFuture, future_to_promise};
use web_sys::Response;

use guest::HostModule;

/// The page loads QuickJS by itself, so only the users of the JavaScript API read this.
const NOT_LOADED: &str = "programs need QuickJS, so call `await loadQuickJs(…)` first";

static PROVIDER: EngineProvider = || ENGINE.with_borrow(Clone::clone).ok_or(NOT_LOADED.into());

thread_local! {
    static ENGINE: RefCell<Option<Rc<Engine>>> = const { RefCell::new(None) };
    /// The download in progress, which all callers of `load` share.
    static DOWNLOAD: RefCell<Option<Promise>> = const { RefCell::new(None) };
    /// The result of `set_url`.
    static URL: RefCell<Option<String>> = const { RefCell::new(None) };
}

#[wasm_bindgen]
extern "C" {
    /// The global function, which a worker has too.
    fn fetch(url: &str) -> Promise;
}

/// Makes this crate the lab's provider. Loading does so too, but an earlier call lets the error of
/// a `program` statement say what is missing.
pub fn install() {
    sandbox::install(&PROVIDER);
}

#[must_use]
pub fn is_loaded() -> bool {
    ENGINE.with_borrow(Option::is_some)
}

/// Tells [`load`] where the module is. A worker needs this, because it has no document.
pub fn set_url(url: String) {
    URL.set(Some(url));
}

/// Downloads and starts the module that `<link rel="quickjs">` or [`set_url`] names, unless that
/// has been done.
///
/// # Errors
/// A sentence that says what failed. Calling the function again retries.
pub async fn load() -> Result<(), String> {
    if is_loaded() {
        return Ok(());
    }
    let begin = || {
        future_to_promise(async {
            let result = download_and_start().await;
            DOWNLOAD.take();
            result.map(|()| JsValue::UNDEFINED).map_err(JsValue::from)
        })
    };
    let download = DOWNLOAD.with_borrow_mut(|download| download.get_or_insert_with(begin).clone());
    JsFuture::from(download).await.map(drop).map_err(|error| describe(&error))
}

/// Starts the module from its bytes or from a `WebAssembly.Module`, unless one is already running.
///
/// # Errors
/// A sentence, if `source` is not the build of QuickJS that the lab expects.
pub async fn load_from(source: JsValue) -> Result<(), String> {
    let module = match source.dyn_into::<WebAssembly::Module>() {
        Ok(module) => module,
        Err(bytes) => JsFuture::from(WebAssembly::compile(&bytes))
            .await
            .map_err(|error| format!("QuickJS could not be compiled: {}.", describe(&error)))?
            .unchecked_into(),
    };
    if !is_loaded() {
        let engine = Engine::new(Box::new(HostModule(module)))
            .map_err(|reason| format!("This is not Shardlab's build of QuickJS: {reason}."))?;
        ENGINE.set(Some(engine));
        install();
    }
    Ok(())
}

async fn download_and_start() -> Result<(), String> {
    let url = URL.with_borrow(Clone::clone).or_else(linked_url);
    let url = url.ok_or("This build of the page does not include QuickJS.")?;
    let bytes = fetch_bytes(&url).await;
    load_from(bytes.map_err(|error| format!("The download failed: {}.", describe(&error)))?).await
}

fn linked_url() -> Option<String> {
    let link = web_sys::window()?.document()?.query_selector("link[rel=quickjs]").ok()??;
    link.get_attribute("href")
}

async fn fetch_bytes(url: &str) -> Result<JsValue, JsValue> {
    let response: Response = JsFuture::from(fetch(url)).await?.unchecked_into();
    if !response.ok() {
        return Err(format!("the server answered with status {}", response.status()).into());
    }
    JsFuture::from(response.array_buffer()?).await
}

/// The message of a thrown value.
fn describe(error: &JsValue) -> String {
    match error.dyn_ref::<js_sys::Error>() {
        Some(error) => String::from(error.message()).trim_end_matches('.').to_owned(),
        None => error.as_string().unwrap_or_else(|| "the reason is unknown".to_owned()),
    }
}
