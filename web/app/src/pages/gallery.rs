//! The gallery of examples by topic, which is on two pages.
//!
//! Both show the topics of `scenarios::topics`, each with a few cards, or one list if the user has
//! chosen a filter. The start page has the hero banner above them. The Examples page has an index
//! below them, through which a search engine reaches every example.

pub mod card;
pub mod filter;

use std::time::Duration;

use leptos::prelude::*;
use shardlab_ui::url;
use wasm_bindgen::JsCast;

use self::card::CardList;
use self::filter::{FilterForm, GalleryFilter};
use super::hero::Hero;
use super::preview;
use super::scenarios::topics::{Example, FEATURED_PER_TOPIC, TOPICS, Topic};
use super::scenarios::{self, LearningPath, PageLink, ScenarioHeader};
use super::site_header::{SaveForOffline, SiteHeader};
use crate::panels::history::OpenHistoryImport;

/// The number of matching cards shown until the list is expanded.
const INITIAL_RESULT_COUNT: usize = 12;

/// The state of one of the two pages. The router owns it, so that it survives a visit to a lab.
#[derive(Clone, Copy)]
pub struct GalleryState {
    has_hero: bool,
    /// The position at which the user last left the page, if they have.
    pub scroll: StoredValue<Option<f64>>,
    filter: RwSignal<GalleryFilter>,
    results_expanded: RwSignal<bool>,
    topics_expanded: StoredValue<Vec<RwSignal<bool>>>,
}

impl GalleryState {
    #[must_use]
    pub fn new(has_hero: bool) -> Self {
        let topics_expanded = TOPICS.iter().map(|_| RwSignal::new(false)).collect();
        Self {
            has_hero,
            scroll: StoredValue::new(None),
            filter: RwSignal::default(),
            results_expanded: RwSignal::new(false),
            topics_expanded: StoredValue::new(topics_expanded),
        }
    }
}

#[component]
pub fn Gallery(state: GalleryState) -> impl IntoView {
    let introduction = if state.has_hero {
        view! { <Hero /> }.into_any()
    } else {
        view! {
            <div class="examples-heading">
                <h1>"Examples"</h1>
                <p class="muted">
                    "Each example is a short run that answers one question about a distributed \
                     database. You can change it, break it and share it."
                </p>
            </div>
        }
        .into_any()
    };
    view! {
        <div class="gallery-page">
            <a class="skip" href="#gallery" on:click=move |event| {
                event.prevent_default();
                focus_section("gallery".to_owned());
            }>"Skip to the examples"</a>
            <SiteHeader />
            <main>
                {introduction}
                <preview::Patterns />
                <Catalog state />
                {(!state.has_hero).then(index)}
            </main>
            <footer class="footer muted">
                <p>"Everything runs in your browser. A link contains the whole scenario; nothing \
                 is sent to a server. "
                    <a class="link" href=url::of_file("third-party-licenses.txt") target="_blank">
                        "Third-party licenses"
                    </a>
                </p>
                <div class="button-row"><SaveForOffline /><ImportHistoryLink /></div>
            </footer>
        </div>
    }
}

/// The filters, followed by their matches or by the topics.
#[component]
fn Catalog(state: GalleryState) -> impl IntoView {
    let results = Memo::new(move |_| state.filter.get().matches());
    let matches = Signal::derive(move || results.get().unwrap_or_default());
    let topics = move || {
        let section = |index| view! { <TopicSection index=index state=state /> };
        (0..TOPICS.len()).map(section).collect_view()
    };
    view! {
        <section class="gallery" id="gallery" tabindex="-1" aria-label="Examples">
            <FilterForm filter=state.filter />
            <TopicLinks filter=state.filter />
            <Show when=move || results.with(Option::is_some) fallback=topics>
                <section class="topic" data-role="matches"
                    hidden=move || matches.with(Vec::is_empty)>
                    <h2>"Matching examples"</h2>
                    <CardList examples=matches initial_count=INITIAL_RESULT_COUNT
                        expanded=state.results_expanded />
                </section>
            </Show>
        </section>
    }
}

/// A link to every example, by topic.
fn index() -> impl IntoView {
    let link = |header: &'static ScenarioHeader| {
        view! { <li><a href=url::gallery_href(header.name)>{header.title}</a></li> }
    };
    let list = |topic: &'static Topic| {
        let links = topic.examples.iter().flat_map(Example::scenarios).map(link).collect_view();
        view! { <details><summary>{topic.title}</summary><ul>{links}</ul></details> }
    };
    view! {
        <section class="example-index">
            <h2>"Index of all examples"</h2>
            {TOPICS.iter().map(list).collect_view()}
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
fn TopicSection(index: usize, state: GalleryState) -> impl IntoView {
    let topic = &TOPICS[index];
    let examples = Signal::stored(topic.examples.clone());
    let expanded = state.topics_expanded.read_value()[index];
    view! {
        <section class="topic">
            <div>
                <h2 id=format!("topic-{index}") tabindex="-1">{topic.title}</h2>
                <p class="muted">{topic.description}</p>
            </div>
            <CardList examples=examples initial_count=FEATURED_PER_TOPIC expanded=expanded />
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
        view! { <li><a href=url::gallery_href(name)>{title}</a></li> }
    };
    let own_data_link = path.own_data_link.map(|PageLink { label, route }| {
        let href = url::href(route);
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
    let address = url::href(&format!("{}&view=history", url::gallery_fragment("one-order")));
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
