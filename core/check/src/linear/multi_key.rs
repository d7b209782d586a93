//! The linearizability search's model of keys that are connected by atomic batches.
//!
//! Linearizability is compositional only for single-key operations. If a batch writes `x = 1` and
//! `y = 1` while `get x = 1` precedes `get y = 0`, each key alone is linearizable, but the batch
//! would have to be both before the first read and after the second.
//!
//! A state is an interned tuple of per-key states. Per-key pruning stays valid, because a
//! linearization of all keys projects onto a linearization of each.
//!
//! - An *open* operation has not returned. A *row* is a completed operation's index in the
//!   `OperationTable`.
//! - A *class* is a set of operations with the same effect. A class of this model consists of one
//!   per-key class for each key that it accesses.
//! - A *dead write* stores a value that no remaining operation observes.
//! - The *target* is the state required by the row that the search is trying to linearize.
//! - A *candidate* is a class that may be linearized before that row, and so produce the target.

use super::key_history::{KeyHistory, OpenOp};
use super::rows::OperationTable;
use super::search::{DeadWrite, Lookahead, SearchModel};
use super::single_key::SingleKeyModel;
use super::space::StateId;
use crate::history::{History, OPEN};
use crate::symbol::Symbol;
use alloc::vec::Vec;
use shardlab_base::hash::mix;

/// The effect of a class: (key index, per-key class) for each key that it accesses.
type KeyEffects = Vec<(u32, u32)>;

#[derive(Clone, Debug)]
pub(super) struct MultiKeyModel {
    rows: OperationTable,
    key_models: Vec<SingleKeyModel>,
    /// Indexed by class.
    effects: Vec<KeyEffects>,
    /// Concatenated state tuples.
    key_states: Vec<StateId>,
    /// Open-addressing index of the tuples: state ID plus one, or 0 if free.
    intern_table: Vec<u32>,
    /// Scratch tuple for the successor state.
    next_states: Vec<StateId>,
    /// The states required by the earliest-returning operation that is not yet linearized, as
    /// (key index, required state, whether that state may be reachable).
    targets: Vec<(u32, StateId, bool)>,
}

impl MultiKeyModel {
    /// Models `operations`, given in call order, truncated at time `cutoff_time`.
    pub(super) fn new(
        history: &History,
        keys: &[Symbol],
        operations: &[u32],
        cutoff_time: u32,
    ) -> Self {
        let mut sorted: Vec<(Symbol, u32)> = keys.iter().copied().zip(0..).collect();
        sorted.sort();
        let mut key_ops: Vec<Vec<u32>> = alloc::vec![Vec::new(); keys.len()];
        for op_index in operations {
            for access in history.accesses_of(&history.operations[*op_index as usize]) {
                let index = sorted.binary_search_by_key(&access.key, |(key, _)| *key);
                let Some((_, key)) = index.ok().and_then(|index| sorted.get(index)) else {
                    continue;
                };
                let list = &mut key_ops[*key as usize];
                if list.last() != Some(op_index) {
                    list.push(*op_index);
                }
            }
        }
        let key_histories = keys.iter().zip(&key_ops);
        let mut key_histories: Vec<(KeyHistory, Vec<OpenOp>)> = key_histories
            .map(|(key, key_ops)| {
                KeyHistory::compile_completed(history, *key, key_ops, cutoff_time)
            })
            .collect();
        drop_omittable_open_ops(&mut key_histories);
        // (operation, key index, class on that key).
        let mut entries: Vec<(u32, u32, u32)> = Vec::new();
        let mut key_models = Vec::new();
        for (key, (mut key_history, open)) in (0..).zip(key_histories) {
            // `finish` adds the remaining open operations and returns the class of each.
            let open_classes = key_history.finish(&open, history);
            let completed = key_history.rows.operations.iter().zip(&key_history.rows.classes);
            entries.extend(completed.map(|(op_index, class)| (*op_index, key, *class)));
            entries.extend(
                open.iter()
                    .zip(open_classes)
                    .map(|((op_index, ..), class)| (*op_index, key, class)),
            );
            key_models.push(SingleKeyModel::new(key_history));
        }
        entries.sort();
        let mut rows = OperationTable::default();
        let (mut effects, mut open_calls, mut open_effects): (
            Vec<KeyEffects>,
            Vec<(u32, u32)>,
            Vec<KeyEffects>,
        ) = Default::default();
        for op_entries in entries.chunk_by(|(left_op, ..), (right_op, ..)| left_op == right_op) {
            let (op_index, ..) = op_entries[0];
            let operation = &history.operations[op_index as usize];
            let op_effects = op_entries.iter().map(|(_, key, class)| (*key, *class)).collect();
            if operation.return_time == OPEN || operation.return_time > cutoff_time {
                open_calls.push((op_index, operation.call_time));
                open_effects.push(op_effects);
            } else {
                rows.push(op_index, operation.call_time, operation.return_time);
                effects.push(op_effects);
            }
        }
        effects.append(&mut open_effects);
        // Merge equal effects: from here on, `effects` is indexed by class instead of by operation.
        let (effects, _) = rows.classify(effects, open_calls.into_iter());
        let mut model = Self {
            rows,
            next_states: key_models
                .iter()
                .map(|key_model| key_model.key_history.initial_state)
                .collect(),
            key_models,
            effects,
            key_states: Vec::new(),
            intern_table: alloc::vec![0; 64],
            targets: Vec::new(),
        };
        // The initial tuple is interned first, so it gets state ID 0.
        model.intern_next();
        model
    }

