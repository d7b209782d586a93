//! Hints from English naming conventions, for use where the input has no better evidence.
//!
//! A schema without statistics or a log still has names. They suggest that `country` classifies
//! rows, that `author` is a person, and that `invoice_line` is a part of `invoice`. Names are
//! compared word by word, regardless of plurals and camel case.

use crate::access::names::{entity, words};
use alloc::string::String;

// Each vocabulary is a list of words, separated by spaces.

/// Words that end the name of an identifier.
const IDENTIFIERS: &str = "id uid uuid guid key hash code no number";
/// Things that classify or describe rows and do not own them.
const LOOKUPS: &str = "address brand carrier category city color continent country county \
    currency genre kind label language level locale migration nation permission plan priority \
    province reason region role state status tag tier timezone type unit zone";
/// Whole column names that mean something different in each table.
const GENERIC_NAMES: &str = "id uuid guid key hash code name number version pk parentid";
/// People who act on rows.
const ACTORS: &str = "admin agent author employee member person staff user";

/// A form that the word's singular and plural share.
fn stem(word: &str) -> String {
    entity(&[word.into()])
}

/// Whether the vocabulary has the word, in the singular or the plural.
fn is_among(word: &str, vocabulary: &str) -> bool {
    let stemmed = stem(word);
    // Stemming allocates, so most entries are ruled out by their first two letters.
    vocabulary.split(' ').any(|entry| entry.get(..2) == word.get(..2) && stem(entry) == stemmed)
}

/// The last word that is not a suffix such as `id`.
fn noun(name: &str) -> Option<String> {
    words(name).into_iter().rfind(|word| !is_among(word, IDENTIFIERS))
}

/// A spelling that is equal for `tenant_id` and `tenantId`. Returns `None` for a generic name such
/// as `id`, which means something different in each table.
pub(super) fn specific_name(name: &str) -> Option<String> {
    let joined = words(name).concat();
    (!is_among(&joined, GENERIC_NAMES)).then_some(joined)
}

/// Whether the name ends like an identifier, as `tenantid` and `order_no` do.
pub(super) fn is_identifier(name: &str) -> bool {
    words(name).last().is_some_and(|last| last.ends_with("id") || is_among(last, IDENTIFIERS))
}

/// Whether the name denotes something that classifies rows, as `country_code` does.
pub(super) fn is_lookup(name: &str) -> bool {
    noun(name).is_some_and(|word| is_among(&word, LOOKUPS))
}

/// Whether the name denotes a person who acts on rows, such as a user or an author.
pub(super) fn is_actor(name: &str) -> bool {
    noun(name).is_some_and(|word| is_among(&word, ACTORS))
}

/// Whether a column has the name of the table that it refers to. This is true for `company_id` and
/// `companies`, and false for a role such as `approved_by`.
pub(super) fn is_named_after(column: &str, table: &str) -> bool {
    noun(column).zip(noun(table)).is_some_and(|(column, table)| stem(&table) == stem(&column))
}

/// Whether the child's name starts with the parent's, as `invoice_line` does with `invoice`. People
/// and lookup tables have no parts.
pub(super) fn is_part_of(child: &str, parent: &str) -> bool {
    let (child_words, parent_words) = (words(child), words(parent));
    let Some(prefix) = child_words.get(..parent_words.len()) else { return false };
    entity(prefix) == entity(&parent_words) && !is_actor(parent) && !is_lookup(parent)
}
