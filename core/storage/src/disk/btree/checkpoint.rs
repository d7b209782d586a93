//! Checkpoints flush dirty pages so that the WAL can be truncated.
//!
//! A snapshot of the dirty pages is written to a journal, the superblock is pointed at the journal,
//! and only then are pages overwritten in place. As with InnoDB's doublewrite buffer, recovery
//! repairs torn or missing page writes from the journal.

use super::super::files::{Change, Place};
use super::page::TreeRoot;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// Bounded so that foreground I/O can interleave.
const STRETCH: usize = 16;

#[derive(Clone, Debug)]
pub enum Step {
    /// Journal or in-place page writes.
    Pages(Vec<Change>),
    Root(TreeRoot),
}

#[derive(Clone, Debug)]
pub struct Checkpoint {
    pub pages: u32,
    pub all: u32,
    steps: VecDeque<Step>,
}

impl Checkpoint {
    /// Without a journal (a planted bug), in-place writes precede the superblock.
    #[must_use]
    pub fn new(pages: &[Change], root: TreeRoot) -> Self {
        let mut steps = VecDeque::new();
        let count = pages.len() as u32;
        if let Some(file) = root.journal {
            let copies = pages.iter().zip(0..).filter_map(|(change, block)| match change {
                Change::Write(_, page) => Some(Change::Write(Place { file, block }, page.clone())),
                Change::Remove(_) => None,
            });
            let copies: Vec<Change> = copies.collect();
            steps.extend(copies.chunks(STRETCH).map(|chunk| Step::Pages(chunk.to_vec())));
            steps.push_back(Step::Root(root));
        }
        steps.extend(pages.chunks(STRETCH).map(|chunk| Step::Pages(chunk.to_vec())));
        if root.journal.is_none() {
            steps.push_back(Step::Root(root));
        }
        Self { pages: count, all: steps.len() as u32, steps }
    }

    pub fn step(&mut self) -> Option<Step> {
        self.steps.pop_front()
    }

    #[must_use]
    pub fn left(&self) -> u32 {
        self.steps.len() as u32
    }
}
