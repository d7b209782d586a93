//! Searchable reference of the scenario language. Clicking an example adds it to the script.

use leptos::either::Either;
use leptos::prelude::*;
use web_sys::Event;

use shardlab_ui::player::Player;
use shardlab_ui::player::fact::{BookEntry, Chapter, book_on, with_line};

/// Appends a line to the scenario.
pub fn add_line(player: Player, line: &str) {
    player.edit(&with_line(&player.text.get_untracked(), line));
}

#[component]
pub fn Book(player: Player) -> impl IntoView {
    let sought = RwSignal::new(String::new());
    let said = RwSignal::new(String::new());
    let found = Memo::new(move |_| sought.with(|sought| book_on(player.labs.engines, sought)));
    let add = move |line: &str| {
        add_line(player, line);
        said.set(format!("Added: {line}"));
        show_end();
    };
    let row = move |lesson: BookEntry| {
        let line = lesson.line.clone();
        view! {
            <div>
                <dt>{lesson.word}</dt>
                <dd>
                    <p>{lesson.meaning}</p>
                    <button type="button" class="book-line" title="Add this line to the script" on:click=move |_| add(&line)>
                        {lesson.line}
                    </button>
                </dd>
            </div>
        }
    };
    let chapter = move |chapter: Chapter| {
        view! {
            <section>
                <h3>{chapter.title}</h3>
                <dl>{chapter.entries.into_iter().map(row).collect_view()}</dl>
            </section>
        }
    };
    view! {
        <div class="book" data-role="book">
            <input class="field" type="search" data-role="book-find" aria-label="Find a word" placeholder="Find a word: crash, p99, lease …"
                spellcheck="false" autocomplete="off"
                prop:value=move || sought.get()
                on:input=move |event: Event| sought.set(event_target_value(&event)) />
            <p class="hidden-words" role="status">{move || said.get()}</p>
            {move || {
                let chapters = found.get();
                if chapters.is_empty() {
                    return Either::Left(view! { <p class="quiet">{format!("No word of the language speaks of “{}”.", sought.get().trim())}</p> });
                }
                Either::Right(chapters.into_iter().map(chapter).collect_view())
            }}
        </div>
    }
}

/// Waits one frame, so that the new line has been rendered.
fn show_end() {
    request_animation_frame(|| {
        if let Ok(Some(sheet)) = document().query_selector(".editor-scroll") {
            sheet.set_scroll_top(sheet.scroll_height());
        }
    });
}
