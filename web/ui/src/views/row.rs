//! Label and value rows for the inspector.

use leptos::prelude::*;

#[component]
pub fn Rows(#[prop(into)] rows: Signal<Vec<(String, String)>>) -> impl IntoView {
    view! {
        <dl class="rows">
            {move || rows.get().into_iter().map(|row| view! { <div><dt>{row.0}</dt><dd>{row.1}</dd></div> }).collect_view()}
        </dl>
    }
}
