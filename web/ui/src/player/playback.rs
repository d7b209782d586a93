//! Playback: the animation frame loop, time-sliced look-ahead, seeking and stepping.
//!
//! The simulation shares the browser's main thread with drawing, so it must work in slices of a few
//! milliseconds. Each animation frame first advances the playhead by the elapsed wall-clock time
//! multiplied by the speed: at 1/10×, a frame of 16 ms advances it by 1.6 ms. The frame then spends
//! a small budget on *look-ahead*, which simulates the rest of the run so that the timeline and the
//! results fill in. The loop stops when playback is paused and the run is complete.
//!
//! An endless run has no look-ahead. The playhead itself pushes the live edge forward, and views of
//! the whole run are refreshed for as long as it plays.
//!
//! Three mechanisms keep the page responsive under a heavy run:
//!
//! - Playback is *throttled* when there are too many events to animate individually. Views then
//!   refresh only a few times a second, as the `refresh` module decides.
//! - A slow start-up or seek becomes the session's *pending work*, which look-ahead completes.
//! - The run *halts* before an event that takes so long to simulate that it would freeze the page.
//!
//! These budgets decide only how far the run has been simulated, never what happens in it.

use leptos::prelude::*;
use leptos_use_raf_fn::{Pausable, UseRafFnOptions, use_raf_fn_with_options};
use shardlab_runtime::session::Session;
use std::cell::Cell;

use super::{Player, StageMode, session, speed};
use session::{Duration, Time};

/// Caps the wall-clock time that one frame catches up on.
const MAX_FRAME_DELTA_MS: f64 = 100.0;
/// Per-frame budget for simulating ahead of the playhead.
const LOOKAHEAD_PLAYING_MS: f64 = 5.0;
/// Larger, because a late frame is not noticeable while paused.
const LOOKAHEAD_PAUSED_MS: f64 = 12.0;
/// The look-ahead budget during startup or a seek, when nothing can be shown until it finishes.
const LOOKAHEAD_BLOCKED_MS: f64 = 24.0;
/// A frame of a distant seek that draws nothing fills most of three display frames, and still ends
/// before the 50 ms at which a browser reports a long task.
const LOOKAHEAD_CATCH_UP_MS: f64 = 44.0;
/// The results view is waiting for the run, and only needs to stay responsive.
const LOOKAHEAD_RESULTS_MS: f64 = 40.0;
/// A frame is late if it starts more than this long after the previous one.
const LATE_FRAME_MS: f64 = 25.0;
/// Assumed duration of the first frame, at about 60 Hz.
const FIRST_FRAME_MS: f64 = 16.0;
/// Per-frame budget for advancing the playhead, checked after each step.
const ADVANCE_BUDGET_MS: f64 = 24.0;
/// The number of steps into which one frame's advance is divided. A frame overruns its budget by
/// up to one step.
const ADVANCE_STEPS: u64 = 32;
/// The events simulated between two checks of the wall clock.
const LOOKAHEAD_BATCH_EVENTS: u32 = 100;
/// Interval between updates of views of the whole run, such as the timeline, during look-ahead.
const RUN_REFRESH_MS: f64 = 220.0;
/// Replaces `RUN_REFRESH_MS` during a distant seek or a wait for the evidence. A seek's progress
/// bar still moves on every frame.
const CATCH_UP_REFRESH_MS: f64 = 1_000.0;
/// If the user prefers reduced motion, the playhead jumps at this interval instead of gliding.
const REDUCED_MOTION_STEP_MS: f64 = 500.0;
/// A pending seek with more than this left to simulate is *catching up*.
const CATCH_UP_DISTANCE: Duration = Duration::seconds(1);

thread_local! {
    /// Timestamp of the last frame in which any player looked ahead.
    static LAST_LOOKAHEAD_FRAME_MS: Cell<f64> = const { Cell::new(0.0) };
    /// Looked up once, because the SQL engine reads the clock as it processes rows.
    static PERFORMANCE: Option<web_sys::Performance> = window().performance();
}

