//! Columnar storage of the operations in a search.

use crate::history::OPEN;
use alloc::vec::Vec;

/// Open operations with the same effect, in call order.
#[derive(Clone, Debug, Default)]
pub(super) struct Group {
    pub(super) class: u32,
    pub(super) calls: Vec<u32>,
    pub(super) operations: Vec<u32>,
}

/// One row per completed operation, in call order, and the groups of open operations.
#[derive(Clone, Debug, Default)]
pub(super) struct Rows {
    pub(super) calls: Vec<u32>,
    pub(super) backs: Vec<u32>,
    /// Operations share a class if they have the same effect.
    pub(super) classes: Vec<u32>,
    /// Indexes into the history.
    pub(super) operations: Vec<u32>,
    /// Suffix minima of `returns`.
    pub(super) least_back: Vec<u32>,
    pub(super) groups: Vec<Group>,
}

impl Rows {
    /// Number of completed operations.
    pub(super) fn len(&self) -> usize {
        self.calls.len()
    }

    pub(super) fn push(&mut self, operation: u32, call: u32, back: u32) {
        self.calls.push(call);
        self.backs.push(back);
        self.operations.push(operation);
    }

    /// Assigns classes. `effects` lists the rows, then the open operations. Returns each class's
    /// effect and each open operation's class.
    pub(super) fn classify<D: Ord + Clone>(
        &mut self,
        does: Vec<D>,
        open: impl Iterator<Item = (u32, u32)>,
    ) -> (Vec<D>, Vec<u32>) {
        let count = self.len();
        let mut sorted: Vec<(D, u32)> = does.into_iter().zip(0..).collect();
        sorted.sort();
        let mut classes = alloc::vec![0; sorted.len()];
        let mut does: Vec<D> = Vec::new();
        for (it, at) in sorted {
            if does.last() != Some(&it) {
                does.push(it);
            }
            classes[at as usize] = does.len() as u32 - 1;
        }
        let of_open = classes.split_off(count);
        let mut group_of = alloc::vec![u32::MAX; does.len()];
        for ((operation, call), class) in open.zip(&of_open) {
            let group = &mut group_of[*class as usize];
            if *group == u32::MAX {
                *group = self.groups.len() as u32;
                self.groups.push(Group { class: *class, ..Group::default() });
            }
            let group = &mut self.groups[*group as usize];
            group.calls.push(call);
            group.operations.push(operation);
        }
        self.classes = classes;
        self.least_back = alloc::vec![OPEN; count + 1];
        for at in (0..count).rev() {
            self.least_back[at] = self.least_back[at + 1].min(self.backs[at]);
        }
        (does, of_open)
    }
}
