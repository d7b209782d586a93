//! The application: reads the address, shows the page it asks for, and keeps the address true.

use shardlab_view::event;
use shardlab_view::prelude::*;
use std::time::Duration;
use wasm_bindgen::JsCast;

use crate::pages::choose::Choose;
use crate::pages::gallery::Gallery;
use crate::pages::lab::{self, Lab};
use crate::pages::scenarios;
use crate::player::fact::Session;
use crate::player::run::wall;
use crate::player::{Player, StageMode};
use crate::url::{self, Address};
use crate::widgets::notice::{Notice, Tone};

/// How often the address follows a playing run, in milliseconds.
const FOLLOW_MS: u64 = 700;

/// A run that takes so many milliseconds to open is drawn in another task, so that the page hears in between.
const OPEN_MS: f64 = 25.0;

/// What the window shows.
// There is one of them in the whole page, so its size does not matter.
#[allow(clippy::large_enum_variant)]
#[derive(Clone)]
enum Page {
    Start,
    /// Which column of a table should be its key.
    Choose,
    /// Shown for one task while a large scenario opens.
    Opening,
    Lab {
        player: Player,
        told: Option<Notice>,
        embed: bool,
    },
}

/// The application.
#[component]
pub fn App() -> View {
    let page = RwSignal::new(Page::Start);
    let shown = StoredValue::new(String::new());
    let owner = StoredValue::new(None::<Owner>);
    let root = Owner::current();
    // Where the start page stood when it was left.
    let left = StoredValue::new(0.0);
    let returning = StoredValue::new(false);
    let visit = move |address: Address| {
        if address.link.is_empty() {
            shown.set_value(String::new());
            if !matches!(page.get_untracked(), Page::Start) {
                request_animation_frame(move || scroll(left.get_value(), TRIES));
            }
            page.set(Page::Start);
            title("Shardlab: build, run, break and measure distributed data systems");
            if let Some(before) = owner.try_update_value(Option::take).flatten() {
                before.cleanup();
                renew();
            }
            return;
        }
        if matches!(page.get_untracked(), Page::Start) {
            left.set_value(window().scroll_y().unwrap_or(0.0));
            returning.set_value(true);
        }
        if address.link == url::CHOOSE {
            shown.set_value(address.link);
            page.set(Page::Choose);
            scroll(0.0, 0);
            title("Which shard key? · Shardlab");
            if let Some(before) = owner.try_update_value(Option::take).flatten() {
                before.cleanup();
            }
            return;
        }
        // A step back or forward within one run changes its text, moment and choice; it stays open.
        let (text, told) = unpack(&address.link);
        if let Page::Lab { player, embed, .. } = page.get_untracked()
            && embed == address.embed
            && told.is_none()
            && !shown.with_value(String::is_empty)
            && same_run(&player.text.get_untracked(), &text)
        {
            if player.text.get_untracked() != text {
                player.edit(&text);
            }
            player.pause();
            player.seek(address.at.unwrap_or(0));
            player.chosen.set(address.chosen);
            player.sight.set(address.sight.unwrap_or_else(|| player.read(StageMode::of)));
            shown.set_value(address.link);
            return;
        }
        let mine = root.clone().map_or_else(Owner::new, |root| root.child());
        let began = wall();
        let player = mine.with(|| lab::open(&text, &address));
        let before = owner.with_value(Clone::clone);
        owner.set_value(Some(mine));
        shown.set_value(address.link.clone());
        let lab = Page::Lab { player, told, embed: address.embed };
        if wall() - began < OPEN_MS {
            page.set(lab);
        } else {
            let link = address.link.clone();
            // Who has gone on in the meantime is not called back.
            let is_meant =
                move || url::present().link == link && player.clock.try_get_untracked().is_some();
            let leave = move || {
                if is_meant() {
                    page.set(Page::Opening);
                    let show = move || {
                        if is_meant() {
                            page.set(lab);
                        }
                    };
                    set_timeout(show, Duration::ZERO);
                }
            };
            // To give up the start page with all its runs is a task of its own.
            match page.get_untracked() {
                Page::Start => set_timeout(leave, Duration::ZERO),
                _ => leave(),
            }
        }
        scroll(0.0, 0);
        if let Some(before) = before {
            before.cleanup();
        }
        title(&titled(player));
        if !address.embed && address.at.is_none() {
            player.play();
        }
    };
    visit(url::present());
    let on_address = visit.clone();
    let stray = StoredValue::new(String::from("none"));
    listen(event::hashchange, move |_| {
        // What the page writes itself does not come back here: only a visitor's step does.
        on_address(url::present());
    });
    set_interval(
        move || {
            if let Page::Lab { player, embed, .. } = page.get_untracked() {
                title(&titled(player));
                let address = lab::address_of(player, embed);
                let before = url::present();
                if before == address {
                    return;
                }
                // A visitor who has just gone back is not called forward again: the address is not
                // one that the page wrote, so the step is given time to be heard.
                let ours = before.link == address.link || before.link == shown.get_value();
                if !ours && stray.get_value() != before.link {
                    stray.set_value(before.link);
                    return;
                }
                // A scenario's name gives way to its text; that is no step of the visitor.
                let named = url::in_gallery(&before.link).is_some();
                if named || before.link == address.link || before.link.is_empty() {
                    url::replace(&address);
                } else {
                    url::push(&address);
                }
                shown.set_value(address.link);
            }
        },
        Duration::from_millis(FOLLOW_MS),
    );
    view! {
        {move || match page.get() {
            Page::Start => view! { <Gallery returning=returning.get_value() /> },
            Page::Choose => view! { <Choose /> },
            Page::Opening => view! { <main class="shell-body"><p role="status">"Opening the lab …"</p></main> },
            Page::Lab { player, told, embed } => view! { <Lab player=player told=told embed=embed /> },
        }}
    }
}

