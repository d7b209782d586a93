//! The start page: the hero, and the gallery by theme with a live miniature on each card.

use std::cell::RefCell;
use std::time::Duration;

use shardlab_view::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::Event;

use super::hero::Hero;
use super::scenarios::{self, Header, Level, Path, Sought};
use crate::lab::stage::Stage;
use crate::player::fact::{Outcome, Session, Verdict};
use crate::player::{Player, pace};
use crate::url;
use crate::views::history::INTAKE;
use crate::views::verdicts;
use crate::widgets::icon::Wordmark;
use crate::widgets::measure::in_sight;
use crate::widgets::store;
use crate::widgets::theme::ThemeSwitch;

thread_local! {
    /// What was looked for when the gallery was left: who comes back finds it again.
    static LEFT: RefCell<String> = const { RefCell::new(String::new()) };
}

/// The start page.
#[component]
pub fn Gallery(
    /// Renders all cards at once, so that the scroll position can be restored.
    returning: bool,
) -> View {
    // On the first visit the hero is painted before the cards are built.
    let painted = RwSignal::new(returning);
    request_animation_frame(move || set_timeout(move || painted.set(true), Duration::ZERO));
    let found = Signal::memo(move || painted.get());
    // Who skips to a gallery that is on its way gets there when it has come.
    let skipped = RwSignal::new(false);
    effect(move || {
        if skipped.get() && found.get() {
            set_timeout(|| go("gallery"), Duration::ZERO);
        }
    });
    view! {
        <div class="gallery-page">
            <a class="skip" href="#gallery" on:click=move |event| {
                event.prevent_default();
                skipped.set(true);
            }>"Skip to the gallery"</a>
            <header class="header wide">
                <a class="wordmark" href="#"><Wordmark /></a>
                <div class="header-tools">
                    <a class="button" data-role="to-choose" href=format!("#{}", url::CHOOSE)>"Choose a shard key"</a>
                    <ThemeSwitch />
                </div>
            </header>
            <main>
                <Hero text=scenarios::HERO />
                <p class="quiet gallery-comes" role="status" hidden=move || found.get()>"The gallery is on its way."</p>
                <Show when=move || found.get()><Found at_once=returning /></Show>
            </main>
            <footer class="footer quiet">
                <p>"Everything runs in this page. A link carries the whole text of a run; nothing is sent to a server."</p>
            </footer>
        </div>
    }
}

