//! The search's model of keys that are connected by atomic batches.
//!
//! Linearizability is compositional only for single-key operations. If a batch writes `x = 1` and
//! `y = 1` while `get x = 1` precedes `get y = 0`, each key alone is linearizable, but the batch
//! would have to be both before the first read and after the second.
//!
//! This model is therefore the product of one `SingleKeyModel` per key. Its state is an interned
//! tuple of their states, and its classes consist of one of their classes for each key accessed.
//! Their pruning stays valid, because a linearization of all keys projects onto a linearization of
//! each. The parent module defines the terms.

use super::key_history::{KeyHistory, PartialKeyHistory};
use super::rows::{OpenCall, OperationTable};
use super::search::{DeadWrite, Lookahead, SearchModel};
use super::single_key::SingleKeyModel;
use super::space::StateId;
use super::state_tuples::StateTuples;
use crate::history::{History, OPEN};
use crate::symbol::Symbol;
use alloc::vec::Vec;

/// The effect of an operation on one of its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct KeyEffect {
    /// An index into `MultiKeyModel::key_models`.
    key: usize,
    /// A class of that key's model.
    class: u32,
}

/// A `KeyEffect` with the index of its operation in the history. The derived order is by operation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct OperationEffect {
    operation: u32,
    effect: KeyEffect,
}

/// The state that the blocking row requires of one key.
#[derive(Clone, Copy, Debug)]
struct KeyTarget {
    key: usize,
    state: StateId,
    /// False if the state is known to be neither current nor produced by any candidate.
    is_reachable: bool,
}

/// The compiled operations of a partition with several keys, and the states that the search has
/// met.
#[derive(Clone, Debug)]
pub(super) struct MultiKeyModel {
    rows: OperationTable,
    key_models: Vec<SingleKeyModel>,
    /// For each class, its effect on each key that it accesses.
    effects: Vec<Vec<KeyEffect>>,
    tuples: StateTuples,
    /// Scratch tuple for the successor state.
    next_states: Vec<StateId>,
    targets: Vec<KeyTarget>,
}

impl MultiKeyModel {
    /// Models `operations`, given in call order, truncated at time `cutoff_time`.
    pub(super) fn new(
        history: &History,
        keys: &[Symbol],
        operations: &[u32],
        cutoff_time: u32,
    ) -> Self {
        // Compile each key's operations separately.
        let key_operations = operations_by_key(history, keys, operations);
        let mut partials: Vec<PartialKeyHistory> = keys
            .iter()
            .zip(&key_operations)
            .map(|(key, key_ops)| {
                KeyHistory::compile_completed(history, *key, key_ops, cutoff_time)
            })
            .collect();
        drop_omittable_open_ops(&mut partials);

        // Collect each operation's effects from all keys.
        let mut entries: Vec<OperationEffect> = Vec::new();
        let mut key_models = Vec::new();
        for (key, PartialKeyHistory { mut key_history, open_ops }) in
            partials.into_iter().enumerate()
        {
            let open_classes = key_history.finish(&open_ops, history);
            for (op_index, class) in
                key_history.rows.operations.iter().zip(&key_history.rows.classes)
            {
                let effect = KeyEffect { key, class: *class };
                entries.push(OperationEffect { operation: *op_index, effect });
            }
            for (open_op, class) in open_ops.iter().zip(open_classes) {
                let effect = KeyEffect { key, class };
                entries.push(OperationEffect { operation: open_op.call.operation, effect });
            }
            key_models.push(SingleKeyModel::new(key_history));
        }
        entries.sort();

        let mut rows = OperationTable::default();
        let class_effects = fill_table(&mut rows, history, &entries, cutoff_time);

        let initial_states: Vec<StateId> =
            key_models.iter().map(SearchModel::initial_state).collect();
        let mut tuples = StateTuples::new(key_models.len());
        // The initial tuple is interned first, so it gets state ID 0.
        tuples.intern(&initial_states);
        Self {
            rows,
            key_models,
            effects: class_effects,
            tuples,
            next_states: initial_states,
            targets: Vec::new(),
        }
    }

