//! The Shardlab page: the application with all labs registered.
//!
//! This is the only crate of the page that names the labs, which it does in `labs`. The same wasm
//! module also runs inside web workers, whose jobs are in `worker`. `console`, `bench` and
//! `preview` export functions to JavaScript. `web/README.md` has a map of the other crates.

pub mod bench;
pub mod console;
pub mod labs;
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

/// The application. If the URL opens a lab, the page shows the loader's status line until
/// [`labs::load_labs`] completes.
#[component]
pub fn Page() -> impl IntoView {
    let all_labs = Signal::derive(|| Some(labs::LOADED.get()?.labs));
    let learn_page = Signal::derive(|| Some(labs::LOADED.get()?.learn_page));
    let advisor_page = Signal::derive(|| Some(labs::LOADED.get()?.advisor_page));
    // `static/load.mjs` keeps writing progress and errors to this element.
    let loader_status = adopt(".shell-load");
    let hero_still = adopt(".hero-still");
    view! { <App all_labs learn_page advisor_page loader_status hero_still /> }
}

/// A view that shows an element of the static start page, which thereby outlives that page.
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
