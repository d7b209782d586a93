//! The color theme switch.

use leptos::prelude::*;

use super::button::Button;
use super::preferences::use_stored;

/// Cycles through the system, light and dark themes.
#[component]
pub fn ThemeSwitch() -> impl IntoView {
    let (stored, set_stored) = use_stored("theme");
    let theme = Memo::new(move |_| {
        THEMES.iter().position(|(name, _)| *name == *stored.read()).unwrap_or(0)
    });
    Effect::new(move || {
        let Some(root) = document().document_element() else { return };
        let _ = match THEMES[theme.get()].0 {
            "system" => root.remove_attribute("data-theme"),
            name => root.set_attribute("data-theme", name),
        };
    });
    let label = Signal::derive(move || format!("Theme: {}", THEMES[theme.get()].0));
    let icon = Signal::derive(move || THEMES[theme.get()].1.to_owned());
    let cycle =
        move |()| set_stored.set(THEMES[(theme.get_untracked() + 1) % THEMES.len()].0.to_owned());
    view! { <Button label=label icon=icon icon_only=true class="plain" data_role="theme" on_press=cycle /> }
}

/// Theme names with their icons.
const THEMES: [(&str, &str); 3] = [("system", "system"), ("light", "sun"), ("dark", "moon")];
