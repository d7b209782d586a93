//! Tabs that follow the ARIA pattern: only the selected tab is in the tab order, and the arrow keys
//! move between tabs.

use leptos::prelude::*;
use web_sys::KeyboardEvent;

use super::focus::focus;

/// A row of tabs. The panels themselves belong to the caller and carry the id `panel-<name>`.
#[component]
pub fn Tabs(
    label: &'static str,
    /// Name and label of each tab.
    tabs: Vec<(&'static str, &'static str)>,
    selected: RwSignal<&'static str>,
) -> impl IntoView {
    let names: Vec<&'static str> = tabs.iter().map(|(name, _)| *name).collect();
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
                .map(|(name, text)| {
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
                            {text}
                        </button>
                    }
                })
                .collect_view()}
        </div>
    }
}

/// The panel of a tab near the bottom of the viewport would otherwise open off screen.
fn scroll_panel_into_view(name: &str) -> Option<()> {
    let top =
        document().get_element_by_id(&format!("tab-{name}"))?.get_bounding_client_rect().top();
    let height = window().inner_height().ok()?.as_f64()?;
    // A tab in the bottom 30 % of the viewport moves up to 40 % from the top.
    (top > height * 0.7).then(|| window().scroll_by_with_x_and_y(0.0, top - height * 0.4))
}
