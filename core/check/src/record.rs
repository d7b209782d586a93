//! Builds a well-formed history from calls and returns, which the file readers report one by one.
//!
//! In a well-formed history, each client has at most one call at a time, and each return fits its
//! call. A call is *pending* while its client awaits the return. That differs from being *open*
//! (see the crate's documentation) after a timeout: the client moves on, but the operation may
//! still take effect.
//!
//! For example, if c1's write of 1 times out and c1 then starts a read, only the read is pending.
//! The write stays open, so the read may return either 1 or the older value.

use super::history::{Access, History, Input, OPEN, Operation, Output};
use super::symbol::{Symbol, SymbolTable};
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

/// The reason why a call or return cannot be recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HistoryError {
    /// The client already has a pending call, with this `call_ref`.
    CallPending { client: String, call_ref: u32 },
    /// A return without a matching call.
    NoPendingCall { client: String },
    /// The output is not valid for the named operation.
    OutputMismatch { client: String, operation: &'static str },
    /// The history already has `MAX_OPERATIONS` operations.
    TooManyOperations,
}

/// Bounds the memory that an imported history can occupy.
pub const MAX_OPERATIONS: usize = 2_000_000;

/// A request and the key to which it is addressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyedInput {
    pub key: Symbol,
    pub input: Input,
}

/// A history under construction. Calls and returns must be recorded in the order of their
/// occurrence.
#[derive(Clone, Debug, Default)]
pub struct HistoryRecorder {
    history: History,
    /// Holds nothing but client names, so that their symbols number the clients consecutively.
    client_names: SymbolTable,
    /// For each client, the index of its pending operation.
    pending_by_client: Vec<Option<u32>>,
    /// A logical clock that ticks at each call and at each return with a known outcome.
    time: u32,
}

impl HistoryRecorder {
    /// `initial_value` is every key's initial value.
    #[must_use]
    pub fn new(initial_value: Option<&str>) -> Self {
        let mut recorder = Self::default();
        if let Some(text) = initial_value {
            recorder.history.initial_value = recorder.history.symbols.intern(text);
        }
        recorder
    }

    pub fn intern(&mut self, text: &str) -> Symbol {
        self.history.symbols.intern(text)
    }

    /// Records a call and returns the operation's index. `call_ref` locates the call in its source:
    /// a trace event or an input line.
    pub fn call(
        &mut self,
        client: &str,
        key: Symbol,
        input: Input,
        call_ref: u32,
    ) -> Result<u32, HistoryError> {
        let client = self.client_index(client);
        if let Some(pending_index) = self.pending_operation(client) {
            let pending_ref = self.history.operations[pending_index as usize].call_ref;
            return Err(HistoryError::CallPending {
                client: self.client_name(client),
                call_ref: pending_ref,
            });
        }
        let operation = self.history.operations.len() as u32;
        if operation as usize >= MAX_OPERATIONS {
            return Err(HistoryError::TooManyOperations);
        }
        self.history.operations.push(Operation {
            client,
            key,
            input,
            output: Output::Unknown,
            call_time: self.time,
            return_time: OPEN,
            call_ref,
            // A placeholder until the call returns.
            return_ref: call_ref,
        });
        self.time += 1;
        self.pending_by_client[client as usize] = Some(operation);
        Ok(operation)
    }

    /// Records the call of an atomic batch. Its inputs are stored as a range of
    /// `History::accesses`; the operation itself carries only the first key.
    pub fn call_batch(
        &mut self,
        client: &str,
        inputs: &[KeyedInput],
        call_ref: u32,
    ) -> Result<u32, HistoryError> {
        let offset = self.history.accesses.len() as u32;
        let key = inputs.first().map_or_else(Symbol::default, |first| first.key);
        let input = Input::Batch { offset, len: inputs.len() as u32 };
        let operation = self.call(client, key, input, call_ref)?;
        let access = |&KeyedInput { key, input }| Access { key, input, output: Output::Unknown };
        self.history.accesses.extend(inputs.iter().map(access));
        Ok(operation)
    }

    /// The accesses of the client's pending call, which must be a batch.
    pub fn pending_batch(&mut self, client: &str) -> Result<&[Access], HistoryError> {
        let input = self.pending_call(client)?.input;
        let Input::Batch { offset, len: count } = input else {
            return Err(HistoryError::OutputMismatch {
                client: String::from(client),
                operation: input.name(),
            });
        };
        let (offset, count) = (offset as usize, count as usize);
        Ok(self.history.accesses.get(offset..offset + count).unwrap_or_default())
    }

    /// Records a batch's return, with one output per access.
    pub fn complete_batch(
        &mut self,
        client: &str,
        outputs: &[Output],
        return_ref: u32,
    ) -> Result<u32, HistoryError> {
        let accesses = self.pending_batch(client)?;
        let mut results = accesses.iter().zip(outputs);
        let valid = accesses.len() == outputs.len()
            && results.all(|(access, output)| is_valid_output(access.input, *output));
        let input = self.pending_call(client)?.input;
        let offset = match input {
            Input::Batch { offset, .. } if valid => offset,
            _ => {
                let client = String::from(client);
                return Err(HistoryError::OutputMismatch { client, operation: input.name() });
            }
        };
        for (access, output) in self.history.accesses[offset as usize..].iter_mut().zip(outputs) {
            access.output = *output;
        }
        self.complete(client, Output::Done, return_ref)
    }

    /// The request for which the client awaits a return.
    pub fn pending_call(&mut self, client: &str) -> Result<KeyedInput, HistoryError> {
        let client = self.client_index(client);
        let pending_index = self
            .pending_operation(client)
            .ok_or_else(|| HistoryError::NoPendingCall { client: self.client_name(client) })?;
        let operation = &self.history.operations[pending_index as usize];
        Ok(KeyedInput { key: operation.key, input: operation.input })
    }

