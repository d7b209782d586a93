//! Owns the session and exposes it to views as signals.
//!
//! A `Session` is a plain value that knows nothing of Leptos. The [`Player`] makes it reactive with
//! counters: a visible change goes through [`Player::mutate`], which updates the signals, and a
//! view wraps its query in a memo that tracks one of them. For example, a log table passes its
//! query to [`Player::watch`], which reruns it when `revision` changes, and the table is redrawn
//! only if the result differs.
//!
//! Views track the slowest signal that suffices: `clock` changes every frame, `revision` when
//! events occur, and `coarse_revision` and `run_revision` a few times a second.
//!
//! A *narrated* scenario is one with captions. An *endless* run says `end never`, and its *live
//! edge* is the furthest time simulated. The crate root defines the other terms.

pub mod breakpoint;
mod evidence;
mod glide;
pub mod memory;
mod pacing;
pub mod playback;
mod refresh;
pub mod selection;
pub mod speed;
pub mod stage_mode;
mod trace_loading;

use leptos::prelude::*;
use serde::Serialize;
use shardlab_runtime::session::Session;
use std::any::Any;

pub use evidence::Target;
pub use selection::SelectedItem;
pub use shardlab_runtime::session;
pub use stage_mode::StageMode;

use crate::lab::Labs;
use crate::subscriptions::unsubscribe_on_cleanup;
use crate::widgets::media::{REDUCED_MOTION, use_media_query};
use session::{
    Edit, ExecutionBudget, Limits, MemoryPause, Progress, Snapshot, Time, TimelineLanes,
};
use trace_loading::query_session;

/// A run that has too little time left for an action is extended to this long after the playhead.
const EXTENSION_MICROS: u64 = 10_000_000;

/// Limits the wall-clock time for which one simulated event may block the page. The closure is the
/// budget's clock; its argument, the amount of work done, matters only to fake clocks in tests.
pub static EXECUTION_BUDGET: ExecutionBudget =
    ExecutionBudget::new(|_| playback::wall_clock_ms() as u32);

/// Owned, serializable data derived from a session. Views never read node state directly.
pub trait ViewModel: Serialize + PartialEq + Send + Sync + 'static {}

impl<T: Serialize + PartialEq + Send + Sync + 'static> ViewModel for T {}

