//! The completion popup.

use leptos::prelude::*;

/// A replacement for the byte range `start..end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompletionItem {
    pub text: String,
    pub detail: String,
    pub start: usize,
    pub end: usize,
}

#[component]
pub fn CompletionList(
    /// The items and the selected index.
    choice: RwSignal<(Vec<CompletionItem>, usize)>,
    /// Line and column to anchor the popup to.
    place: Memo<Option<(usize, usize)>>,
    on_take: Callback<CompletionItem>,
) -> impl IntoView {
    view! {
        <Show when=move || place.get().is_some()>
            <ul
                class="editor-offers"
                role="listbox"
                aria-label="Words that fit here"
                data-role="offers"
                style:left=move || format!("calc(var(--gutter) + {}ch)", place.get().unwrap_or_default().1)
                style:top=move || format!("calc({} * var(--line-height) + 8px)", place.get().unwrap_or_default().0 + 1)
            >
                {move || {
                    let (items, selected) = choice.get();
                    items
                        .into_iter()
                        .take(10)
                        .enumerate()
                        .map(|(index, item)| {
                            let accepted = item.clone();
                            view! {
                                <li
                                    role="option"
                                    aria-selected=(index == selected).to_string()
                                    on:pointerdown=move |event| {
                                        event.prevent_default();
                                        on_take.run(accepted.clone());
                                    }
                                >
                                    <code>{item.text}</code>
                                    <span>{item.detail}</span>
                                </li>
                            }
                        })
                        .collect_view()
                }}
            </ul>
        </Show>
    }
}
