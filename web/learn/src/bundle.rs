//! Fetches the two bundles that `xtask/src/task/course.rs` builds: the course's documents, and the
//! source files and chapters of the guided tour that they cite. Each bundle is a JSON object that
//! maps names to text, so a new lesson needs no recompilation.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use leptos::prelude::{document, window};
use shardlab_app::pages::scenarios;
use wasm_bindgen::JsCast;
use wasm_bindgen_futures::JsFuture;
use web_sys::Response;

use crate::model::library::Library;

/// Fetches and parses the course on first use, and then returns the cached copy. A failed fetch
/// returns `None` and is not cached.
pub(crate) async fn library() -> Option<&'static Library> {
    static CACHE: OnceLock<Library> = OnceLock::new();
    if let Some(library) = CACHE.get() {
        return Some(library);
    }
    let files = fetch("data-course").await?;
    let gallery = |name: &str| scenarios::header(name).map(|_| scenarios::source_of(name));
    Some(CACHE.get_or_init(|| Library::parse(files, &gallery)))
}

/// The text of a cited source file or a chapter of the tour, or `None` if it cannot be fetched.
pub(crate) async fn source_file(path: String) -> Option<String> {
    fetch("data-sources").await?.remove(&path)
}

/// Fetches the bundle whose URL is in the given attribute of the page's `link[rel=engine]` element.
async fn fetch(url_attribute: &str) -> Option<BTreeMap<String, String>> {
    let url = document().query_selector("link[rel=engine]").ok()??.get_attribute(url_attribute)?;
    let response = JsFuture::from(window().fetch_with_str(&url)).await.ok()?;
    let body = JsFuture::from(response.unchecked_into::<Response>().text().ok()?).await.ok()?;
    serde_json::from_str(&body.as_string()?).ok()
}
