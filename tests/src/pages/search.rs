//! Builds the search index, which `static/shell/search.js` queries.
//!
//! Pagefind indexes HTML files. A recorded page is full of labels and repeats its text in several
//! stills, so Pagefind gets a plain document with the same path instead.

use std::path::Path;

use xtask::{npm, shell};

use super::html::{escape, paragraphs};
use super::{Recording, Site};
use crate::paths;

/// The first segments of the searched paths, each with the kind of the pages below it.
const KINDS: [(&str, &str); 7] = [
    ("learn/lessons/", "Lesson"),
    ("learn/build/", "Exercise"),
    ("learn/interview/", "Interview question"),
    ("learn/glossary/", "Glossary"),
    ("learn/tour/", "Tour of the source"),
    ("learn/", "Course"),
    ("examples/", "Example"),
];

pub(super) fn write_index(site: &Site, dist: &Path) -> Result<(), String> {
    let documents = paths::scratch().join(format!("search-{}", std::process::id()));
    for (path, page) in site {
        let kind = KINDS.iter().find(|(prefix, _)| path.starts_with(prefix) && path != prefix);
        let Some((_, kind)) = kind.filter(|_| !page.wide.search_text.is_empty()) else { continue };
        paths::create_dir(&documents.join(path))?;
        paths::write(&documents.join(path).join("index.html"), document(kind, &page.wide))?;
    }
    let mut pagefind = npm::pagefind().map_err(|error| format!("{error:#}"))?;
    pagefind.arg("--site").arg(&documents).arg("--output-path").arg(dist.join("pagefind"));
    shell::stdout(&mut pagefind).map_err(|error| format!("{error:#}"))?;
    // Pagefind also writes user interfaces of its own.
    let is_unused = |file: &&std::path::PathBuf| {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        name.contains("-ui.") || name.contains("-highlight.")
    };
    let unused = paths::files(&dist.join("pagefind"));
    let removed = unused.iter().filter(is_unused).try_for_each(std::fs::remove_file);
    removed.and_then(|()| std::fs::remove_dir_all(documents)).map_err(|error| error.to_string())
}

fn document(kind: &str, recording: &Recording) -> String {
    // A title is the page's heading, followed by the name of its document and by that of the site.
    let mut names = recording.title.split(" · ").map(escape);
    let heading = names.next().unwrap_or_default();
    let parent = names.next().filter(|name| !["Shardlab", "Learn", kind].contains(&name.as_str()));
    let place = parent.map_or(kind.to_owned(), |parent| format!("{kind} · {parent}"));
    let text = paragraphs(&recording.search_text);
    format!(
        r#"<html lang="en"><head><meta charset="utf-8">
<meta data-pagefind-filter="kind[content]" content="{kind}">
<meta data-pagefind-meta="place[content]" content="{place}">
<meta data-pagefind-meta="title[content]" content="{heading}">
</head><body>{text}</body></html>"#
    )
}
