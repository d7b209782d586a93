//! Quotes and escapes text for each reader of an export: SQL dialects, the shell and Markdown.
//!
//! Every name from the input passes through this module, so that a hostile name cannot end its
//! quotes and become a command. Where a target restricts names even between quotes, `restricted`
//! derives a similar name that it accepts.

use alloc::{format, string::String, vec::Vec};
use shardlab_base::hash::fnv1a_32;

/// The longest name that PostgreSQL keeps without truncation. MySQL's limit is one more.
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

/// A string literal in standard SQL, which every target reads alike as long as `text` has no
/// backslash or unprintable character. Other text needs the function for the target's dialect.
#[must_use]
pub fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Whether a character can command a terminal, end a line or reorder the text that a reviewer sees.
#[must_use]
pub fn is_unprintable(character: char) -> bool {
    // The ranges hold Unicode's line and paragraph separators and its bidirectional controls.
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Escapes the unprintable characters in JSON. `serde_json` escapes only those below U+0020.
#[must_use]
pub fn printable_json(json: &str) -> String {
    let mut printable = String::new();
    for character in json.chars() {
        if is_unprintable(character) && character != '\n' {
            printable += &format!("\\u{:04x}", u32::from(character));
        } else {
            printable.push(character);
        }
    }
    printable
}

/// Whether a character may stand for itself in an exported file.
pub(crate) fn is_allowed_in_file(character: char) -> bool {
    matches!(character, '\n' | '\t') || !is_unprintable(character)
}

/// Whether a name can be exported. Most targets have no escapes in quoted names.
#[must_use]
pub fn is_valid_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(is_allowed_in_file)
}

/// A string literal on one line, which means the same under either setting of
/// `standard_conforming_strings`. PostgreSQL refuses the escape that stands for NUL.
#[must_use]
pub fn postgres_literal(text: &str) -> String {
    if !text.contains(|character| character == '\\' || is_unprintable(character)) {
        return literal(text);
    }
    let mut escaped = String::new();
    for character in text.chars() {
        match character {
            '\\' | '\n' | '\r' | '\t' => escaped.extend(character.escape_default()),
            _ if is_unprintable(character) => {
                escaped += &format!("\\u{:04x}", u32::from(character));
            }
            _ => escaped.push(character),
        }
    }
    format!("E{}", literal(&escaped))
}

/// A function body between dollar quotes that it does not contain.
pub(crate) fn dollar_quoted(body: &str) -> String {
    let mut tag = String::from("$body$");
    // Counting from a hash keeps a hostile body from containing each tag that is tried.
    let mut number = u64::from(fnv1a_32(body.as_bytes()));
    while body.contains(&tag) {
        tag = format!("$body{number}$");
        number += 1;
    }
    format!("{tag}\n{body}\n{tag}")
}

/// An identifier in MySQL.
#[must_use]
pub fn mysql_identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// A string literal for MySQL. Text with a backslash or an unprintable character is written in
/// hexadecimal, because the meaning of a backslash depends on `NO_BACKSLASH_ESCAPES`.
pub(crate) fn mysql_literal(text: &str) -> String {
    if text.contains(|character| character == '\\' || is_unprintable(character)) {
        format!("X'{}'", hexadecimal(text.as_bytes()))
    } else {
        literal(text)
    }
}

/// Two digits for each byte.
#[must_use]
pub fn hexadecimal(bytes: &[u8]) -> String {
    join(bytes, "", |byte| format!("{byte:02x}"))
}

/// One word in a POSIX shell.
#[must_use]
pub fn shell(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

/// Text that can neither end a line comment nor command a terminal.
#[must_use]
pub fn single_line(text: &str) -> String {
    text.replace(is_unprintable, " ")
}

/// Escapes text so that Markdown shows it literally, within a line or a table cell.
pub(crate) fn markdown(text: &str) -> String {
    let mut escaped = String::new();
    for character in single_line(text).chars() {
        // An underscore cannot open emphasis inside a word.
        let is_in_word = character == '_' && escaped.ends_with(char::is_alphanumeric);
        if "\\`*_[]<>|&~#$".contains(character) && !is_in_word {
            escaped.push('\\');
        }
        escaped.push(character);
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
    for character in
        name.chars().map(|character| if is_allowed(character) { character } else { '_' })
    {
        if stem.len() + character.len_utf8() + suffix.len() > limit {
            break;
        }
        stem.push(character);
    }
    stem + &suffix
}

pub(crate) fn is_word_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

/// Formats each item and puts `separator` between the results.
pub(crate) fn join<T>(
    items: impl IntoIterator<Item = T>,
    separator: &str,
    format: impl FnMut(T) -> String,
) -> String {
    items.into_iter().map(format).collect::<Vec<_>>().join(separator)
}
