//! Sequential specifications, which say how a store with a single copy behaves.
//!
//! Linearizability asks for an order of the operations that such a store could have executed. A
//! `Model` decides this one step at a time: given a key's state and an operation with its result,
//! it returns the next state, or rejects the result. For example, `put 1` leads from any state to
//! `1`, where `get` may return 1 but not 2.
//!
//! `replay` applies a whole order in this way. Tests use it to validate the orders that the checker
//! finds, and views use the models to show the value after each operation. The search itself uses a
//! faster encoding of the same rules (`linear::key_history`).
//!
//! An indeterminate operation takes effect if the order includes it. The crate's documentation
//! defines the terms.

use super::history::{History, Input, Operation, Output};
use super::symbol::{Symbol, SymbolTable};
use alloc::collections::BTreeMap;
use alloc::string::String;

/// The sequential specification of one key.
pub trait Model {
    /// Everything about a key that later operations can observe.
    type State: Clone + Eq;

    /// The initial state, given the key's initial value.
    fn initial_state(&self, initial_value: Option<&str>) -> Self::State;

    /// The successor state, or `None` if `output` is illegal in `state`.
    fn step(
        &self,
        state: &Self::State,
        input: Input,
        output: Output,
        symbols: &SymbolTable,
    ) -> Option<Self::State>;

    /// Whether the model has this kind of operation at all.
    fn supports_input(&self, input: Input) -> bool;
}

/// A register: get and put.
#[derive(Clone, Copy, Debug)]
pub struct Register;
/// A register that can also compare and set.
#[derive(Clone, Copy, Debug)]
pub struct CasRegister;
/// A key of a store: get, put, append, delete, compare and set.
#[derive(Clone, Copy, Debug)]
pub struct KvEntry;
/// A key whose version counts its writes: versioned get and conditional put.
#[derive(Clone, Copy, Debug)]
pub struct VersionedEntry;

/// The state of a `VersionedEntry`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionedValue {
    /// The number of writes so far.
    pub version: u32,
    /// `None` if the key does not exist.
    pub value: Option<String>,
}

/// The text of an interned value; `None` for `ABSENT`, the value of a missing key.
fn resolve(symbols: &SymbolTable, symbol: Symbol) -> Option<String> {
    (symbol != super::symbol::ABSENT).then(|| String::from(symbols.text(symbol)))
}

impl Model for KvEntry {
    type State = Option<String>;

    fn initial_state(&self, initial_value: Option<&str>) -> Self::State {
        initial_value.map(String::from)
    }

    fn step(
        &self,
        state: &Self::State,
        input: Input,
        output: Output,
        symbols: &SymbolTable,
    ) -> Option<Self::State> {
        let has_value = |symbol: Symbol| state.as_deref() == resolve(symbols, symbol).as_deref();
        match (input, output) {
            (_, Output::Failed) => Some(state.clone()),
            (Input::Get, Output::Found(found)) => has_value(found).then(|| state.clone()),
            (Input::Get, Output::Unknown) => Some(state.clone()),
            (Input::Put(new_value), Output::Done | Output::Unknown) => {
                Some(resolve(symbols, new_value))
            }
            (Input::Delete, Output::Done | Output::Unknown) => Some(None),
            (Input::Append(suffix), Output::Done | Output::Unknown) => {
                let mut text = state.clone().unwrap_or_default();
                text.push_str(symbols.text(suffix));
                Some(Some(text))
            }
            (Input::Cas { expected, new }, Output::Done) => {
                has_value(expected).then(|| resolve(symbols, new))
            }
            (Input::Cas { expected, .. }, Output::Mismatch) => {
                (!has_value(expected)).then(|| state.clone())
            }
            // A compare-and-set whose comparison was false may report the value that it found.
            (Input::Cas { expected, .. }, Output::Found(found)) => {
                (found != expected && has_value(found)).then(|| state.clone())
            }
            (Input::Cas { expected, new }, Output::Unknown) => {
                Some(if has_value(expected) { resolve(symbols, new) } else { state.clone() })
            }
            _ => None,
        }
    }

    fn supports_input(&self, input: Input) -> bool {
        !matches!(input, Input::PutIfVersion { .. } | Input::Transaction(_) | Input::Batch { .. })
    }
}

impl Model for CasRegister {
    type State = Option<String>;

    fn initial_state(&self, initial_value: Option<&str>) -> Self::State {
        KvEntry.initial_state(initial_value)
    }

