//! Owns the session and exposes it to views as signals.
//!
//! Views track the slowest signal that suffices: `clock` changes every frame, `revision` when
//! events occur, and `throttled_revision` and `run_revision` a few times a second.

pub mod chosen;
pub mod pace;
pub mod run;
pub mod stage_mode;

use leptos::prelude::*;
use serde::Serialize;
use shardlab_runtime::session::Session;
use std::any::Any;

pub use chosen::Chosen;
pub use shardlab_runtime::session as fact;
pub use stage_mode::StageMode;

use crate::lab::Labs;
use crate::widgets::media::{REDUCED_MOTION, use_media_query};
use fact::{Edit, Lanes, Patience, Progress, Snapshot, Time};

/// Limits how long work that cannot be time-sliced may block the page.
pub static PATIENCE: Patience = Patience::new(|_| run::wall() as u32);

/// Owned, serializable data derived from a session. Views read view models and never a live machine.
pub trait ViewModel: Serialize + PartialEq + Send + Sync + 'static {}

impl<T: Serialize + PartialEq + Send + Sync + 'static> ViewModel for T {}

/// A cheap, copyable handle to a session and its playback state.
#[derive(Clone, Copy)]
pub struct Player {
    session: StoredValue<Session, LocalStorage>,
    pub labs: &'static Labs,
    /// Changes when the simulated state does.
    pub revision: RwSignal<u64>,
    /// Current simulated time, in microseconds.
    pub clock: RwSignal<u64>,
    /// Changes a few times a second while the run is simulated ahead.
    pub slow: RwSignal<u64>,
    /// Follows `revision` a few times a second during playback; for text and tables.
    pub beat: RwSignal<u64>,
    /// Scenario source.
    pub text: RwSignal<String>,
    pub playing: RwSignal<bool>,
    /// Set when there are too many events to animate individually. `revision` is then rate-limited
    /// and messages are painted on the canvas.
    pub rushed: RwSignal<bool>,
    /// Index into `SPEEDS`.
    pub speed: RwSignal<usize>,
    pub until: RwSignal<Option<run::Awaited>>,
    /// A "run until" query that had not matched by the end of the run.
    pub missed: RwSignal<Option<String>>,
    /// At most two items.
    pub chosen: RwSignal<Vec<Chosen>>,
    pub sight: RwSignal<StageMode>,
    /// State at the current time.
    pub scene: Memo<Snapshot>,
    /// Timeline marks for the part of the run simulated so far.
    pub lanes: Memo<Lanes>,
    /// Progress of initial key placement or of a long seek.
    pub preparing: RwSignal<Option<Progress>>,
    /// Time of an event before which the run halts because it would block the page.
    pub halted: RwSignal<Option<Time>>,
    pub key: RwSignal<String>,
    /// Unset at first, so that a narrated scenario does not give away its outcome.
    pub revealed: RwSignal<bool>,
    /// Whether the animation frame loop has work.
    animating: RwSignal<bool>,
    pub(crate) reduced_motion: Signal<bool>,
    motion: StoredValue<run::Motion>,
    shared: StoredValue<Shared, LocalStorage>,
}

/// Memos shared between views, one per type.
struct Shared {
    /// Ties the memos to the player's lifetime rather than to the first view that uses them.
    owner: Owner,
    facts: Vec<Box<dyn Any>>,
}

impl Player {
    /// Opens a scenario. Even an invalid scenario yields a session.
    #[must_use]
    pub fn open(labs: &'static Labs, text: &str) -> Self {
        Self::of(labs, Session::open_for(labs.engines, text, &PATIENCE))
    }

    /// Opens another scenario with this session's files.
    #[must_use]
    pub fn beside(self, text: &str) -> Self {
        Self::of(self.labs, self.read(|session| session.beside(text)))
    }

