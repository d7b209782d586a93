//! Tests that mount the application in a browser: `wasm-pack test --headless --chrome web`.
//!
//! Web workers, the service worker and the Content-Security-Policy need Trunk's output, so the
//! end-to-end tests in `tests/src/e2e` cover them.

mod app;
mod executor;
mod labs;
mod package;
mod page;
mod program;
mod transient_list;

wasm_bindgen_test::wasm_bindgen_test_configure!(run_in_browser);
