//! The site's data files, such as scenarios and lessons, which are fetched when they are shown.
//!
//! The post-build hook writes them into a directory whose name has a hash of them all, so a browser
//! never combines files of two versions. A path such as `scenarios/one-order.lab` is relative to
//! that directory. The files are small, and each stays in memory once it has been fetched.

use std::cell::RefCell;
use std::collections::BTreeMap;

use leptos::prelude::window;
use wasm_bindgen::JsCast;
use wasm_bindgen_futures::JsFuture;
use web_sys::Response;

use crate::download::Download;
use crate::shell;

const NOT_FOUND: u16 = 404;

thread_local! {
    /// Every path that has been asked for, with its text once that has arrived.
    static FILES: RefCell<BTreeMap<&'static str, Option<&'static str>>> = RefCell::default();
}

/// The text of a file, if it has been fetched.
#[must_use]
pub fn get(path: &str) -> Option<&'static str> {
    FILES.with_borrow(|files| *files.get(path)?)
}

/// The text of a file. `name` completes the sentence "Loading …".
///
/// # Errors
/// Returns the download that must complete first.
pub fn require(name: &'static str, path: &str) -> Result<&'static str, Download> {
    get(path).ok_or_else(|| Download {
        name,
        file: intern(path),
        is_loaded: |path| get(path).is_some(),
        load: |path| Box::pin(async move { fetch(path).await.map(drop) }),
    })
}

/// The text of a file, which is fetched if necessary.
///
/// # Errors
/// Returns a sentence that says why the download has failed.
pub async fn fetch(path: &str) -> Result<&'static str, String> {
    if let Some(text) = get(path) {
        return Ok(text);
    }
    let directory = shell::site_attribute("files").ok_or("This build has no data files.")?;
    Ok(insert(path, fetch_url(&format!("{directory}{path}")).await?))
}

/// Remembers the text of a file.
pub fn insert(path: &str, text: String) -> &'static str {
    let (path, text) = (intern(path), &*text.leak());
    FILES.with_borrow_mut(|files| files.insert(path, Some(text)));
    text
}

fn intern(path: &str) -> &'static str {
    FILES.with_borrow_mut(|files| match files.get_key_value(path) {
        Some((known, _)) => *known,
        None => *files.entry(path.to_owned().leak()).insert_entry(None).key(),
    })
}

pub(crate) async fn fetch_url(url: &str) -> Result<String, String> {
    let no_connection = |_| "The download failed. Check your connection.".to_owned();
    let response = JsFuture::from(window().fetch_with_str(url)).await.map_err(no_connection)?;
    let response: Response = response.unchecked_into();
    if response.status() == NOT_FOUND {
        return Err("The site may have been updated since this page was opened. If Retry does \
                    not help, reload the page."
            .to_owned());
    }
    if !response.ok() {
        return Err(format!("The server answered with status {}.", response.status()));
    }
    let text = JsFuture::from(response.text().map_err(no_connection)?).await;
    Ok(text.map_err(no_connection)?.as_string().unwrap_or_default())
}
