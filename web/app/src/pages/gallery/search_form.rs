//! The gallery's search field and filters. They edit a `GalleryFilter`, from which the gallery
//! computes the results. Pressing Enter opens the best match.

use leptos::prelude::*;
use shardlab_ui::url;
use web_sys::{Event, SubmitEvent};

use crate::pages::scenarios::Level;
use crate::pages::scenarios::search::{DURATION_FILTERS, FilterOption, GalleryFilter};
use crate::pages::scenarios::topics::{self, Example};

const LEVELS: [FilterOption<Level>; 3] = [
    FilterOption { value: Level::Basics, label: "Basics" },
    FilterOption { value: Level::Intermediate, label: "Intermediate" },
    FilterOption { value: Level::Advanced, label: "Advanced" },
];

#[component]
pub(super) fn SearchForm(
    filter: RwSignal<GalleryFilter>,
    /// `None` unless the filter is active.
    results: Memo<Option<Vec<Example>>>,
) -> impl IntoView {
    let total = topics::examples().count();
    let count = move || match results.read().as_deref() {
        None => format!("{total} examples"),
        Some([]) => "No matching examples. Try fewer words, or choose a topic.".to_owned(),
        Some(results) => format!("{} of {total} examples", results.len()),
    };
    let open_best_match = move |event: SubmitEvent| {
        event.prevent_default();
        if let Some([best, ..]) = results.get_untracked().as_deref() {
            let _ = window().location().set_hash(&url::gallery_fragment(best.main.name));
        }
    };
    let set_query = move |event: Event| filter.write().query = event_target_value(&event);
    let (level, set_level) =
        create_slice(filter, |filter| filter.level, |filter, level| filter.level = level);
    let (seconds, set_seconds) = create_slice(
        filter,
        |filter| filter.max_seconds,
        |filter, seconds| filter.max_seconds = seconds,
    );
    view! {
        <form class="gallery-filters" role="search" on:submit=open_best_match>
            <input class="field" type="search" data-role="gallery-search"
                aria-label="Search the examples"
                placeholder="Search: hot key, 2PC vs saga, Cassandra …" spellcheck="false"
                autocomplete="off"
                prop:value=move || filter.read().query.clone() on:input=set_query />
            <FilterMenu label="Level" any="Any level" role="gallery-level" options=&LEVELS
                value=level set_value=set_level />
            <FilterMenu label="Time to read" any="Any length" role="gallery-time"
                options=&DURATION_FILTERS value=seconds set_value=set_seconds />
            <span class="muted" role="status" data-role="gallery-count">{count}</span>
        </form>
    }
}

/// A menu that selects one value of a filter, or none.
#[component]
fn FilterMenu<T: Copy + PartialEq + Send + Sync + 'static>(
    label: &'static str,
    /// The text of the option that turns the filter off.
    any: &'static str,
    /// The `data-role` attribute, for tests.
    role: &'static str,
    options: &'static [FilterOption<T>],
    value: Signal<Option<T>>,
    set_value: SignalSetter<Option<T>>,
) -> impl IntoView {
    let select = move |event: Event| {
        let selected = event_target_value(&event);
        let chosen = options.iter().find(|entry| entry.label == selected);
        set_value.set(chosen.map(|entry| entry.value));
    };
    let option = move |choice: Option<T>, text: &'static str| {
        view! { <option prop:selected=move || value.get() == choice>{text}</option> }
    };
    view! {
        <select class="field" aria-label=label data-role=role on:change=select>
            {option(None, any)}
            {options.iter().map(|entry| option(Some(entry.value), entry.label)).collect_view()}
        </select>
    }
}
