//! The one place that owns a running session; every view borrows it from here.
//!
//! Two pulses wake the views. `revision` moves when something happened; `clock` moves every frame.
//! What is costly and may lag a little (lanes, verdicts, metrics) follows a third, slower one.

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

/// How long the page waits for what cannot be done in slices.
pub static PATIENCE: Patience = Patience::new(|_| run::wall() as u32);

/// Owned, serializable data derived from a session. Views read view models and never a live machine.
pub trait ViewModel: Serialize + PartialEq + Send + Sync + 'static {}

impl<T: Serialize + PartialEq + Send + Sync + 'static> ViewModel for T {}

/// The handle of a session. It is a few numbers and copied freely.
#[derive(Clone, Copy)]
pub struct Player {
    session: StoredValue<Session, LocalStorage>,
    /// The registered labs.
    pub labs: &'static Labs,
    /// Moves when something happened.
    pub revision: RwSignal<u64>,
    /// The present moment, in microseconds.
    pub clock: RwSignal<u64>,
    /// Moves a few times a second while the known part of the run grows.
    pub slow: RwSignal<u64>,
    /// Follows `revision` a few times a second while time runs: for what is read, not watched.
    pub beat: RwSignal<u64>,
    /// The text of the run.
    pub text: RwSignal<String>,
    /// Whether time runs.
    pub playing: RwSignal<bool>,
    /// Whether more happens than an eye can follow. Then `revision` moves only with the beat, and messages are painted
    /// on the canvas instead of being marks.
    pub rushed: RwSignal<bool>,
    /// The place in [`pace::SPEEDS`].
    pub speed: RwSignal<usize>,
    /// The event at which the run is to stop.
    pub until: RwSignal<Option<run::Awaited>>,
    /// Words that no event said up to the end.
    pub missed: RwSignal<Option<String>>,
    /// What is chosen: nothing, one thing, or two to compare.
    pub chosen: RwSignal<Vec<Chosen>>,
    /// What the stage shows.
    pub sight: RwSignal<StageMode>,
    /// The facts of the present moment, shared by all views.
    pub scene: Memo<Snapshot>,
    /// The marks of the timeline as far as the run is known, shared by all views.
    pub lanes: Memo<Lanes>,
    /// How far it is with the keys that are placed before the run goes.
    pub preparing: RwSignal<Option<Progress>>,
    /// The moment before which the run waits, as what is due then would hold the page.
    pub halted: RwSignal<Option<Time>>,
    /// The key that is looked for, if one is.
    pub key: RwSignal<String>,
    /// Whether the verdicts may be seen: a story does not begin with how it ends.
    pub revealed: RwSignal<bool>,
    /// Whether the animation frame loop has work.
    animating: RwSignal<bool>,
    pub(crate) reduced_motion: Signal<bool>,
    motion: StoredValue<run::Motion>,
    shared: StoredValue<Shared, LocalStorage>,
}

/// The facts that the views of tenants share, one signal of each type.
struct Shared {
    /// They live as long as the player, not as long as the view that asked first.
    owner: Owner,
    facts: Vec<Box<dyn Any>>,
}

impl Player {
    /// Opens a text. Whatever is wrong with it, there is a run.
    #[must_use]
    pub fn open(labs: &'static Labs, text: &str) -> Self {
        Self::of(labs, Session::open_for(labs.engines, text, &PATIENCE))
    }

    /// Opens another text with the files of this one.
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

