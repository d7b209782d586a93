//! Renders an error or warning in a scenario as a compiler would, with carets under its source.
//!
//! ```text
//! a.lab:2:7: error: unknown command `crsh`; did you mean `crash`?
//!  2 | at 1s crsh n3
//!    |       ^^^^
//! ```

use std::ops::Range;

use crate::terminal::printable;

/// An error prevents a scenario from running, and a warning does not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Severity {
    Warning,
    Error,
}

/// A message about a part of a source file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceDiagnostic<'a> {
    pub file: &'a str,
    /// The whole contents of the file.
    pub text: &'a str,
    /// The bytes of `text` that the message is about.
    pub span: Range<usize>,
    pub severity: Severity,
    pub message: &'a str,
}

impl SourceDiagnostic<'_> {
    /// Only the first line of the span is shown. An empty span gets one caret.
    #[must_use]
    pub fn render(&self) -> String {
        let start = self.text.floor_char_boundary(self.span.start);
        let end = self.text.floor_char_boundary(self.span.end).max(start);
        let line_start = self.text[..start].rfind('\n').map_or(0, |offset| offset + 1);
        let line_end =
            self.text[start..].find('\n').map_or(self.text.len(), |offset| start + offset);
        let line_number = self.text[..start].matches('\n').count() + 1;
        let line = &self.text[line_start..line_end];
        let column = self.text[line_start..start].chars().count();
        let width = self.text[start..end.min(line_end).max(start)].chars().count().max(1);
        let margin = " ".repeat(line_number.to_string().len());
        // A message may quote a decoded SQL literal, in which `E'\x1b'` has become a real escape.
        let (file, message) = (self.file, printable(self.message));
        let severity = match self.severity {
            Severity::Warning => "warning",
            Severity::Error => "error",
        };
        let carets = format!("{}{}", " ".repeat(column), "^".repeat(width));
        format!(
            "{file}:{line_number}:{}: {severity}: {message}\n \
             {line_number} | {line}\n \
             {margin} | {carets}\n",
            column + 1
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn carets_underline_span() {
        let text = "title x\nat 1s crsh n3\n";
        let message = "unknown command `crsh`; did you mean `crash`?";
        let severity = Severity::Error;
        let diagnostic = SourceDiagnostic { file: "a.lab", text, span: 14..18, severity, message };
        let expected =
            format!("a.lab:2:7: error: {message}\n 2 | at 1s crsh n3\n   |       ^^^^\n");
        assert_eq!(diagnostic.render(), expected);
    }

    #[test]
    fn clamps_span_to_char_boundaries() {
        let render = |span| {
            let (severity, message) = (Severity::Error, "m");
            SourceDiagnostic { file: "a", text: "ä", span, severity, message }.render()
        };
        assert!(render(2..2).contains("|  ^"));
        assert!(render(1..9).contains("| ^"));
    }
}