    fn of(labs: &'static Labs, opened: Session) -> Self {
        let (now, revision_now, text) =
            (opened.now().0, opened.revision(), opened.text().to_owned());
        let (preparing, halted) = (opened.preparing(), opened.halted());
        let session = StoredValue::new_local(opened);
        let revision = RwSignal::new(revision_now);
        let beat = RwSignal::new(0);
        let scene = Memo::new(move |_| {
            revision.track();
            session.with_value(Session::snapshot)
        });
        let slow = RwSignal::new(0_u64);
        let lanes = Memo::new(move |_| {
            slow.track();
            session.with_value(Session::lanes)
        });
        let text = RwSignal::new(text);
        let player = Self {
            labs,
            animating: RwSignal::new(false),
            reduced_motion: use_media_query(REDUCED_MOTION),
            shared: StoredValue::new_local(Shared { owner: Owner::new(), facts: Vec::new() }),
            preparing: RwSignal::new(preparing),
            halted: RwSignal::new(halted),
            key: RwSignal::new(String::new()),
            revealed: RwSignal::new(false),
            session,
            revision,
            clock: RwSignal::new(now),
            slow,
            lanes,
            beat,
            sight: RwSignal::new(StageMode::default()),
            text,
            playing: RwSignal::new(false),
            rushed: RwSignal::new(false),
            speed: RwSignal::new(pace::NORMAL),
            until: RwSignal::new(None),
            missed: RwSignal::new(None),
            chosen: RwSignal::new(Vec::new()),
            scene,
            motion: StoredValue::new(run::Motion::default()),
        };
        player.drive_frames();
        player
    }

    /// Returns the shared memo of type `T`, calling `make` on first use.
    pub fn shared<T: Send + Sync + 'static>(self, make: fn(Self) -> Memo<T>) -> Memo<T> {
        let find = |shared: &Shared| shared.facts.iter().find_map(|it| it.downcast_ref().copied());
        self.shared.with_value(find).unwrap_or_else(|| {
            let fact = self.shared.with_value(|shared| shared.owner.clone()).with(|| make(self));
            self.shared.update_value(|shared| shared.facts.push(Box::new(fact)));
            fact
        })
    }

    /// Metrics over the part of the run simulated so far.
    #[must_use]
    pub fn final_metrics(self) -> Memo<Vec<fact::MetricFact>> {
        self.shared(|player| player.watch_slowly(Session::final_metrics))
    }

    /// Tracks `throttled_revision`, except while the view is off screen during playback.
    pub fn track_beat(self, seen: Memo<bool>) {
        self.text.track();
        if seen.get() || !self.playing.get() {
            self.beat.track();
        }
    }

    /// The time at which to draw moving marks. In throttled mode it updates with `revision`, to
    /// stay consistent with the snapshot.
    #[must_use]
    pub fn scene_time(self) -> u64 {
        if self.rushed.get() {
            self.revision.track();
        } else {
            self.clock.track();
        }
        self.clock.get_untracked()
    }

    /// Reads the session without tracking.
    pub fn read<T>(self, fact: impl FnOnce(&Session) -> T) -> T {
        self.session.with_value(fact)
    }

    /// Memoizes a query of the current state.
    pub fn watch<T: ViewModel>(
        self,
        fact: impl Fn(&Session) -> T + Send + Sync + 'static,
    ) -> Memo<T> {
        let fact: Box<dyn Fn(&Session) -> T + Send + Sync> = Box::new(fact);
        Memo::new(move |_| {
            self.revision.track();
            self.session.with_value(&fact)
        })
    }

    /// Memoizes a query of the whole run; may lag by about 200 ms.
    pub fn watch_slowly<T: ViewModel>(
        self,
        fact: impl Fn(&Session) -> T + Send + Sync + 'static,
    ) -> Memo<T> {
        let fact: Box<dyn Fn(&Session) -> T + Send + Sync> = Box::new(fact);
        Memo::new(move |_| {
            self.slow.track();
            self.session.with_value(&fact)
        })
    }

    pub fn see<T: PartialEq + Send + Sync + 'static>(
        self,
        fact: impl Fn(&Snapshot) -> T + Send + Sync + 'static,
    ) -> Memo<T> {
        let fact: Box<dyn Fn(&Snapshot) -> T + Send + Sync> = Box::new(fact);
        Memo::new(move |_| self.scene.with(|scene| fact(scene)))
    }

    /// Mutates the session, then notifies views once.
    pub fn change<T>(self, change: impl FnOnce(&mut Session) -> T) -> T {
        let mut answer = None;
        self.session.update_value(|session| answer = Some(change(session)));
        self.wake();
        // The closure always runs, because the session lives as long as the player.
        answer.expect("the session is alive")
    }

    /// For mutations that do not affect the state at the current time.
    pub fn quietly(self, change: impl FnOnce(&mut Session)) {
        self.session.update_value(change);
    }

    pub(crate) fn wake(self) {
        let (revision, now) =
            self.session.with_value(|session| (session.revision(), session.now().0));
        if self.clock.get_untracked() != now {
            self.clock.set(now);
        }
        let beats = self.may_beat();
        if self.revision.get_untracked() != revision && (beats || !self.rushed.get_untracked()) {
            self.revision.set(revision);
        }
        let is_read = if self.rushed.get_untracked() { self.is_offbeat() } else { beats };
        if self.beat.get_untracked() != revision && is_read {
            self.beat.set(revision);
        }
        // Either a step or look-ahead may have finished the pending work.
        self.tell_progress();
    }

    pub(crate) fn wake_slowly(self) {
        self.slow.update(|count| *count += 1);
    }

    fn follow_text(self) {
        let text = self.read(|session| session.text().to_owned());
        crate::shell::keep_text(&text);
        if self.text.get_untracked() != text {
            self.text.set(text);
            // Bypass throttling, so that no view mixes the new text with old state.
            self.revision.set(self.read(Session::revision));
        }
        self.tell_progress();
        self.wake_slowly();
        self.nudge();
    }

    /// Replaces the scenario, keeping the current time.
    pub fn edit(self, text: &str) {
        crate::shell::keep_text(text);
        self.change(|session| session.edit(text));
        self.follow_text();
    }

    /// Applies a structured edit to the scenario.
    pub fn rewrite(self, edit: &Edit<'_>) {
        self.change(|session| session.rewrite(edit));
        self.follow_text();
    }

    /// Adds a statement at the current time. A finished run resumes to show the effect.
    pub fn act(self, statement: &str) {
        let was_over = self.read(|session| session.now() >= session.end());
        self.change(|session| session.act(statement));
        self.follow_text();
        if was_over && self.read(|session| session.now() < session.end()) {
            self.play();
        }
    }

    pub fn act_at(self, micros: u64, statement: &str) {
        self.change(|session| session.act_at(Time(micros), statement));
        self.follow_text();
    }

    pub fn take_over(self) {
        self.change(Session::take_over);
        self.follow_text();
    }

    /// Cancels the long-running work in progress.
    pub fn cancel(self) {
        self.change(Session::cancel);
        self.follow_text();
    }

    /// Continues past a halt, even though that blocks the page.
    pub fn insist(self) {
        self.change(Session::insist);
        self.nudge();
    }

    pub fn undo(self) {
        self.change(Session::undo);
        self.follow_text();
    }

    pub fn redo(self) {
        self.change(Session::redo);
        self.follow_text();
    }
}