    /// Records a return, and returns the operation's index. `Output::Unknown` frees the client but
    /// leaves the operation open.
    pub fn complete(
        &mut self,
        client: &str,
        output: Output,
        return_ref: u32,
    ) -> Result<u32, HistoryError> {
        let client = self.client_index(client);
        let pending_index = self
            .pending_operation(client)
            .ok_or_else(|| HistoryError::NoPendingCall { client: self.client_name(client) })?;
        self.pending_by_client[client as usize] = None;
        self.set_output(pending_index, output, return_ref)?;
        Ok(pending_index)
    }

    fn set_output(
        &mut self,
        operation: u32,
        output: Output,
        return_ref: u32,
    ) -> Result<(), HistoryError> {
        let time = self.time;
        let operation = &mut self.history.operations[operation as usize];
        if !is_valid_output(operation.input, output) {
            let client = operation.client;
            let input_name = operation.input.name();
            return Err(HistoryError::OutputMismatch {
                client: self.client_name(client),
                operation: input_name,
            });
        }
        operation.output = output;
        operation.return_ref = return_ref;
        if output != Output::Unknown {
            operation.return_time = time;
            self.time += 1;
        }
        Ok(())
    }

    /// Ends the recording. Calls that are still pending remain open.
    #[must_use]
    pub fn into_history(self) -> History {
        self.history
    }

    #[must_use]
    pub fn as_history(&self) -> &History {
        &self.history
    }

    /// The client's index in `History::clients`. A new client is added.
    fn client_index(&mut self, name: &str) -> u32 {
        // Symbol 0 is reserved for the absent value, so interned names start at 1.
        let index = self.client_names.intern(name).0 - 1;
        if index as usize == self.pending_by_client.len() {
            self.pending_by_client.push(None);
            let symbol = self.history.symbols.intern(name);
            self.history.clients.push(symbol);
        }
        index
    }

    fn pending_operation(&self, client: u32) -> Option<u32> {
        self.pending_by_client[client as usize]
    }

    fn client_name(&self, client: u32) -> String {
        String::from(self.history.symbols.text(self.history.clients[client as usize]))
    }
}

fn is_valid_output(input: Input, output: Output) -> bool {
    match (input, output) {
        // A `Transaction` input is text for display, so there is nothing to validate against.
        (_, Output::Unknown | Output::Failed) | (Input::Transaction(_), _) => true,
        (Input::Get, output) => matches!(output, Output::Found(_) | Output::FoundVersioned { .. }),
        // A CAS that does not match may return the value that it found instead of `Mismatch`.
        (Input::Cas { .. }, output) => !matches!(output, Output::FoundVersioned { .. }),
        (Input::PutIfVersion { .. }, output) => matches!(output, Output::Done | Output::Mismatch),
        (Input::Put(_) | Input::Append(_) | Input::Delete | Input::Batch { .. }, output) => {
            output == Output::Done
        }
    }
}

impl Input {
    /// The operation's keyword, for messages.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::Put(_) | Self::PutIfVersion { .. } => "put",
            Self::Append(_) => "append",
            Self::Delete => "delete",
            Self::Cas { .. } => "cas",
            Self::Transaction(_) => "transaction",
            Self::Batch { .. } => "batch",
        }
    }
}

impl fmt::Display for HistoryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CallPending { client, call_ref } => {
                write!(f, "client {client} already has a pending call from line {call_ref}")
            }
            Self::NoPendingCall { client } => {
                write!(f, "client {client} has a return without a pending call")
            }
            Self::OutputMismatch { client, operation: input } => {
                write!(f, "invalid result for the pending `{input}` of client {client}")
            }
            Self::TooManyOperations => {
                write!(f, "history exceeds {MAX_OPERATIONS} operations")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_ill_formed_histories() {
        let mut recorder = HistoryRecorder::new(/* initial_value */ None);
        let (x, one) = (recorder.intern("x"), recorder.intern("1"));
        // The last argument of `call` and `complete` is an input line number.
        assert_eq!(
            recorder.complete("a", Output::Done, 1),
            Err(HistoryError::NoPendingCall { client: "a".into() })
        );
        assert_eq!(recorder.call("a", x, Input::Put(one), 2), Ok(0));
        assert_eq!(
            recorder.call("a", x, Input::Get, 3),
            Err(HistoryError::CallPending { client: "a".into(), call_ref: 2 })
        );
        assert_eq!(recorder.complete("a", Output::Found(one), 4).map_err(|_| ()), Err(()));
        // Even an invalid return ends the pending call.
        assert_eq!(
            recorder.complete("a", Output::Done, 4),
            Err(HistoryError::NoPendingCall { client: "a".into() })
        );
    }

    #[test]
    fn client_continues_after_unknown_outcome() {
        let mut recorder = HistoryRecorder::new(/* initial_value */ None);
        let (x, one) = (recorder.intern("x"), recorder.intern("1"));
        assert_eq!(recorder.call("a", x, Input::Put(one), 1), Ok(0));
        assert_eq!(recorder.complete("a", Output::Unknown, 2), Ok(0));
        assert_eq!(recorder.call("a", x, Input::Get, 3), Ok(1));
        assert_eq!(recorder.complete("a", Output::Found(one), 4), Ok(1));
        let history = recorder.into_history();
        assert!(history.operations[0].is_open() && !history.operations[1].is_open());
        assert_eq!((history.operations[1].call_time, history.operations[1].return_time), (1, 2));
    }
}
