//! A collapsible section whose state persists in local storage.

use leptos::prelude::*;

use super::preferences::{Preference, use_preference};

#[component]
pub fn Collapsible(
    /// Local storage key.
    name: &'static str,
    #[prop(into)] title: Signal<String>,
    /// Shown to the right of the title.
    #[prop(into, optional)]
    note: Signal<String>,
    /// Applies when no state is stored.
    #[prop(default = true)]
    open: bool,
    children: ChildrenFn,
) -> impl IntoView {
    let Preference { value: state, set_value: set_state } = use_preference(&format!("fold.{name}"));
    let open = Memo::new(move |_| {
        state.with(|state| if state.is_empty() { open } else { state == "open" })
    });
    let toggle =
        move |_| set_state.set(if open.get_untracked() { "closed" } else { "open" }.to_owned());
    view! {
        <section class="collapsible" data-role=format!("section-{name}")>
            <h2 class="collapsible-head">
                <button type="button" aria-expanded=move || open.get().to_string() on:click=toggle>
                    <svg class="collapsible-arrow" class:open=move || open.get()
                        viewBox="0 0 16 16" aria-hidden="true">
                        <path d="M6 4l4 4-4 4"></path>
                    </svg>
                    <span class="collapsible-title">{move || title.get()}</span>
                    <span class="collapsible-note">{move || note.get()}</span>
                </button>
            </h2>
            <Show when=move || open.get()>
                <div class="collapsible-body">{untrack(|| children())}</div>
            </Show>
        </section>
    }
}
