//! A checkpoint: changed pages go to their places on the disk, so that the log before them can be deleted.
//!
//! ```text
//! all changed pages, as they are at one moment
//!   ─▶ copies, one behind the other, into a journal ─▶ the root names the journal ─▶ the pages into their places
//! ```
//!
//! The power may go in the middle of a page, or between two that belong together. Until the root names the journal no page
//! has changed; from then on the journal has all of them whole (InnoDB calls it the doublewrite buffer).

use super::super::files::{Change, Place};
use super::page::TreeRoot;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// So many pages are written at once, so that others have their turn at the disk.
const STRETCH: usize = 16;

/// What is written next.
#[derive(Clone, Debug)]
pub enum Step {
    /// Pages, into the journal or into their places.
    Pages(Vec<Change>),
    /// The root.
    Root(TreeRoot),
}

/// A checkpoint under way.
#[derive(Clone, Debug)]
pub struct Checkpoint {
    /// How many pages it writes.
    pub pages: u32,
    /// How many steps it has.
    pub all: u32,
    steps: VecDeque<Step>,
}

impl Checkpoint {
    /// Writes these pages. Without a journal, which is a mistake, they go to their places first.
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

    /// What is written next; nothing if all is done.
    pub fn step(&mut self) -> Option<Step> {
        self.steps.pop_front()
    }

    /// How many steps are left.
    #[must_use]
    pub fn left(&self) -> u32 {
        self.steps.len() as u32
    }
}
