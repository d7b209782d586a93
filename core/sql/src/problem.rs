//! What is wrong with a statement: the message, the place in the text, and what was perhaps meant.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use core::ops::Deref;

/// A part of a text, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Span {
    /// Where it begins.
    pub from: u32,
    /// Where it ends: the first byte behind it.
    pub to: u32,
}

impl Span {
    /// From the beginning of this part to the end of another.
    #[must_use]
    pub fn upto(self, other: Self) -> Self {
        Self { from: self.from, to: other.to.max(self.from) }
    }
}

/// Why a statement was refused or has failed.
///
/// Nearly every function of the engine may return one, so it is a single pointer: that keeps results small.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem(Box<Details>);

impl Deref for Problem {
    type Target = Details;

    fn deref(&self) -> &Details {
        &self.0
    }
}

/// What a problem says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Details {
    /// What is wrong, in one sentence without a full stop.
    pub message: String,
    /// Where in the text, if it is about a place.
    pub span: Option<Span>,
    /// What was perhaps meant, or what to do.
    pub hint: Option<String>,
}

/// A result, or what was wrong.
pub type Outcome<T> = Result<T, Problem>;

impl Problem {
    /// A problem that is about no place of the text.
    pub fn new(message: impl Into<String>) -> Self {
        Self(Box::new(Details { message: message.into(), span: None, hint: None }))
    }

    /// A problem at a place of the text.
    pub fn at(span: Span, message: impl Into<String>) -> Self {
        Self::new(message).placed(span)
    }

    /// The same problem at another place of the text.
    #[must_use]
    pub fn placed(mut self, span: Span) -> Self {
        self.0.span = Some(span);
        self
    }

    /// The same problem, with what it is about before its message.
    #[must_use]
    pub fn about(mut self, what: &str) -> Self {
        self.0.message = format!("{what}: {}", self.message);
        self
    }

    /// The same problem with a word of advice.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.0.hint = Some(hint.into());
        self
    }

    /// The same problem with a suggestion, if there is a word that comes near.
    #[must_use]
    pub fn meant(self, near: Option<&str>) -> Self {
        match near {
            Some(near) => self.hint(format!("did you mean {near}?")),
            None => self,
        }
    }

    /// Whether a statement was stopped on its way, as at a limit. That depends on how it is done, not on what it says.
    #[must_use]
    pub fn is_stop(&self) -> bool {
        self.message.starts_with("stopped: ")
    }

    /// The message, with the line of the text and a caret below the place.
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
            // Of a very long line the part round the place.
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
