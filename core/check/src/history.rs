//! Histories of client calls and returns: the input of the linearizability checker.

use super::symbol::{Symbol, Symbols};
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Input {
    Get,
    Put(Symbol),
    Append(Symbol),
    Delete,
    /// Compare-and-set: expected value, new value.
    Cas(Symbol, Symbol),
    /// Conditional put: expected version, new value.
    PutAt(u32, Symbol),
    /// A transaction's text, for display only.
    Transaction(Symbol),
    /// An atomic batch: offset and length in `History::accesses`.
    Batch(u32, u32),
}

/// A single-key access within an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Access {
    pub key: Symbol,
    pub input: Input,
    pub output: Output,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Output {
    /// Indeterminate: the operation may take effect at any time after its call, or never.
    Unknown,
    Done,
    /// The value read. For a compare-and-set, this implies that nothing was written.
    Found(Symbol),
    /// The version and value read.
    FoundAt(u32, Symbol),
    /// The comparison failed and nothing was written.
    Differs,
    /// Definitely had no effect.
    Never,
}

/// Return time of an operation that never returned.
pub const OPEN: u32 = u32::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    /// Index into `History::clients`.
    pub client: u32,
    /// For a batch, its first key.
    pub key: Symbol,
    pub input: Input,
    /// A successful batch is `Done`; its accesses hold the individual outputs.
    pub output: Output,
    /// Logical time: position among all calls and returns.
    pub call: u32,
    /// Logical time of the return, or `OPEN`.
    pub back: u32,
    /// Trace event or input line of the call.
    pub called: u32,
    /// Trace event or input line of the return; `call_ref` if there is none.
    pub returned: u32,
}

#[derive(Clone, Debug, Default)]
pub struct History {
    /// In call order.
    pub operations: Vec<Operation>,
    /// The accesses of all batches, concatenated.
    pub accesses: Vec<Access>,
    /// Client names.
    pub clients: Vec<Symbol>,
    /// Interned keys, values and client names.
    pub words: Symbols,
    /// Applies to every key.
    pub start: Symbol,
}

impl History {
    /// Iterates over an operation's accesses. In a batch, comparisons see the state before the
    /// batch, while reads see the batch's earlier writes.
    pub fn each(&self, operation: &Operation) -> impl Iterator<Item = Access> + '_ {
        let Operation { key, input, output, .. } = *operation;
        let (first, count) = match input {
            Input::Batch(first, count) => (first as usize, count as usize),
            _ => (0, 0),
        };
        let batch = self.accesses.get(first..first + count).unwrap_or_default();
        let alone = !matches!(input, Input::Batch(..));
        let known = !matches!(output, Output::Unknown | Output::Never);
        let of_batch = batch.iter().map(move |access| match known {
            true => *access,
            false => Access { output, ..*access },
        });
        alone.then_some(Access { key, input, output }).into_iter().chain(of_batch)
    }

    /// Whether the operation may modify a key.
    #[must_use]
    pub fn writes(&self, operation: &Operation) -> bool {
        self.each(operation).any(|access| access.input != Input::Get)
    }
}

impl Operation {
    #[must_use]
    pub fn is_batch(&self) -> bool {
        matches!(self.input, Input::Batch(..))
    }

    /// Whether the outcome is indeterminate.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.back == OPEN
    }
}
