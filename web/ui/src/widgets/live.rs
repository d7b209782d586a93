//! An ARIA live region that narrates the run.

use leptos::prelude::*;
use std::time::Duration;

/// Throttles announcements over two seconds, keeping only the latest.
#[component]
pub fn LiveRegion(#[prop(into)] said: Signal<String>) -> impl IntoView {
    let heard = RwSignal::new(String::new());
    let waiting = StoredValue::new(false);
    Effect::new(move || {
        let now = said.get();
        if now.is_empty() || waiting.get_value() {
            return;
        }
        waiting.set_value(true);
        heard.set(now);
        set_timeout(
            move || {
                waiting.try_set_value(false);
                if let (Some(newest), Some(before)) =
                    (said.try_get_untracked(), heard.try_get_untracked())
                    && newest != before
                {
                    heard.set(newest);
                }
            },
            Duration::from_millis(2000),
        );
    });
    view! { <div class="hidden-words" role="log" aria-live="polite" data-role="narration">{move || heard.get()}</div> }
}
