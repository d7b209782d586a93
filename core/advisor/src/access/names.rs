//! Splits identifiers into comparable words.
//!
//! Schemas spell one concept in many ways, such as `order_items` and `OrderItem`. These functions
//! remove the differences of case, separators, English plurals and column prefixes, so that tables
//! and columns can be matched by name.

use crate::model::Table;
use alloc::{format, string::String, vec::Vec};

/// The lowercase words of a name in snake case or camel case.
pub(crate) fn words(name: &str) -> Vec<String> {
    let (mut spaced, mut previous) = (String::new(), ' ');
    for character in name.chars() {
        if character.is_uppercase() && !previous.is_uppercase() {
            spaced.push(' ');
        }
        spaced.extend(character.to_lowercase());
        previous = character;
    }
    spaced
        .split(|it: char| !it.is_alphanumeric())
        .filter(|it| !it.is_empty())
        .map(String::from)
        .collect()
}

/// A form that the singular and the plural share; not necessarily a word.
fn stem(word: &str) -> String {
    let word = match word {
        "people" => "person",
        "children" => "child",
        _ => word,
    };
    match word.strip_suffix('y') {
        Some(start) => format!("{start}i"),
        None if word.len() > 2 => word.trim_end_matches(['e', 's']).into(),
        None => word.into(),
    }
}

/// A normalized name for the thing that `words` denote. It is equal for `order_items`, `OrderItem`
/// and `orderitem`.
pub(crate) fn entity(words: &[String]) -> String {
    stem(&words.concat())
}

/// The words of each column, without a prefix that most columns have, such as `o_` in `o_total`.
pub(crate) fn column_words(table: &Table) -> Vec<Vec<String>> {
    let mut columns: Vec<_> = table.columns.iter().map(|it| words(&it.name)).collect();
    let prefix = columns.first().and_then(|it| it.first()).cloned().unwrap_or_default();
    let has_prefix = |words: &[String]| words.len() > 1 && words[0] == prefix;
    let count = columns.iter().filter(|it| has_prefix(it)).count();
    if count > 1 && count * 4 >= columns.len() * 3 {
        for words in columns.iter_mut().filter(|it| has_prefix(it)) {
            words.remove(0);
        }
    }
    columns
}
