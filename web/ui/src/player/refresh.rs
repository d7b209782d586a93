//! Decides how often views learn that the simulated state has changed.
//!
//! Redrawing every view on every frame is too slow for a busy run. During playback, a *refresh*
//! therefore falls due only every `REFRESH_MS`. Each refresh measures the rate of events, which
//! decides whether rendering is *throttled*. The two revision signals then update as follows:
//!
//! | playback  | `revision` (the stage) | `coarse_revision` (labels and tables) |
//! | --------- | ---------------------- | ------------------------------------- |
//! | paused    | at every change        | at every change                       |
//! | normal    | at every change        | at each refresh                       |
//! | throttled | at each refresh        | less often, and between two refreshes |

use leptos::prelude::*;

use super::playback::wall_clock_ms;
use super::session::{Duration, Session};
use super::{Player, speed};

/// The wall-clock interval between refreshes during playback.
const REFRESH_MS: f64 = 120.0;
/// The least interval between updates of labels and tables while rendering is throttled.
const THROTTLED_COARSE_REFRESH_MS: f64 = 2.5 * REFRESH_MS;
/// Such an update waits this long after a refresh, because both would not fit in one frame.
const COARSE_REFRESH_DELAY_MS: f64 = REFRESH_MS / 3.0;
/// If frames are so slow that each has a refresh, that wait would never end, so it is limited.
const MAX_COARSE_REFRESH_MS: f64 = 1000.0;
/// A view that scans recent events follows a longer run only coarsely while it plays.
const MAX_UNSAMPLED_EVENTS: u32 = 30_000;

/// The state of the rate limits. The `_at` fields are wall-clock timestamps in milliseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RefreshState {
    refreshed_at: f64,
    /// Position in the trace at the last refresh, used to measure the event rate.
    refreshed_seq: u32,
    /// No refresh has happened since playback started.
    just_started: bool,
    /// When `poll_coarse_refresh` last allowed an update of labels and tables.
    coarse_refreshed_at: f64,
}

impl RefreshState {
    fn is_coarse_refresh_due(&self, now: f64) -> bool {
        let elapsed = now - self.coarse_refreshed_at;
        let is_between_refreshes = now - self.refreshed_at > COARSE_REFRESH_DELAY_MS;
        (elapsed > THROTTLED_COARSE_REFRESH_MS && is_between_refreshes)
            || elapsed > MAX_COARSE_REFRESH_MS
    }
}

impl Player {
    /// Tracks `revision`, but only `coarse_revision` while a long run plays.
    ///
    /// This is for views that scan thousands of recent events. Throttling does not protect them,
    /// because it depends on the rate of events, and even a slow run accumulates a long trace.
    pub fn track_sampled(self) {
        self.text.track();
        if self.playing.get() && self.read(Session::event_count) > MAX_UNSAMPLED_EVENTS {
            self.coarse_revision.track();
        } else {
            self.revision.track();
        }
    }

    /// Makes a refresh due as playback starts, so that a busy run is throttled from the outset.
    pub(super) fn force_next_refresh(self) {
        self.refresh_state.update_value(|state| state.just_started = true);
    }

    /// Publishes the session's `revision` to the signals whose rate limits allow it.
    pub(super) fn publish_revision(self, revision: u64) {
        // This poll comes first, because it may switch throttling on or off.
        let is_refresh_due = self.poll_refresh();
        let is_throttled = self.rendering_throttled.get_untracked();
        let is_stage_due = is_refresh_due || !is_throttled;
        if is_stage_due && self.revision.get_untracked() != revision {
            self.revision.set(revision);
        }
        let is_coarse_due = if is_throttled { self.poll_coarse_refresh() } else { is_refresh_due };
        if is_coarse_due && self.coarse_revision.get_untracked() != revision {
            self.coarse_revision.set(revision);
        }
    }

    /// Publishes the session's `revision` regardless of the rate limits.
    pub(super) fn publish_revision_now(self) {
        let revision = self.read(Session::revision);
        self.revision.set(revision);
        self.coarse_revision.set(revision);
    }

    /// Returns whether a refresh is due. If so, records it and re-evaluates `rendering_throttled`.
    fn poll_refresh(self) -> bool {
        let now = wall_clock_ms();
        let Some(state) = self.refresh_state.try_get_value() else { return false };
        let (playing, elapsed) = (self.playing.get_untracked(), now - state.refreshed_at);
        let is_due = !playing || state.just_started || elapsed > REFRESH_MS;
        if !is_due {
            return false;
        }
        let (seq, node_count) =
            self.read(|session| (session.seq_after(session.now()), session.node_count()));
        let (events, millis) = if state.just_started {
            // There is no past interval to measure, so count the events that look-ahead has
            // computed for the coming one. At the live edge there are none.
            let speed = speed::SPEEDS[self.speed_index.get_untracked()];
            let interval = Duration((REFRESH_MS * 1000.0 * speed) as u64);
            let seq_at_next_refresh =
                self.read(|session| session.seq_after(session.now() + interval));
            (seq_at_next_refresh.saturating_sub(seq), REFRESH_MS)
        } else {
            // A backward seek counts as no events.
            (seq.saturating_sub(state.refreshed_seq), elapsed.max(1.0))
        };
        let events_per_second = f64::from(events) * 1000.0 / millis;
        let was_throttled = self.rendering_throttled.get_untracked();
        let throttled =
            playing && speed::should_throttle(was_throttled, events_per_second, node_count);
        if throttled != was_throttled {
            self.rendering_throttled.set(throttled);
        }
        self.refresh_state.update_value(|state| {
            state.refreshed_at = now;
            state.refreshed_seq = seq;
            state.just_started = false;
        });
        true
    }

    /// Returns whether labels and tables are due for an update while throttled. If so, records it.
    fn poll_coarse_refresh(self) -> bool {
        let now = wall_clock_ms();
        let Some(state) = self.refresh_state.try_get_value() else { return false };
        let is_due = state.is_coarse_refresh_due(now);
        if is_due {
            self.refresh_state.update_value(|state| state.coarse_refreshed_at = now);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn labels_update_even_if_every_frame_has_a_refresh() {
        let is_due_during_refresh = |now: f64| {
            RefreshState { refreshed_at: now, ..RefreshState::default() }.is_coarse_refresh_due(now)
        };
        assert!(!is_due_during_refresh(THROTTLED_COARSE_REFRESH_MS + 1.0));
        assert!(is_due_during_refresh(MAX_COARSE_REFRESH_MS + 1.0));
    }
}
