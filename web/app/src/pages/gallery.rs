//! The start page: the hero banner, and the gallery of examples by topic.
//!
//! The gallery shows the topics of `scenarios::topics`, each with a few cards. As soon as the user
//! searches, it shows one ranked list instead.

pub mod card;
pub mod search_form;

use std::time::Duration;

use leptos::ev;
use leptos::prelude::*;
use leptos_use_event_listener::use_event_listener;
use shardlab_ui::url::{self, UrlState};
use wasm_bindgen::JsCast;

use self::card::CardList;
use self::search_form::SearchForm;
use super::hero::Hero;
use super::preview::{self, LoadedPreviews};
use super::scenarios::search::GalleryFilter;
use super::scenarios::topics::{FEATURED_PER_TOPIC, TOPICS, Topic};
use super::scenarios::{self, LearningPath, PageLink};
use super::site_header::SiteHeader;
use crate::panels::history::OpenHistoryImport;

/// The fragment that opens the start page at its gallery.
pub const EXAMPLES_ROUTE: &str = "examples";

/// The number of search results shown until the list is expanded.
const INITIAL_RESULT_COUNT: usize = 12;

/// The search and the expanded lists. The router owns them, so that they survive a visit to a lab.
#[derive(Clone, Copy)]
pub struct GalleryState {
    filter: RwSignal<GalleryFilter>,
    results_expanded: RwSignal<bool>,
    topics_expanded: StoredValue<Vec<RwSignal<bool>>>,
}

impl Default for GalleryState {
    fn default() -> Self {
        Self {
            filter: RwSignal::default(),
            results_expanded: RwSignal::new(false),
            topics_expanded: StoredValue::new(
                TOPICS.iter().map(|_| RwSignal::new(false)).collect(),
            ),
        }
    }
}

#[must_use]
pub fn is_examples_route() -> bool {
    url::current().encoded_scenario == EXAMPLES_ROUTE
}

#[component]
pub fn Gallery(
    /// Renders the cards at once, so that the scroll position can be restored.
    is_return_visit: bool,
    state: GalleryState,
) -> impl IntoView {
    // On the first visit the hero is painted before the cards are built.
    let ready = RwSignal::new(is_return_visit);
    let show_cards = move || {
        // The user may have left the page in the meantime, which disposes the signal.
        ready.try_set(true);
    };
    request_animation_frame(move || set_timeout(show_cards, Duration::ZERO));
    let jump_to_gallery = move || {
        ready.set(true);
        focus_section("gallery".to_owned());
    };
    let follow_route = move || {
        if is_examples_route() {
            // Clear the route, so that "back" restores the scroll position instead of jumping.
            url::replace(&UrlState::default());
            jump_to_gallery();
        }
    };
    follow_route();
    let _ = use_event_listener(window(), ev::hashchange, move |_| follow_route());
    view! {
        <div class="gallery-page">
            <a class="skip" href="#gallery" on:click=move |event| {
                event.prevent_default();
                jump_to_gallery();
            }>"Skip to the examples"</a>
            <SiteHeader />
            <main>
                <Hero />
                <preview::Patterns />
                <p class="muted gallery-loading" role="status" hidden=move || ready.get()>
                    "Loading the examples …"
                </p>
                <Show when=move || ready.get()><Catalog state=state /></Show>
            </main>
            <footer class="footer muted">
                <p>"Everything runs in your browser. A link contains the whole scenario; nothing \
                 is sent to a server. "
                    <a class="link" href="third-party-licenses.txt" target="_blank">
                        "Third-party licenses"
                    </a>
                </p>
                <ImportHistoryLink />
            </footer>
        </div>
    }
}

