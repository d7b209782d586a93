//! The start page: the hero banner, and the gallery of scenarios by theme.
//!
//! A theme is a topic here, except in `ThemeSwitch`, which selects the color scheme. A
//! `ScenarioHeader` is a scenario's metadata, and its `Preview` is a precomputed picture and result
//! (*verdict*). The *lab* is the page that runs a scenario.

use std::time::Duration;

use leptos::prelude::*;
use shardlab_ui::url;
use shardlab_ui::widgets::icon::Wordmark;
use shardlab_ui::widgets::theme::ThemeSwitch;
use wasm_bindgen::JsCast;
use web_sys::Event;

use super::hero::Hero;
use super::preview::{self, Picture, Preview, VerdictLine};
use super::scenarios::{self, GalleryFilter, LearningPath, Level, ScenarioHeader};
use crate::panels::history::OpenHistoryImport;

#[component]
pub fn Gallery(
    /// Renders all cards at once, so that the scroll position can be restored.
    is_return_visit: bool,
    /// The search text. The caller owns it so that it survives a visit to the lab.
    search: RwSignal<String>,
) -> impl IntoView {
    // On the first visit the hero is painted before the cards are built.
    let painted = RwSignal::new(is_return_visit);
    request_animation_frame(move || set_timeout(move || _ = painted.try_set(true), Duration::ZERO));
    let ready = Memo::new(move |_| painted.get());
    // The skip link may be used before its target is rendered.
    let skip_link_clicked = RwSignal::new(false);
    Effect::new(move || {
        if skip_link_clicked.get() && ready.get() {
            set_timeout(|| focus_section("gallery"), Duration::ZERO);
        }
    });
    view! {
        <div class="gallery-page">
            <a class="skip" href="#gallery" on:click=move |event| {
                event.prevent_default();
                skip_link_clicked.set(true);
            }>"Skip to the gallery"</a>
            <header class="header wide">
                <a class="wordmark" href="#" aria-label="Shardlab"><Wordmark /></a>
                <div class="header-tools">
                    <a class="button" data-role="advisor-link" href=format!("#{}", url::CHOOSE_KEY_ROUTE)>"Choose a shard key"</a>
                    <ThemeSwitch />
                </div>
            </header>
            <main>
                <Hero text=scenarios::START_PAGE_SCENARIO />
                <p class="muted gallery-loading" role="status" hidden=move || ready.get()>"Loading the gallery …"</p>
                <Show when=move || ready.get()><Catalog render_eagerly=is_return_visit search=search /></Show>
            </main>
            <footer class="footer muted">
                <p>"Everything runs in your browser. A link contains the whole scenario; nothing \
                 is sent to a server."</p>
            </footer>
        </div>
    }
}

/// Learning paths, the search form, and the scenarios by theme.
#[component]
fn Catalog(
    /// Renders all cards at once instead of one theme per event loop task.
    render_eagerly: bool,
    search: RwSignal<String>,
) -> impl IntoView {
    // The filters on a scenario's difficulty and on the time that it takes to read.
    let level = RwSignal::new(None);
    let max_seconds = RwSignal::new(None);
    let filter = Memo::new(move |_| GalleryFilter {
        query: search.get(),
        level: level.get(),
        max_seconds: max_seconds.get(),
    });
    let previews = LocalResource::new(preview::load);
    let themes = scenarios::scenarios_by_theme();
    let total = themes.iter().map(|(_, headers)| headers.len()).sum::<usize>();
    let counts = {
        let themes = themes.clone();
        Memo::new(move |_| {
            let match_count = |headers: &Vec<&ScenarioHeader>| {
                filter.with(|filter| headers.iter().filter(|header| filter.matches(header)).count())
            };
            themes.iter().map(|(_, headers)| match_count(headers)).collect::<Vec<usize>>()
        })
    };
    let has_matches = move |theme: usize| counts.with(|counts| counts[theme] > 0);
    let match_count = move || counts.with(|counts| counts.iter().sum::<usize>());
    let match_count_label = move || match match_count() {
        0 => "No matching scenarios. ".to_owned(),
        match_count if match_count == total => format!("{total} scenarios"),
        match_count => format!("{match_count} of {total} scenarios"),
    };
    let rendered_theme_count = RwSignal::new(if render_eagerly { themes.len() } else { 0 });
    render_incrementally(rendered_theme_count, themes.len());
    let theme_section = |index: usize,
                         title: &'static str,
                         headers: Vec<&'static ScenarioHeader>| {
        let card = move |&header: &&'static ScenarioHeader| {
            let preview = Signal::derive(move || previews.get()?.ok()?.get(header.name));
            view! { <Card header=header filter=filter preview=preview /> }
        };
        let rendered = Memo::new(move |_| rendered_theme_count.get() > index);
        view! {
            <section class="topic" hidden=move || !has_matches(index)>
                <h2 id=format!("theme-{index}") tabindex="-1">{title}</h2>
                <ul class="cards">{move || rendered.get().then(|| headers.iter().map(card).collect_view())}</ul>
                {(title == scenarios::HISTORY_THEME).then(|| view! { <ImportHistoryLink /> })}
            </section>
        }
    };
    view! {
        <section class="gallery" id="gallery" tabindex="-1" aria-label="Gallery">
            <ul class="paths" data-role="paths">{scenarios::LEARNING_PATHS.iter().map(learning_path_card).collect_view()}</ul>
            <form class="gallery-filters" role="search" on:submit=move |event| {
                event.prevent_default();
                // Enter opens the first match.
                let first = first_match(&filter.get_untracked());
                if let Some(header) = first {
                    let _ = window().location().set_hash(&url::gallery_fragment(header.name));
                }
            }>
                <input class="field" type="search" data-role="gallery-search" aria-label="Find a scenario" placeholder="Find a scenario: lease, hot key, quorum …"
                    spellcheck="false" autocomplete="off"
                    bind:value=search />
                <select class="field" aria-label="Level" data-role="gallery-level"
                    on:change=move |event: Event| {
                        let selected = event_target_value(&event);
                        level.set(LEVELS.iter().find(|(_, label)| *label == selected).map(|(level, _)| *level));
                    }>
                    <option value="">"Any level"</option>
                    {LEVELS.iter().map(|(_, label)| view! { <option value=*label>{*label}</option> }).collect_view()}
                </select>
                <select class="field" aria-label="Time to read" data-role="gallery-time"
                    on:change=move |event: Event| max_seconds.set(event_target_value(&event).parse().ok())>
                    <option value="">"Any length"</option>
                    {scenarios::DURATION_FILTERS.iter().map(|(seconds, text)| view! { <option value=seconds.to_string()>{*text}</option> }).collect_view()}
                </select>
                <span class="muted" role="status" data-role="gallery-count">{match_count_label}</span>
            </form>
            <nav class="topics" aria-label="Themes" data-role="topics">
                {themes
                    .iter()
                    .enumerate()
                    .map(|(index, (title, _))| view! {
                        <button type="button" class="button small" hidden=move || !has_matches(index) on:click=move |_| focus_section(&format!("theme-{index}"))>
                            {*title}<span class="muted">{move || counts.with(|counts| counts[index].to_string())}</span>
                        </button>
                    })
                    .collect_view()}
            </nav>
            <ErrorBoundary fallback=|_| view! {
                <p class="muted previews-failed" role="status">"The previews could not be loaded. Every card still opens its scenario."</p>
            }>{move || previews.get().map(|loaded| loaded.map(drop))}</ErrorBoundary>
            {themes.into_iter().enumerate().map(|(index, (title, headers))| theme_section(index, title, headers)).collect_view()}
        </section>
    }
}

