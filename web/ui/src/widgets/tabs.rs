//! Tabs that follow the ARIA pattern: only the selected tab is in the tab order, and the arrow keys
//! move between tabs.

use leptos::prelude::*;
use web_sys::KeyboardEvent;

use super::focus::focus;

/// One tab of a [`Tabs`] row.
#[derive(Clone, Copy, Debug)]
pub struct Tab {
    /// Identifies the tab in the selection and in element IDs.
    pub name: &'static str,
    pub title: &'static str,
}

/// A row of tabs. The panels themselves belong to the caller and carry the id `panel-<name>`.
#[component]
pub fn Tabs(
    label: &'static str,
    tabs: Vec<Tab>,
    selected: RwSignal<&'static str>,
) -> impl IntoView {
    let names: Vec<&'static str> = tabs.iter().map(|tab| tab.name).collect();
    let on_keydown = move |event: KeyboardEvent| {
        let count = names.len();
        let Some(index) = names.iter().position(|name| *name == selected.get_untracked()) else {
            return;
        };
        let next = match event.key().as_str() {
            "ArrowLeft" => (index + count - 1) % count,
            "ArrowRight" => (index + 1) % count,
            "Home" => 0,
            "End" => count - 1,
            _ => return,
        };
        event.prevent_default();
        event.stop_propagation();
        selected.set(names[next]);
        focus(&format!("tab-{}", names[next]));
    };
    view! {
        <div class="tabs" role="tablist" aria-label=label on:keydown=on_keydown>
            {tabs
                .into_iter()
                .map(|Tab { name, title }| {
                    view! {
                        <button
                            type="button"
                            role="tab"
                            id=format!("tab-{name}")
                            class="tab"
                            aria-controls=format!("panel-{name}")
                            aria-selected=move || (selected.get() == name).to_string()
                            tabindex=move || if selected.get() == name { "0" } else { "-1" }
                            on:click=move |_| { selected.set(name); scroll_panel_into_view(name); }
                        >
                            {title}
                        </button>
                    }
                })
                .collect_view()}
        </div>
    }
}

/// The panel of a tab near the bottom of the viewport would otherwise open off screen.
fn scroll_panel_into_view(name: &str) {
    let Some(tab) = document().get_element_by_id(&format!("tab-{name}")) else { return };
    let Some(height) = window().inner_height().ok().and_then(|height| height.as_f64()) else {
        return;
    };
    // A tab in the bottom 30 % of the viewport moves up to 40 % from the top.
    let top = tab.get_bounding_client_rect().top();
    if top > height * 0.7 {
        window().scroll_by_with_x_and_y(0.0, top - height * 0.4);
    }
}
