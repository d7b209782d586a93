//! The page of one section: prose beside the picture of its run.
//!
//! `run` owns the simulation, which `picture` displays. `blocks` and `task` render the interactive
//! blocks within the prose, `grading` checks the answer to a task, and `navigation` links to the
//! other steps.
//!
//! A learner should commit to a prediction before seeing the result. So the blocks after a question
//! stay hidden until it is answered, and the run waits for the last answer.

mod blocks;
mod grading;
mod navigation;
mod picture;
pub(crate) mod run;
mod task;

use leptos::prelude::*;
use shardlab_course::{Block, Section};

use crate::model::library::Step;
use crate::pages::{heading, prerequisites};
use crate::prose::{Prose, inline};
use crate::store;
use run::Run;

/// Counts how many of a step's questions have been answered. The questions are its predictions and,
/// on an interview page, the interview question. They are answered in order.
#[derive(Clone, Copy)]
struct Questions {
    total: usize,
    answered: RwSignal<usize>,
}

impl Questions {
    fn are_pending(self) -> bool {
        self.answered.get() < self.total
    }

    /// Records one answer, and starts the run if that was the last question.
    fn answer(self, run: Option<Run>) {
        *self.answered.write() += 1;
        let was_last = self.answered.get_untracked() == self.total;
        if was_last && let Some(run) = run {
            run.player.play();
        }
    }
}

pub(crate) fn page(step: Step) -> AnyView {
    let section = step.section();
    let run = Run::open(step);
    let total = section.predictions().count() + usize::from(is_interview(step));
    let questions = Questions { total, answered: RwSignal::new(0) };
    Effect::new(move || record_visit(step, !questions.are_pending()));
    let source = section
        .meta
        .source
        .as_deref()
        .map(|source| view! { <small class="muted">"Source: "{inline(source)}</small> });
    view! {
        <div class="learn-step" class:text-only=run.is_none()>
            <div class="learn-text">
                {navigation::position(step)}
                {introduction(step)}
                {heading(&section.title)}
                {tag(section)}
                {source}
                {body(step, run, questions)}
            </div>
            {navigation::footer(step, run, questions)}
            {run.map(|run| picture::picture(step, run, questions))}
        </div>
    }
    .into_any()
}

fn is_interview(step: Step) -> bool {
    step.id.starts_with("interview/")
}

/// Saves where the learner is, and marks the step as done once it has been read. A step with a task
/// is marked only when the task is passed.
fn record_visit(step: Step, is_read: bool) {
    store::update(|progress| {
        if step.is_sequential() {
            progress.last_step = Some(step.path());
        }
        if is_read && step.section().task().is_none() {
            progress.done.insert(step.path());
        }
    });
}

fn introduction(step: Step) -> impl IntoView {
    (step.is_sequential() && step.index == 0).then(|| {
        let text = Prose::default().blocks(&String::from_iter(step.document.intro.prose()));
        view! { <div class="learn-introduction">{text}{prerequisites(step.library, step.document)}</div> }
    })
}

/// The badge that shows a claim's verdict or an interview question's level.
pub(crate) fn tag(section: &'static Section) -> Option<impl IntoView> {
    let text = section.meta.verdict.as_deref().or(section.meta.level.as_deref())?;
    Some(view! { <span class="learn-tag" data-tag=text>{text}</span> })
}

/// Renders the section's blocks. Each is hidden until all questions before it are answered.
fn body(step: Step, run: Option<Run>, questions: Questions) -> Vec<AnyView> {
    let mut prose = Prose::new(&step.library.glossary, run);
    let on_answer = Callback::new(move |()| questions.answer(run));
    let mut views = Vec::from_iter(is_interview(step).then(|| blocks::reveal(on_answer)));
    let mut earlier_questions = views.len();
    for block in &step.section().blocks {
        let content = match block {
            Block::Prose(text) => Some(prose.blocks(text)),
            Block::Prediction(prediction) => {
                Some(blocks::prediction(prediction, &mut prose, on_answer))
            }
            Block::Switch(switch) => run.map(|run| blocks::switch(switch, run)),
            Block::Task(task) => run.map(|run| task::form(step, task, run, &mut prose)),
        };
        let is_hidden = move || questions.answered.get() < earlier_questions;
        views.push(view! { <div hidden=is_hidden>{content}</div> }.into_any());
        if matches!(block, Block::Prediction(_)) {
            earlier_questions += 1;
        }
    }
    views
}