/// The first matching scenario, or `None` if the query is empty.
fn first_match(filter: &GalleryFilter) -> Option<&'static ScenarioHeader> {
    let all = scenarios::scenarios_by_theme().into_iter().flat_map(|(_, headers)| headers);
    all.filter(|_| !filter.query.trim().is_empty()).find(|header| filter.matches(header))
}

/// Renders one theme per event loop task to keep the page responsive.
fn render_incrementally(rendered_theme_count: RwSignal<usize>, total: usize) {
    let next = move || {
        if let Some(count) = rendered_theme_count.try_get_untracked().filter(|count| *count < total)
        {
            rendered_theme_count.set(count + 1);
            render_incrementally(rendered_theme_count, total);
        }
    };
    set_timeout(next, Duration::ZERO);
}

const LEVELS: [(Level, &str); 3] = [
    (Level::Basics, "Basics"),
    (Level::Intermediate, "Intermediate"),
    (Level::Advanced, "Advanced"),
];

/// A sequence of scenarios to read in order. `own_data_link` leads to a page on which users can
/// apply the lesson to their own data.
fn learning_path_card(path: &'static LearningPath) -> impl IntoView {
    let step = |name: &&'static str| {
        let title = scenarios::header(name).map_or(*name, |header| header.title);
        view! { <li><a href=url::gallery_fragment(name)>{title}</a></li> }
    };
    view! {
        <li class="path">
            <h2>{path.title}</h2>
            <p class="muted">{format!("You will learn {}.", path.learning_outcome)}</p>
            <ol>{path.scenario_names.iter().map(step).collect_view()}</ol>
            {path.own_data_link.map(|(text, route)| view! { <p><a class="button small" data-role="path-own" href=format!("#{route}")>{text}</a></p> })}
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
        <p class="topic-more"><a class="button small" data-role="own-history" href=address on:click=move |_| open.set(true)>"Check your own history"</a></p>
    }
}

/// Scrolls to an element and focuses it. Anchors cannot be used because the URL fragment holds the
/// route.
fn focus_section(target: &str) {
    let target = document().get_element_by_id(target);
    if let Some(target) = target.and_then(|target| target.dyn_into::<web_sys::HtmlElement>().ok()) {
        target.scroll_into_view();
        let _ = target.focus();
    }
}

/// One scenario: its picture, its question and answer, and the measured result.
#[component]
fn Card(
    header: &'static ScenarioHeader,
    filter: Memo<GalleryFilter>,
    preview: Signal<Option<&'static Preview>>,
) -> impl IntoView {
    let verdict = move || preview.get()?.verdict.as_ref();
    let (question, answer) =
        header.summary.split_at(header.summary.find("? ").map_or(0, |index| index + 1));
    view! {
        <li class="card" data-scenario=header.name hidden=move || !filter.with(|filter| filter.matches(header))>
            <a class="card-link" href=url::gallery_fragment(header.name)>
                <Picture preview=preview />
                <div class="card-text">
                    <h3>{header.title}</h3>
                    <p><b class="card-question">{question}</b>{answer}</p>
                    <p class="card-measured">
                        {move || verdict().map(|verdict| view! { <VerdictLine verdict=verdict /> })}
                    </p>
                </div>
            </a>
        </li>
    }
}
