//! The advisor's page, on which the user drops files and gets a sharding design.
//!
//! The engine runs only in a web worker; see [`protocol`]. `state` holds the files and the answer,
//! and each other module renders one section of the page. The *answer* is the worker's latest
//! report with its export. It is *stale* while it belongs to other options than the current ones.
//! `shardlab_advisor_model` defines the terms of a design, such as *pin* and *backfill*.

mod examples;
mod exports;
mod files;
mod pin_editor;
mod pins;
pub mod protocol;
mod share;
mod state;
mod status;
mod toolbar;

use leptos::prelude::*;
use shardlab_app::pages::site_header::SiteHeader;
use shardlab_ui::url::{ADVISOR_ROUTE, UrlState};
use web_sys::DragEvent;

use state::State;

/// Shows the example or share link that the URL names, or else the user's own files.
pub fn page(url_state: ReadSignal<UrlState>) -> AnyView {
    let state = State::shared();
    Effect::new(move || {
        // `encoded_scenario` holds the route on pages that have no scenario.
        if let Some(path) = url_state.get().encoded_scenario.strip_prefix(ADVISOR_ROUTE) {
            state.open(path.trim_matches('/').to_owned());
        }
    });
    let on_drop = move |event: DragEvent| {
        event.prevent_default();
        files::add(state, event.data_transfer().and_then(|data| data.files()));
    };
    let has_answer = move || state.has_answer();
    view! {
        <div class="gallery-page" on:dragover=|event: DragEvent| event.prevent_default()
            on:drop=on_drop>
            <SiteHeader />
            <main class="advisor" class:answered=has_answer class:stale=move || state.is_stale()>
                <h1>"How should you shard your database?"</h1>
                <p class="advisor-intro" hidden=has_answer>
                    "Bring a schema and a query log. Get a design, tested on a simulated cluster, \
                     and the files to set it up."
                </p>
                {files::panel(state)}
                <Show when=move || state.parsed.read().is_some()>{toolbar::toolbar(state)}</Show>
                <Show when=has_answer>{answer(state)}</Show>
                {status::bar(state)}
            </main>
        </div>
    }
    .into_any()
}

fn answer(state: State) -> AnyView {
    let html = move || state.with_answer(|answer| answer.html.clone());
    view! {
        <div data-role="advisor-result" inner_html=html></div>
        {pins::section(state)}
        {exports::section(state)}
        {share::section(state)}
    }
    .into_any()
}

/// The URL state of an example or a share link, or of the user's own files if `path` is empty.
fn route(path: &str) -> UrlState {
    let encoded_scenario = format!("{ADVISOR_ROUTE}/{path}").trim_end_matches('/').to_owned();
    UrlState { encoded_scenario, ..UrlState::default() }
}
