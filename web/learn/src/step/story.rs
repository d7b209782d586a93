//! A step that is told in beats: one picture, with one thought at a time below it.
//!
//! Continue shows the next beat's first sentence, which tells the reader where to look, and after a
//! short pause plays the run to that beat. The second sentence and the highlights appear on arrival,
//! because they usually describe the result. Going back, or following a link to a beat, jumps
//! without playing.
//!
//! Three things proceed independently. The narrator searches a run of its own for each beat's
//! *stop*, the moment that its cue names. The reader sets a *destination*. The player travels there
//! as soon as that stop is known.
//!
//! Invariant: a beat is shown only after its stop has been found. Stops are found in order, so
//! those of all earlier beats are known too.

use std::time::Duration;

use leptos::ev;
use leptos::prelude::*;
use shardlab_app::panels::evidence::highlight;
use shardlab_course::cue::Meter;
use shardlab_course::narrator::{Narration, Narrator, Stop};
use shardlab_course::{Beat, Choice, figure, sentences};
use shardlab_ui::player::playback::wall_clock_ms;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::{shell, url};
use wasm_bindgen::JsCast;
use web_sys::{Element, KeyboardEvent};

use super::run::Run;
use super::{blocks, diagram, header, mark_as_read, navigation, picture};
use crate::model::library::Step;
use crate::pages::prerequisites;
use crate::prose::Prose;
use crate::{href, page_url};

/// The narrator yields to the browser after working for this long.
const NARRATION_SLICE_MS: f64 = 12.0;
/// Nothing moves while the reader waits for a stop, so finding it matters more than drawing.
const AWAITED_SLICE_MS: f64 = 45.0;
/// The picture holds still for this long after a new sentence appears, because nobody can read and
/// watch at once.
const READING_PAUSE: Duration = Duration::from_millis(1_200);

/// The beat that the reader has asked for, and how the picture should get there.
#[derive(Clone, Copy, PartialEq)]
struct Destination {
    beat: usize,
    is_played: bool,
}

/// The reader's position among the beats of one step.
#[derive(Clone, Copy)]
struct Story {
    step: Step,
    run: Run,
    beats: StoredValue<Vec<Beat<'static>>>,
    /// The reader's answer to the prediction of each beat.
    answers: StoredValue<Vec<RwSignal<Option<&'static Choice>>>>,
    /// The stops that the narrator has found so far, one for each beat.
    stops: RwSignal<Vec<Stop>>,
    /// Set if the narrator has failed, for example because a cue's event never happens.
    error: RwSignal<Option<String>>,
    destination: RwSignal<Destination>,
    /// The beat whose picture is shown. It lags behind `destination` while the run plays.
    shown: RwSignal<Option<usize>>,
}

/// The step's page, opened at `beat_number`, which counts from 1. The section must have beats.
pub(super) fn page(step: Step, run: Run, beat_number: usize) -> AnyView {
    let story = Story::open(step, run, beat_number);
    let keys = window_event_listener(ev::keydown, move |event| untrack(|| story.on_key(&event)));
    on_cleanup(move || keys.remove());
    let is_travelling = Memo::new(move |_| story.is_travelling());
    let shown = Memo::new(move |_| story.shown.get());
    Effect::new(move || {
        if shown.get() == Some(story.beat_count() - 1) && !shell::is_covered() {
            untrack(|| mark_as_read(step));
        }
    });
    let narrated = Memo::new(move |_| story.narrated_beat());
    let is_opening = move || step.index == 0 && shown.get() == Some(0);
    view! {
        <div class="story" data-beat=move || shown.get().map(|index| index + 1)
            data-playing=is_travelling data-pending=move || story.is_pending()>
            {header(step, Some(run))}
            <section class="story-picture" id="stage" tabindex="-1" aria-label="Simulation">
                <h2 class="visually-hidden">"Simulation"</h2>
                {picture::stage(run)}
                {move || diagram::view(step.section(), story.destination.get().beat)}
            </section>
            <div class="story-meters">
                {move || story.meters()}
                <div hidden=move || !is_opening()>{prerequisites(step.library, step.document)}</div>
            </div>
            <div class="story-card">
                <div class="story-text" aria-live="polite" tabindex="0" role="group"
                    aria-label="Narration">
                    <For each=move || narrated.get() key=|index| *index
                        children=move |index| untrack(|| story.text(index)) />
                    <Show when=move || narrated.get().is_none()>
                        <p class="muted">"Running the cluster …"</p>
                    </Show>
                    {move || story.error.get().map(|error| view! {
                        <p class="learn-note fault">"This lesson disagrees with its run: "{error}</p>
                    })}
                </div>
                {story.controls()}
            </div>
        </div>
    }
    .into_any()
}

