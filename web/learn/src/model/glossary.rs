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
    /// Spellings and their definitions, longest first, so that "shard key" wins over "shard".
    spellings: Vec<(String, String)>,
}

impl Glossary {
    pub(crate) fn new(document: &Document) -> Self {
        let mut spellings = Vec::new();
        for term in &document.sections {
            let definition = plain_text(&String::from_iter(term.prose()));
            for name in term.meta.aliases.iter().chain([&term.title]).filter(|it| !it.is_empty()) {
                spellings.extend([name.clone(), plural(name)].map(|it| (it, definition.clone())));
            }
        }
        spellings.sort_by_key(|(spelling, _)| Reverse(spelling.len()));
        Self { spellings }
    }

    /// The position and definition of the first term in `text`.
    pub(crate) fn find(&self, text: &str) -> Option<(Range<usize>, &str)> {
        let starts = text.char_indices().map(|(start, _)| start);
        starts.filter(|start| !text[..*start].ends_with(char::is_alphanumeric)).find_map(|start| {
            let rest = &text[start..];
            let (spelling, definition) =
                self.spellings.iter().find(|it| starts_with_term(rest, &it.0))?;
            Some((start..start + spelling.len(), definition.as_str()))
        })
    }
}

/// Whether `text` begins with `term`, followed by a word boundary. Case is ignored except in
/// acronyms: "cap" is not "CAP".
fn starts_with_term(text: &str, term: &str) -> bool {
    text.split_at_checked(term.len()).is_some_and(|(head, rest)| {
        head.eq_ignore_ascii_case(term)
            && !rest.starts_with(char::is_alphanumeric)
            && (head == term || term.trim_end_matches('s').contains(char::is_lowercase))
    })
}

fn plural(noun: &str) -> String {
    match noun.strip_suffix('y') {
        Some(stem) if !stem.ends_with(['a', 'e', 'o']) => format!("{stem}ies"),
        _ if ["s", "x", "sh", "tch"].iter().any(|it| noun.ends_with(it)) => format!("{noun}es"),
        _ => format!("{noun}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_longest_whole_term() {
        let source =
            "# G\n## Shard\n## Shard key\n## CAP\n## Replica\n```meta\naliases = ['copy']\n```";
        let glossary = Glossary::new(&Document::parse(source, &|_| None).unwrap());
        let find = |text: &'static str| glossary.find(text).map(|(range, _)| &text[range]);
        assert_eq!(find("naïve shard keys"), Some("shard keys"));
        assert_eq!(find("Copies."), Some("Copies"));
        assert_eq!(find("reshard a sharded cap"), None);
    }
}