    /// Copies the tuple of `state` to `next_states`, where a move then changes it.
    fn load_next(&mut self, state: StateId) {
        self.next_states.clear();
        self.next_states.extend_from_slice(self.tuples.key_states(state));
    }

    /// The effects of a class on the keys that it accesses.
    fn key_effects(&self, class: u32) -> core::slice::Iter<'_, KeyEffect> {
        self.effects[class as usize].iter()
    }

    fn is_dead_write(&self, effect: KeyEffect) -> bool {
        self.key_models[effect.key].is_dead_write(effect.class)
    }

    fn is_blind_write(&self, effect: KeyEffect) -> bool {
        self.key_models[effect.key].overwrites(effect.class)
    }
}

/// Adds the whole operations to `rows`, and returns the effects of each class. `entries` must be
/// sorted, so that the effects of one operation are adjacent.
fn fill_table(
    rows: &mut OperationTable,
    history: &History,
    entries: &[OperationEffect],
    cutoff_time: u32,
) -> Vec<Vec<KeyEffect>> {
    let (mut effects, mut open_effects, mut open_calls) = (Vec::new(), Vec::new(), Vec::new());
    for op_entries in entries.chunk_by(|left, right| left.operation == right.operation) {
        let op_index = op_entries[0].operation;
        let operation = &history.operations[op_index as usize];
        let op_effects: Vec<KeyEffect> = op_entries.iter().map(|entry| entry.effect).collect();
        if operation.return_time == OPEN || operation.return_time > cutoff_time {
            open_calls.push(OpenCall { operation: op_index, call_time: operation.call_time });
            open_effects.push(op_effects);
        } else {
            rows.push(op_index, operation.call_time, operation.return_time);
            effects.push(op_effects);
        }
    }
    // `classify` expects the open operations last.
    effects.append(&mut open_effects);
    rows.classify(effects, open_calls.into_iter()).class_effects
}

/// For each of `keys`, those of `operations` that access it.
fn operations_by_key(history: &History, keys: &[Symbol], operations: &[u32]) -> Vec<Vec<u32>> {
    let mut key_indexes: Vec<(Symbol, usize)> = keys.iter().copied().zip(0..).collect();
    key_indexes.sort();
    let mut key_operations: Vec<Vec<u32>> = alloc::vec![Vec::new(); keys.len()];
    for op_index in operations {
        for access in history.accesses_of(&history.operations[*op_index as usize]) {
            let Ok(position) = key_indexes.binary_search_by_key(&access.key, |(key, _)| *key)
            else {
                continue;
            };
            let (_, key_index) = key_indexes[position];
            // A batch may access a key several times, but is listed once.
            if key_operations[key_index].last() != Some(op_index) {
                key_operations[key_index].push(*op_index);
            }
        }
    }
    key_operations
}

