//! Finds glossary terms in text, so that the prose can show their definitions.
//!
//! A term matches by its title, by an alias or by the plural of either, and only as whole words. If
//! several terms start at the same position, the longest wins. For example, "shard keys" matches
//! "Shard key" rather than "Shard", and "reshard" matches neither.

use std::cmp::Reverse;
use std::ops::Range;

use shardlab_course::Document;

use super::markdown::plain_text;

/// Every spelling of every glossary term, with the term's definition as plain text.
#[derive(Default)]
pub(crate) struct Glossary {
    /// Sorted longest first, so that "shard key" wins over "shard".
    spellings: Vec<Spelling>,
}

/// One way of writing a term.
struct Spelling {
    text: String,
    definition: String,
}

/// A glossary term that was found in a text.
pub(crate) struct TermMatch<'g> {
    /// The position of the term in the text.
    pub(crate) bytes: Range<usize>,
    pub(crate) definition: &'g str,
}

impl Glossary {
    /// Indexes a document in which each section defines the term in its title.
    pub(crate) fn new(document: &Document) -> Self {
        let mut spellings = Vec::new();
        for term in &document.sections {
            let definition = plain_text(&String::from_iter(term.prose()));
            let names = term.meta.aliases.iter().chain([&term.title]);
            for name in names.filter(|name| !name.is_empty()) {
                for text in [name.clone(), plural(name)] {
                    spellings.push(Spelling { text, definition: definition.clone() });
                }
            }
        }
        spellings.sort_by_key(|spelling| Reverse(spelling.text.len()));
        Self { spellings }
    }

    /// Finds the first term in `text`.
    pub(crate) fn find(&self, text: &str) -> Option<TermMatch<'_>> {
        let offsets = text.char_indices().map(|(offset, _)| offset);
        let mut word_starts =
            offsets.filter(|offset| !text[..*offset].ends_with(char::is_alphanumeric));
        word_starts.find_map(|start| {
            let rest = &text[start..];
            let spelling =
                self.spellings.iter().find(|spelling| starts_with_term(rest, &spelling.text))?;
            let bytes = start..start + spelling.text.len();
            Some(TermMatch { bytes, definition: &spelling.definition })
        })
    }
}

/// Whether `text` begins with `term`, followed by a word boundary. Case is ignored except in
/// acronyms: "cap" is not "CAP".
fn starts_with_term(text: &str, term: &str) -> bool {
    let Some((head, rest)) = text.split_at_checked(term.len()) else { return false };
    let is_acronym = || !term.trim_end_matches('s').contains(char::is_lowercase);
    let is_same_word = head == term || (head.eq_ignore_ascii_case(term) && !is_acronym());
    is_same_word && !rest.starts_with(char::is_alphanumeric)
}

fn plural(noun: &str) -> String {
    match noun.strip_suffix('y') {
        Some(stem) if !stem.ends_with(['a', 'e', 'o']) => format!("{stem}ies"),
        _ if ["s", "x", "sh", "tch"].iter().any(|ending| noun.ends_with(ending)) => {
            format!("{noun}es")
        }
        _ => format!("{noun}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn finds_the_longest_whole_term() {
        let source =
            "# G\n## Shard\n## Shard key\n## CAP\n## Replica\n```meta\naliases = ['copy']\n```";
        let glossary = Glossary::new(&Document::parse(source, &|_| None).unwrap());
        let find = |text: &'static str| glossary.find(text).map(|term| &text[term.bytes]);
        assert_eq!(find("naïve shard keys"), Some("shard keys"));
        assert_eq!(find("Copies."), Some("Copies"));
        assert_eq!(find("reshard a sharded cap"), None);
    }
}