    /// The one fact of its type that all views share; `make` is called for the first view that asks.
    pub fn shared<T: Send + Sync + 'static>(self, make: fn(Self) -> Memo<T>) -> Memo<T> {
        let find = |shared: &Shared| shared.facts.iter().find_map(|it| it.downcast_ref().copied());
        self.shared.with_value(find).unwrap_or_else(|| {
            let fact = self.shared.with_value(|shared| shared.owner.clone()).with(|| make(self));
            self.shared.update_value(|shared| shared.facts.push(Box::new(fact)));
            fact
        })
    }

    /// Everything measured, as far as the run is known.
    #[must_use]
    pub fn final_metrics(self) -> Memo<Vec<fact::MetricFact>> {
        self.shared(|player| player.watch_slowly(Session::final_metrics))
    }

    /// Follows the beat, but not while time runs and the reader is out of sight: nobody reads figures that run by there.
    pub fn track_beat(self, seen: Memo<bool>) {
        self.text.track();
        if seen.get() || !self.playing.get() {
            self.beat.track();
        }
    }

    /// The moment for marks that move with time. In a rush they move with their facts, which would be stale otherwise.
    #[must_use]
    pub fn scene_time(self) -> u64 {
        if self.rushed.get() {
            self.revision.track();
        } else {
            self.clock.track();
        }
        self.clock.get_untracked()
    }

    /// Reads a fact once.
    pub fn read<T>(self, fact: impl FnOnce(&Session) -> T) -> T {
        self.session.with_value(fact)
    }

    /// A fact that follows the session and wakes its readers only when it differs.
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

    /// A fact about the whole run as far as it is known, that may lag a fifth of a second.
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

    /// A fact taken from the shared snapshot.
    pub fn see<T: PartialEq + Send + Sync + 'static>(
        self,
        fact: impl Fn(&Snapshot) -> T + Send + Sync + 'static,
    ) -> Memo<T> {
        let fact: Box<dyn Fn(&Snapshot) -> T + Send + Sync> = Box::new(fact);
        Memo::new(move |_| self.scene.with(|scene| fact(scene)))
    }

    /// Changes the session, then wakes the views once.
    pub fn change<T>(self, change: impl FnOnce(&mut Session) -> T) -> T {
        let mut answer = None;
        self.session.update_value(|session| answer = Some(change(session)));
        self.wake();
        // The closure above always runs: the session lives as long as its player.
        answer.expect("the session is alive")
    }

    /// Changes the session in a way that the present moment does not show.
    pub fn quietly(self, change: impl FnOnce(&mut Session)) {
        self.session.update_value(change);
    }

    /// Tells the pulses what the session says.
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
        // What took long may be done by now, whoever has done it: a step of time as well as a look ahead.
        self.tell_progress();
    }

    /// Tells the views of the whole run that it has changed.
    pub(crate) fn wake_slowly(self) {
        self.slow.update(|count| *count += 1);
    }

    /// After the text has changed: every view reads it again.
    fn follow_text(self) {
        let text = self.read(|session| session.text().to_owned());
        crate::shell::keep_text(&text);
        if self.text.get_untracked() != text {
            self.text.set(text);
            // Also in a rush, no view has facts of the old text beside the new one.
            self.revision.set(self.read(Session::revision));
        }
        self.tell_progress();
        self.wake_slowly();
        self.nudge();
    }

    /// Puts another text in place of the one that runs; the moment stays.
    pub fn edit(self, text: &str) {
        crate::shell::keep_text(text);
        self.change(|session| session.edit(text));
        self.follow_text();
    }

    /// Changes the text in a way that is no statement at a moment.
    pub fn rewrite(self, edit: &Edit<'_>) {
        self.change(|session| session.rewrite(edit));
        self.follow_text();
    }

    /// Adds a statement at the present moment. A run that had come to its end goes on, to show what comes of it.
    pub fn act(self, statement: &str) {
        let was_over = self.read(|session| session.now() >= session.end());
        self.change(|session| session.act(statement));
        self.follow_text();
        if was_over && self.read(|session| session.now() < session.end()) {
            self.play();
        }
    }

    /// Adds a statement at some moment.
    pub fn act_at(self, micros: u64, statement: &str) {
        self.change(|session| session.act_at(Time(micros), statement));
        self.follow_text();
    }

    /// Takes out of the text what it has planned for later.
    pub fn take_over(self) {
        self.change(Session::take_over);
        self.follow_text();
    }

    /// Gives up what takes long.
    pub fn cancel(self) {
        self.change(Session::cancel);
        self.follow_text();
    }

    /// Goes on with what holds the page.
    pub fn insist(self) {
        self.change(Session::insist);
        self.nudge();
    }

    /// Takes the last change of the text back.
    pub fn undo(self) {
        self.change(Session::undo);
        self.follow_text();
    }

    /// Makes the change again that was taken back.
    pub fn redo(self) {
        self.change(Session::redo);
        self.follow_text();
    }
}

impl Player {
    /// True while somebody is told a story whose verdicts would give its end away.
    pub fn keeps_quiet(self) -> bool {
        let is_story = || self.lanes.with(|lanes| !lanes.captions.is_empty());
        self.withholds() && is_story()
    }

    fn withholds(self) -> bool {
        !self.revealed.get() && self.sight.get() != StageMode::Results
    }

    /// When the next verdict is decided that nobody has been shown: this one and later ones are not told yet.
    pub fn untold(self) -> Memo<Option<Time>> {
        Memo::new(move |_| {
            let now = Time(self.withholds().then(|| self.clock.get())?);
            self.lanes
                .with(|lanes| lanes.verdicts.iter().map(|it| it.0.at).filter(|at| *at > now).min())
        })
    }

    /// A fact that depends on the text alone.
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

    /// Keeps the run as it is as a branch, and goes on from there.
    pub fn fork(self) {
        self.change(Session::fork);
        self.wake_slowly();
    }

    /// Opens a kept branch; what was open is kept in its place.
    pub fn switch(self, branch: u32) {
        self.change(|session| session.switch(branch));
        self.follow_text();
    }
}

/// The link of a text.
#[must_use]
pub fn link_of(text: &str) -> String {
    shardlab_runtime::session::link_of(text)
}

/// The text of a link; of one that is not whole, what can be saved and a sentence about it.
///
/// # Errors
/// When the link is damaged or from a newer version.
pub fn text_of(link: &str) -> Result<String, (String, String)> {
    shardlab_runtime::session::text_of(link)
}
