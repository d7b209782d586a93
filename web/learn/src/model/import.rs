//! Adds an exported file to a learner's progress, within limits.
//!
//! An import only ever adds, and the page has no way to remove what it has added. A file that filled
//! the browser's storage would therefore keep all later work from being saved. The size limit
//! applies to the merged progress, since several small files could do the same as one large file.

use shardlab_layout::unit;

use super::progress::Progress;
use super::work::Work;

/// Browsers store at least 2.5 million characters for a site, and new work needs room as well.
pub(crate) const MAX_PROGRESS_BYTES: usize = 2_000_000;

/// The result of an import that stays within the limits.
#[derive(Debug, PartialEq)]
pub(crate) struct Import {
    pub(crate) merged: Progress,
    /// The number of programs that were left out for their size.
    pub(crate) oversized_programs: usize,
}

impl Import {
    /// An error is a clause about the file that can follow "because".
    pub(crate) fn new(own: &Progress, json: &str) -> Result<Self, String> {
        let mut imported =
            Progress::decode(json).ok_or("it is not an export of course progress")?;
        let oversized_programs =
            imported.programs.values_mut().map(Work::remove_oversized_programs).sum();
        let mut merged = own.clone();
        merged.merge(imported);
        if merged.encode().len() > MAX_PROGRESS_BYTES {
            let limit = unit::bytes(MAX_PROGRESS_BYTES as f64);
            return Err(format!("your progress would grow beyond {limit}"));
        }
        Ok(Self { merged, oversized_programs })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::work::MAX_PROGRAM_BYTES;
    use wasm_bindgen_test::wasm_bindgen_test;

    fn export(id: &str, draft_bytes: usize) -> String {
        let work = Work { draft: Some("x".repeat(draft_bytes)), hints: 1, ..Work::NONE };
        Progress { programs: [(id.to_owned(), work)].into(), ..Progress::default() }.encode()
    }

    #[wasm_bindgen_test]
    fn an_oversized_program_is_left_out() {
        let import =
            Import::new(&Progress::default(), &export("a", MAX_PROGRAM_BYTES + 1)).unwrap();
        assert_eq!(import.oversized_programs, 1);
        assert_eq!(*import.merged.work("a"), Work { hints: 1, ..Work::NONE });
    }

    #[wasm_bindgen_test]
    fn many_small_files_cannot_fill_the_storage() {
        let mut ids = 0..MAX_PROGRESS_BYTES / MAX_PROGRAM_BYTES;
        let result = ids.try_fold(Progress::default(), |own, id| {
            Import::new(&own, &export(&id.to_string(), MAX_PROGRAM_BYTES))
                .map(|import| import.merged)
        });
        assert!(result.unwrap_err().contains("would grow beyond"));
    }
}
