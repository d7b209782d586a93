//! The editor's popup of completions, which are suggested endings for the word being typed.

use leptos::prelude::*;

const MAX_VISIBLE_ITEMS: usize = 10;

/// The input from which the editor's caller computes completions.
#[derive(Clone, Debug)]
pub struct CompletionRequest {
    pub text: String,
    /// A byte offset into `text`.
    pub caret: usize,
}

/// A replacement for the byte range `start..end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompletionItem {
    pub text: String,
    pub detail: String,
    pub start: usize,
    pub end: usize,
}

/// The contents of the popup. The default value has no items, and so closes it.
#[derive(Clone, Debug, Default)]
pub struct Completions {
    pub items: Vec<CompletionItem>,
    /// The index of the item that Enter accepts.
    pub selected: usize,
}

#[component]
pub fn CompletionList(
    completions: RwSignal<Completions>,
    /// The text before the caret, an invisible copy of which positions the popup; `None` hides it.
    anchor: Memo<Option<String>>,
    on_accept: Callback<CompletionItem>,
) -> impl IntoView {
    view! {
        <Show when=move || anchor.get().is_some()>
            <div class="editor-popup">
                <div class="editor-popup-spacer">{anchor}</div>
                <ul
                    class="editor-completions"
                    role="listbox"
                    aria-label="Completions"
                    data-role="completions"
                >
                    {move || {
                        let Completions { items, selected } = completions.get();
                        items
                            .into_iter()
                            .enumerate()
                            // Scroll the list so that the selected item stays visible.
                            .skip((selected + 1).saturating_sub(MAX_VISIBLE_ITEMS))
                            .take(MAX_VISIBLE_ITEMS)
                            .map(|(index, item)| {
                                let accepted = item.clone();
                                view! {
                                    <li
                                        role="option"
                                        aria-selected=(index == selected).to_string()
                                        on:pointerdown=move |event| {
                                            // Keep the focus in the text area.
                                            event.prevent_default();
                                            on_accept.run(accepted.clone());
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
            </div>
        </Show>
    }
}
