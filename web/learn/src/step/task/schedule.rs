//! The programs of a schedule, side by side. The learner decides which one takes the next step.
//!
//! Only a complete schedule can be graded, but nobody should have to step through a transaction that
//! the database has already aborted. Once only such steps remain, they are taken automatically.

use leptos::prelude::*;
use shardlab_course::{Control, ScheduleControl, Task, figure};
use shardlab_ui::player::session::{Session, Time};
use shardlab_ui::widgets::button::Button;

use super::form::Form;
use crate::prose::inline;

/// A `schedule` control, with the turns that the learner has taken.
#[derive(Clone, Copy)]
struct Stepper {
    form: Form,
    control: &'static Control,
    schedule: &'static ScheduleControl,
    /// The index of the session that took each turn.
    turns: Memo<Vec<usize>>,
}

pub(super) fn view(
    form: Form,
    control: &'static Control,
    schedule: &'static ScheduleControl,
) -> AnyView {
    let value = form.value(control);
    let turns = Memo::new(move |_| schedule.turns(&value.get()).unwrap_or_default());
    let stepper = Stepper { form, control, schedule, turns };
    let status = move || format!("{} of {} steps", turns.read().len(), schedule.step_count());
    let undo = move |()| stepper.change(|turns| stepper.undo(turns));
    let programs = (0..schedule.sessions.len()).map(|session| stepper.program(session));
    view! {
        <section class="task-control" data-control=control.name.as_str()>
            <div class="task-row">
                <h3>{inline(&control.label)}</h3>
                <small class="muted" role="status">{status}</small>
                <Button label="Undo" class="small" data_role="undo-step" on_press=undo />
                <Button label="Reset" class="small" data_role="reset-steps"
                    on_press=move |()| stepper.change(Vec::clear) />
            </div>
            <div class="task-programs">{programs.collect_view()}</div>
            {form.error_note(control)}
        </section>
    }
    .into_any()
}

/// `turns`, followed by the remaining steps of one session after another.
fn completed(schedule: &ScheduleControl, turns: &[usize]) -> Vec<usize> {
    let mut all_turns = turns.to_vec();
    for session in 0..schedule.sessions.len() {
        while schedule.next_step(&all_turns, session).is_some() {
            all_turns.push(session);
        }
    }
    all_turns
}

impl Stepper {
    fn change(self, edit: impl FnOnce(&mut Vec<usize>)) {
        let mut turns = self.turns.get_untracked();
        edit(&mut turns);
        self.form.set(self.control, self.schedule.format(&turns));
    }

    fn take_turn(self, turns: &mut Vec<usize>, session: usize) {
        turns.push(session);
        if self.has_only_futile_steps_left(turns) {
            *turns = completed(self.schedule, turns);
        }
    }

    /// Removes the learner's latest turn, together with any automatic ones that followed it.
    fn undo(self, turns: &mut Vec<usize>) {
        while turns.pop().is_some() && self.has_only_futile_steps_left(turns) {}
    }

    /// Whether steps remain after `turns`, and all belong to sessions that the database has aborted
    /// and that commit nothing more. The picture has not played the latest turn yet, so a separate
    /// run of the completed schedule decides.
    fn has_only_futile_steps_left(self, turns: &[usize]) -> bool {
        let Self { form, control, schedule, .. } = self;
        let all_turns = completed(schedule, turns);
        let remaining = &all_turns[turns.len()..];
        let has_transactions =
            |session: &Session| figure::measure_now(session, "forced-aborts").is_some();
        let Some(run) = form.run.filter(|run| run.player.read(has_transactions)) else {
            return false;
        };
        if remaining.is_empty() {
            return false;
        }
        let mut answer = form.answer.get_untracked();
        answer.insert(control.name.clone(), schedule.format(&all_turns));
        let text = form.task.scenario(&answer, Task::SHOWN_SEED);
        let mut trial = Session::open(run.player.labs.simulation_registry, &text);
        trial.run_to_end();
        let mut count_after = |turn_count: usize, metric: &str, session: usize| {
            trial.seek(Time(schedule.moment_after(turn_count)));
            let name = format!("{metric}({})", schedule.sessions[session].name);
            figure::measure_now(&trial, &name).and_then(|count| count.parse::<u64>().ok())
        };
        remaining.iter().all(|&session| {
            let aborts = count_after(turns.len(), "forced-aborts", session).unwrap_or(0);
            aborts > 0
                && count_after(turns.len(), "commits", session)
                    == count_after(all_turns.len(), "commits", session)
        })
    }

    /// The numbers, counted from 1, of the turns that `session` has taken.
    fn turn_numbers(self, session: usize) -> Vec<usize> {
        let numbered = (1..).zip(self.turns.get());
        numbered.filter(|(_, taker)| *taker == session).map(|(number, _)| number).collect()
    }

    /// One session's column. Each step that has run shows its number in the interleaving.
    fn program(self, session: usize) -> impl IntoView {
        let program = &self.schedule.sessions[session];
        let taken = Memo::new(move |_| self.turn_numbers(session));
        let is_finished = move || taken.read().len() == program.steps.len();
        let line = move |index: usize| {
            let number = move || taken.read().get(index).copied();
            view! {
                <li class:taken=move || number().is_some()
                    aria-current=move || (taken.read().len() == index).then_some("step")>
                    <span class="task-turn">{number}</span>
                    <span>{inline(&program.steps[index].label)}</span>
                </li>
            }
        };
        let step = move |_| {
            if !untrack(is_finished) {
                self.change(|turns| self.take_turn(turns, session));
            }
        };
        // A `disabled` button would lose the keyboard focus after the last step.
        view! {
            <div class="task-program" data-session=program.name.as_str()>
                <h4>{inline(&program.label)}</h4>
                <ol>{(0..program.steps.len()).map(line).collect_view()}</ol>
                <button type="button" class="button" data-role="take-step" on:click=step
                    aria-disabled=move || is_finished().to_string()>
                    {move || if is_finished() { "No steps left" } else { "Step" }}
                    <span class="visually-hidden">": "{program.label.as_str()}</span>
                </button>
            </div>
        }
    }
}
