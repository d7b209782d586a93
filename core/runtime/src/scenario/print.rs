//! Formats a scenario with canonical whitespace.
//!
//! The formatter works on tokens and not on the syntax tree, so it keeps comments and lines with
//! errors. It aligns each line in two columns, with the timing clause or else the keyword on the
//! left.
//!
//! ```text
//! raft     3 nodes
//! at 1s    crash n1  # the leader
//! ```

use super::ast::Scenario;
use alloc::string::String;
use shardlab_base::text::token::{Line, Token, TokenKind};

/// The zero-based position at which the right column starts.
const ARGUMENT_COLUMN: usize = 9;

/// The canonical text of a parsed scenario.
#[must_use]
pub fn print(scenario: &Scenario) -> String {
    let mut text = String::new();
    for line in &scenario.canonical_lines {
        text.push_str(line);
        text.push('\n');
    }
    text
}

/// Formats one line. `prefix_len` is the number of tokens in its timing clause, such as `at 1s`.
pub(super) fn print_line(line: &Line<'_>, prefix_len: usize) -> String {
    let mut text = String::new();
    if let Some(first) = line.tokens.first() {
        // `title` and `summary` take the rest of the line verbatim.
        let is_free_text = shardlab_base::text::token::VERBATIM_KEYWORDS.contains(&first.raw);
        let starts_with_name = line.tokens.get(1).is_some_and(|token| token.raw == ":");
        // The left column holds the timing clause, or else the keyword. A line that starts with a
        // name, such as `c1: get x`, is not split into columns.
        let prefix_len = match prefix_len {
            0 if starts_with_name => 0,
            0 => 1,
            count => count,
        };
        let (left_column, rest) = line.tokens.split_at(prefix_len.min(line.tokens.len()));
        append_tokens(&mut text, left_column);
        if prefix_len > 0 && (!rest.is_empty() || (is_free_text && !line.verbatim_text.is_empty()))
        {
            while text.chars().count() < ARGUMENT_COLUMN - 1 {
                text.push(' ');
            }
            text.push(' ');
        }
        if is_free_text {
            text.push_str(&line.verbatim_text);
        } else {
            let mut tail = String::new();
            append_tokens(&mut tail, rest);
            text.push_str(&tail);
        }
    }
    if let Some(comment) = &line.comment {
        if !text.is_empty() {
            text.push_str("  ");
        }
        text.push('#');
        if !comment.is_empty() {
            text.push(' ');
            text.push_str(comment);
        }
    }
    text
}

/// Joins tokens with single spaces, but puts none before a comma or a colon.
fn append_tokens(text: &mut String, tokens: &[Token<'_>]) {
    let mut previous = "";
    for token in tokens {
        // Keep a space after a colon, or `: :` would print as `::` and tokenize differently.
        let omit_space =
            token.kind == TokenKind::Punct && matches!(token.raw, "," | ":") && previous != ":";
        previous = token.raw;
        if !text.is_empty() && !omit_space {
            text.push(' ');
        }
        text.push_str(token.raw);
        // Close an unterminated string.
        if token.kind == TokenKind::Quoted && (token.raw.len() < 2 || !token.raw.ends_with('"')) {
            text.push('"');
        }
    }
}