/// Bookkeeping of the frame loop. The `_at` fields are wall-clock timestamps in milliseconds.
#[derive(Clone, Copy, Debug, Default)]
pub struct FrameState {
    last_frame_at: Option<f64>,
    /// When views of the whole run were last updated.
    run_refreshed_at: f64,
    /// The current frame has published a `coarse_revision`.
    redraws_picture: bool,
    lookahead_done: bool,
    /// The fraction of a simulated microsecond carried over to the next frame.
    fractional_micros: f64,
    /// Subtracted from the look-ahead budget after late frames.
    lookahead_backoff_ms: f64,
    /// Wall-clock time that has not yet been converted into simulated time.
    pending_ms: f64,
    /// The user has added a statement at the playhead since the playhead last advanced.
    pub(super) has_unpainted_action: bool,
}

impl FrameState {
    /// The picture and the views of the whole run would not fit in one frame, so the latter wait.
    /// The wait is limited, because on a slow device every frame redraws the picture.
    fn is_run_refresh_due(&self, timestamp_ms: f64, interval_ms: f64) -> bool {
        let intervals = if self.redraws_picture { 2.0 } else { 1.0 };
        timestamp_ms - self.run_refreshed_at > intervals * interval_ms
    }

    /// Adds a frame's time to `pending_ms`, and returns whether the frame may simulate it.
    ///
    /// The frame after an action only paints, because the consequences can be slow to simulate: a
    /// restarted replica applies its log again. Two frames in a row are never skipped, so a stream
    /// of actions cannot stall playback.
    fn begin_advance(&mut self, elapsed_ms: f64) -> bool {
        let follows_action = std::mem::take(&mut self.has_unpainted_action);
        let has_waited = self.pending_ms > 0.0;
        self.pending_ms += elapsed_ms;
        has_waited || !follows_action
    }
}

/// Milliseconds since the page was loaded.
#[must_use]
pub fn wall_clock_ms() -> f64 {
    PERFORMANCE.with(|clock| clock.as_ref().map_or(0.0, web_sys::Performance::now))
}

/// While a seek is catching up, the picture is redrawn only every `CATCH_UP_REFRESH_MS`, which
/// leaves most of each frame to the simulation.
fn is_catching_up(session: &Session) -> bool {
    session.seek_target() > session.now() + CATCH_UP_DISTANCE
        && session.startup_progress().is_none()
        && !is_at_memory_pause(session)
}

fn is_at_memory_pause(session: &Session) -> bool {
    session.memory_pause().is_some_and(|pause| session.now() >= pause.at)
}

/// Advances by `micros`, unless the wall clock reaches `deadline_ms` first.
fn advance_in_steps(session: &mut Session, micros: u64, deadline_ms: f64) {
    let mut remaining = micros;
    while remaining > 0 {
        // Look-ahead finishes the seek first. Advancing would push its target away, and in a run
        // that cannot keep up it would do so forever.
        if session.is_endless() && session.has_pending_work() {
            break;
        }
        let step = (micros / ADVANCE_STEPS).max(1).min(remaining);
        let before = session.now();
        session.advance(Duration(step));
        remaining -= step;
        // An endless run that cannot keep up just plays more slowly. Leaving the rest of the step
        // pending would show the progress of a seek that never finishes.
        let has_fallen_behind = before < session.now() && session.now() < session.seek_target();
        if session.is_endless() && has_fallen_behind {
            session.cancel();
        }
        if wall_clock_ms() >= deadline_ms {
            break;
        }
    }
}

impl Player {
    /// Starts the frame loop if it is idle. The loop stops itself when it runs out of work.
    pub fn request_frames(self) {
        self.frame_state.update_value(|state| state.lookahead_done = false);
        if self.animating.try_get_untracked() == Some(false) {
            self.frame_state.update_value(|state| state.last_frame_at = None);
            self.animating.set(true);
        }
    }

    /// Calls [`Self::on_frame`] on every animation frame while `animating` is set.
    pub(super) fn drive_frames(self) {
        let options = UseRafFnOptions::default().immediate(false);
        let Pausable { pause, resume, .. } =
            use_raf_fn_with_options(move |frame| self.on_frame(frame.timestamp), options);
        // Pausing inside the callback would leave a frame requested, and resuming would then start
        // a second loop.
        Effect::new(move || if self.animating.get() { resume() } else { pause() });
    }

