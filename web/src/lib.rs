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

use leptos::html;
use leptos::prelude::*;
use shardlab_app::App;
use shardlab_ui::shell;

pub use labs::LABS;

/// Mounts the application in place of the static start page.
pub fn start() {
    std::panic::set_hook(Box::new(|panic| {
        console_error_panic_hook::hook(panic);
        shell::show_crash_screen(&panic.to_string());
    }));
    shardlab_ui::executor::init();
    mount_to_body(Page);
    // `#shell` is the static start page.
    if let Some(shell) = document().get_element_by_id("shell") {
        shell.remove();
    }
}

/// The application with all labs and pages.
#[component]
pub fn Page() -> impl IntoView {
    // The preview is adopted and not copied, because `static/load.mjs` keeps writing to it.
    let link_preview = adopt(".shell-preview");
    let hero_still = adopt(".hero-still");
    let (learn_page, advisor_page) = (labs::LEARN_PAGE, labs::ADVISOR_PAGE);
    view! { <App labs=&LABS learn_page advisor_page link_preview hero_still /> }
}

/// A view that moves an element of the static start page into the application. The element is
/// looked up now, because that page is removed once the application has mounted.
fn adopt(selector: &str) -> ViewFn {
    let element = StoredValue::new_local(document().query_selector(selector).ok().flatten());
    ViewFn::from(move || {
        let parent = NodeRef::<html::Div>::new();
        parent.on_load(move |parent| {
            if let Some(element) = element.get_value() {
                let _ = parent.append_child(&element);
            }
        });
        view! { <div class="shell-adopted" node_ref=parent></div> }
    })
}
