//! Compiles one key's operations into state transitions for the search.
//!
//! The search considers each operation many times, so it should not compare strings or interpret
//! inputs and outputs. Each operation is therefore reduced beforehand to an `Effect` on the key's
//! numbered states (see `space`). For example, `put a` becomes `Set(a)`, a `get` that returned `a`
//! becomes `Expect(a)`, and a successful CAS from `a` to `b` becomes `CompareAndSwap` from `a` to
//! `b`. The accesses of a batch are composed into one effect: `get = a` followed by `put b` is that
//! same `CompareAndSwap`.
//!
//! Compilation has two steps. `compile_completed` computes the effects and sets the open operations
//! aside, so that the caller can drop those that no result depends on. `finish` then forms the
//! classes and counts each state's consumers and producers, with which the search prunes. The
//! parent module defines the terms.

use super::rows::{OpenCall, OperationTable};
use super::space::{MISSING, StateId, StateSpace, UNOBSERVED};
use crate::history::{Access, History, Input, OPEN, Operation, Output};
use crate::symbol::Symbol;
use alloc::vec::Vec;

/// The state transition implied by an operation's input and output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    /// Read-only; legal only in this state.
    Expect(StateId),
    /// Read-only; legal in any other state.
    ExpectNot(StateId),
    /// Read-only; legal at any other version.
    ExpectNotVersion(u32),
    /// Never legal.
    Impossible,
    /// A blind write.
    Set(StateId),
    /// Legal only in state `from`; produces state `to`.
    CompareAndSwap {
        from: StateId,
        to: StateId,
    },
    Append(Symbol),
    /// A write that is legal only at this version.
    PutIfVersion {
        version: u32,
        value: Symbol,
    },
    /// Batch steps that reduce to none of the above; indexes `KeyHistory::sequences`.
    Sequence(u32),
}

impl Effect {
    pub(super) fn is_read_only(self) -> bool {
        matches!(
            self,
            Self::Expect(_) | Self::ExpectNot(_) | Self::ExpectNotVersion(_) | Self::Impossible
        )
    }

    /// Whether the effect may move the key out of the `UNOBSERVED` state.
    pub(super) fn may_exit_unobserved_state(self) -> bool {
        matches!(self, Self::Set(_) | Self::Sequence(_))
    }

    /// The only state in which the effect is legal, if there is just one.
    pub(super) fn required_state(self) -> Option<StateId> {
        match self {
            Self::Expect(state) | Self::CompareAndSwap { from: state, .. } => Some(state),
            _ => None,
        }
    }
}

/// One of several accesses that a batch makes to the key.
#[derive(Clone, Copy, Debug)]
struct BatchStep {
    /// Whether the access is a CAS. It then sees the state before the batch instead of the batch's
    /// earlier writes.
    is_comparison: bool,
    effect: Effect,
}

/// An open operation with its effect on the key.
#[derive(Clone, Copy, Debug)]
pub(super) struct OpenOp {
    pub(super) call: OpenCall,
    pub(super) effect: Effect,
}

/// The properties of a key's operations that must be known before its states can be numbered.
#[derive(Default)]
struct KeyUsage {
    /// The values that a read returned or a CAS compared with.
    observed: Vec<Symbol>,
    has_appends: bool,
    /// Whether the operations refer to version numbers, which are then a part of the state.
    is_versioned: bool,
}

impl KeyUsage {
    fn of(history: &History, key: Symbol, operations: &[u32], cutoff_time: u32) -> Self {
        let mut usage = Self::default();
        for &index in operations {
            let Some(operation) = cut_off(history.operations[index as usize], cutoff_time) else {
                continue;
            };
            usage.is_versioned |= matches!(operation.input, Input::PutIfVersion { .. })
                || matches!(operation.output, Output::FoundVersioned { .. });
            for access in history.accesses_of(&operation).filter(|access| access.key == key) {
                match access.input {
                    Input::Cas { expected, .. } => usage.observed.push(expected),
                    Input::Append(_) => usage.has_appends = true,
                    _ => {}
                }
                if let Output::Found(found) = access.output {
                    usage.observed.push(found);
                }
            }
        }
        usage
    }
}

/// The result of `KeyHistory::compile_completed`, which awaits `KeyHistory::finish`.
pub(super) struct PartialKeyHistory {
    pub(super) key_history: KeyHistory,
    pub(super) open_ops: Vec<OpenOp>,
}

