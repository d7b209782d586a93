//! The sequence of writes by which a checkpoint puts the dirty pages on disk.
//!
//! Once the pages are on disk, the WAL before them can be deleted. Overwriting them directly would
//! be unsafe, however: a crash could tear a page, or leave a parent that points to a child that was
//! never written, and the WAL cannot repair either. A checkpoint therefore has three phases:
//!
//! 1. Copies of the pages are written to a new file, the *journal*.
//! 2. The superblock is written, and now names that journal.
//! 3. The pages are overwritten in place.
//!
//! After a crash before the second phase ends, recovery finds the previous checkpoint untouched.
//! After a later crash, it takes the pages from the journal. InnoDB's doublewrite buffer serves the
//! same purpose.
//!
//! For example, a split changes a leaf, its new sibling and their parent. If a crash in the third
//! phase leaves only the parent overwritten, the journal still has all three pages.

use super::super::files::{BlockAddr, FileChange};
use super::page::Superblock;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// Bounded so that foreground I/O can interleave.
const PAGES_PER_IO: usize = 16;

/// A write that must be durable before the next step begins.
#[derive(Clone, Debug)]
pub enum CheckpointStep {
    /// Journal or in-place page writes.
    Pages(Vec<FileChange>),
    Superblock(Superblock),
}

/// A checkpoint in progress.
#[derive(Clone, Debug)]
pub struct Checkpoint {
    pub page_count: u32,
    /// The number of steps at the start, for showing progress.
    pub total_steps: u32,
    steps: VecDeque<CheckpointStep>,
}

impl Checkpoint {
    /// Plans a checkpoint, given the in-place writes of its pages. `superblock.journal_file` is
    /// `None` only under a planted bug; the in-place writes then precede the superblock.
    #[must_use]
    pub fn new(pages: &[FileChange], superblock: Superblock) -> Self {
        let mut steps = VecDeque::new();
        if let Some(file) = superblock.journal_file {
            steps.extend(page_steps(&journal_copies(pages, file)));
            steps.push_back(CheckpointStep::Superblock(superblock));
            steps.extend(page_steps(pages));
        } else {
            steps.extend(page_steps(pages));
            steps.push_back(CheckpointStep::Superblock(superblock));
        }
        Self { page_count: pages.len() as u32, total_steps: steps.len() as u32, steps }
    }

    pub fn next_step(&mut self) -> Option<CheckpointStep> {
        self.steps.pop_front()
    }

    #[must_use]
    pub fn remaining_steps(&self) -> u32 {
        self.steps.len() as u32
    }
}

fn page_steps(writes: &[FileChange]) -> impl Iterator<Item = CheckpointStep> {
    writes.chunks(PAGES_PER_IO).map(|chunk| CheckpointStep::Pages(chunk.to_vec()))
}

/// Redirects page writes to consecutive blocks of the journal `file`.
fn journal_copies(pages: &[FileChange], file: u32) -> Vec<FileChange> {
    let copies = pages.iter().zip(0..).filter_map(|(change, block)| match change {
        FileChange::Write(_, page) => {
            Some(FileChange::Write(BlockAddr { file, block }, page.clone()))
        }
        FileChange::Remove(_) => None,
    });
    copies.collect()
}
