//! The advisor's page, on which the user drops files and gets a sharding design.
//!
//! The engine runs only in a web worker; see [`protocol`]. `state` holds the files and the answer,
//! and each other module renders one section of the page. The *answer* is the worker's latest
//! report with its export. It is *stale* while it belongs to other options than the current ones.
//! `shardlab_advisor_model` defines the terms of a design, such as *pin* and *backfill*.

mod actions;
mod archive;
mod examples;
mod exports;
mod files;
mod pin_editor;
mod pins;
pub mod protocol;
mod report;
mod settings;
mod share;
mod state;
mod status;

use leptos::prelude::*;
use shardlab_advisor_model::ReportPart;
use shardlab_app::pages::site_header::{AdvisorSteps, SiteHeader};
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
                <AdvisorSteps current=shardlab_ui::url::ADVISOR_ROUTE />
                <h1>"How should you shard your database?"</h1>
                <p class="advisor-intro" hidden=has_answer>
                    "Bring a schema and a query log. Learn whether to shard and by what, which \
                     statements must change, and how to migrate."
                </p>
                {files::panel(state)}
                <Show when=move || state.parsed.read().is_some()>{layout(state)}</Show>
                {status::bar(state)}
            </main>
        </div>
    }
    .into_any()
}

/// The answer, with the settings beside it. The settings are there even without an answer, because
/// one of them may be the reason for its absence.
fn layout(state: State) -> AnyView {
    let has_answer = move || state.has_answer();
    view! {
        <div class="advisor-layout">
            <Show when=has_answer>{report::overview(state)}</Show>
            <div class="advisor-rail">
                <Show when=has_answer>{actions::card(state)}</Show>
                {settings::card(state)}
            </div>
            <Show when=has_answer>{folded_parts(state)}</Show>
        </div>
    }
    .into_any()
}

fn folded_parts(state: State) -> AnyView {
    let own_steps = (pins::section(state), exports::section(state), share::section(state));
    view! {
        <div class="advice">
            {report::part(state, ReportPart::NextSteps, own_steps.into_any())}
            {report::part(state, ReportPart::Background, ().into_any())}
        </div>
    }
    .into_any()
}

/// The URL state of an example or a share link, or of the user's own files if `path` is empty.
fn route(path: &str) -> UrlState {
    let encoded_scenario = format!("{ADVISOR_ROUTE}/{path}").trim_end_matches('/').to_owned();
    UrlState { encoded_scenario, ..UrlState::default() }
}