/// The gallery: three paths through it, what one looks for, and the scenarios by theme.
#[component]
fn Found(
    /// Whether all cards stand at once, and not theme by theme.
    at_once: bool,
) -> View {
    let words = if at_once { LEFT.with_borrow(String::clone) } else { String::new() };
    let sought = RwSignal::new(Sought { words, ..Sought::default() });
    effect(move || LEFT.set(sought.with(|sought| sought.words.clone())));
    let themes = scenarios::themes();
    let all = themes.iter().map(|theme| theme.1.len()).sum::<usize>();
    let counts = {
        let themes = themes.clone();
        Signal::memo(move || {
            let found = |list: &Vec<&Header>| {
                sought.with(|sought| list.iter().filter(|header| sought.fits(header)).count())
            };
            themes.iter().map(|theme| found(&theme.1)).collect::<Vec<usize>>()
        })
    };
    let some = move |theme: usize| counts.with(|counts| counts[theme] > 0);
    let found = move || counts.with(|counts| counts.iter().sum::<usize>());
    let said = move || match found() {
        0 => "No scenario says all of this. ".to_owned(),
        found if found == all => format!("{all} scenarios"),
        found => format!("{found} of {all} scenarios"),
    };
    let filled = RwSignal::new(if at_once { themes.len() } else { 0 });
    fill(filled, themes.len());
    let theme = |at: usize, title: &'static str, list: Vec<&'static Header>| {
        let card = move |header: &&'static Header| view! { <Card header=*header sought=sought /> };
        let filled = Signal::memo(move || filled.get() > at);
        view! {
            <section class="theme" hidden=move || !some(at)>
                <h2 id=format!("theme-{at}") tabindex="-1">{title}</h2>
                <ul class="cards">{move || filled.get().then(|| list.iter().map(card).collect_view())}</ul>
                {(title == scenarios::JUDGED).then(own)}
            </section>
        }
    };
    view! {
        <section class="gallery" id="gallery" tabindex="-1" aria-label="Gallery">
            <ul class="paths" data-role="paths">{scenarios::PATHS.iter().map(path).collect_view()}</ul>
            <form class="seek" role="search" on:submit=move |event| {
                event.prevent_default();
                // Who has written words and presses Enter wants the first that fits.
                let first = first_found(&sought.get_untracked());
                if let Some(header) = first {
                    let _ = window().location().set_hash(&url::gallery(header.name));
                }
            }>
                <input class="field" type="search" data-role="gallery-find" aria-label="Find a scenario" placeholder="Find a scenario: lease, hot key, quorum …"
                    spellcheck="false" autocomplete="off"
                    prop:value=move || sought.with(|sought| sought.words.clone())
                    on:input=move |event: Event| sought.update(|sought| sought.words = event_target_value(&event)) />
                <select class="field" aria-label="Level" data-role="gallery-level"
                    on:change=move |event: Event| sought.update(|sought| {
                        let chosen = event_target_value(&event);
                        sought.level = LEVELS.iter().find(|level| level.1 == chosen).map(|level| level.0);
                    })>
                    <option value="">"Any level"</option>
                    {LEVELS.iter().map(|(_, word)| view! { <option value=*word>{*word}</option> }).collect_view()}
                </select>
                <select class="field" aria-label="Time to read" data-role="gallery-time"
                    on:change=move |event: Event| sought.update(|sought| sought.seconds = event_target_value(&event).parse().ok())>
                    <option value="">"Any length"</option>
                    {scenarios::LENGTHS.iter().map(|(seconds, words)| view! { <option value=seconds.to_string()>{*words}</option> }).collect_view()}
                </select>
                <span class="quiet" role="status" data-role="gallery-count">{said}</span>
            </form>
            <nav class="themes" aria-label="Themes" data-role="themes">
                {themes
                    .iter()
                    .enumerate()
                    .map(|(at, (title, _))| view! {
                        <button type="button" class="button small" hidden=move || !some(at) on:click=move |_| go(&format!("theme-{at}"))>
                            {*title}<span class="quiet">{move || counts.with(|counts| counts[at].to_string())}</span>
                        </button>
                    })
                    .collect_view()}
            </nav>
            {themes.into_iter().enumerate().map(|(at, (title, list))| theme(at, title, list)).collect_view()}
        </section>
    }
}

/// The first scenario of the gallery that is looked for; none while nothing is.
fn first_found(sought: &Sought) -> Option<&'static Header> {
    let all = scenarios::themes().into_iter().flat_map(|theme| theme.1);
    all.filter(|_| !sought.words.trim().is_empty()).find(|header| sought.fits(header))
}

/// Gives the themes their cards one by one, and lets the page go on in between.
fn fill(filled: RwSignal<usize>, all: usize) {
    let next = move || {
        if let Some(before) = filled.try_get_untracked().filter(|before| *before < all) {
            filled.set(before + 1);
            fill(filled, all);
        }
    };
    set_timeout(next, Duration::ZERO);
}

const LEVELS: [(Level, &str); 3] =
    [(Level::Basics, "Basics"), (Level::Usual, "Intermediate"), (Level::Advanced, "Advanced")];

