//! A part of a page that is built in a task of its own, so that the whole does not hold the thread at a stretch.

use leptos::prelude::*;
use std::time::Duration;

/// Its children, as soon as the browser has had its turn.
#[component]
pub fn Later(
    /// What is built then.
    children: ChildrenFn,
) -> impl IntoView {
    let due = RwSignal::new(false);
    set_timeout(move || _ = due.try_set(true), Duration::ZERO);
    view! { <Show when=move || due.get()>{children()}</Show> }
}
