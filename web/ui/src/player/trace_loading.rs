//! Repeats the queries that asked for evicted trace events.
//!
//! The trace is a cache. A query for an evicted event finds nothing, and the session records the
//! miss. The player then sets `loading_trace`, which wakes the frame loop to replay that part of
//! the run. When the replay is done, all revision signals fire and the views ask again.
//!
//! A view must therefore read old events in a memo that tracks one of those signals.

use leptos::prelude::*;

use super::Player;
use super::session::Session;

/// Runs a query, and sets `loading_trace` if events have to be replayed for it.
pub(super) fn query_session<T>(
    session: StoredValue<Session, LocalStorage>,
    loading_trace: RwSignal<bool>,
    query: impl FnOnce(&Session) -> T,
) -> T {
    let result = session.with_value(query);
    report_miss(session, loading_trace);
    result
}

/// Not generic, so that the page's hundreds of queries share one copy.
fn report_miss(session: StoredValue<Session, LocalStorage>, loading_trace: RwSignal<bool>) {
    if session.with_value(Session::is_loading_trace) && !loading_trace.get_untracked() {
        loading_trace.set(true);
    }
}

impl Player {
    /// Tracks whether events are missing because their replay did not fit in memory.
    #[must_use]
    pub fn is_trace_refused(self) -> bool {
        self.coarse_revision.track();
        self.read(Session::is_trace_refused)
    }

    pub(super) fn wake_on_trace_miss(self) {
        Effect::new(move || {
            if self.loading_trace.get() {
                self.request_frames();
            }
        });
    }

    /// Refreshes all views if the events that they were waiting for have arrived.
    pub(super) fn finish_trace_loading(self) {
        // A pending seek drops the misses as it moves on, so asking again would only slow it down.
        let is_busy = |session: &Session| session.is_loading_trace() || session.has_pending_work();
        if self.loading_trace.get_untracked() && !self.read(is_busy) {
            self.loading_trace.set(false);
            self.publish_revision_now();
            self.notify_run_changed();
        }
    }
}
