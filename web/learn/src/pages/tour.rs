//! Shows the guided tour in `docs/design/tour`, to which the lessons link.
//!
//! Unlike a lesson, a chapter is one long page without a run. The chapters are bundled with the
//! cited source files, so they do not delay the loading of the course.

use leptos::prelude::*;

use super::{error, frame};
use crate::bundle;
use crate::prose::Prose;

/// The page for `path`, which is `tour` for the introduction or `tour/NAME` for a chapter.
pub(super) fn chapter(path: String) -> AnyView {
    let markdown = LocalResource::new(move || bundle::source_file(path.clone()));
    let content = move || match markdown.get() {
        None => view! { <p role="status">"Loading the chapter …"</p> }.into_any(),
        Some(None) => error(
            "This chapter could not be loaded",
            "Check your connection. The chapter may also have been renamed.".to_owned(),
        ),
        Some(Some(markdown)) => render(&markdown),
    };
    content.into_any()
}

/// Renders a chapter, whose first line is its `#` title.
fn render(markdown: &str) -> AnyView {
    let (title, body) = markdown.split_once('\n').unwrap_or((markdown, ""));
    let body = Prose::default().blocks(body);
    let content = view! { <div class="learn-tour">{body}</div> };
    frame(title.trim_start_matches("# "), content.into_any())
}
