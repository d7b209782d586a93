//! Hints from English naming conventions, for use where the input has no better evidence.
//!
//! A schema without statistics or a log still has names. They suggest that `country` classifies
//! rows, that `author` is a person, and that `invoice_line` is a part of `invoice`. Names are
//! compared word by word, regardless of plurals and camel case.

use crate::access::names::{entity, words};
use alloc::string::String;

const IDENTIFIERS: &str = "id uid uuid guid key hash code no number";
/// Things that classify or describe rows and do not own them.
const LOOKUPS: &str = "address brand carrier category city color continent country county \
    currency genre kind label language level locale migration nation permission plan priority \
    province reason region role state status tag tier timezone type unit zone";
const ACTORS: &str = "admin agent author employee member person staff user";

fn stem(word: &str) -> String {
    entity(&[word.into()])
}

fn is_among(word: &str, vocabulary: &str) -> bool {
    let stemmed = stem(word);
    vocabulary.split(' ').any(|it| it.get(..2) == word.get(..2) && stem(it) == stemmed)
}

/// The last word that is not a suffix such as `id`.
fn noun(name: &str) -> Option<String> {
    words(name).into_iter().rfind(|it| !is_among(it, IDENTIFIERS))
}

/// A spelling that is equal for `tenant_id` and `tenantId`. Returns `None` for a generic name such
/// as `id`, which means something different in each table.
pub(super) fn normalize(name: &str) -> Option<String> {
    let joined = words(name).concat();
    let is_generic =
        is_among(&joined, "id uuid guid key hash code name number version pk parentid");
    (!is_generic).then_some(joined)
}

pub(super) fn is_identifier(name: &str) -> bool {
    words(name).last().is_some_and(|it| it.ends_with("id") || is_among(it, IDENTIFIERS))
}

pub(super) fn is_lookup(name: &str) -> bool {
    noun(name).is_some_and(|it| is_among(&it, LOOKUPS))
}

/// Whether the name denotes a person who acts on rows, such as a user or an author.
pub(super) fn is_actor(name: &str) -> bool {
    noun(name).is_some_and(|it| is_among(&it, ACTORS))
}

/// True for `company_id` and `companies`, false for a role such as `approved_by`.
pub(super) fn is_named_after(column: &str, table: &str) -> bool {
    noun(column).zip(noun(table)).is_some_and(|(column, table)| stem(&table) == stem(&column))
}

/// Whether the child's name starts with the parent's, as `invoice_line` does with `invoice`. People
/// and lookup tables have no parts.
pub(super) fn is_part_of(child: &str, parent: &str) -> bool {
    let whole = words(parent);
    words(child).get(..whole.len()).is_some_and(|it| entity(it) == entity(&whole))
        && !is_actor(parent)
        && !is_lookup(parent)
}
