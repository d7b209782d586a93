//! The non-modal shortcut panel, and keyboard handling for controls that are drawn in SVG.

use leptos::prelude::*;
use web_sys::KeyboardEvent;

use super::icon::Icon;

/// One entry of the shortcut panel.
#[derive(Clone, Copy, Debug)]
pub struct Shortcut {
    /// Separated by spaces, as in `Home End`.
    keys: &'static str,
    description: &'static str,
}

impl Shortcut {
    #[must_use]
    pub const fn new(keys: &'static str, description: &'static str) -> Self {
        Self { keys, description }
    }
}

/// Lists the shortcuts while `open` is set. The caller binds their keys.
#[component]
pub fn ShortcutHelp(open: RwSignal<bool>, shortcuts: Vec<Shortcut>) -> impl IntoView {
    view! {
        <Show when=move || open.get()>
            <aside class="shortcuts" aria-label="Keyboard shortcuts" data-role="shortcuts">
                <div class="shortcuts-head">
                    <h2>"Keyboard shortcuts"</h2>
                    <button
                        type="button"
                        class="button plain icon small"
                        aria-label="Close keyboard shortcuts"
                        on:click=move |_| open.set(false)
                    >
                        <Icon name="cross" />
                    </button>
                </div>
                <dl>{shortcuts.iter().copied().map(shortcut_row).collect_view()}</dl>
            </aside>
        </Show>
    }
}

fn shortcut_row(Shortcut { keys, description }: Shortcut) -> impl IntoView {
    let key_caps = keys.split(' ').map(|key_name| view! { <kbd>{key_name}</kbd> " " });
    view! { <div><dt>{key_caps.collect_view()}</dt><dd>{description}</dd></div> }
}

/// Whether the key presses a button, as Enter and Space do. If so, the event is consumed, so that
/// it neither scrolls the page nor triggers a shortcut.
pub fn consume_press(event: &KeyboardEvent) -> bool {
    let is_press = matches!(event.key().as_str(), "Enter" | " ");
    if is_press {
        event.prevent_default();
        event.stop_propagation();
    }
    is_press
}

/// Maps a navigation key to an index below `count` and consumes the event. Page Up and Page Down
/// move by a tenth of `count`. As on a slider, the upward keys increase the index.
///
/// Returns `None` if the index stays the same, as at either end, so that a caller that toggles the
/// selection does not clear it.
pub fn navigate_index(
    event: &KeyboardEvent,
    current: Option<usize>,
    count: usize,
) -> Option<usize> {
    let (last, page) = (count.checked_sub(1)?, (count / 10).max(1));
    let forward = |step: usize| current.map_or(0, |current| (current + step).min(last));
    let back = |step: usize| current.map_or(last, |current| current.saturating_sub(step));
    let next = match event.key().as_str() {
        "ArrowRight" | "ArrowUp" => forward(1),
        "ArrowLeft" | "ArrowDown" => back(1),
        "PageUp" => forward(page),
        "PageDown" => back(page),
        "Home" => 0,
        "End" => last,
        _ => return None,
    };
    event.prevent_default();
    event.stop_propagation();
    (current != Some(next)).then_some(next)
}
