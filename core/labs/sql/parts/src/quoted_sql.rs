//! Reads the SQL that a scenario gives in double quotes, such as the statements of a consumer.

use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ErrorReported, ParseResult, Reader};
use shardlab_base::text::token::TokenKind;
use shardlab_sql::Dialect;
use shardlab_sql::parse::parse;

/// Joins adjacent string literals with newlines, and checks that they are valid SQL. A syntax error
/// is reported at its position in the scenario.
pub fn parse_quoted_sql(reader: &mut Reader<'_, '_>) -> ParseResult<Rc<str>> {
    let mut text = String::new();
    // Start offset of each literal in the SQL and in the scenario.
    let mut literals: Vec<(usize, u32)> = Vec::new();
    while let Some(token) = reader.peek().filter(|token| token.kind == TokenKind::Quoted) {
        reader.next_token();
        if !text.is_empty() {
            text.push('\n');
        }
        literals.push((text.len(), token.start + 1));
        text += token.unquoted();
    }
    if literals.is_empty() {
        return reader.expected_next("SQL in double quotes");
    }
    let error = match parse(&text, Dialect::Postgres) {
        Ok(statements) if statements.is_empty() => {
            return reader.fail(String::from("expected a SQL statement, found an empty string"));
        }
        Ok(_) => return Ok(text.into()),
        Err(error) => error,
    };
    let scenario_offset = |offset: u32| {
        let starts_before = |(sql_start, _): &&(usize, u32)| *sql_start <= offset as usize;
        let (sql_start, start) =
            literals.iter().rev().find(starts_before).copied().unwrap_or_default();
        start + (offset - sql_start as u32)
    };
    let span = match error.span {
        Some(span) if span.end > span.start => {
            (scenario_offset(span.start), scenario_offset(span.end - 1) + 1)
        }
        // Unexpected end of input: mark the last character.
        _ => {
            let last_char_len = text.chars().next_back().map_or(0, char::len_utf8);
            let end = scenario_offset(text.len() as u32);
            (end - last_char_len as u32, end)
        }
    };
    let hint = error.hint.as_ref().map(|hint| format!("; {hint}")).unwrap_or_default();
    reader.error_at(span, format!("{error}{hint}"), /* suggestion */ None);
    Err(ErrorReported)
}