/// One key's operations. Each completed operation has a row, in call order.
#[derive(Clone, Debug)]
pub(super) struct KeyHistory {
    pub(super) initial_state: StateId,
    pub(super) rows: OperationTable,
    /// Indexed by row.
    pub(super) effects: Vec<Effect>,
    /// Indexed by class.
    pub(super) class_effects: Vec<Effect>,
    /// Steps of batches that access this key more than once.
    sequences: Vec<Vec<BatchStep>>,
    /// Start of each class's entries in `produced_states`.
    produced_offsets: Vec<u32>,
    /// The states that each class may produce, concatenated.
    produced_states: Vec<StateId>,
    /// Per state, the number of completed operations that require it.
    pub(super) consumer_counts: Vec<u32>,
    /// Per state, the number of operations that may produce it.
    pub(super) producer_counts: Vec<u32>,
    /// Per class, whether it becomes a dead write once its value has no consumers. A dead write can
    /// be linearized directly before any overwrite, where nothing can observe it.
    pub(super) may_be_dead: Vec<bool>,
    /// Number of operations that may move the key out of the `UNOBSERVED` state.
    pub(super) unobserved_exit_count: u32,
    /// False if `producer_counts` is incomplete and must not be used for pruning.
    pub(super) producers_known: bool,
    /// Whether any `Append` remains after `bind_appends` has replaced those whose result is known.
    has_appends: bool,
    pub(super) space: StateSpace,
}

impl KeyHistory {
    /// Projects `operations` (history indexes, in call order) onto `key`. Operations that return
    /// after `cutoff_time` count as open.
    pub(super) fn new(
        history: &History,
        key: Symbol,
        operations: &[u32],
        cutoff_time: u32,
    ) -> Self {
        let PartialKeyHistory { mut key_history, mut open_ops } =
            Self::compile_completed(history, key, operations, cutoff_time);
        let is_enabling = key_history.enabling_states(&open_ops);
        open_ops.retain(|open_op| !key_history.can_omit(open_op.effect, &is_enabling));
        key_history.finish(&open_ops, history);
        key_history
    }

    /// Compiles the completed operations. The open ones are returned for filtering before `finish`.
    pub(super) fn compile_completed(
        history: &History,
        key: Symbol,
        operations: &[u32],
        cutoff_time: u32,
    ) -> PartialKeyHistory {
        let symbols = &history.symbols;
        // The state space depends on which values are observed, so a first pass collects them.
        let KeyUsage { observed, has_appends, is_versioned } =
            KeyUsage::of(history, key, operations, cutoff_time);
        let mut key_history = Self {
            initial_state: MISSING,
            rows: OperationTable::default(),
            effects: Vec::new(),
            class_effects: Vec::new(),
            sequences: Vec::new(),
            produced_offsets: Vec::new(),
            produced_states: Vec::new(),
            consumer_counts: Vec::new(),
            producer_counts: Vec::new(),
            may_be_dead: Vec::new(),
            unobserved_exit_count: 0,
            producers_known: true,
            has_appends,
            space: StateSpace::new(observed, symbols),
        };
        key_history.initial_state = if is_versioned {
            key_history.space.versioned_state(/* version */ 0, history.initial_value)
        } else {
            key_history.space.value_state(history.initial_value, symbols)
        };

        // The second pass computes the effects.
        let mut open_ops = Vec::new();
        for &index in operations {
            let Some(operation) = cut_off(history.operations[index as usize], cutoff_time) else {
                continue;
            };
            let accesses = history.accesses_of(&operation).filter(|access| access.key == key);
            let Some(effect) = key_history.net_effect(accesses, history) else { continue };
            if operation.is_open() {
                let call = OpenCall { operation: index, call_time: operation.call_time };
                open_ops.push(OpenOp { call, effect });
            } else {
                key_history.effects.push(effect);
                key_history.rows.push(index, operation.call_time, operation.return_time);
            }
        }
        // The result of a `Sequence` depends on the state before it, so it may produce any state.
        key_history.producers_known = key_history.sequences.is_empty();
        // Replacing appends with exact transitions only serves to prune the search, which is
        // pointless for a sequential history with its single candidate order.
        if has_appends && key_history.producers_known && !key_history.is_sequential(&open_ops) {
            key_history.has_appends = key_history.bind_appends(&mut open_ops, symbols);
        }
        PartialKeyHistory { key_history, open_ops }
    }

    /// Adds the open operations and returns their classes.
    pub(super) fn finish(&mut self, open_ops: &[OpenOp], history: &History) -> Vec<u32> {
        let all_effects: Vec<Effect> = self.all_effects(open_ops).collect();
        let open_calls = open_ops.iter().map(|open_op| open_op.call);
        let classification = self.rows.classify(all_effects, open_calls);
        self.class_effects = classification.class_effects;
        self.count_dependencies(history);
        self.find_dead_write_candidates(open_ops);
        classification.open_classes
    }

