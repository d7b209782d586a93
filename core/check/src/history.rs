//! Histories of client calls and returns, which are the input of the linearizability checker.
//!
//! `HistoryRecorder` builds them. The crate's documentation defines the terms.

use super::symbol::{Symbol, SymbolTable};
use crate::evidence::EarliestWriters;
use alloc::vec::Vec;

/// The request that a client makes of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Input {
    Get,
    Put(Symbol),
    Append(Symbol),
    Delete,
    /// Compare-and-set.
    Cas {
        expected: Symbol,
        new: Symbol,
    },
    /// A put that succeeds only if the key is at `version`.
    PutIfVersion {
        version: u32,
        value: Symbol,
    },
    /// A transaction's text, for display only: the checker does not interpret it.
    Transaction(Symbol),
    /// An atomic batch, as a range of `History::accesses`.
    Batch {
        offset: u32,
        len: u32,
    },
}

impl Input {
    /// Whether the request modifies its key and learns nothing about the previous value.
    fn is_blind_write(self) -> bool {
        matches!(self, Self::Put(_) | Self::Append(_) | Self::Delete)
    }
}

/// A single-key access within an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Access {
    pub key: Symbol,
    pub input: Input,
    pub output: Output,
}

impl Access {
    /// A conditional write whose comparison failed has only read its key, so it does not count.
    fn tries_to_store_value(&self) -> bool {
        !matches!(self.input, Input::Get | Input::Delete)
            && matches!(self.output, Output::Done | Output::Unknown | Output::Failed)
    }
}

/// The result that a client received.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Output {
    /// Indeterminate: the operation may take effect at any time after its call, or never.
    Unknown,
    /// A write succeeded.
    Done,
    /// The value read by a get, or the unexpected value that made a compare-and-set fail.
    Found(Symbol),
    /// The version and value read.
    FoundVersioned { version: u32, value: Symbol },
    /// The comparison failed and nothing was written.
    Mismatch,
    /// Definitely had no effect.
    Failed,
}

/// The return time of an open operation. It is later than any other time.
pub const OPEN: u32 = u32::MAX;

/// One call by a client, together with its return.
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
    pub call_time: u32,
    /// Logical time of the return, or `OPEN`.
    pub return_time: u32,
    /// Where the call is recorded: a trace event's number, or a line of an imported history.
    pub call_ref: u32,
    /// Likewise for the return; equals `call_ref` if the operation never returned.
    pub return_ref: u32,
}

/// The operations of all clients of one store.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// In call order.
    pub operations: Vec<Operation>,
    /// The accesses of all batches, concatenated.
    pub accesses: Vec<Access>,
    /// Client names.
    pub clients: Vec<Symbol>,
    /// Interned keys, values and client names.
    pub symbols: SymbolTable,
    /// The value of every key before the first operation.
    pub initial_value: Symbol,
}

impl History {
    /// Iterates over an operation's accesses. If a batch failed or is indeterminate, so is each
    /// of its accesses.
    ///
    /// Within a batch, the condition of a conditional write sees the state before the batch,
    /// whereas a `Get` sees the batch's earlier writes.
    pub fn accesses_of(&self, operation: &Operation) -> impl Iterator<Item = Access> + '_ {
        let Operation { key, input, output, .. } = *operation;
        // One of the two parts is always empty. Chaining them gives a single iterator type.
        let (single, batch) = match input {
            Input::Batch { offset, len } => {
                let range = offset as usize..offset as usize + len as usize;
                (None, self.accesses.get(range).unwrap_or_default())
            }
            _ => (Some(Access { key, input, output }), &[][..]),
        };
        let has_outputs = operation.was_executed();
        let batch_accesses = batch
            .iter()
            .map(move |access| if has_outputs { *access } else { Access { output, ..*access } });
        single.into_iter().chain(batch_accesses)
    }

    /// Whether any response depends on a stored value. A history without one, such as a history of
    /// writes alone, is linearizable whatever the store did with the data.
    #[must_use]
    pub fn has_reads(&self) -> bool {
        let executed = self.operations.iter().filter(|operation| operation.was_executed());
        executed
            .flat_map(|operation| self.accesses_of(operation))
            .any(|access| !access.input.is_blind_write())
    }

    /// Whether no client even asked for a stored value.
    #[must_use]
    pub fn is_write_only(&self) -> bool {
        let mut accesses = self.operations.iter().flat_map(|operation| self.accesses_of(operation));
        accesses.all(|access| access.input.is_blind_write())
    }

    /// Whether some executed read concerns a key to which another operation had stored a value.
    /// Only such a read can show that a write was lost or reordered. A conditional write counts as
    /// a read here, because its result depends on the stored value.
    ///
    /// A write that failed or went unanswered counts only if the read found a written value. For
    /// example, after a `put x 1` that timed out, `get x = 1` is evidence, but a read that finds
    /// nothing is not: it is right even if the store loses every write.
    #[must_use]
    pub fn has_read_of_written_key(&self) -> bool {
        let mut attempted = EarliestWriters::default();
        let mut succeeded = EarliestWriters::default();
        for (index, operation) in self.operations.iter().enumerate() {
            for write in self.accesses_of(operation).filter(Access::tries_to_store_value) {
                attempted.record(write.key, index, operation.call_time);
                if operation.was_executed() {
                    succeeded.record(write.key, index, operation.call_time);
                }
            }
        }
        self.operations.iter().enumerate().any(|(index, operation)| {
            let mut reads =
                self.accesses_of(operation).filter(|access| !access.input.is_blind_write());
            operation.was_executed()
                && reads.any(|read| {
                    let writers =
                        if self.found_written_value(read) { &attempted } else { &succeeded };
                    writers.has_other_writer(read.key, index, operation.return_time)
                })
        })
    }

    /// Whether the response shows that the key had left its initial state.
    fn found_written_value(&self, read: Access) -> bool {
        match (read.input, read.output) {
            (_, Output::Found(value) | Output::FoundVersioned { value, .. })
            | (Input::Cas { expected: value, .. }, Output::Done) => value != self.initial_value,
            (Input::PutIfVersion { version, .. }, Output::Done) => version > 0,
            _ => false,
        }
    }

    /// Whether the operation may modify a key.
    #[must_use]
    pub fn may_write(&self, operation: &Operation) -> bool {
        self.accesses_of(operation).any(|access| access.input != Input::Get)
    }
}

impl Operation {
    #[must_use]
    pub fn is_batch(&self) -> bool {
        matches!(self.input, Input::Batch { .. })
    }

    /// Whether the response shows that the store executed the operation. A compare-and-set that
    /// found another value was executed, whereas a rejected or unanswered request may not have
    /// been.
    #[must_use]
    pub fn was_executed(&self) -> bool {
        !matches!(self.output, Output::Unknown | Output::Failed)
    }

    /// Whether the outcome is indeterminate.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.return_time == OPEN
    }
}
