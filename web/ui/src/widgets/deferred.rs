//! Deferred rendering, to break up long main-thread tasks.

use leptos::prelude::*;
use std::time::Duration;

/// Renders its children after yielding to the event loop.
#[component]
pub fn Deferred(children: ChildrenFn) -> impl IntoView {
    let ready = RwSignal::new(false);
    set_timeout(move || _ = ready.try_set(true), Duration::ZERO);
    view! { <Show when=move || ready.get()>{children()}</Show> }
}