    /// The effects of the rows, followed by those of the open operations.
    pub(super) fn all_effects(&self, open_ops: &[OpenOp]) -> impl Iterator<Item = Effect> {
        self.effects.iter().copied().chain(open_ops.iter().map(|open_op| open_op.effect))
    }

    /// Whether every operation returns before the next one is called.
    fn is_sequential(&self, open_ops: &[OpenOp]) -> bool {
        let next_calls = self.rows.call_times.iter().skip(1);
        let mut gaps = self.rows.return_times.iter().zip(next_calls);
        open_ops.is_empty() && gaps.all(|(return_time, next_call)| return_time < next_call)
    }

    /// The combined effect of an operation's accesses; `None` if they neither write nor observe.
    fn net_effect(
        &mut self,
        mut accesses: impl Iterator<Item = Access>,
        history: &History,
    ) -> Option<Effect> {
        let first = accesses.next()?;
        let Some(second) = accesses.next() else { return self.effect_of(first, history) };
        let mut sequence = Vec::new();
        for access in [first, second].into_iter().chain(accesses) {
            let Some(mut effect) = self.effect_of(access, history) else { continue };
            let is_comparison = matches!(access.input, Input::Cas { .. });
            // `effect_of` treats a successful CAS from a value to itself as a read. Within a batch
            // it is a write, because it overwrites the batch's earlier writes.
            let may_have_swapped = matches!(access.output, Output::Done | Output::Unknown);
            if is_comparison
                && may_have_swapped
                && let Effect::Expect(state) = effect
            {
                effect = Effect::CompareAndSwap { from: state, to: state };
            }
            sequence.push(BatchStep { is_comparison, effect });
        }
        (!sequence.is_empty()).then(|| self.compose(sequence, history))
    }

    /// Reduces batch steps to a simple effect where possible.
    fn compose(&mut self, sequence: Vec<BatchStep>, history: &History) -> Effect {
        let is_write = |step: &BatchStep| !step.effect.is_read_only();
        let first_write = sequence.iter().position(is_write).unwrap_or(sequence.len());
        let precondition = |(index, step): (usize, &BatchStep)| {
            let sees_prior_state = step.is_comparison || index < first_write;
            if sees_prior_state { step.effect.required_state() } else { None }
        };
        // If a step fixes the state before the batch, running the batch from it gives the result.
        if let Some(before) = sequence.iter().enumerate().find_map(precondition) {
            return match self.apply_sequence(&sequence, before, history) {
                None => Effect::Impossible,
                Some(after) if after == before => Effect::Expect(before),
                Some(after) => Effect::CompareAndSwap { from: before, to: after },
            };
        }
        // A blind write erases the prior state and earlier appends, so any start state will do.
        let first_set = sequence.iter().position(|step| matches!(step.effect, Effect::Set(_)));
        let only_appends =
            |steps: &[BatchStep]| steps.iter().all(|step| matches!(step.effect, Effect::Append(_)));
        let has_comparison = sequence.iter().any(|step| step.is_comparison);
        if !has_comparison && first_set.is_some_and(|index| only_appends(&sequence[..index])) {
            return self
                .apply_sequence(&sequence, UNOBSERVED, history)
                .map_or(Effect::Impossible, Effect::Set);
        }
        self.sequences.push(sequence);
        Effect::Sequence(self.sequences.len() as u32 - 1)
    }

    /// The state after a batch that starts in `before`, or `None` if any step is illegal.
    fn apply_sequence(
        &mut self,
        sequence: &[BatchStep],
        before: StateId,
        history: &History,
    ) -> Option<StateId> {
        let mut state = before;
        for BatchStep { is_comparison, effect } in sequence {
            state = match effect {
                Effect::CompareAndSwap { from, to } if *from == before => *to,
                Effect::CompareAndSwap { .. } => return None,
                // A comparison that was false is tested against the prior state and writes nothing.
                effect if *is_comparison => {
                    let is_legal = self.step(before, *effect, history).is_some();
                    if is_legal { state } else { return None }
                }
                effect => self.step(state, *effect, history)?,
            };
        }
        Some(state)
    }