/// The picture and the sentence of the step's last beat, without controls.
pub(super) fn last_beat(step: Step, run: Run) -> AnyView {
    run.allow_look_ahead();
    let story = Story::open(step, run, step.section().beats().len());
    let shown = Memo::new(move |_| story.shown.get());
    view! {
        <div class="story-picture" data-beat=move || shown.get().map(|index| index + 1)
            data-pending=move || story.is_pending()>
            {picture::stage(run)}
            {diagram::view(step.section(), story.beat_count() - 1)}
        </div>
        <div class="story-meters">{move || story.meters()}</div>
        <div class="story-text" aria-live="polite">
            <For each=move || shown.get() key=|index| *index
                children=move |index| untrack(|| story.text(index)) />
        </div>
    }
    .into_any()
}

impl Story {
    fn open(step: Step, run: Run, beat_number: usize) -> Self {
        let beats = step.section().beats();
        let first = Destination { beat: beat_number.clamp(1, beats.len()) - 1, is_played: false };
        let story = Self {
            step,
            run,
            answers: StoredValue::new(beats.iter().map(|_| RwSignal::new(None)).collect()),
            beats: StoredValue::new(beats),
            stops: RwSignal::default(),
            error: RwSignal::default(),
            destination: RwSignal::new(first),
            shown: RwSignal::default(),
        };
        // The statements of a lesson are known to be small, so a slow device must not halt at them.
        run.player.continue_past_halt();
        story.show_view_of(first.beat);
        story.narrate(Narrator::new(run.player.labs.simulation_registry, step.section()));
        story.follow_destination();
        story
    }

