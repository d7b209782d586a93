//! Sections of the scenario language reference.

use super::Entry;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chapter {
    pub title: &'static str,
    pub entries: Vec<BookEntry>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BookEntry {
    pub word: &'static str,
    pub meaning: &'static str,
    /// An example statement.
    pub line: String,
}

impl Chapter {
    /// The first example after the description's last colon, or else the keyword itself.
    #[must_use]
    pub fn example((word, meaning): Entry) -> &'static str {
        let examples = meaning.rsplit_once(": ").map_or(word, |(_, examples)| examples);
        examples.split(',').next().filter(|it| it.contains(word)).unwrap_or(word)
    }

    /// `line` builds the example statement for each keyword.
    #[must_use]
    pub fn new(title: &'static str, words: &[Entry], line: impl Fn(Entry) -> String) -> Self {
        let lesson =
            |entry: &Entry| BookEntry { word: entry.0, meaning: entry.1, line: line(*entry) };
        Self { title, entries: words.iter().map(lesson).collect() }
    }
}
