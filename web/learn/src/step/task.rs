//! The form of a task: its controls, budget, goals and hints.
//!
//! Changing a control discards any grading results, replays the scenario with the new settings and
//! saves the answer. The answer is graded only on request, by the `grading` module.

use leptos::prelude::*;
use shardlab_course::{Answer, Control, Setting, Task, TaskKind};
use shardlab_ui::widgets::button::Button;

use super::grading::Grading;
use super::run::{Run, saved_answer};
use crate::model::library::Step;
use crate::prose::{Prose, inline};
use crate::store;

pub(super) fn form(step: Step, task: &'static Task, run: Run, prose: &mut Prose) -> AnyView {
    let answer = RwSignal::new(saved_answer(step));
    let grading = Grading::new(step, task, answer, run);
    let apply = move |answer: &Answer| {
        grading.reset();
        // Rewinding first avoids simulating the new scenario up to the old time.
        run.player.seek(0);
        run.load(&task.scenario(answer, *Task::SEEDS.start()));
        run.replay();
        store::update(|progress| {
            progress.answers.insert(step.path(), answer.clone());
        });
    };
    Effect::watch(
        move || answer.get(),
        move |answer, _, _| apply(answer),
        /* immediate */ false,
    );
    let title = match task.kind {
        TaskKind::Fix => "Fix it",
        TaskKind::Break => "Break it",
        TaskKind::Design => "Design it",
    };
    view! {
        <div class="learn-box">
            <h2>{title}</h2>
            {task.controls.iter().map(|control| radio_group(task, control, answer, prose)).collect_view()}
            {budget(task, answer)}
            <h3>"Goals"</h3>
            {grading.view(prose)}
            {hints(task, answer)}
        </div>
    }
    .into_any()
}

/// A group of radio buttons for one of the task's controls.
fn radio_group(
    task: &'static Task,
    control: &'static Control,
    answer: RwSignal<Answer>,
    prose: &mut Prose,
) -> AnyView {
    let has_costs = task.budget.is_some() && control.options.iter().any(|setting| setting.cost > 0);
    let radio = |setting: &'static Setting| {
        let is_chosen = move || control.chosen(&answer.read()) == setting;
        let choose = move |_| {
            answer.write().insert(control.name.clone(), setting.label.clone());
        };
        view! {
            <label class="learn-choice">
                <input type="radio" name=control.name.as_str() value=setting.label.as_str()
                    prop:checked=is_chosen on:change=choose />
                <span>{inline(&setting.label)}</span>
                {has_costs.then(|| view! { <small>{format!("(cost {})", setting.cost)}</small> })}
            </label>
        }
    };
    view! {
        <fieldset>
            <legend>{prose.inline(&control.label)}</legend>
            {control.options.iter().map(radio).collect_view()}
        </fieldset>
    }
    .into_any()
}

fn budget(task: &'static Task, answer: RwSignal<Answer>) -> Option<impl IntoView> {
    let budget = task.budget?;
    let is_over = move || !task.is_within_budget(&answer.read());
    let text = move || {
        let label = if is_over() { "Over budget" } else { "Budget" };
        format!("{label}: {} of {budget} {}", task.cost(&answer.read()), task.unit)
    };
    Some(view! {
        <p class="learn-note" class:fault=is_over role="status" data-role="budget">{text}</p>
    })
}

/// How much help the learner has asked for.
#[derive(Clone, Copy, Default)]
struct Help {
    hints_shown: usize,
    is_solution_shown: bool,
}

/// One button shows each hint, then the solution, and finally applies the solution.
fn hints(task: &'static Task, answer: RwSignal<Answer>) -> impl IntoView {
    let count = task.hints.len();
    let help = RwSignal::new(Help::default());
    let is_solution_shown = move || help.get().is_solution_shown;
    let label = Signal::derive(move || {
        let Help { hints_shown, is_solution_shown } = help.get();
        if hints_shown < count {
            format!("Show hint {} of {count}", hints_shown + 1)
        } else if is_solution_shown {
            "Apply the solution".to_owned()
        } else {
            "Show the solution".to_owned()
        }
    });
    let advance = move |()| {
        let Help { hints_shown, is_solution_shown } = help.get_untracked();
        if hints_shown < count {
            help.write().hints_shown += 1;
        } else if is_solution_shown {
            answer.set(task.solution.clone());
        } else {
            help.write().is_solution_shown = true;
        }
    };
    view! {
        <div aria-live="polite" data-role="hints">
            <For each=move || 0..help.get().hints_shown key=|index| *index let:index>
                <p class="learn-note">{inline(&task.hints[index])}</p>
            </For>
            <Show when=is_solution_shown>{solution(task)}</Show>
        </div>
        <p><Button label data_role="hint" on_press=advance /></p>
    }
}

fn solution(task: &'static Task) -> impl IntoView {
    let setting = |control: &Control| {
        view! {
            <li>
                {inline(&control.label)}
                ": "
                <strong>{inline(&control.chosen(&task.solution).label)}</strong>
            </li>
        }
    };
    view! {
        <div class="learn-note">
            <ul>{task.controls.iter().map(setting).collect_view()}</ul>
            {Prose::default().blocks(&task.explanation)}
        </div>
    }
}
