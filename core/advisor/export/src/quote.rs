//! Quoting and escaping. Every name from the input passes through this module.

use alloc::{format, string::String, vec::Vec};
use shardlab_base::hash::fnv1a_32;

/// PostgreSQL truncates longer names; MySQL's limit is one more.
pub const MAX_NAME_BYTES: usize = 63;

/// An identifier in PostgreSQL, CockroachDB or CQL.
#[must_use]
pub fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Identifiers separated by commas.
#[must_use]
pub fn identifiers<S: AsRef<str>>(names: impl IntoIterator<Item = S>) -> String {
    join(names, ", ", |name| identifier(name.as_ref()))
}

/// A string literal under `standard_conforming_strings`, or in CQL.
#[must_use]
pub fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// A function body between dollar quotes that it does not contain.
pub(crate) fn dollar_quoted(body: &str) -> String {
    let mut tag = String::from("$body$");
    let mut number = u64::from(fnv1a_32(body.as_bytes()));
    while body.contains(&tag) {
        tag = format!("$body{number}$");
        number += 1;
    }
    format!("{tag}\n{body}\n{tag}")
}

pub(crate) fn mysql_identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

pub(crate) fn mysql_literal(text: &str) -> String {
    literal(&text.replace('\\', "\\\\"))
}

/// One word in a POSIX shell.
pub(crate) fn shell(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

/// Text that cannot end a line comment.
pub(crate) fn single_line(text: &str) -> String {
    text.replace(|c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}'), " ")
}

/// Plain text inside a line or a table cell.
pub(crate) fn markdown(text: &str) -> String {
    let mut escaped = String::new();
    for c in single_line(text).chars() {
        // An underscore cannot open emphasis inside a word.
        let is_in_word = c == '_' && escaped.ends_with(char::is_alphanumeric);
        if "\\`*_[]<>|&~#$".contains(c) && !is_in_word {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

/// `name` if it fits `limit` and has only allowed characters. Otherwise a similar name that ends
/// in a hash of the original, so that different names stay different.
pub(crate) fn restricted(name: &str, limit: usize, is_allowed: fn(char) -> bool) -> String {
    if (1..=limit).contains(&name.len()) && name.chars().all(is_allowed) {
        return name.into();
    }
    let suffix = format!("_{:08x}", fnv1a_32(name.as_bytes()));
    let mut stem = String::new();
    for c in name.chars().map(|c| if is_allowed(c) { c } else { '_' }) {
        if stem.len() + c.len_utf8() + suffix.len() > limit {
            break;
        }
        stem.push(c);
    }
    stem + &suffix
}

pub(crate) fn is_word_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

pub(crate) fn join<T>(
    items: impl IntoIterator<Item = T>,
    separator: &str,
    format: impl FnMut(T) -> String,
) -> String {
    items.into_iter().map(format).collect::<Vec<_>>().join(separator)
}
