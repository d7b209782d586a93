//! A glossary term with its definition as a tooltip.

use leptos::prelude::*;

use super::focus::focusable;

#[component]
pub fn Term(#[prop(into)] word: String, #[prop(into)] means: String) -> impl IntoView {
    let label = format!("{word}: {means}");
    view! { <dfn class="term" use:focusable title=means aria-label=label>{word}</dfn> }
}
