//! Playback: the animation frame loop, time-sliced look-ahead, seeking and stepping.
//!
//! The simulation shares the browser's main thread with drawing, so it must work in slices of a few
//! milliseconds. Each animation frame first advances the playhead by the elapsed wall-clock time
//! multiplied by the speed: at 1/10×, a frame of 16 ms advances it by 1.6 ms. The frame then spends
//! a small budget on *look-ahead*, which simulates the rest of the run so that the timeline and the
//! results fill in. The loop stops when playback is paused and the run is complete.
//!
//! Three mechanisms keep the page responsive under a heavy run:
//!
//! - Playback is *throttled* when there are too many events to animate individually. Views then
//!   refresh only a few times a second.
//! - A slow start-up or seek becomes the session's *pending work*, which look-ahead completes.
//! - The run *halts* before an event that takes so long to simulate that it would freeze the page.
//!
//! These budgets decide only how far the run has been simulated, never what happens in it.

use leptos::prelude::*;
use leptos_use_raf_fn::{Pausable, UseRafFnOptions, use_raf_fn_with_options};
use shardlab_runtime::session::{EventView, Session};
use std::cell::Cell;
use std::sync::Arc;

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
/// The results view is waiting for the run, and only needs to stay responsive.
const LOOKAHEAD_RESULTS_MS: f64 = 40.0;
/// A frame is late if it starts more than this long after the previous one.
const LATE_FRAME_MS: f64 = 25.0;
/// Assumed duration of the first frame, at about 60 Hz.
const FIRST_FRAME_MS: f64 = 16.0;
/// Per-frame budget for advancing the playhead, checked after each step.
const ADVANCE_BUDGET_MS: f64 = 24.0;
/// The number of steps into which one frame's advance is divided.
const ADVANCE_STEPS: u64 = 8;
/// The events simulated between two checks of the wall clock.
const LOOKAHEAD_BATCH_EVENTS: u32 = 100;
/// The events read from the trace at a time while searching for a breakpoint.
const BREAKPOINT_BATCH_EVENTS: u32 = 512;
/// Interval between updates of views of the whole run, such as the timeline, during look-ahead.
const RUN_REFRESH_MS: f64 = 220.0;
/// If the user prefers reduced motion, the playhead jumps at this interval instead of gliding.
const REDUCED_MOTION_STEP_MS: f64 = 500.0;
/// Interval between updates of rate-limited views of the current state during playback.
const REFRESH_MS: f64 = 120.0;

thread_local! {
    /// Timestamp of the last frame in which any player looked ahead.
    static LAST_LOOKAHEAD_FRAME_MS: Cell<f64> = const { Cell::new(0.0) };
}

type EventPredicate = dyn Fn(&Session, &EventView) -> bool + Send + Sync;

/// Pauses playback at the first trace event that satisfies a predicate.
#[derive(Clone)]
pub struct Breakpoint {
    /// Shown to the user if the run ends without a match.
    description: String,
    predicate: Arc<EventPredicate>,
    /// Whether the matching event becomes the selection.
    selects_event: bool,
}

/// Bookkeeping of the frame loop. The `_at` fields are wall-clock timestamps in milliseconds.
#[derive(Clone, Copy, Debug, Default)]
pub struct FrameState {
    last_frame_at: Option<f64>,
    /// When views of the whole run were last updated.
    run_refreshed_at: f64,
    lookahead_done: bool,
    /// The fraction of a simulated microsecond carried over to the next frame.
    fractional_micros: f64,
    /// When the stage and other views of the current state were last updated.
    refreshed_at: f64,
    /// Position in the trace at the last refresh, used to measure the event rate.
    refreshed_seq: u32,
    /// No refresh has happened since playback started.
    just_started: bool,
    /// When `poll_coarse_refresh` last allowed an update of labels and tables.
    coarse_refreshed_at: f64,
    /// Another player drives the clock.
    is_follower: bool,
    /// Subtracted from the look-ahead budget after late frames.
    lookahead_backoff_ms: f64,
    /// Wall-clock time that has not yet been converted into simulated time.
    pending_ms: f64,
}