    fn key_states(&self, state: StateId) -> &[StateId] {
        let offset = state as usize * self.key_models.len();
        &self.key_states[offset..offset + self.key_models.len()]
    }

    /// The slot of `intern_table` that holds the tuple, or the free slot where it belongs.
    fn slot(&self, key_states: &[StateId]) -> usize {
        let mask = self.intern_table.len() - 1;
        let hash = key_states.iter().fold(1, |hash, state| mix(hash ^ u64::from(*state)));
        let mut slot = hash as usize & mask;
        while self.intern_table[slot] > 0
            && self.key_states(self.intern_table[slot] - 1) != key_states
        {
            slot = (slot + 1) & mask;
        }
        slot
    }

    /// Interns the tuple in `next_states`.
    fn intern_next(&mut self) -> StateId {
        let mut slot = self.slot(&self.next_states);
        let count = self.key_states.len() / self.key_models.len().max(1);
        if self.intern_table[slot] == 0 {
            if count * 2 >= self.intern_table.len() {
                self.intern_table = alloc::vec![0; self.intern_table.len() * 2];
                for state in 0..count as StateId {
                    let slot = self.slot(self.key_states(state));
                    self.intern_table[slot] = state + 1;
                }
                slot = self.slot(&self.next_states);
            }
            self.key_states.extend_from_slice(&self.next_states);
            self.intern_table[slot] = count as u32 + 1;
        }
        self.intern_table[slot] - 1
    }

    /// Yields (model, key index, per-key class) for each key that the class accesses.
    fn key_effects(&self, class: u32) -> impl Iterator<Item = (&SingleKeyModel, u32, u32)> {
        let effects = self.effects[class as usize].iter();
        effects.map(|(key, class)| (&self.key_models[*key as usize], *key, *class))
    }
}

/// Drops open operations that produce no state that another operation needs, on any key. An open
/// operation need not take effect, so a linearization can leave these out.
fn drop_omittable_open_ops(key_histories: &mut [(KeyHistory, Vec<OpenOp>)]) {
    let mut useful_ops: Vec<u32> = Vec::new();
    for (key_history, open) in key_histories.iter() {
        let is_state_needed = key_history.enabling_states(open);
        let needed =
            open.iter().filter(|(_, _, effect)| !key_history.can_omit(*effect, &is_state_needed));
        useful_ops.extend(needed.map(|(op_index, ..)| *op_index));
    }
    useful_ops.sort();
    for (_, open) in key_histories {
        open.retain(|(op_index, ..)| useful_ops.binary_search(op_index).is_ok());
    }
}

impl SearchModel for MultiKeyModel {
    fn rows(&self) -> &OperationTable {
        &self.rows
    }

    fn key_count(&self) -> usize {
        self.key_models.len()
    }

    fn initial_state(&self) -> StateId {
        0
    }

    /// Whether preprocessing has already shown some key to be non-linearizable.
    fn has_contradiction(&self) -> bool {
        self.key_models.iter().any(SearchModel::has_contradiction)
    }

    fn is_read_only(&self, class: u32) -> bool {
        self.key_effects(class).all(|(key_model, _, class)| key_model.is_read_only(class))
    }

    fn read_matches(&self, row: u32, state: StateId) -> bool {
        let key_states = self.key_states(state);
        let mut key_effects = self.key_effects(self.rows.classes[row as usize]);
        key_effects.all(|(key_model, key, class)| {
            key_model.key_history.read_matches(key_model.effect(class), key_states[key as usize])
        })
    }

