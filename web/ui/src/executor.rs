//! Ties Leptos tasks to their reactive owner.
//!
//! Leptos disposes the signals of a removed subtree at once, but drops its render effects one
//! nesting level per task. A nested effect that was already scheduled therefore runs once more,
//! reads a disposed signal and panics. Playback makes this common: one clock tick both removes a
//! component and schedules its effects.
//!
//! A task that must outlive its component uses `wasm_bindgen_futures::spawn_local` directly.

use any_spawner::{CustomExecutor, Executor, PinnedFuture, PinnedLocalFuture};
use leptos::prelude::on_cleanup;

/// Makes Leptos cancel each task when its owner is cleaned up. Call before mounting; later calls
/// have no effect.
pub fn init() {
    let _ = Executor::init_custom_executor(CancelOnCleanup);
}

struct CancelOnCleanup;

impl CustomExecutor for CancelOnCleanup {
    fn spawn(&self, task: PinnedFuture<()>) {
        self.spawn_local(task);
    }

    fn spawn_local(&self, task: PinnedLocalFuture<()>) {
        let (task, handle) = futures::future::abortable(task);
        on_cleanup(move || handle.abort());
        wasm_bindgen_futures::spawn_local(async {
            // The only error is the abort above, which is a normal way for a task to end.
            let _ = task.await;
        });
    }

    /// The browser's event loop polls the tasks.
    fn poll_local(&self) {}
}
