//! The learner's current answer, and its effect on the picture.
//!
//! Invariant: the picture shows an answer that can run, and only such an answer is saved. An invalid
//! value stays in its field beside an error, while the control's previous value stands in for it. A
//! typing mistake therefore neither blanks the picture nor blocks the other controls.

use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_course::{Answer, Control, Input, RunnableAnswer, Task};
use shardlab_ui::closeup::{PictureInput, PictureInputs};
use shardlab_ui::lab::{Labs, use_labs};

use super::transport;
use crate::model::library::Step;
use crate::model::progress::Effort;
use crate::prose::inline;
use crate::step::run::Run;
use crate::store::{self, PROGRESS};

/// The state that all parts of a task's page share.
#[derive(Clone, Copy)]
pub(super) struct Form {
    pub(super) step: Step,
    pub(super) task: &'static Task,
    /// A task of calculations alone has no run.
    pub(super) run: Option<Run>,
    /// The contents of the fields, which may be invalid.
    pub(super) answer: RwSignal<Answer>,
    /// Set while playing the run would give away an estimate.
    pub(super) is_held: RwSignal<bool>,
    labs: &'static Labs,
    /// The answer whose run is in the picture.
    shown: StoredValue<Answer>,
    /// Unlike `shown`, this includes SQL that has been typed but not run, and may be half finished.
    saved: StoredValue<Answer>,
    /// The reasons why changes had no effect, by the name of their control.
    errors: RwSignal<BTreeMap<String, String>>,
}

impl Form {
    pub(super) fn open(step: Step, task: &'static Task) -> Self {
        let labs = use_labs();
        let answer = task.without_stale_values(&PROGRESS.read_untracked().opening_answer(step));
        let RunnableAnswer { answer: shown, errors } =
            task.runnable_answer(labs.simulation_registry, &answer, &Answer::new());
        let open_run = || Run::new(&task.scenario(&shown, Task::SHOWN_SEED), step.view());
        let form = Self {
            step,
            task,
            run: task.has_scenario().then(open_run),
            answer: RwSignal::new(answer),
            is_held: RwSignal::new(task.estimates_run()),
            labs,
            saved: StoredValue::new(shown.clone()),
            shown: StoredValue::new(shown),
            errors: RwSignal::new(errors),
        };
        if let Some(run) = form.run {
            run.player.seek(form.schedule_moment(0).unwrap_or(task.opens_at.0));
        }
        form
    }

    pub(super) fn value(self, control: &'static Control) -> Signal<String> {
        Memo::new(move |_| control.value(&self.answer.read())).into()
    }

    /// The value with which the picture runs. This changes together with the player's text.
    pub(super) fn shown_value(self, control: &Control) -> String {
        self.shown.with_value(|shown| control.value(shown))
    }

    /// Changes a value without running it, as while the learner is typing.
    pub(super) fn draft(self, control: &Control, value: String) {
        if control.value(&self.answer.read_untracked()) != value {
            self.answer.write().insert(control.name.clone(), value);
        }
    }

    /// Like `draft`, but also saves the answer, so that leaving the page does not lose typed text.
    pub(super) fn save_draft(self, control: &Control, value: String) {
        self.draft(control, value);
        self.save();
    }

    /// Changes a value, saves the answer and shows the consequence.
    pub(super) fn set(self, control: &'static Control, value: String) {
        self.draft(control, value);
        untrack(|| self.show_change(control));
        self.save();
    }

    /// The contents of the fields, with each invalid value replaced by the one in `fallback`.
    fn runnable(self, fallback: StoredValue<Answer>) -> RunnableAnswer {
        let (entered, fallback) = (self.answer.get_untracked(), fallback.get_value());
        self.task.runnable_answer(self.labs.simulation_registry, &entered, &fallback)
    }

    /// Shows each error beside its cause, and reruns unless `control` itself has one.
    fn show_change(self, control: &Control) {
        let Some(run) = self.run.filter(|_| control.estimate().is_none()) else { return };
        let RunnableAnswer { answer, errors } = self.runnable(self.shown);
        let is_refused = errors.contains_key(&control.name);
        self.show_errors(errors);
        if is_refused {
            return;
        }
        let text = self.task.scenario(&answer, Task::SHOWN_SEED);
        self.shown.set_value(answer);
        run.player.pause();
        match control.input {
            // The learner is working on the moment in view, so the time must not change.
            Input::Actions(_) => run.load(&text),
            Input::Numbers(_) if control.binding().is_some() => run.load(&text),
            Input::Schedule(_) => self.show_latest_turn(run, &text),
            _ => self.replay(run, &text),
        }
    }

    /// Blank SQL gets plain words, because its error would describe the author's scenario.
    fn show_errors(self, mut errors: BTreeMap<String, String>) {
        for control in &self.task.controls {
            let is_blank_sql = matches!(control.input, Input::Sql(_))
                && control.value(&self.answer.read_untracked()).trim().is_empty();
            if is_blank_sql && let Some(error) = errors.get_mut(&control.name) {
                "Write some SQL first.".clone_into(error);
            }
        }
        self.errors.set(errors);
    }