/// The search form, followed by its results or by the topics.
#[component]
fn Catalog(state: GalleryState) -> impl IntoView {
    let resource = LocalResource::new(preview::load);
    let previews: LoadedPreviews = Signal::derive(move || resource.get()?.ok());
    // `None` unless the user has typed a query or chosen a filter.
    let results =
        Memo::new(move |_| state.filter.with(|filter| filter.is_active().then(|| filter.search())));
    let matches = Signal::derive(move || results.get().unwrap_or_default());
    let topics = move || {
        let section = |index| view! { <TopicSection index=index state=state previews=previews /> };
        (0..TOPICS.len()).map(section).collect_view()
    };
    view! {
        <section class="gallery" id="gallery" tabindex="-1" aria-label="Examples">
            <SearchForm filter=state.filter results=results />
            <TopicLinks filter=state.filter />
            <ErrorBoundary fallback=|_| view! {
                <p class="muted previews-failed" role="status">
                    "The previews could not be loaded. Every card still opens its scenario."
                </p>
            }>{move || resource.get().map(|loaded| loaded.map(drop))}</ErrorBoundary>
            <Show when=move || results.with(Option::is_some) fallback=topics>
                <section class="topic" data-role="search-results"
                    hidden=move || matches.with(Vec::is_empty)>
                    <h2>"Best matches"</h2>
                    <CardList examples=matches initial_count=INITIAL_RESULT_COUNT
                        expanded=state.results_expanded previews=previews />
                </section>
            </Show>
        </section>
    }
}

#[component]
fn TopicLinks(filter: RwSignal<GalleryFilter>) -> impl IntoView {
    let link = |(index, topic): (usize, &'static Topic)| {
        let jump = move |_| {
            filter.set(GalleryFilter::default());
            focus_section(format!("topic-{index}"));
        };
        view! { <button type="button" class="button small" on:click=jump>{topic.title}</button> }
    };
    let links = TOPICS.iter().enumerate().map(link).collect_view();
    view! { <nav class="topics" aria-label="Topics" data-role="topics">{links}</nav> }
}

/// A topic's cards. The first topic is the introduction, which also offers the learning paths.
#[component]
fn TopicSection(index: usize, state: GalleryState, previews: LoadedPreviews) -> impl IntoView {
    let topic = &TOPICS[index];
    let examples = Signal::stored(topic.examples.clone());
    let expanded = state.topics_expanded.read_value()[index];
    view! {
        <section class="topic">
            <div>
                <h2 id=format!("topic-{index}") tabindex="-1">{topic.title}</h2>
                <p class="muted">{topic.description}</p>
            </div>
            <CardList examples=examples initial_count=FEATURED_PER_TOPIC expanded=expanded
                previews=previews />
            {(index == 0).then(|| view! {
                <ul class="paths" data-role="paths">
                    {scenarios::LEARNING_PATHS.iter().map(learning_path_card).collect_view()}
                </ul>
            })}
        </section>
    }
}

/// A sequence of scenarios to read in order. `own_data_link` leads to a page on which users can
/// apply the lesson to their own data.
fn learning_path_card(path: &'static LearningPath) -> impl IntoView {
    let step = |name: &&'static str| {
        let title = scenarios::header(name).map_or(*name, |header| header.title);
        view! { <li><a href=url::gallery_fragment(name)>{title}</a></li> }
    };
    let own_data_link = path.own_data_link.map(|PageLink { label, route }| {
        let href = format!("#{route}");
        view! { <p><a class="button small" data-role="path-own" href=href>{label}</a></p> }
    });
    view! {
        <li class="path">
            <h3>{path.title}</h3>
            <p class="muted">{format!("You will learn {}.", path.learning_outcome)}</p>
            <details>
                <summary>{format!("{} examples in order", path.scenario_names.len())}</summary>
                <ol>{path.scenario_names.iter().map(step).collect_view()}</ol>
                {own_data_link}
            </details>
        </li>
    }
}

/// Opens the consistency checker for operation histories, with its import form expanded.
#[component]
fn ImportHistoryLink() -> impl IntoView {
    let OpenHistoryImport(open) = expect_context();
    // The checker is a panel of the lab page, which needs a scenario to open. The link uses the
    // gallery scenario named `one-order`.
    let address = format!("{}&view=history", url::gallery_fragment("one-order"));
    view! {
        <a class="button small" data-role="own-history" href=address
            on:click=move |_| open.set(true)>
            "Check your own operation history"
        </a>
    }
}

/// Scrolls to an element and focuses it, once pending updates have rendered it. Anchors cannot be
/// used because the URL fragment holds the route.
pub(super) fn focus_section(id: String) {
    let focus = move || {
        let target = document().get_element_by_id(&id);
        if let Some(target) =
            target.and_then(|element| element.dyn_into::<web_sys::HtmlElement>().ok())
        {
            target.scroll_into_view();
            let _ = target.focus();
        }
    };
    set_timeout(focus, Duration::ZERO);
}
