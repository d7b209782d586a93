//! Derives the starter and the reference from one file, so that the two cannot drift apart.
//!
//! Lines between `// <solution>` and `// </solution>` belong only to the reference. Lines that
//! begin with `//-` belong only to the starter, which has them without that prefix.

use crate::markdown::Source;

const OPENING_MARKER: &str = "// <solution>";
const CLOSING_MARKER: &str = "// </solution>";
const STARTER_PREFIX: &str = "//-";

/// The two programs of a `solution.js`.
#[derive(Default)]
pub(crate) struct Solution {
    pub(crate) starter: String,
    pub(crate) reference: String,
}

impl Solution {
    pub(crate) fn parse(source: Source<'_>) -> Result<Self, String> {
        let mut solution = Self::default();
        let mut opened_at = None;
        for (line, number) in source.text.lines().zip(1..) {
            let error = |message: String| Err(source.error_at_line(number, message));
            match (line.trim(), opened_at) {
                (OPENING_MARKER, None) => opened_at = Some(number),
                (CLOSING_MARKER, Some(_)) => opened_at = None,
                (OPENING_MARKER, Some(opening)) => {
                    return error(format!(
                        "the `{OPENING_MARKER}` of line {opening} is still open"
                    ));
                }
                (CLOSING_MARKER, None) => {
                    return error(format!("no `{OPENING_MARKER}` is open here"));
                }
                _ if line.contains("<solution>") || line.contains("</solution>") => {
                    return error(format!(
                        "write `{OPENING_MARKER}` or `{CLOSING_MARKER}` on a line of its own"
                    ));
                }
                _ => solution.add_line(line, opened_at.is_some()),
            }
        }
        if let Some(opening) = opened_at {
            return Err(source.error_at_line(opening, format!("`{CLOSING_MARKER}` is missing")));
        }
        if solution.starter == solution.reference {
            let advice = format!("put the learner's part between `{OPENING_MARKER}` markers");
            return Err(source.error_at_line(1, format!("the starter is the reference; {advice}")));
        }
        Ok(solution)
    }

    fn add_line(&mut self, line: &str, is_marked: bool) {
        let (indentation, code) = line.split_at(line.len() - line.trim_start().len());
        if let Some(code) = code.strip_prefix(STARTER_PREFIX) {
            let line = format!("{indentation}{}", code.trim_prefix(' '));
            self.starter.extend([line.trim_end(), "\n"]);
            return;
        }
        self.reference.extend([line, "\n"]);
        if !is_marked {
            self.starter.extend([line, "\n"]);
        }
    }
}