/// A cheap, copyable handle to a session and its playback state.
#[derive(Clone, Copy)]
pub struct Player {
    session: StoredValue<Session, LocalStorage>,
    /// The kinds of simulated system that a scenario may use.
    pub labs: &'static Labs,
    /// Changes when the simulated state does.
    pub revision: RwSignal<u64>,
    /// Current simulated time, in microseconds.
    pub clock: RwSignal<u64>,
    /// Changes when more of the run has been simulated ahead (a few times a second), and on edits.
    pub run_revision: RwSignal<u64>,
    /// Follows `revision` a few times a second during playback, even if `rendering_throttled` is
    /// unset. For labels and tables, which need not update every frame.
    pub coarse_revision: RwSignal<u64>,
    /// Scenario source.
    pub text: RwSignal<String>,
    pub playing: RwSignal<bool>,
    /// Set when there are too many events to animate individually, which rate-limits `revision`.
    pub rendering_throttled: RwSignal<bool>,
    /// The playback speed, as an index into `SPEEDS`.
    pub speed_index: RwSignal<usize>,
    /// Varies the speed with the run's activity, and waits at captions.
    pub auto_speed: RwSignal<bool>,
    pub shows_captions: RwSignal<bool>,
    pacer: StoredValue<pacing::Pacer>,
    glide: StoredValue<Option<glide::Glide>>,
    /// Set while playback runs until a matching event.
    pub breakpoint: RwSignal<Option<breakpoint::Breakpoint>>,
    /// The simulated time after which the search for the breakpoint continues. The clock cannot
    /// serve for this, because look-ahead also moves it when it completes a long advance.
    breakpoint_cursor: StoredValue<u64>,
    /// A "run until" query that had not matched by the end of the run.
    pub unmatched_run_until: RwSignal<Option<String>>,
    /// The nodes, events or other items that the user has selected; at most two.
    pub selection: RwSignal<Vec<SelectedItem>>,
    /// Set while a tool waits for its target. It receives a clicked node in place of `selection`.
    pub node_picker: RwSignal<Option<Callback<String>>>,
    /// The diagram that the stage, the page's main drawing area, shows.
    pub stage_mode: RwSignal<StageMode>,
    /// State at the current time.
    pub snapshot: Memo<Snapshot>,
    /// Timeline marks for the part of the run simulated so far.
    pub timeline_lanes: Memo<TimelineLanes>,
    /// Progress of initial key placement or of a long seek.
    pub progress: RwSignal<Option<Progress>>,
    /// If simulation stopped because an event would exceed `EXECUTION_BUDGET` and freeze the page,
    /// the time of that event.
    pub halted_at: RwSignal<Option<Time>>,
    /// Set while the run cannot go on because it has reached its memory budget.
    pub memory_pause: RwSignal<Option<MemoryPause>>,
    /// Set while evicted trace events that a view has asked for are being replayed.
    pub loading_trace: RwSignal<bool>,
    /// The key whose location the user is inspecting.
    pub lookup_key: RwSignal<String>,
    /// Unset at first, so that a narrated scenario does not give away its outcome.
    pub verdicts_revealed: RwSignal<bool>,
    /// Asks the lab page to show the scenario's evidence, as soon as the run is complete.
    pub wants_evidence: RwSignal<bool>,
    /// The things that the evidence points at, or `None` unless playback rests at its moment.
    pub highlights: RwSignal<Option<Vec<Target>>>,
    /// Whether the animation frame loop has work.
    animating: RwSignal<bool>,
    /// Whether the user prefers jumps to animation.
    pub reduced_motion: Signal<bool>,
    frame_state: StoredValue<playback::FrameState>,
    refresh_state: StoredValue<refresh::RefreshState>,
    shared_memos: StoredValue<SharedMemos, LocalStorage>,
}

/// Memos shared between views, one per type.
struct SharedMemos {
    /// Ties the memos to the player's lifetime rather than to the first view that uses them.
    owner: Owner,
    memos: Vec<Box<dyn Any>>,
}

impl Player {
    /// Opens a scenario. Even an invalid scenario yields a session.
    #[must_use]
    pub fn open(labs: &'static Labs, text: &str) -> Self {
        let limits = Limits { memory: Some(memory::budget()), ..Limits::INTERACTIVE };
        let session = Session::open_with_budget(labs.simulation_registry, text, &EXECUTION_BUDGET);
        let opened = session.with_limits(limits);
        let (now, initial_revision, text) =
            (opened.now().0, opened.revision(), opened.text().to_owned());
        let (progress, halted) = (opened.startup_progress(), opened.halted_at());
        let session = StoredValue::new_local(opened);
        let revision = RwSignal::new(initial_revision);
        let coarse_revision = RwSignal::new(0);
        let loading_trace = RwSignal::new(false);
        let snapshot = Memo::new(move |_| {
            revision.track();
            query_session(session, loading_trace, Session::snapshot)
        });
        let run_revision = RwSignal::new(0_u64);
        let timeline_lanes = Memo::new(move |_| {
            run_revision.track();
            session.with_value(Session::lanes)
        });
        let text = RwSignal::new(text);
        let player = Self {
            labs,
            animating: RwSignal::new(false),
            reduced_motion: use_media_query(REDUCED_MOTION),
            shared_memos: StoredValue::new_local(SharedMemos {
                owner: Owner::new(),
                memos: Vec::new(),
            }),
            progress: RwSignal::new(progress),
            halted_at: RwSignal::new(halted),
            memory_pause: RwSignal::new(None),
            loading_trace,
            lookup_key: RwSignal::new(String::new()),
            verdicts_revealed: RwSignal::new(false),
            wants_evidence: RwSignal::new(false),
            highlights: RwSignal::new(None),
            session,
            revision,
            clock: RwSignal::new(now),
            run_revision,
            timeline_lanes,
            coarse_revision,
            stage_mode: RwSignal::new(StageMode::default()),
            text,
            playing: RwSignal::new(false),
            rendering_throttled: RwSignal::new(false),
            speed_index: RwSignal::new(speed::REAL_TIME_INDEX),
            auto_speed: RwSignal::new(false),
            shows_captions: RwSignal::new(true),
            pacer: StoredValue::default(),
            glide: StoredValue::default(),
            breakpoint: RwSignal::new(None),
            breakpoint_cursor: StoredValue::new(now),
            unmatched_run_until: RwSignal::new(None),
            selection: RwSignal::new(Vec::new()),
            node_picker: RwSignal::new(None),
            snapshot,
            frame_state: StoredValue::new(playback::FrameState::default()),
            refresh_state: StoredValue::new(refresh::RefreshState::default()),
        };
        player.drive_frames();
        player.wake_on_trace_miss();
        player
    }

