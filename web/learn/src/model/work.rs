//! A learner's work on one programming exercise, and the rules for merging two copies of it.
//!
//! The *draft* is the text in the editor. The last version that passed is kept beside it, so that
//! experimenting with a solved exercise risks nothing, and the next exercise can start from it. So are
//! the last few drafts that the learner has replaced as a whole, for example with the starter.

use serde::{Deserialize, Serialize};

/// A larger program is hardly a solution, and would use up the storage that all exercises share.
pub(crate) const MAX_PROGRAM_BYTES: usize = 200_000;
/// The number of replaced drafts that are kept for each exercise.
pub(crate) const MAX_REPLACED_DRAFTS: usize = 3;

/// Everything that is saved about one exercise.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Work {
    /// `None` while the editor has the starter, so that a revised starter reaches the learner.
    pub(crate) draft: Option<String>,
    /// The last program that passed all tests.
    pub(crate) solution: Option<String>,
    /// The drafts that were replaced as a whole, beginning with the latest.
    pub(crate) replaced: Vec<String>,
    /// The number of hints that have been revealed.
    pub(crate) hints: usize,
    /// Whether the reference solution was shown before the first pass.
    pub(crate) saw_reference: bool,
}

/// How far a learner has come with an exercise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    NotStarted,
    Started,
    Passed,
}

impl Work {
    pub(crate) const NONE: Self =
        Self { draft: None, solution: None, replaced: Vec::new(), hints: 0, saw_reference: false };

    pub(crate) fn status(&self) -> Status {
        if self.solution.is_some() {
            Status::Passed
        } else if self.draft.is_some() {
            Status::Started
        } else {
            Status::NotStarted
        }
    }

    /// Keeps a draft that is about to be replaced, if necessary in place of the oldest one.
    pub(crate) fn keep_replaced(&mut self, draft: String) {
        self.replaced.retain(|kept| *kept != draft);
        self.replaced.insert(0, draft);
        self.replaced.truncate(MAX_REPLACED_DRAFTS);
    }

    /// Returns the number of programs that were removed.
    pub(crate) fn remove_oversized_programs(&mut self) -> usize {
        let is_oversized = |program: &mut String| program.len() > MAX_PROGRAM_BYTES;
        let (draft, solution) =
            (self.draft.take_if(is_oversized), self.solution.take_if(is_oversized));
        let replaced = self.replaced.extract_if(.., is_oversized);
        replaced.chain(draft).chain(solution).count()
    }

    /// Adds imported work. A program in `self` is never replaced.
    pub(crate) fn merge(&mut self, other: Self) {
        self.merge_help(&other);
        self.draft = self.draft.take().or(other.draft);
        self.solution = self.solution.take().or(other.solution);
        for draft in other.replaced {
            if self.replaced.len() < MAX_REPLACED_DRAFTS && !self.replaced.contains(&draft) {
                self.replaced.push(draft);
            }
        }
    }

    /// Applies the changes that turned `old` into `new`, and keeps everything else.
    pub(crate) fn adopt_changes(&mut self, old: &Self, new: &Self) {
        self.merge_help(new);
        if new.draft != old.draft {
            self.draft.clone_from(&new.draft);
        }
        if new.solution != old.solution {
            self.solution.clone_from(&new.solution);
        }
        if new.replaced != old.replaced {
            self.replaced.clone_from(&new.replaced);
        }
    }

    fn merge_help(&mut self, other: &Self) {
        self.hints = self.hints.max(other.hints);
        self.saw_reference |= other.saw_reference;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    fn work(draft: Option<&str>, solution: Option<&str>) -> Work {
        Work { draft: draft.map(Into::into), solution: solution.map(Into::into), ..Work::NONE }
    }

    #[wasm_bindgen_test]
    fn an_import_adds_a_solution_but_keeps_the_draft() {
        let mut local = work(Some("mine"), None);
        local.merge(work(Some("imported"), Some("solved")));
        assert_eq!(local, work(Some("mine"), Some("solved")));
        assert_eq!(local.status(), Status::Passed);
    }

    fn with_replaced(drafts: &[&str]) -> Work {
        let mut work = Work::NONE;
        for draft in drafts {
            work.keep_replaced((*draft).to_owned());
        }
        work
    }

    #[wasm_bindgen_test]
    fn the_latest_distinct_replaced_drafts_are_kept() {
        assert_eq!(with_replaced(&["a", "b", "b", "b"]).replaced, ["b", "a"]);
        assert_eq!(with_replaced(&["a", "b", "c", "a", "d"]).replaced, ["d", "a", "c"]);
    }

    #[wasm_bindgen_test]
    fn an_import_displaces_no_replaced_draft() {
        let mut local = with_replaced(&["a", "b"]);
        local.merge(with_replaced(&["c", "d", "a"]));
        assert_eq!(local.replaced, ["b", "a", "d"]);
    }

    #[wasm_bindgen_test]
    fn a_pass_in_another_tab_keeps_an_unsaved_draft() {
        let mut local = work(Some("unsaved"), None);
        local.adopt_changes(&work(Some("old"), None), &work(Some("old"), Some("solved")));
        assert_eq!(local, work(Some("unsaved"), Some("solved")));
    }
}
