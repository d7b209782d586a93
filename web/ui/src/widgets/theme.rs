//! The color theme switch. It sets `data-theme` on the root element, by which the style sheet picks
//! its colors; without the attribute, the system's preference applies.

use leptos::prelude::*;

use super::button::Button;
use super::preferences::{Preference, use_preference};

/// Cycles through the system, light and dark themes.
#[component]
pub fn ThemeSwitch(#[prop(optional)] icon_only: bool) -> impl IntoView {
    let Preference { value: stored, set_value: set_stored } = use_preference("theme");
    let theme_index = Memo::new(move |_| {
        THEMES.iter().position(|theme| theme.name == *stored.read()).unwrap_or(0)
    });
    Effect::new(move || {
        let Some(root) = document().document_element() else { return };
        let _ = match THEMES[theme_index.get()].name {
            "system" => root.remove_attribute("data-theme"),
            name => root.set_attribute("data-theme", name),
        };
    });
    let label = Signal::derive(move || format!("Theme: {}", THEMES[theme_index.get()].name));
    let icon = Signal::derive(move || THEMES[theme_index.get()].icon.to_owned());
    let cycle = move |()| {
        set_stored.set(THEMES[(theme_index.get_untracked() + 1) % THEMES.len()].name.to_owned());
    };
    view! { <Button label icon icon_only class="plain" data_role="theme" on_press=cycle /> }
}

struct Theme {
    name: &'static str,
    icon: &'static str,
}

const THEMES: [Theme; 3] = [
    Theme { name: "system", icon: "system" },
    Theme { name: "light", icon: "sun" },
    Theme { name: "dark", icon: "moon" },
];
