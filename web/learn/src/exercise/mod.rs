//! The "Build it" section, in which the learner writes the nodes of a cluster in JavaScript.
//!
//! `index` lists the exercises, and `workbench` is the page of one. There, the learner reads the
//! `task` and edits a `draft`, for which `editor` has the controls. They `run` one test at a time on
//! the stage, and finally `grade` the program with all tests in a worker. `panels` decides which of
//! these parts are visible. The crate `shardlab_exercises` defines the terms.
//!
//! Invariant: a program runs only when the learner asks for it. Saved work can come from an imported
//! file, and must never keep its own page from opening.

mod draft;
mod editor;
mod grade;
mod index;
mod panels;
mod run;
mod task;
mod toolbar;
mod workbench;

use leptos::prelude::*;
use shardlab_app::panels::download::with_downloaded;
use shardlab_exercises::{Catalog, Exercise};

pub use grade::protocol::GradeProgramJob;
pub(crate) use index::{invitation, lesson_links};

use crate::bundle;
use crate::model::library::Library;
use crate::pages::{self, heading};
use crate::prose::Prose;

/// The first segment of the section's paths within the course.
pub(crate) const ROUTE: &str = "build";
/// The last segment of the path of the node API's page.
const API_PAGE: &str = "api";
const SECTION_TITLE: &str = "Build it";

/// The page for a path within the section. The empty path is the list of exercises.
pub(crate) fn page(library: &'static Library, path: String) -> AnyView {
    with_downloaded(bundle::catalog, pages::waiting, move |catalog| match catalog {
        Ok(catalog) => open(library, catalog, &path),
        Err(reason) => {
            pages::error("The exercises have an error", format!("static/exercises/{reason}"))
        }
    })
}

fn open(library: &'static Library, catalog: &'static Catalog, path: &str) -> AnyView {
    match (path, catalog.exercise(path)) {
        ("", _) => index::page(catalog),
        (API_PAGE, _) => {
            let content = view! { <div class="learn-tour">{api_reference(catalog)}</div> };
            frame("The node API", content.into_any())
        }
        (_, Some(exercise)) => workbench::page(library, catalog, exercise),
        (_, None) => {
            let message = format!("There is no exercise “{path}”. It may have been renamed.");
            let content = view! {
                <p class="learn-note fault" data-role="learn-error">{message}</p>
                <p><a class="button" href=href("")>"Show all exercises"</a></p>
            };
            frame("Exercise not found", content.into_any())
        }
    }
}

/// The link to a page of this section, such as the one that has an exercise's ID as its path.
fn href(path: &str) -> String {
    crate::href(&format!("{ROUTE}/{path}"))
}

fn frame(title: &str, content: AnyView) -> AnyView {
    view! { <div class="learn-page">{breadcrumb()}{heading(title)}{content}</div> }.into_any()
}

fn breadcrumb() -> impl IntoView {
    view! {
        <nav class="learn-breadcrumb" aria-label="Breadcrumb">
            <a href=crate::href("")>"Learn"</a>" / "<a href=href("")>{SECTION_TITLE}</a>
        </nav>
    }
}

/// The reference without its first line, which is its title.
fn api_reference(catalog: &Catalog) -> AnyView {
    let (_title, body) = catalog.api.split_once('\n').unwrap_or_default();
    view! { <div class="build-api">{Prose::default().blocks(body)}</div> }.into_any()
}

/// For example, "9. Apply each request once".
fn numbered_title(exercise: &Exercise) -> String {
    match exercise.number {
        0 => format!("Warm-up: {}", exercise.title),
        number => format!("{number}. {}", exercise.title),
    }
}
