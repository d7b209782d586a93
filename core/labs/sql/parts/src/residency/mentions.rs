//! Finds the personal values that a longer text mentions, as `Write to bob@example.eu.` does.
//!
//! A plain search for substrings would raise false alarms, which three rules prevent:
//!
//! - A mention consists of whole words, because `jim.bob@example.eu` is not Bob's address.
//! - The longest value wins. If both are personal, `Dear Ann Lee Smith` mentions Ann Lee Smith and
//!   not Ann Lee.
//! - A short value is ignored, because it can be a coincidence, as the name `Al` is in `Al dente`.
//!
//! Matching is case-sensitive, so `Bob@example.eu` is not found as a mention of `bob@example.eu`.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;

/// The fewest characters that identify a value inside other text.
const MIN_MENTION_CHARS: usize = 6;

/// The punctuation that joins letters and digits into one word, such as an address.
const CONNECTORS: [char; 5] = ['.', '-', '_', '+', '@'];

pub(super) fn is_too_short(value: &str) -> bool {
    value.chars().count() < MIN_MENTION_CHARS
}

/// Whether the characters next to a match, nearest first, make it a part of a longer word.
fn continues_word(mut neighbors: impl Iterator<Item = char>) -> bool {
    let next = match neighbors.next() {
        Some(connector) if CONNECTORS.contains(&connector) => neighbors.next(),
        other => other,
    };
    next.is_some_and(char::is_alphanumeric)
}

/// The personal values that `text` mentions. `lengths` holds the byte lengths of all personal
/// values, so that each word needs a few lookups instead of a comparison with every value.
pub(super) fn find<'t>(
    text: &'t str,
    lengths: &BTreeSet<usize>,
    is_personal: impl Fn(&str) -> bool,
) -> Vec<&'t str> {
    let mut mentions = Vec::new();
    let mut last_mention_end = 0;
    for (start, _) in text.char_indices() {
        let (before, rest) = text.split_at(start);
        if continues_word(before.chars().rev()) {
            continue;
        }
        let longest = lengths.iter().rev().find_map(|length| {
            let (candidate, after) = rest.split_at_checked(*length)?;
            (!continues_word(after.chars()) && is_personal(candidate)).then_some(candidate)
        });
        // A match inside the previous mention is dropped. One that extends beyond it is kept.
        if let Some(value) = longest
            && !is_too_short(value)
            && start + value.len() > last_mention_end
        {
            last_mention_end = start + value.len();
            mentions.push(value);
        }
    }
    mentions
}

/// The parts of `text` that begin a word and have one of the byte `lengths`. These are only
/// candidates for mentions: unlike `find`, this does not test whether a part also ends a word.
pub(super) fn substrings<'t>(
    text: &'t str,
    lengths: &BTreeSet<usize>,
) -> impl Iterator<Item = &'t str> {
    text.char_indices()
        .map(|(start, _)| text.split_at(start))
        .filter(|(before, _)| !continues_word(before.chars().rev()))
        .flat_map(|(_, rest)| lengths.iter().filter_map(|length| rest.get(..*length)))
}

/// The runs of letters and digits in `text`.
fn terms(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_alphanumeric()).filter(|term| !term.is_empty())
}

/// An inverted index, which finds the texts that may mention a value without reading all texts.
///
/// A mention consists of whole words, so a text that mentions `bob@example.eu` has the terms `bob`,
/// `example` and `eu`. It is enough to examine the texts with the rarest of the three.
#[derive(Clone, Debug, Default)]
pub(super) struct TextIndex {
    texts: Vec<Rc<str>>,
    texts_by_term: BTreeMap<Rc<str>, Vec<Rc<str>>>,
}

impl TextIndex {
    pub(super) fn insert(&mut self, text: &Rc<str>) {
        self.texts.push(Rc::clone(text));
        for term in BTreeSet::from_iter(terms(text)) {
            self.texts_by_term.entry(term.into()).or_default().push(Rc::clone(text));
        }
    }

    /// The texts that may mention `value`. A value without terms rules out no text.
    pub(super) fn candidates(&self, value: &str) -> &[Rc<str>] {
        let texts_with = |term| self.texts_by_term.get(term).map_or_default(Vec::as_slice);
        terms(value).map(texts_with).min_by_key(|texts| texts.len()).unwrap_or(&self.texts)
    }
}
