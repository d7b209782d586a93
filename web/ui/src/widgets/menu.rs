//! A dropdown menu that closes on Escape or loss of focus.

use leptos::html;
use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{FocusEvent, KeyboardEvent};

use super::icon::Icon;

#[component]
pub fn Menu(
    #[prop(into)] label: String,
    #[prop(into)] icon: String,
    /// Shows the label next to the icon.
    #[prop(optional)]
    show_label: bool,
    /// Keeps the items mounted while the menu is closed. Their effects then keep running, and a
    /// style sheet can show them in a row where there is room.
    #[prop(optional)]
    keeps_items: bool,
    children: ChildrenFn,
) -> impl IntoView {
    let open = RwSignal::new(false);
    let node = NodeRef::<html::Div>::new();
    let trigger = NodeRef::<html::Button>::new();
    // The focused item is about to disappear, so the focus returns to the menu's button.
    let close = move || {
        if open.try_get_untracked() == Some(true) {
            open.set(false);
            if let Some(trigger) = trigger.get_untracked() {
                let _ = trigger.focus();
            }
        }
    };
    // The event also fires when the focus moves between the menu's own items.
    let on_focus_out = move |event: FocusEvent| {
        // Removing a focused menu fires the event too, after its signals have been disposed.
        let Some(menu) = node.try_get_untracked() else { return };
        let inside = menu.is_some_and(|element| {
            let next =
                event.related_target().and_then(|target| target.dyn_into::<web_sys::Node>().ok());
            element.contains(next.as_ref())
        });
        if !inside {
            open.set(false);
        }
    };
    let on_keydown = move |event: KeyboardEvent| {
        if event.key() == "Escape" && open.get_untracked() {
            event.stop_propagation();
            close();
        }
    };
    view! {
        // Safari does not focus a clicked button, so the menu itself must be able to take the focus.
        <div class="menu" class:open=open node_ref=node tabindex="-1" on:focusout=on_focus_out
            on:keydown=on_keydown>
            <button
                type="button"
                node_ref=trigger
                class=if show_label { "button plain" } else { "button plain icon" }
                aria-label=label.clone()
                title=label.clone()
                aria-expanded=move || open.get().to_string()
                on:click=move |_| open.update(|open| *open = !*open)
            >
                <Icon name=icon />
                {show_label.then(|| view! { <span class="wide-only">{label.clone()}</span> })}
            </button>
            <Show when=move || keeps_items || open.get()>
                <div class="menu-list" on:click=move |_| close()>{children()}</div>
            </Show>
        </div>
    }
}
