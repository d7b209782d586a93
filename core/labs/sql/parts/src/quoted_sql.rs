//! Reads the SQL that a scenario gives in double quotes, such as the statements of a consumer.
//!
//! A long statement may be written as several adjacent literals. They are joined and parsed at
//! once, and the position of a syntax error is mapped back from the joined text to the scenario.

use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::Span;
use shardlab_base::text::reader::{ErrorReported, ParseResult, Reader};
use shardlab_base::text::token::TokenKind;
use shardlab_sql::Dialect;
use shardlab_sql::parse::parse;

/// The offset of a literal's first character in the joined SQL, and in the scenario's line.
#[derive(Clone, Copy, Default)]
struct LiteralStart {
    in_sql: u32,
    in_scenario: u32,
}

/// Maps an offset in the joined SQL back to the scenario's line.
fn scenario_offset(literals: &[LiteralStart], offset: u32) -> u32 {
    let literal = literals.iter().rfind(|literal| literal.in_sql <= offset);
    let LiteralStart { in_sql, in_scenario } = literal.copied().unwrap_or_default();
    in_scenario + (offset - in_sql)
}

/// Joins adjacent string literals with newlines, and checks that they are valid SQL. A syntax error
/// is reported at its position in the scenario.
pub fn parse_quoted_sql(reader: &mut Reader<'_, '_>) -> ParseResult<Rc<str>> {
    let mut text = String::new();
    let mut literals = Vec::new();
    while let Some(token) = reader.peek().filter(|token| token.kind == TokenKind::Quoted) {
        reader.next_token();
        if !text.is_empty() {
            text.push('\n');
        }
        let in_scenario = token.unquoted_start();
        literals.push(LiteralStart { in_sql: text.len() as u32, in_scenario });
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
    let span = match error.span {
        Some(span) if span.end > span.start => {
            // The end is mapped through the last byte, so that it stays within the same literal.
            Span {
                start: scenario_offset(&literals, span.start),
                end: scenario_offset(&literals, span.end - 1) + 1,
            }
        }
        // The input ended too early, so its last character is marked.
        _ => {
            let last_char_len = text.chars().next_back().map_or(0, char::len_utf8);
            let end = scenario_offset(&literals, text.len() as u32);
            Span { start: end - last_char_len as u32, end }
        }
    };
    let hint = error.hint.as_ref().map_or_default(|hint| format!("; {hint}"));
    reader.error_at(span, format!("{error}{hint}"), /* suggestion */ None);
    Err(ErrorReported)
}