    /// Loads `text` and plays it from the opening, or only up to the latest turn of a schedule.
    fn replay(self, run: Run, text: &str) {
        // Rewinding first avoids simulating the new scenario up to the old time.
        run.player.seek(self.task.opens_at.0);
        run.load(text);
        if let Some(moment) = self.schedule_moment(0) {
            run.player.glide_to(moment);
        } else if !self.is_held.get_untracked() {
            transport::play(self.task, run.player);
        }
    }

    /// Plays a turn that was added, or jumps back over one that was undone.
    fn show_latest_turn(self, run: Run, text: &str) {
        let start = self.schedule_moment(/* turns_ago */ 1).unwrap_or(0);
        let end = self.schedule_moment(/* turns_ago */ 0).unwrap_or(0);
        let is_ahead = end > run.player.clock.get_untracked();
        run.player.seek(if is_ahead { start } else { end });
        run.load(text);
        if is_ahead {
            transport::step_to(run.player, end);
        }
    }

    /// The moment after the schedule's latest turn or an earlier one, if the task has a schedule.
    fn schedule_moment(self, turns_ago: usize) -> Option<u64> {
        self.task.controls.iter().find_map(|control| {
            let Input::Schedule(schedule) = &control.input else { return None };
            let turns = schedule.turns(&self.shown_value(control)).ok()?;
            Some(schedule.moment_after(turns.len().saturating_sub(turns_ago)))
        })
    }

    /// Saves the answer and plays its run to the end, so that the picture agrees with the grade.
    pub(super) fn play_out(self) -> Result<(), String> {
        if let Some(run) = self.run {
            let answer = self.answer.get_untracked();
            let text = self.task.shown_scenario(self.labs.simulation_registry, &answer)?;
            self.shown.set_value(answer);
            self.is_held.set(false);
            if *run.player.text.read_untracked() != text {
                run.player.pause();
                self.replay(run, &text);
            } else if !run.player.is_at_end() {
                transport::play(self.task, run.player);
            }
        }
        self.errors.set(BTreeMap::new());
        self.save();
        Ok(())
    }

    /// A verdict describes the whole run, and would contradict a picture that is still half-way.
    /// The picture therefore moves to the end, unless the verdict is best seen at `decisive_micros`.
    pub(super) fn finish_playback(self, decisive_micros: Option<u64>) {
        let Some(Run { player, .. }) = self.run else { return };
        match decisive_micros {
            Some(moment) => {
                player.pause();
                player.seek(moment);
            }
            None => transport::step_to(player, player.read(|session| session.end().0)),
        }
    }

    pub(super) fn apply_solution(self) {
        self.answer.set(self.task.solution.clone());
        if let Err(message) = untrack(|| self.play_out()) {
            self.refuse(&self.task.controls[0], message);
        }
    }

    /// An invalid value is not saved, because reopening the task would discard it, and the last
    /// valid one would be gone too.
    fn save(self) {
        let RunnableAnswer { answer, .. } = self.runnable(self.saved);
        self.saved.set_value(answer.clone());
        store::update(|progress| {
            progress.answers.insert(self.step.path(), answer);
        });
    }

    pub(super) fn record_effort(self, change: impl FnOnce(&mut Effort)) {
        store::update(|progress| progress.record_effort(self.step, change));
    }

    /// Shows `message` beside the control until the next change.
    pub(super) fn refuse(self, control: &'static Control, message: String) {
        self.errors.write().insert(control.name.clone(), message);
    }

    pub(super) fn error_note(self, control: &'static Control) -> impl IntoView {
        let note = move || {
            let error = self.errors.with(|errors| errors.get(&control.name).cloned())?;
            Some(view! { <p class="learn-note fault" data-role="input-error">{inline(&error)}</p> })
        };
        view! { <div role="status">{note}</div> }
    }

    pub(super) fn picture_inputs(self) -> PictureInputs {
        PictureInputs(
            self.task.controls.iter().filter_map(|control| self.picture_input(control)).collect(),
        )
    }

    fn picture_input(self, control: &'static Control) -> Option<PictureInput> {
        let binding = control.binding()?.to_owned();
        let value = self.value(control);
        let (allowed, items) = match &control.input {
            Input::Options(options) => {
                (options.labels(), Signal::derive(move || vec![value.get()]))
            }
            Input::Numbers(numbers) => {
                (numbers.scale(), Signal::derive(move || numbers.items(&value.get())))
            }
            _ => return None,
        };
        let set_items = Callback::new(move |changed: Vec<String>| {
            // A drag reports every movement of the pointer, and most of them change nothing.
            if changed != items.get_untracked() {
                self.set(control, changed.join(", "));
            }
        });
        Some(PictureInput { binding, allowed, items, set_items })
    }
}
