//! Collects the data files, which the page fetches when it shows them (see `shardlab_ui::files`).
//!
//! | Path | Content |
//! | --- | --- |
//! | `scenarios/NAME.lab` | A gallery scenario |
//! | `previews/NAME.json` | The picture and the verdict on its card, or on that of a preset |
//! | `course/ID.json` | The bundle of one document of the course |
//! | `course-outline.json`, `course.json` | The bundles of the outline and of the whole course |
//! | `sources/PATH.txt` | A source file that a lesson cites, or a chapter of the guided tour |
//! | `exercises.json` | All exercises |
//!
//! `web/learn/src/bundle.rs` explains the bundles.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use xtask::shell::{self, root};

/// Texts by their paths or IDs.
type Texts = BTreeMap<String, String>;

/// The documents that every page of the course needs in full.
const OUTLINE_DOCUMENTS: [&str; 2] = ["index", "glossary"];

pub(super) fn collect() -> Result<Texts> {
    let mut files = Texts::from([("exercises.json".to_owned(), exercises()?)]);
    for file in shell::files(&root().join("static/scenarios"))? {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        if name.ends_with(".lab") {
            files.insert(format!("scenarios/{name}"), shell::read(&file)?);
        }
    }
    files.extend(previews()?);
    let documents = documents()?;
    files.extend(course_bundles(&documents, &files));
    let cited = documents.values().flat_map(|text| text.lines()).filter_map(cited_file);
    let read = |path: &str| Some((path.to_owned(), shell::read(&root().join(path)).ok()?));
    for (path, text) in cited.filter_map(read).chain(tour_chapters()?) {
        files.insert(format!("sources/{path}.txt"), text);
    }
    Ok(files)
}

fn previews() -> Result<Texts> {
    let mut previews = Texts::new();
    for file in shell::files(&root().join("static/previews"))? {
        if file.extension().is_some_and(|extension| extension == "jsonl") {
            for line in shell::read(&file)?.lines() {
                let record: Value = line.parse()?;
                let name = record["name"].as_str().context("a preview has no name")?;
                previews.insert(format!("previews/{name}.json"), line.to_owned());
            }
        }
    }
    Ok(previews)
}

/// The Markdown of the course, by the ID of each document.
fn documents() -> Result<Texts> {
    let directory = root().join("static/course");
    let mut documents = Texts::new();
    for file in shell::files(&directory)? {
        if let Some(id) = file.strip_prefix(&directory)?.to_string_lossy().strip_suffix(".md") {
            documents.insert(id.replace('\\', "/"), shell::read(&file)?);
        }
    }
    Ok(documents)
}

/// `files` has the gallery's scenarios, of which a bundle includes those that its documents extend.
fn course_bundles(documents: &Texts, files: &Texts) -> Texts {
    let bundle = |mut texts: Texts| {
        let scenario = |line: &str| {
            let key = format!("scenarios/{}", line.strip_prefix("```lab ")?.trim());
            files.get(&format!("{key}.lab")).map(|text| (key, text.clone()))
        };
        let scenarios =
            Texts::from_iter(texts.values().flat_map(|text| text.lines()).filter_map(scenario));
        texts.extend(scenarios);
        json!(texts).to_string()
    };
    let mut bundles = Texts::from([("course.json".to_owned(), bundle(documents.clone()))]);
    let mut outline = documents.clone();
    for (id, text) in outline.iter_mut().filter(|(id, _)| !OUTLINE_DOCUMENTS.contains(&id.as_str()))
    {
        bundles.insert(format!("course/{id}.json"), bundle([(id.clone(), text.clone())].into()));
        // The introduction ends where the first section begins.
        text.truncate(text.find("\n## ").unwrap_or(text.len()));
    }
    bundles.insert("course-outline.json".to_owned(), bundle(outline));
    bundles
}

/// A JSON object from each path within `static/exercises` to the text of that file.
fn exercises() -> Result<String> {
    let directory = root().join("static/exercises");
    let mut texts = BTreeMap::new();
    for file in shell::files(&directory)? {
        // Editors and file managers leave hidden files, which may not even be text.
        if !file.file_name().unwrap_or_default().to_string_lossy().starts_with('.') {
            let path = file.strip_prefix(&directory)?.to_string_lossy().replace('\\', "/");
            texts.insert(path, shell::read(&file)?);
        }
    }
    Ok(json!(texts).to_string())
}

/// The Markdown of each chapter by its path within the course, such as `tour/raft`. The chapters
/// link to each other by file name, so those links are rewritten to lead to their pages.
fn tour_chapters() -> Result<Texts> {
    let (mut chapters, mut links) = (BTreeMap::new(), Vec::new());
    for file in shell::files(&root().join("docs/design/tour"))? {
        let file_name = file.file_name().unwrap_or_default().to_string_lossy();
        let path = match file_name.strip_suffix(".md") {
            Some("README") => "tour".to_owned(),
            Some(name) => format!("tour/{name}"),
            None => continue,
        };
        links.push((format!("]({file_name})"), format!("](#learn/{path})")));
        chapters.insert(path, shell::read(&file)?);
    }
    for markdown in chapters.values_mut() {
        for (file_link, page_link) in &links {
            *markdown = markdown.replace(file_link, page_link);
        }
    }
    Ok(chapters)
}

/// The quoted path in a line that starts with `source`. Accepts only the engine's Rust files, so
/// that a lesson cannot publish any other file.
fn cited_file(line: &str) -> Option<&str> {
    let path = line.strip_prefix("source")?.split(['"', '\'']).nth(1)?;
    (path.starts_with("core/") && path.ends_with(".rs") && !path.contains("..")).then_some(path)
}
