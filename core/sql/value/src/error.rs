//! The error that every stage of the SQL engine returns, and its rendering for the user.
//!
//! As in PostgreSQL, an error has a SQLSTATE code on which a client can act, a message for people,
//! and an optional hint. It holds only the byte range of the offending SQL, not the text itself, so
//! the caller supplies that text to [`SqlError::render`].

use crate::SqlState;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use core::fmt;
use core::ops::Deref;

/// Characters of the offending line that a rendered error shows.
const MAX_EXCERPT_CHARS: usize = 100;
/// Characters of that excerpt that may precede the error.
const MAX_LEADING_CHARS: usize = 60;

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

/// The contents of a [`SqlError`], which dereferences to them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqlErrorDetails {
    pub state: SqlState,
    /// One sentence without a full stop.
    pub message: String,
    /// The part of the SQL text that caused the error, if it is known.
    pub span: Option<Span>,
    pub hint: Option<String>,
}

/// The result of any operation of the SQL engine that can fail.
pub type SqlResult<T> = Result<T, SqlError>;

/// Formats the message and the SQLSTATE on one line.
impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (SQLSTATE {})", self.message, self.state.code())
    }
}

impl SqlError {
    pub fn new(state: SqlState, message: impl Into<String>) -> Self {
        Self(Box::new(SqlErrorDetails { state, message: message.into(), span: None, hint: None }))
    }

    pub fn at(state: SqlState, span: Span, message: impl Into<String>) -> Self {
        Self::new(state, message).with_span(span)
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
            Some(suggestion) => self.hint(format!("did you mean \"{suggestion}\"?")),
            None => self,
        }
    }

    /// Whether execution was cut short, for example by a resource limit. Such errors depend on the
    /// plan, not on the statement's meaning.
    #[must_use]
    pub fn is_interrupted(&self) -> bool {
        matches!(
            self.state,
            SqlState::QueryCanceled | SqlState::OutOfMemory | SqlState::ConfigurationLimitExceeded
        )
    }

    /// Formats the message with the offending line of `text`, carets and the hint.
    #[must_use]
    pub fn render(&self, text: &str) -> String {
        let mut output = format!("error: {self}");
        if let Some(span) = self.span {
            output += &render_excerpt(text, span);
        }
        if let Some(hint) = &self.hint {
            output += &format!("\nhint: {hint}");
        }
        output
    }
}

/// Shows the line of `text` on which `span` starts, after a line break and with carets below it:
///
/// ```text
/// line 1: select nme from users
///                ^^^
/// ```
fn render_excerpt(text: &str, span: Span) -> String {
    // The span may belong to another text, so it is moved to a valid position.
    let mut error_start = (span.start as usize).min(text.len());
    while !text.is_char_boundary(error_start) {
        error_start -= 1;
    }
    let line_start = text[..error_start].rfind('\n').map_or(0, |newline| newline + 1);
    let line_end =
        text[error_start..].find('\n').map_or(text.len(), |newline| error_start + newline);
    let line_number = text[..line_start].matches('\n').count() + 1;

    // Clip a long line around the error.
    let column = text[line_start..error_start].chars().count();
    let skipped = column.saturating_sub(MAX_LEADING_CHARS);
    let line: String =
        text[line_start..line_end].chars().skip(skipped).take(MAX_EXCERPT_CHARS).collect();
    let line = line.replace(['\t', '\r'], " ");

    // The carets stop where the excerpt does.
    let leading_chars = column - skipped;
    let highlighted = text.get(error_start..(span.end as usize).min(line_end)).unwrap_or_default();
    let caret_count = highlighted.chars().count().clamp(1, MAX_EXCERPT_CHARS - leading_chars);
    let prefix = format!("line {line_number}: ");
    let indent = " ".repeat(prefix.len() + leading_chars);
    format!("\n{prefix}{line}\n{indent}{}", "^".repeat(caret_count))
}

/// The error for a feature that PostgreSQL has and this engine lacks.
pub fn unsupported(feature: impl fmt::Display) -> SqlError {
    SqlError::new(SqlState::FeatureNotSupported, format!("{feature} is not supported"))
}

/// The error for a response that does not match its request.
pub fn protocol_error() -> SqlError {
    SqlError::new(SqlState::InternalError, "unexpected response from another node")
}

/// The hint of the error for a temporary relation that belongs to another session.
pub const HIDDEN_RELATION_HINT: &str = "a temporary relation of another session has this name";

impl SqlError {
    /// Whether the statement failed only because a relation belongs to another session.
    #[must_use]
    pub fn is_hidden_relation(&self) -> bool {
        self.hint.as_deref() == Some(HIDDEN_RELATION_HINT)
    }
}
