//! A word of the trade, underlined with dots and explained in one sentence.

use leptos::prelude::*;

use super::focus::focusable;

/// A term with its explanation, on hover and on focus.
#[component]
pub fn Term(
    /// The word.
    #[prop(into)]
    word: String,
    /// What it means, in one sentence.
    #[prop(into)]
    means: String,
) -> impl IntoView {
    let label = format!("{word}: {means}");
    view! { <dfn class="term" use:focusable title=means aria-label=label>{word}</dfn> }
}
