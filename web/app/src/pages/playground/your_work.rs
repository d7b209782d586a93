//! The playground's "Your work" list, in which the user reopens, renames or deletes the scenarios
//! that the crate's `saved` module has stored in the browser.

use leptos::prelude::*;
use shardlab_ui::widgets::button::Button;
use wasm_bindgen::JsValue;

use super::builder_link;
use crate::pages::gallery::focus_section;
use crate::saved::SavedScenario;

/// Rows shown at first.
const RECENT_COUNT: usize = 4;
const HEADING_ID: &str = "your-work";

/// A button that leads to the list, which comes last so that the presets keep their places.
pub(super) fn shortcut() -> impl IntoView {
    let count = SavedScenario::all().len();
    let jump = move |_| focus_section(HEADING_ID.to_owned());
    (count > 0).then(|| view! {
        <button type="button" class="link" on:click=jump>{format!("Your work ({count})")}</button>
    })
}

#[component]
pub fn YourWork() -> impl IntoView {
    let mut recent = SavedScenario::all();
    let older = recent.split_off(RECENT_COUNT.min(recent.len()));
    let list = |entries: Vec<SavedScenario>| {
        view! { <ul class="saved-list">{entries.into_iter().map(row).collect_view()}</ul> }
    };
    let summary = format!("{} older", older.len());
    (!recent.is_empty()).then(|| view! {
        <h2 id=HEADING_ID tabindex="-1">"Your work"</h2>
        <p>"Scenarios that you edit are saved in this browser. Type over a name to rename it."</p>
        {list(recent)}
        {(!older.is_empty()).then(|| view! {
            <details><summary>{summary}</summary>{list(older)}</details>
        })}
    })
}

/// A deleted row stays until the page is left, so that it can be restored.
fn row(saved: SavedScenario) -> impl IntoView {
    let link = builder_link(&saved.text);
    let edited_at = format_date(saved.edited_at_ms);
    let saved = RwSignal::new(saved);
    let is_deleted = RwSignal::new(false);
    let has_failed = RwSignal::new(false);
    let name = move || saved.read().name.clone();
    // Another tab may have edited the scenario since this page was opened.
    let latest = move || {
        SavedScenario::load(&saved.get_untracked().key).unwrap_or_else(|| saved.get_untracked())
    };
    let rename = move |event| {
        saved.set(SavedScenario { name: event_target_value(&event), ..latest() });
        has_failed.set(!saved.get_untracked().store());
    };
    let toggle = move |()| {
        let entry = latest();
        let succeeded = if is_deleted.get_untracked() { entry.store() } else { entry.delete() };
        saved.set(entry);
        if succeeded {
            is_deleted.update(|deleted| *deleted = !*deleted);
        }
        has_failed.set(!succeeded);
    };
    let toggle_label =
        Signal::derive(move || if is_deleted.get() { "Restore" } else { "Delete" }.to_owned());
    let status = move || {
        if has_failed.get() {
            "Not saved: the browser's storage is full".to_owned()
        } else if is_deleted.get() {
            "Deleted".to_owned()
        } else {
            edited_at.clone()
        }
    };
    view! {
        <li data-role="saved">
            <input class="field" aria-label="Name" placeholder="Untitled" prop:value=name
                disabled=move || is_deleted.get() on:change=rename />
            <span class="muted" role="status">{status}</span>
            <a class="button small" href=link aria-label=move || format!("Open {}", name())
                data-role="saved-open">
                "Open"
            </a>
            <Button label=toggle_label class="small" data_role="saved-delete" on_press=toggle />
        </li>
    }
}

fn format_date(unix_ms: u64) -> String {
    js_sys::Date::new(&(unix_ms as f64).into())
        .to_locale_string("default", &JsValue::UNDEFINED)
        .into()
}