    /// Returns the shared memo of type `T`, calling `make` on first use.
    pub fn shared_memo<T: Send + Sync + 'static>(self, make: fn(Self) -> Memo<T>) -> Memo<T> {
        let find = |shared: &SharedMemos| {
            shared.memos.iter().find_map(|memo| memo.downcast_ref().copied())
        };
        self.shared_memos.with_value(find).unwrap_or_else(|| {
            // Clone the owner, because `make` may itself ask for a shared memo.
            let owner = self.shared_memos.with_value(|shared| shared.owner.clone());
            let memo = owner.with(|| make(self));
            self.shared_memos.update_value(|shared| shared.memos.push(Box::new(memo)));
            memo
        })
    }

    /// Metrics at the end of the run, or at the furthest point simulated while it is incomplete.
    #[must_use]
    pub fn final_metrics(self) -> Memo<Vec<session::MetricView>> {
        self.shared_memo(|player| player.watch_whole_run(Session::final_metrics))
    }

    /// Tracks `coarse_revision`, except while the view is off screen during playback.
    pub fn track_while_visible(self, visible: Memo<bool>) {
        self.text.track();
        if visible.get() || !self.playing.get() {
            self.coarse_revision.track();
        }
    }

    /// The time at which to draw moving marks. In throttled mode it updates with `revision`, to
    /// stay consistent with `snapshot`, the view model of the playback position.
    #[must_use]
    pub fn render_time(self) -> u64 {
        if self.rendering_throttled.get() {
            self.revision.track();
        } else {
            self.clock.track();
        }
        self.clock.get_untracked()
    }

    /// Reads the session without tracking. An evicted trace event is missing until the revision
    /// signals announce that it has been replayed.
    pub fn read<T>(self, query: impl FnOnce(&Session) -> T) -> T {
        query_session(self.session, self.loading_trace, query)
    }

    /// Memoizes a query of the current state.
    pub fn watch<T: ViewModel>(
        self,
        query: impl Fn(&Session) -> T + Send + Sync + 'static,
    ) -> Memo<T> {
        let query: Box<dyn Fn(&Session) -> T + Send + Sync> = Box::new(query);
        Memo::new(move |_| {
            unsubscribe_on_cleanup();
            self.revision.track();
            self.read(&query)
        })
    }

    /// Like [`Self::watch`], for a query that scans recent events (see [`Self::track_sampled`]).
    pub fn watch_sampled<T: ViewModel>(
        self,
        query: impl Fn(&Session) -> T + Send + Sync + 'static,
    ) -> Memo<T> {
        let query: Box<dyn Fn(&Session) -> T + Send + Sync> = Box::new(query);
        Memo::new(move |_| {
            unsubscribe_on_cleanup();
            self.track_sampled();
            self.read(&query)
        })
    }

    /// Memoizes a query of the whole run; may lag by about 200 ms.
    pub fn watch_whole_run<T: ViewModel>(
        self,
        query: impl Fn(&Session) -> T + Send + Sync + 'static,
    ) -> Memo<T> {
        let query: Box<dyn Fn(&Session) -> T + Send + Sync> = Box::new(query);
        Memo::new(move |_| {
            unsubscribe_on_cleanup();
            self.run_revision.track();
            self.read(&query)
        })
    }

    /// Memoizes a query of the snapshot, so that a view updates only when its own part changes.
    pub fn watch_snapshot<T: PartialEq + Send + Sync + 'static>(
        self,
        query: impl Fn(&Snapshot) -> T + Send + Sync + 'static,
    ) -> Memo<T> {
        let query: Box<dyn Fn(&Snapshot) -> T + Send + Sync> = Box::new(query);
        Memo::new(move |_| {
            unsubscribe_on_cleanup();
            self.snapshot.with(|snapshot| query(snapshot))
        })
    }

    /// Mutates the session, then notifies views once.
    pub fn mutate<T>(self, mutate: impl FnOnce(&mut Session) -> T) -> T {
        let mut result = None;
        self.session.update_value(|session| result = Some(mutate(session)));
        self.sync_signals();
        result.expect("the session should live as long as the player")
    }

    /// For mutations that do not affect the state at the current time.
    pub fn mutate_untracked(self, mutate: impl FnOnce(&mut Session)) {
        self.session.update_value(mutate);
    }

    /// Publishes the session's time and revision, as often as the rate limits allow.
    pub(crate) fn sync_signals(self) {
        let (revision, now) =
            self.session.with_value(|session| (session.revision(), session.now().0));
        if self.clock.get_untracked() != now {
            self.clock.set(now);
        }
        self.publish_revision(revision);
        // Playback or simulating ahead may have finished the work that `progress` reports.
        self.sync_progress();
    }

    pub(crate) fn notify_run_changed(self) {
        self.run_revision.update(|count| *count += 1);
    }

    /// Publishes the scenario after an edit, and resumes simulating ahead.
    fn sync_text(self) {
        let text = self.read(|session| session.text().to_owned());
        crate::shell::save_scenario_for_crash(&text);
        if self.text.get_untracked() != text {
            self.text.set(text);
            self.cancel_evidence_request();
            // A user who operates the cluster needs its idle time, and prompt responses.
            self.auto_speed.set(false);
            self.pacer.set_value(pacing::Pacer::default());
            // Bypass throttling, so that no view mixes the new text with old state.
            self.publish_revision_now();
        }
        self.sync_progress();
        self.notify_run_changed();
        self.request_frames();
    }

    /// Replaces the scenario, keeping the current time.
    pub fn replace_scenario(self, text: &str) {
        // Save the text first, so that the crash screen can offer it if the edit panics.
        crate::shell::save_scenario_for_crash(text);
        self.mutate(|session| session.edit(text));
        self.sync_text();
    }

    /// Like [`Self::replace_scenario`], but during a what-if only the changed run gets the edit.
    pub fn change_design(self, text: &str) {
        self.mutate(|session| session.change_design(text));
        self.sync_text();
    }

    /// Applies a structured edit to the scenario.
    pub fn apply_edit(self, edit: &Edit<'_>) {
        self.mutate(|session| session.rewrite(edit));
        self.sync_text();
    }

    /// Adds a statement at the current time. A finished run resumes to show the effect.
    pub fn inject_statement(self, statement: &str) {
        let was_finished = self.is_at_end();
        self.mutate(|session| session.insert_statement(statement));
        self.frame_state.update_value(|state| state.has_unpainted_action = true);
        self.sync_text();
        if was_finished && !self.is_at_end() {
            self.play();
        }
    }

    /// Adds statements relative to the current time as one edit, so that one Undo removes them all,
    /// and resumes playback to show their effect.
    pub fn inject_statements(self, statements: &[session::PlannedStatement]) {
        self.mutate(|session| session.insert_statements(statements));
        self.frame_state.update_value(|state| state.has_unpainted_action = true);
        self.sync_text();
        if !self.playing.get_untracked() && !self.is_at_end() {
            self.play();
        }
    }

    /// Like [`Self::inject_statements`], for statements that need another declaration, such as a
    /// cluster with a cache node. `text` has that declaration, and one Undo reverts both changes.
    pub fn replace_and_inject(self, text: &str, statements: &[session::PlannedStatement]) {
        let needs_replacement = *self.text.read_untracked() != text;
        self.replace_scenario(text);
        self.inject_statements(statements);
        if needs_replacement {
            self.mutate(Session::merge_last_edits);
        }
    }

    /// Extends a run that would end within `micros` of the playhead, so that an action can finish.
    pub fn reserve_time(self, micros: u64) {
        let now = self.read(Session::seek_target).0;
        if self.read(|session| !session.is_endless() && now + micros > session.end().0) {
            self.apply_edit(&Edit::End(Time(now + EXTENSION_MICROS)));
        }
    }

    /// Adds a statement at the given simulated time.
    pub fn inject_at(self, micros: u64, statement: &str) {
        self.mutate(|session| session.insert_statement_at(Time(micros), statement));
        self.sync_text();
    }

    /// Removes the statements that are scheduled after the current time.
    pub fn drop_future_statements(self) {
        self.mutate(Session::discard_future_statements);
        self.sync_text();
    }

    /// Cancels the long-running work in progress.
    pub fn cancel_pending_work(self) {
        self.mutate(Session::cancel);
        self.sync_text();
    }

    /// Continues past a halt, even though that blocks the page.
    pub fn continue_past_halt(self) {
        self.mutate(Session::lift_time_limit);
        self.request_frames();
    }

    /// Runs the same text again, now that a lab has what it lacked.
    pub fn reparse(self) {
        self.mutate(Session::reparse);
        // The text is unchanged, but everything that views derive from it is out of date.
        self.text.notify();
        self.publish_revision_now();
        self.sync_text();
    }

    pub fn undo(self) {
        self.mutate(Session::undo);
        self.sync_text();
    }

    pub fn redo(self) {
        self.mutate(Session::redo);
        self.sync_text();
    }

    /// The view on which the scenario opens.
    #[must_use]
    pub fn default_stage_mode(self) -> StageMode {
        self.read(|session| StageMode::default_for(self.labs, session))
    }

    /// Whether all verdicts are hidden, even past ones, so as not to spoil a narrated scenario.
    pub fn hides_verdicts(self) -> bool {
        let has_captions = || self.timeline_lanes.with(|lanes| !lanes.captions.is_empty());
        self.hides_future_verdicts() && has_captions()
    }

    /// Whether verdicts ahead of the playback position are hidden, in any kind of scenario.
    pub fn hides_future_verdicts(self) -> bool {
        !self.verdicts_revealed.get() && self.stage_mode.get() != StageMode::Results
    }

    /// The time of the first verdict ahead of the playhead, from which on verdicts are hidden.
    /// `None` if none are hidden. Unlike the clock, this changes only when a verdict is passed.
    pub fn verdicts_hidden_from(self) -> Memo<Option<Time>> {
        Memo::new(move |_| {
            if !self.hides_future_verdicts() {
                return None;
            }
            let now = Time(self.clock.get());
            self.timeline_lanes.with(|lanes| {
                let decision_times = lanes.verdicts.iter().map(|verdict| verdict.marker.at);
                decision_times.filter(|time| *time > now).min()
            })
        })
    }

    /// Memoizes a query that is rerun when the scenario text changes, but not during playback,
    /// unless the query itself tracks other signals.
    pub fn watch_text<T: ViewModel>(
        self,
        query: impl Fn(&Session) -> T + Send + Sync + 'static,
    ) -> Memo<T> {
        let query: Box<dyn Fn(&Session) -> T + Send + Sync> = Box::new(query);
        Memo::new(move |_| {
            unsubscribe_on_cleanup();
            self.text.track();
            self.read(&query)
        })
    }
}

/// Encodes a scenario for a URL fragment.
#[must_use]
pub fn encode_link(text: &str) -> String {
    shardlab_runtime::session::encode_link(text)
}
