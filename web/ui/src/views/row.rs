//! Label and value rows for the inspector, the panel that describes the selected item.

use leptos::prelude::*;

/// A description list of (label, value) entries.
#[component]
pub fn Rows(#[prop(into)] rows: Signal<Vec<(String, String)>>) -> impl IntoView {
    view! {
        <dl class="rows">
            {move || rows.get().into_iter().map(|(label, value)| view! { <div><dt>{label}</dt><dd>{value}</dd></div> }).collect_view()}
        </dl>
    }
}
