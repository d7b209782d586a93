//! An ARIA live region that narrates the run to screen readers.

use leptos::prelude::*;
use std::time::Duration;

/// A run produces messages faster than they can be spoken.
const COOLDOWN: Duration = Duration::from_secs(2);

/// Announces a message at once, then waits for `COOLDOWN` and announces only the latest one since.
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
                // The component may be gone by now, hence the `try_` methods.
                cooling_down.try_set_value(false);
                if let (Some(newest), Some(previous)) =
                    (announcement.try_get_untracked(), announced.try_get_untracked())
                    && newest != previous
                {
                    announced.set(newest);
                }
            },
            COOLDOWN,
        );
    });
    view! {
        <div class="visually-hidden" role="log" aria-live="polite" data-role="narration">
            {move || announced.get()}
        </div>
    }
}
