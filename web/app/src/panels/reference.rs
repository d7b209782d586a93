//! Searchable reference of the scenario language. Clicking an example adds it to the scenario.

use leptos::either::Either;
use leptos::prelude::*;
use web_sys::Event;

use shardlab_ui::player::Player;
use shardlab_ui::player::session::{
    ReferenceEntry, ReferenceSection, append_line, search_reference,
};

/// Appends a line to the scenario.
pub fn add_line(player: Player, line: &str) {
    player.replace_scenario(&append_line(&player.text.get_untracked(), line));
}

#[component]
pub fn LanguageReference(player: Player) -> impl IntoView {
    let query = RwSignal::new(String::new());
    let status = RwSignal::new(String::new());
    let search_results = Memo::new(move |_| {
        query.with(|query| search_reference(player.labs.simulation_registry, query))
    });
    let add = move |line: &str| {
        add_line(player, line);
        status.set(format!("Added: {line}"));
        scroll_editor_to_end();
    };
    let row = move |entry: ReferenceEntry| {
        let line = entry.example.clone();
        view! {
            <div>
                <dt>{entry.keyword}</dt>
                <dd>
                    <p>{entry.description}</p>
                    <button type="button" class="reference-example"
                        title="Add this line to the script" on:click=move |_| add(&line)>
                        {entry.example}
                    </button>
                </dd>
            </div>
        }
    };
    let section = move |section: ReferenceSection| {
        view! {
            <section>
                <h3>{section.title}</h3>
                <dl>{section.entries.into_iter().map(row).collect_view()}</dl>
            </section>
        }
    };
    let results = move || {
        let sections = search_results.get();
        if sections.is_empty() {
            let text = format!("No keywords match “{}”.", query.get().trim());
            return Either::Left(view! { <p class="muted">{text}</p> });
        }
        Either::Right(sections.into_iter().map(section).collect_view())
    };
    view! {
        <div class="reference" data-role="reference">
            <input class="field" type="search" data-role="reference-search"
                aria-label="Search keywords" placeholder="Search keywords: crash, p99, lease …"
                spellcheck="false" autocomplete="off"
                prop:value=move || query.get()
                on:input=move |event: Event| query.set(event_target_value(&event)) />
            <p class="visually-hidden" role="status">{move || status.get()}</p>
            {results}
        </div>
    }
}

/// Waits one frame, so that the new line has been rendered.
fn scroll_editor_to_end() {
    request_animation_frame(|| {
        if let Ok(Some(scroller)) = document().query_selector(".editor-scroll") {
            scroller.set_scroll_top(scroller.scroll_height());
        }
    });
}