    fn step(&mut self, state: StateId, class: u32, history: &History) -> Option<StateId> {
        let offset = state as usize * self.key_models.len();
        self.next_states.clear();
        self.next_states
            .extend_from_slice(&self.key_states[offset..offset + self.key_models.len()]);
        for (key, class) in &self.effects[class as usize] {
            let next = &mut self.next_states[*key as usize];
            *next = self.key_models[*key as usize].step(*next, *class, history)?;
        }
        Some(self.intern_next())
    }

    fn lookahead(&mut self, state: StateId, class: u32, history: &History) -> Option<Lookahead> {
        let offset = state as usize * self.key_models.len();
        self.next_states.clear();
        self.next_states
            .extend_from_slice(&self.key_states[offset..offset + self.key_models.len()]);
        let mut changes_state = false;
        for (key, class) in &self.effects[class as usize] {
            let (key_model, next) =
                (&mut self.key_models[*key as usize], &mut self.next_states[*key as usize]);
            let after = key_model.step(*next, *class, history)?;
            // Prune a write if real-time order requires another value to be written first.
            if !key_model.is_read_only(*class) && !key_model.may_enter_state(after) {
                return None;
            }
            changes_state |= after != *next;
            *next = after;
        }
        let reached =
            |(key, state, _): &(u32, StateId, bool)| self.next_states[*key as usize] == *state;
        Some(Lookahead {
            changes_state,
            reaches_target: !self.targets.is_empty() && self.targets.iter().all(reached),
        })
    }

    fn set_target(&mut self, row: u32, state: StateId) {
        self.targets.clear();
        let Some(class) = self.rows.classes.get(row as usize) else { return };
        let offset = state as usize * self.key_models.len();
        for (key, class) in &self.effects[*class as usize] {
            let key_model = &self.key_models[*key as usize];
            let Some(required) = key_model.effect(*class).required_state() else { continue };
            let reached = self.key_states[offset + *key as usize] == required;
            // Without knowing every operation that can produce a state, assume it is reachable.
            self.targets.push((*key, required, reached || !key_model.key_history.producers_known));
        }
    }

    fn add_candidate(&mut self, class: u32) {
        for (key, required, reachable) in &mut self.targets {
            let mut effects =
                self.effects[class as usize].iter().filter(|(other_key, _)| other_key == key);
            let produces =
                |class: u32| self.key_models[*key as usize].key_history.producible_states(class);
            *reachable |= effects.any(|(_, class)| produces(*class).contains(required));
        }
    }

    fn is_target_reachable(&self) -> bool {
        self.targets.iter().all(|(_, _, reachable)| *reachable)
    }

    fn dead_write(&self, class: u32) -> DeadWrite {
        if !self.key_effects(class).all(|(key_model, _, class)| key_model.is_dead_write(class)) {
            return DeadWrite::No;
        }
        match self.effects[class as usize].as_slice() {
            [(key, _)] => DeadWrite::SingleKey(*key as usize),
            _ => DeadWrite::MultiKey,
        }
    }

    /// Whether the class includes a blind write.
    fn overwrites(&self, class: u32) -> bool {
        self.key_effects(class).any(|(key_model, _, class)| key_model.overwrites(class))
    }

    fn is_masked_by(&self, class: u32, overwriter: u32) -> bool {
        let is_overwritten = |key: u32| {
            self.key_effects(overwriter).any(|(key_model, other_key, class)| {
                other_key == key && key_model.overwrites(class)
            })
        };
        self.key_effects(class)
            .all(|(key_model, key, class)| key_model.is_dead_write(class) && is_overwritten(key))
    }

    /// Updates each key's counts of remaining operations when one is linearized or, on
    /// backtracking, undone. `is_completed` is false for an open operation.
    fn update_counts(&mut self, class: u32, is_completed: bool, is_linearized: bool) {
        for (key, class) in &self.effects[class as usize] {
            self.key_models[*key as usize].update_counts(*class, is_completed, is_linearized);
        }
    }

    /// Whether some key can no longer reach a state that a remaining operation requires.
    fn is_dead_end(&self, state: StateId) -> bool {
        let key_states = self.key_states(state);
        self.key_models
            .iter()
            .zip(key_states)
            .any(|(key_model, state)| key_model.is_dead_end(*state))
    }

    fn memory_words(&self) -> usize {
        self.key_states.len() + self.intern_table.len()
    }
}
