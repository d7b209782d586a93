//! The movement of time: frames while it plays, slices that look ahead while it stands, and steps.

use leptos::prelude::*;
use leptos_use_raf_fn::{Pausable, UseRafFnOptions, use_raf_fn_with_options};
use shardlab_runtime::session::Session;
use std::cell::Cell;

use super::{Player, StageMode, fact, pace};
use fact::{Span, Time};

/// The longest stretch of wall time that one frame makes up for, in milliseconds.
const FRAME_MS_MAX: f64 = 100.0;
/// How long a frame may look ahead, in milliseconds.
const AHEAD_MS: f64 = 5.0;
/// The same while time stands: nothing moves that a late frame would spoil.
const PAUSED_MS: f64 = 12.0;
/// The same while nothing can be shown before it is done.
const UNDERWAY_MS: f64 = 24.0;
/// After so many milliseconds a frame is late.
const LATE_MS: f64 = 25.0;
/// How long a frame may move a run on, in milliseconds, and in how many steps it does.
const RUN_MS: f64 = 24.0;
const STEPS: u64 = 8;
/// Events of one slice of looking ahead.
const SLICE: u32 = 100;
/// How often the views of the whole run are woken while it grows, in milliseconds.
const SLOW_MS: f64 = 220.0;
/// How far apart the steps are for who wishes for less motion, in milliseconds.
const STEP_MS: f64 = 500.0;
/// How often what is read, not watched, follows a playing run, in milliseconds.
const BEAT_MS: f64 = 120.0;

thread_local! {
    /// The frame in which a run has last looked ahead.
    static AHEAD: Cell<f64> = const { Cell::new(0.0) };
}

/// An event that somebody waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Awaited {
    /// Words of its line.
    words: String,
    /// Whether they are its kind.
    is_kind: bool,
}

/// Where the frames stand.
#[derive(Clone, Copy, Debug, Default)]
pub struct Motion {
    last: Option<f64>,
    slow_at: f64,
    ahead: bool,
    left_over: f64,
    beat_at: f64,
    beat_seq: u32,
    /// Time has just begun to run, and no beat has come since.
    starts: bool,
    /// When what is read was last renewed in a rush.
    read_at: f64,
    /// Its time is that of another run.
    follows: bool,
    /// How many milliseconds less it looks ahead, because frames were late.
    spared: f64,
    held: f64,
}

/// Wall-clock time in milliseconds.
#[must_use]
pub fn wall() -> f64 {
    window().performance().map_or(0.0, |performance| performance.now())
}

impl Player {
    /// Starts asking for frames, if nobody does already. It stops by itself when there is nothing
    /// to do, and is nudged when there is something.
    pub fn nudge(self) {
        self.motion.update_value(|motion| motion.ahead = false);
        if self.animating.try_get_untracked() == Some(false) {
            self.motion.update_value(|motion| motion.last = None);
            self.animating.set(true);
        }
    }

    /// Whether it is time for a beat: at once while time stands, else a few times a second. Each beat decides
    /// whether there is a rush.
    pub(crate) fn may_beat(self) -> bool {
        let now = wall();
        let Some(motion) = self.motion.try_get_value() else { return false };
        let (playing, since) = (self.playing.get_untracked(), now - motion.beat_at);
        if playing && since <= BEAT_MS && !motion.starts {
            return false;
        }
        let (seq, nodes) =
            self.read(|session| (session.seq_after(session.now()), session.node_count()));
        // At first nothing has happened to go by, but what is about to happen may be known.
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

    /// Whether what is read is due in a rush: now and then, between two beats, as both in one frame would be too much for it.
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
        // Who wishes for less motion sees the run in steps, half a second apart.
        if playing && (!still || motion.held >= STEP_MS) {
            let micros =
                motion.held * 1000.0 * pace::SPEEDS[self.speed.get_untracked()] + motion.left_over;
            motion.held = 0.0;
            motion.left_over = micros.fract();
            self.run_on(micros as u64);
        } else if !playing {
            motion.held = 0.0;
        }
        // Who looks at the results waits for the answer, not for frames.
        let watched = self.sight.get_untracked() != StageMode::Results;
        let late = since > LATE_MS && watched && self.rushed.get_untracked();
        motion.spared = (motion.spared + if late { 2.0 } else { -0.05 }).clamp(0.0, AHEAD_MS - 1.0);
        // Of all runs on the page, one looks ahead in each frame.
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

    /// Lets the known part of the run grow for a few milliseconds; true when all of it is known.
    /// The present moment is mostly as it was, so only the views of the whole run are woken, and slowly.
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
            // A crowd takes as long to be drawn as to be worked out, so that is another task.
            let wake = move || {
                if self.motion.try_get_value().is_some() {
                    self.wake();
                }
            };
            set_timeout(wake, std::time::Duration::ZERO);
        }
        done
    }

    /// Says how far it is with what comes before the run, or before the moment that was asked for.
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

    /// Moves on by a span, or as far as a frame has time for: a run that is too heavy for its speed goes slower, and
    /// the page still hears. Stops at the end or at what was waited for.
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

    /// The first event after `from` and not after `to` whose line holds all the words.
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

    /// Lets time run; from the start again when it stands at the end.
    pub fn play(self) {
        if self.read(|session| session.now() >= session.end()) {
            self.seek(0);
        }
        self.motion.update_value(|motion| motion.starts = true);
        self.playing.set(true);
        self.nudge();
    }

    /// Lets time run, unless it follows another run or is on its way to a moment.
    pub fn play_on(self) {
        if !self.motion.get_value().follows && !self.read(Session::is_underway) {
            self.play();
        }
    }

    /// Stops time.
    pub fn pause(self) {
        self.playing.set(false);
        // What follows a few times a second is brought up to the moment at which time stands.
        self.wake();
    }

    /// Plays or pauses.
    pub fn toggle(self) {
        if self.playing.get_untracked() { self.pause() } else { self.play() }
    }

    /// Goes to a moment, held within the run.
    pub fn seek(self, micros: u64) {
        self.change(|session| {
            let end = session.end();
            session.seek(Time(micros.min(end.0)));
        });
        self.nudge();
    }

    /// Goes to the moment at which another run stands, the cheaper way.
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

    /// One event further.
    pub fn step_event(self) {
        self.step(Session::step_event);
    }

    /// To the next message that arrives or leaves.
    pub fn step_message(self) {
        self.step(Session::step_message);
    }

    /// One event back.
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

    /// Runs until an event whose line holds all the words, or to the end. A word among `kinds` must be the kind of the event.
    pub fn run_until(self, words: &str, kinds: &[&str]) {
        let words = words.trim();
        if words.is_empty() {
            return;
        }
        self.until.set(Some(Awaited { words: words.to_owned(), is_kind: kinds.contains(&words) }));
        self.play();
    }

    /// Changes the speed by some places.
    pub fn faster(self, places: isize) {
        let next =
            self.speed.get_untracked().saturating_add_signed(places).min(pace::SPEEDS.len() - 1);
        self.speed.set(next);
    }
}
