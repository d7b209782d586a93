//! Sections of the scenario language reference. The runtime and the labs build them from their
//! keyword tables, so the reference lists exactly what the parser accepts.

use super::KeywordDoc;
use alloc::string::String;
use alloc::vec::Vec;

/// A titled list of related keywords.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReferenceSection {
    pub title: &'static str,
    pub entries: Vec<ReferenceEntry>,
}

/// The documentation of one keyword.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReferenceEntry {
    pub keyword: &'static str,
    pub description: String,
    /// An example statement.
    pub example: String,
}

impl ReferenceSection {
    /// `build_example` builds the example statement for each keyword.
    #[must_use]
    pub fn new(
        title: &'static str,
        keywords: &[KeywordDoc],
        build_example: impl Fn(KeywordDoc) -> String,
    ) -> Self {
        let to_entry = |doc: &KeywordDoc| ReferenceEntry {
            keyword: doc.keyword,
            description: doc.description.into(),
            example: build_example(*doc),
        };
        Self { title, entries: keywords.iter().map(to_entry).collect() }
    }
}
