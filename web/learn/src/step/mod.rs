//! The page of one section, which takes one of three forms.
//!
//! - `story` tells a section with beats, one picture and one thought at a time.
//! - `task` lets the learner act on the picture, and checks the answer.
//! - Any other section is an *article*: prose, beside the picture of its run if it has one. The
//!   text of an `interview` question is revealed bit by bit, and a recap has a `review` of its
//!   lesson's pictures.
//!
//! `run` owns the simulation, which `picture` displays. `blocks` renders predictions and switches,
//! and `navigation` links to the other steps.

mod blocks;
mod diagram;
mod fit;
mod interview;
mod navigation;
pub(crate) mod picture;
mod review;
pub(crate) mod run;
mod story;
mod task;

use leptos::prelude::*;
use shardlab_app::panels::download::after_downloads;
use shardlab_course::{Block, Section};
use shardlab_ui::closeup::NameColors;
use shardlab_ui::lab::use_labs;
use shardlab_ui::{shell, url};

use crate::model::library::{Step, summary};
use crate::pages::{heading, name_tab, waiting};
use crate::prose::{Prose, inline};
use crate::store;
use run::Run;

const RECAP_TITLE: &str = "Recap";

/// Shows a step once its labs have loaded. `beat_number` counts from one, and matters only if the
/// step has beats.
pub(crate) fn page(step: Step, beat_number: usize) -> AnyView {
    // A recap shows the pictures of the other steps.
    let steps =
        if step.section().title == RECAP_TITLE { step.siblings().collect() } else { vec![step] };
    let scenarios = Vec::from_iter(steps.iter().flat_map(|step| step.section().scenarios()));
    let labs = use_labs();
    let missing =
        move |scenario: &str| labs.missing_download(scenario).or(labs.missing_pictures(scenario));
    after_downloads(
        move || scenarios.iter().find_map(|scenario| missing(scenario)),
        waiting,
        move || loaded_page(step, beat_number),
    )
}

fn loaded_page(step: Step, beat_number: usize) -> AnyView {
    provide_context(NameColors::default());
    if step.is_sequential() {
        shell::when_uncovered(move || {
            store::update(|progress| progress.last_step = Some(step.path()));
        });
    }
    let section = step.section();
    if let Some(task) = section.task() {
        return task::page(step, task, header(step, None), navigation::footer(step).into_any());
    }
    match Run::open(step).inspect(|run| run.allow_look_ahead()) {
        Some(run) if !section.beats().is_empty() => story::page(step, run, beat_number),
        run => article(step, run),
    }
}

fn header(step: Step, run: Option<Run>) -> AnyView {
    let (intro, heading) = (&step.document.intro, heading(&step.section().title));
    // A lesson's own path shows its first step, but stands for the whole lesson.
    let is_whole_lesson = url::current().encoded_scenario.ends_with(&format!("/{}", step.id));
    if is_whole_lesson {
        name_tab(&intro.title, "Learn");
    } else {
        name_tab(&step.section().title, &intro.title);
    }
    view! {
        <div class="learn-header" data-description=is_whole_lesson.then(|| summary(intro))>
            {navigation::breadcrumb(step)}
            {heading}
            {navigation::progress(step)}
            {navigation::sharing(step, run)}
        </div>
    }
    .into_any()
}

fn mark_as_read(step: Step) {
    store::update(|progress| {
        progress.done.insert(step.path());
    });
}

fn article(step: Step, run: Option<Run>) -> AnyView {
    let section = step.section();
    let is_interview = step.id.starts_with("interview/");
    let is_recap = section.title == RECAP_TITLE;
    let is_held = RwSignal::new(is_interview);
    Effect::new(move || {
        if !is_held.get() && !shell::is_covered() {
            mark_as_read(step);
        }
    });
    let reveal = Callback::new(move |()| is_held.set(false));
    let body = if is_interview { interview::body(step, run, reveal) } else { body(step, run) };
    let source = section
        .meta
        .source
        .as_deref()
        .map(|source| view! { <small class="muted">"Source: "{inline(source)}</small> });
    let watch = run.map(|run| view! { <p hidden=is_held>{navigation::watch_button(run)}</p> });
    let review = is_recap.then(|| review::view(step)).flatten();
    let is_text_only = run.is_none() && review.is_none();
    view! {
        <div class="learn-step" class:text-only=is_text_only class:recap=is_recap>
            <div class="learn-text">{header(step, run)}{tag(section)}{source}{body}{watch}</div>
            {navigation::footer(step)}
            {run.map(|run| picture::picture(run, is_held))}
            {review}
        </div>
    }
    .into_any()
}

/// The badge that shows a claim's verdict or an interview question's level.
pub(crate) fn tag(section: &'static Section) -> Option<impl IntoView> {
    let text = section.meta.verdict.as_deref().or(section.meta.level.as_deref())?;
    Some(view! { <span class="learn-tag" data-tag=text>{text}</span> })
}

fn body(step: Step, run: Option<Run>) -> AnyView {
    let mut prose = Prose::new(step, run);
    let render = |block: &'static Block| match block {
        Block::Prose(text) => Some(prose.blocks(text)),
        Block::Switch(switch) => run.map(|run| blocks::switch(switch, run)),
        // These belong to the other two forms of page.
        Block::Prediction(_) | Block::Cue(_) | Block::Task(_) => None,
    };
    step.section().blocks.iter().map(render).collect_view().into_any()
}
