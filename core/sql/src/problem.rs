//! SQL errors with source positions and hints.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use core::ops::Deref;

/// A half-open byte range of the SQL text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Span {
    pub from: u32,
    pub to: u32,
}

impl Span {
    /// The span from the start of `self` to the end of `other`.
    #[must_use]
    pub fn upto(self, other: Self) -> Self {
        Self { from: self.from, to: other.to.max(self.from) }
    }
}

/// An error from parsing, planning or execution. Boxed to keep `SqlResult` small.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem(Box<Details>);

impl Deref for Problem {
    type Target = Details;

    fn deref(&self) -> &Details {
        &self.0
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Details {
    /// One sentence without a full stop.
    pub message: String,
    pub span: Option<Span>,
    pub hint: Option<String>,
}

pub type Outcome<T> = Result<T, Problem>;

impl Problem {
    pub fn new(message: impl Into<String>) -> Self {
        Self(Box::new(Details { message: message.into(), span: None, hint: None }))
    }

    pub fn at(span: Span, message: impl Into<String>) -> Self {
        Self::new(message).placed(span)
    }

    #[must_use]
    pub fn placed(mut self, span: Span) -> Self {
        self.0.span = Some(span);
        self
    }

    /// Prefixes the message with `context`.
    #[must_use]
    pub fn about(mut self, what: &str) -> Self {
        self.0.message = format!("{what}: {}", self.message);
        self
    }

    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.0.hint = Some(hint.into());
        self
    }

    /// Adds a "did you mean" hint, if there is a suggestion.
    #[must_use]
    pub fn meant(self, near: Option<&str>) -> Self {
        match near {
            Some(near) => self.hint(format!("did you mean {near}?")),
            None => self,
        }
    }

    /// Whether execution was cut short, for example by a resource limit. Such errors depend on the
    /// plan, not on the statement's meaning.
    #[must_use]
    pub fn is_stop(&self) -> bool {
        self.message.starts_with("stopped: ")
    }

    /// Formats the message with the offending line of `text`, carets and the hint.
    #[must_use]
    pub fn shown(&self, text: &str) -> String {
        let mut shown = format!("error: {}", self.message);
        if let Some(span) = self.span {
            let mut from = (span.from as usize).min(text.len());
            while !text.is_char_boundary(from) {
                from -= 1;
            }
            let start = text[..from].rfind('\n').map_or(0, |at| at + 1);
            let end = text[from..].find('\n').map_or(text.len(), |at| from + at);
            let number = text[..start].matches('\n').count() + 1;
            let before = text[start..from].chars().count();
            // Clip long lines around the error.
            let skipped = before.saturating_sub(60);
            let line: String = text[start..end].chars().skip(skipped).take(100).collect();
            let line = line.replace(['\t', '\r'], " ");
            let inside = text.get(from..(span.to as usize).min(end)).unwrap_or_default();
            let width = inside.chars().count().clamp(1, 100 - (before - skipped).min(99));
            let head = format!("line {number}: ");
            let indent = " ".repeat(head.len() + before - skipped);
            shown += &format!("\n{head}{line}\n{indent}{}", "^".repeat(width));
        }
        if let Some(hint) = &self.hint {
            shown += &format!("\nhint: {hint}");
        }
        shown
    }
}
