//! Checkpoints flush dirty pages so that the WAL can be truncated.
//!
//! A snapshot of the dirty pages is written to a journal, the superblock is pointed at the journal,
//! and only then are pages overwritten in place. As with InnoDB's doublewrite buffer, recovery
//! repairs torn or missing page writes from the journal.

use super::super::files::{BlockAddr, FileChange};
use super::page::Superblock;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// Bounded so that foreground I/O can interleave.
const PAGES_PER_IO: usize = 16;

#[derive(Clone, Debug)]
pub enum CheckpointStep {
    /// Journal or in-place page writes.
    Pages(Vec<FileChange>),
    Superblock(Superblock),
}

#[derive(Clone, Debug)]
pub struct Checkpoint {
    pub page_count: u32,
    pub total_steps: u32,
    steps: VecDeque<CheckpointStep>,
}

impl Checkpoint {
    /// `superblock.journal_file` is `None` only under a deliberately planted bug; the in-place
    /// writes then precede the superblock.
    #[must_use]
    pub fn new(pages: &[FileChange], superblock: Superblock) -> Self {
        let mut steps = VecDeque::new();
        let count = pages.len() as u32;
        if let Some(file) = superblock.journal_file {
            let copies = pages.iter().zip(0..).filter_map(|(change, block)| match change {
                FileChange::Write(_, page) => {
                    Some(FileChange::Write(BlockAddr { file, block }, page.clone()))
                }
                FileChange::Remove(_) => None,
            });
            let copies: Vec<FileChange> = copies.collect();
            steps.extend(
                copies.chunks(PAGES_PER_IO).map(|chunk| CheckpointStep::Pages(chunk.to_vec())),
            );
            steps.push_back(CheckpointStep::Superblock(superblock));
        }
        steps.extend(pages.chunks(PAGES_PER_IO).map(|chunk| CheckpointStep::Pages(chunk.to_vec())));
        if superblock.journal_file.is_none() {
            steps.push_back(CheckpointStep::Superblock(superblock));
        }
        Self { page_count: count, total_steps: steps.len() as u32, steps }
    }

    pub fn next_step(&mut self) -> Option<CheckpointStep> {
        self.steps.pop_front()
    }

    #[must_use]
    pub fn remaining_steps(&self) -> u32 {
        self.steps.len() as u32
    }
}
