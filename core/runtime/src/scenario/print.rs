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
use shardlab_base::text::token::{Line, Token, TokenKind, VERBATIM_KEYWORDS};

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

/// Formats one line, whose timing clause, such as `at 1s`, has `timing_token_count` tokens.
pub(super) fn print_line(line: &Line<'_>, timing_token_count: usize) -> String {
    if let Some(marker) = line.marker {
        return String::from(marker.source);
    }
    let left_token_count = left_column_token_count(line, timing_token_count);
    let (left_tokens, right_tokens) = line.tokens.split_at(left_token_count);
    // `title` and `summary` take the rest of the line verbatim.
    let is_free_text =
        line.tokens.first().is_some_and(|first| VERBATIM_KEYWORDS.contains(&first.raw));

    let mut text = join_tokens(left_tokens);
    let has_right_column =
        !right_tokens.is_empty() || (is_free_text && !line.verbatim_text.is_empty());
    if !left_tokens.is_empty() && has_right_column {
        let padding = ARGUMENT_COLUMN.saturating_sub(text.chars().count()).max(1);
        text.push_str(&" ".repeat(padding));
    }
    if is_free_text {
        text.push_str(&line.verbatim_text);
    } else {
        text.push_str(&join_tokens(right_tokens));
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

/// The left column holds the timing clause, or else the keyword. An untimed line that starts with a
/// subject, such as `c1: get x`, is not split into columns.
fn left_column_token_count(line: &Line<'_>, timing_token_count: usize) -> usize {
    let starts_with_subject = line.tokens.get(1).is_some_and(|token| token.raw == ":");
    let count = match timing_token_count {
        0 if starts_with_subject => 0,
        0 => 1,
        count => count,
    };
    count.min(line.tokens.len())
}

/// Joins tokens with single spaces, but puts none before a comma or a colon.
pub(super) fn join_tokens(tokens: &[Token<'_>]) -> String {
    let mut text = String::new();
    let mut previous = "";
    for token in tokens {
        // Keep a space after a colon, or `: :` would print as `::` and tokenize differently.
        let omit_space =
            token.kind == TokenKind::Punct && matches!(token.raw, "," | ":") && previous != ":";
        previous = token.raw;
        if !text.is_empty() && !omit_space {
            text.push(' ');
        }
        text.push_str(&token.closed());
    }
    text
}
