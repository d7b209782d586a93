//! Columnar storage of the operations in a linearizability search.

use crate::history::OPEN;
use alloc::vec::Vec;

/// Open (never returned) operations with the same effect, in call order.
#[derive(Clone, Debug, Default)]
pub(super) struct OpenGroup {
    /// Identifies the shared effect; see `OperationTable::classes`.
    pub(super) class: u32,
    pub(super) call_times: Vec<u32>,
    /// Indexes into the history.
    pub(super) operations: Vec<u32>,
}

/// One row per completed operation, in call order, and the open operations, grouped by effect.
#[derive(Clone, Debug, Default)]
pub(super) struct OperationTable {
    pub(super) call_times: Vec<u32>,
    pub(super) return_times: Vec<u32>,
    /// Each row's class. Operations share a class if their effect on the modelled object is equal.
    pub(super) classes: Vec<u32>,
    /// Indexes into the history.
    pub(super) operations: Vec<u32>,
    /// Suffix minima of `return_times`, followed by `OPEN`, which is later than any time.
    pub(super) earliest_return: Vec<u32>,
    pub(super) open_groups: Vec<OpenGroup>,
}

impl OperationTable {
    /// Number of completed operations.
    pub(super) fn len(&self) -> usize {
        self.call_times.len()
    }

    pub(super) fn push(&mut self, operation: u32, call_time: u32, return_time: u32) {
        self.call_times.push(call_time);
        self.return_times.push(return_time);
        self.operations.push(operation);
    }

    /// Fills `classes`, `open_groups` and `earliest_return`.
    ///
    /// `effects` has one element per row, followed by one per open operation.
    /// `open` yields the history index and call time of each open operation. Returns each class's
    /// effect and each open operation's class.
    pub(super) fn classify<E: Ord + Clone>(
        &mut self,
        effects: Vec<E>,
        open: impl Iterator<Item = (u32, u32)>,
    ) -> (Vec<E>, Vec<u32>) {
        let count = self.len();
        let mut sorted: Vec<(E, u32)> = effects.into_iter().zip(0..).collect();
        sorted.sort();
        let mut classes = alloc::vec![0; sorted.len()];
        let mut effects: Vec<E> = Vec::new();
        for (effect, index) in sorted {
            if effects.last() != Some(&effect) {
                effects.push(effect);
            }
            classes[index as usize] = effects.len() as u32 - 1;
        }
        let open_classes = classes.split_off(count);
        // Each class's index in `open_groups`, or `u32::MAX` if it has no group yet.
        let mut group_of = alloc::vec![u32::MAX; effects.len()];
        for ((operation, call_time), class) in open.zip(&open_classes) {
            let group = &mut group_of[*class as usize];
            if *group == u32::MAX {
                *group = self.open_groups.len() as u32;
                self.open_groups.push(OpenGroup { class: *class, ..OpenGroup::default() });
            }
            let group = &mut self.open_groups[*group as usize];
            group.call_times.push(call_time);
            group.operations.push(operation);
        }
        self.classes = classes;
        self.earliest_return = alloc::vec![OPEN; count + 1];
        for index in (0..count).rev() {
            self.earliest_return[index] =
                self.earliest_return[index + 1].min(self.return_times[index]);
        }
        (effects, open_classes)
    }
}