    fn step(
        &self,
        state: &Self::State,
        input: Input,
        output: Output,
        symbols: &SymbolTable,
    ) -> Option<Self::State> {
        if !self.supports_input(input) {
            return None;
        }
        KvEntry.step(state, input, output, symbols)
    }

    fn supports_input(&self, input: Input) -> bool {
        matches!(input, Input::Get | Input::Put(_) | Input::Cas { .. })
    }
}

impl Model for Register {
    type State = Option<String>;

    fn initial_state(&self, initial_value: Option<&str>) -> Self::State {
        KvEntry.initial_state(initial_value)
    }

    fn step(
        &self,
        state: &Self::State,
        input: Input,
        output: Output,
        symbols: &SymbolTable,
    ) -> Option<Self::State> {
        if !self.supports_input(input) {
            return None;
        }
        KvEntry.step(state, input, output, symbols)
    }

    fn supports_input(&self, input: Input) -> bool {
        matches!(input, Input::Get | Input::Put(_))
    }
}

impl Model for VersionedEntry {
    type State = VersionedValue;

    fn initial_state(&self, initial_value: Option<&str>) -> Self::State {
        VersionedValue { version: 0, value: initial_value.map(String::from) }
    }

    fn step(
        &self,
        state: &Self::State,
        input: Input,
        output: Output,
        symbols: &SymbolTable,
    ) -> Option<Self::State> {
        let after_put = |value: Symbol| VersionedValue {
            version: state.version + 1,
            value: resolve(symbols, value),
        };
        match (input, output) {
            (_, Output::Failed) | (Input::Get, Output::Unknown) => Some(state.clone()),
            (Input::Get, Output::FoundVersioned { version, value }) => {
                let is_current = version == state.version && resolve(symbols, value) == state.value;
                is_current.then(|| state.clone())
            }
            (Input::PutIfVersion { version, value }, Output::Done) => {
                (version == state.version).then(|| after_put(value))
            }
            (Input::PutIfVersion { version, .. }, Output::Mismatch) => {
                (version != state.version).then(|| state.clone())
            }
            (Input::PutIfVersion { version, value }, Output::Unknown) => {
                Some(if version == state.version { after_put(value) } else { state.clone() })
            }
            _ => None,
        }
    }

    fn supports_input(&self, input: Input) -> bool {
        matches!(input, Input::Get | Input::PutIfVersion { .. })
    }
}

/// The state of a whole store. Keys without an entry are in the initial state.
pub type KeyStates<S> = BTreeMap<Symbol, S>;

/// Applies an operation. Returns `None` if its output is illegal.
pub fn apply<M: Model>(
    model: &M,
    history: &History,
    current: &KeyStates<M::State>,
    operation: &Operation,
) -> Option<KeyStates<M::State>> {
    let initial_value = resolve(&history.symbols, history.initial_value);
    let state_of = |current: &KeyStates<M::State>, key: Symbol| {
        current.get(&key).cloned().unwrap_or_else(|| model.initial_state(initial_value.as_deref()))
    };
    let mut next = current.clone();
    let is_indeterminate_batch = operation.is_batch() && operation.output == Output::Unknown;
    for access in history.accesses_of(operation) {
        let is_comparison = matches!(access.input, Input::Cas { .. } | Input::PutIfVersion { .. });
        // Assume that the comparisons of an indeterminate batch succeeded, so that `step` returns
        // `None` if one is false.
        let output =
            if is_comparison && is_indeterminate_batch { Output::Done } else { access.output };
        // Comparisons see the state before the batch; other accesses see its earlier writes.
        let prior_state = state_of(if is_comparison { current } else { &next }, access.key);
        match model.step(&prior_state, access.input, output, &history.symbols) {
            // A false comparison writes nothing. Storing its state, which predates the batch, would
            // undo the batch's earlier writes to that key.
            Some(_) if is_comparison && matches!(output, Output::Mismatch | Output::Found(_)) => {}
            Some(state) => {
                next.insert(access.key, state);
            }
            // An indeterminate batch whose comparison fails has no effect.
            None if is_indeterminate_batch => return Some(current.clone()),
            None => return None,
        }
    }
    Some(next)
}

/// Applies the operations whose indexes in `history` are listed in `order`. The error is the
/// position in `order` of the first illegal one.
pub fn replay<M: Model>(
    model: &M,
    history: &History,
    order: &[u32],
) -> Result<KeyStates<M::State>, usize> {
    let mut current = KeyStates::new();
    for (position, op_index) in order.iter().enumerate() {
        let operation = &history.operations[*op_index as usize];
        current = apply(model, history, &current, operation).ok_or(position)?;
    }
    Ok(current)
}
