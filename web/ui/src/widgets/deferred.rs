//! Deferred rendering, to break up long main-thread tasks.

use leptos::prelude::*;
use std::time::Duration;

/// Renders its children after yielding to the event loop.
#[component]
pub fn Deferred(children: ChildrenFn) -> impl IntoView {
    let ready = RwSignal::new(false);
    // The component may be gone before the timer fires, hence `try_set`.
    let reveal = move || {
        ready.try_set(true);
    };
    set_timeout(reveal, Duration::ZERO);
    view! { <Show when=move || ready.get()>{children()}</Show> }
}