impl Player {
    /// Whether a narrated scenario's verdicts are hidden to avoid spoilers.
    pub fn keeps_quiet(self) -> bool {
        let is_story = || self.lanes.with(|lanes| !lanes.captions.is_empty());
        self.withholds() && is_story()
    }

    fn withholds(self) -> bool {
        !self.revealed.get() && self.sight.get() != StageMode::Results
    }

    /// Verdicts decided at or after this time are not shown yet.
    pub fn untold(self) -> Memo<Option<Time>> {
        Memo::new(move |_| {
            let now = Time(self.withholds().then(|| self.clock.get())?);
            self.lanes
                .with(|lanes| lanes.verdicts.iter().map(|it| it.0.at).filter(|at| *at > now).min())
        })
    }

    /// Memoizes a query that depends only on the scenario text.
    pub fn watch_text<T: ViewModel>(
        self,
        fact: impl Fn(&Session) -> T + Send + Sync + 'static,
    ) -> Memo<T> {
        let fact: Box<dyn Fn(&Session) -> T + Send + Sync> = Box::new(fact);
        Memo::new(move |_| {
            self.text.track();
            self.session.with_value(&fact)
        })
    }

    /// Saves the current run as a branch.
    pub fn fork(self) {
        self.change(Session::fork);
        self.wake_slowly();
    }

    /// Swaps the current run with a saved branch.
    pub fn switch(self, branch: u32) {
        self.change(|session| session.switch(branch));
        self.follow_text();
    }
}

#[must_use]
pub fn link_of(text: &str) -> String {
    shardlab_runtime::session::link_of(text)
}

/// Decodes the scenario in a share link.
///
/// # Errors
/// If the link is damaged or from a newer version, returns the recoverable text and a message.
pub fn text_of(link: &str) -> Result<String, (String, String)> {
    shardlab_runtime::session::text_of(link)
}
