//! SQL errors with source positions and hints.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use core::ops::Deref;

/// A half-open byte range of the SQL text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Span {
    pub start: u32,
    pub end: u32,
}

impl Span {
    /// The span from the start of `self` to the end of `other`.
    #[must_use]
    pub fn through(self, other: Self) -> Self {
        Self { start: self.start, end: other.end.max(self.start) }
    }
}

/// An error from parsing, planning or execution. Boxed to keep `SqlResult` small.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqlError(Box<SqlErrorDetails>);

impl Deref for SqlError {
    type Target = SqlErrorDetails;

    fn deref(&self) -> &SqlErrorDetails {
        &self.0
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqlErrorDetails {
    /// One sentence without a full stop.
    pub message: String,
    pub span: Option<Span>,
    pub hint: Option<String>,
}

pub type SqlResult<T> = Result<T, SqlError>;

impl SqlError {
    pub fn new(message: impl Into<String>) -> Self {
        Self(Box::new(SqlErrorDetails { message: message.into(), span: None, hint: None }))
    }

    pub fn at(span: Span, message: impl Into<String>) -> Self {
        Self::new(message).with_span(span)
    }

    #[must_use]
    pub fn with_span(mut self, span: Span) -> Self {
        self.0.span = Some(span);
        self
    }

    /// Prefixes the message with `context`.
    #[must_use]
    pub fn with_context(mut self, context: &str) -> Self {
        self.0.message = format!("{context}: {}", self.message);
        self
    }

    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.0.hint = Some(hint.into());
        self
    }

    /// Adds a "did you mean" hint, if there is a suggestion.
    #[must_use]
    pub fn with_suggestion(self, suggestion: Option<&str>) -> Self {
        match suggestion {
            Some(suggestion) => self.hint(format!("did you mean {suggestion}?")),
            None => self,
        }
    }

    /// Whether execution was cut short, for example by a resource limit. Such errors depend on the
    /// plan, not on the statement's meaning.
    #[must_use]
    pub fn is_interrupted(&self) -> bool {
        self.message.starts_with("stopped: ")
    }

    /// Formats the message with the offending line of `text`, carets and the hint.
    #[must_use]
    pub fn render(&self, text: &str) -> String {
        let mut output = format!("error: {}", self.message);
        if let Some(span) = self.span {
            let mut from = (span.start as usize).min(text.len());
            while !text.is_char_boundary(from) {
                from -= 1;
            }
            let start = text[..from].rfind('\n').map_or(0, |at| at + 1);
            let end = text[from..].find('\n').map_or(text.len(), |at| from + at);
            let line_number = text[..start].matches('\n').count() + 1;
            let column = text[start..from].chars().count();
            // Clip long lines around the error.
            let skipped = column.saturating_sub(60);
            let line: String = text[start..end].chars().skip(skipped).take(100).collect();
            let line = line.replace(['\t', '\r'], " ");
            let highlighted = text.get(from..(span.end as usize).min(end)).unwrap_or_default();
            let width = highlighted.chars().count().clamp(1, 100 - (column - skipped).min(99));
            let prefix = format!("line {line_number}: ");
            let indent = " ".repeat(prefix.len() + column - skipped);
            output += &format!("\n{prefix}{line}\n{indent}{}", "^".repeat(width));
        }
        if let Some(hint) = &self.hint {
            output += &format!("\nhint: {hint}");
        }
        output
    }
}
