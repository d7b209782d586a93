//! A glossary term with its definition as a tooltip.

use leptos::prelude::*;

use super::focus::focusable;

#[component]
pub fn Term(#[prop(into)] term: String, #[prop(into)] definition: String) -> impl IntoView {
    let label = format!("{term}: {definition}");
    view! { <dfn class="term" use:focusable title=definition aria-label=label>{term}</dfn> }
}
