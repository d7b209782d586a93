//! The operations of one search, in the form in which the search reads them.
//!
//! Each completed operation must be linearized exactly once, so it has a row of its own. The search
//! scans one attribute of many rows at a time, which is why they are stored by column. Open
//! operations are optional, and those with the same effect are interchangeable, so they are stored
//! in groups. The parent module defines the terms.
//!
//! For example, two completed writes of 1 take two rows. Three open writes of 1 form one group, so
//! the search only decides how many of them took effect, and not which.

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

/// The call of an open operation.
#[derive(Clone, Copy, Debug)]
pub(super) struct OpenCall {
    /// An index into the history.
    pub(super) operation: u32,
    pub(super) call_time: u32,
}

/// The result of `OperationTable::classify`.
pub(super) struct Classification<E> {
    /// The effect of each class.
    pub(super) class_effects: Vec<E>,
    /// The class of each open operation.
    pub(super) open_classes: Vec<u32>,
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
    /// Element `i` is the earliest return among the rows from `i` on. A final `OPEN` stands for no
    /// rows.
    pub(super) earliest_return: Vec<u32>,
    pub(super) open_groups: Vec<OpenGroup>,
}

impl OperationTable {
    /// Number of completed operations.
    pub(super) fn len(&self) -> usize {
        self.call_times.len()
    }

    /// Adds the row of a completed operation. Rows must be added in call order.
    pub(super) fn push(&mut self, operation: u32, call_time: u32, return_time: u32) {
        self.call_times.push(call_time);
        self.return_times.push(return_time);
        self.operations.push(operation);
    }

    /// Completes the table once all rows are added: numbers the distinct effects as classes, groups
    /// the open operations and fills `earliest_return`. `effects` has one element per row, followed
    /// by one per element of `open`.
    pub(super) fn classify<E: Ord + Clone>(
        &mut self,
        effects: Vec<E>,
        open: impl Iterator<Item = OpenCall>,
    ) -> Classification<E> {
        let row_count = self.len();
        // Sorting brings equal effects together, and each run of them becomes a class.
        let mut sorted: Vec<(E, u32)> = effects.into_iter().zip(0..).collect();
        sorted.sort();
        let mut classes = alloc::vec![0; sorted.len()];
        let mut class_effects: Vec<E> = Vec::new();
        for (effect, index) in sorted {
            if class_effects.last() != Some(&effect) {
                class_effects.push(effect);
            }
            classes[index as usize] = class_effects.len() as u32 - 1;
        }
        let open_classes = classes.split_off(row_count);
        self.classes = classes;

        // For each class, its index in `open_groups`.
        let mut group_of: Vec<Option<usize>> = alloc::vec![None; class_effects.len()];
        for (call, class) in open.zip(&open_classes) {
            let group_index = *group_of[*class as usize].get_or_insert_with(|| {
                self.open_groups.push(OpenGroup { class: *class, ..OpenGroup::default() });
                self.open_groups.len() - 1
            });
            let group = &mut self.open_groups[group_index];
            group.call_times.push(call.call_time);
            group.operations.push(call.operation);
        }

        self.earliest_return = alloc::vec![OPEN; row_count + 1];
        for row in (0..row_count).rev() {
            self.earliest_return[row] = self.earliest_return[row + 1].min(self.return_times[row]);
        }
        Classification { class_effects, open_classes }
    }
}
