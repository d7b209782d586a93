//! The completion popup.

use leptos::prelude::*;

/// A replacement for the byte range `start..end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offer {
    pub word: String,
    pub note: String,
    pub start: usize,
    pub end: usize,
}

#[component]
pub fn OfferList(
    /// The items and the selected index.
    choice: RwSignal<(Vec<Offer>, usize)>,
    /// Line and column to anchor the popup to.
    place: Memo<Option<(usize, usize)>>,
    on_take: Callback<Offer>,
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
                    let (offers, at) = choice.get();
                    offers
                        .into_iter()
                        .take(10)
                        .enumerate()
                        .map(|(index, offer)| {
                            let taken = offer.clone();
                            view! {
                                <li
                                    role="option"
                                    aria-selected=(index == at).to_string()
                                    on:pointerdown=move |event| {
                                        event.prevent_default();
                                        on_take.run(taken.clone());
                                    }
                                >
                                    <code>{offer.word}</code>
                                    <span>{offer.note}</span>
                                </li>
                            }
                        })
                        .collect_view()
                }}
            </ul>
        </Show>
    }
}
