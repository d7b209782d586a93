//! Routing within the course, and the parts that its pages share.
//!
//! `open` chooses the page for a path. `home` lists the lessons and challenges, `indexes` lists the
//! sections of the other documents, and the crate's `step` module shows a single section. The error
//! pages and the viewer for cited source files are here, and `tour` shows the guided tour.

mod home;
mod indexes;
mod tour;

use leptos::prelude::*;
use shardlab_app::panels::download::with_downloaded;
use shardlab_ui::widgets::focus::focus;
use shardlab_ui::{shell, url};

pub(crate) use home::prerequisites;

use crate::model::library::Library;
use crate::{bundle, exercise, href, step};

/// Builds the page for a path within the course. The empty path is the course's home page.
pub(crate) fn open(library: &'static Library, path: &str) -> AnyView {
    let path = if path.is_empty() { "index" } else { path };
    if let Some(file) = path.strip_prefix("source/") {
        return source(file.to_owned());
    }
    if path == "tour" || path.starts_with("tour/") {
        return tour::chapter(path.to_owned());
    }
    if let (exercise::ROUTE, subpath) = path.split_once('/').unwrap_or((path, "")) {
        return exercise::page(library, subpath.to_owned());
    }
    let (path, beat_number) = split_beat(path);
    // The path names either a document or a step of one, so both possible IDs are checked for a
    // parse error.
    let (parent, _) = path.rsplit_once('/').unwrap_or_default();
    for id in [path, parent] {
        if let Some(Err(reason)) = library.documents.get(id) {
            return error("This document has an error", format!("static/course/{id}.md, {reason}"));
        }
    }
    match (path, library.step(path)) {
        ("index", Some(first)) => home::page(library, first.document),
        ("interview", _) => indexes::interview(library),
        ("challenges", _) => home::challenges(library),
        // A path without a heading opens a lesson at its first step, but lists any other document.
        (_, Some(first)) if first.id == path && !first.is_sequential() => indexes::document(first),
        (_, Some(step)) => step::page(step, beat_number),
        (_, None) => error(
            "Page not found",
            format!("The course has no page “{path}”. It may have been renamed."),
        ),
    }
}

/// Separates a step's path from the number after it, which names one of its beats.
pub(crate) fn split_beat(path: &str) -> (&str, usize) {
    let numbered = path.rsplit_once('/').and_then(|(step, beat)| Some((step, beat.parse().ok()?)));
    numbered.unwrap_or((path, 1))
}

/// The page that shows the `status` of a download.
pub(crate) fn waiting(status: AnyView) -> AnyView {
    view! { <div class="learn-page">{status}</div> }.into_any()
}

/// Names the browser's tab. Every page of the site must have a name of its own.
pub(crate) fn name_tab(title: &str, place: &str) {
    document().set_title(&format!("{title} · {place} · Shardlab"));
}

/// The page's heading, which names the tab and takes the focus.
pub(crate) fn heading(title: &str) -> AnyView {
    name_tab(title, "Learn");
    request_animation_frame(|| {
        // An embedded page must not take the focus from its host.
        if !url::current().embed || document().has_focus().unwrap_or(false) {
            focus("learn-heading");
        }
        shell::scroll_to(0.0);
    });
    view! { <h1 id="learn-heading" tabindex="-1">{title.to_owned()}</h1> }.into_any()
}

/// Puts the breadcrumb and the heading above a page's content.
pub(crate) fn frame(title: &str, content: AnyView) -> AnyView {
    view! {
        <div class="learn-page">
            <nav class="learn-breadcrumb" aria-label="Breadcrumb"><a href=href("")>"Learn"</a></nav>
            {heading(title)}
            {content}
        </div>
    }
    .into_any()
}

pub(crate) fn error(title: &str, message: String) -> AnyView {
    let content = view! {
        <pre class="learn-note fault" data-role="learn-error">{message}</pre>
        <p><a class="button" href=href("")>"Show all lessons"</a></p>
    };
    frame(title, content.into_any())
}

/// The page that shows a source file cited by the course, with its comments muted.
fn source(path: String) -> AnyView {
    let title = path.clone();
    let line = |text: &str| {
        let is_comment = text.trim_start().starts_with("//");
        view! { <span class:muted=is_comment>{format!("{text}\n")}</span> }
    };
    let content = move |text: &str| {
        view! {
            <pre class="learn-source" tabindex="0" role="group" aria-label="Source code">
                {text.lines().map(line).collect_view()}
            </pre>
        }
        .into_any()
    };
    frame(&title, with_downloaded(move || bundle::source_file(&path), |status| status, content))
}