    fn on_frame(self, timestamp_ms: f64) {
        let Some(mut state) = self.frame_state.try_get_value() else { return };
        let elapsed = state
            .last_frame_at
            .map_or(FIRST_FRAME_MS, |last| (timestamp_ms - last).clamp(0.0, MAX_FRAME_DELTA_MS));
        state.last_frame_at = Some(timestamp_ms);
        let drawn_revision = self.coarse_revision.get_untracked();
        self.advance_in_frame(&mut state, elapsed);
        state.redraws_picture = self.coarse_revision.get_untracked() != drawn_revision;
        // Stopping at a breakpoint seeks, which asks for more look-ahead in the stored state.
        state.lookahead_done = self.frame_state.get_value().lookahead_done;
        self.look_ahead_in_frame(&mut state, timestamp_ms, elapsed);
        let has_work = self.playing.get_untracked() || !state.lookahead_done;
        self.frame_state.update_value(|stored| *stored = state);
        if !has_work {
            self.animating.set(false);
        }
    }

    /// Converts the frame's wall-clock time into simulated time.
    fn advance_in_frame(self, state: &mut FrameState, elapsed_ms: f64) {
        // Most browsers send no frames to a hidden tab, but they may also just send fewer.
        let is_waiting =
            document().hidden() || self.read(is_catching_up) || self.is_breakpoint_loading();
        if !self.playing.get_untracked() || is_waiting {
            state.pending_ms = 0.0;
            return;
        }
        if !state.begin_advance(elapsed_ms) {
            return;
        }
        if self.reduced_motion.get_untracked() && state.pending_ms < REDUCED_MOTION_STEP_MS {
            return;
        }
        let micros = self.frame_advance(state.pending_ms) + state.fractional_micros;
        state.pending_ms = 0.0;
        state.fractional_micros = micros.fract();
        self.advance(micros as u64);
    }

    /// Chooses the frame's look-ahead budget and spends it.
    fn look_ahead_in_frame(self, state: &mut FrameState, timestamp_ms: f64, elapsed_ms: f64) {
        // While the user waits for results, finishing the run matters more than frame rate.
        let awaits_evidence = self.wants_evidence.get_untracked() && !self.playing.get_untracked();
        let is_animated = self.stage_mode.get_untracked() != StageMode::Results && !awaits_evidence;
        let is_late =
            elapsed_ms > LATE_FRAME_MS && is_animated && self.rendering_throttled.get_untracked();
        // Back off quickly after a late frame, recover slowly, and leave at least 1 ms of budget.
        let adjustment_ms = if is_late { 2.0 } else { -0.05 };
        state.lookahead_backoff_ms =
            (state.lookahead_backoff_ms + adjustment_ms).clamp(0.0, LOOKAHEAD_PLAYING_MS - 1.0);
        let is_growing = self.playing.get_untracked() && self.read(Session::is_endless);
        if state.lookahead_done && !is_growing && !self.read(is_catching_up) {
            return;
        }
        // The budget is for the whole page, so only one player looks ahead per frame. All callbacks
        // of a frame get the same timestamp, and the first player to record it takes the turn.
        // A growing run does not wait, since it seldom has work here but must refresh its views.
        let is_turn_taken = LAST_LOOKAHEAD_FRAME_MS.replace(timestamp_ms) >= timestamp_ms;
        if is_turn_taken && !is_growing {
            return;
        }
        let budget_ms = if !is_animated {
            LOOKAHEAD_RESULTS_MS
        } else if self.playing.get_untracked() {
            LOOKAHEAD_PLAYING_MS - state.lookahead_backoff_ms
        } else {
            LOOKAHEAD_PAUSED_MS
        };
        let refresh_ms = if awaits_evidence || self.read(is_catching_up) {
            CATCH_UP_REFRESH_MS
        } else {
            RUN_REFRESH_MS
        };
        let is_refresh_due = state.is_run_refresh_due(timestamp_ms, refresh_ms);
        state.lookahead_done = self.look_ahead(budget_ms, is_refresh_due);
        if state.lookahead_done && !is_turn_taken {
            // Pass the turn on, or an endless run would starve the other players.
            LAST_LOOKAHEAD_FRAME_MS.set(0.0);
        }
        if is_refresh_due || (state.lookahead_done && !is_growing) {
            state.run_refreshed_at = timestamp_ms;
            self.notify_run_changed();
        }
    }

