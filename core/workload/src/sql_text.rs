//! SQL in scenario text: quoted literals, statements and `:name` parameters.
//!
//! The SQL parser does not know a template's parameters. To check and split a template, each is
//! therefore replaced by a number of the same length, as `:id` by `001`. The statements then have
//! the same positions in both texts. Templates and the lab's parts use these functions.

use alloc::{format, string::String, vec::Vec};
use shardlab_base::text::{ParseResult, Reader, TokenKind};
use shardlab_sql::parse::scanner::{has_phrase, scan, starts_with_keyword};
use shardlab_sql::{Dialect, parse::parse};

/// Reads one or more adjacent string literals and joins them with newlines.
pub fn read_sql(reader: &mut Reader<'_, '_>) -> ParseResult<String> {
    let mut lines = Vec::new();
    while let Some(token) = reader.peek().filter(|token| token.kind == TokenKind::Quoted) {
        reader.next_token();
        lines.push(token.unquoted());
    }
    if lines.is_empty() { reader.expected_next("quoted SQL") } else { Ok(lines.join("\n")) }
}

/// Checks the syntax of SQL that may contain parameters, and splits it into statements.
pub fn split_template(sql: &str) -> Result<Vec<String>, String> {
    split(sql, &substitute(sql, |name| "0".repeat(name.len()) + "1"))
}

/// The name of each `:name`, in order of appearance.
#[must_use]
pub fn parameter_names(sql: &str) -> Vec<&str> {
    let mut names = Vec::new();
    substitute(sql, |name| {
        names.push(name);
        String::new()
    });
    names
}

/// Splits `sql` into statements. `parsable` is the same text, with each parameter replaced by a
/// literal of the same length.
pub(crate) fn split(sql: &str, parsable: &str) -> Result<Vec<String>, String> {
    let statements = parse(parsable, Dialect::Postgres)
        .map_err(|error| format!("invalid SQL: {}", error.message))?;
    let spans =
        statements.iter().map(|parsed| parsed.span.start as usize..parsed.span.end as usize);
    Ok(spans.map(|span| sql[span].into()).collect())
}

pub(crate) fn is_begin(sql: &str) -> bool {
    starts_with_keyword(sql, &["begin", "start"])
}

/// Whether the statement ends a block, which ROLLBACK TO a savepoint does not.
pub(crate) fn is_end(sql: &str) -> bool {
    starts_with_keyword(sql, &["commit", "end", "rollback", "abort"]) && !has_phrase(sql, &["to"])
}

/// Whether the statement is PREPARE TRANSACTION, COMMIT PREPARED or ROLLBACK PREPARED.
pub(crate) fn controls_prepared_transaction(sql: &str) -> bool {
    [["prepare", "transaction"], ["commit", "prepared"], ["rollback", "prepared"]]
        .iter()
        .any(|phrase| scan(sql).at(phrase))
}

/// Replaces each `:name`. As in psql, strings, quoted names, comments and `::` casts are left
/// alone.
pub fn substitute<'s>(sql: &'s str, mut value_of: impl FnMut(&'s str) -> String) -> String {
    let (mut output, mut copied) = (String::with_capacity(sql.len()), 0);
    // Nothing after the last colon can be a parameter.
    let last_colon = sql.rfind(':').unwrap_or(0);
    for colon in scan(sql).take_while(|token| token.start <= last_colon) {
        let rest = &sql[colon.end()..];
        if colon.text == ":" && rest.starts_with(|first: char| first.is_ascii_alphabetic()) {
            let is_name_end = |ch: char| !ch.is_ascii_alphanumeric() && ch != '_';
            let name = &rest[..rest.find(is_name_end).unwrap_or(rest.len())];
            output += &sql[copied..colon.start];
            output += &value_of(name);
            copied = colon.end() + name.len();
        }
    }
    output + &sql[copied..]
}
