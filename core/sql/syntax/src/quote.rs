//! Writes names and strings into generated SQL.
//!
//! A value from a file or a link must not be able to end its quotes, whichever program reads the
//! result. Doubling the quotes is not enough for that. A server with `standard_conforming_strings`
//! off takes a backslash for an escape, `psql` drops the rest of a line after a NUL, and a line
//! break ends a `--` comment that happens to surround the value.
//!
//! The functions here therefore return one line without control characters, which this engine and
//! PostgreSQL read in the same way. No name or text can contain NUL, so both reject its escape.
//!
//! ```
//! use shardlab_sql_syntax::{quote_identifier, quote_literal};
//!
//! assert_eq!(quote_identifier("orders"), "orders");
//! assert_eq!(quote_identifier("order"), r#""order""#);
//! assert_eq!(quote_literal("it's"), "'it''s'");
//! assert_eq!(quote_literal("C:\\\n"), r"E'C:\\\n'");
//! ```

use crate::RESERVED_KEYWORDS;
use crate::keywords::is_postgres_keyword;
use alloc::format;
use alloc::string::String;

/// Whether this engine reads `name` without quotes as that very name, at least as the name of a
/// table or function. PostgreSQL reserves more words, so generated SQL uses [`quote_identifier`].
#[must_use]
pub fn is_bare_name(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'))
        && !RESERVED_KEYWORDS.contains(&name)
}

/// Writes the name of a table, column or other object, in quotes unless it is safe without them.
#[must_use]
pub fn quote_identifier(name: &str) -> String {
    // After CREATE TABLE or DROP TABLE, a bare `if` would begin IF EXISTS.
    if is_bare_name(name) && !is_postgres_keyword(name) && name != "if" {
        return name.into();
    }
    let doubled = name.replace('"', "\"\"");
    if !name.contains(char::is_control) {
        return format!("\"{doubled}\"");
    }
    format!("U&\"{}\"", escape(&doubled, |control| format!("\\{:04x}", u32::from(control))))
}

/// Writes a string literal.
#[must_use]
pub fn quote_literal(text: &str) -> String {
    let doubled = text.replace('\'', "''");
    if !text.contains(|ch: char| ch == '\\' || ch.is_control()) {
        return format!("'{doubled}'");
    }
    let escaped = escape(&doubled, |control| match control {
        '\n' => "\\n".into(),
        '\r' => "\\r".into(),
        '\t' => "\\t".into(),
        _ if control.is_ascii() => format!("\\x{:02x}", u32::from(control)),
        _ => format!("\\u{:04x}", u32::from(control)),
    });
    format!("E'{escaped}'")
}

/// Doubles the backslashes, and replaces each control character with its escape.
fn escape(text: &str, escape_control: impl Fn(char) -> String) -> String {
    let mut escaped = String::with_capacity(text.len());
    for ch in text.chars() {
        match ch {
            '\\' => escaped += "\\\\",
            _ if ch.is_control() => escaped += &escape_control(ch),
            _ => escaped.push(ch),
        }
    }
    escaped
}

/// The name of a relation as a string literal, as `nextval` takes it.
pub fn quote_regclass(name: &str) -> String {
    quote_literal(&quote_identifier(name))
}