/// A path with its steps in their order.
fn path(path: &'static Path) -> View {
    let step = |name: &&'static str| {
        let title = scenarios::header(name).map_or(*name, |header| header.title);
        view! { <li><a href=url::gallery(name)>{title}</a></li> }
    };
    view! {
        <li class="path">
            <h2>{path.title}</h2>
            <p class="quiet">{format!("At the end you know {}.", path.end)}</p>
            <ol>{path.steps.iter().map(step).collect_view()}</ol>
            {path.own.map(|(words, to)| view! { <p><a class="button small" data-role="path-own" href=format!("#{to}")>{words}</a></p> })}
        </li>
    }
}

/// The way to the judge for who brings a history.
fn own() -> View {
    let address = format!("{}&view=history", url::gallery("one-order"));
    view! {
        <p class="theme-more"><a class="button small" data-role="own-history" href=address on:click=|_| store::remember(INTAKE, "open")>"Judge a history of your own"</a></p>
    }
}

/// Goes to a place of the page. The part of the address behind `#` is a run's, so it cannot lead there.
fn go(place: &str) {
    let place = document().get_element_by_id(place);
    if let Some(place) = place.and_then(|place| place.dyn_into::<web_sys::HtmlElement>().ok()) {
        place.scroll_into_view();
        let _ = place.focus();
    }
}

/// One scenario: its miniature, its question with the answer, and what this run measured.
#[component]
fn Card(header: &'static Header, sought: RwSignal<Sought>) -> View {
    let node = NodeRef::<web_sys::HtmlElement>::new();
    let seen = in_sight(node);
    let player = RwSignal::new(None::<Player>);
    let owner = Owner::current();
    effect(move || {
        let now = seen.get();
        if now && player.get_untracked().is_none() {
            // The player belongs to the card, not to the effect that opened it.
            let text = &scenarios::named(header.name);
            let opened = owner
                .clone()
                .map_or_else(|| Player::open(text), |owner| owner.with(|| Player::open(text)));
            opened.speed.set(pace::for_length(opened.read(|session| session.end().0), 14.0));
            player.set(Some(opened));
            opened.play();
        }
        if let Some(player) = player.get_untracked() {
            player.seen.set(now);
            if now {
                player.nudge();
            }
        }
    });
    let measured = move || {
        player.get().and_then(|player| {
            player.slow.track();
            let verdicts = player.read(Session::verdicts);
            let sum = verdicts::summary(&verdicts, player.read(Session::truncated).is_some());
            // What went wrong, as the card's title promises, says more than what held meanwhile.
            let caught = |one: &&Verdict| one.outcome() == Outcome::Caught;
            let said = |one: &&Verdict| !one.measured.is_empty();
            let first =
                verdicts.iter().filter(said).find(caught).or_else(|| verdicts.iter().find(said));
            let first = first.cloned();
            first.map(|one| {
                let (class, sign, _) = verdicts::state(one.outcome());
                (class, sign, one.measured, one.text, sum)
            })
        })
    };
    let (question, answer) =
        header.summary.split_at(header.summary.find("? ").map_or(0, |at| at + 1));
    view! {
        <li class="card" data-scenario=header.name hidden=move || !sought.with(|sought| sought.fits(header))>
            <a class="card-link" href=url::gallery(header.name)>
                <div class="card-stage" node_ref=node>
                    {move || {
                        player
                            .get()
                            .map(|player| view! { <Stage player=player small=true label=format!("{}, running", header.name) /> })
                    }}
                </div>
                <div class="card-words">
                    <h3>{header.title}</h3>
                    <p><b class="card-question">{question}</b>{answer}</p>
                    <p class="card-measured">
                        {move || {
                            measured()
                                .map(|(class, sign, value, text, sum)| {
                                    view! {
                                        <strong><span class=format!("card-sign {class}") aria-hidden="true">{sign}" "</span>{value}</strong>
                                        <code>{text}</code>
                                        <span class="quiet card-sum">{sum}</span>
                                    }
                                })
                        }}
                    </p>
                </div>
            </a>
        </li>
    }
}
