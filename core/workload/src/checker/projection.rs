//! Turns one phase of a history into a history of its own.
//!
//! A *phase* is a period in which one workload ran at one isolation level. Its transactions read
//! versions that earlier phases wrote, which the isolation checker would report as values that
//! nobody wrote. An earlier phase has finished before the next begins, so whatever it committed is
//! part of the initial state. For example, if T1 is from an earlier phase, a read of T1's version
//! becomes a read of version 0, and the list `[T1, T5]` becomes `[T5]`.
//!
//! An earlier transaction with an unknown outcome may still commit in the middle of the phase. A
//! read of its version has no known place in the order, and is left out.

use crate::{Access, Effects};
use alloc::collections::BTreeSet;

/// Classifies the transactions whose writes a phase may see.
#[derive(Debug, Default)]
pub(super) struct Projection {
    /// The transactions of the phase.
    pub(super) members: BTreeSet<u64>,
    /// The transactions with an unknown outcome, of any phase.
    pub(super) in_doubt: BTreeSet<u64>,
}

impl Projection {
    pub(super) fn apply(&self, effects: &Effects) -> Effects {
        let accesses = effects.accesses.iter().filter_map(|access| self.project(access)).collect();
        Effects { accesses, ..effects.clone() }
    }

    fn project(&self, access: &Access) -> Option<Access> {
        match access {
            Access::Read { key, version } if !self.members.contains(version) => {
                let is_initial_state = !self.in_doubt.contains(version);
                is_initial_state.then_some(Access::Read { key: *key, version: 0 })
            }
            Access::ReadList { key, elements } => {
                let own = elements.iter().copied().filter(|writer| self.members.contains(writer));
                Some(Access::ReadList { key: *key, elements: own.collect() })
            }
            _ => Some(access.clone()),
        }
    }
}
