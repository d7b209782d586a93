//! Decides when the editor marks the errors of a run.
//!
//! The position of an error is valid only in the text that was run, so marks are set only while the
//! editor has exactly that text. During later edits, CodeMirror moves each mark along with its line,
//! and removes it when that line changes. If the text returns, for example through Undo, so do the
//! marks.

use serde::Serialize;

/// An error to show at its place in a program. Lines and columns begin at 1.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CodeError {
    pub line: u32,
    pub column: u32,
    pub message: String,
}

/// The errors of a run, with the text to which their positions refer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CodeErrors {
    pub program: String,
    pub errors: Vec<CodeError>,
}

impl CodeErrors {
    /// The errors whose positions are valid in `text`.
    pub(super) fn within(&self, text: &str) -> &[CodeError] {
        if self.program == text { &self.errors } else { &[] }
    }
}

/// Remembers what CodeMirror was last told.
#[derive(Default)]
pub(super) struct Marks {
    errors: CodeErrors,
    was_edited: bool,
}

impl Marks {
    /// Returns the errors that must replace the present marks, or `None` if those should stay.
    pub(super) fn update(&mut self, text: &str, errors: CodeErrors) -> Option<&[CodeError]> {
        let is_edited = text != errors.program;
        let has_text_returned = self.was_edited && !is_edited;
        let must_replace = has_text_returned || errors != self.errors;
        *self = Self { errors, was_edited: is_edited };
        must_replace.then(|| self.errors.within(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    /// The number of marks that are set when the editor has `text` and `program` has an error.
    fn set_marks(marks: &mut Marks, text: &str, program: &str) -> Option<usize> {
        let error = CodeError { line: 1, column: 1, message: "x is not defined".into() };
        marks
            .update(text, CodeErrors { program: program.into(), errors: vec![error] })
            .map(<[_]>::len)
    }

    #[wasm_bindgen_test]
    fn a_draft_is_marked_only_once_it_is_discarded() {
        let mut marks = Marks::default();
        assert_eq!(set_marks(&mut marks, "draft", "x"), Some(0));
        assert_eq!(set_marks(&mut marks, "x", "x"), Some(1));
        assert_eq!(set_marks(&mut marks, "x", "x"), None);
    }

    #[wasm_bindgen_test]
    fn marks_are_left_alone_during_edits_and_return_with_the_same_error() {
        let mut marks = Marks::default();
        assert_eq!(set_marks(&mut marks, "x", "x"), Some(1));
        assert_eq!(set_marks(&mut marks, "x;", "x"), None);
        assert_eq!(set_marks(&mut marks, "x;", "x;"), Some(1));
    }
}
