//! Formats the operations of a history for timelines and counterexamples.
//!
//! The functions take an operation's index in the history. The crate's documentation defines
//! *batch* and *access*.

use super::history::{Access, History, Input, Output};
use super::symbol::Symbol;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Longer values are truncated at the front, since appended values differ at the end.
const MAX_VALUE_CHARS: usize = 40;

/// Whether an access names its key. A timeline of a single key has no need to repeat it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KeyDisplay {
    Omit,
    Show,
}

impl History {
    /// For example `put 3`, or `put x 3 and get y` for a batch.
    #[must_use]
    pub fn format_call(&self, op_index: u32) -> String {
        self.join_accesses(op_index, |access, key_display| self.format_input(access, key_display))
    }

    /// For example `found 3`.
    #[must_use]
    pub fn format_return(&self, op_index: u32) -> String {
        let Some(operation) = self.operations.get(op_index as usize) else { return String::new() };
        // A successful batch has no result of its own; each of its accesses has one.
        if operation.is_batch() && operation.output == Output::Done {
            self.join_accesses(op_index, |access, _| self.format_output(access.output))
        } else {
            self.format_output(operation.output)
        }
    }

    /// Call and result together: `get 3`, `put 3`, `cas 1 to 2 mismatch`, or `put 3 ?` if the
    /// outcome is unknown.
    #[must_use]
    pub fn format_operation(&self, op_index: u32) -> String {
        self.format_operation_as(op_index, KeyDisplay::Omit)
    }

    /// For example `get x = 3`, `put x 3`.
    #[must_use]
    pub fn format_operation_with_keys(&self, op_index: u32) -> String {
        self.format_operation_as(op_index, KeyDisplay::Show)
    }

    /// Formats call and result together. A batch shows its keys regardless of `key_display`.
    fn format_operation_as(&self, op_index: u32, key_display: KeyDisplay) -> String {
        let Some(operation) = self.operations.get(op_index as usize) else { return String::new() };
        if operation.is_batch() {
            let call = self.format_call(op_index);
            return match operation.output {
                Output::Done => self.join_accesses(op_index, |access, key_display| {
                    self.format_access(access, key_display)
                }),
                Output::Unknown => format!("{call} ?"),
                output => format!("{call} {}", self.format_output(output)),
            };
        }
        self.accesses_of(operation).map(|access| self.format_access(&access, key_display)).collect()
    }

    /// Formats each access, showing keys in batches.
    fn join_accesses(
        &self,
        op_index: u32,
        describe: impl Fn(&Access, KeyDisplay) -> String,
    ) -> String {
        let Some(operation) = self.operations.get(op_index as usize) else { return String::new() };
        let key_display = if operation.is_batch() { KeyDisplay::Show } else { KeyDisplay::Omit };
        let parts: Vec<String> =
            self.accesses_of(operation).map(|access| describe(&access, key_display)).collect();
        parts.join(" and ")
    }

    fn format_access(&self, access: &Access, key_display: KeyDisplay) -> String {
        let call = self.format_input(access, key_display);
        let equals = if key_display == KeyDisplay::Show { "= " } else { "" };
        match (access.input, access.output) {
            (_, Output::Unknown) => format!("{call} ?"),
            (Input::Get, Output::Found(found)) => {
                format!("{call} {equals}{}", self.format_value(found))
            }
            (Input::Get, Output::FoundVersioned { version, value: found }) => {
                format!("{call} {equals}{} at version {version}", self.format_value(found))
            }
            // A transaction's result repeats its text with the values read, so omit the call.
            (Input::Transaction(_), Output::Found(found)) => self.format_value(found),
            (_, Output::Done) => call,
            (_, output) => format!("{call} {}", self.format_output(output)),
        }
    }

    fn format_input(&self, access: &Access, key_display: KeyDisplay) -> String {
        let value = |symbol: Symbol| self.format_value(symbol);
        let verb = match key_display {
            KeyDisplay::Omit => String::from(access.input.name()),
            KeyDisplay::Show => {
                format!("{} {}", access.input.name(), self.format_value(access.key))
            }
        };
        match access.input {
            Input::Get | Input::Delete | Input::Batch { .. } => verb,
            Input::Put(new_value) => format!("{verb} {}", value(new_value)),
            Input::Append(suffix) => format!("{verb} {}", value(suffix)),
            Input::Cas { expected: from, new: to } => {
                format!("{verb} {} to {}", value(from), value(to))
            }
            Input::PutIfVersion { version, value: new_value } => {
                format!("{verb} {} at version {version}", value(new_value))
            }
            Input::Transaction(text) => value(text),
        }
    }

    fn format_output(&self, output: Output) -> String {
        match output {
            Output::Unknown => String::from("unknown"),
            Output::Done => String::from("done"),
            Output::Found(found) => format!("found {}", self.format_value(found)),
            Output::FoundVersioned { version, value: found } => {
                format!("found {} at version {version}", self.format_value(found))
            }
            Output::Mismatch => String::from("mismatch"),
            Output::Failed => String::from("failed"),
        }
    }

    /// For example `x, y` or `x, y and 7 more`.
    #[must_use]
    pub fn format_keys(&self, key_list: &[Symbol]) -> String {
        const MAX_LISTED: usize = 3;
        let listed_count =
            if key_list.len() > MAX_LISTED { MAX_LISTED - 1 } else { key_list.len() };
        let names: Vec<&str> =
            key_list[..listed_count].iter().map(|key| self.symbols.display(*key)).collect();
        let names = names.join(", ");
        match key_list.len() - listed_count {
            0 => names,
            omitted => format!("{names} and {omitted} more"),
        }
    }

    /// The name of the client that called the operation.
    #[must_use]
    pub fn client_name(&self, op_index: u32) -> &str {
        let client = self.operations.get(op_index as usize).map_or(0, |operation| operation.client);
        self.symbols.text(self.clients.get(client as usize).copied().unwrap_or_default())
    }

    /// The text of a key or value, shortened to `MAX_VALUE_CHARS`. The empty string is shown as
    /// `""`.
    #[must_use]
    pub fn format_value(&self, symbol: Symbol) -> String {
        let text = self.symbols.display(symbol);
        let char_count = text.chars().count();
        if char_count <= MAX_VALUE_CHARS {
            return match text {
                "" => String::from("\"\""),
                text => String::from(text),
            };
        }
        let end: String = text.chars().skip(char_count - MAX_VALUE_CHARS).collect();
        format!("…{end}")
    }
}
