//! Holds the parsed documents of the course, and resolves paths to their steps.
//!
//! A document's ID is its path in `static/course` without the extension, such as
//! `lessons/replication-or-sharding`. A step's path adds the slug of its heading, as in
//! `lessons/replication-or-sharding/one-copy`.

use std::collections::BTreeMap;

use shardlab_course::{Document, Section, View, slug};

use super::glossary::Glossary;

/// The documents of the course, some of which may have only their introduction (see `bundle`). A
/// library is never freed, so views can borrow from it for `'static`.
pub(crate) struct Library {
    /// Each document, or its parse error, by ID. An invalid document does not affect the others.
    pub(crate) documents: BTreeMap<String, Result<Document, String>>,
    pub(crate) glossary: Glossary,
}

impl Library {
    /// Parses `files`, which maps IDs to Markdown. `gallery` returns the text of a named gallery
    /// scenario, for the sections that start from one.
    pub(crate) fn parse(
        files: BTreeMap<String, String>,
        gallery: &dyn Fn(&str) -> Option<String>,
    ) -> Self {
        let documents: BTreeMap<_, _> =
            files.into_iter().map(|(id, text)| (id, Document::parse(&text, gallery))).collect();
        let glossary = documents.get("glossary").and_then(|parsed| parsed.as_ref().ok());
        Self { glossary: glossary.map_or_default(Glossary::new), documents }
    }

    pub(crate) fn get(&self, id: &str) -> Option<&Document> {
        self.documents.get(id)?.as_ref().ok()
    }

    /// A document's title, or its ID if the document is missing or invalid.
    pub(crate) fn title(&self, id: &str) -> String {
        self.get(id).map_or(id, |document| &document.intro.title).to_owned()
    }

    pub(crate) fn ids_in(&self, folder: &str) -> Vec<String> {
        self.documents.keys().filter(|id| id.starts_with(folder)).cloned().collect()
    }

    /// The IDs of all lessons, in teaching order.
    pub(crate) fn lessons(&self) -> Vec<String> {
        self.get("index").iter().flat_map(|index| &index.sections).flat_map(track_lessons).collect()
    }

    /// Finds the step at `path`. A path without a heading names the document's first step.
    pub(crate) fn step(&'static self, path: &str) -> Option<Step> {
        let by_heading = || {
            let (id, _heading) = path.rsplit_once('/')?;
            self.first_step(id)?.siblings().find(|step| step.path() == path)
        };
        let by_former_path = || {
            let firsts = self.documents.keys().filter_map(|id| self.first_step(id));
            let mut steps = firsts.flat_map(Step::siblings);
            steps.find(|step| step.former_paths().iter().any(|former| former == path))
        };
        self.first_step(path).or_else(by_heading).or_else(by_former_path)
    }

    /// Returns `None` if the document is missing, is invalid or has no sections.
    fn first_step(&'static self, id: &str) -> Option<Step> {
        let (id, parsed) = self.documents.get_key_value(id)?;
        let document = parsed.as_ref().ok()?;
        (!document.sections.is_empty()).then_some(Step { library: self, id, document, index: 0 })
    }
}

/// The IDs of a track's lessons. A track is a section of `index.md` that lists lesson names as
/// bullet points.
pub(crate) fn track_lessons(track: &Section) -> impl Iterator<Item = String> {
    let names = track.prose().flat_map(str::lines).filter_map(|line| line.strip_prefix("- "));
    names.map(|name| format!("lessons/{}", name.trim()))
}

/// A section's first paragraph.
pub(crate) fn summary(section: &Section) -> &str {
    section.prose().flat_map(|text| text.split("\n\n")).next().unwrap_or_default()
}

/// One section of a document, with its place in the course.
#[derive(Clone, Copy)]
pub(crate) struct Step {
    pub(crate) library: &'static Library,
    /// The ID of the document, which all of its steps share.
    pub(crate) id: &'static str,
    pub(crate) document: &'static Document,
    /// The position of the section within the document.
    pub(crate) index: usize,
}

impl Step {
    pub(crate) fn section(self) -> &'static Section {
        &self.document.sections[self.index]
    }

    pub(crate) fn path(self) -> String {
        format!("{}/{}", self.id, slug(&self.section().title))
    }

    pub(crate) fn former_paths(self) -> Vec<String> {
        self.section().former_paths(self.id)
    }

    /// The picture with which the step opens.
    pub(crate) fn view(self) -> View {
        self.section().meta.view.unwrap_or(match self.id {
            "comparisons" => View::Results,
            _ if self.is_sequential() => View::Closeup,
            _ => View::Console,
        })
    }

    /// The step at `index` in the same document, if there is one.
    pub(crate) fn sibling(self, index: usize) -> Option<Self> {
        (index < self.document.sections.len()).then_some(Self { index, ..self })
    }

    /// All steps of the document in order, including this one.
    pub(crate) fn siblings(self) -> impl Iterator<Item = Self> {
        (0..).map_while(move |index| self.sibling(index))
    }

    /// Whether the document is read in order, rather than from an index page.
    pub(crate) fn is_sequential(self) -> bool {
        self.id.starts_with("lessons/") || self.id.starts_with("challenges/")
    }
}
