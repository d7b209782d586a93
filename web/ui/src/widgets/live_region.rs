//! An ARIA live region that narrates the run.

use leptos::prelude::*;
use std::time::Duration;

/// Announces a message at once, then waits two seconds and announces only the latest one since.
#[component]
pub fn LiveRegion(#[prop(into)] announcement: Signal<String>) -> impl IntoView {
    let announced = RwSignal::new(String::new());
    let cooling_down = StoredValue::new(false);
    Effect::new(move || {
        let message = announcement.get();
        if message.is_empty() || cooling_down.get_value() {
            return;
        }
        cooling_down.set_value(true);
        announced.set(message);
        set_timeout(
            move || {
                cooling_down.try_set_value(false);
                if let (Some(newest), Some(previous)) =
                    (announcement.try_get_untracked(), announced.try_get_untracked())
                    && newest != previous
                {
                    announced.set(newest);
                }
            },
            Duration::from_millis(2000),
        );
    });
    view! { <div class="visually-hidden" role="log" aria-live="polite" data-role="narration">{move || announced.get()}</div> }
}