    /// Returns `None` if the access neither writes nor observes.
    fn effect_of(&mut self, access: Access, history: &History) -> Option<Effect> {
        let symbols = &history.symbols;
        let space = &mut self.space;
        Some(match (access.input, access.output) {
            (Input::Transaction(_) | Input::Batch { .. }, _) | (Input::Get, Output::Unknown) => {
                return None;
            }
            (Input::Get, Output::Found(found)) => Effect::Expect(space.value_state(found, symbols)),
            (Input::Get, Output::FoundVersioned { version, value: found }) => {
                Effect::Expect(space.versioned_state(version, found))
            }
            (Input::Get, _) => Effect::Impossible,
            (Input::Put(value), _) => Effect::Set(space.value_state(value, symbols)),
            (Input::Delete, _) => Effect::Set(MISSING),
            (Input::Append(suffix), _) => Effect::Append(suffix),
            (Input::Cas { expected: from, .. }, Output::Mismatch) => {
                Effect::ExpectNot(space.value_state(from, symbols))
            }
            // A CAS that returns the value it found has failed, so that value must differ.
            (Input::Cas { expected: from, .. }, Output::Found(found)) if found == from => {
                Effect::Impossible
            }
            (Input::Cas { .. }, Output::Found(found)) => {
                Effect::Expect(space.value_state(found, symbols))
            }
            (Input::Cas { expected: from, new: to }, _) if from == to => {
                Effect::Expect(space.value_state(from, symbols))
            }
            (Input::Cas { expected: from, new: to }, _) => Effect::CompareAndSwap {
                from: space.value_state(from, symbols),
                to: space.value_state(to, symbols),
            },
            (Input::PutIfVersion { version, .. }, Output::Mismatch) => {
                Effect::ExpectNotVersion(version)
            }
            (Input::PutIfVersion { version, value }, _) => Effect::PutIfVersion { version, value },
        })
    }

    /// Whether an operation may observe that the key does not hold some value.
    fn has_negative_reads(&self) -> bool {
        !self.sequences.is_empty()
            || self.effects.iter().any(|effect| matches!(effect, Effect::ExpectNot(_)))
    }

    /// Per state, whether it may *enable* some operation, that is, make it legal. A negative read
    /// is legal in almost any state, so all states are marked if there is one.
    pub(super) fn enabling_states(&self, open_ops: &[OpenOp]) -> Vec<bool> {
        let mut is_enabling = alloc::vec![self.has_negative_reads(); self.space.len()];
        for effect in self.all_effects(open_ops) {
            if let Some(state) = effect.required_state() {
                is_enabling[state as usize] = true;
            }
        }
        is_enabling
    }

    /// Whether an open operation can be assumed never to take effect: it is read-only, or its
    /// result enables no operation, not even after appends extend it.
    pub(super) fn can_omit(&self, effect: Effect, is_enabling: &[bool]) -> bool {
        match effect {
            Effect::Set(to) | Effect::CompareAndSwap { to, .. } => {
                // An append may extend any other value to one that is required, but it never leads
                // out of `UNOBSERVED`.
                !is_enabling[to as usize] && (!self.has_appends || to == UNOBSERVED)
            }
            effect => effect.is_read_only(),
        }
    }

    /// Fills `may_be_dead`. The search tells a dead write by its value's count of consumers, so a
    /// write is excluded if something else may depend on it: a negative read, an append that
    /// extends the value, or an open operation that requires it.
    fn find_dead_write_candidates(&mut self, open_ops: &[OpenOp]) {
        let has_negative_reads = self.has_negative_reads();
        let mut required_by_open_op = alloc::vec![false; self.space.len()];
        for state in open_ops.iter().filter_map(|open_op| open_op.effect.required_state()) {
            required_by_open_op[state as usize] = true;
        }
        let is_candidate = |effect: &Effect| match effect {
            // No operation requires this state, and no append can make it observable.
            Effect::Set(UNOBSERVED) => !has_negative_reads,
            Effect::Set(to) => {
                !has_negative_reads && !self.has_appends && !required_by_open_op[*to as usize]
            }
            _ => false,
        };
        self.may_be_dead = self.class_effects.iter().map(is_candidate).collect();
    }

    /// Counts each state's consumers and producers.
    fn count_dependencies(&mut self, history: &History) {
        // Intern versioned states before sizing the per-state vectors.
        for class in 0..self.class_effects.len() {
            if let Effect::PutIfVersion { version, value } = self.class_effects[class] {
                self.space.versioned_state(version.saturating_add(1), value);
            }
        }
        self.consumer_counts = alloc::vec![0; self.space.len()];
        for effect in &self.effects {
            if let Some(state) = effect.required_state() {
                self.consumer_counts[state as usize] += 1;
            }
        }
        self.list_produced_states(history);
        self.count_producers();
    }