    /// Simulates ahead for about `budget_ms` of wall-clock time; returns true once nothing is left to
    /// compute. Views of the current state are notified only if startup or a seek was in progress,
    /// or if the time at which the run halts has changed.
    /// During startup or a seek, a fixed budget replaces `budget_ms`.
    fn look_ahead(self, budget_ms: f64, is_refresh_due: bool) -> bool {
        let is_starting_or_seeking = self.read(Session::has_pending_work);
        let budget_ms = if self.read(is_catching_up) && !is_refresh_due {
            LOOKAHEAD_CATCH_UP_MS
        } else if is_starting_or_seeking {
            LOOKAHEAD_BLOCKED_MS
        } else {
            budget_ms
        };
        let deadline = wall_clock_ms() + budget_ms;
        let mut done = false;
        self.mutate_untracked(|session| {
            while !done && wall_clock_ms() < deadline {
                done = session.compute(LOOKAHEAD_BATCH_EVENTS);
            }
        });
        let has_halt_changed = self.read(Session::halted_at) != self.halted_at.get_untracked();
        let skips_picture = self.read(is_catching_up) && !is_refresh_due;
        if (is_starting_or_seeking && !skips_picture) || has_halt_changed {
            // Render in a separate task: drawing a large cluster costs as much as computing it.
            let notify_views = move || {
                // The player may have been disposed before the task runs.
                if self.frame_state.try_get_value().is_some() {
                    self.sync_signals();
                }
            };
            set_timeout(notify_views, std::time::Duration::ZERO);
        } else {
            self.sync_progress();
        }
        self.finish_trace_loading();
        done
    }

    /// Publishes the progress of startup or of a seek, and whatever else the run is waiting for.
    pub(super) fn sync_progress(self) {
        let progress =
            self.read(|session| session.startup_progress().or_else(|| session.seek_progress()));
        if self.progress.get_untracked() != progress {
            self.progress.set(progress);
        }
        let halted = self.read(Session::halted_at);
        if self.halted_at.get_untracked() != halted {
            self.halted_at.set(halted);
        }
        let memory_pause = self.read(Session::memory_pause);
        if self.memory_pause.get_untracked() != memory_pause {
            self.memory_pause.set(memory_pause);
        }
        self.finish_trace_loading();
    }

    /// Advances by `micros` or until the frame budget is spent, so a heavy run slows down instead
    /// of blocking the page. Pauses at the end, a halt, the memory budget or the breakpoint.
    fn advance(self, micros: u64) {
        let deadline = wall_clock_ms() + ADVANCE_BUDGET_MS;
        self.mutate(|session| advance_in_steps(session, micros, deadline));
        if self.stop_at_breakpoint(self.read(Session::now).0) || self.is_breakpoint_loading() {
            return;
        }
        if self.glide.get_value().is_some_and(|glide| self.read(Session::now).0 >= glide.to) {
            self.pause();
        } else if self.is_at_end() {
            if self.breakpoint.read_untracked().is_none() {
                self.request_evidence_unless_edited();
            }
            self.abandon_breakpoint();
            self.pause();
        } else if self.read(Session::is_at_halt) || self.read(is_at_memory_pause) {
            self.pause();
        }
    }

    /// Whether the playhead is at the end of the run. The live edge is not an end.
    #[must_use]
    pub fn is_at_end(self) -> bool {
        self.read(|session| !session.is_endless() && session.now() >= session.end())
    }