/// Milliseconds since the page was loaded.
#[must_use]
pub fn wall_clock_ms() -> f64 {
    window().performance().map_or(0.0, |performance| performance.now())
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

    /// Whether a refresh is due: always while paused or as playback starts, otherwise every
    /// `REFRESH_MS`. Each refresh also re-evaluates `rendering_throttled`.
    pub(crate) fn poll_refresh(self) -> bool {
        let now = wall_clock_ms();
        let Some(state) = self.frame_state.try_get_value() else { return false };
        let (playing, elapsed) = (self.playing.get_untracked(), now - state.refreshed_at);
        if playing && elapsed <= REFRESH_MS && !state.just_started {
            return false;
        }
        let (seq, node_count) =
            self.read(|session| (session.seq_after(session.now()), session.node_count()));
        // Playback has only just started, so count the coming events that look-ahead has computed.
        let (events, millis) = if state.just_started {
            let speed = speed::SPEEDS[self.speed_index.get_untracked()];
            let interval = Duration((REFRESH_MS * 1000.0 * speed) as u64);
            let seq_at_next_refresh =
                self.read(|session| session.seq_after(session.now() + interval));
            (seq_at_next_refresh - seq, REFRESH_MS)
        } else {
            (seq.saturating_sub(state.refreshed_seq), elapsed.max(1.0))
        };
        let rate = f64::from(events) * 1000.0 / millis;
        let was_throttled = self.rendering_throttled.get_untracked();
        let throttled = playing && speed::should_throttle(was_throttled, rate, node_count);
        if throttled != was_throttled {
            self.rendering_throttled.set(throttled);
        }
        self.frame_state.update_value(|state| {
            state.refreshed_at = now;
            state.refreshed_seq = seq;
            state.just_started = false;
        });
        true
    }

    /// Whether textual views are due for an update in throttled mode. They update less often than
    /// the stage and never right after it, because both updates would not fit in one frame.
    pub(crate) fn poll_coarse_refresh(self) -> bool {
        let now = wall_clock_ms();
        let Some(state) = self.frame_state.try_get_value() else { return false };
        let is_due = now - state.coarse_refreshed_at > 2.5 * REFRESH_MS
            && now - state.refreshed_at > REFRESH_MS / 3.0;
        if is_due {
            self.frame_state.update_value(|state| state.coarse_refreshed_at = now);
        }
        is_due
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
        self.advance_in_frame(&mut state, elapsed);
        self.look_ahead_in_frame(&mut state, timestamp_ms, elapsed);
        let has_work = self.playing.get_untracked() || !state.lookahead_done;
        // Write back only these fields: a refresh during this frame may have changed the others.
        self.frame_state.update_value(|stored| {
            stored.last_frame_at = state.last_frame_at;
            stored.run_refreshed_at = state.run_refreshed_at;
            stored.lookahead_done = state.lookahead_done;
            stored.fractional_micros = state.fractional_micros;
            stored.lookahead_backoff_ms = state.lookahead_backoff_ms;
            stored.pending_ms = state.pending_ms;
        });
        if !has_work {
            self.animating.set(false);
        }
    }

    /// Converts the frame's wall-clock time into simulated time, if this player drives the clock.
    fn advance_in_frame(self, state: &mut FrameState, elapsed_ms: f64) {
        if !self.playing.get_untracked() || state.is_follower {
            state.pending_ms = 0.0;
            return;
        }
        state.pending_ms += elapsed_ms;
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
        // In the results view, finishing the run matters more than frame rate.
        let is_animated = self.stage_mode.get_untracked() != StageMode::Results;
        let is_late =
            elapsed_ms > LATE_FRAME_MS && is_animated && self.rendering_throttled.get_untracked();
        // Back off quickly after a late frame, recover slowly, and leave at least 1 ms of budget.
        let adjustment_ms = if is_late { 2.0 } else { -0.05 };
        state.lookahead_backoff_ms =
            (state.lookahead_backoff_ms + adjustment_ms).clamp(0.0, LOOKAHEAD_PLAYING_MS - 1.0);
        // Only one player on the page looks ahead per frame.
        if state.lookahead_done || LAST_LOOKAHEAD_FRAME_MS.replace(timestamp_ms) >= timestamp_ms {
            return;
        }
        let budget_ms = if !is_animated {
            LOOKAHEAD_RESULTS_MS
        } else if self.playing.get_untracked() {
            LOOKAHEAD_PLAYING_MS - state.lookahead_backoff_ms
        } else {
            LOOKAHEAD_PAUSED_MS
        };
        state.lookahead_done = self.look_ahead(budget_ms);
        if timestamp_ms - state.run_refreshed_at > RUN_REFRESH_MS || state.lookahead_done {
            state.run_refreshed_at = timestamp_ms;
            self.notify_run_changed();
        }
    }

    /// Simulates ahead for about `budget_ms` of wall-clock time; returns true once the whole run is
    /// computed. Views of the current state are notified only if startup or a seek was in progress,
    /// or if the time at which the run halts has changed.
    /// During startup or a seek, `LOOKAHEAD_BLOCKED_MS` replaces `budget_ms`.
    fn look_ahead(self, budget_ms: f64) -> bool {
        let is_starting_or_seeking = self.read(Session::has_pending_work);
        let deadline =
            wall_clock_ms() + if is_starting_or_seeking { LOOKAHEAD_BLOCKED_MS } else { budget_ms };
        let mut done = false;
        self.mutate_untracked(|session| {
            while !done && wall_clock_ms() < deadline {
                done = session.compute(LOOKAHEAD_BATCH_EVENTS);
            }
        });
        if is_starting_or_seeking || self.read(Session::halted_at) != self.halted_at.get_untracked()
        {
            // Render in a separate task: drawing a large cluster costs as much as computing it.
            let notify_views = move || {
                if self.frame_state.try_get_value().is_some() {
                    self.sync_signals();
                }
            };
            set_timeout(notify_views, std::time::Duration::ZERO);
        }
        done
    }

    /// Publishes the progress of startup or of a seek, and the time at which the run halts, if any.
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
    }

    /// Advances by `micros` or until the frame budget is spent, so a heavy run slows down instead
    /// of blocking the page. Pauses at the end, a halt or the breakpoint.
    fn advance(self, micros: u64) {
        let before = self.clock.get_untracked();
        let deadline = wall_clock_ms() + ADVANCE_BUDGET_MS;
        let (now, end) = self.mutate(|session| {
            let mut remaining = micros;
            while remaining > 0 {
                let step = (micros / ADVANCE_STEPS).max(1).min(remaining);
                session.advance(Duration(step));
                remaining = if wall_clock_ms() < deadline { remaining - step } else { 0 };
            }
            (session.now().0, session.end().0)
        });
        if let Some(breakpoint) = self.breakpoint.get_untracked()
            && let Some(event) = self.find_breakpoint(&breakpoint, before, now)
        {
            self.breakpoint.set(None);
            self.playing.set(false);
            // The frame has advanced past the event, so go back to it.
            self.seek(event.at.0);
            if breakpoint.selects_event {
                self.selection.set(vec![super::SelectedItem::Event(event.seq)]);
            }
            return;
        }
        if now >= end {
            if let Some(breakpoint) = self.breakpoint.get_untracked() {
                self.unmatched_run_until.set(Some(breakpoint.description));
            }
            self.breakpoint.set(None);
            self.pause();
        } else if self.read(Session::is_at_halt) {
            self.pause();
        }
    }

    /// The first matching event in `(from, to]`.
    fn find_breakpoint(self, breakpoint: &Breakpoint, from: u64, to: u64) -> Option<EventView> {
        self.read(|session| {
            let mut seq = session.seq_after(Time(from));
            loop {
                let events = session.events(seq, BREAKPOINT_BATCH_EVENTS);
                let last = events.last()?.seq;
                for event in events {
                    if event.at.0 > to {
                        return None;
                    }
                    if (breakpoint.predicate)(session, &event) {
                        return Some(event);
                    }
                }
                seq = last + 1;
            }
        })
    }

    /// Starts playback, rewinding first if the run has ended.
    pub fn play(self) {
        if self.read(|session| session.now() >= session.end()) {
            self.seek(0);
        }
        self.frame_state.update_value(|state| state.just_started = true);
        self.pacer.write_value().continue_from(self.clock.get_untracked());
        self.playing.set(true);
        self.request_frames();
    }

    /// Starts playback, unless another player drives the clock or the session has pending work.
    pub fn play_if_ready(self) {
        if !self.frame_state.get_value().is_follower && !self.read(Session::has_pending_work) {
            self.play();
        }
    }

    pub fn pause(self) {
        self.playing.set(false);
        // Bring throttled views up to date.
        self.sync_signals();
    }

    pub fn toggle_playback(self) {
        if self.playing.get_untracked() { self.pause() } else { self.play() }
    }

    /// Moves the playhead to `micros`, or to the end of the run if that is earlier.
    pub fn seek(self, micros: u64) {
        self.pacer.write_value().continue_from(micros);
        self.mutate(|session| {
            let end = session.end();
            session.seek(Time(micros.min(end.0)));
        });
        self.request_frames();
    }

    /// Synchronizes with `leader`, the player that drives the clock, advancing rather than seeking
    /// where possible.
    pub fn follow(self, leader: Self) {
        let (micros, playing) = (leader.clock.get(), leader.playing.get());
        // Rerun the calling effect when this player's run halts or resumes.
        self.halted_at.track();
        self.frame_state.update_value(|state| state.is_follower = true);
        if self.playing.get_untracked() != playing {
            self.playing.set(playing);
            self.sync_signals();
        }
        let now = self.clock.get_untracked();
        let is_starting_or_seeking = self.read(Session::has_pending_work);
        if micros == now && !is_starting_or_seeking {
            return;
        }
        self.mutate(|session| {
            if micros > now && !is_starting_or_seeking {
                session.advance(Duration(micros - now));
            } else {
                session.seek(Time(micros));
            }
        });
        if self.read(Session::has_pending_work) {
            self.request_frames();
        }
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

    /// Plays until a trace event's node name, kind and text contain every word of `query`. If
    /// `query` is one of the known event `kinds`, only an event of that kind matches.
    pub fn run_until(self, query: &str, kinds: &[&str]) {
        let query = query.trim();
        if query.is_empty() {
            return;
        }
        let terms: Vec<String> =
            query.to_ascii_lowercase().split_whitespace().map(str::to_owned).collect();
        let required_kind = kinds.contains(&query).then(|| query.to_owned());
        self.run_until_event(query, move |_, event| {
            let line =
                format!("{} {} {}", event.node_name, event.kind, event.text).to_ascii_lowercase();
            required_kind.as_ref().is_none_or(|kind| event.kind == kind)
                && terms.iter().all(|term| line.contains(term.as_str()))
        });
        if let Some(breakpoint) = &mut *self.breakpoint.write() {
            breakpoint.selects_event = true;
        }
    }

    /// Plays until a trace event satisfies `predicate`.
    pub fn run_until_event(
        self,
        description: &str,
        predicate: impl Fn(&Session, &EventView) -> bool + Send + Sync + 'static,
    ) {
        let (description, predicate) = (description.to_owned(), Arc::new(predicate));
        self.breakpoint.set(Some(Breakpoint { description, predicate, selects_event: false }));
        self.play();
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
