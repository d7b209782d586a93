//! The Shardlab page: the application with all labs registered.
//!
//! This is the only crate of the page that names the labs, which it does in `labs`. `parts`
//! explains how they are downloaded separately. The same wasm module also runs inside web workers,
//! whose jobs are in `worker`. `console`, `bench` and `preview` export functions to JavaScript.
//! `web/README.md` has a map of the other crates.

pub mod bench;
pub mod console;
pub mod labs;
mod parts;
pub mod preview;
pub mod worker;

use leptos::prelude::*;
use shardlab_app::App;
use shardlab_ui::shell;
use wasm_bindgen::JsCast;

pub use labs::LABS;

/// Mounts the application. `static/shell/recording.js` decides when it becomes visible.
pub fn start() {
    std::panic::set_hook(Box::new(|panic| {
        console_error_panic_hook::hook(panic);
        shell::show_crash_screen(&panic.to_string());
    }));
    shardlab_ui::executor::init();
    let parent = document().get_element_by_id("app").expect("index.html should have `#app`");
    leptos::mount::mount_to(parent.unchecked_into(), Page).forget();
}

/// The application with all labs and pages.
#[component]
pub fn Page() -> impl IntoView {
    view! { <App labs=&LABS learn_page=labs::LEARN_PAGE advisor_page=labs::ADVISOR_PAGE /> }
}
