//! Playback: the animation frame loop, time-sliced look-ahead, seeking and stepping.

use leptos::prelude::*;
use leptos_use_raf_fn::{Pausable, UseRafFnOptions, use_raf_fn_with_options};
use shardlab_runtime::session::Session;
use std::cell::Cell;

use super::{Player, StageMode, fact, pace};
use fact::{Span, Time};

/// Caps the wall-clock time that one frame catches up on.
const FRAME_MS_MAX: f64 = 100.0;
/// Per-frame budget for simulating ahead of the playhead.
const AHEAD_MS: f64 = 5.0;
/// Larger, because a late frame is not noticeable while paused.
const PAUSED_MS: f64 = 12.0;
/// Applies while nothing can be shown until the work finishes.
const UNDERWAY_MS: f64 = 24.0;
const LATE_MS: f64 = 25.0;
/// Per-frame budget for advancing the playhead, checked after each step.
const RUN_MS: f64 = 24.0;
const STEPS: u64 = 8;
const SLICE: u32 = 100;
/// Interval between `run_revision` updates.
const SLOW_MS: f64 = 220.0;
const STEP_MS: f64 = 500.0;
/// Interval between `throttled_revision` updates during playback.
const BEAT_MS: f64 = 120.0;

thread_local! {
    /// Timestamp of the last frame in which any player looked ahead.
    static AHEAD: Cell<f64> = const { Cell::new(0.0) };
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Awaited {
    /// Terms that must all occur in the event's line.
    words: String,
    /// The query must also equal the event's kind.
    is_kind: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Motion {
    last: Option<f64>,
    slow_at: f64,
    ahead: bool,
    left_over: f64,
    beat_at: f64,
    beat_seq: u32,
    /// No refresh has happened since playback started.
    starts: bool,
    read_at: f64,
    /// Another player drives the clock.
    follows: bool,
    /// Subtracted from the look-ahead budget after late frames.
    spared: f64,
    held: f64,
}

#[must_use]
pub fn wall() -> f64 {
    window().performance().map_or(0.0, |performance| performance.now())
}

impl Player {
    /// Starts the frame loop if it is idle. The loop stops itself when it runs out of work.
    pub fn nudge(self) {
        self.motion.update_value(|motion| motion.ahead = false);
        if self.animating.try_get_untracked() == Some(false) {
            self.motion.update_value(|motion| motion.last = None);
            self.animating.set(true);
        }
    }

    /// Whether a refresh is due: always while paused, otherwise every `REFRESH_MS`. Each refresh
    /// also re-evaluates `throttled`.
    pub(crate) fn may_beat(self) -> bool {
        let now = wall();
        let Some(motion) = self.motion.try_get_value() else { return false };
        let (playing, since) = (self.playing.get_untracked(), now - motion.beat_at);
        if playing && since <= BEAT_MS && !motion.starts {
            return false;
        }
        let (seq, nodes) =
            self.read(|session| (session.seq_after(session.now()), session.node_count()));
        // There is no history at the start, so estimate the rate from look-ahead.
        let (events, millis) = if motion.starts {
            let span = Span((BEAT_MS * 1000.0 * pace::SPEEDS[self.speed.get_untracked()]) as u64);
            (self.read(|session| session.seq_after(session.now() + span)) - seq, BEAT_MS)
        } else {
            (seq.saturating_sub(motion.beat_seq), since.max(1.0))
        };
        let rate = f64::from(events) * 1000.0 / millis;
        let before = self.rushed.get_untracked();
        let rushed = playing && pace::is_rush(before, rate, nodes);
        if rushed != before {
            self.rushed.set(rushed);
        }
        self.motion.update_value(|motion| {
            (motion.beat_at, motion.beat_seq, motion.starts) = (now, seq, false);
        });
        true
    }

    /// Whether text views are due in throttled mode. They update between stage refreshes, because
    /// both would not fit in one frame.
    pub(crate) fn is_offbeat(self) -> bool {
        let (now, Some(motion)) = (wall(), self.motion.try_get_value()) else { return false };
        let is_due = now - motion.read_at > 2.5 * BEAT_MS && now - motion.beat_at > BEAT_MS / 3.0;
        if is_due {
            self.motion.update_value(|motion| motion.read_at = now);
        }
        is_due
    }

    /// Calls [`Self::frame`] on every animation frame while `animating` is set.
    pub(super) fn drive_frames(self) {
        let options = UseRafFnOptions::default().immediate(false);
        let Pausable { pause, resume, .. } =
            use_raf_fn_with_options(move |frame| self.frame(frame.timestamp), options);
        // Pausing inside the callback would leave a frame requested, and resuming would then start a second loop.
        Effect::new(move || if self.animating.get() { resume() } else { pause() });
    }

    fn frame(self, at: f64) {
        let Some(mut motion) = self.motion.try_get_value() else { return };
        let since = motion.last.map_or(16.0, |last| (at - last).clamp(0.0, FRAME_MS_MAX));
        motion.last = Some(at);
        let playing = self.playing.get_untracked() && !motion.follows;
        let still = self.reduced_motion.get_untracked();
        motion.held += since;
        // With reduced motion, advance in discrete steps.
        if playing && (!still || motion.held >= STEP_MS) {
            let micros =
                motion.held * 1000.0 * pace::SPEEDS[self.speed.get_untracked()] + motion.left_over;
            motion.held = 0.0;
            motion.left_over = micros.fract();
            self.run_on(micros as u64);
        } else if !playing {
            motion.held = 0.0;
        }
        // In the results view, finishing the run matters more than frame rate.
        let watched = self.sight.get_untracked() != StageMode::Results;
        let late = since > LATE_MS && watched && self.rushed.get_untracked();
        motion.spared = (motion.spared + if late { 2.0 } else { -0.05 }).clamp(0.0, AHEAD_MS - 1.0);
        // Only one player on the page looks ahead per frame.
        if !motion.ahead && AHEAD.replace(at) < at {
            let moves = self.playing.get_untracked();
            motion.ahead =
                self.look_ahead(if moves { AHEAD_MS - motion.spared } else { PAUSED_MS });
            if at - motion.slow_at > SLOW_MS || motion.ahead {
                motion.slow_at = at;
                self.wake_slowly();
            }
        }
        let has_work = self.playing.get_untracked() || !motion.ahead;
        self.motion.update_value(|kept| {
            kept.last = motion.last;
            kept.slow_at = motion.slow_at;
            kept.ahead = motion.ahead;
            kept.left_over = motion.left_over;
            kept.spared = motion.spared;
            kept.held = motion.held;
        });
        if !has_work {
            self.animating.set(false);
        }
    }

    /// Simulates ahead for about `millis`; returns true once the whole run is computed. Usually
    /// leaves the current state, and so its views, untouched.
    fn look_ahead(self, millis: f64) -> bool {
        let underway = self.read(Session::is_underway);
        let end = wall() + if underway { UNDERWAY_MS } else { millis };
        let mut done = false;
        self.quietly(|session| {
            while !done && wall() < end {
                done = session.compute(SLICE);
            }
        });
        if underway || self.read(Session::halted) != self.halted.get_untracked() {
            // Render in a separate task: drawing a large cluster costs as much as computing it.
            let wake = move || {
                if self.motion.try_get_value().is_some() {
                    self.wake();
                }
            };
            set_timeout(wake, std::time::Duration::ZERO);
        }
        done
    }

    pub(super) fn tell_progress(self) {
        let preparing = self.read(|session| session.preparing().or_else(|| session.working()));
        if self.preparing.get_untracked() != preparing {
            self.preparing.set(preparing);
        }
        let halted = self.read(Session::halted);
        if self.halted.get_untracked() != halted {
            self.halted.set(halted);
        }
    }

    /// Advances by `micros` or until the frame budget is spent, so a heavy run slows down instead
    /// of blocking the page. Pauses at the end, a halt or the breakpoint.
    fn run_on(self, micros: u64) {
        let before = self.clock.get_untracked();
        let limit = wall() + RUN_MS;
        let (now, end) = self.change(|session| {
            let mut left = micros;
            while left > 0 {
                let step = (micros / STEPS).max(1).min(left);
                session.advance(Span(step));
                left = if wall() < limit { left - step } else { 0 };
            }
            (session.now().0, session.end().0)
        });
        if let Some(awaited) = self.until.get_untracked()
            && let Some((at, seq)) = self.find(&awaited, before, now)
        {
            self.until.set(None);
            self.playing.set(false);
            self.seek(at);
            self.chosen.set(vec![super::Chosen::Event(seq)]);
            return;
        }
        if now >= end {
            if let Some(awaited) = self.until.get_untracked() {
                self.missed.set(Some(awaited.words));
            }
            self.until.set(None);
            self.pause();
        } else if self.read(Session::is_at_halt) {
            self.pause();
        }
    }

    /// Time and sequence number of the first matching event in `(from, to]`.
    fn find(self, Awaited { words, is_kind }: &Awaited, from: u64, to: u64) -> Option<(u64, u32)> {
        let wanted: Vec<String> =
            words.to_ascii_lowercase().split_whitespace().map(str::to_owned).collect();
        self.read(|session| {
            let mut seq = session.seq_after(Time(from));
            loop {
                let events = session.events(seq, 512);
                let last = events.last()?.seq;
                for event in events {
                    if event.at.0 > to {
                        return None;
                    }
                    let line = format!("{} {} {}", event.place, event.kind, event.text)
                        .to_ascii_lowercase();
                    let fits = !is_kind || event.kind == words;
                    if fits && wanted.iter().all(|word| line.contains(word.as_str())) {
                        return Some((event.at.0, event.seq));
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
        self.motion.update_value(|motion| motion.starts = true);
        self.playing.set(true);
        self.nudge();
    }

    pub fn play_on(self) {
        if !self.motion.get_value().follows && !self.read(Session::is_underway) {
            self.play();
        }
    }

    pub fn pause(self) {
        self.playing.set(false);
        // Bring throttled views up to date.
        self.wake();
    }

    pub fn toggle(self) {
        if self.playing.get_untracked() { self.pause() } else { self.play() }
    }

    /// Clamps to the end of the run.
    pub fn seek(self, micros: u64) {
        self.change(|session| {
            let end = session.end();
            session.seek(Time(micros.min(end.0)));
        });
        self.nudge();
    }

    /// Synchronizes with `leader`, advancing rather than seeking where possible.
    pub fn follow(self, leader: Self) {
        let (micros, playing) = (leader.clock.get(), leader.playing.get());
        self.halted.track();
        self.motion.update_value(|motion| motion.follows = true);
        if self.playing.get_untracked() != playing {
            self.playing.set(playing);
            self.wake();
        }
        let now = self.clock.get_untracked();
        let underway = self.read(Session::is_underway);
        if micros == now && !underway {
            return;
        }
        self.change(|session| {
            if micros > now && !underway {
                session.advance(Span(micros - now));
            } else {
                session.seek(Time(micros));
            }
        });
        if self.read(Session::is_underway) {
            self.nudge();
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
        self.change(|session| {
            step(session);
        });
        self.nudge();
    }

    /// Plays until an event's line contains every term of `query`. A query listed in `kinds` must
    /// equal the event's kind.
    pub fn run_until(self, words: &str, kinds: &[&str]) {
        let words = words.trim();
        if words.is_empty() {
            return;
        }
        self.until.set(Some(Awaited { words: words.to_owned(), is_kind: kinds.contains(&words) }));
        self.play();
    }

    pub fn faster(self, places: isize) {
        let next =
            self.speed.get_untracked().saturating_add_signed(places).min(pace::SPEEDS.len() - 1);
        self.speed.set(next);
    }
}
