//! The page of a task: a large picture beside the brief, the goals and the inputs.
//!
//! `form` holds the answer, and shows the consequence of each change in the picture. The controls
//! that drive the run (`transport`, `schedule` and `actions`) stand beneath the picture, and the
//! others (`fields`, `sql` and `design`) beside it. `grading` checks the answer on request, `goals`
//! lists the results, and `hints` offers help.

mod actions;
mod design;
mod fields;
mod form;
mod goals;
mod grading;
mod hints;
mod messages;
mod schedule;
mod sql;
mod transport;

use leptos::prelude::*;
use shardlab_course::{Block, Control, Input, Task, TaskKind};
use shardlab_ui::closeup::MessageLabels;
use shardlab_ui::player::Player;

use super::picture;
use super::run::Run;
use crate::model::library::Step;
use crate::prose::{Prose, inline};
use form::Form;
use grading::Grading;

pub(super) fn page(step: Step, task: &'static Task, header: AnyView, footer: AnyView) -> AnyView {
    let form = Form::open(step, task);
    provide_context(MessageLabels::default());
    provide_context(form.picture_inputs());
    let grading = Grading::new(form);
    let mut prose = Prose::new(step, None);
    let mut around_task = step.section().blocks.split(|block| matches!(block, Block::Task(_)));
    let brief = paragraphs(around_task.next().unwrap_or_default(), &mut prose);
    let goals = goals::list(grading, &mut prose);
    let inputs = task.controls.iter().map(|control| input(grading, control)).collect_view();
    let afterword = paragraphs(around_task.next().unwrap_or_default(), &mut prose);
    let title = match task.kind {
        TaskKind::Fix => "Fix it",
        TaskKind::Break => "Break it",
        TaskKind::Design => "Design it",
        TaskKind::Estimate => "Estimate it",
    };
    view! {
        <div class="task-page" class:text-only=form.run.is_none()>
            <div class="task-header">{header}</div>
            <div class="task-brief task-card"><h2>{title}</h2>{brief}</div>
            {form.run.map(|run| workspace(form, run))}
            <div class="task-side">
                <div class="task-form task-card">
                    {inputs}
                    {budget(form)}
                    {goals}
                    {grading.view()}
                    {hints::view(form)}
                </div>
                {afterword}
                {footer}
            </div>
        </div>
    }
    .into_any()
}

fn paragraphs(blocks: &[Block], prose: &mut Prose) -> Vec<AnyView> {
    let render = |block: &Block| match block {
        Block::Prose(text) if !text.trim().is_empty() => Some(prose.blocks(text)),
        _ => None,
    };
    blocks.iter().filter_map(render).collect()
}

/// The picture, with the controls that drive its run.
fn workspace(form: Form, run: Run) -> AnyView {
    let drivers = form.task.controls.iter().map(|control| driver(form, control, run.player));
    view! {
        <div class="task-workspace">
            <section class="task-picture" id="stage" tabindex="-1" aria-label="Simulation">
                {picture::stage(run)}
                {design::machine_load(form.task, run.player)}
            </section>
            <div class="task-drive">{transport::bar(form, run.player)}{drivers.collect_view()}</div>
        </div>
    }
    .into_any()
}

/// The view of a control that stands beneath the picture.
fn driver(form: Form, control: &'static Control, player: Player) -> Option<AnyView> {
    match &control.input {
        Input::Schedule(programs) => Some(schedule::view(form, control, programs)),
        Input::Actions(rules) => Some(actions::view(form, control, rules, player)),
        _ => None,
    }
}

/// The view of a control that stands beside the picture.
fn input(grading: Grading, control: &'static Control) -> Option<AnyView> {
    let form = grading.form;
    let content = match &control.input {
        Input::Options(options) => fields::options(form, control, options),
        Input::Numbers(numbers) => fields::numbers(form, control, numbers),
        Input::Estimate(estimate) => fields::estimate(grading, control, estimate),
        Input::Sql(rules) => sql::editor(form, control, rules, form.run?.player),
        Input::Design(rules) => {
            let set_value = Callback::new(move |value| form.set(control, value));
            let player = form.run?.player;
            let editor = design::editor(rules, player, form.value(control), set_value);
            (editor, sql::run_errors(player)).into_any()
        }
        Input::Schedule(_) | Input::Actions(_) => return None,
    };
    // Options stay in view, because some of them, such as "every shard", are not in the picture.
    let is_dragged = control.binding().is_some() && matches!(control.input, Input::Numbers(_));
    let content = if is_dragged { folded(form.value(control), content) } else { content };
    let fieldset = view! {
        <fieldset class="task-control" data-control=control.name.as_str()>
            <legend>{inline(&control.label)}</legend>
            {content}
            {form.error_note(control)}
        </fieldset>
    };
    Some(fieldset.into_any())
}

/// A control that is operated on the picture shows only its value, until its fields are asked for.
fn folded(value: Signal<String>, fields: AnyView) -> AnyView {
    view! {
        <details class="task-fallback">
            <summary>"Change this on the picture, or enter it here. Now: "<b>{value}</b></summary>
            {fields}
        </details>
    }
    .into_any()
}

fn budget(form: Form) -> Option<impl IntoView> {
    let budget = form.task.budget?;
    let cost = Memo::new(move |_| form.task.cost(&form.answer.read()));
    let is_over = move || cost.get() > budget;
    let text = move || {
        let label = if is_over() { "Over budget" } else { "Budget" };
        format!("{label}: {} of {budget} {}", cost.get(), form.task.unit)
    };
    Some(view! {
        <p class="task-budget" class:fault=is_over role="status" data-role="budget">
            {text}
            <progress aria-hidden="true" max=budget value=move || cost.get()></progress>
        </p>
    })
}
