//! The home page of the course and the list of design challenges. Both show one card for each
//! document, with the learner's progress. The home page groups its lessons into the tracks of
//! `index.md`.

use leptos::prelude::*;
use shardlab_course::{Document, Section};

use super::{frame, heading};
use crate::href;
use crate::model::library::{Library, summary, track_lessons};
use crate::prose::inline;
use crate::store::{self, PROGRESS};

/// The path and label of each index page that the home page links to.
const INDEXES: [(&str, &str); 7] = [
    ("interview", "Interview questions"),
    ("challenges", "Design challenges"),
    ("mistakes", "Mistakes"),
    ("comparisons", "Comparisons"),
    ("claims", "Claims ledger"),
    ("glossary", "Glossary"),
    ("tour", "Guided tour of the source"),
];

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
            {index.sections.iter().map(|section| track(library, section)).collect_view()}
            {store::export_and_import()}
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

fn track(library: &'static Library, track: &'static Section) -> impl IntoView {
    let lessons = Vec::from_iter(track_lessons(track));
    view! {
        <section class="learn-group">
            <div><h2>{track.title.as_str()}</h2><p>{inline(summary(track))}</p>{tally(library, lessons.clone())}</div>
            {cards(library, lessons)}
        </section>
    }
}

/// Shows how many of the lessons in `ids` are complete.
fn tally(library: &'static Library, ids: Vec<String>) -> impl IntoView {
    let text = move || {
        let complete = ids.iter().filter(|id| PROGRESS.read().is_complete(library, id)).count();
        format!("{complete} of {} lessons complete", ids.len())
    };
    view! { <small class="muted">{text}</small> }
}

fn cards(library: &'static Library, ids: Vec<String>) -> impl IntoView {
    view! { <ol class="learn-cards">{ids.into_iter().map(|id| card(library, id)).collect_view()}</ol> }
}

fn card(library: &'static Library, id: String) -> impl IntoView {
    let details = library.step(&id).map(|first| {
        let status = move || {
            let progress = PROGRESS.read();
            let is_complete = progress.is_complete(library, first.id);
            let total = first.document.sections.len();
            let text = match first.siblings().filter(|step| progress.is_done(*step)).count() {
                _ if is_complete => "✓ Complete".to_owned(),
                0 => return None,
                done => format!("{done} of {total} steps"),
            };
            Some(view! { <span class="learn-tag" class:good=is_complete>{text}</span> })
        };
        view! { <p>{inline(summary(&first.document.intro))}</p>{prerequisites(library, first.document)}{status} }
    });
    view! { <li data-document=id.clone()><a href=href(&id)>{library.title(&id)}</a>{details}</li> }
}

/// Links to the lessons that a document builds on, or nothing if it requires none.
pub(crate) fn prerequisites(
    library: &'static Library,
    document: &'static Document,
) -> impl IntoView {
    let link = |(index, name): (usize, &String)| {
        let id = format!("lessons/{name}");
        view! { {if index == 0 { "Builds on: " } else { ", " }}<a href=href(&id)>{library.title(&id)}</a> }
    };
    let names = &document.intro.meta.requires;
    (!names.is_empty()).then(|| view! { <small class="muted">{names.iter().enumerate().map(link).collect_view()}</small> })
}
