//! The home page of the course and the list of design challenges. Both show one card for each
//! document, with the learner's progress. The home page groups its lessons into the tracks of
//! `index.md`.

use leptos::prelude::*;
use shardlab_app::pages::site_header::SaveForOffline;
use shardlab_course::{Document, Section};

use super::{frame, heading};
use crate::model::library::{Library, Step, summary, track_lessons};
use crate::prose::inline;
use crate::store::{self, PROGRESS};
use crate::{exercise, href};

/// The path and label of each index page that the home page links to.
const INDEXES: [(&str, &str); 8] = [
    ("interview", "Interview questions"),
    ("challenges", "Design challenges"),
    ("mistakes", "Mistakes"),
    ("comparisons", "Comparisons"),
    ("beliefs", "Common beliefs"),
    ("claims", "Published measurements"),
    ("glossary", "Glossary"),
    ("tour", "Guided tour of the source"),
];

/// The home page, with one track for each section of `index`.
pub(super) fn page(library: &'static Library, index: &'static Document) -> AnyView {
    let resume = move || {
        let progress = PROGRESS.get();
        let step = progress.resume_at(library)?;
        let verb = if progress.last_step.is_some() { "Continue" } else { "Start" };
        let label = format!("{verb}: {}", step.document.intro.title);
        Some(
            view! { <a class="button main" data-role="resume" href=href(&step.path())>{label}</a> },
        )
    };
    let links =
        INDEXES.map(|(path, label)| view! { <a class="button" href=href(path)>{label}</a> });
    view! {
        <div class="learn-page">
            {heading(&index.intro.title)}
            <p>{inline(summary(&index.intro))}</p>
            <div class="button-row">{resume}{tally(library, library.lessons())}</div>
            <nav class="button-row" aria-label="Practice and reference">{links}</nav>
            {exercise::invitation()}
            {index.sections.iter().map(|section| track(library, section)).collect_view()}
            {store::export_and_import()}
            <p><SaveForOffline /></p>
        </div>
    }
    .into_any()
}

pub(super) fn challenges(library: &'static Library) -> AnyView {
    let content = view! {
        <p>"Design a system that meets its requirements. Your design is graded by running it."</p>
        {cards(library, library.ids_in("challenges/"))}
    };
    frame("Design challenges", content.into_any())
}

/// A track: the title and summary of `section`, and a card for each lesson that it lists.
fn track(library: &'static Library, section: &'static Section) -> impl IntoView {
    let lessons = Vec::from_iter(track_lessons(section));
    view! {
        <section class="learn-group">
            <div>
                <h2>{section.title.as_str()}</h2>
                <p>{inline(summary(section))}</p>
                {tally(library, lessons.clone())}
            </div>
            {cards(library, lessons)}
        </section>
    }
}

/// Shows how many of the lessons in `ids` are complete.
fn tally(library: &'static Library, ids: Vec<String>) -> impl IntoView {
    let text = move || {
        let progress = PROGRESS.read();
        let finished = ids.iter().filter(|id| progress.is_complete(library, id));
        let (aided, unaided): (Vec<Step>, Vec<Step>) = finished
            .filter_map(|id| library.step(id))
            .partition(|step| progress.needed_solution(*step));
        let complete = format!("{} of {} lessons complete", unaided.len(), ids.len());
        match aided.len() {
            0 => complete,
            count => format!("{complete}, and {count} solved with the solution"),
        }
    };
    view! { <small class="muted">{text}</small> }
}

fn cards(library: &'static Library, ids: Vec<String>) -> impl IntoView {
    let items = ids.into_iter().map(|id| card(library, id)).collect_view();
    view! { <ol class="learn-cards">{items}</ol> }
}

/// A link to the document `id`, with its summary, its prerequisites and the learner's progress.
fn card(library: &'static Library, id: String) -> impl IntoView {
    // The ID of a document is also the path of its first step.
    let details = library.step(&id).map(|first_step| {
        view! {
            <p>{inline(summary(&first_step.document.intro))}</p>
            {prerequisites(library, first_step.document)}
            {move || progress_tag(first_step)}
        }
    });
    view! {
        <li data-document=id.clone()>
            <a href=href(&id)>{library.title(&id)}</a>
            {details}
        </li>
    }
}

/// The learner's progress in the document that begins with `first_step`; `None` if there is none.
fn progress_tag(first_step: Step) -> Option<impl IntoView> {
    let progress = PROGRESS.read();
    let is_complete = progress.is_complete(first_step.library, first_step.id);
    let done = first_step.siblings().filter(|step| progress.is_done(*step)).count();
    if !is_complete && done == 0 {
        return None;
    }
    let total = first_step.document.sections.len();
    let is_unaided = is_complete && !progress.needed_solution(first_step);
    let text = if is_unaided {
        "✓ Complete".to_owned()
    } else if is_complete {
        "Solved with the solution".to_owned()
    } else {
        format!("{done} of {total} steps")
    };
    // The last task alone completes a document, so earlier ones may have been skipped.
    let is_open_task = |step: &Step| step.section().task().is_some() && !progress.is_done(*step);
    let remainder = match first_step.siblings().filter(is_open_task).count() {
        count if count == 0 || !is_complete => String::new(),
        1 => ", 1 task skipped".to_owned(),
        count => format!(", {count} tasks skipped"),
    };
    Some(view! { <span class="learn-tag" class:good=is_unaided>{text}{remainder}</span> })
}

/// Links to the lessons that a document builds on, or nothing if it requires none.
pub(crate) fn prerequisites(
    library: &'static Library,
    document: &'static Document,
) -> impl IntoView {
    let link = |(index, name): (usize, &String)| {
        let id = format!("lessons/{name}");
        let separator = (index > 0).then_some(", ");
        view! {
            {separator}
            <a href=href(&id)>{library.title(&id)}</a>
        }
    };
    let names = &document.intro.meta.requires;
    (!names.is_empty()).then(|| {
        let links = names.iter().enumerate().map(link).collect_view();
        view! { <small class="muted">"Builds on: "{links}</small> }
    })
}
