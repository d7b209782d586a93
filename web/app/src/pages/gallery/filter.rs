//! The menus that narrow the gallery by level and by length. Text is searched from the header.

use leptos::prelude::*;
use web_sys::Event;

use crate::pages::scenarios::topics::{self, Example};
use crate::pages::scenarios::{Level, ScenarioHeader};

/// One entry in the menu of a filter.
#[derive(Clone, Copy)]
struct FilterOption<T> {
    value: T,
    label: &'static str,
}

const DURATIONS: [FilterOption<u32>; 2] = [
    FilterOption { value: 35, label: "About 30 seconds" },
    FilterOption { value: 60, label: "Up to 1 minute" },
];

const LEVELS: [FilterOption<Level>; 3] = [
    FilterOption { value: Level::Basics, label: "Basics" },
    FilterOption { value: Level::Intermediate, label: "Intermediate" },
    FilterOption { value: Level::Advanced, label: "Advanced" },
];

/// The choices in the menus. `None` admits every scenario.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GalleryFilter {
    level: Option<Level>,
    /// The longest estimated time to watch and read.
    max_seconds: Option<u32>,
}

impl GalleryFilter {
    /// The cards that have an admitted scenario, each with the first of those in front. `None` if no
    /// filter is set.
    pub(super) fn matches(self) -> Option<Vec<Example>> {
        let admits = |header: &&ScenarioHeader| {
            self.level.is_none_or(|level| level == header.level())
                && self.max_seconds.is_none_or(|seconds| header.estimated_seconds <= seconds)
        };
        let card = |example: &Example| Some(example.with_main(example.scenarios().find(admits)?));
        (self != Self::default()).then(|| topics::examples().filter_map(card).collect())
    }
}

#[component]
pub(super) fn FilterForm(filter: RwSignal<GalleryFilter>) -> impl IntoView {
    let total = topics::examples().count();
    let count = move || match filter.get().matches().as_deref() {
        None => format!("{total} examples"),
        Some([]) => "No example matches both choices.".to_owned(),
        Some(results) => format!("{} of {total} examples", results.len()),
    };
    let (level, set_level) =
        create_slice(filter, |filter| filter.level, |filter, level| filter.level = level);
    let (seconds, set_seconds) = create_slice(
        filter,
        |filter| filter.max_seconds,
        |filter, seconds| filter.max_seconds = seconds,
    );
    view! {
        <div class="gallery-filters">
            <FilterMenu label="Level" any="Any level" role="gallery-level" options=&LEVELS
                value=level set_value=set_level />
            <FilterMenu label="Time to read" any="Any length" role="gallery-time"
                options=&DURATIONS value=seconds set_value=set_seconds />
            <span class="muted" role="status" data-role="gallery-count">{count}</span>
        </div>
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

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn filters_by_level_and_duration() {
        for FilterOption { value: level, .. } in LEVELS {
            let found = GalleryFilter { level: Some(level), max_seconds: None }.matches().unwrap();
            assert!(found.len() >= 15 && found.iter().all(|card| card.main.level() == level));
        }
        let [short, medium] = DURATIONS.map(|FilterOption { value: seconds, .. }| {
            GalleryFilter { level: None, max_seconds: Some(seconds) }.matches().unwrap().len()
        });
        assert!((15..medium).contains(&short), "{short} and {medium} matches");
    }
}
