//! Lets a short-lived memo or effect leave the signals that it has read.
//!
//! Leptos removes a subscriber from its sources only when it reruns, and not when it is dropped.
//! Each source then keeps a weak reference, which pins the subscriber's allocation. For example,
//! the SQL panel shows a plan after a query and a trace after a write, so a scenario that
//! alternates between the two would leave a few kilobytes behind with every statement.
//!
//! A subscriber's owner is cleaned up while the subscriber still exists, which is the last chance
//! to unsubscribe it. The rows of a list also leak their owners, and need
//! [`crate::widgets::transient_list`] instead.

use leptos::prelude::on_cleanup;
use leptos::reactive::graph::{Observer, Subscriber};

/// Makes the running memo or reactive closure leave all its sources when its view is removed.
/// Call this on every run, because a rerun also cleans up. Does nothing in untracked code.
pub fn unsubscribe_on_cleanup() {
    if let Some(subscriber) = Observer::get() {
        on_cleanup(move || subscriber.clear_sources(&subscriber));
    }
}
