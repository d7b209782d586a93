//! Numbers the combinations of key states that a search of several keys meets.
//!
//! The search and its memo treat a state as one number, but the state of several keys is a tuple
//! with one number per key. Each distinct tuple therefore gets the next free number. For example,
//! interning `[0, 0]`, `[2, 0]` and `[0, 0]` again gives 0, 1 and 0.

use super::space::StateId;
use alloc::vec::Vec;
use shardlab_base::hash::mix;

const INITIAL_SLOTS: usize = 64;
/// Marks an unused slot of `StateTuples::table`.
const FREE: StateId = StateId::MAX;

/// A two-way mapping between tuples of one length and their numbers.
#[derive(Clone, Debug)]
pub(super) struct StateTuples {
    key_count: usize,
    /// The tuples, concatenated. A state is the position of its tuple in this sequence.
    key_states: Vec<StateId>,
    /// A hash table from a tuple to its state, with linear probing. It doubles when half full.
    table: Vec<StateId>,
}

impl StateTuples {
    pub(super) fn new(key_count: usize) -> Self {
        Self { key_count, key_states: Vec::new(), table: alloc::vec![FREE; INITIAL_SLOTS] }
    }

    /// The state of each key in `state`.
    pub(super) fn key_states(&self, state: StateId) -> &[StateId] {
        let offset = state as usize * self.key_count;
        &self.key_states[offset..offset + self.key_count]
    }

    /// The number of the tuple, which is added if it is new.
    pub(super) fn intern(&mut self, key_states: &[StateId]) -> StateId {
        let mut slot = self.slot(key_states);
        if self.table[slot] != FREE {
            return self.table[slot];
        }
        let count = self.key_states.len() / self.key_count.max(1);
        if count * 2 >= self.table.len() {
            self.table = alloc::vec![FREE; self.table.len() * 2];
            for state in 0..count as StateId {
                let slot = self.slot(self.key_states(state));
                self.table[slot] = state;
            }
            slot = self.slot(key_states);
        }
        self.key_states.extend_from_slice(key_states);
        self.table[slot] = count as StateId;
        self.table[slot]
    }

    /// Memory used, in 32-bit words.
    pub(super) fn memory_words(&self) -> usize {
        self.key_states.len() + self.table.len()
    }

    /// The slot of `table` that holds the tuple, or the free slot where it belongs.
    fn slot(&self, key_states: &[StateId]) -> usize {
        let mask = self.table.len() - 1;
        let hash = key_states.iter().fold(1, |hash, state| mix(hash ^ u64::from(*state)));
        let mut slot = hash as usize & mask;
        while self.table[slot] != FREE && self.key_states(self.table[slot]) != key_states {
            slot = (slot + 1) & mask;
        }
        slot
    }
}
