//! The Learn section: the pages of the course in `static/course`.
//!
//! The course is a set of Markdown *documents*, such as lessons and the glossary. Each `##` section
//! of a document is shown as one page, called a *step*. A step may have a *run*, which is a
//! simulation of its scenario, and *figures*, which are metrics of that run quoted in the prose. A
//! *task* asks the learner to meet some goals, and what the learner chooses, types or does is
//! the *answer*. `docs/course.md` describes the format.
//!
//! `bundle` fetches the documents and `model` parses and indexes them. `pages` maps a path to an
//! index page or to a `step`, both of which render their text with `prose`. `store` saves the
//! learner's progress. `exercise` has the pages of the programming exercises in `static/exercises`.

#![allow(clippy::needless_pass_by_value, reason = "components own their props")]

mod bundle;
mod exercise;
mod model;
mod pages;
mod prose;
mod step;
mod store;
mod text_file;

use leptos::prelude::*;
use shardlab_app::pages::site_header::SiteHeader;
use shardlab_app::panels::download::with_downloaded;
use shardlab_ui::url::{LEARN_ROUTE, UrlState};

pub use exercise::GradeProgramJob;

/// One visit to a page of the course, with the parts of the URL on which that page depends.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Route {
    /// The path within the course, such as `lessons/quorums`.
    path: String,
    /// Whether the page is shown in another site's frame, without the site header.
    is_embedded: bool,
    /// Counts the reader's navigations. A story writes its current beat into the address bar without
    /// navigating, so a link back to its first beat has the `path` with which the story opened. Only
    /// this number then shows that the page must open again.
    visit: u32,
}

/// Shows the page that the URL names, once its documents have loaded.
pub fn page(url_state: ReadSignal<UrlState>) -> AnyView {
    let is_embedded = move || url_state.read().embed;
    let route = Memo::new(move |previous: Option<&Option<Route>>| {
        // `encoded_scenario` holds the route on pages that have no scenario.
        let link = url_state.get().encoded_scenario;
        let path = link.strip_prefix(LEARN_ROUTE)?.trim_matches('/').to_owned();
        let visit = previous.and_then(Option::as_ref).map_or(0, |route| route.visit + 1);
        Some(Route { path, is_embedded: is_embedded(), visit })
    });
    let open = |Route { path, .. }: Route| {
        let path = StoredValue::new(path);
        let page = move |library| pages::open(library, &path.read_value());
        untrack(|| {
            with_downloaded(move || bundle::library(&path.read_value()), pages::waiting, page)
        })
    };
    // `For` iterates over an `Option`, so it shows at most one page. Its key makes it discard that
    // page and its player when the route changes.
    let content =
        view! { <For each=move || route.get() key=|route| route.clone() children=open /> };
    view! {
        <div class="gallery-page learn" class:embedded=is_embedded>
            <Show when=move || !is_embedded()><SiteHeader /></Show>
            <main>{store::warning()}{content}</main>
        </div>
    }
    .into_any()
}

/// The link to a page of the course. An embedded course stays embedded.
fn href(path: &str) -> String {
    page_url(path, shardlab_ui::url::current().embed).href()
}

/// The URL state that opens a page of the course, with or without the site header.
fn page_url(path: &str, embed: bool) -> UrlState {
    let encoded_scenario = format!("{LEARN_ROUTE}/{path}").trim_end_matches('/').to_owned();
    UrlState { encoded_scenario, embed, ..UrlState::default() }
}