    fn beat(self, index: usize) -> Beat<'static> {
        self.beats.read_value()[index]
    }

    fn beat_count(self) -> usize {
        self.beats.read_value().len()
    }

    fn is_travelling(self) -> bool {
        self.shown.get() != Some(self.destination.get().beat)
    }

    fn is_pending(self) -> bool {
        self.is_travelling() && self.error.read().is_none()
    }

    /// The beat whose text is shown: the destination, once the figures of its stop are known.
    fn narrated_beat(self) -> Option<usize> {
        let beat = self.destination.get().beat;
        (beat < self.stops.read().len()).then_some(beat)
    }

    /// Finds the stops in the background, until all are found or the reader leaves the step.
    fn narrate(self, mut narrator: Narrator<'static>) {
        if self.stops.is_disposed() {
            return;
        }
        let is_awaited = self.stops.read_untracked().len() <= self.destination.get_untracked().beat;
        let slice_ms = if is_awaited { AWAITED_SLICE_MS } else { NARRATION_SLICE_MS };
        let deadline = wall_clock_ms() + slice_ms;
        while wall_clock_ms() < deadline {
            match narrator.advance() {
                Ok(Narration::Searching) => {}
                Ok(Narration::Found(stop)) => self.stops.write().push(stop),
                Ok(Narration::Finished) => return,
                Err(error) => return self.error.set(Some(error)),
            }
        }
        set_timeout(move || self.narrate(narrator), Duration::ZERO);
    }

    /// Sets off for the destination once its stop is known, and notices the arrival.
    fn follow_destination(self) {
        let player = self.run.player;
        let stop = Memo::new(move |_| self.stops.read().get(self.destination.get().beat).cloned());
        Effect::new(move || {
            let destination = self.destination.get();
            if let Some(stop) = stop.get() {
                untrack(|| self.travel(destination, &stop));
            }
        });
        Effect::new(move || {
            let (destination, now) = (self.destination.get(), player.clock.get());
            let is_at_rest = !player.playing.get() && player.progress.read().is_none();
            match stop.get().filter(|stop| is_at_rest && stop.at.0 == now) {
                Some(stop) => untrack(|| self.arrive(destination.beat, stop)),
                None if player.highlights.read_untracked().is_some() => player.highlights.set(None),
                None => {}
            }
        });
    }

    /// A cue's view lasts until a later cue changes it, so the latest one up to `beat` applies.
    fn show_view_of(self, beat: usize) {
        let latest_view = (0..=beat).rev().find_map(|index| self.beat(index).cue.view);
        self.run.show(latest_view.unwrap_or(self.step.view()));
    }

    fn travel(self, destination: Destination, stop: &Stop) {
        let Destination { beat, is_played } = destination;
        let player = self.run.player;
        // The text describes the authored run, so any change made through the picture is dropped.
        if self.run.is_modified() {
            self.run.restore();
        }
        player.clear_selection();
        self.show_view_of(beat);
        // A jump starts at the stop itself. Playback starts at the previous stop, or later if the cue
        // has a lead-in.
        let mut start = stop.at.0;
        if is_played && let Some(previous) = beat.checked_sub(1) {
            let lead_in = self.beat(beat).cue.lead_in.map_or(u64::MAX, |lead_in| lead_in.0);
            start = stop.at.0.saturating_sub(lead_in).max(self.stops.read()[previous].at.0);
        }
        let end = stop.at.0;
        player.pause();
        player.seek(start);
        let has_motion = start < end && !player.reduced_motion.get();
        if has_motion && self.is_travelling() {
            // The reader may have moved on or left the step during the pause.
            let is_still_wanted = move || self.destination.try_get_untracked() == Some(destination);
            set_timeout(
                move || {
                    if is_still_wanted() {
                        player.glide_to(end);
                    }
                },
                READING_PAUSE,
            );
        } else {
            player.glide_to(end);
        }
    }

    fn arrive(self, beat: usize, stop: Stop) {
        self.shown.set(Some(beat));
        highlight(self.run.player, stop.highlights);
    }

    fn go_to(self, beat: usize, is_played: bool) {
        self.destination.set(Destination { beat, is_played });
        url::replace(&page_url(&navigation::beat_path(self.step, beat + 1), url::current().embed));
    }

    /// A reader who continues during playback skips the rest of the motion, but not the sentence.
    fn forward(self) {
        let beat = self.destination.get().beat;
        let is_broken = self.error.read().is_some();
        if self.is_travelling() && !is_broken {
            self.go_to(beat, /* is_played */ false);
        } else if beat + 1 < self.beat_count() && !is_broken {
            self.go_to(beat + 1, /* is_played */ true);
        } else {
            url::navigate(&self.next_step_href());
        }
    }

    fn next_step_href(self) -> String {
        href(&self.step.sibling(self.step.index + 1).map_or_default(Step::path))
    }

    /// The link that Continue follows from `beat`. A recording of the story needs it, as well as
    /// the one for Back.
    fn next_href(self, beat: usize) -> String {
        if beat + 1 < self.beat_count() { self.beat_href(beat + 1) } else { self.next_step_href() }
    }

    fn previous_href(self, beat: usize) -> Option<String> {
        let within_step = beat.checked_sub(1).map(|previous| self.beat_href(previous));
        within_step.or_else(|| navigation::previous_href(self.step))
    }

    fn beat_href(self, beat: usize) -> String {
        href(&navigation::beat_path(self.step, beat + 1))
    }

    fn back(self) {
        if let Some(beat) = self.destination.get().beat.checked_sub(1) {
            self.go_to(beat, /* is_played */ false);
        } else if let Some(link) = navigation::previous_href(self.step) {
            url::navigate(&link);
        }
    }

    fn on_key(self, event: &KeyboardEvent) {
        let has_modifier =
            event.alt_key() || event.ctrl_key() || event.meta_key() || event.shift_key();
        if has_modifier || event.default_prevented() || target_uses_arrows(event) {
            return;
        }
        match event.key().as_str() {
            "ArrowRight" => self.forward(),
            "ArrowLeft" => self.back(),
            _ => {}
        }
    }

    /// A beat's sentences with the figures of its stop. A glossary term that an earlier beat has
    /// used is not marked again.
    fn text(self, index: usize) -> AnyView {
        let beat = self.beat(index);
        let figures = self.stops.read()[index].figures.clone();
        let text =
            figure::substitute(&beat.text(), |name| figures.get(name).cloned().unwrap_or_default());
        let mut prose = Prose::new(self.step, None);
        (0..index).for_each(|earlier| prose.skip_terms_of(&self.beat(earlier).text()));
        // Each sentence becomes a paragraph, so that the style sheet can hold back the second.
        let paragraphs = prose.blocks(&sentences(&text).join("\n\n"));
        let answer = self.answers.read_value()[index];
        let question = beat
            .predictions()
            .next()
            .map(|question| blocks::prediction(question, &mut prose, answer));
        view! { <div class="story-beat">{paragraphs}{question}</div> }.into_any()
    }

    /// The meters of the destination, which count along while the run plays there.
    fn meters(self) -> impl IntoView {
        let player = self.run.player;
        player.coarse_revision.track();
        player.playing.track();
        let meter = |Meter { label, metric }: &'static Meter| {
            let value = player.read(|session| figure::measure_now(session, metric));
            view! { <p>{label.as_str()}" "<b>{value.unwrap_or_else(|| "–".to_owned())}</b></p> }
        };
        self.beat(self.destination.get().beat).cue.meters.iter().map(meter).collect_view()
    }

    fn controls(self) -> AnyView {
        let beat = Memo::new(move |_| self.destination.get().beat);
        let awaits_prediction = Memo::new(move |_| {
            let is_unanswered = self.answers.read_value()[beat.get()].read().is_none();
            let has_question = self.beat(beat.get()).predictions().next().is_some();
            has_question && is_unanswered && !self.is_travelling()
        });
        let is_at_start = Signal::derive(move || self.step.index == 0 && beat.get() == 0);
        let has_no_motion = Signal::derive(move || {
            let time_of = |index: usize| self.stops.read().get(index).map(|stop| stop.at);
            time_of(beat.get().saturating_sub(1)) == time_of(beat.get())
        });
        view! {
            <nav class="story-controls" aria-label="Beats"
                data-previous=move || self.previous_href(beat.get())
                data-next=move || self.next_href(beat.get())>
                <Button label="Back" data_role="back" shortcut="ArrowLeft" disabled=is_at_start
                    on_press=move |()| untrack(|| self.back()) />
                <span class="muted">
                    {move || format!("{} of {}", beat.get() + 1, self.beat_count())}
                </span>
                <Button label="Replay" class="plain" data_role="replay" disabled=has_no_motion
                    on_press=move |()| self.go_to(beat.get_untracked(), /* is_played */ true) />
                <button type="button" class="button" class:main=move || !awaits_prediction.get()
                    data-role="continue" aria-keyshortcuts="ArrowRight"
                    on:click=move |_| untrack(|| self.forward())>
                    {move || if awaits_prediction.get() { "Skip" } else { "Continue" }}
                </button>
            </nav>
        }
        .into_any()
    }
}

/// Whether the key was pressed in a form field or a scrolling table, which needs the arrows itself.
/// The listener is on the window, so it sees those keys too.
fn target_uses_arrows(event: &KeyboardEvent) -> bool {
    let target = event.target().and_then(|target| target.dyn_into::<Element>().ok());
    target.is_some_and(|target| {
        target.matches("input, textarea, select, pre, .prose-table").unwrap_or(false)
    })
}
