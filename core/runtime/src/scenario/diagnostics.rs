//! Builds the errors and warnings of the checks that run after parsing.
//!
//! While a line is parsed, its `Reader` knows where an error is. The later checks work on the
//! syntax tree instead, and find the text to underline with a [`SourceLocation`].

use super::ast::{Expectation, Statement};
use super::parse::MAX_DIAGNOSTICS;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::{Diagnostic, Line, Reader, Span, Token};

/// The part of a scenario's text that a diagnostic points at.
#[derive(Clone, Copy, Debug)]
pub(super) struct SourceLocation {
    /// One-based.
    pub(super) line: u32,
    /// Byte offset from the start of the text.
    pub(super) start: u32,
    /// Exclusive byte offset.
    pub(super) end: u32,
}

impl SourceLocation {
    /// The place for a diagnostic that concerns no particular line.
    pub(super) const SCENARIO_START: Self = Self { line: 1, start: 0, end: 0 };

    pub(super) fn of_statement(statement: &Statement) -> Self {
        let Span { start, end } = statement.span;
        Self { line: statement.line, start, end }
    }

    pub(super) fn of_expectation(lines: &[Line<'_>], expectation: &Expectation) -> Self {
        let Span { start, end } = expectation.span;
        let line = lines.iter().rfind(|line| line.start <= start).map_or(1, |line| line.number);
        Self { line, start, end }
    }

    /// The whole of a line, without its comment.
    pub(super) fn of_line(line: &Line<'_>) -> Self {
        let Span { start, end } = Reader::new(line, &mut Vec::new()).statement_span();
        Self { line: line.number, start, end }
    }

    pub(super) fn of_token(line: &Line<'_>, token: Token<'_>) -> Self {
        Self { line: line.number, start: token.start, end: token.end() }
    }

    /// The first occurrence of `word` in the statement, or else the whole statement.
    pub(super) fn of_word(lines: &[Line<'_>], statement: &Statement, word: &str) -> Self {
        if let Some(line) = lines.iter().find(|line| line.number == statement.line)
            && let Some(token) = line.tokens.iter().find(|token| token.raw == word)
        {
            return Self::of_token(line, *token);
        }
        Self::of_statement(statement)
    }

    pub(super) fn error(self, message: impl Into<String>) -> Diagnostic {
        let Self { line, start, end } = self;
        let message = message.into();
        Diagnostic { line, start, end, message, suggestion: None, is_warning: false }
    }

    pub(super) fn warning(self, message: impl Into<String>) -> Diagnostic {
        Diagnostic { is_warning: true, ..self.error(message) }
    }
}

/// Adds a diagnostic unless there are too many, or it is a duplicate. Duplicates arise because a
/// nemesis expands to many statements that share its location.
pub(super) fn report(diagnostics: &mut Vec<Diagnostic>, diagnostic: Diagnostic) {
    if diagnostics.len() < MAX_DIAGNOSTICS && !diagnostics.contains(&diagnostic) {
        diagnostics.push(diagnostic);
    }
}

/// Whether the line's first token is `keyword`. Declarations keep no location in the syntax tree,
/// so a check finds their lines in this way.
pub(super) fn starts_with_keyword(line: &Line<'_>, keyword: &str) -> bool {
    line.tokens.first().is_some_and(|token| token.raw == keyword)
}