    /// Fills `produced_states` and `produced_offsets`.
    fn list_produced_states(&mut self, history: &History) {
        let append_producers = self.append_producers(&history.symbols);
        for class in 0..self.class_effects.len() {
            self.produced_offsets.push(self.produced_states.len() as u32);
            match self.class_effects[class] {
                Effect::Set(to) | Effect::CompareAndSwap { to, .. } => {
                    self.produced_states.push(to);
                }
                Effect::PutIfVersion { version, value } => {
                    let to = self.space.versioned_state(version.saturating_add(1), value);
                    self.produced_states.push(to);
                }
                Effect::Append(_) => {
                    let class = class as u32;
                    let start = append_producers.partition_point(|producer| producer.class < class);
                    let of_class = append_producers[start..]
                        .iter()
                        .take_while(|producer| producer.class == class);
                    self.produced_states.extend(of_class.map(|producer| producer.state));
                }
                _ => {}
            }
        }
        self.produced_offsets.push(self.produced_states.len() as u32);
    }

    /// Fills `producer_counts` and `unobserved_exit_count`.
    fn count_producers(&mut self) {
        self.producer_counts = alloc::vec![0; self.space.len()];
        // Open operations are stored in groups, one per class.
        let open_groups = self.rows.open_groups.iter();
        let open_counts = open_groups.map(|group| (group.class, group.call_times.len() as u32));
        let completed_counts = self.rows.classes.iter().map(|class| (*class, 1));
        for (class, op_count) in completed_counts.chain(open_counts) {
            let (from, to) =
                (self.produced_offsets[class as usize], self.produced_offsets[class as usize + 1]);
            for state in &self.produced_states[from as usize..to as usize] {
                self.producer_counts[*state as usize] += op_count;
            }
            if self.class_effects[class as usize].may_exit_unobserved_state() {
                self.unobserved_exit_count += op_count;
            }
        }
    }

    /// The states that a class may produce.
    pub(super) fn producible_states(&self, class: u32) -> &[StateId] {
        let (from, to) =
            (self.produced_offsets[class as usize], self.produced_offsets[class as usize + 1]);
        &self.produced_states[from as usize..to as usize]
    }

    /// Whether the effect is read-only and legal in `state`.
    pub(super) fn read_matches(&self, effect: Effect, state: StateId) -> bool {
        match effect {
            Effect::Expect(expected) => expected == state,
            Effect::ExpectNot(excluded) => excluded != state,
            Effect::ExpectNotVersion(version) => self.space.version_of(state) != Some(version),
            Effect::Impossible
            | Effect::Set(_)
            | Effect::CompareAndSwap { .. }
            | Effect::Append(_)
            | Effect::PutIfVersion { .. }
            | Effect::Sequence(_) => false,
        }
    }

    /// The successor state, or `None` if the effect is illegal.
    pub(super) fn step(
        &mut self,
        state: StateId,
        effect: Effect,
        history: &History,
    ) -> Option<StateId> {
        match effect {
            Effect::Expect(expected) => (expected == state).then_some(state),
            Effect::ExpectNot(excluded) => (excluded != state).then_some(state),
            Effect::ExpectNotVersion(version) => {
                (self.space.version_of(state) != Some(version)).then_some(state)
            }
            Effect::Impossible => None,
            Effect::Set(to) => Some(to),
            Effect::CompareAndSwap { from, to } => (from == state).then_some(to),
            Effect::Append(suffix) => Some(self.space.append(state, suffix, &history.symbols)),
            Effect::PutIfVersion { version, value } => {
                let is_current = self.space.version_of(state) == Some(version);
                is_current.then(|| self.space.versioned_state(version.saturating_add(1), value))
            }
            Effect::Sequence(index) => {
                // The steps are moved out for the call, because applying them may intern states.
                let sequence = core::mem::take(&mut self.sequences[index as usize]);
                let after = self.apply_sequence(&sequence, state, history);
                self.sequences[index as usize] = sequence;
                after
            }
        }
    }
}

/// The operation as it appears in the history cut off at `cutoff_time`. Returns `None` if it has
/// not been called by then, or if it failed and so has no effect.
fn cut_off(operation: Operation, cutoff_time: u32) -> Option<Operation> {
    if operation.call_time > cutoff_time || operation.output == Output::Failed {
        None
    } else if operation.return_time > cutoff_time {
        Some(Operation { return_time: OPEN, output: Output::Unknown, ..operation })
    } else {
        Some(operation)
    }
}
