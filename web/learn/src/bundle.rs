//! Chooses and parses the *bundles* of the course that a page needs.
//!
//! `xtask/src/task/data_files.rs` builds the bundles, so a new lesson or exercise needs no
//! recompilation. Each is a JSON object that maps names to text. The *outline* has the index, the
//! glossary and the introduction of every other document. With the bundle of one document, that is
//! enough to show any of its steps. Only the pages that list many documents need the whole course.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::OnceLock;

use shardlab_exercises::Catalog;
use shardlab_ui::download::Download;
use shardlab_ui::files;

use crate::model::library::Library;
use crate::{exercise, pages};

const OUTLINE: &str = "course-outline.json";
const WHOLE_COURSE: &str = "course.json";
pub(crate) const EXERCISES: &str = "exercises.json";

thread_local! {
    /// The libraries that have been parsed, by the name of their last bundle.
    static LIBRARIES: RefCell<BTreeMap<String, &'static Library>> = RefCell::default();
}

/// A library that can show the page at `path`, or else the next download that it needs.
///
/// The choice must depend on the path alone. The service worker keeps the files that a page has
/// used, and a reload without a connection needs the same ones.
pub(crate) fn library(path: &str) -> Result<&'static Library, Download> {
    partial_library(path)?.map_or_else(|| parse(&[WHOLE_COURSE]), Ok)
}

/// `None` if the page lists many documents, or if `path` may be the former name of a step.
fn partial_library(path: &str) -> Result<Option<&'static Library>, Download> {
    match path.split('/').next().unwrap_or_default() {
        "" | "index" => return Ok(None),
        exercise::ROUTE | "tour" | "source" | "glossary" => return parse(&[OUTLINE]).map(Some),
        _ => {}
    }
    let mut ids = parse(&[OUTLINE])?.documents.keys();
    let Some(id) = ids.find(|id| format!("{path}/").starts_with(&format!("{id}/"))) else {
        return Ok(None);
    };
    let library = parse(&[OUTLINE, &format!("course/{id}.json")])?;
    Ok(library.step(pages::split_beat(path).0).map(|_| library))
}

/// The documents of a later bundle replace those of an earlier one.
fn parse(bundles: &[&str]) -> Result<&'static Library, Download> {
    let key = bundles.last().copied().unwrap_or_default();
    if let Some(library) = LIBRARIES.with_borrow(|libraries| libraries.get(key).copied()) {
        return Ok(library);
    }
    let mut texts = BTreeMap::new();
    for bundle in bundles {
        texts.extend(entries(files::require("the lessons", bundle)?));
    }
    // A bundle also has the gallery scenarios that its documents extend.
    let (scenarios, documents): (BTreeMap<_, _>, _) =
        texts.into_iter().partition(|(name, _)| name.starts_with("scenarios/"));
    let gallery = |name: &str| scenarios.get(&format!("scenarios/{name}")).cloned();
    let library = &*Box::leak(Box::new(Library::parse(documents, &gallery)));
    LIBRARIES.with_borrow_mut(|libraries| libraries.insert(key.to_owned(), library));
    Ok(library)
}

/// The text of a cited source file or of a chapter of the tour.
pub(crate) fn source_file(path: &str) -> Result<&'static str, Download> {
    // The path comes from a link, and must not lead out of the directory.
    let path = path.replace("..", "").replace(['%', '\\'], "");
    files::require("the file", &format!("sources/{path}.txt"))
}

/// The exercises, or their parse error, which begins with the path of the file at fault.
pub(crate) fn catalog() -> Result<&'static Result<Catalog, String>, Download> {
    static CACHE: OnceLock<Result<Catalog, String>> = OnceLock::new();
    let json = files::require("the exercises", EXERCISES)?;
    Ok(CACHE.get_or_init(|| Catalog::parse(&entries(json))))
}

fn entries(json: &str) -> BTreeMap<String, String> {
    serde_json::from_str(json).unwrap_or_default()
}