    /// Whether playback is following the live edge of an endless run.
    #[must_use]
    pub fn is_live(self) -> bool {
        self.playing.get_untracked()
            && self.read(|session| {
                session.is_endless() && session.is_at_live_edge() && !is_catching_up(session)
            })
    }

    /// Seeks to the end of the run or, if it has none, plays on from its live edge. An example
    /// ends on its evidence, and from there this goes on to the real end.
    pub fn go_to_end(self) {
        let leaves_evidence = self.highlights.read_untracked().is_some() && !self.is_at_end();
        self.seek(self.read(|session| session.end().max(session.seek_target())).0);
        if self.read(Session::is_endless) {
            self.play();
        } else if !leaves_evidence {
            self.request_evidence_unless_edited();
        }
    }

    /// Starts playback, rewinding first if the run has ended.
    pub fn play(self) {
        self.cancel_evidence_request();
        if self.is_at_end() {
            self.seek(0);
        }
        self.resume();
    }

    pub(super) fn resume(self) {
        self.glide.set_value(None);
        self.force_next_refresh();
        self.breakpoint_cursor.set_value(self.read(Session::seek_target).0);
        self.pacer.write_value().continue_from(self.clock.get_untracked());
        self.playing.set(true);
        self.request_frames();
    }

    /// Starts playback, unless the session has pending work.
    pub fn play_if_ready(self) {
        if !self.read(Session::has_pending_work) {
            self.play();
        }
    }

    pub fn pause(self) {
        self.glide.set_value(None);
        self.playing.set(false);
        // Bring throttled views up to date. The next frame does so for views of the whole run.
        self.sync_signals();
        self.request_frames();
    }

    pub fn toggle_playback(self) {
        if self.playing.get_untracked() { self.pause() } else { self.play() }
    }

    /// Moves the playhead to `micros`, or to the end of the run if that is earlier. An endless run
    /// is simulated as far as necessary.
    pub fn seek(self, micros: u64) {
        if self.glide.get_value().is_some() {
            self.pause();
        }
        self.cancel_evidence_request();
        self.pacer.write_value().continue_from(micros);
        self.breakpoint_cursor.set_value(micros);
        self.mutate(|session| {
            let end = if session.is_endless() { Time::NEVER } else { session.end() };
            session.seek(Time(micros.min(end.0)));
        });
        self.request_frames();
    }

    pub fn step_event(self) {
        self.step(Session::step_event);
    }

    /// Steps to the next send or delivery.
    pub fn step_message(self) {
        self.step(Session::step_message);
    }

    pub fn step_back(self) {
        self.step(Session::step_back);
    }

    fn step<T>(self, step: impl FnOnce(&mut Session) -> T) {
        self.pause();
        self.mutate(|session| {
            step(session);
        });
        self.request_frames();
    }

    /// Moves `steps` entries up or down the list of speeds.
    pub fn adjust_speed(self, steps: isize) {
        let next = self
            .speed_index
            .get_untracked()
            .saturating_add_signed(steps)
            .min(speed::SPEEDS.len() - 1);
        self.set_speed(next);
    }

    /// Switches to the constant speed `SPEEDS[index]`.
    pub fn set_speed(self, index: usize) {
        self.speed_index.set(index);
        self.auto_speed.set(false);
    }
}

#[cfg(test)]
mod tests {
    use super::FrameState;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn views_of_the_run_avoid_the_frame_of_the_picture_but_do_not_starve() {
        let busy = FrameState { redraws_picture: true, ..FrameState::default() };
        assert!(FrameState::default().is_run_refresh_due(230.0, 220.0));
        assert!(!busy.is_run_refresh_due(230.0, 220.0));
        assert!(busy.is_run_refresh_due(450.0, 220.0));
    }

    #[wasm_bindgen_test]
    fn actions_delay_playback_by_only_one_frame() {
        let mut state = FrameState { has_unpainted_action: true, ..FrameState::default() };
        assert!(!state.begin_advance(16.0));
        state.has_unpainted_action = true;
        assert!(state.begin_advance(16.0));
        assert_eq!(state.pending_ms as u64, 32, "the skipped frame's time is kept");
    }
}