/// Drops open operations that produce no state that another operation needs, on any key. An open
/// operation need not take effect, so a linearization can leave these out.
fn drop_omittable_open_ops(partials: &mut [PartialKeyHistory]) {
    let mut useful_ops: Vec<u32> = Vec::new();
    for PartialKeyHistory { key_history, open_ops } in partials.iter() {
        let is_enabling = key_history.enabling_states(open_ops);
        let needed =
            open_ops.iter().filter(|open_op| !key_history.can_omit(open_op.effect, &is_enabling));
        useful_ops.extend(needed.map(|open_op| open_op.call.operation));
    }
    useful_ops.sort();
    for partial in partials {
        partial
            .open_ops
            .retain(|open_op| useful_ops.binary_search(&open_op.call.operation).is_ok());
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
        self.key_effects(class).all(|effect| self.key_models[effect.key].is_read_only(effect.class))
    }

    fn read_matches(&self, row: u32, state: StateId) -> bool {
        let key_states = self.tuples.key_states(state);
        self.key_effects(self.rows.classes[row as usize]).all(|&KeyEffect { key, class }| {
            let key_model = &self.key_models[key];
            key_model.key_history.read_matches(key_model.effect(class), key_states[key])
        })
    }

    fn step(&mut self, state: StateId, class: u32, history: &History) -> Option<StateId> {
        self.load_next(state);
        for effect in &self.effects[class as usize] {
            let before = self.next_states[effect.key];
            self.next_states[effect.key] =
                self.key_models[effect.key].step(before, effect.class, history)?;
        }
        Some(self.tuples.intern(&self.next_states))
    }

    fn lookahead(&mut self, state: StateId, class: u32, history: &History) -> Option<Lookahead> {
        self.load_next(state);
        let mut changes_state = false;
        for effect in &self.effects[class as usize] {
            let key_model = &mut self.key_models[effect.key];
            let before = self.next_states[effect.key];
            let after = key_model.step(before, effect.class, history)?;
            // Prune a write if real-time order requires another value to be written first.
            if !key_model.is_read_only(effect.class) && !key_model.may_enter_state(after) {
                return None;
            }
            changes_state |= after != before;
            self.next_states[effect.key] = after;
        }
        let is_reached = |target: &KeyTarget| self.next_states[target.key] == target.state;
        let reaches_target = !self.targets.is_empty() && self.targets.iter().all(is_reached);
        Some(Lookahead { changes_state, reaches_target })
    }

    fn set_target(&mut self, blocking_row: Option<u32>, state: StateId) {
        self.targets.clear();
        let Some(row) = blocking_row else { return };
        let row_class = self.rows.classes[row as usize];
        for &KeyEffect { key, class } in &self.effects[row_class as usize] {
            let key_model = &self.key_models[key];
            let Some(required) = key_model.effect(class).required_state() else { continue };
            let is_current = self.tuples.key_states(state)[key] == required;
            // Without knowing every operation that can produce a state, assume it is reachable.
            let is_reachable = is_current || !key_model.key_history.producers_known;
            self.targets.push(KeyTarget { key, state: required, is_reachable });
        }
    }

    fn add_candidate(&mut self, class: u32) {
        for target in &mut self.targets {
            let key_history = &self.key_models[target.key].key_history;
            let produces_target = self.effects[class as usize].iter().any(|effect| {
                effect.key == target.key
                    && key_history.producible_states(effect.class).contains(&target.state)
            });
            target.is_reachable |= produces_target;
        }
    }

    fn is_target_reachable(&self) -> bool {
        self.targets.iter().all(|target| target.is_reachable)
    }

    fn dead_write(&self, class: u32) -> DeadWrite {
        if !self.key_effects(class).all(|effect| self.is_dead_write(*effect)) {
            return DeadWrite::No;
        }
        match self.effects[class as usize].as_slice() {
            [effect] => DeadWrite::SingleKey(effect.key),
            _ => DeadWrite::MultiKey,
        }
    }

    fn overwrites(&self, class: u32) -> bool {
        self.key_effects(class).any(|effect| self.is_blind_write(*effect))
    }

    fn is_masked_by(&self, class: u32, overwriter: u32) -> bool {
        let is_overwritten = |key: usize| {
            self.key_effects(overwriter)
                .any(|effect| effect.key == key && self.is_blind_write(*effect))
        };
        self.key_effects(class)
            .all(|effect| self.is_dead_write(*effect) && is_overwritten(effect.key))
    }

    fn update_counts(&mut self, class: u32, is_completed: bool, is_linearized: bool) {
        for effect in &self.effects[class as usize] {
            self.key_models[effect.key].update_counts(effect.class, is_completed, is_linearized);
        }
    }

    /// Whether some key can no longer reach a state that a remaining operation requires.
    fn is_dead_end(&self, state: StateId) -> bool {
        let key_states = self.tuples.key_states(state);
        self.key_models
            .iter()
            .zip(key_states)
            .any(|(key_model, state)| key_model.is_dead_end(*state))
    }

    fn memory_words(&self) -> usize {
        self.tuples.memory_words()
    }
}
