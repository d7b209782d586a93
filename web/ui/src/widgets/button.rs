//! A button with an optional icon and shortcut hint.

use leptos::prelude::*;

use super::icon::Icon;

#[component]
pub fn Button(
    #[prop(into)] label: Signal<String>,
    #[prop(into, optional)] icon: Option<Signal<String>>,
    /// Shows only the icon; the label remains available to screen readers.
    #[prop(optional)]
    icon_only: bool,
    /// Extra CSS classes: `main` (the primary action), `plain` (no border or fill), `small`.
    #[prop(into, optional)]
    class: String,
    /// Keyboard shortcut to advertise; the caller binds it.
    #[prop(into, optional)]
    shortcut: String,
    /// The `data-role` attribute, for tests and styles.
    #[prop(into, optional)]
    data_role: String,
    #[prop(optional)] id: Option<&'static str>,
    #[prop(into, optional)] disabled: Signal<bool>,
    /// State of a toggle button.
    #[prop(into, optional)]
    pressed: Option<Signal<bool>>,
    #[prop(into)] on_press: Callback<()>,
) -> impl IntoView {
    let hint = shortcut.clone();
    let title =
        move || if hint.is_empty() { label.get() } else { format!("{} ({hint})", label.get()) };
    let class = format!("button {class}{}", if icon_only { " icon" } else { "" });
    view! {
        <button
            type="button"
            class=class
            id=id
            title=title
            data-role=data_role
            aria-label=move || icon_only.then(|| label.get())
            aria-keyshortcuts=(!shortcut.is_empty()).then_some(shortcut)
            aria-pressed=move || pressed.map(|state| state.get().to_string())
            disabled=move || disabled.get()
            on:click=move |_| on_press.run(())
        >
            {icon.map(|name| view! { <Icon name=name /> })}
            {(!icon_only).then(|| view! { <span>{move || label.get()}</span> })}
        </button>
    }
}