/// For so many frames a page that fills by and by is given time to reach its place.
const TRIES: u32 = 60;

/// Brings the window to a height, again and again while the page is too short for it.
fn scroll(to: f64, tries: u32) {
    window().scroll_to_with_x_and_y(0.0, to);
    if tries > 0 && window().scroll_y().unwrap_or(to) + 1.0 < to {
        request_animation_frame(move || scroll(to, tries - 1));
    }
}

/// So much memory is worth a new start, in bytes.
const MUCH: u32 = 128 << 20;

/// Starts the page anew if the run that was left made its memory large: wasm cannot give any back.
fn renew() {
    let memory = wasm_bindgen::memory().unchecked_into::<js_sys::WebAssembly::Memory>();
    let bytes = memory.buffer().unchecked_into::<js_sys::ArrayBuffer>().byte_length();
    if bytes > MUCH {
        let _ = window().location().reload();
    }
}

/// The text of a link, and what there is to say about a link that is not whole.
fn unpack(link: &str) -> (String, Option<Notice>) {
    if let Some(name) = url::in_gallery(link) {
        let text = scenarios::named(name);
        let none = || format!("The gallery has no scenario “{name}”. Its list is one step back.");
        let told = text.is_empty().then(|| Notice::new(Tone::Fault, none()));
        return (text, told);
    }
    match crate::player::text_of(link) {
        Ok(text) => (text, None),
        Err((saved, words)) => {
            let rest = if saved.trim().is_empty() {
                "Ask whoever sent it for the text, or begin with a scenario of the gallery."
            } else {
                "What could be read of it stands in the script."
            };
            (saved, Some(Notice::new(Tone::Fault, format!("{words} {rest}"))))
        }
    }
}

/// Whether two texts are stages of one piece of work: they share their first line.
fn same_run(one: &str, other: &str) -> bool {
    let first =
        |text: &str| text.lines().find(|line| !line.trim().is_empty()).unwrap_or("").to_owned();
    first(one) == first(other)
}

fn titled(player: Player) -> String {
    format!("{} · Shardlab", player.read(Session::title))
}

fn title(words: &str) {
    if document().title() != words {
        document().set_title(words);
    }
}
