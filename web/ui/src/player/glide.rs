//! Playback that reaches a given moment in a given wall-clock time, and pauses there.
//!
//! The gap between two beats of a lesson may be a millisecond or ten seconds, so no constant speed
//! suits them all. A *glide* covers any gap in the same time. It slows down as it arrives, because
//! the events just before the destination are usually the ones worth watching.

use leptos::prelude::*;

use super::Player;
use super::session::Session;

const DEFAULT_GLIDE_MS: f64 = 1_600.0;

/// A glide in progress. `from` and `to` are simulated microseconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Glide {
    from: u64,
    pub(super) to: u64,
    duration_ms: f64,
    elapsed_ms: f64,
}

impl Glide {
    /// Counts a frame, and returns the time at which the playhead should now be.
    pub(super) fn advance(&mut self, frame_ms: f64) -> u64 {
        self.elapsed_ms += frame_ms;
        let remaining_share = (1.0 - self.elapsed_ms / self.duration_ms).max(0.0);
        self.to - ((self.to - self.from) as f64 * remaining_share.powi(2)) as u64
    }
}

impl Player {
    pub fn glide_to(self, micros: u64) {
        self.glide_over(micros, DEFAULT_GLIDE_MS);
    }

    /// Glides to `micros` in `wall_ms`. Jumps instead if that is backward, or if the user prefers
    /// reduced motion. Pausing or seeking ends the glide.
    pub fn glide_over(self, micros: u64, wall_ms: f64) {
        let from = self.read(Session::seek_target).0;
        let to = micros.min(self.read(Session::end).0);
        if to <= from || self.reduced_motion.get_untracked() {
            self.pause();
            self.seek(to);
            return;
        }
        // Unlike `play`, this must not rewind, even if a pending seek is only just leaving the end.
        self.resume();
        self.glide.set_value(Some(Glide { from, to, duration_ms: wall_ms, elapsed_ms: 0.0 }));
    }
}

#[cfg(test)]
mod tests {
    use super::Glide;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn slows_down_and_never_overshoots() {
        let mut glide = Glide { from: 100, to: 500, duration_ms: 1_000.0, elapsed_ms: 0.0 };
        assert_eq!(
            [500.0, 400.0, 400.0].map(|frame_ms| glide.advance(frame_ms) / 10),
            [40, 49, 50]
        );
    }
}
