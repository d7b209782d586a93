//! Shows the guided tour in `docs/design/tour`, to which the lessons link.
//!
//! Unlike a lesson, a chapter is one long page without a run.

use leptos::prelude::*;
use shardlab_app::panels::download::with_downloaded;

use super::{frame, name_tab, waiting};
use crate::bundle;
use crate::prose::Prose;

/// The page for `path`, which is `tour` for the introduction or `tour/NAME` for a chapter.
pub(super) fn chapter(path: String) -> AnyView {
    with_downloaded(move || bundle::source_file(&path), waiting, render)
}

/// Renders a chapter, whose first line is its `#` title.
fn render(markdown: &str) -> AnyView {
    let (title, body) = markdown.split_once('\n').unwrap_or((markdown, ""));
    let body = Prose::default().blocks(body);
    let content = view! { <div class="learn-tour">{body}</div> };
    let title = title.trim_start_matches("# ");
    let page = frame(title, content.into_any());
    // Some chapters have the same title as a lesson.
    name_tab(title, "Tour of the source");
    page
}
